"""An instructor's signature over every byte of a grade report.

    file   PDF + "%LMS-GRADE-REPORT " + hex(signed record) + "\\n" + the PDF's last startxref section

PDF readers skip the comment, and verification needs no PDF parser. Signing only an attachment would let a
forger change the visible pages.
"""

import hashlib
from typing import Annotated, Final, Self

from msgspec import Meta

from lms_desktop.trust.primitives import domain_tag
from lms_desktop.trust.signed import SignedRecord
from lms_desktop.wire import Count, Hash, Number, WireError

REPORT_MARKER: Final = b"%LMS-GRADE-REPORT "


class GradeReport(SignedRecord):
    """The signed part of a report. `summary` repeats the (label, value) lines at the top of the PDF.

    Attributes:
        code: A report card's code, or 0 for the report of a single course.
    """

    TAG = domain_tag("grade-report")

    author: Number
    course: Number
    pdf_sha256: Hash
    summary: Annotated[tuple[tuple[str, str], ...], Meta(max_length=16)]
    code: Count = 0

    @classmethod
    def extract(cls, file: bytes) -> Self:
        """Return the unverified record in a file. Raises `WireError` if it is absent or malformed."""
        line = file.rpartition(REPORT_MARKER)[2].partition(b"\n")[0]
        try:
            return cls.parse(bytes.fromhex(line.decode("ascii")))
        except ValueError as error:
            raise WireError("The report's signature is malformed.") from error

    def append_to(self, pdf: bytes) -> bytes:
        """Return the signed file."""
        return pdf + REPORT_MARKER + self.raw.hex().encode() + b"\n" + pdf[pdf.rfind(b"startxref") :]

    def covers(self, file: bytes) -> bool:
        """Return whether `file` is exactly the report that was signed, with nothing appended."""
        pdf = file.rpartition(REPORT_MARKER)[0]
        return hashlib.sha256(pdf).digest() == self.pdf_sha256 and self.append_to(pdf) == file

"""Generate PDFs for invitations, the recovery kit, receipts, reports and transcripts. Input is escaped."""

import io
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import chain, groupby
from pathlib import Path
from typing import Any
from xml.sax.saxutils import escape

from lms_desktop.client.errors import FileWriteError
from lms_desktop.i18n import N_, _
from lms_desktop.resources import resource
from lms_desktop.school.people.people import Role
from lms_desktop.system import filesystem
from lms_desktop.text.folding import is_word_character

RECEIPT_ATTACHMENT = "receipt.lms"
LabelledLines = Sequence[tuple[str, str]]


_ROLES = {
    Role.STUDENT: N_("student"),
    Role.INSTRUCTOR: N_("instructor"),
    Role.ADMINISTRATOR: N_("administrator"),
}


@dataclass(frozen=True, slots=True)
class PrintableInvitation:
    """An invitation for one person. The code is not stored, so a lost one must be reissued."""

    name: str
    username: str
    role: Role
    code: str = field(repr=False)
    school: str
    classes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RecoveryKitText:
    """The contents of the recovery kit. `code` is the formatted recovery key with its checksum."""

    school: str
    school_id: str
    administrator: str
    username: str
    created: str
    code: str


@dataclass(frozen=True, slots=True)
class ReceiptText:
    """The human-readable part of a receipt. `lines` holds formatted (label, value) pairs."""

    heading: str
    short_code: str
    lines: tuple[tuple[str, str], ...]
    explanation: str


@dataclass(frozen=True, slots=True)
class TranscriptEntry:
    """One message in a transcript. `heading` gives author and time, `quotes` (text, source) pairs."""

    heading: str
    text: str
    quotes: tuple[tuple[str, str], ...] = ()
    note: str = ""


@dataclass(frozen=True, slots=True)
class Transcript:
    """A tutor conversation or message thread, formatted for export. `lines` holds (label, value) pairs."""

    heading: str
    lines: tuple[tuple[str, str], ...]
    entries: tuple[TranscriptEntry, ...]


def render_invitations(invitations: Sequence[PrintableInvitation], *, per_page: int = 1) -> bytes:
    """Return a PDF with `per_page` (1 to 3) invitations on each page. Each class starts a new page."""
    builder = _PdfBuilder()
    flowables: list[Any] = []
    classes = groupby(invitations, key=lambda invitation: invitation.classes[:1])
    for number, invitation in chain.from_iterable(enumerate(members) for _title, members in classes):
        if flowables and number % per_page == 0:
            flowables.append(builder.page_break())
        elif number:
            flowables.append(builder.cut_line())
        flowables.append(
            builder.keep_together(
                builder.small(" · ".join((invitation.school, *invitation.classes[:1]))),
                builder.title(invitation.name),
                builder.body(
                    _("You are invited to LMS Desktop ({role}). Your username is:").format(
                        role=_(_ROLES[invitation.role])
                    )
                ),
                builder.code(invitation.username),
                builder.body(
                    _(
                        "On the sign-in page, select “First time here?” and enter this invitation code. "
                        "The first four letters of each word are enough:"
                    )
                ),
                builder.code(invitation.code),
                builder.body(
                    _(
                        "The code works only once. You will then receive your own passphrase. Keep it "
                        "safe, as nobody else has a copy. If you lose this invitation, ask for a new one "
                        "and the old code will stop working."
                    )
                ),
            )
        )
    return builder.build(flowables, _("Invitations"))


def render_recovery_kit(text: RecoveryKitText) -> bytes:
    """Return the recovery kit as a one-page PDF."""
    builder = _PdfBuilder()
    flowables = [
        builder.small("LMS Desktop"),
        builder.title(_("Recovery kit for {school}").format(school=text.school)),
        builder.body(
            _(
                "Print two copies of this page, store them securely in separate places and delete the "
                "file. An administrator can use the recovery key to restore access to a course and appoint "
                "a substitute instructor. Anyone who has it can read all student work, so treat it as a "
                "master key."
            )
        ),
        builder.heading(_("Recovery key")),
        *(builder.code(line) for line in text.code.splitlines()),
        builder.heading(_("School details")),
        builder.table(
            ((_("School"), text.school), (_("School ID"), text.school_id), (_("Created"), text.created))
        ),
        builder.heading(_("First administrator")),
        builder.table(((_("Name"), text.administrator), (_("Username"), text.username))),
        builder.body(
            _("The administrator's passphrase was shown once during setup and is not included here.")
        ),
    ]
    return builder.build(flowables, _("Recovery kit"))


def extract_receipt(data: bytes) -> bytes | None:
    """Return the signed receipt attached to a PDF, or None. Non-PDF data is returned unchanged. Blocking."""
    from pypdf import PdfReader

    if not data.startswith(b"%PDF"):
        return data
    try:
        attachments = PdfReader(io.BytesIO(data)).attachments.get(RECEIPT_ATTACHMENT)
    except Exception:  # pypdf raises arbitrary exceptions on corrupt input
        return None
    return attachments[0] if attachments else None


def render_receipt(text: ReceiptText, *, machine_readable: bytes) -> bytes:
    """Return a receipt PDF with the signed receipt attached as `receipt.lms`."""
    from pypdf import PdfReader, PdfWriter

    builder = _PdfBuilder()
    flowables = [
        builder.small("LMS Desktop"),
        builder.title(text.heading),
        builder.code(text.short_code),
        builder.table(text.lines),
        builder.body(text.explanation),
        builder.body(
            _(
                "This file contains a digitally signed receipt. To verify it, run “lms-desktop verify "
                "FILE” on any school computer. No network is needed."
            )
        ),
    ]
    writer = PdfWriter(clone_from=PdfReader(io.BytesIO(builder.build(flowables, text.heading))))
    writer.add_attachment(RECEIPT_ATTACHMENT, machine_readable)
    output = io.BytesIO()
    writer.write(output)
    return output.getvalue()


def render_grade_report(
    summary: LabelledLines, grades: LabelledLines, steps: LabelledLines, rules: str
) -> bytes:
    """Return a student's grade report as an unsigned PDF."""
    builder = _PdfBuilder()
    flowables = [builder.small("LMS Desktop"), builder.title(_("Grade report")), builder.table(summary)]
    for heading, lines in ((_("Grades"), grades), (_("Calculation"), steps)):
        if lines:
            flowables += [builder.heading(heading), builder.table(lines, label_mm=65)]
    notice = _(
        "This file is digitally signed. To verify it, run “lms-desktop verify FILE” on any school "
        "computer. To check a printed copy, compare it with the verified file."
    )
    return builder.build([*flowables, builder.body(rules), builder.small(notice)], _("Grade report"))


def render_transcript_pdf(text: Transcript) -> bytes:
    """Return a transcript as a PDF."""
    builder = _PdfBuilder()
    flowables = [builder.small("LMS Desktop"), builder.title(text.heading), builder.table(text.lines)]
    for entry in text.entries:
        flowables.append(builder.heading(entry.heading))
        if entry.text:
            flowables.append(builder.body(entry.text))
        for quote, source in entry.quotes:
            flowables += [builder.quote(f"“{quote}”"), builder.small(f"– {source}")]
        if entry.note:
            flowables.append(builder.small(entry.note))
    return builder.build(flowables, text.heading)


def render_transcript_text(text: Transcript) -> bytes:
    """Return a transcript as UTF-8 text with LF line endings."""
    parts = [text.heading, "\n".join(f"{label}: {value}" for label, value in text.lines)]
    for entry in text.entries:
        quotes = [f"  “{quote}”\n  – {source}" for quote, source in entry.quotes]
        parts.append("\n".join(filter(None, (f"{entry.heading}:", entry.text, *quotes, entry.note))))
    return ("\n\n".join(parts) + "\n").encode("utf-8", "replace")


def write_file(destination: Path, data: bytes) -> Path:
    """Write a file atomically, creating parent folders, and return its path.

    Raises:
        FileWriteError: The file cannot be written.
    """
    try:
        destination.parent.mkdir(parents=True, exist_ok=True)
        filesystem.write_atomically(destination, data)
    except OSError as error:
        raise FileWriteError(
            _("The file could not be saved: {strerror}.").format(strerror=error.strerror or error),
            location=str(destination),
            hint=_("Choose another folder or free up disk space."),
        ) from error
    return destination


def safe_file_name(name: str, *, fallback: str) -> str:
    """Turn user input into a file name of at most 120 safe characters, or `fallback` if none remain."""
    cleaned = "".join(char if is_word_character(char) or char in " .-_()'’" else "_" for char in name).strip(
        " ."
    )
    return cleaned[:120] or fallback


@cache
def _register_fonts() -> tuple[str, str]:
    from reportlab.pdfbase import pdfmetrics
    from reportlab.pdfbase.ttfonts import TTFont

    pdfmetrics.registerFont(TTFont("DejaVu", resource("fonts", "DejaVuSans.ttf")))
    pdfmetrics.registerFont(TTFont("DejaVu-Bold", resource("fonts", "DejaVuSans-Bold.ttf")))
    pdfmetrics.registerFontFamily("DejaVu", normal="DejaVu", bold="DejaVu-Bold")
    return "DejaVu", "DejaVu-Bold"


class _PdfBuilder:
    """Creates styled ReportLab flowables. ReportLab is imported lazily."""

    def __init__(self) -> None:
        from reportlab.lib import colors
        from reportlab.lib.styles import ParagraphStyle

        regular, bold = _register_fonts()
        ink = colors.HexColor("#1c2430")
        muted = colors.HexColor("#5a6675")
        body = ParagraphStyle(
            "body", fontName=regular, fontSize=10.5, leading=15, textColor=ink, spaceAfter=8
        )
        self._colors = colors
        self._fonts = regular, bold
        self._styles = {
            "body": body,
            "small": ParagraphStyle(
                "small", parent=body, fontSize=9, leading=12, textColor=muted, spaceAfter=2
            ),
            "quote": ParagraphStyle("quote", parent=body, leftIndent=14, spaceBefore=2, spaceAfter=2),
            "title": ParagraphStyle(
                "title", parent=body, fontName=bold, fontSize=17, leading=22, spaceAfter=10
            ),
            "heading": ParagraphStyle(
                "heading", parent=body, fontName=bold, fontSize=12, spaceBefore=8, spaceAfter=6
            ),
            "code": ParagraphStyle(
                "code",
                parent=body,
                fontName=bold,
                fontSize=13,
                leading=19,
                backColor=colors.HexColor("#eef2f7"),
                borderPadding=6,
                leftIndent=6,
                rightIndent=6,
                spaceBefore=6,
                spaceAfter=11,
            ),
        }

    def _paragraph(self, style: str, text: str) -> Any:
        from reportlab.platypus import Paragraph

        indented = re.sub(r"(?m)^ +", lambda spaces: "&nbsp;" * len(spaces[0]), escape(text))
        return Paragraph(indented.replace("\n", "<br/>"), self._styles[style])

    def body(self, text: str) -> Any:
        return self._paragraph("body", text)

    def small(self, text: str) -> Any:
        return self._paragraph("small", text)

    def quote(self, text: str) -> Any:
        return self._paragraph("quote", text)

    def title(self, text: str) -> Any:
        return self._paragraph("title", text)

    def heading(self, text: str) -> Any:
        return self._paragraph("heading", text)

    def code(self, text: str) -> Any:
        return self._paragraph("code", text)

    def table(self, rows: LabelledLines, label_mm: int = 38) -> Any:
        from reportlab.lib.units import mm
        from reportlab.platypus import Table, TableStyle

        cells = [[self.small(label), self.body(value)] for label, value in rows]
        table = Table(cells, colWidths=[label_mm * mm, (160 - label_mm) * mm], hAlign="LEFT", spaceAfter=8)
        table.setStyle(
            TableStyle(
                [
                    ("VALIGN", (0, 0), (-1, -1), "TOP"),
                    ("LINEBELOW", (0, 0), (-1, -1), 0.4, self._colors.HexColor("#d5dce5")),
                    ("LEFTPADDING", (0, 0), (0, -1), 0),
                ]
            )
        )
        return table

    def keep_together(self, *parts: Any) -> Any:
        from reportlab.platypus import KeepTogether

        return KeepTogether(list(parts))

    def page_break(self) -> Any:
        from reportlab.platypus import PageBreak

        return PageBreak()

    def cut_line(self) -> Any:
        from reportlab.platypus import HRFlowable

        return HRFlowable(
            width="100%", dash=(3, 3), color=self._colors.HexColor("#8a94a3"), spaceBefore=4, spaceAfter=10
        )

    def build(self, flowables: list[Any], title: str) -> bytes:
        from reportlab.lib.pagesizes import A4
        from reportlab.lib.units import mm
        from reportlab.platypus import SimpleDocTemplate

        output = io.BytesIO()
        SimpleDocTemplate(
            output,
            pagesize=A4,
            title=title,
            author="LMS Desktop",
            leftMargin=25 * mm,
            rightMargin=25 * mm,
            topMargin=18 * mm,
            bottomMargin=16 * mm,
        ).build(flowables)
        return output.getvalue()

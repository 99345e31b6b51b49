"""The subprocess that converts an untrusted office document to a PDF preview (`lms-desktop convert`).

It reads a `ConversionRequest` from stdin and writes a `ConversionResult` to stdout. If the engine fails, it
exits without output, and the caller tries the next one.
"""

import io
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.documents.archives import zip_entry_name
from lms_desktop.documents.office.conversion import (
    CLEANED_FORMATS,
    CONVERSION_LIMITS,
    LEGACY_FORMATS,
    OLE_SIGNATURE,
    UNPREVIEWED_FORMATS,
    ConversionRequest,
    ConversionResult,
    OfficeError,
    find_libreoffice,
    is_legacy,
    list_documents,
)
from lms_desktop.documents.office.crops import hides_content, shown_odf_region
from lms_desktop.documents.office.numbering import write_labels_as_text
from lms_desktop.documents.office.package import OfficePackage, is_encrypted_ooxml
from lms_desktop.documents.office.preview_text import embed_text
from lms_desktop.documents.office.reader import read_sections, read_worksheets
from lms_desktop.documents.office.rich_text import RTF_SIGNATURE, find_hidden_rich_text
from lms_desktop.documents.office.student_copy import StudentCopy
from lms_desktop.documents.pdf_comments import has_comments
from lms_desktop.documents.text.layout import CELL_MARK, without_code_marks
from lms_desktop.file_types import FileType, file_extension, file_type
from lms_desktop.resources import resource
from lms_desktop.system.limited_process import WALL_CLOCK_FACTOR
from lms_desktop.system.subprocesses import (
    run_subprocess,
)
from lms_desktop.text.encoding import decode_text

_LEGACY_SIGNATURES: Final = (OLE_SIGNATURE, RTF_SIGNATURE)  # Word also saves RTF as .doc
_MAX_ARCHIVE_DEPTH: Final = 4  # An archive can contain itself.
# No macros and no linked content. Any remaining request goes to a proxy that does not exist.
_LIBREOFFICE_SETTINGS: Final = {
    "Office.Common/Security/Scripting": {
        "DisableMacrosExecution": "true",
        "BlockUntrustedRefererLinks": "true",
    },
    "Inet/Settings": {
        "ooInetProxyType": "2",
        **{f"ooInet{scheme}ProxyName": "127.0.0.1" for scheme in ("HTTP", "HTTPS", "FTP")},
        **{f"ooInet{scheme}ProxyPort": "9" for scheme in ("HTTP", "HTTPS", "FTP")},
    },
}


def main() -> int:
    """Handle one request."""
    request = msgspec.msgpack.decode(sys.stdin.buffer.read(), type=ConversionRequest)
    try:
        result = _convert(request)
    except Exception:  # in a windowed Windows build, an uncaught exception would open a message box
        return 1
    sys.stdout.buffer.write(msgspec.msgpack.encode(result))
    sys.stdout.buffer.flush()
    return 0


def _convert(request: ConversionRequest, depth: int = 0) -> ConversionResult:
    try:
        if request.engine == "cells":
            return ConversionResult(worksheets=read_worksheets(request.data))
        if request.engine == "inspect":
            return _inspect(request, depth)
        if request.engine == "clean":
            return ConversionResult(cleaned=StudentCopy(request.data).to_bytes())
        package = OfficePackage(_upgrade(request) if is_legacy(request.name, request.data) else request.data)
        sections = read_sections(package)
    except OfficeError as error:
        return ConversionResult(problem=str(error))
    except MemoryError:
        return ConversionResult(problem="large")
    except Exception:  # a malicious file can make a parser raise anything
        return ConversionResult(problem="damaged")
    if request.engine == "libreoffice":
        pdf = _run_libreoffice(package.to_bytes(), package.format, "pdf", request.folder)
    elif request.engine == "office2pdf":
        pdf = _run_office2pdf(package)
    else:
        has_objects = package.find_all("image", "object", "custom-shape", "blip", "chart")
        pdf = _typeset_text(sections, request.name, request.notice if has_objects else "")
    if any(sections):  # otherwise the tutor reads the PDF's own text
        pdf = embed_text(pdf, sections, package.format)
    return ConversionResult(pdf, sorted(package.hidden))


def _inspect(request: ConversionRequest, depth: int) -> ConversionResult:
    """`depth` counts the archives around the file."""
    data = request.data
    if file_extension(request.name) == "zip":
        return _inspect_archive(data, depth + 1)
    if file_type(request.name) is FileType.PDF:
        from pypdf import PdfReader

        return ConversionResult(hidden=["comments"] if has_comments(PdfReader(io.BytesIO(data))) else [])
    if file_extension(request.name) in UNPREVIEWED_FORMATS:
        if data.startswith(RTF_SIGNATURE):
            return ConversionResult(hidden=find_hidden_rich_text(data))
        if data.startswith(OLE_SIGNATURE) and not is_encrypted_ooxml(data):
            raise OfficeError("legacy")
    elif file_type(request.name) is not FileType.OFFICE:
        from lms_desktop.documents.text.markup import find_hidden_content

        return ConversionResult(hidden=find_hidden_content(request.name, decode_text(request.data) or ""))
    elif is_legacy(request.name, data):
        data = _upgrade(request)
    return _inspect_package(data)


def _inspect_package(data: bytes) -> ConversionResult:
    copy = StudentCopy(data)
    if copy.format not in CLEANED_FORMATS:
        package = OfficePackage(data)
        for clip, picture in package.list_odf_pictures():
            if hides_content(picture, [shown_odf_region(clip, picture)]) is not False:
                package.hidden.add("cropped")
        return ConversionResult(hidden=sorted(package.hidden), format=package.format)
    return ConversionResult(hidden=sorted(copy.hidden), format=copy.format if copy.is_clean else "")


def _inspect_archive(data: bytes, depth: int) -> ConversionResult:
    """Report what an archive's documents hide, and a problem if any of them could not be checked."""
    if depth > _MAX_ARCHIVE_DEPTH:
        raise OfficeError("large")
    hidden: set[str] = set()
    problem = ""
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        for info in list_documents(archive):
            result = _convert(ConversionRequest(zip_entry_name(info), archive.read(info), "inspect"), depth)
            hidden.update(result.hidden)
            if result.problem in ("legacy", "large"):
                problem = result.problem
    return ConversionResult(hidden=sorted(hidden), problem=problem)


def _upgrade(request: ConversionRequest) -> bytes:
    """Convert a legacy document to OpenDocument, from which hidden content can be removed."""
    if not request.folder:
        raise OfficeError("legacy")
    if not request.data.startswith(_LEGACY_SIGNATURES):  # LibreOffice would show any bytes as text
        raise OfficeError("unconverted")
    extension = file_extension(request.name)
    try:
        return _run_libreoffice(request.data, extension, LEGACY_FORMATS[extension], request.folder)
    except (OSError, subprocess.SubprocessError) as error:
        raise OfficeError("unconverted") from error


def _run_libreoffice(data: bytes, extension: str, target: str, parent: str) -> bytes:
    """Convert with a new profile, which is independent of the user's settings and open windows."""
    settings = "".join(
        f'<item oor:path="/org.openoffice.{path}">'
        f'<prop oor:name="{name}"><value>{value}</value></prop></item>'
        for path, values in _LIBREOFFICE_SETTINGS.items()
        for name, value in values.items()
    )
    with tempfile.TemporaryDirectory(dir=parent, ignore_cleanup_errors=True) as folder:
        source = Path(folder, f"document.{extension}")
        profile = Path(folder, "profile")
        source.write_bytes(data)
        (profile / "user").mkdir(parents=True)
        (profile / "user" / "registrymodifications.xcu").write_text(
            f'<oor:items xmlns:oor="http://openoffice.org/2001/registry">{settings}</oor:items>', "utf-8"
        )
        options = ("--headless", "--norestore", "--convert-to", target, "--outdir", folder)
        run_subprocess(
            [str(find_libreoffice()), f"-env:UserInstallation={profile.as_uri()}", *options, str(source)],
            timeout_s=WALL_CLOCK_FACTOR * CONVERSION_LIMITS.seconds,
            output=subprocess.DEVNULL,
            variables=dict.fromkeys(("TMPDIR", "TMP", "TEMP"), folder),
        ).check_returncode()
        return source.with_suffix(f".{target}").read_bytes()


def _run_office2pdf(package: OfficePackage) -> bytes:
    """Raises ImportError on Arm Linux, which has no office2pdf. The caller then tries the text engine."""
    import office2pdf
    import office2pdf._native  # otherwise imported by name, which PyInstaller cannot see

    if package.format == "docx":
        write_labels_as_text(package)
    elif package.format == "xlsx":
        from lms_desktop.documents.office.number_formats import simplify_number_formats

        simplify_number_formats(package)
    options = office2pdf.ConvertOptions(
        font_paths=[resource("fonts", "DejaVuSans.ttf").parent],
        last_resort_font_family="DejaVu Sans",
        xlsx_ui_script="latin",
    )
    return office2pdf.convert_bytes(package.to_bytes(), office2pdf.Format(package.format), options).pdf


def _typeset_text(sections: Sequence[str], title: str, notice: str) -> bytes:
    from PySide6.QtCore import QBuffer

    from lms_desktop.documents import typeset

    typeset.init_headless_qt()
    output = QBuffer()
    output.open(QBuffer.OpenModeFlag.WriteOnly)
    writer = typeset.create_pdf_writer(output, title)
    typesetter = typeset.Typesetter(writer, title, code=False)
    if notice:
        typesetter.add_text(f"[{notice}]\n")
    for number, section in enumerate(sections):
        if number:
            typesetter.new_page()
        text = without_code_marks(section).replace(CELL_MARK, "  |  ")
        typesetter.add_text(typeset.make_printable(text, code=False))
    typesetter.finish()
    return bytes(output.data().data())

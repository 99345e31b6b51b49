"""Previews and downloads of course files, submissions and returned files, with graders' annotations.

A file reaches the browser as a raster image, a recording, a PDF for PDF.js, or bytes to save. HTML and SVG
files are shown as source code, because they could run scripts in the page's origin.
"""

import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum
from html import escape
from pathlib import PurePosixPath
from typing import Final, NamedTuple, Self
from urllib.parse import unquote

from lms_desktop.assessment.annotations import Annotation, AnnotationKind, number_annotations, split_into_runs
from lms_desktop.client.connection.transfers import TransferMeter
from lms_desktop.client.courses.course import get_assignment, get_material, open_assignment
from lms_desktop.client.courses.images import read_image
from lms_desktop.client.courses.versions import MarkdownPageFiles, get_stored_files
from lms_desktop.client.errors import ClientError, InvalidFileError, NodeUnreachableError
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.files.recordings import read_subtitles, recording_of
from lms_desktop.client.formatting import format_size
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.home_access.gateway_client import is_outage
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.labels import describe_annotation
from lms_desktop.client.submissions.student_assignment import (
    load_assignment_details,
    load_released_annotations,
)
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.client.submissions.team_work import load_team_version
from lms_desktop.file_types import FileType, file_extension, file_type
from lms_desktop.i18n import _
from lms_desktop.text.encoding import decode_file
from lms_desktop.text.markdown import IMAGE_URL
from lms_desktop.text.prose import ANSWER_FILE_NAME, as_prose
from lms_desktop.text.subtitles import parse_cues
from lms_desktop.web import rich_text
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Effect,
    Element,
    banner,
    button,
    call,
    card,
    h,
    link,
    not_found_error,
    part,
    pill,
    row,
    rows,
    screen,
)
from lms_desktop.web.file_cache import attachment_name, image_name
from lms_desktop.web.progress import updating

MAX_FILE_BYTES: Final = 200_000_000  # a file is held in memory
MAX_AUTOMATIC_BYTES: Final = 15_000_000  # a larger one is not downloaded until it is chosen
MAX_OFFLINE_BYTES: Final = 25_000_000  # a larger one would evict many worksheets from the device
MAX_LINES: Final = 3_000
IMAGE_TYPE: Final = "image/png"
"""The media type that is declared for every image.

Browsers detect any raster format under this type, but never SVG or HTML (WHATWG MIME Sniffing, 8.2).
"""

_ICONS: Final = {FileType.IMAGE: "image", FileType.MEDIA: "video", FileType.CODE: "code"}
_AUDIO: Final = ("mp3", "m4a", "aac", "ogg", "oga", "opus", "wav", "flac", "wma")

Marks = Sequence[tuple[int, Annotation]]
Progress = Callable[[tuple[float, str]], object]
"""Receives the fraction that has arrived, and the same in words."""


class Origin(IntEnum):
    MATERIAL = 1
    ATTACHMENTS = 2
    SUBMISSION = 3
    RETURNED = 4
    TEAM = 5


class FilesAddress(NamedTuple):
    """Identifies a set of files in the page's URLs.

    `origin` is an `Origin`, `record` the ID of a material or assignment, and `version` a submission's ID.
    """

    origin: int
    record: int
    version: int = 0

    def __str__(self) -> str:
        return f"{self.origin:d}/{self.record}/{self.version}"

    @classmethod
    def parse(cls, text: str) -> Self:
        return cls(*map(int, text.split("/")))

    @property
    def is_storable(self) -> bool:
        """Whether the device may keep these files. Submissions and returned files are private."""
        return self.origin in (Origin.MATERIAL, Origin.ATTACHMENTS)

    async def open(self, session: Session) -> tuple[StoredFiles, Marks]:
        """Return the files and their released annotations, numbered as in the app."""
        if self.origin == Origin.MATERIAL:
            return get_stored_files(session, (await get_material(session, self.record)).content), ()
        if self.origin == Origin.ATTACHMENTS:
            return await open_assignment(session, assignment=self.record), ()
        if self.origin == Origin.TEAM:
            course = (await get_assignment(session, self.record)).course
            shared = await load_team_version(
                session, course=course, assignment=self.record, submission=self.version
            )
            return await shared.open(session), number_annotations(shared.annotations)
        details = await load_assignment_details(session, assignment=self.record)
        if self.origin == Origin.RETURNED and details.grade and details.grade.content.returned:
            return await open_returned_files(session, details.grade.content.returned), ()
        for version in details.versions:
            if version.submission == self.version:
                marks = await load_released_annotations(
                    session, course=version.course, assignment=self.record
                )
                numbered = number_annotations(mark for mark in marks if mark.submission == self.version)
                return await open_own_submission(session, version=version), numbered
        raise not_found_error()


@dataclass(frozen=True, slots=True)
class FileReader:
    """Reads a set of files from the device if they are there, and otherwise from the school.

    Attributes:
        previews: See `FileSet.locate_previews`.
        remote: None if the school cannot be reached.
        session: The one that opened `remote`. Files have their own connection, which can recover from an
            outage while `App.session` still raises.
    """

    app: App
    address: FilesAddress
    files: tuple[FileEntry, ...]
    previews: Mapping[FileEntry, tuple[FileEntry, int]]
    remote: StoredFiles | None = None
    marks: Marks = ()
    session: Session | None = None

    @classmethod
    async def open(cls, app: App, address: FilesAddress) -> Self:
        """Ask the school which files there are. Only during an outage does the device's listing apply."""
        try:
            session = await app.session()
            remote, marks = await address.open(session)
        except ClientError as error:
            listing = await app.files.load_listing(str(address))
            if not is_outage(error) or listing.attachments is None:
                raise
            return cls(app, address, listing.attachments.files, listing.attachments.locate_previews())
        return cls(app, address, remote.files, remote.previews, remote, marks, session)

    def entry(self, index: int) -> FileEntry:
        if index >= len(self.files):
            raise not_found_error()
        return self.files[index]

    async def read(self, file: FileEntry, progress: Progress = lambda _progress: None) -> bytes:
        """Return a file. Raises `NodeUnreachableError` offline, unless it is on the device."""

        async def download() -> bytes:
            if self.remote is None or self.session is None:
                raise _not_stored_error()
            return await _download(self.session, self.remote, file, progress)

        return await _read_through(self.app, self.address, attachment_name(file), download)

    async def read_preview(self, file: FileEntry) -> bytes | None:
        """Like `read`, but return the PDF of an office document, or None if the file has none."""
        if file not in self.previews:
            return None
        pdf, _offset = self.previews[file]
        return await self.read(pdf)


async def load_image(app: App, url: str, files: str) -> bytes:
    """Return the image at a match of `IMAGE_URL`.

    Args:
        files: The `FilesAddress` of the text's attachments. It is "" for a text that has none, such as an
            announcement or feedback, whose images are never stored.
    """

    async def download() -> bytes:
        return await read_image(await app.session(), url)

    if not files:
        return await download()
    return await _read_through(app, FilesAddress.parse(files), image_name(url), download)


async def _read_through(
    app: App, address: FilesAddress, name: str, download: Callable[[], Awaitable[bytes]]
) -> bytes:
    if not address.is_storable:
        return await download()
    data = await app.files.load(str(address), name)
    if data is None:
        data = await download()
        if len(data) <= MAX_OFFLINE_BYTES:
            await app.files.save(str(address), name, data)
            app.emit("files")
    return data


def _not_stored_error() -> NodeUnreachableError:
    return NodeUnreachableError(
        _("This file is not on this device."), hint=_("Open it when you have a connection.")
    )


def file_icon(name: str) -> str:
    return _ICONS.get(file_type(name), "file")


def list_files(files: FilesAddress, entries: Sequence[FileEntry], marks: Marks = ()) -> Element | None:
    """List files as links to their previews."""
    annotated = {mark.path[0] for _number, mark in marks}

    def entry(index: int, file: FileEntry) -> Element:
        badge = file.name in annotated and pill(_("Annotations"), "accent")
        return row(file.name, format_size(file.size), link("file", files, index), file_icon(file.name), badge)

    return rows("", (entry(*pair) for pair in enumerate(entries)))


def list_or_preview(files: FilesAddress, entries: Sequence[FileEntry], marks: Marks = ()) -> Content:
    """Preview the only file, or the annotated ones, if they are small. Several files are also listed."""
    listed = [file for file in entries if recording_of(entries, file.name) is None]
    annotated = {mark.path[0] for _number, mark in marks}
    shown = [file for file in listed if len(listed) == 1 or file.name in (ANSWER_FILE_NAME, *annotated)]
    if sum(file.size for file in shown) > MAX_AUTOMATIC_BYTES:
        shown = []
    previews = [(h("h2", file.name), _viewer(files, entries.index(file), file, marks)) for file in shown]
    return previews, shown != listed and list_files(files, entries, marks)


async def show(app: App, origin: int, record: int, version: int, index: int, position: int = 0) -> Element:
    """Show a file. `position` is a 1-based page, or milliseconds into the recording of a subtitle file."""
    files = FilesAddress(origin, record, version)
    reader = await FileReader.open(app, files)
    file = reader.entry(index)
    file = recording_of(reader.files, file.name) or file
    back = link("material" if origin == Origin.MATERIAL else "assignment", record)
    return screen(
        file.name, _viewer(files, reader.files.index(file), file, reader.marks, position), back=back
    )


def _viewer(files: FilesAddress, index: int, file: FileEntry, marks: Marks, position: int = 0) -> Content:
    marks = [(number, mark) for number, mark in marks if mark.path[0] == file.name]
    texts = (describe_annotation(number, mark, "/".join(mark.path[1:])) for number, mark in marks)
    comments = [h("li.verbatim", text) for text in dict.fromkeys(texts)]  # one line for a page's pen strokes
    label = _("Download ({size})").format(size=format_size(file.size))
    content = part("files.preview", files=str(files), index=index, position=position)
    download = button(label, call("files.save", files=str(files), index=index), "download")
    download.attrs["data-cancellable"] = True  # by leaving the screen
    return (
        bool(comments) and card(_("Annotations"), h("ul.comments", comments)),
        h("div.actions", download),
        h("div.preview", content, id=f"preview{hash((file, *marks))}"),  # reloads if either changes
    )


async def _download(session: Session, stored: StoredFiles, file: FileEntry, progress: Progress) -> bytes:
    if file.size > MAX_FILE_BYTES:
        raise InvalidFileError(
            _("This file is too large for the browser."), hint=_("Open it on a school computer.")
        )
    data = bytearray()
    meter = TransferMeter(time.monotonic())

    def update() -> None:
        now = time.monotonic()
        arrived = [download.done for download in session.link.downloads.files if download.name == file.name]
        meter.update(max([len(data), *arrived]), file.size, now)
        progress((meter.done / max(file.size, 1), meter.describe(now)))

    with updating(update):
        async for block in stored.stream(file):
            data += block
    return bytes(data)


async def save(app: App, *, files: str, index: str, progress: Progress) -> Effect:
    reader = await FileReader.open(app, FilesAddress.parse(files))
    file = reader.entry(int(index))
    return Effect(download=(PurePosixPath(file.name).name, await reader.read(file, progress)))


async def image(app: App, *, url: str, files: str, description: str, width: str) -> Element:
    """Load an image of a text, from the image store or from the text's attachments."""
    if IMAGE_URL.fullmatch(url):
        data = await load_image(app, url, files)
    else:
        reader = await FileReader.open(app, FilesAddress.parse(files))
        file = next((file for file in reader.files if file.name == unquote(url).removeprefix("./")), None)
        if file is None or file.size > MAX_AUTOMATIC_BYTES:
            return h("span.omitted", description or _("Image"))
        data = await reader.read(file)
    return h("img", file={"data": data, "type": IMAGE_TYPE}, alt=description, width=width or None)


async def preview(app: App, *, files: str, index: str, position: str, progress: Progress) -> Element | None:
    reader = await FileReader.open(app, FilesAddress.parse(files))
    file = reader.entry(int(index))
    kind = file_type(file.name)
    marks = [pair for pair in reader.marks if pair[1].path == (file.name,)]
    unavailable = _("This file cannot be shown here. Download it to open it in another app.")
    if marks:  # They are not in the download.
        unavailable = _("This file cannot be shown here. Open it at school to see the annotations on it.")
    if kind in (FileType.OFFICE, FileType.OTHER, FileType.NOTEBOOK):
        kind = FileType.PDF
        data = await reader.read_preview(file)
    else:
        data = await reader.read(file, progress)
    if data is None:
        return banner(unavailable)
    source = {"data": data, "position": int(position), "failure": unavailable}
    if kind is FileType.MEDIA:
        tag = "audio" if file_extension(file.name) in _AUDIO else "video"
        source |= {"type": f"{tag}/mp4", "tracks": await _load_tracks(reader, file)}
        return h(tag, file=source, controls=True, playsinline=True, aria_label=file.name)
    if kind in (FileType.PDF, FileType.IMAGE):
        source |= {
            "type": "application/pdf" if kind is FileType.PDF else IMAGE_TYPE,
            "label": _("Page {page}") if kind is FileType.PDF else file.name,
            "marks": [(mark.page, draw_annotation(number, mark)) for number, mark in marks],
        }
        return h("div.pages", file=source)
    if (text := await _decode(app, file.name, data)) is None:
        return banner(unavailable)
    if isinstance(reader.remote, MarkdownPageFiles):
        return card("", rich_text.render_content(text))
    if kind is FileType.MARKDOWN and not marks:
        return card("", rich_text.render_document(text, files))
    prose = as_prose(file.name, text)
    return _lines(text, marks) if prose is None else render_answer(prose, marks)


async def _decode(app: App, name: str, data: bytes) -> str | None:
    try:
        return decode_file(name, data)
    except ModuleNotFoundError:
        await app.install_library("chardet")
        return decode_file(name, data)


async def _load_tracks(reader: FileReader, recording: FileEntry) -> dict[str, list[tuple[int, int, str]]]:
    return {
        name: [
            (start, end, escape(text))
            for start, end, text in parse_cues(await _decode(reader.app, name, data) or "")
        ]
        for name, data in (await read_subtitles(reader, recording.name)).items()
    }


def render_answer(text: str, marks: Marks) -> Element:
    """Show a typed answer, with its marked words and the numbers of their comments."""
    paragraphs = []
    for runs in split_into_runs(text, marks):
        content: list[Content] = []
        for run in runs:
            content.append(h(f"mark.{run.colour.name.lower()}", run.text) if run.colour else run.text)
            content += [h("sup", f"[{number}]") for number, _mark in run.comments]
        paragraphs.append(h("p.verbatim", content, dir="auto"))
    return card("", h("div.typed", paragraphs))


def _lines(text: str, marks: Marks) -> Element:
    lines = text[: rich_text.MAX_CHARS].split("\n")
    ranges = [mark.lines for _number, mark in marks]
    shown = (
        h("li", h("mark", line) if any(first <= index <= last for first, last in ranges) else line)
        for index, line in enumerate(lines[:MAX_LINES])
    )
    is_cut = len(text) > rich_text.MAX_CHARS or len(lines) > MAX_LINES
    return card("", h("ol.lines", shown), is_cut and rich_text.truncation_notice())


def draw_annotation(number: int, mark: Annotation) -> Element:
    """Draw an annotation in its own units, as `documents.annotation_shapes` does."""
    points = mark.points
    shape = None
    if mark.kind is AnnotationKind.HIGHLIGHT:
        corners = zip(points[::2], points[1::2], strict=False)
        shape = h("path.highlight", d="".join(f"M{x} {y}H{x2}V{y2}H{x}Z" for (x, y), (x2, y2) in corners))
    elif mark.kind is AnnotationKind.INK:
        shape = h("polyline", points=" ".join(f"{x},{y}" for x, y in (*points, points[-1])))
    x, y = max(x for x, _y in points), min(y for _x, y in points)
    pin = number > 0 and (h("circle", cx=x, cy=y, r="2.6%"), h("text", str(number), x=x, y=y))
    return h(f"g.{mark.colour.name.lower()}", shape, pin)

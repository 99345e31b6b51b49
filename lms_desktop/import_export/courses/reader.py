"""Recognises an export by its content and reads it. This is the `readcourse` subprocess."""

from pathlib import Path

from msgspec import json, msgpack
from msgspec.structs import replace

from lms_desktop.i18n import _, set_language
from lms_desktop.import_export.courses.builder import build_model
from lms_desktop.import_export.courses.cartridge import is_cartridge, read_cartridge
from lms_desktop.import_export.courses.entries import reporting_errors
from lms_desktop.import_export.courses.folder import read_folder
from lms_desktop.import_export.courses.model import (
    MODEL_FILE,
    CourseFileError,
    CourseItem,
    CourseModel,
    Kind,
    ReadRequest,
    ReadResponse,
    about,
)
from lms_desktop.import_export.courses.moodle import is_moodle, read_moodle
from lms_desktop.import_export.courses.oatutor.collection import OATutorCollection
from lms_desktop.import_export.courses.oatutor.files import OATutorFiles, has_problems
from lms_desktop.import_export.courses.package import Package
from lms_desktop.school.limits import MAX_DRAFTS
from lms_desktop.system import filesystem
from lms_desktop.system.pipe_server import serve_requests
from lms_desktop.text.markdown import IMAGE_URL
from lms_desktop.wire import encode

_MAX_REJECTED_LISTED = 10


def read_course(package: Package) -> CourseModel:
    """Read any kind of export. Raises `CourseFileError` if it has nothing to import or to report."""
    notes = []
    model = None
    if package.is_truncated:
        notes.append(
            _("The archive is incomplete, so some content is missing. Download it again if you can.")
        )
    if MODEL_FILE in package:
        with reporting_errors(lambda problem: notes.append(about(MODEL_FILE, problem))):
            model = _read_own_export(package)
    if model is None and (is_moodle(package) or is_cartridge(package)):
        model = build_model(package, (read_moodle if is_moodle(package) else read_cartridge)(package))
        notes += [about(*rejected) for rejected in package.rejected.items()][:_MAX_REJECTED_LISTED]
    elif model is None:
        if "moodle.xml" in package and b"<MOODLE_BACKUP" in package.read("moodle.xml", 200):
            raise CourseFileError(
                _("This backup is from Moodle 1."),
                hint=_("Restore it in a newer Moodle, and back it up there."),
            )
        if has_problems(package.paths):
            raise CourseFileError(
                _("These are OATutor's problems, but the collection is incomplete or is not a ZIP archive."),
                hint=_("Download it again as a ZIP archive, and choose that file."),
            )
        model = replace(build_model(package, read_folder(package)), is_folder=True)
    notes += model.notes
    if not (model.items or model.questions):
        raise CourseFileError(
            " ".join([_("There is nothing to import."), *notes]), hint=_("Export it again.")
        )
    excess = {
        item.plan_id
        for item in [item for item in model.items if item.draft_reason and not item.is_skipped][MAX_DRAFTS:]
    }
    reason = _("A course can have at most {count} drafts and scheduled items.").format(count=MAX_DRAFTS)
    items = tuple(item.skipped(reason) if item.plan_id in excess else item for item in model.items)
    return replace(model, items=items, notes=tuple(notes))


def _read_own_export(package: Package) -> CourseModel:
    model = json.decode(package.read(MODEL_FILE), type=CourseModel)
    images = {url: str(package.paths[name]) for url, name in model.images.items() if name in package}
    for question in model.questions:
        if question.item:
            question.item.validate()

    def locate(item: CourseItem) -> CourseItem:
        problems = [about(file.name, why) for file in item.files if (why := package.problem(file.path))]
        if set(IMAGE_URL.findall(item.text)) - images.keys():
            problems.append(about(_("Image"), _("It is missing from the export.")))
        files = tuple(
            replace(file, path=str(package.paths[file.path])) for file in item.files if file.path in package
        )
        if item.kind is Kind.FILE and not files:
            return item.skipped(*problems)
        return replace(item, files=files).with_notes(*problems)

    return replace(model, items=tuple(map(locate, model.items)), images=images)


class _CourseReader:
    def __init__(self, source: Path, scratch: Path) -> None:
        self._source = source
        self._scratch = scratch
        self._collection: OATutorCollection | None = None

    def respond(self, data: bytes) -> bytes:
        request = msgpack.decode(data, type=ReadRequest)
        set_language(request.language)
        try:
            return encode(self._handle(request))
        except CourseFileError as error:
            return encode(str(error))
        except OSError as error:
            message = _("Cannot use {path}: {reason}. Check the path and try again.")
            return encode(message.format(path=error.filename or self._source, reason=error.strerror or error))

    def _handle(self, request: ReadRequest) -> ReadResponse:
        if request.step == "open":
            return self._open()
        assert self._collection is not None
        if request.step == "build":
            return self._collection.build()
        self._collection.add_lesson(request.lesson)
        return None

    def _open(self) -> ReadResponse:
        if files := OATutorFiles.open(self._source):
            self._collection = OATutorCollection(files)
            return self._collection.lessons
        model = read_course(Package(self._source, self._scratch))
        for path in set(self._scratch.iterdir()) - set(map(Path, model.paths)):
            filesystem.remove(path)  # including students' work
        return model


def main(source: str, scratch: str) -> int:
    """Answer each `ReadRequest` with a `ReadResponse`."""
    serve_requests(_CourseReader(Path(source), Path(scratch)).respond)
    return 0

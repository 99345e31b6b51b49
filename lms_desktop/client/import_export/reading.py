"""Reads a course export in a limited subprocess and checks its files. This needs no school."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from os.path import realpath
from pathlib import Path
from typing import Final

from msgspec import DecodeError, msgpack
from msgspec.structs import replace

from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.blobs import Progress
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.files.hidden_content import HiddenContent, find_hidden_content
from lms_desktop.client.files.preflight import (
    CandidateFile,
    CheckedFile,
    inspect_candidates,
    with_document_warning,
)
from lms_desktop.i18n import _, current_language
from lms_desktop.import_export.courses.model import (
    ChoiceKind,
    CourseItem,
    CourseModel,
    ImportChoices,
    Kind,
    ReadCourse,
    ReadRequest,
    ReadResponse,
    about,
)
from lms_desktop.school.import_history import StaffOnly
from lms_desktop.system.limited_process import LimitedProcess, ResourceLimitError, ResourceLimits
from lms_desktop.text.markdown import ITEM_URL

READ_LIMITS: Final = ResourceLimits(seconds=600.0, memory=2 << 30)
_CHECK_STEP: Final = 50  # items between progress reports and chances to cancel
_MAX_BUFFERED_BYTES: Final = 8 << 20

Chooser = Callable[[ImportChoices], Awaitable[Sequence[int]]]
"""Asks which lessons, chapters or files to import, and returns the indexes of the chosen options.

The result may be empty only for a choice of files.
"""


@dataclass(frozen=True, slots=True)
class CheckedCourse:
    """A course that is ready to import. `files` has each item's usable attachments, by plan ID.

    `unchanged` has the hashes of those that are stored with any hidden content.
    The other fields are those of `ReadCourse`.
    """

    model: CourseModel
    files: Mapping[int, tuple[CheckedFile, ...]]
    licence: str = ""
    outline: tuple[int, ...] = ()
    unchanged: frozenset[bytes] = frozenset()


async def choose_matching(choices: ImportChoices, searches: Sequence[str] = ()) -> Sequence[int]:
    """Return the indexes of the options that contain every word of at least one search.

    Without searches, every lesson or chapter is chosen, but no file.

    Raises:
        InvalidInputError: A search matches nothing.
    """
    if not searches:
        return () if choices.kind is ChoiceKind.FILES else range(len(choices.options))
    chosen: set[int] = set()
    for search in searches:
        matching = {index for index, option in enumerate(choices.options) if option.matches(search)}
        if not matching:
            raise InvalidInputError(_("No title has these words."), location=search)
        chosen |= matching
    return sorted(chosen)


async def read_course(
    source: Path,
    scratch: Path,
    on_progress: Progress = lambda done, total: None,
    limits: ResourceLimits = READ_LIMITS,
    choose: Chooser = choose_matching,
) -> CheckedCourse:
    """Read a course export, a book, a folder or lessons of OATutor. Cancelling stops the subprocess.

    Args:
        scratch: An empty folder for unpacked files. Keep it until the import has finished.
        on_progress: Counts the lessons that have been read, or the items whose files have been checked.
        choose: Called for all but course exports.

    Raises:
        InvalidFileError: Nothing can be read from it, or it exceeds a limit.
    """
    course = await _read_model(source, scratch, limits, choose, on_progress)
    model = course.model
    items = {item.plan_id: item for item in model.items}
    files = {}
    unchanged: set[bytes] = set()
    pending = [item for item in model.items if item.files]
    for start in range(0, len(pending), _CHECK_STEP):
        step = pending[start : start + _CHECK_STEP]
        on_progress(start, len(pending))
        candidates = [
            CandidateFile(name, Path(file.path))
            for item in step
            for name, file in zip(portable_paths([file.name for file in item.files]), item.files, strict=True)
        ]
        results = iter(
            await asyncio.to_thread(inspect_candidates, candidates, max_buffered=_MAX_BUFFERED_BYTES)
        )
        for done, item in enumerate(step, start):
            checked = [next(results) for _file in item.files]
            on_progress(done, len(pending))  # a document can take seconds
            if model.is_folder:  # Unlike an export's files, students have never had these.
                checked = [
                    await with_document_warning(file) if isinstance(file, CheckedFile) else file
                    for file in checked
                ]
            items[item.plan_id], files[item.plan_id] = _apply_checks(item, checked)
            usable = files[item.plan_id]
            is_original = item.staff_only is StaffOnly.HIDDEN_CONTENT  # in an export of our own
            hidden = [] if is_original else await find_hidden_content(usable)
            items[item.plan_id] = _with_hidden_content(items[item.plan_id], hidden, is_new=model.is_folder)
            cleaned = [content.entry for content in hidden if content.is_removable]
            unchanged.update(entry.file.sha256 for entry in usable if entry not in cleaned)
    for item in items.values():
        targets = (items.get(int(key)) for key in ITEM_URL.findall(item.text))
        note = _("It links to “{title}”, which is skipped.")
        items[item.plan_id] = item.with_notes(
            *(note.format(title=target.title) for target in targets if target and target.is_skipped)
        )
    model = replace(model, items=tuple(items.values()))
    return CheckedCourse(model, files, course.licence, course.outline, frozenset(unchanged))


async def _read_model(
    source: Path, scratch: Path, limits: ResourceLimits, choose: Chooser, on_progress: Progress
) -> ReadCourse:
    roots = await asyncio.to_thread(lambda: [Path(realpath(path)) for path in (source, scratch)])
    process = await asyncio.to_thread(LimitedProcess, "readcourse", limits, *map(str, roots))
    language = current_language()

    def call(request: ReadRequest) -> ReadResponse:
        result: ReadResponse = msgpack.decode(process.call(msgpack.encode(request)), type=ReadResponse)
        if isinstance(result, str):
            raise InvalidFileError(result)
        paths = result.model.paths if isinstance(result, ReadCourse) else ()
        if not all(any(map(Path(path).resolve().is_relative_to, roots)) for path in paths):
            raise DecodeError("the subprocess named a file outside the export")
        return result

    try:
        result = await asyncio.to_thread(call, ReadRequest(language, "open"))
        if isinstance(result, ImportChoices):
            chosen = await choose(result) if result.options else ()
            for done, index in enumerate(chosen):
                on_progress(done, len(chosen))
                await asyncio.to_thread(call, ReadRequest(language, "add", index))
            on_progress(0, 0)
            result = await asyncio.to_thread(call, ReadRequest(language, "build"))
        if not isinstance(result, ReadCourse):
            raise DecodeError("the subprocess sent no course")
        return result
    except (ResourceLimitError, DecodeError) as error:
        raise InvalidFileError(
            _("The course is damaged, or takes too much time or memory to read."),
            location=source.name,
            hint=_("Export it again, in parts if it is large."),
        ) from error
    finally:
        process.close()
        await asyncio.to_thread(process.wait)  # before the caller removes `scratch`


def _with_hidden_content(item: CourseItem, hidden: Sequence[HiddenContent], *, is_new: bool) -> CourseItem:
    """Say what is left out of an item's files, and make it Staff only if something cannot be.

    Args:
        is_new: Students have never had the files, so one that could not be checked counts too.
    """
    for content in hidden:
        name = content.entry.file.name
        if content.is_removable:
            outcome = _(
                "Students get a copy without this. Your original is kept beside it, as a Staff only item."
            )
            item = item.with_notes(about(name, f"{content.description} {outcome}"))
        elif content.kinds or is_new:
            reason = _("Staff only: students who save its files could read their hidden content.")
            item = item.with_notes(about(name, content.description)).for_staff(
                reason, StaffOnly.HIDDEN_CONTENT
            )
    return item


def _apply_checks(
    item: CourseItem, results: list[CheckedFile | InvalidFileError]
) -> tuple[CourseItem, tuple[CheckedFile, ...]]:
    usable = []
    notes = []
    for source, result in zip(item.files, results, strict=True):
        if isinstance(result, CheckedFile):
            usable.append(replace(result, file=replace(result.file, executable=source.executable)))
        if problem := result.warning if isinstance(result, CheckedFile) else result.message:
            notes.append(about(source.name, problem))
    if not any(entry.file.size for entry in usable):
        notes += [about(entry.file.name, _("The file is empty.")) for entry in usable]
        return (item.skipped if item.kind is Kind.FILE else item.with_notes)(*notes), ()
    return item.with_notes(*notes), tuple(usable)

"""Handing in files: looked at first, sealed and saved here, copied with true progress; opening one's own."""

import asyncio
import contextlib
import dataclasses
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.client.courses.asked import hint, in_words, is_asked, missing_from
from lms_desktop.client.courses.course import assignment_row
from lms_desktop.client.courses.overrides import own_permit
from lms_desktop.client.errors import BadFile, BadInput, CannotOpen, DocumentFailed, NodeRefused
from lms_desktop.client.files.copies import copy_for_upload
from lms_desktop.client.files.file_names import folded
from lms_desktop.client.files.files import Progress, WorkFile, put_files
from lms_desktop.client.files.placement import Ambiguity, Placement
from lms_desktop.client.files.preflight import Preflight, check_count, check_size
from lms_desktop.client.files.scanning import Excluded
from lms_desktop.client.sealed import SUBMISSION, FileListRef, WorkDetails, seal_item
from lms_desktop.client.session import LanePlace, Session, refusal
from lms_desktop.client.work.assignment import assignment_of
from lms_desktop.client.work.claims import nonce_of
from lms_desktop.client.work.selection import ChosenFolder, select
from lms_desktop.client.work.work import OpenedWork, own_details
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.school import limits
from lms_desktop.school.assignments import AskedFile, Assignment
from lms_desktop.school.machines import MachineRow
from lms_desktop.school.submissions import Submission, SubmissionRow
from lms_desktop.translation import _
from lms_desktop.trust.envelope import LANE_BYTES
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.receipts import MAX_FILES, MAX_SUBMISSION_FILES, file_commitment, new_file_nonce
from lms_desktop.trust.sealing import FileKey, new_item_key
from lms_desktop.trust.wire import Record, encode

NOTE_LIMIT = 4_000
_UNFINISHED = "submit/"


@dataclass(frozen=True, slots=True)
class Copy:
    """How much of a hand-in one machine holds, in bytes; whether it is `full` and takes no more."""

    name: str
    done: int
    total: int
    full: bool = False


@dataclass(frozen=True, slots=True)
class HandInStep:
    """Where a hand-in stands, in bytes: being sealed and saved here (`item` None), then copied to others."""

    item: OutboxItem | None
    done: int
    total: int
    copies: tuple[Copy, ...] = ()

    @property
    def state(self) -> ItemState | None:
        """The item's state; None while it is being saved on this computer."""
        return None if self.item is None else self.item.state


@dataclass(frozen=True, slots=True)
class CheckedWork:
    """Files that can be handed in together, by their names. `refused` tells of each that cannot, and is left
    out; `last` are those of the `previous` version, if there is one. The assignment says what is `asked`
    for, and how many bytes they may have at the `largest`; `given` are the files that came with it.

    `excluded` are generated files that the student can still include. The student must be asked about the
    `ambiguous` paths. `last_unavailable` means that the previous version's files could not be listed.
    `added` names the files that have appeared in the chosen `folders` since the last check.
    """

    files: tuple[Preflight, ...]
    refused: tuple[BadFile, ...] = ()
    last: tuple[WorkFile, ...] = ()
    asked: tuple[AskedFile, ...] = ()
    largest: int = limits.WORK_BYTES
    given: tuple[WorkFile, ...] = ()
    excluded: tuple[Excluded, ...] = ()
    ambiguous: tuple[Ambiguity, ...] = ()
    last_unavailable: bool = False
    previous: SubmissionRow | None = None
    folders: tuple[ChosenFolder, ...] = ()
    added: tuple[str, ...] = ()

    @property
    def size(self) -> int:
        """Bytes of all together."""
        return sum(each.file.size for each in self.files)

    @property
    def dropped(self) -> tuple[WorkFile, ...]:
        """Those of the previous version that are not among them, by their names."""
        names = {folded(name) for each in self.files for name in (each.file.name, each.replaces)}
        return tuple(file for file in self.last if folded(file.name) not in names)

    @property
    def changed(self) -> tuple[str, ...]:
        """The names of the files that replace a different one in the previous version."""
        before = {folded(file.name): file.sha256 for file in self.last}
        return tuple(
            each.file.name
            for each in self.files
            if before.get(folded(each.replaces or each.file.name), each.file.sha256) != each.file.sha256
        )

    @property
    def missing(self) -> tuple[AskedFile, ...]:
        """What is asked for and is not among them."""
        return missing_from(self.asked, [each.file for each in self.files])

    @property
    def untouched(self) -> tuple[str, ...]:
        """The names of those that are still as they came with the assignment."""
        given = {file.sha256 for file in self.given if file.size}
        return tuple(each.file.name for each in self.files if each.file.sha256 in given)

    @property
    def identical(self) -> bool:
        """Whether they are what counts already."""
        withdrawn = self.previous is not None and self.previous.withdrawn is not None
        return bool(self.last) and not withdrawn and tuple(each.file for each in self.files) == self.last


class Unfinished(Record):
    """A hand-in that is being saved on this computer, or was when the app stopped; the student pressed submit
    at `queued_ms`. `gone` is the name of a file that is no longer there, if one is not."""

    assignment: int
    title: str
    note: str
    files: Annotated[tuple[Preflight, ...], Meta(max_length=MAX_SUBMISSION_FILES)]
    lane: bytes
    queued_ms: int
    gone: str = ""


async def check(
    session: Session,
    *,
    assignment: int,
    paths: Sequence[Path],
    beside: Sequence[Preflight] = (),
    placements: Mapping[Path, Placement] | None = None,
    include: Sequence[Excluded] = (),
    folders: Sequence[ChosenFolder] = (),
) -> CheckedWork:
    """Check files and folders before they are submitted.

    Args:
        session: The student's session.
        assignment: The assignment's ID.
        paths: Newly chosen files and folders. Each file takes the name of its older version, if it has one.
        beside: Files chosen earlier. They are checked again, unless a new file replaces them.
        placements: The student's answers to `CheckedWork.ambiguous`.
        include: Entries of `CheckedWork.excluded` to submit after all.
        folders: Folders chosen earlier. Without `paths` and `include`, their new files are added.

    Raises:
        BadFile: No file can be submitted.
        BadInput: There are no files or too many, or they are too large.
    """
    content = (await assignment_row(session, assignment)).content
    previous = await previous_work(session, assignment=assignment)
    selection = await asyncio.to_thread(
        select,
        paths,
        beside=beside,
        submitted=[file.name for file in previous.last],
        asked=content.asked,
        placements=placements or {},
        include=include,
        folders=folders,
    )
    found = [_wanted(each, content) for each in selection.files]
    files = [each for each in found if isinstance(each, Preflight)]
    refused = tuple(each for each in found if isinstance(each, BadFile))
    checked = dataclasses.replace(
        previous,
        refused=refused,
        excluded=tuple(selection.excluded),
        ambiguous=tuple(selection.ambiguous),
        folders=tuple(selection.folders.values()),
    )
    if not files and (checked.excluded or checked.ambiguous):
        return checked
    if not files and refused:
        raise refused[0]
    # Until the student has answered, a folder may be counted together with the one that it replaces.
    return (
        dataclasses.replace(checked, files=tuple(files)) if checked.ambiguous else _together(files, checked)
    )


async def recheck(session: Session, *, assignment: int, checked: CheckedWork) -> CheckedWork:
    """Bring a selection up to date with the disk, including new files in its folders. Raises as `check`."""
    current = await check(
        session, assignment=assignment, paths=(), beside=checked.files, folders=checked.folders
    )
    listed = {each.place for each in checked.files}
    return dataclasses.replace(
        current,
        excluded=tuple(dict.fromkeys([*checked.excluded, *current.excluded])),
        added=tuple(each.file.name for each in current.files if each.place not in listed),
    )


async def previous_work(session: Session, *, assignment: int) -> CheckedWork:
    """Return an empty selection; `keep_others` fills it with the last version, even a withdrawn one."""
    content = (await assignment_row(session, assignment)).content
    given = content.files.files if content.files is not None else ()
    empty = CheckedWork((), (), (), content.asked, content.largest, given)
    last = await _last_version(session, assignment)
    if last is None:
        return empty
    try:
        return dataclasses.replace(empty, last=(await own_details(session, last)).files, previous=last)
    except (CannotOpen, NodeRefused):  # must not keep the student from submitting
        return dataclasses.replace(empty, last_unavailable=True)


async def keep_others(
    session: Session,
    *,
    version: SubmissionRow,
    checked: CheckedWork,
    folder: Path,
    on_progress: Progress | None = None,
) -> CheckedWork:
    """Put beside checked files those that they drop of a version, from copies in `folder`, as they were.

    Raises CannotOpen, NodeRefused, DocumentFailed, BadInput for too many or too much.
    """
    previous = await open_version(session, version=version)
    kept = await copy_for_upload(previous, checked.dropped, folder, on_progress)
    return _together([*checked.files, *kept], checked)


def _together(files: Sequence[Preflight], about: CheckedWork) -> CheckedWork:
    """These in the place of those checked before, by name. Raises BadInput for too many or too much."""
    check_count(len(files), MAX_SUBMISSION_FILES)
    checked = dataclasses.replace(about, files=tuple(sorted(files, key=lambda each: each.file.name)))
    check_size(checked.size + len(_blob_file_list([each.file for each in files])), checked.largest)
    return checked


def _blob_file_list(files: Sequence[WorkFile]) -> bytes:
    """Return the encoded list to append to the blob; empty if the list fits in the command."""
    return encode(files) if len(files) > MAX_FILES else b""


def _wanted(found: Preflight | BadFile, content: Assignment) -> Preflight | BadFile:
    """What was found, unless the assignment takes only what it asks for, and this is something else."""
    if isinstance(found, BadFile) or not content.only or is_asked(content.asked, found.file.name):
        return found
    choose = _("Choose: {files}.").format(files=in_words(content.asked))
    return BadFile(
        _("This file is not asked for."),
        where=found.file.name,
        next_step=f"{choose} {hint(content.asked)}".strip(),
    )


async def submit(
    session: Session,
    *,
    assignment: int,
    checked: CheckedWork,
    note: str = "",
    on_step: Callable[[HandInStep], None] | None = None,
) -> OutboxItem:
    """Seal checked files and save them in this machine's outbox; when this returns, nothing can be lost.

    Raises BadFile when one changed meanwhile, BadInput for a note that is too long, NodeUnreachable,
    NodeRefused.
    """
    if len(note) > NOTE_LIMIT:
        raise BadInput(
            _("The note is longer than {NOTE_LIMIT} characters.").format(NOTE_LIMIT=NOTE_LIMIT),
            where="note",
            next_step=_("Shorten it."),
        )
    noted = asyncio.create_task(_note_down(session, assignment, checked, note))
    try:
        begun = await asyncio.shield(noted)
    except asyncio.CancelledError:
        await noted  # cut off at any moment, it goes on at the next sign-in
        raise
    try:
        return await _save(session, begun, on_step)
    except BadFile:  # there is nothing to go on with: they choose again
        await give_up(session, unfinished=begun)
        raise


async def unfinished(session: Session) -> tuple[Unfinished, ...]:
    """Hand-ins that were cut off before they were saved; asked at sign-in, so that the work goes on. Not
    those after which the student handed in other work, here or elsewhere: the older would cover it.
    """
    names = await asyncio.to_thread(lambda: list(session.drafts.names(_UNFINISHED)))
    saved = {item.lane for item in await session.outbox()} if names else set()
    found = []
    for name in names:
        begun = await asyncio.to_thread(session.drafts.load, name, Unfinished)
        if begun is None:
            continue
        if begun.lane in saved or await _handed_in_since(session, begun.assignment, begun.queued_ms):
            await asyncio.to_thread(session.drafts.forget, name)
        else:
            found.append(replace(begun, gone=await asyncio.to_thread(_gone, begun)))
    return tuple(found)


def _gone(begun: Unfinished) -> str:
    return next((each.file.name for each in begun.files if not each.path.is_file()), "")


async def resume(
    session: Session, *, unfinished: Unfinished, on_step: Callable[[HandInStep], None] | None = None
) -> OutboxItem:
    """Go on with a cut-off hand-in, in the lane that it had, so that it counts once. Where the node saved it
    after all when the app had stopped, that is it. Raises BadFile."""
    try:
        return await _save(session, unfinished, on_step)
    except BadFile:  # there is nothing to go on with: they are told once, and choose again
        await give_up(session, unfinished=unfinished)
        raise
    except NodeRefused as error:
        if error.code != "seq_used":
            raise
        saved = next((item for item in await session.outbox() if item.lane == unfinished.lane), None)
        if saved is None:
            raise
    await give_up(session, unfinished=unfinished)
    return saved


async def refused(session: Session) -> tuple[OutboxItem, ...]:
    """Hand-ins from this computer that the class did not accept, but for those after which the student handed
    in other work."""
    found = []
    for item in await session.outbox():
        if item.state is ItemState.REFUSED and item.kind == Submission.KIND:
            assignment = await assignment_of(session, item)
            if assignment is not None and not await _handed_in_since(session, assignment, item.queued_ms):
                found.append(item)
    return tuple(found)


async def give_up(session: Session, *, unfinished: Unfinished) -> None:
    """Forget a cut-off hand-in, or one that is saved."""
    await asyncio.to_thread(session.drafts.forget, _UNFINISHED + unfinished.lane.hex())


async def follow(
    session: Session,
    *,
    item: OutboxItem,
    until: ItemState = ItemState.SAFE,
    timeout_s: float = 300.0,
    on_step: Callable[[HandInStep], None] | None = None,
) -> OutboxItem:
    """Wait until the item is as far as `until` or the deadline; returns it as it then stands.

    Raises Refused.
    """
    names = {row.machine: row.name for row in await session.query(MachineRow, "machines")}

    def changed(now: OutboxItem) -> None:
        if on_step is not None:
            on_step(_step(now, names))

    item = await session.follow(item, until=until, timeout_s=timeout_s, on_change=changed)
    if item.state is ItemState.REFUSED:
        raise refusal(item, item.label)
    return item


async def open_version(session: Session, *, version: SubmissionRow) -> OpenedWork:
    """One of the signed-in student's own versions. Raises CannotOpen."""
    item_key = session.opener.item_key_as_student(version, SUBMISSION)
    return OpenedWork(session, version, item_key, await own_details(session, version))


async def drop(session: Session, *, item: OutboxItem) -> OutboxItem:
    """Take back a hand-in that the class has not accepted yet: signs a void in its place.

    Raises NodeRefused (`too_late`) once the class has it.
    """
    try:
        return await session.drop(item)
    except NodeRefused as error:
        if error.code != "too_late":
            raise
        raise NodeRefused(
            error.code,
            _("It is handed in already."),
            next_step=_("Close this: the assignment shows what you can do now."),
        ) from error


async def _note_down(session: Session, assignment: int, checked: CheckedWork, note: str) -> Unfinished:
    """Begin a hand-in: keep what `unfinished` tells of it, in place of what was cut off before it; nothing
    where the person's own folder is full, which the node that saves the work does not need."""
    lane, queued = random_bytes(LANE_BYTES), await session.now_ms()
    title = (await assignment_row(session, assignment)).content.title
    drafts = session.drafts

    begun = Unfinished(assignment, title, note, checked.files, lane, queued)

    def keep() -> Unfinished:
        before = []
        for name in drafts.names(_UNFINISHED):
            earlier = drafts.load(name, Unfinished)
            if earlier is not None and earlier.assignment == assignment:
                before.append(name)
        with contextlib.suppress(DocumentFailed, BadInput):
            drafts.keep(_UNFINISHED + lane.hex(), begun)
        for name in before:
            drafts.forget(name)
        return begun

    return await asyncio.to_thread(keep)


async def _save(
    session: Session, begun: Unfinished, on_step: Callable[[HandInStep], None] | None
) -> OutboxItem:
    assignment, keys, opener = begun.assignment, session.keys, session.opener
    row = await assignment_row(session, assignment)
    place = LanePlace(session.person.number, begun.lane, 0)
    context = place.context(SUBMISSION, row.course, assignment)
    item_key = new_item_key()
    files = tuple(each.file for each in begun.files)
    nonce = await nonce_of(session, files) or new_file_nonce()
    staff = await opener.staff_reader(row.course, session.person.number)
    last = await _last_version(session, assignment)
    machine = (await session.link.hello()).machine
    if machine is None:
        raise NodeRefused("not_ready", _("This computer belongs to no school yet."))

    def progress(done: int, total: int) -> None:
        if on_step is not None:
            on_step(HandInStep(None, done, total))

    file_list = _blob_file_list(files)
    details = WorkDetails(files, begun.note, nonce)
    if file_list:
        details = replace(details, files=(), file_list=FileListRef(len(files), len(file_list)))
    manifest = await put_files(
        session.link, begun.files, key=FileKey(item_key, context), on_progress=progress, trailer=file_list
    )
    # An extension is shown only where it must be; a computer that is cut off may not know of the closing.
    may_be_closed = row.closed or not (await session.status()).quorum
    command = Submission(
        assignment,
        None if last is None else last.submission,
        machine,
        begun.queued_ms,
        manifest,
        sum(file.size for file in files) + len(file_list),
        file_commitment(nonce, files),
        seal_item(
            details,
            context,
            staff=staff,
            student=opener.own_reader(),
            item_key=item_key,
        ),
        await own_permit(session, assignment) if may_be_closed else None,
    )
    item = await session.hand_over(session.sign(keys, place, command), manifest, _label(row.content.title))
    await give_up(session, unfinished=begun)
    return item


def _label(title: str) -> str:
    return _("Hand-in of “{title}”").format(title=title)


async def _last_version(session: Session, assignment: int) -> SubmissionRow | None:
    rows = await session.query(SubmissionRow, "submissions", assignment, session.person.number, ())
    return next((row for row in rows if not row.conflicting), None)


async def _handed_in_since(session: Session, assignment: int, queued: int) -> bool:
    """Whether the class has what was handed in at this time, or later."""
    rows = await session.query(SubmissionRow, "submissions", assignment, session.person.number, ())
    return any(row.queued_at >= queued for row in rows)


def _step(item: OutboxItem, names: dict[int, str]) -> HandInStep:
    copies = tuple(
        Copy(
            names.get(keeper.keeper, _("machine {keeper}").format(keeper=keeper.keeper)),
            keeper.done,
            keeper.total,
            keeper.full,
        )
        for keeper in item.progress
    )
    best = max(copies, key=lambda copy: copy.done, default=None)
    done, total = (best.done, best.total) if best is not None else (0, 0)
    return HandInStep(item, done, total, copies)

"""Staff turn students' synced workspaces and typed answers into submissions, labelled as collected."""

import asyncio
import hashlib
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from msgspec.structs import replace

from lms_desktop.client.autosaves.synced_autosaves import SavedValues, read_saved
from lms_desktop.client.files.blobs import Progress, year_archive_notice
from lms_desktop.client.files.file_names import fold_name
from lms_desktop.client.grading.grading_list import GradingList, GradingRow, open_submission
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.answer_autosaves import TypedAnswer, merge_answers
from lms_desktop.client.submissions.run_marks import run_mark
from lms_desktop.client.submissions.submit import attachment_names, submit_contents
from lms_desktop.client.workspaces import storage
from lms_desktop.client.workspaces.import_export import files_to_submit
from lms_desktop.client.workspaces.state import WorkspaceFile, WorkspaceState, conflict_name, merge_all
from lms_desktop.i18n import _
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.deadlines import end_of_minute, has_passed
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.trust.receipts import FileEntry


@dataclass(frozen=True, slots=True)
class CollectableWork:
    """One student's saved work, which staff can collect as a submission, or the reason to skip it.

    Attributes:
        saved_at: When their app recorded the last change, in Unix ms, or 0.
        skip_reason: Why nothing will be collected, or "".
        note: Anything else that staff should know first.
        typed: The typed answer in UTF-8. It is the content of the file whose key is empty.
        kept: The files of the current version that no saved work replaces, and that stay in the new one.
        received: When a storage node had all of this work, in Unix ms, or None to use its commit time.
        run_marks: See `WorkspaceState`.
        late_output: The names of the `files` that Run wrote after the due date, if the rest is on time.
    """

    row: GradingRow
    files: Sequence[WorkspaceFile]
    saved_at: int
    skip_reason: str
    note: str
    typed: bytes = b""
    kept: Sequence[FileEntry] = ()
    received: int | None = None
    run_marks: Sequence[bytes] = ()
    late_output: Collection[str] = ()


async def preview_collection(
    session: Session,
    grading_list: GradingList,
    rows: Sequence[GradingRow],
    on_progress: Progress | None = None,
) -> list[CollectableWork]:
    """Fetch these students' workspaces and typed answers, merging work from several computers."""
    workspaces, answers = await asyncio.gather(
        read_saved(session, grading_list.row, WorkspaceState, thorough=True),
        read_saved(session, grading_list.row, TypedAnswer, thorough=True),
    )
    now = await session.now_ms()
    quarantined = {
        received.value.author for received, _save in (*workspaces.quarantined, *answers.quarantined)
    }
    kind = grading_list.row.content.kind
    arrivals = _Arrivals(session, grading_list.row, workspaces, answers, now)
    result = []
    for row in rows:
        autosaves = workspaces.of(row.student)
        answer = await asyncio.to_thread(merge_answers, answers.of(row.student))
        history, has_unreadable = await storage.list_checkpoints(session, grading_list.row, row.student)
        has_unreadable |= row.student in workspaces.unreadable | answers.unreadable
        states, errors = await storage.find_new_states(session, autosaves, history, WorkspaceState())
        workspace = await asyncio.to_thread(merge_all, states, now)
        # A workspace is the whole of the work, unless a typed answer and uploads belong beside it.
        is_part = kind.takes_text_and_files or (kind.takes_files and not workspace.files)
        submitted = grading_list.files.get(row.current_submission or 0, ()) if is_part else ()
        if kind.takes_text_and_files:
            if _has_other_answer(workspace, answer, submitted):
                workspace = _as_attachments(workspace)
            workspace = _without_outdated(workspace, row, submitted)
        state = _with_answer(workspace, answer)
        is_complete = not errors and workspaces.is_complete
        files = files_to_submit(state.files, grading_list.row.content)
        kept = _not_replaced(submitted, files)
        output = state.output_names(grading_list.row.content)
        received, late_output = await arrivals.find_received(row, files, kept, output)
        if states or state.files or row.current_submission:
            reason = _skip_reason(grading_list, row, files, kept, state.time, now, output)
        else:
            reason = _("No saved work") if is_complete and not has_unreadable else _("Cannot be collected")
        notes = (
            (not reason and has_passed(row.due, received or now), _("Counts as late")),
            (not reason and late_output, _("Files that Run wrote after the due date are not collected")),
            (has_unreadable, _("You cannot open some of the saved work")),
            (row.student in quarantined, _("A save from before a passphrase reset awaits the student")),
            (not is_complete, year_archive_notice(*errors) or _("Newer work is on a computer that is off")),
            (
                any(not file.is_starter for file in set(state.files).difference(files)),
                _("Some files are not allowed"),
            ),
        )
        note = " · ".join(text for applies, text in notes if applies)
        saved_at = min(state.time, now)
        typed = answer.text.encode()
        result.append(
            CollectableWork(
                row, files, saved_at, reason, note, typed, kept, received, state.run_marks, late_output
            )
        )
        if on_progress is not None:
            on_progress(len(result), len(rows))
    return result


@dataclass(frozen=True, slots=True)
class _Arrivals:
    """When storage nodes got students' saved work. The times that a student's app records prove nothing."""

    session: Session
    assignment: AssignmentRow
    workspaces: SavedValues[WorkspaceState]
    answers: SavedValues[TypedAnswer]
    now: int

    async def find_received(
        self,
        row: GradingRow,
        files: Sequence[WorkspaceFile],
        kept: Sequence[FileEntry],
        output: Collection[str],
    ) -> tuple[int | None, set[str]]:
        """Return `CollectableWork.received` and `late_output`. Both need rules version 4.

        Running a program after the due date must not make the work late. Nor may it add to work that is on
        time, because a program can write anything that is typed into it.
        """
        if self.session.rules_version < 4:
            return None, set()
        states = self._witnessed(self.workspaces, row.student)
        if has_passed(row.due, self.now):  # A later sign-in may have replaced the autosave that was in time.
            in_time = await storage.read_state_at(
                self.session, self.assignment, row.student, end_of_minute(row.due)
            )
            states += filter(None, [in_time])
        first_received: dict[bytes, int] = {}  # by the SHA-256 of a file
        for state, time in sorted(states, key=lambda arrival: -arrival[1]):
            first_received |= {file.entry.sha256: time for file in state.files}
        answers: list[TypedAnswer] = []
        for answer, time in sorted(
            self._witnessed(self.answers, row.student), key=lambda arrival: arrival[1]
        ):
            answers.append(answer)
            first_received.setdefault((await asyncio.to_thread(merge_answers, answers)).digest, time)
        own = (file.entry for file in files if not file.is_starter)
        by_name = {entry.name: first_received.get(entry.sha256, self.now) for entry in own}
        times = [time for name, time in by_name.items() if name not in output]
        if kept:
            times.append(row.submitted or self.now)
        received = max(times, default=None)
        if has_passed(row.due, received or self.now):
            return received, set()
        return received, {name for name, time in by_name.items() if has_passed(row.due, time)}

    def _witnessed[V: ItemPlaintext](self, saved: SavedValues[V], student: int) -> list[tuple[V, int]]:
        return [
            (content, self.now - received.age_ms)
            for received, content in saved.values
            if received.value.author == student and received.witnessed
        ]


def _has_other_answer(state: WorkspaceState, answer: TypedAnswer, submitted: Sequence[FileEntry]) -> bool:
    """Return whether a typed answer, saved or submitted, may need the name of a workspace's file."""
    hashes = {file.entry.sha256 for file in state.files}
    others = (file.name == ANSWER_FILE_NAME and file.sha256 not in hashes for file in submitted)
    return bool(answer.text.strip()) or any(others)


def _as_attachments(state: WorkspaceState) -> WorkspaceState:
    names = attachment_names([file.entry.name for file in state.files])
    files = (
        replace(file, entry=replace(file.entry, name=name))
        for file, name in zip(state.files, names, strict=True)
    )
    return replace(state, files=tuple(files))


def _without_outdated(
    state: WorkspaceState, row: GradingRow, submitted: Sequence[FileEntry]
) -> WorkspaceState:
    """Leave out the files of which the student has since submitted a version."""
    if row.current_version is None:
        return state
    submitted_at = row.current_version.queued_at
    names = {fold_name(file.name) for file in submitted}
    files = (
        file
        for file in state.files
        if fold_name(file.entry.name) not in names or (not file.is_starter and file.time > submitted_at)
    )
    return replace(state, files=tuple(files))


def _not_replaced(submitted: Sequence[FileEntry], files: Sequence[WorkspaceFile]) -> list[FileEntry]:
    """Return the submitted files that can exist beside `files`. A file and a folder cannot share a name."""
    paths = {PurePosixPath(fold_name(file.entry.name)) for file in files}
    folders = {folder for path in paths for folder in path.parents}
    kept = []
    for file in submitted:
        path = PurePosixPath(fold_name(file.name))
        if path not in folders and paths.isdisjoint((path, *path.parents)):
            kept.append(file)
    return kept


def _with_answer(state: WorkspaceState, answer: TypedAnswer) -> WorkspaceState:
    """Add a typed answer as a file, beside any of the same name."""
    if not answer.text.strip():
        return state
    data = answer.text.encode()
    digest = hashlib.sha256(data).digest()
    name = ANSWER_FILE_NAME
    if any(other.casefold().partition("/")[0] == name for other in state.by_name):
        name = conflict_name(name, digest)
    file = WorkspaceFile(FileEntry(name, len(data), digest), state.dot, answer.time, manifest=None, key=b"")
    return replace(state, files=(*state.files, file), time=max(state.time, answer.time))


def _skip_reason(
    grading_list: GradingList,
    row: GradingRow,
    files: Sequence[WorkspaceFile],
    kept: Sequence[FileEntry],
    saved_at: int,
    now: int,
    output: Collection[str],
) -> str:
    if row.is_shared:  # Collecting leftover notes would replace the work that staff confirmed.
        return _("Already submitted")
    if (current := row.current_version) is not None:
        submitted = {(file.name, file.sha256) for file in grading_list.files.get(current.submission, ())}
        entries = [*(file.entry for file in files), *kept]
        is_same = submitted == {(entry.name, entry.sha256) for entry in entries}
        is_final = not current.is_late and not current.is_collected and has_passed(row.due, now)
        if is_same or saved_at <= current.queued_at or is_final:
            return _("Already collected") if current.is_collected else _("Already submitted")
    written = (file for file in files if not file.is_starter and file.entry.name not in output)
    return "" if any(file.entry.size for file in written) else _("No changes yet")


async def read_collectable(session: Session, work: CollectableWork, file: WorkspaceFile) -> bytes:
    """Return the content of one of `work.files`. Raises `ClientError` if it is unavailable or damaged."""
    return work.typed if file.key == b"" else await storage.read_file(session, file)


async def collect_work(session: Session, work: CollectableWork) -> OutboxItem:
    """Queue one student's files as their submission. If they have submitted since the preview, theirs counts.

    Raises:
        ClientError: A file is unavailable or damaged.
    """
    row = work.row
    contents = [
        (replace(file.entry, executable=False), await read_collectable(session, work, file))
        for file in work.files
        if file.entry.name not in work.late_output
    ]
    # Marked as deleted, a starter file among them is still there for the tests.
    marks = [*work.run_marks, *map(run_mark, work.late_output)]
    is_answer_attached = not work.typed.strip() and ANSWER_FILE_NAME in [
        file.name for file, _data in contents
    ]
    if work.kept and row.current_version is not None:
        current = await open_submission(session, version=row.current_version)
        names = {file.name for file in work.kept}
        contents += [(file, await current.read(file)) for file in current.files if file.name in names]
        marks += current.run_marks
        if ANSWER_FILE_NAME in names:
            is_answer_attached = current.is_answer_attached
        contents.sort(key=lambda content: content[0].name)
    return await submit_contents(
        session,
        row.assignment,
        row.student,
        contents,
        saved_at=work.saved_at,
        replaces=row.current_submission,
        is_answer_attached=is_answer_attached,
        received=work.received,
        run_marks=marks,
    )

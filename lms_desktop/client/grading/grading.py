"""The grading room: open work, points and feedback, drafts, release, correction, and what came before.

Where two people graded one student at the same time, both grades are kept, and one of the two decides.
"""

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

from msgspec.structs import asdict, replace

from lms_desktop.client.concurrency import for_each
from lms_desktop.client.courses.asked import missing_from
from lms_desktop.client.courses.course import assignment_row, course_row
from lms_desktop.client.courses.overrides import allowances
from lms_desktop.client.errors import BadInput, CannotOpen, NodeRefused, Refused
from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.files.generated import generated_files
from lms_desktop.client.grading.drafts import Unsent, discard_draft, keep_draft, newer_draft, unsent
from lms_desktop.client.grading.points import check_points
from lms_desktop.client.sealed import (
    GRADE,
    SUBMISSION,
    GradeContent,
    Reader,
    Returned,
    WorkDetails,
    context_of,
    seal_item,
)
from lms_desktop.client.session import Sent, Session
from lms_desktop.client.work.work import OpenedWork, load_file_list, own_grade
from lms_desktop.school import limits
from lms_desktop.school.assignments import AskedFile, AssignmentRow
from lms_desktop.school.courses import CourseRow, MemberRow
from lms_desktop.school.grades import GradeCorrect, GradeDraft, GradeRelease, GradeRow, GradeSlot
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.sealed import Slot
from lms_desktop.school.standings import StandingRow
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.translation import _, ngettext
from lms_desktop.trust.sealing import SealingContext, make_slot, new_item_key


class StudentRow(StandingRow):
    """One student in the grading list: how they stand to the assignment, what they handed in, the newest
    first, and their grades, opened.

    `written` is what staff last wrote, `problem` why that does not open, and `colleagues` its row where
    somebody else wrote it; `local` is a newer draft that lies only on this computer; `shown` is what the
    student sees.
    """

    versions: tuple[SubmissionRow, ...]
    written: GradeContent | None
    problem: str
    colleagues: GradeRow | None
    local: GradeContent | None
    shown: GradeContent | None
    signed_in_before: bool  # False: nothing can be released to them yet
    lacking: tuple[AskedFile, ...]  # what is asked for and was not handed in with the others

    @property
    def counting(self) -> SubmissionRow | None:
        """The version that counts, or that is graded."""
        return next((one for one in self.versions if one.submission == self.submission), None)

    @property
    def value(self) -> GradeContent | None:
        """What the form starts with."""
        return self.local or self.written

    @property
    def unsaved(self) -> bool:
        """There is a draft that the class does not have yet."""
        return self.local is not None

    @property
    def changed(self) -> bool:
        """Staff wrote something after (or without) a release."""
        return self.written is not None and self.written != self.shown

    @property
    def over_maximum(self) -> bool:
        """Its author's app let through more points than there are: they are not to be trusted."""
        return self.written is not None and (self.written.points or 0) > self.points

    @property
    def outdated(self) -> bool:
        """There is a grade, but not for the version that counts now."""
        graded = self.written is not None and not self.excused
        return graded and self.submission not in (None, self.graded_submission)

    def graded_as(self, number: int | None) -> tuple["StudentRow", str]:
        """The row with that version (None: with no work) as what is graded, and a word if another came since.

        Raises KeyError where there is no such version.
        """
        version = None if number is None else {one.number: one for one in self.versions}[number]
        newest, row = self.counting, replace(self, submission=None if version is None else version.submission)
        if newest is None or (version is not None and newest.number <= version.number):
            return row, ""
        if version is None:
            return row, _("Handed in since: version {newest}.").format(newest=newest.number)
        note = _("For version {n}; version {newest} has come since.")
        return row, note.format(n=version.number, newest=newest.number)


@dataclass(frozen=True, slots=True)
class GradingRoom:
    """An assignment as its staff grade it; `files`, by submission, are those of all that count or did, and
    `generated` names the generated ones among them."""

    row: AssignmentRow
    course: CourseRow
    rows: tuple[StudentRow, ...]
    files: Mapping[int, tuple[WorkFile, ...]]
    generated: Mapping[int, Collection[str]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class ReleaseLine:
    """One student in the preview of a release; `reason` says why they will not see it, or what is unusual."""

    row: StudentRow
    will_see: bool
    reason: str


@dataclass(frozen=True, slots=True)
class ReleasePreview:
    """Who will see what when the grades are released."""

    assignment: int
    lines: tuple[ReleaseLine, ...]

    @property
    def will_see(self) -> int:
        """How many students will see a grade."""
        return sum(line.will_see for line in self.lines)

    @property
    def held(self) -> int:
        """How many will not."""
        return len(self.lines) - self.will_see

    @property
    def outdated(self) -> int:
        """How many will see a grade that is not for the version that counts."""
        return sum(line.will_see and line.row.outdated for line in self.lines)


async def grading_room(
    session: Session, *, assignment: int, before: GradingRoom | None = None
) -> GradingRoom:
    """Everyone enrolled, what they handed in, and how far their grades are; the files that were seen `before`
    are not opened again. Raises CannotOpen, BadInput."""
    row = await assignment_row(session, assignment)
    course = await course_row(session, row.course)
    me, known = session.person.number, await allowances(session)
    versions: dict[int, list[SubmissionRow]] = {}
    for version in await session.query(SubmissionRow, "assignment_submissions", assignment, known):
        versions.setdefault(version.student, []).append(version)
    grades = {one.grade: one for one in await session.query(GradeRow, "assignment_grades", assignment)}
    opened = await session.opener.open_all_as_staff(list(grades.values()), GradeContent)
    problems = {key: str(one) for key, one in zip(grades, opened, strict=True) if isinstance(one, CannotOpen)}
    contents = dict(zip(grades, map(readable, opened), strict=True))
    keyed = {member.person for member in await _keyed(session, row.course)}
    undecided = await session.undecided()
    rows = []
    standings = await session.query(StandingRow, "assignment_standings", assignment, me, known)
    counting = {one.submission for one in standings}
    files = dict(before.files) if before is not None else {}
    new = counting - files.keys()
    files |= await files_of(
        session, [one for each in versions.values() for one in each if one.submission in new]
    )
    asked = row.content.asked
    lacking = await asyncio.to_thread(lambda: {key: missing_from(asked, each) for key, each in files.items()})
    generated = dict(before.generated) if before is not None else {}
    generated |= await asyncio.to_thread(
        lambda: {key: generated_files(file.name for file in files[key]) for key in files if key in new}
    )
    for standing in standings:
        grade, written = grades.get(standing.grade or 0), contents.get(standing.grade or 0)
        local = await newer_draft(
            session,
            assignment=assignment,
            student=standing.student,
            grade=standing.grade,
            undecided=undecided,
        )
        student = StudentRow(
            **asdict(standing),
            versions=tuple(versions.get(standing.student, ())),
            written=written,
            problem=problems.get(standing.grade or 0, ""),
            colleagues=None if grade is None or grade.author == me else grade,
            local=None if local == written else local,
            shown=contents.get(standing.released or 0),
            signed_in_before=standing.student in keyed,
            lacking=lacking.get(standing.submission or 0, ()),
        )
        rows.append(student)
    return GradingRoom(row, course, tuple(rows), files, generated)


async def files_of(
    session: Session, handed_in: Sequence[SubmissionRow], *, timeout_s: float | None = 10.0
) -> dict[int, tuple[WorkFile, ...]]:
    """Return file lists by submission, without those that cannot be decrypted or fetched in time."""
    opened = await session.opener.open_all_as_staff(handed_in, WorkDetails)
    readable_rows = [(row, d) for row, d in zip(handed_in, opened, strict=True) if isinstance(d, WorkDetails)]
    files = {row.submission: details.files for row, details in readable_rows if details.file_list is None}

    async def fetch(row: SubmissionRow) -> None:
        with suppress(CannotOpen, NodeRefused):
            files[row.submission] = (await open_work(session, version=row)).files

    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await for_each([row for row, details in readable_rows if details.file_list], fetch, at_once=4)
    return files


async def open_work(session: Session, *, version: SubmissionRow) -> OpenedWork:
    """A submission, opened with the course staff's key. Raises CannotOpen, NodeRefused."""
    item_key = await session.opener.item_key_as_staff(version, SUBMISSION)
    details = await session.opener.open_as_staff(version, WorkDetails)
    return OpenedWork(session, version, item_key, await load_file_list(session, version, item_key, details))


async def save_draft(
    session: Session,
    *,
    assignment: int,
    row: StudentRow,
    points: int | None,
    feedback: str,
    returned: Returned | None = None,
) -> Sent | None:
    """Put a draft into the ledger, sealed to the course staff: on leaving the student, or while the person
    pauses.

    None when the class has the same already, for the same version. Raises BadInput for points below zero or
    above the maximum.
    """
    content = GradeContent(points, feedback, returned)
    async with _in_turn(session, assignment, row) as typed:
        replaces = await _replaces(session, assignment, row)
        is_same = (row.written or GradeContent()) == content and replaces == row.grade
        if not is_same or row.outdated or row.problem:
            return await _send_draft(session, assignment, row, content, replaces, typed)
        typed = await unsent(session, assignment=assignment, student=row.student)
        if typed is not None and typed.content == content:
            await discard_draft(session, assignment=assignment, student=row.student)
        return None


@asynccontextmanager
async def _in_turn(session: Session, assignment: int, row: StudentRow) -> AsyncIterator[Unsent | None]:
    """A session writes one grade of a student after the other, for each names the one before. Gives the draft
    that lay on this computer before the wait: what is typed meanwhile is newer."""
    typed = asyncio.ensure_future(unsent(session, assignment=assignment, student=row.student))
    async with session.grading[assignment, row.student]:
        yield await typed


async def _send_draft(
    session: Session,
    assignment: int,
    row: StudentRow,
    content: GradeContent,
    replaces: int | None,
    typed: Unsent | None,
    item_key: bytes | None = None,
) -> Sent:
    """Write a draft in the place of the grade `replaces`, in its turn. Raises BadInput, Refused."""
    course, staff = await _prepare(session, assignment, row, content)
    sent = await session.send(
        lambda place: GradeDraft(
            assignment,
            row.student,
            replaces,
            row.submission,
            seal_item(
                content,
                place.context(GRADE, course, assignment),
                staff=staff,
                student=None,
                item_key=item_key,
            ),
        ),
        label=_("Grade of {name} (draft)").format(name=row.name),
    )
    await _written(session, assignment, row, content, sent, typed)
    return sent


async def release_preview(session: Session, *, assignment: int) -> ReleasePreview:
    """Who will see what, were the drafts released now."""
    lines = []
    for row in (await grading_room(session, assignment=assignment)).rows:
        reason = _held(row)
        will_see = not reason
        if will_see and row.submission is None:
            reason = _("handed in nothing")
        elif will_see and row.outdated:
            reason = _("newer version not graded")
        elif will_see and row.written is not None and row.written.returned is not None:
            reason = _("with returned files")
        lines.append(ReleaseLine(row, will_see, reason))
    return ReleasePreview(assignment, tuple(lines))


async def release(session: Session, *, preview: ReleasePreview) -> tuple[Sent, ...]:
    """Publish the students' slots of the grades that the preview showed, and of no others.

    Raises Refused where one of them was replaced since, BadInput where there is none.
    """
    shown = [line.row for line in preview.lines if line.will_see]
    if not shown:
        raise BadInput(_("There is nothing to release."), next_step=_("Give points first, then release."))
    assignment = await assignment_row(session, preview.assignment)
    rows = await session.query(GradeRow, "assignment_grades", preview.assignment)
    grades = {row.grade: row for row in rows}
    keyed = {row.person: row for row in await _keyed(session, assignment.course)}
    slots = []
    for student in shown:
        grade, member = grades.get(student.grade or 0), keyed.get(student.student)
        if grade is None or member is None or member.sealing is None:
            raise Refused(Outcome.NOT_CURRENT, Outcome.NOT_CURRENT.sentence, where=student.name)
        item_key = await session.opener.item_key_as_staff(grade, GRADE)
        box = make_slot(item_key, member.sealing, context_of(grade, GRADE))
        slots.append(GradeSlot(grade.grade, Slot(member.key, box)))
    sent = []
    for start in range(0, len(slots), limits.GRADES_AT_ONCE):
        command = GradeRelease(preview.assignment, tuple(slots[start : start + limits.GRADES_AT_ONCE]))
        count = len(command.grades)
        label = ngettext("Release of {n} grade of “{title}”", "Release of {n} grades of “{title}”", count)
        label = label.format(n=count, title=assignment.content.title)
        sent.append(await session.send(command, label=label))
    return tuple(sent)


async def correct(
    session: Session,
    *,
    assignment: int,
    row: StudentRow,
    points: int,
    feedback: str,
    returned: Returned | None = None,
) -> Sent:
    """Replace a released grade, seen at once; the old value stays in its history. Raises BadInput."""
    async with _in_turn(session, assignment, row) as typed:
        return await _correct(session, assignment, row, GradeContent(points, feedback, returned), typed)


async def _correct(
    session: Session, assignment: int, row: StudentRow, content: GradeContent, typed: Unsent | None
) -> Sent:
    course, staff = await _prepare(session, assignment, row, content)
    replaces = await _replaces(session, assignment, row)
    if replaces is None:
        raise BadInput(
            _("This student has no grade to correct."), where=row.name, next_step=_("Give one first.")
        )
    student = await session.opener.student_reader(row.student)
    label = _("Corrected grade of {name}").format(name=row.name)
    released = await session.query(GradeRow, "released_history", assignment, row.student)
    if released and all(grade.grade != replaces for grade in released):
        # Only what is released can be corrected, and a draft lies over it: write over that, and release it.
        item_key = new_item_key()
        draft = await _send_draft(session, assignment, row, content, replaces, typed, item_key)
        place = (draft.item.author, draft.item.lane, draft.item.seq)
        box = make_slot(item_key, student.public, SealingContext(GRADE, course, assignment, *place))
        slots = (GradeSlot(draft.made, Slot(student.key, box)),)
        return await session.send(GradeRelease(assignment, slots), label=label)
    sent = await session.send(
        lambda place: GradeCorrect(
            assignment,
            row.student,
            replaces,
            row.submission,
            seal_item(content, place.context(GRADE, course, assignment), staff=staff, student=student),
        ),
        label=label,
    )
    await _written(session, assignment, row, content, sent, typed)
    return sent


async def _prepare(
    session: Session, assignment: int, row: StudentRow, content: GradeContent
) -> tuple[int, Reader]:
    """The course, and its staff to seal a student's grade to. Raises BadInput."""
    found = await assignment_row(session, assignment)
    check_points(content.points, found.content.points)
    if len(content.feedback) > limits.TEXT:
        raise BadInput(
            _("The feedback is longer than {limit} characters.").format(limit=limits.TEXT),
            where=_("feedback"),
            next_step=_("Shorten it; what you typed is kept on this computer."),
        )
    return found.course, await session.opener.staff_reader(found.course, row.student)


async def _replaces(session: Session, assignment: int, row: StudentRow) -> int | None:
    """What the person saw, or the newer one that they wrote themselves: nobody conflicts with themselves."""
    mine = session.written.get((GRADE, assignment, row.student))
    if mine is not None and mine in await session.undecided():
        return mine
    history = await session.query(GradeRow, "grade_history", assignment, row.student)
    current = next((grade for grade in history if not grade.conflicting), None)
    if current is not None and current.author == session.person.number:
        return current.grade
    return row.grade


async def _written(
    session: Session,
    assignment: int,
    row: StudentRow,
    content: GradeContent,
    sent: Sent,
    typed: Unsent | None,
) -> None:
    """`typed` lay on this computer when this was sent: it goes unless the person went on typing meanwhile, or
    the class has not decided, when what was sent stays the only thing to show."""
    now = await unsent(session, assignment=assignment, student=row.student)
    unchanged = (now and now.content) == (typed and typed.content)
    session.written[GRADE, assignment, row.student] = sent.made
    if unchanged and sent.waiting:
        await keep_draft(session, assignment=assignment, student=row.student, content=content, seen=row.grade)
    elif unchanged:
        await discard_draft(session, assignment=assignment, student=row.student)


def _held(row: StudentRow) -> str:
    """Why a student will not see anything new; empty when they will."""
    if row.written is None:
        return _("no grade yet")
    if row.problem:
        return _("cannot be opened")
    if not row.changed:
        return _("already released")
    if row.written.points is None:
        return _("no points yet")
    if row.over_maximum:
        return _("points above the maximum")
    if row.excused:
        return _("excused")
    if not row.signed_in_before:
        return _("has not signed in yet")
    return ""


async def _keyed(session: Session, course: int) -> list[MemberRow]:
    members = await session.query(MemberRow, "members", course)
    return [member for member in members if member.sealing is not None]


def readable(opened: GradeContent | CannotOpen) -> GradeContent:
    """A grade to be shown: one that does not open has neither points nor feedback, and can be replaced."""
    return opened if isinstance(opened, GradeContent) else GradeContent()


@dataclass(frozen=True, slots=True)
class HistoryEntry:
    """One value of a grade's history."""

    row: GradeRow
    value: GradeContent


async def grade_history(session: Session, *, assignment: int, student: int) -> tuple[HistoryEntry, ...]:
    """Every value that the grade has had, newest first; for the student only what they were shown."""
    own = session.person.number == student
    name = "released_history" if own else "grade_history"
    rows = await session.query(GradeRow, name, assignment, student)
    values = [own_grade(session, row) for row in rows] if own else await _values(session, rows)
    return tuple(map(HistoryEntry, rows, values))


@dataclass(frozen=True, slots=True)
class Clash:
    """`mine` was written while `by` wrote `theirs`, which counts, as grade `current`, until decided."""

    current: int
    by: str
    theirs: GradeContent
    mine: GradeContent


async def clash(session: Session, *, assignment: int, student: int) -> Clash | None:
    """What the signed-in person wrote beside another's grade, or typed at this computer before that came,
    undecided; None where there is none.
    """
    history = await session.query(GradeRow, "grade_history", assignment, student)  # the newest first
    current = next((grade for grade in history if not grade.conflicting), None)
    if current is None:
        return None
    own = [grade for grade in history if grade.author == session.person.number]
    mine = await _typed_before(session, current, own)
    beside = own[:1] if own and own[0].conflicting else []
    # Whoever goes on typing has not seen it; whoever released since has ended the matter.
    if mine is None and beside and (beside[0].position > current.position or current.released is None):
        (mine,) = await _values(session, beside)
    (theirs,) = await _values(session, [current])
    if mine is None or mine == theirs:
        return None
    return Clash(current.grade, current.author_name, theirs, mine)


async def _typed_before(session: Session, current: GradeRow, own: Sequence[GradeRow]) -> GradeContent | None:
    """What lies on this computer only, from before a colleague wrote the grade that counts."""
    if current.author == session.person.number:
        return None  # their own last word is the one that the class has
    of = {"assignment": current.assignment, "student": current.student}
    left, undecided = await unsent(session, **of), await session.undecided()
    if left is None or await newer_draft(session, **of, grade=current.grade, undecided=undecided) is not None:
        return None
    return None if left.content in await _values(session, own) else left.content  # it was handed over


async def _values(session: Session, grades: Sequence[GradeRow]) -> list[GradeContent]:
    return list(map(readable, await session.opener.open_all_as_staff(grades, GradeContent)))


async def settle(session: Session, *, assignment: int, row: StudentRow, clash: Clash, mine: bool) -> Sent:
    """Decide: the chosen grade is written anew, as a draft, in the place of the one that counted."""
    content = clash.mine if mine else clash.theirs
    async with _in_turn(session, assignment, row) as typed:
        replaces = await _replaces(session, assignment, replace(row, grade=clash.current))
        return await _send_draft(session, assignment, row, content, replaces, typed)


@dataclass(frozen=True, slots=True)
class SameFile:
    """A student's file, and the others who handed it in too, each with the name that they gave it."""

    own: WorkFile
    others: tuple[tuple[StudentRow, WorkFile], ...]


class SameFiles:
    """Who handed in which file, by the versions that count; empty files tell nothing, nor do those that the
    assignment brought along or that tools generated."""

    def __init__(self, room: GradingRoom) -> None:
        self._files = room.files
        self._generated = room.generated
        self._holders: dict[bytes, list[tuple[StudentRow, WorkFile]]] = {}
        given = room.row.content.files
        known = {file.sha256 for file in given.files} if given is not None else set()
        for student in room.rows:
            for file in {each.sha256: each for each in self._files_of(student)}.values():
                if file.size and file.sha256 not in known:
                    self._holders.setdefault(file.sha256, []).append((student, file))

    def of(self, student: StudentRow) -> tuple[SameFile, ...]:
        """What others handed in too."""
        found = []
        for own in self._files_of(student):
            holders = self._holders.get(own.sha256, ())
            others = tuple(each for each in holders if each[0].student != student.student)
            if others:
                found.append(SameFile(own, others))
        return tuple(found)

    def _files_of(self, student: StudentRow) -> tuple[WorkFile, ...]:
        generated = self._generated.get(student.submission or 0, ())
        return tuple(f for f in self._files.get(student.submission or 0, ()) if f.name not in generated)

"""What the school knows, told to who asked the tutor for it: by their own app, from what it can open itself.

The machine that runs the tutor says only what a question is about. It is told nothing of the answer.
"""

from dataclasses import dataclass
from enum import Enum, auto

from lms_desktop.client.courses.asked import hint, in_words, missing_from
from lms_desktop.client.courses.course import assignment_row, course_row
from lms_desktop.client.courses.overrides import allowances
from lms_desktop.client.errors import CannotOpen, NodeRefused
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.grading.points import points_text
from lms_desktop.client.session import Role, Session
from lms_desktop.client.work.assignment import AssignmentDetails, assignment_of, assignment_page
from lms_desktop.client.work.receipts import receipt
from lms_desktop.client.work.work import own_details
from lms_desktop.protocol.tutor import RelevanceReason
from lms_desktop.school.assignments import AssignmentRow
from lms_desktop.school.deadlines import Reason, local, long_date, passed, span
from lms_desktop.school.standings import StandingRow
from lms_desktop.school.submissions import Submission, SubmissionRow
from lms_desktop.translation import _
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES

AT_MOST = 5
"""Assignments that an answer on a whole course tells of."""
FEEDBACK_SHOWN = 600  # characters: all of it stands with the grade


class Opens(Enum):
    """Where in the app there is more of it."""

    ASSIGNMENT = auto()
    GRADE = auto()
    FEEDBACK = auto()
    GRADING = auto()  # the assignment, for staff
    COURSE = auto()
    WORK = auto()  # all that a student handed in
    GRADES = auto()


@dataclass(frozen=True, slots=True)
class FromRecords:
    """An answer in whole sentences, true `at` a time (ms UTC). What it `opens` has a `number` and is of the
    course of this `title`."""

    lines: tuple[str, ...]
    at: int = 0
    opens: Opens | None = None
    number: int = 0
    title: str = ""


@dataclass(frozen=True, slots=True)
class _Known:
    """An assignment now; `mine` is what its student knows of it, None for staff."""

    row: AssignmentRow
    mine: AssignmentDetails | None
    now: int
    zone: str

    @property
    def due(self) -> int:
        """The due time of who asks."""
        return self.row.content.due if self.mine is None else self.mine.times.standing.due

    @property
    def excused(self) -> bool:
        """Nothing is expected of who asks."""
        return self.mine is not None and self.mine.times.standing.excused

    def clock(self, time: int) -> dict[str, str]:
        """The `date` and `time` of a sentence."""
        at = local(time, self.zone)
        is_this_year = at.year == local(self.now, self.zone).year
        return {"date": long_date(at, year=not is_this_year), "time": f"{at:%H:%M}"}


async def from_records(
    session: Session, *, course: int, assignment: int | None, reason: RelevanceReason
) -> FromRecords:
    """What the signed-in person wants to know of an assignment, or of a whole course; `reason` is one of
    `RECORDS`. Staff are told what holds for everybody. Raises ClientError."""
    title = (await course_row(session, course)).content.title
    now = await session.now_ms()
    if assignment is None:
        lines, opens = await _of_course(session, course, reason, now)
        return FromRecords(lines, now, opens, course, title)
    known = await _look_up(session, assignment, now)
    lines = tuple(await _sentences(session, known, reason))
    return FromRecords(lines, now, _opens(known.mine, reason), assignment, title)


async def _look_up(session: Session, assignment: int, now: int) -> _Known:
    if session.person.role is not Role.STUDENT:
        return _Known(await assignment_row(session, assignment), None, now, session.zone)
    mine = await assignment_page(session, assignment=assignment)
    return _Known(mine.row, mine, now, session.zone)


def _opens(mine: AssignmentDetails | None, reason: RelevanceReason) -> Opens:
    if mine is None:
        return Opens.GRADING
    if mine.grade is not None and reason is RelevanceReason.GRADE:
        return Opens.GRADE
    if mine.grade is not None and reason is RelevanceReason.FEEDBACK:
        return Opens.FEEDBACK
    return Opens.ASSIGNMENT


async def _sentences(session: Session, known: _Known, reason: RelevanceReason) -> list[str]:
    """The answer on one assignment, what matters most first."""
    mine = known.mine
    match reason:
        case RelevanceReason.MISSING if mine is not None:
            return await _missing(session, known, mine)
        case RelevanceReason.ARRIVED if mine is not None:
            return await _arrived(session, known, mine)
        case RelevanceReason.GRADE if mine is not None:
            return _grade(known, mine)
        case RelevanceReason.FEEDBACK if mine is not None:
            return _feedback(known, mine)
        case RelevanceReason.LATE:
            return _late(known)
        case RelevanceReason.HAND_IN | RelevanceReason.MISSING:
            return _hand_in(known.row)
        case RelevanceReason.POINTS | RelevanceReason.GRADE | RelevanceReason.FEEDBACK:
            return _points(known.row)
    return _due(known)


# --- a whole course ---


async def _of_course(
    session: Session, course: int, reason: RelevanceReason, now: int
) -> tuple[tuple[str, ...], Opens]:
    """A line for each assignment that the question can mean, and where all of them stand."""
    if reason is RelevanceReason.MISSING:
        reason = RelevanceReason.DUE  # both ask for what is still to be handed in
    opens, nothing = Opens.COURSE, _("There is nothing to hand in now.")
    if session.person.role is not Role.STUDENT:
        rows = await session.query(AssignmentRow, "assignments", course)
        is_open = (row for row in rows if not (row.archived or row.closed or passed(row.content.due, now)))
        found = [row.assignment for row in is_open]
    elif reason is RelevanceReason.ARRIVED:
        opens, nothing = Opens.WORK, _("You have not handed in anything in this course yet.")
        found = await _handed_in(session, course, now)
    else:
        me, known = session.person.number, await allowances(session)
        if reason in (RelevanceReason.GRADE, RelevanceReason.FEEDBACK):
            opens, nothing = Opens.GRADES, _("Nothing of yours is graded yet in this course.")
            standings = await session.query(StandingRow, "feedback", me, known)
        else:
            standings = await session.query(StandingRow, "due", me, now, known)
            standings = sorted(standings, key=lambda one: passed(one.due, now))  # the next one first
        found = [one.assignment for one in standings if one.course == course]
    lines = []
    for assignment in found[:AT_MOST]:
        one = await _look_up(session, assignment, now)
        first, *_more = await _sentences(session, one, reason)
        lines.append(_("“{title}”: {sentence}").format(title=one.row.content.title, sentence=first))
    return tuple(lines) or (nothing,), opens


async def _handed_in(session: Session, course: int, now: int) -> list[int]:
    """What the student handed in, the newest first; what is on its way to the class is the newest."""
    pending = [item for item in await session.pending() if item.kind == Submission.KIND]
    under_way = {await assignment_of(session, item) for item in pending}
    standings = await session.query(
        StandingRow, "student_standings", session.person.number, await allowances(session)
    )
    found = [
        one
        for one in standings
        if one.course == course and (one.submission is not None or one.assignment in under_way)
    ]
    return [one.assignment for one in sorted(found, key=lambda one: one.submitted or now, reverse=True)]


# --- what holds for everybody ---


def _due(known: _Known) -> list[str]:
    at, mine = known.clock(known.due), known.mine
    if passed(known.due, known.now):
        ago = span(known.due, known.now, known.zone)
        lines = [_("It was due on {date} at {time}, {span} ago.").format(**at, span=ago)]
    else:
        ahead = span(known.now, known.due, known.zone)
        lines = [_("It is due on {date} at {time}, in {span}.").format(**at, span=ahead)]
    if mine is None:
        return lines
    if mine.times.standing.reason is Reason.EXTENSION:
        others = known.clock(known.row.content.due)
        lines.append(_("You have an extension. For the others it is {date} at {time}.").format(**others))
    if known.excused:
        lines.append(mine.times.rule())
    elif mine.standing is not None:
        lines.append(_("You have handed it in."))
    elif passed(known.due, known.now):
        lines.append(_late(known)[0])
    return lines


def _late(known: _Known) -> list[str]:
    """Whether late work is taken, and what it costs."""
    mine, at = known.mine, known.clock(known.due)
    lines = []
    if mine is not None and mine.standing is not None:
        lines.append(_how_late(mine.standing))
    if mine is not None and (known.excused or not mine.times.takes_work):
        return [mine.times.rule(), *lines]
    if known.row.closed and mine is None:
        return [_("It is closed: it takes work only from students who have an extension.")]
    if known.row.closed:
        until = _("You can hand it in until {date} at {time}. After that it takes nothing more.")
        return [until.format(**at), *lines]
    if passed(known.due, known.now):
        taken = _("It can still be handed in, and is then marked late.")
    else:
        taken = _("It can also be handed in after {date} at {time}, and is then marked late.").format(**at)
    return [taken, _("No points are taken off automatically: the instructor decides."), *lines]


def _how_late(version: SubmissionRow) -> str:
    if not version.late:
        return _("What you handed in came in time.")
    return _("What you handed in did not come in time: {late}.").format(late=version.late_text)


def _points(row: AssignmentRow) -> list[str]:
    if not row.content.points:
        return [_("It gives no points.")]
    return [
        _("Points for the whole assignment: {points}.").format(points=points_text(row.content.points)),
        _("If its parts have points of their own, they are written in the assignment."),
    ]


def _hand_in(row: AssignmentRow) -> list[str]:
    """Which files, how many, and by whom."""
    content = row.content
    if content.asked:
        words = _("Hand in these files and no others: {files}.")
        files = words if content.only else _("Hand in these files: {files}.")
        lines = [files.format(files=in_words(content.asked)), hint(content.asked)]
    else:
        lines = [_("Files of any kind can be handed in, also several at once or a whole folder.")]
    most = _("There can be up to {count} files, with {size} MB together.")
    lines += [
        most.format(count=MAX_SUBMISSION_FILES, size=f"{content.largest / 1e6:.0f}"),
        _("Each student hands in their own work."),
    ]
    return [line for line in lines if line]


# --- what is the student's own ---


def _not_yet(known: _Known, mine: AssignmentDetails) -> list[str]:
    """Why nothing of the student counts."""
    if mine.pending:
        return [_("Your work is on its way: this computer keeps it, and sends it by itself.")]
    if known.excused:
        return [mine.times.rule()]
    if mine.versions:
        return [_("You took back what you handed in, so nothing of yours counts now.")]
    return [_("You have not handed it in yet.")]


async def _missing(session: Session, known: _Known, mine: AssignmentDetails) -> list[str]:
    asked, standing = known.row.content.asked, mine.standing
    if standing is None and (mine.pending or known.excused):
        return _not_yet(known, mine)
    if standing is None:
        return [*_not_yet(known, mine), *_due(known), *(_hand_in(known.row)[:1] if asked else ())]
    if asked:
        details = await own_details(session, standing)
        if lacking := missing_from(asked, details.files):
            words = _("You have handed it in, but these files are missing: {files}.")
            return [words.format(files=in_words(lacking))]
    return [_("Nothing is missing: you have handed it in.")]


async def _arrived(session: Session, known: _Known, mine: AssignmentDetails) -> list[str]:
    standing = mine.standing
    if standing is None:
        return _not_yet(known, mine)
    arrived = _("Your work arrived on {date} at {time}.").format(**known.clock(standing.stamp))
    lines = [arrived, _how_late(standing)]
    try:
        shown = await receipt(session, version=standing, timeout_s=0)
        lines.append(_("The number of its receipt is {code}.").format(code=shown.short_code))
    except (CannotOpen, NodeRefused) as error:
        lines.append(error.what)
    if mine.pending:
        lines.append(_("A new version is on its way: this computer keeps it, and sends it by itself."))
    if mine.overtaken is not None:
        lines.append(mine.times.overtaken(mine.overtaken, standing.number))
    return lines


def _grade(known: _Known, mine: AssignmentDetails) -> list[str]:
    grade = mine.grade
    if grade is None:
        why = _not_yet(known, mine) if mine.standing is None else []
        return [_("It is not graded yet."), *why]
    if grade.content.points is None:
        return [grade.content.feedback]  # why it does not open
    share = _("You got {points} of {possible} points.")
    lines = [share.format(points=points_text(grade.content.points), possible=points_text(grade.possible))]
    if grade.corrected:
        lines.append(_("This grade was corrected: it counts in the place of the one before."))
    return lines


def _feedback(known: _Known, mine: AssignmentDetails) -> list[str]:
    """What was written about the work, what it got, and what came back."""
    grade = mine.grade
    if grade is None or grade.content.points is None:
        return _grade(known, mine)
    text, returned = grade.content.feedback, grade.content.returned
    if len(text) > FEEDBACK_SHOWN:
        text = f"{text[:FEEDBACK_SHOWN].rstrip()} ..."
    wrote = _("{name} wrote: “{feedback}”").format(name=grade.row.author_name, feedback=text)
    lines = [wrote if text else _("No written feedback."), *_grade(known, mine)]
    if returned is not None:
        lines.append(_("Your work came back: {name}").format(name=in_short(returned.names)))
    return lines

"""What an assignment is to some students only: extensions and excuses; and closing it for all."""

from collections.abc import Callable, Sequence
from dataclasses import replace as changed

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, Write, send_all
from lms_desktop.client.courses.course import assignment_row, course_row
from lms_desktop.client.courses.overrides import OpenedOverride, overrides
from lms_desktop.client.errors import BadInput, Overtaken
from lms_desktop.client.sealed import OVERRIDE, OverrideContent, Reader, seal_item
from lms_desktop.client.session import LanePlace, Sent, Session
from lms_desktop.school.assignments import AssignmentClose, AssignmentRow
from lms_desktop.school.overrides import Override
from lms_desktop.school.people import KeysRow
from lms_desktop.school.schema import CommandError, Reason, check
from lms_desktop.school.versions import OvertakenRow
from lms_desktop.translation import _
from lms_desktop.trust.primitives import SealingKey, random_bytes
from lms_desktop.trust.sealing import commit_permit, make_slot, new_item_key


async def extend(
    session: Session, *, assignment: int, students: Sequence[int], due_ms: int, reason: str
) -> BatchResult:
    """Give these students a later due time; only they and the staff can tell, and why.

    Whoever has an extension that lies ahead can hand in, even where the assignment is closed. Raises BadInput
    for one that would end before everybody's time.
    """
    row = await assignment_row(session, assignment)
    if due_ms <= row.content.due:
        raise BadInput(_("An extension must end after the assignment's due time."), where=row.content.title)
    label = _("Extension for “{title}”").format(title=row.content.title)
    return await _decide(session, row, students, label, until=due_ms, extension_reason=reason)


async def end_extension(
    session: Session, *, assignment: int, students: Sequence[int], reason: str = ""
) -> BatchResult:
    """Take these students' extensions back: everyone's due time counts for them again."""
    row = await assignment_row(session, assignment)
    label = _("Extension for “{title}”").format(title=row.content.title)
    return await _decide(session, row, students, label, until=None, extension_reason=reason)


async def excuse(
    session: Session, *, assignment: int, students: Sequence[int], excused: bool, reason: str
) -> BatchResult:
    """Excuse these students from an assignment, or no longer; as private as an extension."""
    row = await assignment_row(session, assignment)
    label = _("Excuse from “{title}”") if excused else _("End of an excuse from “{title}”")
    label = label.format(title=row.content.title)
    return await _decide(session, row, students, label, excused=excused, excuse_reason=reason)


async def close_assignment(session: Session, *, assignment: int, closed: bool = True) -> Sent:
    """Take no more submissions, but from who has an extension that lies ahead; or take them again."""
    title = (await assignment_row(session, assignment)).content.title
    label = _("Closing of “{title}”") if closed else _("Reopening of “{title}”")
    return await session.send(AssignmentClose(assignment, closed), label=label.format(title=title))


async def _decide(
    session: Session, row: AssignmentRow, students: Sequence[int], label: str, **change: int | str | None
) -> BatchResult:
    """One override a student: what is in force for them, or waits for the class to decide, with this change.

    Whom a colleague decided about meanwhile is among the refused.
    """
    for reason in (value for value in change.values() if isinstance(value, str)):
        try:
            check("reason", reason, Reason)
        except CommandError as error:
            raise BadInput(
                f"{error}.".capitalize(), where=error.field, next_step=_("Correct it and try again.")
            ) from error
    undecided = await session.undecided()
    known = (await overrides(session)).in_force
    contents, writes = [], []
    for student in students:
        about = row.assignment, student
        before = session.decided.get(about)
        if before is None or before[0] not in undecided:
            one = known.get(about)
            before = (one.row.override, one.content) if one else None
        number, content = before or (None, OverrideContent(student, 0, None, b""))
        (keys,) = await session.query(KeysRow, "keys", student)
        reader = None if keys.sealing is None else Reader(keys.key, keys.sealing)
        contents.append(_following(replace(content, **change), number, reader))
        writes.append(Write(await build_override(session, row, contents[-1], reader), label, keys.name))
    batch = await send_all(session, writes)
    for content, sent in zip(contents, batch.sent, strict=True):
        session.decided[row.assignment, content.student] = sent.made, content
    made = {sent.made for sent in batch.sent if not sent.waiting}
    instead = [one for one in await overtaken_decisions(session) if one.made in made]
    told = tuple((one.name, Overtaken(one.by).what) for one in instead)
    return changed(batch, refused=batch.refused + told)


async def write_anew(
    session: Session, decision: OpenedOverride, reader: Reader | None = None, *, with_reasons: bool = True
) -> None:
    """Write what is in force once more: for these keys of the student, else for those that it was for."""
    row = await assignment_row(session, decision.row.assignment)
    if reader is None and decision.content.key:
        present = await session.opener.student_reader(decision.content.student)
        reader = present if present.key == decision.content.key else None
    content = _following(decision.content, decision.row.override, reader)
    if not with_reasons:
        content = replace(content, extension_reason="", excuse_reason="")
    label = _("Extension for “{title}”").format(title=row.content.title)
    await session.send(await build_override(session, row, content, reader), label=label)


def _following(content: OverrideContent, replaces: int | None, reader: Reader | None) -> OverrideContent:
    """The same in the place of an earlier override, for these keys of the student."""
    key = 0 if reader is None else reader.key
    return replace(content, key=key, replaces=replaces, secret=random_bytes(32))


async def build_override(
    session: Session, row: AssignmentRow, content: OverrideContent, reader: Reader | None
) -> Callable[[LanePlace], Override]:
    """What makes the command for its place, for the staff, the student and the assistants of the student's
    group. Without keys or a group nobody can open that slot: so all overrides look alike."""
    staff = await session.opener.staff_reader(row.course)
    group = await session.opener.staff_reader(row.course, content.student)
    student = SealingKey.generate().public if reader is None else reader.public
    assistants = SealingKey.generate().public if group.group is None else group.public

    def at(place: LanePlace) -> Override:
        context, key = place.context(OVERRIDE, row.course, row.assignment), new_item_key()
        return Override(
            row.assignment,
            seal_item(replace(content, group=group.group), context, staff=staff, student=None, item_key=key),
            make_slot(key, student, context),
            make_slot(key, assistants, context),
            commit_permit(content.secret, content.student, content.until or 0),
        )

    return at


async def overtaken_decisions(session: Session, since: int = 0) -> list[OvertakenRow]:
    """What the signed-in person decided about students since a time (ms UTC), and nobody after them, without
    it counting; the oldest first. Not what says the same as what counts."""
    found = await overrides(session)
    rows = []
    for one in found.decisions:
        counts = found.in_force[one.about]
        is_overtaken = one.row.position > counts.row.position and _says(one) != _says(counts)
        if is_overtaken and one.row.author == session.person.number and one.row.stamp >= since:
            course = await course_row(session, one.row.course)
            title = (await assignment_row(session, one.row.assignment)).content.title
            (student,) = await session.query(KeysRow, "keys", one.content.student)
            (by,) = await session.query(KeysRow, "keys", counts.row.author)
            rows.append(
                OvertakenRow(
                    one.row.override,
                    counts.row.override,
                    one.row.assignment,
                    title,
                    course.course,
                    course.content.title,
                    student.person,
                    student.name,
                    by.name,
                    one.row.stamp,
                )
            )
    return rows


def _says(one: OpenedOverride) -> tuple[object, ...]:
    content = one.content
    return content.until, content.extension_reason, content.excused, content.excuse_reason

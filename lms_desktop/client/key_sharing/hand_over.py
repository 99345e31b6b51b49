"""Hand courses over to other instructors, with the recovery key if the user does not hold their keys.

Each course's keys change hands in one command, and what remains to be done is read from the ledger. A
hand-over that is interrupted at any point is therefore resumed by starting it again.

Only the chosen successor gains access. Staff who were reset stay without the key. If a course's key chain is
broken, so do all its other staff, because whoever forged the key also chose them.
"""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.key_rotation import NewestKey, build_staff_change, load_newest_keys
from lms_desktop.client.errors import CannotDecryptError, ClientError, InvalidInputError
from lms_desktop.client.keys.key_chain import KeyChain, open_key_chain
from lms_desktop.client.people.recovery_kit import check_recovery_key, use_kit_hint
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import (
    CourseRow,
    CourseSetStaff,
    list_courses,
    list_groups,
    list_key_generations,
)
from lms_desktop.school.courses.key_holders import (
    MAX_RECOVERED_KEYS,
    CourseRepairKeys,
    StaffAccessRow,
    list_group_ids,
    list_staff_access,
)
from lms_desktop.school.people.people import AccountRow, get_person_keys, list_accounts
from lms_desktop.school.people.recovery_kit import get_course_kit, list_kits
from lms_desktop.school.report_cards.class_teachers import ClassTeachersSet, list_card_readers
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.trust.item_encryption import CourseKey
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.primitives import EncryptionKey


@dataclass(frozen=True, slots=True)
class HandOverCourse:
    """A course that can be handed over.

    Attributes:
        remaining_staff: The names of the instructors and teaching assistants who stay.
        needs_recovery_key: The user cannot open the course's keys.
    """

    row: CourseRow
    remaining_staff: tuple[str, ...]
    needs_recovery_key: bool


@dataclass(frozen=True, slots=True)
class _OpenedKeys:
    """A course's keys.

    Attributes:
        recovered: None unless a chain is broken, and then the keys to store, newest first.
        kit: The course's recovery key, if it opened them.
    """

    newest: Mapping[int, NewestKey]
    recovered: Sequence[EncryptionKey] | None = None
    kit: RecoveryKey | None = None


async def can_open_keys(session: Session, *, course: int) -> bool:
    """Return whether the user can change a course's staff without the recovery key."""
    try:
        await load_newest_keys(session, course)
    except CannotDecryptError:
        return False
    return True


async def list_courses_taught_by(session: Session, *, person: int) -> list[int]:
    """Return the IDs of the courses of every year in which a person is an instructor or assistant."""
    return [
        row.course for row in await session.query(list_courses, person) if row.teaches and not row.is_keeper
    ]


async def describe_courses(
    session: Session, *, courses: Sequence[int], leaver: int | None = None
) -> list[HandOverCourse]:
    """Describe the courses that `leaver`, if any, is to leave. Current ones come first."""
    described = []
    for course in courses:
        staff = await session.query(list_staff_access, course)
        names = {member.person: member.name for member in staff if member.person != leaver}
        needs_recovery_key = not await can_open_keys(session, course=course)
        described.append(
            HandOverCourse(await get_course(session, course), tuple(names.values()), needs_recovery_key)
        )
    return sorted(described, key=lambda course: course.row.archived)


async def list_successors(session: Session, *, leaver: int | None = None) -> list[AccountRow]:
    """Return the instructors and administrators who have working keys, except `leaver`."""
    staff = [row for row in await session.query(list_accounts) if row.role != Role.STUDENT]
    return [
        row
        for row in staff
        if row.active and row.has_signed_in and not row.is_revoked and row.person != leaver
    ]


async def hand_over(
    session: Session,
    *,
    successors: Mapping[int, int],
    leaver: int | None = None,
    recovery_key: str = "",
    earlier_key: str = "",
    on_course_done: Callable[[int, bool], None] = lambda _course, _was_repaired: None,
) -> None:
    """Add a successor to the staff of each course, in place of `leaver` if there is one.

    Args:
        successors: A person's ID by course ID. Courses that `leaver` has already left are skipped.
        recovery_key: May be empty unless a course `needs_recovery_key`.
        earlier_key: The key of a replaced kit. It opens the courses that still wait for the new kit, and the
            earlier work of one whose confirmation was forged.
        on_course_done: Called with each course's ID, and whether its key chain had to be repaired.

    Raises:
        InvalidInputError: The recovery key is wrong, or a successor has no working keys.
        CannotDecryptError: A course needs the recovery key.
        ClientError: A change was rejected or has not committed. The courses before it stay handed over.
    """
    kits = [await check_recovery_key(session.link, text) for text in (recovery_key, earlier_key) if text]
    for course, successor in successors.items():
        keys, staff = await _open_course(session, course, kits)
        if leaver is not None and all(member.person != leaver for member in staff):
            on_course_done(course, False)
            continue
        staff = _replace_member(staff, leaver, await _load_successor(session, successor))
        if leaver is not None:
            await _make_keeper_class_teacher(session, course, successor)
        await _change_staff(session, course, keys, staff, kits)
        on_course_done(course, keys.recovered is not None)


async def _make_keeper_class_teacher(session: Session, course_id: int, successor: int) -> None:
    """Declare that a records keeper who succeeds a class teacher now teaches the class.

    She is already on its staff, so replacing the leaver would leave the class without a teacher. This comes
    first, because a repeated hand-over skips the courses that the leaver has left.
    """
    readers = await session.query(list_card_readers)
    keeper_ids = {row.person for row in readers if row.course == course_id and row.is_keeper}
    if successor not in keeper_ids:
        return
    for group in await session.query(list_tutor_groups):
        if group.course == course_id and not group.archived:
            await _commit(session, ClassTeachersSet(group.cohort, course_id, (successor,)))


async def _change_staff(
    session: Session,
    course: int,
    keys: _OpenedKeys,
    staff: Sequence[StaffAccessRow],
    kits: Sequence[RecoveryKey],
) -> None:
    """Send the change, and repeat it while there are more recovered keys than one command can hold."""
    await _commit(session, await _build_change(session, course, keys, staff))
    while len(keys.recovered or ()) > MAX_RECOVERED_KEYS:
        keys = await _open_with_kits(session, course, kits)
        await _commit(session, await _build_change(session, course, keys, staff))


async def _commit(session: Session, command: CourseSetStaff | ClassTeachersSet) -> None:
    """Send a change and wait for it. Without a quorum nothing is queued, so a retry cannot conflict."""
    has_quorum = (await session.status()).quorum
    if not has_quorum or (await session.send(command, label=_("Course staff"))).is_pending:
        raise ClientError(
            _("The hand-over has not finished, because the school network cannot be reached."),
            hint=_("Try again later to hand over the remaining courses."),
        )


async def change_instructors(
    session: Session,
    course: int,
    *,
    added: Collection[int],
    removed: Collection[int],
    recovery: RecoveryKey | None,
) -> None:
    """Give a course's key to the people `added`, and take those `removed` off its staff.

    Raises like `hand_over`.
    """
    kits = [recovery] if recovery else []
    keys, staff = await _open_course(session, course, kits)
    staff = [member for member in staff if member.person not in removed]
    for person in added:
        staff = _replace_member(staff, None, await _load_successor(session, person))
    await _change_staff(session, course, keys, staff, kits)


async def build_staff_removal(
    session: Session, course: int, group: int, person: int, kit: RecoveryKey
) -> CourseSetStaff:
    """Build the command that takes a person off a course's staff, or off one group's unless `group` is 0.

    If no instructor who can open the course is left, the user becomes one.

    Raises:
        InvalidInputError: The kit does not open the course.
    """
    keys, staff = await _open_course(session, course, [kit])
    staff = [member for member in staff if (member.person, member.group) != (person, group)]
    if not any(member.holds_key and not member.group for member in staff):
        staff = _replace_member(staff, None, await _load_successor(session, session.person.number))
    return await _build_change(session, course, keys, staff)


async def _open_course(
    session: Session, course: int, kits: Sequence[RecoveryKey]
) -> tuple[_OpenedKeys, list[StaffAccessRow]]:
    # The keys are read before the staff, so nodes reject the command if the staff changes in between.
    # The course's kit is preferred, because after a forged repair even a holder may lack the earlier keys.
    needed = {kit.encryption for kit in await session.query(get_course_kit, course)}
    has_kit = any(kit.encryption.public in needed for kit in kits)
    if not kits or (not has_kit and await can_open_keys(session, course=course)):
        keys = _OpenedKeys(await load_newest_keys(session, course))
    else:
        keys = await _open_with_kits(session, course, kits)
    staff = await session.query(list_staff_access, course)
    if keys.recovered is not None:
        staff = [replace(member, holds_key=False) for member in staff]
    return keys, staff


async def _build_change(
    session: Session,
    course: int,
    keys: _OpenedKeys,
    staff: Sequence[StaffAccessRow],
) -> CourseSetStaff:
    if not any(member.holds_key and not member.group for member in staff):
        raise InvalidInputError(
            _("No instructor can open this course."),
            location=(await get_course(session, course)).content.title,
            hint=_("First choose Staff on the course's People tab, and give it an instructor."),
        )
    change = await build_staff_change(session, course, keys.newest, staff)
    if keys.kit is None:
        return change
    return _as_repair(session.cluster_id, change, keys.recovered, keys.kit)


async def _load_successor(session: Session, person: int) -> StaffAccessRow:
    (row,) = await session.query(get_person_keys, person)
    if row.encryption is None:
        raise InvalidInputError(
            _("{name} cannot sign in at the moment.").format(name=row.name), hint=_("Choose someone else.")
        )
    return StaffAccessRow(person, row.name, 0, row.key, row.encryption, True)


def _replace_member(
    staff: Sequence[StaffAccessRow], leaver: int | None, successor: StaffAccessRow
) -> list[StaffAccessRow]:
    """Give the successor the leaver's place. Succeeding a teaching assistant opens only their groups."""
    affected = (leaver, successor.person)
    groups = {member.group for member in staff if member.person in affected}
    if leaver is None or 0 in groups:
        groups = {0}
    others = [member for member in staff if member.person not in affected]
    return others + [replace(successor, group=group) for group in sorted(groups)]


async def _open_with_kits(session: Session, course: int, kits: Sequence[RecoveryKey]) -> _OpenedKeys:
    """Open each generation of a course's keys separately, so that a forged one hides no other."""
    by_public = {kit.encryption.public: kit for kit in kits}
    (needed,) = await session.query(get_course_kit, course)
    if needed.encryption not in by_public:
        raise InvalidInputError(
            _("This course needs another of the school's recovery kits."),
            location=(await get_course(session, course)).content.title,
            hint=use_kit_hint(needed.encryption),
        )
    kit_keys = {
        kit.generation: by_public[kit.encryption].encryption
        for kit in await session.query(list_kits)
        if kit.encryption in by_public
    }
    course_chain, course_key = await _open_from_parent(session, course, kit_keys)
    newest = {0: course_key}
    # A forged repair silences the error, so also check that every key follows from the newest.
    has_newest = course_key.generation in course_chain.keys
    is_broken = course_chain.error is not None or len(course_chain.heads) > 1 or not has_newest
    current_groups = {row.group for row in await session.query(list_groups, course)}
    for row in await session.query(list_group_ids, course):
        chain, group_key = await _open_from_parent(session, row.group, course_chain.keys)
        is_broken = is_broken or chain.error is not None
        if row.group in current_groups:
            newest[row.group] = group_key
    return _OpenedKeys(newest, course_chain.heads if is_broken else None, by_public[needed.encryption])


async def _open_from_parent(
    session: Session, owner: int, parent_keys: Mapping[int, EncryptionKey]
) -> tuple[KeyChain, NewestKey]:
    """Return a key chain and its newest key, or a random key if the newest cannot be unwrapped."""
    rows = await session.query(list_key_generations, owner)
    wrapped = {
        row.generation: (row.wrapped_for_parent, parent_keys[row.parent_generation])
        for row in rows
        if row.parent_generation in parent_keys
    }
    chain = await asyncio.to_thread(open_key_chain, session.cluster_id, owner, rows, wrapped)
    generation = rows[0].generation
    return chain, NewestKey(generation, chain.keys.get(generation) or EncryptionKey.generate())


def _as_repair(
    cluster_id: bytes,
    change: CourseSetStaff,
    recovered: Sequence[EncryptionKey] | None,
    recovery: RecoveryKey,
) -> CourseRepairKeys:
    generation = change.generation
    published = CourseKey(cluster_id, change.course, generation.number, generation.public)
    key = published.unwrap(generation.wrapped_for_parent.ciphertext, recovery.encryption)
    # The oldest keys go first, because a flood of forged generations comes after the genuine ones.
    wrapped = b"" if recovered is None else published.wrap_recovered(key, recovered[-MAX_RECOVERED_KEYS:])
    repair = CourseRepairKeys(change.course, generation, change.groups, wrapped)
    return replace(repair, proof=repair.statement(cluster_id).sign(recovery.signing))

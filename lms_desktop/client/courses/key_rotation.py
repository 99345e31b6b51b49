"""Rotate exposed course keys, and give them back to colleagues after a reset.

Only an app can rotate a key, because nodes hold none. A key that someone outside the staff knows is therefore
merely marked as exposed, and stays in use until a key holder's app replaces it.

Automatic rotation never adds a reader. Whoever issues an invitation can redeem it, so a staff member who was
reset gets the course key only when a key holder confirms that the new personal key is really theirs.
"""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import CannotDecryptError, CommandRejectedError, InvalidInputError
from lms_desktop.client.keys.encryption import Recipient, create_key_generation
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import (
    MAX_RECOVERED_GROUP_KEYS,
    CourseSetStaff,
    GroupKeyGeneration,
    GroupRow,
    KeyGeneration,
    list_groups,
    next_generation_number,
)
from lms_desktop.school.courses.key_holders import (
    CourseConfirmKit,
    CourseKeyRow,
    CourseRotateKey,
    StaffAccessRow,
    list_course_keys,
    list_courses_awaiting_kit,
    list_courses_with_untrusted_kit,
    list_staff_access,
    list_unsettled_course_keys,
)
from lms_desktop.school.machines.lifecycle import list_epochs
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.recovery_kit import (
    KitConfirm,
    KitStatus,
    PrintedKitRow,
    get_course_kit,
    get_trusted_kit,
    list_kits,
)
from lms_desktop.trust.primitives import EncryptionKey

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ColleagueApproval:
    """A staff member who has signed in after a reset or reactivation, and lacks the keys of `courses`.

    An approval covers only generation `key` of their personal keys.
    """

    person: int
    name: str
    key: int
    courses: tuple[CourseKeyRow, ...]


@dataclass(frozen=True, slots=True)
class KitApproval:
    """A new recovery kit, and the courses whose keys the user could give to it."""

    kit: PrintedKitRow
    courses: tuple[CourseKeyRow, ...]


@dataclass(frozen=True, slots=True)
class NewestKey:
    """The newest generation of a course or group key, and the earlier keys that a forgery has `cut_off`."""

    generation: int
    key: EncryptionKey
    cut_off: Sequence[EncryptionKey] = ()


class _RotationLock(asyncio.Lock):
    """Keeps two tasks of one session from rotating the same key."""


async def rotate_exposed_keys(session: Session) -> None:
    """Rotate every exposed or provisional course key that the user holds, current courses first.

    Nothing is queued without a quorum, because the staff may have changed by the time it commits. A course
    that cannot be rotated now stays exposed until the next call.
    """
    async with session.feature_state(_RotationLock):
        for course in await _list_unsettled_courses(session):
            if await needs_kit_confirmation(session, course.course):
                continue
            if (course.is_exposed or course.is_provisional) and await _can_rotate(session):
                try:
                    command = await _build_rotation(session, course.course)
                    await session.send(command, label=_("Course staff"), command_id=session.new_command_id())
                except (CannotDecryptError, CommandRejectedError) as error:
                    # A colleague may have been faster.
                    log.info("did not rotate a course key: %s", type(error).__name__)


async def needs_kit_confirmation(session: Session, course_id: int) -> bool:
    """Return whether a provisioned course cannot be used until the user confirms the recovery kit."""
    rows = await session.query(list_courses_with_untrusted_kit, session.person.number)
    return any(row.course == course_id and row.is_provisional for row in rows)


async def is_key_safe(session: Session, course: int) -> bool:
    """Return whether only a course's staff know its keys, so that content may be copied under them unasked.

    Raises:
        CannotDecryptError: The user does not hold the course key, or it was forged.
    """
    (row,) = await session.query(list_course_keys, course)
    # Called for its error: the ledger cannot tell that a key was forged.
    await session.decryptor.course_key(course, row.generation)
    return not (row.is_exposed or row.is_provisional)


async def list_colleague_approvals(session: Session) -> list[ColleagueApproval]:
    """Return the colleagues who are waiting for course keys that the user holds."""
    waiting: dict[tuple[int, str, int], list[CourseKeyRow]] = {}
    for course in await _list_unsettled_courses(session):
        staff = await session.query(list_staff_access, course.course)
        for colleague in {(row.person, row.name, row.key) for row in staff if _is_waiting(row)}:
            waiting.setdefault(colleague, []).append(course)
    return [ColleagueApproval(*colleague, tuple(waiting[colleague])) for colleague in sorted(waiting)]


async def approve_colleague(session: Session, approval: ColleagueApproval) -> None:
    """Give a colleague the keys of all the courses in `approval`.

    Raises:
        InvalidInputError: The colleague has been reset or deactivated again.
        CannotDecryptError: The user can no longer open a course's keys.
        CommandRejectedError: Someone changed a course's staff at the same time.
    """
    for course in approval.courses:
        command = await _build_rotation(session, course.course, approval)
        await session.send(command, label=_("Course staff"))


async def list_kit_approvals(session: Session) -> list[KitApproval]:
    """Return the current recovery kit if the user's present or future courses wait for her to confirm it."""
    if session.person.role is Role.STUDENT:
        return []
    user_id = session.person.number
    awaiting = await session.query(list_courses_awaiting_kit, user_id)
    untrusted = await session.query(list_courses_with_untrusted_kit, user_id)
    courses = (*awaiting, *(row for row in untrusted if row not in awaiting))
    if not courses and await session.query(get_trusted_kit, user_id):
        return []
    kits = await session.query(list_kits)
    return [KitApproval(kit, courses) for kit in kits if kit.status is KitStatus.CURRENT]


async def approve_kit(session: Session, kit: PrintedKitRow) -> None:
    """Give `kit` the keys of all the user's waiting courses, of every year. It resumes if repeated.

    Raises:
        SchoolOfflineError: There is no quorum.
        InvalidInputError: The named courses failed, for example because of a forged key. The others are done.
    """
    failures = []
    label = _("Confirm the new recovery kit")
    async with session.feature_state(_RotationLock):
        await settle_outbox(session)
        await commit(session, await session.send(KitConfirm(kit.generation), label=label))
        for row in await session.query(list_courses_awaiting_kit, session.person.number):
            try:
                newest = await load_newest_keys(session, row.course)
                staff = await session.query(list_staff_access, row.course)
                change = await build_staff_change(session, row.course, newest, staff, kit)
                command = CourseConfirmKit(row.course, change.generation, change.groups)
                await commit(session, await session.send(command, label=label))
            except CannotDecryptError, CommandRejectedError:
                failures.append(row.title)
    await rotate_exposed_keys(session)
    if failures:
        raise InvalidInputError(
            _("The new kit does not open these courses yet: {titles}.").format(titles=", ".join(failures)),
            hint=_("Try again. If that fails, ask an administrator to hand them over with the old kit."),
        )


def _is_waiting(member: StaffAccessRow) -> bool:
    return member.encryption is not None and not member.holds_key


async def _list_unsettled_courses(session: Session) -> list[CourseKeyRow]:
    rows = await session.query(list_unsettled_course_keys, session.person.number)
    held = [row for row in rows if session.person.number in row.holders]
    return sorted(held, key=lambda row: row.archived)


async def _can_rotate(session: Session) -> bool:
    queued = [item.kind for item in await session.outbox() if not item.state.is_settled]
    # A rotation that is still queued is not in the tables yet, so its course could be rotated twice.
    return CourseRotateKey.KIND not in queued and (await session.status()).quorum


async def _build_rotation(
    session: Session, course: int, approval: ColleagueApproval | None = None
) -> CourseSetStaff:
    """Build the next keys of a course and its groups for their current holders and any approved colleague.

    The generations are read before the staff, so nodes reject the command if the staff changes in between.
    """
    newest = await load_newest_keys(session, course)
    staff = await session.query(list_staff_access, course)
    if approval is not None:
        staff = [_admit(row, approval) if row.person == approval.person else row for row in staff]
    change = await build_staff_change(session, course, newest, staff)
    return CourseRotateKey(course, change.generation, change.groups) if approval is None else change


async def load_newest_keys(session: Session, course: int) -> dict[int, NewestKey]:
    """Return the keys of a course's groups by group ID, and the course's own key under 0.

    Raises:
        CannotDecryptError: The user does not hold the course key, or its chain is broken.
    """
    generation = (await get_course(session, course)).generation
    newest = {0: NewestKey(generation, await session.decryptor.course_key(course, generation))}
    for row in await session.query(list_groups, course):
        newest[row.group] = await load_group_predecessor(session, course, row)
    return newest


async def load_group_predecessor(session: Session, course: int, group: GroupRow) -> NewestKey:
    """Return the keys that a group's next generation wraps. The caller must have opened the course key.

    A random key stands in for one that does not open, which would otherwise block every rotation. Instructors
    reach the generations before a forged one through the course key, and pass them on to the assistants.
    """
    chain = await session.decryptor.load_key_chain(course, group.group)
    key = chain.keys.get(group.generation) or EncryptionKey.generate()
    cut_off = [head for head in chain.heads if head.public != key.public]
    # The oldest are kept, because a flood of forged generations comes after the genuine ones.
    return NewestKey(group.generation, key, cut_off[-MAX_RECOVERED_GROUP_KEYS:])


async def load_next_number(session: Session, previous: int) -> int:
    """Return the number of the course or group key that follows generation `previous`."""
    epochs = await session.query(list_epochs)
    return next_generation_number(previous, epochs[-1])


async def build_staff_change(
    session: Session,
    course: int,
    newest: Mapping[int, NewestKey],
    staff: Sequence[StaffAccessRow],
    new_kit: PrintedKitRow | None = None,
) -> CourseSetStaff:
    """Build the keys that follow those of `load_newest_keys`, for the members of `staff` with `holds_key`."""
    kit = new_kit or (await session.query(get_course_kit, course))[0]
    recovery = Recipient(kit.generation, kit.encryption)
    course_key = await _next_generation(session, course, 0, newest[0], staff, recovery)
    # Whoever knows the old course key can unwrap its groups' keys, so they are all replaced with it.
    parent = Recipient(course_key.number, course_key.public)
    group_keys = [
        GroupKeyGeneration(group, await _next_generation(session, course, group, key, staff, parent))
        for group, key in newest.items()
        if group
    ]
    return CourseSetStaff(course, course_key, tuple(group_keys))


def _admit(member: StaffAccessRow, approval: ColleagueApproval) -> StaffAccessRow:
    # After another reset, the key may belong to someone other than the person whom the user confirmed.
    if member.encryption is None or member.key != approval.key:
        raise InvalidInputError(Outcome.WRONG_KEY.message, location=member.name)
    return replace(member, holds_key=True)


async def _next_generation(
    session: Session,
    course: int,
    group: int,
    previous: NewestKey,
    staff: Sequence[StaffAccessRow],
    parent: Recipient,
) -> KeyGeneration:
    members = [row for row in staff if row.group == group]
    holders = {
        row.person: Recipient(row.key, row.encryption) for row in members if row.holds_key and row.encryption
    }
    created = create_key_generation(
        session.cluster_id,
        group or course,
        await load_next_number(session, previous.generation),
        holders,
        parent,
        previous.key,
        *previous.cut_off,
        author=session.keys.signing,
    )
    return replace(created, keyless=tuple(row.person for row in members if row.person not in holders))

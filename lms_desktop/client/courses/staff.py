"""Manage course staff, groups and teaching assistants, and rotate their keys.

Every change of staff creates a new generation of the course key. Each group has its own key, which gives its
teaching assistants access to the work of that group's students only.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.client.batch import commit
from lms_desktop.client.courses.course import get_course, load_kit_recipient
from lms_desktop.client.courses.key_rotation import load_group_predecessor, load_next_number
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.keys.encryption import Recipient, create_key_generation
from lms_desktop.client.session import CommandRef, Role, Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import (
    Course,
    CourseSetGroup,
    CourseSetStaff,
    GroupKeyGeneration,
    GroupRow,
    KeyGeneration,
    list_groups,
    list_members,
)
from lms_desktop.school.courses.key_holders import StaffAccessRow, list_staff_access
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import get_person_keys, list_people
from lms_desktop.school.people.recovery_kit import get_course_kit
from lms_desktop.school.rollover.provisioning import CourseProvision
from lms_desktop.school.schema import Command


@dataclass(frozen=True, slots=True)
class StaffCandidate:
    """A current or eligible member of a course's staff or of a group's teaching assistants.

    Attributes:
        is_staff: Currently a member, with an active account.
        has_signed_in: Has a public key, and so can be given the course or group key.
        is_locked_out: A member whose keys were reset. They regain access when the staff is next saved.
        is_deactivated: The account is deactivated. They are removed when the staff is next saved.
    """

    person: int
    username: str
    name: str
    role: Role
    is_staff: bool
    has_signed_in: bool
    is_locked_out: bool
    is_deactivated: bool


async def list_staff_candidates(session: Session, *, course: int) -> tuple[StaffCandidate, ...]:
    """Return a course's staff, followed by the other active instructors and administrators."""
    return await _list_candidates(session, course, 0)


async def list_assistant_candidates(
    session: Session, *, course: int, group: GroupRow | None
) -> tuple[StaffCandidate, ...]:
    """Return the current and eligible teaching assistants of a group, or of a new one if it is None.

    Course staff are not eligible.
    """
    staff = await _list_staff_ids(session, course)
    candidates = await _list_candidates(session, course, group.group if group else None)
    return tuple(candidate for candidate in candidates if candidate.person not in staff)


async def _list_staff_ids(session: Session, course: int) -> tuple[int, ...]:
    return tuple(member.person for member in await session.query(list_members, course) if member.staff)


async def _list_candidates(session: Session, course: int, group: int | None) -> tuple[StaffCandidate, ...]:
    """Return the candidates for a group, for a new group if it is None, or for the whole course if 0."""
    members = {
        row.person: row for row in await session.query(list_staff_access, course) if row.group == group
    }
    candidates = [
        StaffCandidate(
            row.person,
            row.username,
            row.name,
            row.role,
            row.person in members and row.active,
            row.key > 0,
            row.active and row.person in members and not members[row.person].holds_key,
            not row.active,
        )
        for row in await session.query(list_people)
        if row.person in members or (row.role != Role.STUDENT and row.active)
    ]
    return tuple(
        sorted(
            candidates,
            key=lambda candidate: (not candidate.is_staff, candidate.role != Role.INSTRUCTOR, candidate.name),
        )
    )


async def set_staff(session: Session, *, course: int, people: Sequence[int]) -> WriteResult:
    """Replace a course's staff and rotate its key. The new key also decrypts earlier generations.

    Raises:
        CannotDecryptError: The user does not hold the current course key.
        InvalidInputError: `people` is empty, or includes someone who has never signed in.
        CommandRejectedError: The command was rejected.
    """
    number = (await get_course(session, course)).generation
    previous = await session.decryptor.course_key(course, number)
    if not people:
        raise InvalidInputError(
            _("A course needs at least one instructor."), hint=_("Choose at least one person.")
        )
    recipients = await load_recipients(session, people)
    if not recipients:
        raise InvalidInputError(
            _("Everyone you chose is waiting to sign in after a reset."),
            hint=_("Also choose someone who can sign in now."),
        )
    (kit,) = await session.query(get_course_kit, course)
    recovery = Recipient(kit.generation, kit.encryption)
    next_number = await load_next_number(session, number)
    generation = create_key_generation(
        session.cluster_id, course, next_number, recipients, recovery, previous, author=session.keys.signing
    )
    generation = with_members(generation, people)
    access = await session.query(list_staff_access, course)
    groups = [
        GroupKeyGeneration(group.group, await _rotate_group_key(session, group, access, generation, course))
        for group in await session.query(list_groups, course)
    ]
    return await session.send(CourseSetStaff(course, generation, tuple(groups)), label=_("Course staff"))


async def provision_course(
    session: Session,
    content: Course,
    staff: Sequence[int],
    *,
    year: int,
    source: int | None = None,
    cohorts: tuple[int, ...] = (),
    class_teachers: tuple[int, ...] = (),
) -> int:
    """Create a course for `staff` (see `CourseProvision`), wait for the commit and return the course's ID.

    Raises like `load_recipients` and `commit`.
    """
    recipients = await load_recipients(session, staff)
    recovery = await load_kit_recipient(session)

    def build(command_id: CommandRef) -> CourseProvision:
        generation = create_key_generation(
            session.cluster_id, command_id.reference, 1, recipients, recovery, author=session.keys.signing
        )
        return CourseProvision(
            content, with_members(generation, staff), year, source, cohorts, class_teachers
        )

    label = _("New course “{title}”").format(title=content.title)
    return await commit(session, await session.send(build, label=label))


def with_members(generation: KeyGeneration, people: Sequence[int]) -> KeyGeneration:
    """Keep those of `people` on the staff for whom the generation is not wrapped."""
    return replace(generation, keyless=tuple(sorted(set(people) - set(generation.members))))


async def load_recipients(session: Session, people: Sequence[int]) -> dict[int, Recipient]:
    """Return public encryption keys by person ID, leaving out those that are revoked.

    Raises:
        InvalidInputError: Someone is deactivated or has never signed in.
    """
    recipients = {}
    for person in people:
        (row,) = await session.query(get_person_keys, person)
        if not row.active:
            raise InvalidInputError(Outcome.PERSON_INACTIVE.message, location=row.name)
        if row.is_revoked:
            continue
        if row.encryption is None:
            raise InvalidInputError(
                _("{name} has not signed in yet and cannot be given access to the course.").format(
                    name=row.name
                ),
                hint=_("Add them after their first sign-in."),
            )
        recipients[person] = Recipient(row.key, row.encryption)
    return recipients


async def save_group(
    session: Session,
    *,
    course: int,
    group: GroupRow | None,
    title: str,
    students: Sequence[int],
    assistants: Sequence[int],
) -> WriteResult:
    """Create a group, or update `group`. A group with no members is deleted.

    Every save rotates the group key, so removed assistants cannot decrypt later work. The students' existing
    work is rewrapped for the group in the background.

    Raises:
        CannotDecryptError: The user does not hold the course key.
        InvalidInputError: An assistant has never signed in.
        CommandRejectedError: The command was rejected.
    """
    recipients = await load_recipients(session, assistants)
    parent_key = await session.decryptor.staff_recipient(course)
    number = 1
    previous = None
    if group is not None:
        number = await load_next_number(session, group.generation)
        await session.decryptor.course_key(course, parent_key.key)
        previous = await load_group_predecessor(session, course, group)

    def build_command(command_id: CommandRef) -> Command:
        owner = command_id.reference if group is None else group.group
        generation = create_key_generation(
            session.cluster_id,
            owner,
            number,
            recipients,
            parent_key,
            previous.key if previous else None,
            *(previous.cut_off if previous else ()),
            author=session.keys.signing,
        )
        group_id = None if group is None else group.group
        return CourseSetGroup(course, group_id, title, tuple(students), with_members(generation, assistants))

    return await session.send(build_command, label=_("Group “{title}”").format(title=title))


async def _rotate_group_key(
    session: Session,
    group: GroupRow,
    access: Sequence[StaffAccessRow],
    course: KeyGeneration,
    course_id: int,
) -> KeyGeneration:
    """Create a group's next key generation, wrapped under the new course key.

    Assistants who are deactivated or have joined the course's staff are dropped.
    Those who were reset stay, without the key.
    """
    holders = {row.person for row in access if row.group == group.group and row.holds_key}
    members = []
    assistants = {}
    for person in group.assistants:
        (row,) = await session.query(get_person_keys, person)
        if row.active and person not in course.members:
            members.append(person)
            if row.encryption and person in holders:
                assistants[person] = Recipient(row.key, row.encryption)
    previous = await load_group_predecessor(session, course_id, group)
    generation = create_key_generation(
        session.cluster_id,
        group.group,
        await load_next_number(session, group.generation),
        assistants,
        Recipient(course.number, course.public),
        previous.key,
        *previous.cut_off,
        author=session.keys.signing,
    )
    return with_members(generation, members)

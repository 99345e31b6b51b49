"""Leaves the accounts that a disaster recovery lost out of restored classes and courses.

IDs from `OrphanDetails.first_new_person` onwards belong to the lost history. After a majority rollback, the
surviving history may have given them to other people before it was recovered.
"""

from msgspec.structs import replace

from lms_desktop.client.courses.staff import with_members
from lms_desktop.client.session import Session
from lms_desktop.school.cohorts.cohorts import CohortCreate
from lms_desktop.school.people.people import get_person_keys
from lms_desktop.school.report_cards.class_teachers import get_records_keeper
from lms_desktop.school.rollover.promotions import RolloverSave
from lms_desktop.school.rollover.provisioning import CourseProvision


async def without_lost_accounts(
    session: Session, command: CohortCreate | RolloverSave | CourseProvision, first_new_person: int
) -> CohortCreate | RolloverSave | CourseProvision:
    """Return a command that names only people whose accounts survived.

    A teacher who has since been reset or deactivated stays on a course's staff, without its key. A records
    keeper whose appointment was lost or has ended is left out, because she would become a class teacher.
    """

    def survivors(people: tuple[int, ...]) -> tuple[int, ...]:
        return tuple(person for person in people if person < first_new_person)

    if isinstance(command, CohortCreate):
        return replace(command, added=survivors(command.added))
    if isinstance(command, RolloverSave):
        students = tuple(each for each in command.students if each.student < first_new_person)
        staffing = tuple(each for each in command.staffing if survivors(each.teachers) == each.teachers)
        return replace(command, students=students, staffing=staffing)

    members = survivors(command.generation.members)
    if command.class_teachers:
        readers = {*command.class_teachers, *(row.person for row in await session.query(get_records_keeper))}
        members = tuple(person for person in members if person in readers)
    holders = []
    for holder in command.generation.staff:
        if holder.person in members:
            (account,) = await session.query(get_person_keys, holder.person)
            if account.encryption and account.key == holder.wrapped_key.key:
                holders.append(holder)
    generation = with_members(replace(command.generation, staff=tuple(holders), keyless=()), members)
    return replace(command, generation=generation, class_teachers=survivors(command.class_teachers))

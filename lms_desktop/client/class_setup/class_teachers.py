"""Choose class teachers and the records keeper, who are the staff of the classes' tutor groups.

A new class gets a provisional key, which its teacher's app rotates. To add a reader to an existing class, the
user must hold its key or enter the recovery key, exactly as for a hand-over.

Both functions resume when they are repeated.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence

from msgspec.structs import replace

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.courses.announcements import list_announcements
from lms_desktop.client.courses.course import edit_course, get_course
from lms_desktop.client.courses.staff import load_recipients, provision_course
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.key_sharing.hand_over import can_open_keys, change_instructors
from lms_desktop.client.people.recovery_kit import check_recovery_key
from lms_desktop.client.session import Role, Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.attendance.attendance import list_last_lessons
from lms_desktop.school.cohorts.cohorts import CohortRow, list_cohorts
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.courses.key_holders import list_staff_access
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import AccountRow, PersonRow, get_person_keys, list_people
from lms_desktop.school.report_cards.class_teachers import (
    ClassTeachersClear,
    ClassTeachersSet,
    RecordsKeeperSet,
    get_records_keeper,
    list_card_readers,
    list_class_teachers,
)
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from lms_desktop.trust.keyring import RecoveryKey


async def find_tutor_group(session: Session, cohort_id: int) -> int | None:
    """Return the ID of a class's tutor group, unless it has none or an archived one."""
    rows = await session.query(list_tutor_groups)
    return next((row.course for row in rows if row.cohort == cohort_id and not row.archived), None)


async def list_card_courses(session: Session) -> list[int]:
    """Return the IDs of the tutor groups of every year."""
    return sorted({row.course for row in await session.query(list_card_readers)})


async def needs_recovery_key(session: Session, course_ids: Sequence[int]) -> bool:
    """Return whether the user lacks the key of any of these tutor groups."""
    for course_id in course_ids:
        if not await can_open_keys(session, course=course_id):
            return True
    return False


async def set_class_teachers(
    session: Session, *, cohort: int, teachers: Sequence[int], recovery_key: str = ""
) -> int:
    """Make these people a class's teachers, and return the ID of its tutor group, which is created if needed.

    Raises:
        InvalidInputError: There is no quorum, a teacher cannot sign in, or the recovery key is wrong.
        CannotDecryptError: The class has other teachers, and the recovery key is needed.
    """
    await _prepare(session)
    row = next((row for row in await session.query(list_cohorts) if row.cohort == cohort), None)
    if row is None:
        raise InvalidInputError(
            _("This class was deleted, or its year has finished."),
            hint=_("To give someone a past class, hand over its teacher's courses."),
        )
    if not await load_recipients(session, teachers):
        raise InvalidInputError(_("Choose at least one class teacher who can sign in."))
    keepers = {keeper.person for keeper in await session.query(get_records_keeper)}
    course_id = await find_tutor_group(session, cohort)
    if course_id is None:
        return await _create_tutor_group(session, row, teachers, keepers)
    staff = {
        member.person for member in await session.query(list_staff_access, course_id) if not member.group
    }
    added = await _without_key(session, course_id, teachers)
    removed = staff - keepers - set(teachers)
    if added or removed:
        recovery = await _open_kit(session, [course_id], recovery_key)
        await change_instructors(session, course_id, added=added, removed=removed, recovery=recovery)
    command = ClassTeachersSet(cohort, course_id, tuple(teachers))
    await commit(session, await session.send(command, label=_("Class teacher")))
    return course_id


async def clear_class_teachers(session: Session, *, cohort: int) -> WriteResult:
    """Leave a class without class teachers.

    Raises:
        CommandRejectedError: The user is not an administrator.
    """
    return await session.send(ClassTeachersClear(cohort), label=_("Class teacher"))


async def rename_class_page(session: Session, *, cohort: int, title: str) -> None:
    """Give a renamed class's page, and so its new cards, the same name. A taught course keeps its own."""
    if course_id := await find_tutor_group(session, cohort):
        row = await get_course(session, course_id)
        if row.is_class_page:
            await edit_course(
                session, course=course_id, replaces=row.revision, content=replace(row.content, title=title)
            )


async def is_records_keeper(session: Session) -> bool:
    """Return whether the user is the records keeper, which a school's only member of staff always is.

    This gives her no keys. She opens the classes that she teaches, or that were handed over to her.
    """
    if session.person.role is Role.STUDENT:
        return False
    if any(row.person == session.person.number for row in await session.query(get_records_keeper)):
        return True
    if session.person.role is not Role.ADMINISTRATOR:  # Every school has one, so an instructor is not alone.
        return False
    return is_run_by_one_person(await session.query(list_people))


async def omit_unneeded_classes(session: Session, courses: Sequence[CourseRow]) -> list[CourseRow]:
    """Return the user's courses without the pages of classes that only repeat one of those courses.

    A class's page is needed once the class has a second course, or the school has a term to report on, or
    the page has announcements or attendance of its own.
    """
    if not any(row.is_class_page for row in courses) or await load_terms(session):
        return list(courses)
    own = {row.course for row in courses if row.teaches or row.is_student}
    pages = {row.cohort: row.course for row in await session.query(list_class_teachers)}
    unneeded = set()
    for cohort in await session.query(list_cohorts):
        page = pages.get(cohort.cohort)
        subjects = set(cohort.courses) - {page}
        if len(subjects) == 1 and subjects <= own:
            unneeded.add(page)
    return [
        row
        for row in courses
        if not (row.is_class_page and row.course in unneeded) or await _has_content(session, row)
    ]


async def _has_content(session: Session, page: CourseRow) -> bool:
    """Return whether a class's page has anything that the user can read."""
    if await list_announcements(session, page.course):
        return True
    return page.teaches and bool(await session.query(list_last_lessons, page.course, 1))


def is_run_by_one_person(people: Sequence[PersonRow | AccountRow]) -> bool:
    """Return whether a school with these accounts has only one active member of staff."""
    return sum(row.active and row.role is not Role.STUDENT for row in people) == 1


async def set_records_keeper(
    session: Session,
    *,
    person: int | None,
    recovery_key: str = "",
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> None:
    """Name the records keeper, or nobody, and put her in place of the last one in every year's classes.

    Raises:
        InvalidInputError: There is no quorum, the person cannot sign in, or the recovery key is wrong.
        CannotDecryptError: The recovery key is needed. Nothing has changed.
    """
    await _prepare(session)
    chosen = [person] if person else []
    if chosen and not await load_recipients(session, chosen):
        raise InvalidInputError(_("Choose a records keeper who can sign in."))
    removed: defaultdict[int, set[int]] = defaultdict(set)
    for reader in await session.query(list_card_readers):
        if reader.is_keeper and reader.person != person:
            removed[reader.course].add(reader.person)
    added = {each: await _without_key(session, each, chosen) for each in await list_card_courses(session)}
    course_ids = [each for each in added if added[each] or removed[each]]
    recovery = await _open_kit(session, course_ids, recovery_key)
    await commit(session, await session.send(RecordsKeeperSet(person), label=_("Records keeper")))
    for done, each in enumerate(course_ids, 1):
        await change_instructors(session, each, added=added[each], removed=removed[each], recovery=recovery)
        on_progress(done, len(course_ids))


async def _prepare(session: Session) -> None:
    """Fail before the first of several commands if a later one would be refused."""
    if session.person.role is not Role.ADMINISTRATOR:
        raise InvalidInputError(Outcome.NOT_ADMINISTRATOR.message)
    await settle_outbox(session)


async def _without_key(session: Session, course_id: int, people: Sequence[int]) -> set[int]:
    """Return those of `people` who lack a course's key, except members who cannot sign in to receive it."""
    staff = [member for member in await session.query(list_staff_access, course_id) if not member.group]
    return set(people) - {member.person for member in staff if member.holds_key or member.encryption is None}


async def _open_kit(session: Session, course_ids: Sequence[int], recovery_key: str) -> RecoveryKey | None:
    if recovery_key:
        return await check_recovery_key(session.link, recovery_key)
    if await needs_recovery_key(session, course_ids):
        raise CannotDecryptError(
            _("You cannot open the existing report cards yourself."),
            hint=_("Enter the key from the recovery kit."),
        )
    return None


async def _create_tutor_group(
    session: Session, cohort: CohortRow, teachers: Sequence[int], keepers: set[int]
) -> int:
    staff = [*teachers]
    for keeper in keepers.difference(teachers):
        (account,) = await session.query(get_person_keys, keeper)
        if account.active:
            staff.append(keeper)
    content = Course(cohort.title, "", "")
    return await provision_course(
        session, content, staff, year=cohort.year, cohorts=(cohort.cohort,), class_teachers=tuple(teachers)
    )

"""Exports a student's data with the keys that the user already has.

The student gets what has been released to them, and an instructor all that their own courses hold. An
administrator gets the account and its audit log, and the names of the instructors who can add the rest. The
records keeper also gets every report card.
"""

from collections.abc import AsyncIterator, Callable, Container
from pathlib import Path

from lms_desktop.client.courses.course import get_course, list_courses
from lms_desktop.client.courses.listed_work import load_listed_assignments
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.personal_data import sections
from lms_desktop.client.personal_data.archive import ArchiveChapter, PersonalArchive, write_archive
from lms_desktop.client.personal_data.context import (
    StudentAutosaves,
    StudentCourseExport,
    format_archive_time,
)
from lms_desktop.client.personal_data.items import export_items
from lms_desktop.client.quizzes.attempt import find_running_exam
from lms_desktop.client.report_cards.corrected_cards import list_terms_with_newer_grades
from lms_desktop.client.report_cards.transcripts import load_transcript, render_transcript
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.audit.audit import MAX_AUDIT_ROWS, AuditFilter, list_audit_entries, list_last_erasures
from lms_desktop.school.audit.personal_data import list_personal_courses, list_personal_facts
from lms_desktop.school.courses.courses import CourseRow, list_members
from lms_desktop.school.gradebook.gradebook import list_gradebook_students
from lms_desktop.school.limits import MAX_NUMBER
from lms_desktop.school.people.people import PersonRow, list_people
from lms_desktop.school.report_cards.class_teachers import get_records_keeper


async def list_exportable_students(session: Session) -> list[PersonRow]:
    """Return the students whose data the user can export, including former students, sorted by name."""
    user = session.person
    people = await session.query(list_people)
    if user.role is Role.STUDENT:
        return [row for row in people if row.person == user.number]
    allowed = {row.person for row in people if row.role is Role.STUDENT and user.role is Role.ADMINISTRATOR}
    for course in await list_courses(session, archived=True):
        if course.is_staff:
            rows = await session.query(list_gradebook_students, course.course, user.number, 0, True)
            allowed.update(row.student for row in rows)
    return [row for row in people if row.person in allowed]


async def export_student_data(
    session: Session,
    *,
    student: int,
    destination: Path,
    course_content: bool = False,
    on_progress: Callable[[str], None] = lambda name: None,
) -> list[str]:
    """Write a ZIP archive. It needs no quorum, writes nothing to the ledger, and can be cancelled.

    Args:
        course_content: For the student, also add what is published in the courses that they take.
        on_progress: Receives the name of whatever is being read.

    Returns:
        What could not be read, each with the reason. The archive lists the same.

    Raises:
        InvalidInputError: The user never taught this student, or is sitting an exam.
        FileWriteError: The disk is full, or the folder cannot be written. `destination` is unchanged.
        NodeUnreachableError: The local node has stopped.
    """
    await session.wait_for_keys()
    await session.decryptor.require_current_app()
    person = next((row for row in await list_exportable_students(session) if row.person == student), None)
    if person is None:
        raise InvalidInputError(_("This student is not in any of your courses."))
    is_own = student == session.person.number
    if is_own and await find_running_exam(session):
        raise InvalidInputError(_("You can download your data after your exam."))
    async with write_archive(destination, _("Data about {name}").format(name=person.name)) as archive:
        archive.on_progress = on_progress
        await _add_notes(session, archive, student)
        autosaves = await sections.read_student_autosaves(session, student)
        for row in await session.query(list_personal_courses, student):
            course = await get_course(session, row.course)
            with archive.reading(course.content.title):
                await _export_course(
                    session, archive, student, course, autosaves, course_content=course_content
                )
        with archive.reading(_("Academic transcript")):
            await _export_transcript(session, archive, student)
        if is_own or session.person.role is Role.ADMINISTRATOR:
            chapter = archive.add_chapter(_("Account"))
            await _export_facts(session, chapter, student, 0, ())
            await _export_audit_log(session, chapter, student)
    return archive.omissions


async def _add_notes(session: Session, archive: PersonalArchive, student: int) -> None:
    time = format_archive_time(await session.now_ms(), session.zone)
    origin = _("Exported from {school} by {name} on {time}. Times are in the time zone {zone}.")
    archive.notes.append(
        origin.format(school=session.school, name=session.person.name, time=time, zone=session.zone)
    )
    archive.notes.append(_("Extract the whole archive first, so that the links to files work."))
    if student == session.person.number:
        archive.notes.append(_("Your instructors can add attendance and whatever they have not released."))
    for term in await list_terms_with_newer_grades(session, student):
        text = _(
            "The report card for {term} may be out of date. A grade was issued or corrected after "
            "it was signed."
        )
        archive.notes.append(text.format(term=term.full_name))
    (erasure,) = await session.query(list_last_erasures, (student,))
    if erasure.timestamp:
        erased = format_archive_time(erasure.timestamp, session.zone)
        archive.notes.append(_("Data erased: {date}").format(date=erased))
    status = await session.status()
    if not status.quorum or status.catch_up_percent is not None or await session.uncommitted_ids():
        archive.omissions.append(
            _("Recent changes may be missing. Download again when this computer has synced.")
        )


async def _export_course(
    session: Session,
    archive: PersonalArchive,
    student: int,
    course: CourseRow,
    autosaves: StudentAutosaves,
    *,
    course_content: bool,
) -> None:
    if student != session.person.number:
        await _require_course_key(session, course)
    chapter = archive.add_chapter(course.content.title)
    assignments = {row.assignment: row for row in await load_listed_assignments(session, course.course)}
    export = StudentCourseExport(session, archive, chapter, student, course.course, assignments, autosaves)
    steps = [
        (_("Grades"), sections.export_totals),
        (_("Submissions"), export_items),
        (_("Extensions and exemptions"), sections.export_overrides),
        (_("Tutor"), sections.export_tutor),
        (_("Saved work"), sections.export_saved_work),
    ]
    if not export.is_own:
        steps.append((_("Attendance"), sections.export_attendance))
        steps.append((_("Scanned pages"), sections.report_loose_scans))
    elif course_content and course.is_student:
        steps.append((_("Materials"), sections.export_course_content))
    for name, step in steps:
        with export.reading(name):
            await step(export)
    await _export_facts(session, chapter, student, course.course, assignments)


async def _export_transcript(session: Session, archive: PersonalArchive, student: int) -> None:
    if student == session.person.number:  # Her archive has the signed cards themselves.
        return
    transcript = await load_transcript(session, student)
    if transcript.unreadable:
        for keeper in await session.query(get_records_keeper):
            text = _("The records keeper, {name}, can export every report card.")
            archive.notes.append(text.format(name=keeper.name))

    async def blocks() -> AsyncIterator[bytes]:
        yield await render_transcript(session, transcript)

    if transcript.cards:
        entry = archive.add_chapter(_("Report cards")).add_entry(_("Academic transcript"))
        await archive.add_file(entry, "academic-transcript.pdf", blocks())


async def _require_course_key(session: Session, course: CourseRow) -> None:
    if not course.is_staff:
        members = await session.query(list_members, course.course)
        names = ", ".join(member.name for member in members if member.staff)
        raise CannotDecryptError(
            _("Only its instructors can export this course: {names}").format(names=names)
        )
    await session.decryptor.course_key(course.course, course.generation)


async def _export_facts(
    session: Session, chapter: ArchiveChapter, student: int, course: int, assignments: Container[int]
) -> None:
    """Add the unencrypted facts. A student gets no title of what is withdrawn or not in `assignments`."""
    is_own = student == session.person.number
    entry = chapter.add_entry(_("Activity"))
    for fact in await session.query(list_personal_facts, student, course):
        is_hidden = fact.is_withdrawn or (fact.assignment != 0 and fact.assignment not in assignments)
        subject = "" if is_own and is_hidden else fact.subject
        entry.add(_(fact.label), subject, format_archive_time(fact.timestamp, session.zone))


async def _export_audit_log(session: Session, chapter: ArchiveChapter, student: int) -> None:
    """Add the audit log entries about a student, except those that involve another student.

    A student who exports their own data gets only their own actions, because the staff's would reveal drafts.
    """
    is_own = student == session.person.number
    others = {row.person for row in await session.query(list_people) if row.role is Role.STUDENT} - {student}
    entry = chapter.add_entry(_("Audit log"))
    before = MAX_NUMBER
    while rows := await session.query(list_audit_entries, AuditFilter(student), before, MAX_AUDIT_ROWS):
        for row in rows:
            if others.isdisjoint((row.author, row.about)) and (row.author == student or not is_own):
                entry.add(format_archive_time(row.timestamp, session.zone), row.message)
        before = rows[-1].position

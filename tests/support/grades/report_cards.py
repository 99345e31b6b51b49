"""Sets up tutor groups, and issues and releases report cards through the client API."""

from collections.abc import Mapping, Sequence

from lms_desktop.client.cohorts.cohorts import save_cohort
from lms_desktop.client.courses.course import create_course
from lms_desktop.client.report_cards import class_cards, issuing, signing
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.session import Session
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.class_teachers import ClassTeachersSet


async def add_tutor_group(
    admin: Session, tutor: Session, students: Sequence[Session | int], title: str = "Form 8B"
) -> int:
    """Create a class of these students with a tutor group that `tutor` teaches, and return its ID."""
    course = (await create_course(tutor, Course(title, "", ""))).record_id
    members = [student if isinstance(student, int) else student.person.number for student in students]
    cohort = await save_cohort(admin, title=title, added=members)
    await admin.send(ClassTeachersSet(cohort, course, (tutor.person.number,)), label="")
    return course


async def issue_all(
    staff: Session, course: int, term: SchoolTerm, texts: Mapping[Session, ReportText] | None = None
) -> None:
    """Type these texts, then issue what "Issue all" would."""
    sheet = await issuing.load_term_sheet(staff, course=course, term=term)
    for student, text in (texts or {}).items():
        sheet.drafts.edit(student.person.number, text)
    ready = [line for line in sheet.due_lines() if not sheet.obstacle(line)]
    (await issuing.issue_reports(staff, sheet, ready)).raise_if_rejected()


async def release_all(
    tutor: Session, course: int, term: SchoolTerm, comments: Mapping[Session, str] | None = None
) -> list[ReportCard]:
    """Type these comments, then sign and release every card. Return them in the order of the names."""
    sheet = await class_cards.load_card_sheet(tutor, course=course, term=term)
    for student, comment in (comments or {}).items():
        sheet.comments.edit(student.person.number, ReportText(comment=comment))
    await sheet.comments.save()
    signed = await signing.sign_cards(tutor, sheet, sheet.lines)
    assert signed.skipped == []
    await signing.release_cards(tutor, signed)
    return [record.content for _line, record in signed.cards]

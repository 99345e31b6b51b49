"""Gives a student coursework and private data for the web page to show."""

import io
from pathlib import Path

from PIL import Image

from lms_desktop.client.courses import announcements, course, extensions
from lms_desktop.client.courses.drafts import publish, validate_files
from lms_desktop.client.courses.images import store_image
from lms_desktop.client.discussions.topics import write_post
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.messages.sending import message_students
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import NO_DUE_DATE
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, Classroom, new_assignment, submit_file
from tests.support.courses.discussions import add_topic
from tests.support.grades.report_cards import add_tutor_group, issue_all, release_all
from tests.support.grades.terms import define_terms
from tests.support.small_school.rubric import grade_sample

SECRETS = (
    "A clear trace",  # feedback
    "18 of 20",
    "Applied",  # the rubric's marks
    "Say why the loop must end",  # an annotation
    "New grade",
    "Graded",
    "Exempt",
    "Chickenpox",
    "Bring boots",
    "Field trip",
    "See me at noon",
    "sent you a message",
    "Your report card is ready",
    "Rarely listens",
    "Teenagers need sleep",  # a post
    "Buses come early",  # a reply
    "replied to your post",
)
"""Texts that the page shows after `plant_secrets`, and must never store."""


async def plant_secrets(classroom: Classroom, folder: Path) -> int:
    """Give the first student a grade, overrides, news, a message, a card and posts. Return graded work."""
    staff = classroom.instructor
    student = classroom.students[0]
    graded = await new_assignment(classroom)
    await submit_file(student, graded, pdfs.sample(folder))
    await grade_sample(staff, classroom.course, graded, student.person.number)
    await extensions.grant_extension(
        staff,
        assignment=graded,
        students=[student.person.number],
        due_ms=await staff.now_ms() + 2 * DAY_MS,
        reason="Chickenpox",
    )
    await extensions.set_exemption(
        staff,
        assignment=await new_assignment(classroom),
        students=[student.person.number],
        exempt=True,
        reason="",
    )
    await announcements.publish(
        staff, course=classroom.course, content=Announcement("Field trip", "Bring boots")
    )
    await message_students(
        staff, course=classroom.course, students=[student.person.number], text="See me at noon"
    )
    group = await add_tutor_group(classroom.admin, staff, [student])
    term, *_later = await define_terms(classroom.admin)
    await issue_all(staff, classroom.course, term, {student: ReportText("", "Rarely listens")})
    await release_all(staff, group, term)
    topic = await add_topic(classroom)
    await Rewrapper(staff).run()
    post = await write_post(student, assignment=topic, text="Teenagers need sleep")
    await write_post(staff, assignment=topic, text="Buses come early", parent=post.record_id)
    return graded


async def add_essay(
    classroom: Classroom, due: int = NO_DUE_DATE, kind: SubmissionType = SubmissionType.TEXT
) -> int:
    staff = classroom.instructor
    essay = Assignment("Essay", "Describe a reef.", None, due, staff.zone, 100, submission_type=kind)
    return (await course.add_assignment(staff, course=classroom.course, content=essay)).record_id


async def add_image(classroom: Classroom) -> str:
    """Store a PNG image that is 300 pixels wide, and return its Markdown."""
    image = io.BytesIO()
    Image.new("RGB", (300, 120), "teal").save(image, "PNG")
    return f"![A reef]({await store_image(classroom.instructor, classroom.course, image.getvalue())})"


async def add_worksheet(classroom: Classroom, folder: Path) -> int:
    """Publish an assignment with an image, a text file and a PDF."""
    staff = classroom.instructor
    tasks = folder / "tasks.txt"
    tasks.write_text("Label the polyp.")
    content = Assignment("Worksheet", await add_image(classroom), None, NO_DUE_DATE, staff.zone, 100)
    files = await validate_files([tasks, pdfs.sample(folder)])
    return (await publish(staff, course=classroom.course, content=content, files=files)).record_id

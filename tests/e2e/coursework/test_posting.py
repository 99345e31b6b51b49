"""Posting to parallel courses."""

from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeCategory, GradingScheme
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw
from lms_desktop.client.batch import offline_error
from lms_desktop.client.courses import course, drafts
from lms_desktop.client.courses.images import read_image, store_image
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.scheme import load_scheme, store_scheme
from lms_desktop.client.coursework.posting import PostTarget, duplicate, post_to_course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.grading.rubrics.rubrics import save_rubric
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions
from lms_desktop.client.records import load_record
from lms_desktop.client.session import Session
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment, TopicMode, list_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.text.markdown import IMAGE_URL
from tests.e2e.lab import DAY_MS, Classroom, read_single_file
from tests.support.async_tests import async_test
from tests.support.courses.discussions import topic_content
from tests.support.files.images import png
from tests.support.grades.rubrics import RUBRIC
from tests.support.polling import eventually
from tests.support.quizzes.quiz_items import ITEMS


async def parallel_course(staff: Session) -> int:
    return (await course.create_course(staff, Course("Science 8C", "8C", ""))).record_id


@async_test
async def test_interrupted_post_is_completed_once_with_its_files_rubric_category_and_section(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, home, week = classroom.instructor, classroom.course, Placement()
    other, place, due = (
        await parallel_course(staff),
        Placement(section=week.plan_id),
        await staff.now_ms() + DAY_MS,
    )
    (sheet := tmp_path / "sheet.txt").write_text("Measure it.")
    await drafts.publish(staff, course=home, content=Section("Week 2"), place=week)
    content = Assignment("Lab", "", None, due, staff.zone, 2000)
    sent = await drafts.publish(
        staff, course=home, content=content, files=await drafts.validate_files([sheet]), place=place
    )
    await save_rubric(staff, course=home, assignment=sent.record_id, rubric=RUBRIC)
    categories = GradeCategory("Labs", 5000), GradeCategory("Tests", 5000)
    await store_scheme(staff, home, GradingScheme(categories), None)
    await store_scheme(staff, other, GradingScheme(categories[::-1]), None)
    post = partial(
        post_to_course, staff, course=home, item=place.plan_id, target=PostTarget(other, due + DAY_MS)
    )

    with (
        patch("lms_desktop.client.courses.copier.save_record", side_effect=offline_error()),
        pytest.raises(InvalidInputError),
    ):
        await post()
    assert await staff.query(list_assignments, other) == []
    assert await post() == ""
    assert "already there" in await post()

    (copy,) = await staff.query(list_assignments, other)
    assert [(item.title, item.section) for item in (await load_plan(staff, other)).items] == [
        ("Week 2", week.plan_id),
        ("Lab", week.plan_id),
    ]
    assert copy.content.due == due + DAY_MS
    assert (
        await read_single_file(await course.open_assignment(staff, assignment=copy.assignment))
        == b"Measure it."
    )
    assert await load_rubric(staff, course=other, assignment=copy.assignment) == RUBRIC
    assert (await load_scheme(staff, other)).rule_for(copy.stable_id).category == 1


@async_test
async def test_quiz_draws_the_same_questions_whatever_the_other_bank_holds(classroom: Classroom) -> None:
    staff = classroom.instructor
    ours, theirs = ItemBank(staff, classroom.course), ItemBank(staff, await parallel_course(staff))
    items = [ITEMS[kind] for kind in ("single_choice", "numeric", "short_answer")]
    ids, _sent = await ours.add(items)
    await theirs.add([ITEMS["essay"], items[0]])
    plan = QuizPlan((FixedQuestion(ids[0]), RandomDraw("")), QuizSettings(shuffle_options=True, minutes=5))
    await publish_quiz_draft(ours, 7, QuizDraft("Check", "", NO_DUE_DATE, plan, points=5000))
    await ours.change({ids[2]: None})
    for _try in range(2):
        await post_to_course(staff, course=ours.course, item=7, target=PostTarget(theirs.course))

    (copy,) = await staff.query(list_assignments, theirs.course)
    key = (await load_staff_questions(staff, await load_quiz(staff, copy.assignment))).answer_key
    assert key is not None
    assert {item.text for item in key.items} == {item.text for item in items}
    assert (copy.content.points, copy.quiz) == (5000, plan.settings)
    await theirs.load()
    assert len(theirs.items) == 4


@async_test
async def test_page_and_announcement_are_scheduled_once_and_a_colleagues_draft_is_kept(
    classroom: Classroom,
) -> None:
    staff, home = classroom.instructor, classroom.course
    target = PostTarget(await parallel_course(staff), publish_at=await staff.now_ms() + DAY_MS)
    contents = Announcement("Trip", "Bring boots"), Material("Light", text="It bends.")
    for content in contents:
        item = (await drafts.publish(staff, course=home, content=content)).record_id
        for _try in range(2):
            await post_to_course(staff, course=home, item=item, target=target)
    copies = await drafts.list_drafts(staff, course=target.course)
    assert [(copy.content, copy.row.scheduled_at) for copy in copies] == [
        (content, target.publish_at) for content in contents
    ]

    await drafts.save_draft(
        staff, course=target.course, content=Material("Light", text="Mine"), draft=copies[1]
    )
    with pytest.raises(InvalidInputError, match="different draft"):
        await post_to_course(staff, course=home, item=item, target=target)


@async_test
async def test_discussion_is_scheduled_in_another_course_with_its_mode(classroom: Classroom) -> None:
    staff = classroom.instructor
    content = topic_content(staff.zone, topic_mode=TopicMode.APPROVE_FIRST)
    sent = await drafts.save_draft(staff, course=classroom.course, content=content)
    other = await parallel_course(staff)
    target = PostTarget(other, publish_at=await staff.now_ms())
    await post_to_course(staff, course=classroom.course, item=sent.record_id, target=target)
    await eventually(lambda: staff.query(list_assignments, other))
    (copied,) = await staff.query(list_assignments, other)
    assert copied.content == content


@async_test
async def test_scheduled_work_is_not_posted_with_an_earlier_due_date(classroom: Classroom) -> None:
    staff, home, now = classroom.instructor, classroom.course, await classroom.instructor.now_ms()
    content = Assignment("Lab", "", None, now + 3 * DAY_MS, staff.zone, 2000)
    sent = await drafts.save_draft(staff, course=home, content=content, publish_at=now + 2 * DAY_MS)
    target = PostTarget(await parallel_course(staff), now + DAY_MS)
    with pytest.raises(InvalidInputError, match="overdue"):
        await post_to_course(staff, course=home, item=sent.record_id, target=target)


@async_test
async def test_duplicate_of_a_published_quiz_does_not_bring_back_a_corrected_question(
    classroom: Classroom,
) -> None:
    staff, plan = classroom.instructor, QuizPlan((RandomDraw(""),))
    bank, corrected = ItemBank(staff, classroom.course), replace(ITEMS["numeric"], text="Corrected")
    (question,), _sent = await bank.add([ITEMS["numeric"]])
    await publish_quiz_draft(bank, 7, QuizDraft("Check", "", NO_DUE_DATE, plan))
    await bank.change({question: corrected})
    slot = await duplicate(staff, course=bank.course, item=7)
    await bank.load()
    assert list(bank.items.values()) == [corrected]
    record = await load_record(staff, QuizDraft, course=bank.course, slot=slot)
    assert record is not None
    assert record.content.plan == plan


@async_test
async def test_student_of_the_other_course_sees_the_image_of_a_posted_page(classroom: Classroom) -> None:
    staff, home, mia = classroom.instructor, classroom.course, classroom.students[0]
    other, url = await parallel_course(staff), await store_image(staff, home, png())
    await course.unenrol(staff, course=home, student=mia.person.number)
    await course.enrol(staff, course=other, students=(mia.person.number,))
    sent = await drafts.publish(staff, course=home, content=Material("Light", text=f"![Prism]({url})"))
    await post_to_course(staff, course=home, item=sent.record_id, target=PostTarget(other))
    (copy,) = (await load_plan(mia, other)).items
    (posted,) = IMAGE_URL.findall((await course.get_material(mia, copy.record)).content.text)
    assert await read_image(mia, posted) == await read_image(staff, url)

"""A week of the demo's biology course that uses every kind of content."""

from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.images import store_image
from lms_desktop.client.courses.placement import Placement, new_plan_id
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.import_export import read_question_file
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.resources import resource
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.text.markdown import item_url


async def seed_light_week(instructor: Session, course: int, due: int) -> None:
    """Append a week with a picture, a table, a formula, a video and a quiz."""
    page = resource("courses", "light-in-the-sea.md")
    video = Placement()
    picture = await store_image(instructor, course, page.with_suffix(".png").read_bytes())
    text = page.read_text("utf-8").replace("PICTURE", picture).replace("VIDEO", item_url(video.plan_id))
    summary = "Why is the deep sea dark, and why does a **red** fish look black down there?"
    await drafts.publish(instructor, course=course, content=Section("Week 1: Light in the sea", summary))
    await drafts.publish(instructor, course=course, content=Material("How light fades", text=text))
    files = await drafts.validate_files([page.with_suffix(".webm"), page.with_suffix(".vtt")])
    await drafts.publish(
        instructor, course=course, content=Material("Colours under water"), files=files, place=video
    )
    await drafts.publish(instructor, course=course, content=Section("Homework", is_subheading=True))
    bank = ItemBank(instructor, course)
    rows = await read_question_file(page.with_suffix(".gift"), ())
    ids, _result = await bank.add([row.item for row in rows if row.item])
    questions = QuizPlan(tuple(map(FixedQuestion, ids)), QuizSettings(attempts=2))
    await publish_quiz_draft(
        bank,
        new_plan_id(),
        QuizDraft("Light and depth", "Read the page and watch the video first.", due, questions),
    )

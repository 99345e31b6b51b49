"""A class discussion, for a student and for their instructor."""

from lms_desktop.client.courses.course import add_assignment, list_courses
from lms_desktop.client.discussions import moderation, topics
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.assignments import TopicMode
from lms_desktop.views.discussions.panel import DiscussionPanel
from lms_desktop.views.screen.page import Route
from tests.support.courses.discussions import topic_content
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in

OPINION = (
    "Yes. Teenagers fall asleep later than children do, so an early start takes away an hour of sleep every "
    "night. Source: https://example.org/" + "research/" * 14
)


async def _debate(omar: Session, mia: Session, yusuf: Session, course: int) -> int:
    """Return a topic with an approved, an edited, a reported and two held posts."""
    content = topic_content(omar.zone, topic_mode=TopicMode.APPROVE_FIRST)
    topic = (await add_assignment(omar, course=course, content=content)).record_id

    async def approve_all() -> None:
        rows = [post.row for post in (await topics.load_discussion(omar, assignment=topic)).posts]
        await moderation.approve_posts(omar, assignment=topic, rows=rows)

    post = (await topics.write_post(mia, assignment=topic, text="Yes.")).record_id
    await topics.edit_post(mia, assignment=topic, post=post, text=OPINION)
    await approve_all()
    await topics.write_post(
        yusuf, assignment=topic, text="You only say that because you are lazy.", parent=post
    )
    await topics.write_post(omar, assignment=topic, text="What would happen to sports clubs?", parent=post)
    await approve_all()
    await topics.report_post(mia, (await topics.load_discussion(mia, assignment=topic)).posts[1].row)
    await topics.write_post(mia, assignment=topic, text="They could train before school.", parent=post)
    await topics.write_post(yusuf, assignment=topic, text="No. My bus leaves at seven in any case.")
    return topic


async def discussion_screens(camera: Camera, school: DemoSchool) -> None:
    """Capture the posts of a topic and its dialogs."""
    omar, mia, yusuf = [await open_session(school, name) for name in ("omar", "mia", "yusuf")]
    course = next(row for row in await list_courses(omar) if "Algorithms" in row.content.title)
    topic = await _debate(omar, mia, yusuf, course.course)
    title = course.content.title

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "mia")
    await camera.capture_page("discussion-student", window, Route("assignment", topic, title))
    (panel,) = current_page(window).findChildren(DiscussionPanel)
    assert panel.discussion is not None
    own = panel.discussion.posts[0]
    panel.topic_actions.reply(own)
    await camera.capture_open_dialog("discussion-reply", window, "topic_reply")
    panel.topic_actions.edit(own)
    await camera.capture_open_dialog("discussion-edit", window, "topic_edit")
    panel.topic_actions.show_history(own.row)
    await camera.capture_open_dialog("discussion-history", window, "post_history")
    await window.shutdown()

    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    await camera.capture_page("discussion-staff", window, Route("coursework", topic, title))
    await camera.capture_page("discussion-review", window, Route("review_posts", topic, title))
    await window.shutdown()
    for session in (omar, mia, yusuf):
        session.sign_out()

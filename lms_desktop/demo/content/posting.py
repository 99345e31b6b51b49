"""A page that the instructor writes once, and posts to his other course."""

from typing import Final

from lms_desktop.client.courses import drafts
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.demo.content.timeline import Classroom, Timeline
from lms_desktop.school.courses.materials import Material

PAGE: Final = Material(
    "How to credit your sources",
    text="You may use books, websites and each other's ideas. End your work with a line that says:\n\n"
    "- what you read, with its author and title;\n- who helped you, and with which part.\n\n"
    "Put anything that you copy word for word in quotation marks.",
)


def schedule(timeline: Timeline, source: Classroom, target: Classroom) -> None:
    """Schedule publishing the page in both courses before the first week, so that it is in no section."""
    timeline.at(Timeline.start_ms(), _publish_in_both, source, target)


async def _publish_in_both(source: Classroom, target: Classroom) -> None:
    instructor = source.instructor
    sent = await drafts.publish(instructor, course=source.course, content=PAGE)
    await post_to_course(
        instructor, course=source.course, item=sent.record_id, target=PostTarget(target.course)
    )

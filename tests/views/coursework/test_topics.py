"""A discussion as an item of the plan, and as graded work."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import course
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.coursework.posting import duplicate
from lms_desktop.school.courses.assignments import GradingType, TopicMode, list_assignments
from lms_desktop.school.courses.plan_items import ItemKind
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.screen.page import Route
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.coursework.pages import open_coursework, open_new, switch_to, tab_titles


@pytest.fixture
def omar(open_app) -> Actor:
    return open_app("A").sign_in("omar")


def test_a_discussion_is_written_published_edited_and_duplicated(omar: Actor) -> None:
    staff = omar.window.session
    home = omar.run(course.list_courses(staff))[0].course
    editor = open_new(omar, home, "discussion")
    assert tab_titles(omar) == ["Details", "Settings"]
    assert not editor.details.files.isVisible()
    omar.type("coursework.title", "Was Rome right?")
    switch_to(omar, Tab.SETTINGS)
    omar.press("coursework.approve_first")
    assert find_label_problems(omar.window) == []
    omar.press("coursework.ok")
    (row,) = (row for row in omar.run(staff.query(list_assignments, home)) if row.content.is_topic)
    topic = row.content
    assert (topic.topic_mode, topic.grading, topic.due) == (
        TopicMode.APPROVE_FIRST,
        GradingType.UNGRADED,
        NO_DUE_DATE,
    )

    open_coursework(omar, row.assignment).details.grading.setCurrentIndex(GradingType.POINTS)
    assert "Rubric" in tab_titles(omar)
    omar.press("coursework.ok")
    graded = omar.run(course.get_assignment(staff, row.assignment)).content
    assert graded == replace(topic, grading=GradingType.POINTS, points=1000)

    copied = omar.run(duplicate(staff, course=home, item=omar.page.work.plan_id))
    item = omar.run(load_plan(staff, home)).find(copied)
    assert (item.kind, item.draft.content.topic_mode) == (ItemKind.DISCUSSION, TopicMode.APPROVE_FIRST)
    omar.window.shell.navigate(Route("course", home))
    omar.wait_for_text("0 students have posted")

"""Opens the tutor's page as the student Mia."""

import pytest

from lms_desktop.client.tutor import tutor as api
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor
from tests.views.sample_courses import load_course

READY = api.TutorState("host", "LAB-B", "generative", "gpt2", "ready", 0, 4, 4, "")
INDEXING_TIMEOUT_S = 90.0  # Indexing takes about 10 s on an idle machine.


@pytest.fixture
def mia(open_app) -> Actor:
    """Mia's window on the tutor's page of the demo's course."""
    actor: Actor = open_app("B").sign_in("mia")
    page = load_course(actor)
    actor.window.shell.navigate(Route("course", page.row.course))
    actor.settle()
    actor.press("course.ask")
    assert actor.page.objectName() == "page.ask"
    return actor

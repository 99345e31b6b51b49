"""The demo's class during a lesson. Its students have no windows, and use the client directly."""

from collections.abc import Sequence
from itertools import cycle

from lms_desktop.client.attendance.signed_in import report_signed_in
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.demo.content.people import pick_by_performance
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoPerson
from tests.support.courses.lessons import answer_poll

QUESTION = "Binary search in 63 names takes at most how many checks?"
OPTIONS = ("5 checks", "6 checks", "32 checks", "63 checks")
CORRECT = 1
_ANSWERS_BEST_FIRST = (CORRECT, CORRECT, CORRECT, CORRECT, 0, 2, 3, 3)


async def sign_in_class(students: Sequence[DemoPerson], nodes: Sequence[DemoNode]) -> list[Session]:
    """Spread students over the nodes, and let the Lesson page know that they are here."""
    sessions = []
    for person, node in zip(students, cycle(nodes)):
        session = await signin.sign_in(
            node.link, username=person.username, passphrase=person.passphrase, user_data=node.user_data
        )
        await report_signed_in(session, is_signed_in=True)
        sessions.append(session)
    return sessions


async def answer_question(student: Session) -> None:
    """Wait for `QUESTION`, and answer it as well as this student usually does."""
    await answer_poll(student, pick_by_performance(student.person.username, QUESTION, _ANSWERS_BEST_FIRST))

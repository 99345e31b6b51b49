"""Signs a student in to a tutor whose responses the test scripts, and collects its updates."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from lms_desktop.client.connection.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.tutor.tutor import TutorRequest, TutorUpdate
from lms_desktop.protocol import tutor as tutor_protocol
from lms_desktop.trust import tutor_messages
from tests.client.scripted_tutor import DOCUMENT, QUOTE, ScriptedTutor
from tests.e2e.lab import Classroom

TIMEOUT_S = 60.0
SOURCE = tutor_messages.QuotedPassage(DOCUMENT, 2, QUOTE, 512)
RELEVANT = tutor_protocol.RelevanceChecked(tutor_messages.AnswerStatus.ANSWERED, 512, 380, "", SOURCE)
QUOTED = tutor_protocol.SourcesRetrieved((SOURCE,))


@asynccontextmanager
async def scripted_session(
    room: Classroom, timeouts: ClientTimeouts = UNATTENDED
) -> AsyncIterator[tuple[Session, ScriptedTutor]]:
    """Sign the first student in with a scripted tutor, which gives a valid answer by default."""
    machine, username = room.school.nodes[0], room.students[0].person.username
    link = ScriptedTutor(machine.data, timeouts)
    link.script = lambda question: (
        tutor_protocol.QuestionQueued(0, 0),
        RELEVANT,
        QUOTED,
        tutor_protocol.AnswerSigned(link.sign_answer(question)),
    )
    link.start()
    try:
        await link.hello()
        async with asyncio.timeout(TIMEOUT_S):
            yield (
                await signin.sign_in(
                    link, username=username, passphrase=room.passphrase(username), user_data=machine.user_data
                ),
                link,
            )
    finally:
        link.close()


async def collect_updates(request: TutorRequest) -> list[TutorUpdate]:
    return [update async for update in request]

"""The safety check of a message to the tutor.

It runs beside the question and never affects it, so nothing that is stored depends on its result.
"""

import asyncio
import contextlib
from collections.abc import Callable

from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.local import CheckSafety
from lms_desktop.protocol.tutor import SAFETY_TIMEOUT_S
from lms_desktop.school.machines.lifecycle import DEFAULT_SAFETY_MESSAGE
from lms_desktop.text.risk_phrases import contains_risk_phrase
from lms_desktop.trust.tutor_messages import MAX_QUESTION_LENGTH


def get_safety_message(session: Session) -> str:
    """Return the school's safety message, or the default one."""
    return session.safety_message or _(DEFAULT_SAFETY_MESSAGE)


async def check_phrases(text: str, on_detected: Callable[[], None]) -> None:
    """Run the phrase list alone. The text does not leave this process."""
    if await asyncio.to_thread(contains_risk_phrase, text):
        on_detected()


async def check_message(
    session: Session, text: str, on_detected: Callable[[], None], *, attached_text: str = ""
) -> None:
    """Check a message for signs of risk: the phrase list, then the classifier if a tutor is reachable.

    Args:
        text: If it exceeds the question limit, the classifier reads only its start and its end.
        on_detected: Called as soon as either check detects a risk; may be called more than once.
        attached_text: The student's work. It is often fiction, so only the phrase list reads it.
    """
    await check_phrases(f"{text}. {attached_text}", on_detected)
    # Run the classifier even after a match, or network traffic would reveal the result.
    for part in dict.fromkeys((text[-MAX_QUESTION_LENGTH:], text[:MAX_QUESTION_LENGTH])):
        with contextlib.suppress(ClientError):
            if await session.link.call(CheckSafety(part), timeout_s=SAFETY_TIMEOUT_S):
                on_detected()

"""The safety check of a message to the tutor.

It runs beside the question and never affects it, so nothing that is stored depends on its result.
"""

import asyncio
import contextlib
from collections.abc import Callable

from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import CheckSafety
from lms_desktop.protocol.tutor import SAFETY_TIMEOUT_S
from lms_desktop.safety import contains_risk_phrase
from lms_desktop.school.school import CARE
from lms_desktop.translation import _
from lms_desktop.trust.asks import QUESTION_LENGTH


def help_text(session: Session) -> str:
    """Return the school's safety message, or the default one."""
    return session.care or _(CARE)


async def check_phrases(text: str, on_detected: Callable[[], None]) -> None:
    """Run the phrase list alone. The text does not leave this process."""
    if await asyncio.to_thread(contains_risk_phrase, text):
        on_detected()


async def check(session: Session, text: str, on_detected: Callable[[], None], *, shown: str = "") -> None:
    """Run the phrase list, then the classifier if a tutor can be reached.

    Args:
        text: Of a message that is too long to ask, the classifier reads the start and the end.
        on_detected: Called as soon as either detects something; may be called more than once.
        shown: Attached work. It is often fiction, so only the phrase list reads it.
    """
    await check_phrases(f"{text}. {shown}", on_detected)
    # Also after a match: otherwise the network traffic would reveal it.
    for part in dict.fromkeys((text[-QUESTION_LENGTH:], text[:QUESTION_LENGTH])):
        with contextlib.suppress(ClientError):
            if await session.link.call(CheckSafety(part), timeout_s=SAFETY_TIMEOUT_S):
                on_detected()

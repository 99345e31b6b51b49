"""Calls for help: the messages that students send with "Tell an instructor" on the safety message.

A call is an ordinary private thread with a mark inside its encrypted text. Its command, padded size and label
in the outbox are those of any other message, so only the student and her staff can recognise it.
"""

from lms_desktop.client.keys.encryption import QuestionContent
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.messages.unreplied import UnrepliedThreadRow, list_unreplied_threads
from lms_desktop.wire import MAX_ARRAY_ITEMS


class _OrdinaryThreads(set[int]):
    """The IDs of the threads that this session has decrypted and found unmarked. A mark never changes."""


def suggest_call_text(question: str) -> str:
    """Return the text that a call for help starts with, given what the student wrote to the tutor."""
    opening = _("I need help. Please talk to me in private.")
    return f"{opening}\n\n{question}"


async def list_open_calls(session: Session) -> list[UnrepliedThreadRow]:
    """Return the calls for help that await a reply from the signed-in staff member, oldest first."""
    ordinary = session.feature_state(_OrdinaryThreads)
    skipped = tuple(ordinary)[:MAX_ARRAY_ITEMS]
    rows = await session.query(list_unreplied_threads, session.person.number, skipped)
    if not rows:
        return []
    await session.wait_for_keys()
    contents = await session.decryptor.decrypt_all_as_staff(rows, QuestionContent)
    calls = []
    for row, content in zip(rows, contents, strict=True):
        if not isinstance(content, QuestionContent):
            continue  # It is tried again, because the user may be waiting for the course's key.
        if content.is_call_for_help:
            calls.append(row)
        else:
            ordinary.add(row.question)
    return calls

"""Starts a reply to a student from what the tutor would answer. Nothing here is stored or sent."""

from typing import NamedTuple

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.messages.threads import MessageThread
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.chat import state_from_exchange
from lms_desktop.client.tutor.exchanges import AnswerStatus, Exchange
from lms_desktop.client.tutor.tutor import MAX_QUESTION_LENGTH, UnsavedRequest
from lms_desktop.documents.text.markup import message_to_plain_text
from lms_desktop.i18n import _
from lms_desktop.school.tutor.tutor import DocumentKind


class ReplyDraft(NamedTuple):
    """The plain text of a reply and the pages that it cites, for staff to edit."""

    text: str
    pages: tuple[Source, ...]


def latest_student_messages(thread: MessageThread) -> list[str]:
    """Return the text of the student's last two readable messages, or fewer, oldest first."""
    return [post.text for post in thread.posts if not post.is_staff and post.text][-2:]


async def draft_reply(session: Session, thread: MessageThread) -> ReplyDraft:
    """Ask the tutor the student's latest message, as a member of staff.

    If that gets no answer, as "I still don't get it" may not, use the conversation that the student linked.
    The thread must have `latest_student_messages`.

    Raises:
        InvalidInputError: The tutor has no answer.
        ClientError: The tutor is off, busy or unreachable.
    """
    *earlier, latest = (text[:MAX_QUESTION_LENGTH] for text in latest_student_messages(thread))
    summary = thread.summary
    request = UnsavedRequest(session, summary.course, summary.assignment or None, latest, *earlier)
    exchange = await request.result()
    linked = next(filter(None, map(draft_from_exchange, reversed(thread.conversation))), None)
    draft = draft_from_exchange(exchange)
    if linked is not None and (draft is None or exchange.is_weak_match):
        return linked
    if draft is not None:
        return draft
    if exchange.status is AnswerStatus.UNFINISHED:
        raise InvalidInputError(exchange.reason, hint=_("Try again, or write the reply yourself."))
    raise InvalidInputError(
        _("The tutor found no answer in the course materials."), hint=_("Write the reply yourself.")
    )


def draft_from_exchange(exchange: Exchange) -> ReplyDraft | None:
    """Return the tutor's answer as a reply, or None if it has no source that is still published.

    Generated text is used only if the sources support all of it, because an instructor will sign the reply.
    """
    sources = [source for source in exchange.sources if source.title and source.quote]
    if exchange.status is not AnswerStatus.ANSWERED or exchange.has_no_answer or not sources:
        return None
    best = sources[0]
    generated = state_from_exchange(exchange).generated_text
    is_confirmed = not (exchange.unsupported or exchange.is_in_dialogue)
    if generated and is_confirmed and best == exchange.sources[0]:
        text = generated
    elif best.emphasis and best.kind is not DocumentKind.CLASS_ANSWER:
        text = best.quote[slice(*best.emphasis)]
    else:
        text = best.quote
    # The reply may be shared with the class, and one class answer cannot cite another.
    pages = tuple(source for source in sources if source.kind is not DocumentKind.CLASS_ANSWER)
    return ReplyDraft(message_to_plain_text(text), pages)

"""Allowing, sending and answering regrade requests."""

import asyncio
import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.records import LoadedRecord, load_records, save_record
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.local import GetEnvelope
from lms_desktop.school.deadlines import DAY, has_passed
from lms_desktop.school.grading.regrade_requests import (
    MAX_MESSAGE_LENGTH,
    RegradeNoticeRow,
    RegradeReply,
    RegradeRequest,
    RegradeWindowRow,
    RegradeWindowSet,
    get_regrade_window,
    list_regrade_replies,
)
from lms_desktop.school.records import OwnRecordSave
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode

REPLY_NOTICE_TTL_MS: Final = 7 * DAY


@dataclass(frozen=True, slots=True)
class RegradeThread:
    """A request and its replies. There are several only if graders answered at the same time."""

    request: LoadedRecord[RegradeRequest]
    replies: tuple[LoadedRecord[RegradeReply], ...]

    @property
    def title(self) -> str:
        """What the student asked to have reviewed."""
        return self.request.content.title or _("Whole grade")


@dataclass(frozen=True, slots=True)
class Regrades:
    """An assignment's regrade requests that the user can read, and the window in which to make one.

    `window` is None if requests are not allowed.
    """

    window: RegradeWindowRow | None = None
    threads: tuple[RegradeThread, ...] = ()

    def open_threads(self, student: int) -> list[RegradeThread]:
        """Return a student's unanswered requests, oldest first."""
        return [
            thread for thread in self.threads if thread.request.row.student == student and not thread.replies
        ]

    def open_until(self, released_at: int) -> int | None:
        """Return the deadline for contesting a grade released at `released_at`, both in Unix ms.

        The result is None if requests are not allowed or the deadline has passed.
        """
        if self.window is None:
            return None
        until = self.window.deadline(released_at)
        return None if has_passed(until, now_ms()) else until


@dataclass(frozen=True, slots=True)
class RegradeSubject:
    """What a regrade request is about: a rubric criterion, a quiz question, or by default the whole grade."""

    title: str = ""
    criterion: int | None = None
    question: int | None = None

    @property
    def label(self) -> str:
        return self.title or _("Whole grade")


WHOLE_GRADE: Final = RegradeSubject()


def list_subjects(grade: GradeContent, questions: Sequence[RegradeSubject] = ()) -> list[RegradeSubject]:
    """Return what a student can contest. A quiz's questions replace its rubric, which repeats their total."""
    if questions:
        return [WHOLE_GRADE, *questions]
    criteria = grade.rubric.rubric.criteria if grade.rubric else ()
    return [*(RegradeSubject(criterion.title, criterion.id) for criterion in criteria), WHOLE_GRADE]


def describe_deadline(until: int | None, zone: str) -> str:
    """Put the result of `Regrades.open_until` into words."""
    if until is None:
        return _("Regrade requests are closed.")
    return _("Open until {when}.").format(when=format_datetime(until, zone, now_ms()))


async def describe_window(session: Session, *, assignment: int) -> str:
    """Tell staff whether, and for how long, students can request a regrade."""
    windows = await session.query(get_regrade_window, assignment)
    if windows and (days := windows[0].days):
        return ngettext(
            "Students can request a regrade for {n} day.",
            "Students can request a regrade for {n} days.",
            days,
        ).format(n=days)
    if not windows or has_passed(windows[0].until, now_ms()):
        return _("Regrade requests are closed.")
    when = format_datetime(windows[0].until, session.zone, now_ms())
    return _("Students can request a regrade until {when}.").format(when=when)


async def load_regrades(session: Session, *, course: int, assignment: int) -> Regrades:
    """Load an assignment's regrade window and requests."""
    windows, requests = await asyncio.gather(
        session.query(get_regrade_window, assignment),
        load_records(session, RegradeRequest, course=course, assignment=assignment, skip_locked=True),
    )
    replies: dict[tuple[int, int], list[LoadedRecord[RegradeReply]]] = {}
    if requests:
        for reply in await load_records(
            session, RegradeReply, course=course, assignment=assignment, history=True, skip_locked=True
        ):
            replies.setdefault((reply.row.student, reply.row.slot), []).append(reply)
    threads = (
        RegradeThread(request, tuple(replies.get((request.row.student, request.row.slot), ())))
        for request in requests
    )
    return Regrades(windows[0] if windows else None, tuple(threads))


async def allow_regrade_requests(
    session: Session, *, assignment: int, until: int | None, days: int = 0
) -> WriteResult:
    """Allow regrade requests until a time (Unix ms), or for some `days` after each grade's release.

    If neither is given, requests are turned off.

    Raises:
        InvalidInputError: The time has passed.
    """
    if until is not None and has_passed(until, await session.now_ms()):
        raise InvalidInputError(_("This deadline has passed."), hint=_("Choose a later date."))
    return await session.send(RegradeWindowSet(assignment, until, days), label=_("Regrade requests"))


async def request_regrade(
    session: Session,
    *,
    course: int,
    assignment: int,
    text: str,
    subject: RegradeSubject = WHOLE_GRADE,
    command_id: CommandRef | None = None,
) -> WriteResult:
    """Ask for a review of the user's released grade, or of a part of it.

    Args:
        command_id: See `Session.send`.

    Raises:
        InvalidInputError: The text is empty or too long, or the same request is still unanswered.
        CommandRejectedError: Requests are not allowed, or the deadline has passed.
    """
    request = RegradeRequest(subject.criterion, subject.title, clean_message(text), question=subject.question)
    student = session.person.number
    regrades = await load_regrades(session, course=course, assignment=assignment)
    for thread in regrades.open_threads(student):
        earlier = thread.request.content
        if (earlier.criterion, earlier.question) == (subject.criterion, subject.question):
            raise InvalidInputError(
                _("You have already requested this regrade."), hint=_("Wait for the reply.")
            )
    # Below 2**32, so that it is never mistaken for a record ID.
    slot = secrets.randbits(32)
    return await save_record(
        session,
        request,
        course=course,
        assignment=assignment,
        student=student,
        slot=slot,
        command_id=command_id,
    )


async def list_recent_replies(session: Session) -> list[RegradeNoticeRow]:
    """Return the replies that the student has received within `REPLY_NOTICE_TTL_MS`."""
    return await session.query(list_regrade_replies, session.person.number, now_ms() - REPLY_NOTICE_TTL_MS)


async def count_waiting_requests(session: Session, *, assignment: int) -> int:
    """Return how many of the user's requests are still in the outbox, as they are without a quorum."""
    items = [item for item in await session.pending() if item.kind == OwnRecordSave.KIND]
    waiting = [item for item in items if not item.state.is_settled]
    envelopes = await asyncio.gather(*(session.link.call(GetEnvelope(*item.key)) for item in waiting))
    saves = (decode(OwnRecordSave, Envelope.parse(raw).body) for raw in envelopes if raw)
    return sum(save.type == RegradeRequest.TYPE and save.assignment == assignment for save in saves)


async def reply_to_request(session: Session, thread: RegradeThread, text: str) -> WriteResult:
    """Answer a request, even after the deadline. This does not change the grade.

    Raises:
        InvalidInputError: The text is empty or too long.
    """
    row = thread.request.row
    reply = RegradeReply(clean_message(text))
    return await save_record(
        session, reply, course=row.course, assignment=row.assignment, student=row.student, slot=row.slot
    )


def clean_message(text: str) -> str:
    """Strip a request or reply. Raises `InvalidInputError` if it is empty or too long."""
    if not text.strip():
        raise InvalidInputError(_("Enter some text first."))
    if len(text) > MAX_MESSAGE_LENGTH:
        message = _("The message is longer than {limit} characters.").format(limit=MAX_MESSAGE_LENGTH)
        raise InvalidInputError(message, hint=_("Shorten it and try again."))
    return text.strip()

"""Allowing, sending and answering regrade requests."""

import secrets
from dataclasses import dataclass

from lms_desktop.assessment.rubrics import Criterion
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.records import LoadedRecord, load_records, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import has_passed
from lms_desktop.school.grading.regrade_requests import (
    MAX_MESSAGE_LENGTH,
    RegradeReply,
    RegradeRequest,
    RegradeWindowSet,
    get_regrade_window,
)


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
    """An assignment's deadline for requests (Unix ms, None if not allowed), and those the user can read."""

    until: int | None = None
    threads: tuple[RegradeThread, ...] = ()

    def open_threads(self, student: int) -> list[RegradeThread]:
        """Return a student's unanswered requests, oldest first."""
        return [
            thread for thread in self.threads if thread.request.row.student == student and not thread.replies
        ]


async def load_regrades(session: Session, *, course: int, assignment: int) -> Regrades:
    """Load an assignment's regrade deadline and requests."""
    windows = await session.query(get_regrade_window, assignment)
    requests = await load_records(
        session, RegradeRequest, course=course, assignment=assignment, skip_locked=True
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
    return Regrades(windows[0].until if windows else None, tuple(threads))


async def allow_regrade_requests(session: Session, *, assignment: int, until: int | None) -> WriteResult:
    """Accept requests until a time (Unix ms), or stop accepting them if it is None.

    Raises:
        InvalidInputError: The time has passed.
    """
    if until is not None and has_passed(until, await session.now_ms()):
        raise InvalidInputError(_("This deadline has passed."), hint=_("Choose a later date."))
    return await session.send(RegradeWindowSet(assignment, until), label=_("Regrade requests"))


async def request_regrade(
    session: Session, *, course: int, assignment: int, criterion: Criterion | None, text: str
) -> WriteResult:
    """Ask for a review of one criterion of the user's released grade, or of the whole grade.

    Raises:
        InvalidInputError: The text is empty or too long, or the same request is still unanswered.
        CommandRejectedError: Requests are not allowed, or the deadline has passed.
    """
    subject = (None, "") if criterion is None else (criterion.id, criterion.title)
    request = RegradeRequest(subject[0], subject[1], clean_message(text))
    student = session.person.number
    regrades = await load_regrades(session, course=course, assignment=assignment)
    if any(
        thread.request.content.criterion == request.criterion for thread in regrades.open_threads(student)
    ):
        raise InvalidInputError(_("You have already requested this regrade."), hint=_("Wait for the reply."))
    # Below 2**32, so that it is never mistaken for a record ID.
    slot = secrets.randbits(32)
    return await save_record(
        session, request, course=course, assignment=assignment, student=student, slot=slot
    )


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

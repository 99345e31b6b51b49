"""Listing, decrypting and exporting tutor conversations."""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from msgspec import structs

from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.listed_work import load_listed_assignments
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError, NodeRequestError
from lms_desktop.client.files import printouts
from lms_desktop.client.keys.encryption import ExchangeContent
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.answer_labels import RECORDS_HEADING
from lms_desktop.client.tutor.exchanges import (
    WITHHELD_MESSAGE,
    Exchange,
    ExchangeHeader,
    ExchangeVerifier,
    attach_record_answers,
    tabulate_lines,
)
from lms_desktop.documents.text.markup import message_to_plain_text
from lms_desktop.i18n import _
from lms_desktop.locales import printout_language
from lms_desktop.protocol.local import GetCommand, GetEnvelope
from lms_desktop.protocol.tutor import QUESTION_REASONS
from lms_desktop.school import deadlines
from lms_desktop.school.queries import QueryFunction
from lms_desktop.school.schema import ERASED_CIPHERTEXT
from lms_desktop.school.tutor import tutor as school_tutor
from lms_desktop.school.tutor.tutor import ExchangeRow, TutorExchange, list_conversation_exchanges
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.tutor_messages import AnswerStatus
from lms_desktop.wire import decode

CONCURRENT_DOWNLOADS = 4
MAX_LISTED_EXCHANGES = 500
"""A course's conversation list covers only this many of the most recent exchanges."""


@dataclass(frozen=True, slots=True)
class Conversation:
    """A non-empty sequence of exchanges with the tutor, oldest first."""

    exchanges: tuple[Exchange, ...]
    course_title: str = ""
    assignment_title: str = ""

    @property
    def first_exchange(self) -> Exchange:
        """The opening exchange. All others share its conversation ID, author, course and assignment."""
        return self.exchanges[0]

    @property
    def first_question(self) -> str:
        """The opening question, or the error message if it cannot be read."""
        return self.first_exchange.question or self.first_exchange.error

    @property
    def declined_count(self) -> int:
        """The number of questions that the tutor declined."""
        return sum(exchange.status is AnswerStatus.DECLINED for exchange in self.exchanges)

    @property
    def last_asked_ms(self) -> int:
        """The Unix time of the latest question, in milliseconds."""
        return self.exchanges[-1].asked_ms


async def list_own_conversations(
    session: Session, *, course: int, assignment: int | None = None
) -> tuple[Conversation, ...]:
    """Return the user's conversations in a course or assignment, newest first, including unsynced ones."""
    rows = await _query_recent(session, school_tutor.list_author_exchanges, session.person.number, course)
    rows = [*await list_pending_exchanges(session, course=course), *rows]
    if assignment is not None:
        rows = [row for row in rows if row.assignment == assignment]
    return await _group_by_conversation(session, course, await decrypt_own_exchanges(session, rows))


async def list_course_conversations(session: Session, *, course: int) -> tuple[Conversation, ...]:
    """Return the student and staff conversations of a course, newest first. Staff only."""
    return await _group_by_conversation(session, course, await list_course_exchanges(session, course=course))


async def list_course_exchanges(session: Session, *, course: int) -> tuple[Exchange, ...]:
    """Return up to `MAX_LISTED_EXCHANGES` exchanges of a course, newest first.

    Raises:
        InvalidInputError: The user does not teach the course.
    """
    row = await get_course(session, course)
    if not row.teaches:
        raise InvalidInputError(
            _("Only course staff can view other people's conversations."), location=row.content.title
        )
    return await decrypt_exchanges_as_staff(
        session,
        await _query_recent(session, school_tutor.list_course_exchanges, course, session.person.number),
    )


async def load_conversation(session: Session, *, conversation: bytes) -> Conversation:
    """Load, decrypt and verify a conversation by its ID.

    Raises:
        InvalidInputError: It has not synced yet, or the user is neither its author nor course staff.
    """
    rows = await session.query(list_conversation_exchanges, conversation)
    rows += [
        row for row in reversed(await list_pending_exchanges(session)) if row.conversation == conversation
    ]
    if not rows:
        raise InvalidInputError(
            _("This conversation has not synced to this computer yet."), hint=_("Try again in a moment.")
        )
    first = rows[0]
    own = first.author == session.person.number
    course = await get_course(session, first.course)
    if not (own or course.teaches):
        raise InvalidInputError(_("Only its author and course staff can view this conversation."))
    exchanges = await (decrypt_own_exchanges if own else decrypt_exchanges_as_staff)(session, rows)
    titles = await load_assignment_titles(session, first.course)
    return Conversation(
        await attach_record_answers(session, exchanges),
        course.content.title,
        titles.get(first.assignment, ""),
    )


async def export_conversation(session: Session, *, conversation: bytes, destination: Path) -> Path:
    """Save a conversation's transcript and return the path written.

    Args:
        destination: A .txt suffix selects plain text; anything else selects PDF.

    Raises:
        InvalidInputError: The conversation is not available to the user.
        FileWriteError: The file could not be written.
    """
    data = await _render_conversation(session, conversation, as_text=destination.suffix.casefold() == ".txt")
    return await asyncio.to_thread(printouts.write_file, destination, data)


async def render_conversation_pdf(session: Session, *, conversation: bytes) -> bytes:
    """Render a conversation as a PDF for printing. Fails as `load_conversation` does."""
    return await _render_conversation(session, conversation, as_text=False)


async def _render_conversation(session: Session, conversation: bytes, *, as_text: bool) -> bytes:
    loaded = await load_conversation(session, conversation=conversation)
    course = await get_course(session, loaded.first_exchange.course)
    with printout_language(course.locale, session.school_locale):
        transcript = _build_transcript(session, loaded)
        if as_text:
            return printouts.render_transcript_text(transcript)
        return await printouts.render_transcript_pdf(transcript)


def _build_transcript(session: Session, loaded: Conversation) -> printouts.Transcript:
    subject = loaded.course_title + (f": {loaded.assignment_title}" if loaded.assignment_title else "")
    return printouts.Transcript(
        _("Conversation with the tutor"),
        ((_("School"), session.school), (_("Course"), subject), (_("Asked by"), loaded.first_exchange.name)),
        tuple(to_transcript_entries(loaded.exchanges, session.zone)),
    )


def to_transcript_entries(exchanges: Iterable[Exchange], zone: str) -> list[printouts.TranscriptEntry]:
    """Convert exchanges to transcript entries, with times in the IANA time zone `zone`."""
    entries = []
    for exchange in exchanges:
        when = deadlines.format_time_with_zone(exchange.asked_ms, zone)
        question = exchange.error or "\n\n".join(filter(None, (exchange.question, exchange.attached_text)))
        entries.append(printouts.TranscriptEntry(f"{exchange.name}, {when}", question))
        if not exchange.error:
            entries.append(_answer_entry(exchange, zone))
    return entries


def to_transcript_quotes(sources: Sequence[Source]) -> tuple[tuple[str, str], ...]:
    """Return a (quotation, location) pair for each citation."""
    return tuple((message_to_plain_text(source.quote), source.location) for source in sources)


async def load_assignment_titles(session: Session, course: int) -> dict[int, str]:
    """Return a course's assignment titles, keyed by assignment ID."""
    rows = await load_listed_assignments(session, course)
    return {row.assignment: row.content.title for row in rows}


async def decrypt_own_exchanges(session: Session, rows: Sequence[ExchangeRow]) -> tuple[Exchange, ...]:
    """Decrypt and verify the user's own exchanges. Failures are reported in `Exchange.error`."""
    rows = await _download_ciphertexts(session, rows)
    decrypted = await asyncio.to_thread(session.decryptor.decrypt_all_as_student, rows, ExchangeContent)
    return await _verify_exchanges(session, rows, decrypted)


async def decrypt_exchanges_as_staff(session: Session, rows: Sequence[ExchangeRow]) -> tuple[Exchange, ...]:
    """Decrypt and verify exchanges with the staff keys. Failures are reported in `Exchange.error`."""
    rows = await _download_ciphertexts(session, rows)
    return await _verify_exchanges(
        session, rows, await session.decryptor.decrypt_all_as_staff(rows, ExchangeContent)
    )


async def _download_ciphertexts(session: Session, rows: Sequence[ExchangeRow]) -> list[ExchangeRow]:
    """Fill in the ciphertexts from the log. On an offline guest, those before its snapshot stay empty."""
    complete = list(rows)
    is_offline = False

    async def download(offset: int) -> None:
        nonlocal is_offline
        if is_offline:  # The remaining entries are older, and would each wait for a timeout.
            return
        try:
            raw = await session.link.call(
                GetCommand(rows[offset].position), timeout_s=session.link.timeouts.download_s
            )
        except NodeRequestError:
            is_offline = True
            return
        ciphertext = (
            decode(TutorExchange, Envelope.parse(raw).body).content.ciphertext if raw else ERASED_CIPHERTEXT
        )
        complete[offset] = structs.replace(rows[offset], ciphertext=ciphertext)

    omitted = [offset for offset, row in enumerate(rows) if not row.ciphertext]
    omitted.sort(key=lambda offset: rows[offset].position, reverse=True)
    await run_concurrently(omitted, download, limit=CONCURRENT_DOWNLOADS)
    return complete


async def list_pending_exchanges(session: Session, *, course: int | None = None) -> list[ExchangeRow]:
    """Return the user's uncommitted exchanges from the outbox, newest first."""
    rows = []
    for item in reversed(await session.pending()):
        if item.kind != TutorExchange.KIND or item.index is not None:
            continue
        raw = await session.link.call(GetEnvelope(*item.key))
        if raw:
            command = decode(TutorExchange, Envelope.parse(raw).body)
            if course in (None, command.course):
                rows.append(_pending_row(session, item.key, command))
    return rows


def _pending_row(session: Session, key: tuple[int, bytes, int], command: TutorExchange) -> ExchangeRow:
    student = command.content.student
    return ExchangeRow(
        command.course,
        command.assignment or 0,
        *key,
        command.asked_at,
        command.content.ciphertext,
        command.content.commitment,
        command.content.staff.key,
        command.content.staff.ciphertext,
        None if student is None else student.key,
        None if student is None else student.ciphertext,
        command.content.group,
        is_erased=False,
        earlier_student_keys=None,
        exchange=0,
        name=session.person.name,
        conversation=command.conversation,
        asked_at=command.asked_at,
        machine=command.machine,
        status=AnswerStatus(command.status),
        position=0,
    )


async def _verify_exchanges(
    session: Session, rows: Sequence[ExchangeRow], decrypted: Sequence[ExchangeContent | CannotDecryptError]
) -> tuple[Exchange, ...]:
    verifier = await ExchangeVerifier.load(
        session, (row.course for row in rows), (row.author for row in rows), (row.machine for row in rows)
    )
    offline = CannotDecryptError(
        _("This conversation could not be downloaded. Check the network connection.")
    )
    decrypted = [content if row.ciphertext else offline for row, content in zip(rows, decrypted, strict=True)]
    headers = [
        ExchangeHeader(
            row.conversation,
            row.course,
            row.assignment or None,
            row.author,
            row.name,
            row.asked_at,
            row.machine,
            row.status,
        )
        for row in rows
    ]
    return await asyncio.to_thread(lambda: tuple(map(verifier.verify_exchange, headers, decrypted)))


async def _query_recent(
    session: Session, query: QueryFunction[[int, int, int], ExchangeRow], first_id: int, second_id: int
) -> list[ExchangeRow]:
    """Page through a query, newest first, for up to `MAX_LISTED_EXCHANGES` rows."""
    rows: list[ExchangeRow] = []
    before = 0
    while len(rows) < MAX_LISTED_EXCHANGES:
        page = await session.query(query, first_id, second_id, before)
        if not page:
            break
        rows += page
        before = page[-1].position
    return rows[:MAX_LISTED_EXCHANGES]


async def _group_by_conversation(
    session: Session, course: int, exchanges: Sequence[Exchange]
) -> tuple[Conversation, ...]:
    """Group exchanges, given newest first, into conversations."""
    titles = await load_assignment_titles(session, course)
    by_conversation: dict[bytes, list[Exchange]] = {}
    for exchange in exchanges:
        by_conversation.setdefault(exchange.conversation, []).append(exchange)
    return tuple(
        Conversation(tuple(reversed(group)), assignment_title=titles.get(group[0].assignment or 0, ""))
        for group in by_conversation.values()
    )


def format_generated_text(exchange: Exchange) -> str:
    """Return the language model's answer as plain text, or a note if it is withheld."""
    if exchange.is_extractive or exchange.has_no_answer:
        return ""
    return _(WITHHELD_MESSAGE) if exchange.is_withheld else message_to_plain_text(exchange.text)


def _answer_entry(exchange: Exchange, zone: str) -> printouts.TranscriptEntry:
    if exchange.records is not None:
        at = exchange.records.as_of_ms
        note = _("As of {when}").format(when=deadlines.format_time_with_zone(at, zone)) if at else ""
        text = "\n".join(exchange.records.lines)
        quotes = to_transcript_quotes(exchange.sources)
        return printouts.TranscriptEntry(_(RECORDS_HEADING), text, quotes, note)
    text = message_to_plain_text(exchange.text) if exchange.is_extractive else format_generated_text(exchange)
    text = text or exchange.reason
    if exchange.is_extractive and exchange.sources:
        is_search_result = exchange.reason_code in QUESTION_REASONS
        text = _("Closest passages in the course:") if is_search_result else _("From the course materials:")
    if exchange.status is AnswerStatus.ANSWERED and exchange.text and exchange.reason:
        text = f"{exchange.reason}\n{text}"
    if exchange.checked_lines:
        text = f"{message_to_plain_text(tabulate_lines(exchange.checked_lines))}\n\n{text}"
    notes = []
    if exchange.status is AnswerStatus.UNFINISHED:
        notes.append(_("Incomplete: {reason}").format(reason=exchange.reason))
    if exchange.answered_by:
        notes.append(_("Signed by computer {answered_by}.").format(answered_by=exchange.answered_by))
    return printouts.TranscriptEntry(
        _("Tutor"), text, to_transcript_quotes(exchange.sources), " ".join(notes)
    )

"""Checks a report card's file, or the number on a paper copy, against the school's record. Needs no keys."""

import hashlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import Any, Final

from lms_desktop.client.encryption import encryption_context
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.link import reads_committed
from lms_desktop.client.records import decrypt_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.courses import get_course
from lms_desktop.school.gradebook.terms import list_terms
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.people.people import get_person_keys, list_signing_keys
from lms_desktop.school.records import RecordRow, list_records
from lms_desktop.school.report_cards.cards import (
    CODE_DIGITS,
    CardSeal,
    ReportCard,
    find_seal,
    list_seals,
)
from lms_desktop.text.folding import fold_digits
from lms_desktop.trust.grade_reports import GradeReport
from lms_desktop.trust.item_encryption import decrypt_item
from lms_desktop.wire import InvalidDataError, decode

MAX_FILE_BYTES: Final = 20_000_000

RunQuery = Callable[..., Awaitable[list[Any]]]
"""`Session.query`, or the same for a ledger that is read without signing in."""


class CardVerdict(Enum):
    """The result of a check."""

    GENUINE = auto()
    REPLACED = auto()
    ALTERED = auto()
    UNKNOWN = auto()
    UNSIGNED = auto()


_VERDICTS: Final = {
    CardVerdict.GENUINE: N_("This report card is genuine."),
    CardVerdict.REPLACED: N_("This report card is genuine, but a later card has replaced it."),
    CardVerdict.ALTERED: N_("This file was changed after it was signed. Do not rely on it."),
    CardVerdict.UNKNOWN: N_(
        "The school has no report card with this number. It is forged or was withdrawn, or this computer has "
        "not synced yet."
    ),
    CardVerdict.UNSIGNED: N_(
        "This is not a signed report card, or another program has saved it again. Do not rely on it. If it "
        "shows a card number, check that instead."
    ),
}


@dataclass(frozen=True, slots=True)
class CardCheck:
    """The result of checking a report card, with the school's details of the card if it knows the number."""

    verdict: CardVerdict
    seal: RecordRow | None = None
    student: str = ""
    group: str = ""
    term: int = 0
    term_name: str = ""
    signed: int = 0

    @property
    def message(self) -> str:
        """The verdict in words, for a user who checked a PDF file."""
        return _(_VERDICTS[self.verdict])

    @property
    def paper_message(self) -> str:
        """The verdict in words, for a user who typed the number from a paper card.

        A valid number does not prove that the rest of the paper is unaltered, so the wording is weaker.
        """
        if self.verdict is CardVerdict.GENUINE:
            return _("The school issued a card with this number. Compare the paper with these details.")
        if self.verdict is CardVerdict.REPLACED:
            return _("The school issued a card with this number, but a later card has replaced it.")
        return self.message


def open_seal(row: RecordRow) -> CardSeal | None:
    """Decode a seal, the public record of a signed card's hash. Return None if it is malformed."""
    try:
        context = encryption_context(row, CardSeal.TYPE)
        return decode(CardSeal, decrypt_item(row.student_wrapped_key or b"", row.ciphertext, context))
    except (InvalidDataError, ValueError):
        return None


def _signing_time(row: RecordRow, seal: CardSeal) -> int:
    """Return when a card counts as signed (Unix ms): the time in its seal, but not after the commit.

    Without this limit, a card that was dated in the future could not be replaced by a newer card.
    """
    return min(seal.signed, row.timestamp)


async def find_current_seal(query: RunQuery, student: int, term: int) -> RecordRow | None:
    """Return the seal of the card that any tutor group signed last for a student and term."""
    seals = [(row, open_seal(row)) for row in await query(list_seals, student)]
    times = {row.item: _signing_time(row, seal) for row, seal in seals if seal and seal.term == term}
    rows: list[RecordRow] = [row for row, _seal in seals if row.item in times]
    return max(rows, key=lambda row: (times[row.item], row.position), default=None)


def parse_code(text: str) -> int:
    """Read a card number. Raises `InvalidInputError` unless it has the right number of digits."""
    digits = "".join(fold_digits(text).replace("-", " ").split())
    if len(digits) != CODE_DIGITS or not digits.isdecimal():
        raise InvalidInputError(
            _("A card number has {n} digits.").format(n=CODE_DIGITS),
            hint=_("It is at the bottom of each page."),
        )
    return int(digits)


@reads_committed
async def check_code(query: RunQuery, code: int) -> CardCheck:
    """Look up a card by its code."""
    rows = await query(find_seal, code)
    seal = open_seal(rows[0]) if rows else None
    if seal is None:
        return CardCheck(CardVerdict.UNKNOWN)
    row = rows[0]
    (student,) = await query(get_person_keys, row.student)
    (course,) = await query(get_course, row.course, row.author)
    term_name = next((term.full_name for term in await query(list_terms) if term.id == seal.term), "")
    current = await find_current_seal(query, row.student, seal.term)
    verdict = CardVerdict.GENUINE if current and current.slot == code else CardVerdict.REPLACED
    signed = _signing_time(row, seal)
    return CardCheck(verdict, row, student.name, course.content.title, seal.term, term_name, signed)


@reads_committed
async def check_file(query: RunQuery, data: bytes) -> CardCheck:
    """Check every byte of a PDF, without parsing it.

    The seal shows that its signer was a tutor at the time, so a card stays genuine after they have left or
    have new keys, and their old key cannot sign another.
    """
    try:
        report = GradeReport.extract(data)
    except InvalidDataError:
        return CardCheck(CardVerdict.UNSIGNED)
    if not report.covers(data):
        return CardCheck(CardVerdict.ALTERED)
    if not report.code:
        return CardCheck(CardVerdict.UNSIGNED)
    check = await check_code(query, report.code)
    if check.seal is None:
        return check
    seal = open_seal(check.seal)
    (school,) = await query(get_school)
    keys = await query(list_signing_keys, check.seal.author)
    is_signed = any(report.verify(school.cluster_id, key.public) for key in keys)
    is_sealed = seal is not None and seal.sha256 == hashlib.sha256(data).digest()
    return check if is_signed and is_sealed else CardCheck(CardVerdict.ALTERED)


def read_card_file(path: Path) -> bytes:
    """Read a file for `check_file`. Blocks, and raises `InvalidFileError` if it cannot be read."""
    try:
        with path.open("rb") as file:
            return file.read(MAX_FILE_BYTES)
    except OSError as error:
        raise InvalidFileError(
            _("This file could not be read."), location=path.name, hint=_("Choose it again.")
        ) from error


async def load_checked_card(session: Session, check: CardCheck) -> ReportCard | None:
    """Return the contents of a checked card, or None if they are no longer stored or cannot be read.

    Only the card's student and the instructors of its tutor group can read them.
    """
    if (seal := check.seal) is None:
        return None
    address = (seal.course, 0, seal.student, check.term)
    rows = await session.query(list_records, ReportCard.TYPE, session.person.number, *address, history=True)
    cards = await decrypt_records(session, rows, ReportCard)
    return next((card for card in cards if isinstance(card, ReportCard) and card.code == seal.slot), None)

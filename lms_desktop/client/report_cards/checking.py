"""Checks a report card's file, or the number on a paper copy, against the school's record. Needs no keys."""

import hashlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import Any, Final

from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.records import decrypt_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.courses import get_course
from lms_desktop.school.gradebook.terms import list_terms
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.people.people import get_person_keys, list_signing_keys
from lms_desktop.school.records import list_records
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.seals import (
    CODE_DIGITS,
    SealRow,
    WithdrawalReason,
    find_seal,
    list_current_seals,
)
from lms_desktop.text.folding import fold_digits
from lms_desktop.trust.grade_reports import GradeReport
from lms_desktop.wire import InvalidDataError

MAX_FILE_BYTES: Final = 20_000_000

RunQuery = Callable[..., Awaitable[list[Any]]]
"""`Session.query`, or the same for a ledger that is read without signing in."""


class CardVerdict(Enum):
    """The result of a check."""

    GENUINE = auto()
    REPLACED = auto()
    WITHDRAWN = auto()
    ALTERED = auto()
    UNKNOWN = auto()
    UNSIGNED = auto()


_VERDICTS: Final = {
    CardVerdict.GENUINE: N_("This report card is genuine."),
    CardVerdict.REPLACED: N_("This report card is genuine, but a later card has replaced it."),
    CardVerdict.WITHDRAWN: N_("The school has withdrawn this report card. Do not rely on it."),
    CardVerdict.ALTERED: N_("This file was changed after it was signed. Do not rely on it."),
    CardVerdict.UNKNOWN: N_(
        "The school has no report card with this number. It is forged or was erased, or this computer has "
        "not synced yet."
    ),
    CardVerdict.UNSIGNED: N_(
        "This is not a signed report card, or another program has saved it again. Do not rely on it. If it "
        "shows a card number, check that instead."
    ),
}
WITHDRAWAL_REASONS: Final = {
    WithdrawalReason.MISTAKE: N_("It has a mistake."),
    WithdrawalReason.NEW_SETTINGS: N_("The card settings have changed."),
    WithdrawalReason.UNAUTHORISED: N_("It was signed without permission."),
}


@dataclass(frozen=True, slots=True)
class CardCheck:
    """The result of checking a report card, with the school's details of the card if it knows the number."""

    verdict: CardVerdict
    seal: SealRow | None = None
    student: str = ""
    group: str = ""
    term: int = 0
    term_name: str = ""
    signed: int = 0

    @property
    def message(self) -> str:
        """The verdict in words, for a user who checked a PDF file."""
        verdict = _(_VERDICTS[self.verdict])
        if self.seal and self.seal.withdrawal:
            return " ".join((verdict, _(WITHDRAWAL_REASONS[self.seal.withdrawal])))
        return verdict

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


async def find_current_seal(query: RunQuery, student: int, term: int) -> SealRow | None:
    """Return the seal of a student's current card for a term, from any tutor group."""
    return next((seal for seal in await query(list_current_seals, student) if seal.term == term), None)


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
    if not rows:
        return CardCheck(CardVerdict.UNKNOWN)
    (seal,) = rows
    (student,) = await query(get_person_keys, seal.student)
    (course,) = await query(get_course, seal.course, seal.author)
    term_name = next((term.full_name for term in await query(list_terms) if term.id == seal.term), "")
    if seal.withdrawal:
        verdict = CardVerdict.WITHDRAWN
    elif seal == await find_current_seal(query, seal.student, seal.term):
        verdict = CardVerdict.GENUINE
    else:
        verdict = CardVerdict.REPLACED
    return CardCheck(verdict, seal, student.name, course.content.title, seal.term, term_name, seal.signed)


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
    (school,) = await query(get_school)
    keys = await query(list_signing_keys, check.seal.author)
    is_signed = any(report.verify(school.cluster_id, key.public) for key in keys)
    is_sealed = check.seal.sha256 == hashlib.sha256(data).digest()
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
    """Return the contents of a checked card, or None if they were withdrawn or cannot be read.

    Only the card's student and the instructors of its tutor group can read them.
    """
    if (seal := check.seal) is None:
        return None
    address = (seal.course, 0, seal.student, check.term)
    rows = await session.query(list_records, ReportCard.TYPE, session.person.number, *address, history=True)
    cards = await decrypt_records(session, [row for row in rows if row.item == seal.item], ReportCard)
    return next((card for card in cards if isinstance(card, ReportCard) and card.code == seal.code), None)

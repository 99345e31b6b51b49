"""Work that the school lost by a restart: claimed by its receipt, and handed in again with its first time."""

import asyncio
import contextlib
from pathlib import Path

from lms_desktop.client.errors import BadFile, DocumentFailed, Refused, unreadable
from lms_desktop.client.files import documents
from lms_desktop.client.session import Sent, Session
from lms_desktop.school.deadlines import clock_text
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.receipts import ClaimRow, ReceiptClaim, claim_of
from lms_desktop.school.school import EpochRow
from lms_desktop.translation import _
from lms_desktop.trust.receipts import FileReceipt, WorkFile, file_commitment
from lms_desktop.trust.wire import Hash, Record, WireError, encode

_CLAIM = "claim-"
MAX_FILE = 32 << 20


class FileNonce(Record):
    """What proves the files whose loss was claimed."""

    nonce: Hash
    commitment: Hash


async def was_restarted(session: Session) -> bool:
    """Whether the school ever lost a part of its ledger: without that there is nothing to claim."""
    return len(await session.query(EpochRow, "epochs")) > 1


async def my_claims(session: Session, *, assignment: int) -> list[ClaimRow]:
    """The signed-in student's claims for an assignment."""
    return await session.query(ClaimRow, "student_claims", assignment, session.person.number)


async def claims(session: Session, *, assignment: int) -> list[ClaimRow]:
    """Every claim for an assignment, for its staff."""
    return await session.query(ClaimRow, "claims", assignment)


async def claim(session: Session, *, assignment: int, path: Path) -> Sent:
    """Claim lost work of an assignment by its saved receipt. Raises BadFile, Refused."""
    raw = await asyncio.to_thread(_read, path)
    try:
        command = read_claim(raw)
    except WireError as error:
        raise _no_receipt(path) from error
    if command.assignment != assignment:
        raise BadFile(_("This receipt is of other work."), where=path.name)
    try:
        return await claim_by(session, raw)
    except Refused as error:
        if error.code != Outcome.ALREADY_EXISTS:
            raise
        raise Refused(
            error.code,
            _("This work is claimed already."),
            where=path.name,
            next_step=_("Hand the same file in again: its first time counts."),
        ) from error


def read_claim(raw: bytes) -> ReceiptClaim:
    """The claim of a receipt as its student keeps it. Raises WireError."""
    return claim_of(FileReceipt.parse(raw).receipt)


async def claim_by(session: Session, raw: bytes) -> Sent:
    """Claim the work of a receipt. Raises WireError, Refused."""
    await keep_proof(session, raw)
    return await session.send(read_claim(raw), label=_("Claim of lost work"))


async def keep_proof(session: Session, raw: bytes) -> None:
    """Remember what proves the files of a receipt, so that the same files, handed in again, are known as
    those. Raises WireError."""
    receipt, command = FileReceipt.parse(raw), read_claim(raw)
    if command.student == session.person.number:
        proof = FileNonce(receipt.nonce, command.file_commitment)
        await asyncio.to_thread(session.drafts.keep, _CLAIM + encode(proof).hex(), proof)


async def nonce_of(session: Session, files: tuple[WorkFile, ...]) -> bytes | None:
    """The nonce under which these files were handed in once and lost; None for any others, and where this
    computer does not give it: nothing that it keeps may stop a hand-in."""
    with contextlib.suppress(DocumentFailed):
        # Each proof is tried, because a long file list may have been lost together with its blob.
        for name in await asyncio.to_thread(lambda: list(session.drafts.names(_CLAIM))):
            proof = await asyncio.to_thread(session.drafts.load, name, FileNonce)
            if proof is not None and file_commitment(proof.nonce, files) == proof.commitment:
                return proof.nonce
    return None


def _read(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            data = file.read(MAX_FILE)
    except OSError as error:
        raise unreadable(path.name, error) from error
    found = documents.receipt_in(data)
    if found is None:
        raise _no_receipt(path)
    return found


def _no_receipt(path: Path) -> BadFile:
    return BadFile(
        _("This file is no receipt."),
        where=path.name,
        next_step=_("Choose the PDF that was saved when the work was accepted."),
    )


def to_student(row: ClaimRow, zone: str) -> str:
    """A claim as its student is told of it."""
    words = (
        _(
            "Your work was accepted {time}, and lost when the school was restarted. Hand the same file in "
            "again: that time counts."
        )
        if row.again is None
        else _(
            "Your work was accepted {time}, and lost when the school was restarted. You handed the same file "
            "in again: that time counts."
        )
    )
    return words.format(time=clock_text(row.accepted, zone))


def to_staff(row: ClaimRow, zone: str) -> str:
    """A claim as staff are told of it."""
    words = (
        _("{name}: claimed, accepted first {time}, not handed in again yet")
        if row.again is None
        else _("{name}: claimed, accepted first {time}, handed in again")
    )
    return words.format(name=row.name, time=clock_text(row.accepted, zone))

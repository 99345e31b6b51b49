"""Claims for submissions that were lost in disaster recovery.

A student proves a lost submission with its receipt. Resubmitting the same files then keeps the original
submission time.
"""

import asyncio
import contextlib
from pathlib import Path

from lms_desktop.client.errors import CommandRejectedError, FileWriteError, InvalidFileError, file_read_error
from lms_desktop.client.files import printouts
from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.formatting import format_deadline
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.machines.lifecycle import list_epochs
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions import receipt_verification
from lms_desktop.school.submissions.receipt_verification import (
    ClaimRow,
    ReceiptClaim,
    claim_from_receipt,
    list_student_claims,
)
from lms_desktop.trust.receipts import FileEntry, FileReceipt, file_commitment
from lms_desktop.wire import Hash, Record, WireError, encode

_NONCE_KEY_PREFIX = AutosaveKind.CLAIM_NONCE.prefix
MAX_RECEIPT_BYTES = 32 << 20


class FileNonce(Record):
    """The nonce that opens the file commitment of a claimed submission."""

    nonce: Hash
    commitment: Hash


async def had_disaster_recovery(session: Session) -> bool:
    """Return whether the cluster has been through disaster recovery, and so may have lost submissions."""
    return len(await session.query(list_epochs)) > 1


async def list_own_claims(session: Session, *, assignment: int) -> list[ClaimRow]:
    """Return the signed-in student's lost submission claims for an assignment."""
    return await session.query(list_student_claims, assignment, session.person.number)


async def list_claims(session: Session, *, assignment: int) -> list[ClaimRow]:
    """Return all students' lost submission claims for an assignment."""
    return await session.query(receipt_verification.list_claims, assignment)


async def claim_from_file(session: Session, *, assignment: int, path: Path) -> WriteResult:
    """Claim a lost submission with the receipt saved at `path`.

    Raises:
        InvalidFileError: The file is unreadable, or is not a receipt for this assignment.
        CommandRejectedError: The claim is invalid or has already been made.
    """
    raw = await asyncio.to_thread(_read_receipt, path)
    try:
        command = build_claim(raw)
    except WireError as error:
        raise _not_a_receipt_error(path) from error
    if command.assignment != assignment:
        raise InvalidFileError(_("This receipt is for a different assignment."), location=path.name)
    try:
        return await send_claim(session, raw)
    except CommandRejectedError as error:
        if error.code != Outcome.ALREADY_EXISTS:
            raise
        raise CommandRejectedError(
            error.code,
            _("This submission has already been reported as lost."),
            location=path.name,
            hint=_("Resubmit the same files to keep your original submission time."),
        ) from error


def build_claim(raw: bytes) -> ReceiptClaim:
    """Build the claim command for an encoded `FileReceipt`. Raises WireError if it is malformed."""
    return claim_from_receipt(FileReceipt.parse(raw).receipt)


async def send_claim(session: Session, raw: bytes) -> WriteResult:
    """Claim a lost submission with its encoded `FileReceipt`.

    Raises:
        WireError: The receipt is malformed.
        CommandRejectedError: The claim is invalid or has already been made.
    """
    await save_claim_nonce(session, raw)
    return await session.send(build_claim(raw), label=_("Lost submission report"))


async def save_claim_nonce(session: Session, raw: bytes) -> None:
    """Store a receipt's nonce, so that resubmitting the same files produces the same commitment.

    Raises:
        WireError: The receipt is malformed.
    """
    receipt = FileReceipt.parse(raw)
    command = build_claim(raw)
    if command.student == session.person.number:
        proof = FileNonce(receipt.nonce, command.file_commitment)
        await session.local_autosaves.save(_NONCE_KEY_PREFIX + encode(proof).hex(), proof)


async def find_claim_nonce(session: Session, files: tuple[FileEntry, ...]) -> bytes | None:
    """Return the nonce of a lost submission with exactly these files, or None.

    Read errors are ignored, because they must not prevent the student from submitting.
    """
    with contextlib.suppress(FileWriteError):
        # Each proof is tried, because a long file list may have been lost together with its blob.
        for proof in (await session.local_autosaves.load_all(_NONCE_KEY_PREFIX, FileNonce)).values():
            if file_commitment(proof.nonce, files) == proof.commitment:
                return proof.nonce
    return None


def _read_receipt(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            data = file.read(MAX_RECEIPT_BYTES)
    except OSError as error:
        raise file_read_error(path.name, error) from error
    receipt = printouts.extract_receipt(data)
    if receipt is None:
        raise _not_a_receipt_error(path)
    return receipt


def _not_a_receipt_error(path: Path) -> InvalidFileError:
    return InvalidFileError(
        _("This file is not a receipt."),
        location=path.name,
        hint=_("Choose the PDF receipt that you saved after submitting."),
    )


def format_claim_for_student(row: ClaimRow, zone: str) -> str:
    """Explain a lost submission to its student, with times in the IANA time zone `zone`."""
    template = (
        _(
            "Your submission from {time} was lost during a system recovery. Resubmit the same files to "
            "keep your original submission time."
        )
        if row.resubmission is None
        else _(
            "Your submission from {time} was lost during a system recovery. You resubmitted the same "
            "files, so your original submission time applies."
        )
    )
    return template.format(time=format_deadline(row.accepted, zone))


def format_claim_for_staff(row: ClaimRow, zone: str) -> str:
    """Summarise a lost submission for staff, with times in the IANA time zone `zone`."""
    template = (
        _("{name}: submission from {time} reported lost, not yet resubmitted")
        if row.resubmission is None
        else _("{name}: submission from {time} reported lost and resubmitted")
    )
    return template.format(name=row.name, time=format_deadline(row.accepted, zone))

"""Submission receipts: fetch the voter's signed statement, add the file list and export a PDF.

A voter is one of the computers that take part in Raft quorums. Its signature proves that the school accepted
a submission. The voter cannot decrypt the file list, so the student's app adds the list and its nonce.
"""

import asyncio
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.files import printouts
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.keys.encryption import SubmissionContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import decrypt_own_summary
from lms_desktop.i18n import _, format_integer
from lms_desktop.locales import printout_language
from lms_desktop.protocol.local import GetEnvelope, GetReceipt, ItemState, ListEarlierReceipts, OutboxItem
from lms_desktop.school import deadlines
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.encrypted_items import EncryptedRow
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.submissions.receipt_verification import get_collector
from lms_desktop.school.submissions.submissions import Submission, SubmissionRow
from lms_desktop.school.year_archives import get_archive_year
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.receipts import (
    ArrivalReceipt,
    FileReceipt,
    Receipt,
    StorageAttestation,
    required_attestations,
)
from lms_desktop.wire import InvalidDataError, decode, encode

MAX_PRINTED_FILES = 100
"""The PDF's attachment lists all the files, so a longer printed list would prove nothing more."""
_POLL_INTERVAL_S = 0.1
_UNKNOWN_NONCE = bytes(32)


@dataclass(frozen=True, slots=True)
class ReceiptDetails:
    """A signed receipt prepared for display. `raw` is the encoding that `lms-desktop verify` checks."""

    raw: bytes
    short_code: str
    state: ItemState  # Accepted or durable.
    stored_on: tuple[str, ...]
    signed_by: str
    version: SubmissionRow
    details: SubmissionContent
    can_become_durable: bool = True  # False with fewer than three storage nodes
    collector: str | None = None  # The name of who collected it, if the student did not submit it.


async def load_receipt(
    session: Session,
    *,
    version: SubmissionRow,
    wait_until_durable: bool = False,
    timeout_s: float | None = None,
) -> ReceiptDetails:
    """Load the receipt for one of the signed-in student's submissions.

    Args:
        wait_until_durable: Wait for enough replicas. On timeout, a non-durable receipt is returned.
        timeout_s: Maximum wait; defaults to the connection's receipt timeout.

    Raises:
        NodeRequestError: No receipt has been issued yet, or the submission was rejected at first.
        CannotDecryptError: The submission cannot be decrypted.
    """
    is_durable, raw, details = await fetch_raw_receipt(
        session, version, wait_until_durable=wait_until_durable, timeout_s=timeout_s
    )
    file_receipt = FileReceipt.parse(raw)
    parsed = file_receipt.signed
    if details.file_list is not None:
        details = await decrypt_own_summary(session, version)
        raw = encode(FileReceipt(file_receipt.receipt, details.nonce, details.files))
    machines = await session.query(list_machines)
    names = {machine.machine: machine.name for machine in machines}
    members = [machine for machine in machines if machine.active and not machine.is_guest]
    replicas = _replica_machines(parsed)
    collectors = await session.query(get_collector, version.submission) if version.is_collected else []
    return ReceiptDetails(
        raw,
        parsed.code,
        ItemState.DURABLE if is_durable else ItemState.ACCEPTED,
        tuple(machine.name for machine in members if machine.machine in replicas),
        names.get(parsed.signer, _("computer {number}").format(number=parsed.signer)),
        version,
        details,
        can_become_durable=required_attestations(sum(machine.storage_node for machine in members)) > 0,
        collector=collectors[0].name if collectors else None,
    )


async def load_archive_year(session: Session, version: SubmissionRow) -> str:
    """Return the name of the year whose archive a submission has moved to, or "". Not available from home."""
    years = await session.query(get_archive_year, version.submission)
    return years[0].name if years else ""


async def fetch_raw_receipt(
    session: Session, row: SubmissionRow, *, wait_until_durable: bool = False, timeout_s: float | None = None
) -> tuple[bool, bytes, SubmissionContent]:
    """Fetch a receipt like `load_receipt`, but without downloading a file list stored in the blob.

    Returns:
        Whether the submission is durable, the encoded `FileReceipt`, and the decrypted details.
    """
    if row.rejection:
        raise NodeRequestError(
            "rejected", _("Your instructor accepted this version after it was rejected. It has no receipt.")
        )
    details = session.decryptor.decrypt_as_student(row, SubmissionContent)
    deadline = time.monotonic() + (session.link.timeouts.receipt_s if timeout_s is None else timeout_s)
    while True:
        request = GetReceipt(row.author, row.client_session, row.seq)
        response = await session.link.call(request)
        if (
            response is not None and (response.durable or not wait_until_durable)
        ) or time.monotonic() > deadline:
            break
        await asyncio.sleep(_POLL_INTERVAL_S)
    if response is None:
        raise NodeRequestError(
            "no_receipt",
            _("The receipt is not available yet."),
            hint=_("Your work is saved. The receipt will be issued when enough computers are online."),
        )
    try:
        file_receipt = FileReceipt(response.part, details.nonce, details.files)
        return response.durable, encode(file_receipt), details
    except InvalidDataError as error:
        raise NodeRequestError(
            "bad_reply", str(error), hint=_("Update LMS Desktop on this computer.")
        ) from error


async def iter_earlier_receipts(session: Session) -> AsyncIterator[bytes]:
    """Yield the student's encoded receipts that the local node kept from before a disaster recovery.

    Receipts are skipped if their assignment was also lost.
    """
    start = 0
    while parts := await session.link.call(ListEarlierReceipts(session.person.number, start)):
        start += len(parts)
        for part in parts:
            raw = await _complete_earlier_receipt(session, part)
            if raw is not None:
                yield raw


async def _complete_earlier_receipt(session: Session, part: bytes) -> bytes | None:
    """Add the file list to a receipt from its own envelope, since the ledger may lack the submission."""
    receipt = Receipt.parse(part)
    try:
        details = await _decrypt_envelope(session, receipt.envelope, receipt.timestamp)
    # Encrypted to an old key: the receipt still proves the time, but not the files.
    except CannotDecryptError:
        return encode(FileReceipt(part, _UNKNOWN_NONCE, ()))
    return None if details is None else encode(FileReceipt(part, details.nonce, details.files))


async def load_arrival_receipt(session: Session, *, item: OutboxItem) -> ArrivalReceipt | None:
    """Return the student's proof that a submission reached the gateway, or None if there is none.

    It needs no quorum. `lms-desktop verify` checks its encoding. A list of over `MAX_FILES` files is omitted.

    Raises:
        CannotDecryptError: The student's keys have been reset since.
    """
    if item.arrival is None or (envelope := await session.link.call(GetEnvelope(*item.key))) is None:
        return None
    details = await _decrypt_envelope(session, envelope, item.queued_ms)
    if details is None:
        return None
    return ArrivalReceipt(session.cluster_id, envelope, item.arrival, details.nonce, details.files)


async def _decrypt_envelope(session: Session, raw: bytes, timestamp: int) -> SubmissionContent | None:
    """Decrypt a submission that the ledger may lack. Return None if its assignment is unknown."""
    envelope = Envelope.parse(raw)
    command = decode(Submission, envelope.body)
    assignments = await session.query(get_assignment, command.assignment)
    if not assignments:
        return None
    encrypted = command.details
    student_key = command.details.student
    assert student_key is not None  # Validation requires it.
    row = EncryptedRow(
        assignments[0].course,
        command.assignment,
        envelope.author,
        envelope.client_session,
        envelope.seq,
        timestamp,
        encrypted.ciphertext,
        encrypted.commitment,
        encrypted.staff.key,
        encrypted.staff.ciphertext,
        student_key.key,
        student_key.ciphertext,
        encrypted.group,
        is_erased=False,
        earlier_student_keys=None,
    )
    return session.decryptor.decrypt_as_student(row, SubmissionContent)


def describe_collection(session: Session, receipt: ReceiptDetails) -> str:
    """Say who collected whose work, or return "" if the student submitted it."""
    if receipt.collector is None:
        return ""
    text = _("Collected from {student} by {collector}.")
    return text.format(student=session.person.name, collector=receipt.collector)


async def render_receipt_pdf(session: Session, *, receipt: ReceiptDetails) -> bytes:
    """Render a receipt as a PDF with the machine-readable receipt embedded."""
    course = await get_course(session, receipt.version.course)
    with printout_language(course.locale, session.school_locale):
        return await printouts.render_receipt(_receipt_text(session, receipt), machine_readable=receipt.raw)


def _receipt_text(session: Session, receipt: ReceiptDetails) -> printouts.ReceiptText:
    is_durable = receipt.state is ItemState.DURABLE
    version = receipt.version
    details = receipt.details
    total = _("{n} in total. “lms-desktop verify” lists them all.").format(
        n=format_integer(len(details.files))
    )
    held = _("It arrived after the closing date. It does not count unless staff accept it.")
    heading = _("Receipt for “{assignment_title}”")
    collected_by = []
    if receipt.collector is not None:
        heading = _("Receipt for work collected for “{assignment_title}”")
        collected_by = [(_("Collected by"), receipt.collector)]
    return printouts.ReceiptText(
        heading=heading.format(assignment_title=version.title),
        short_code=receipt.short_code,
        lines=(
            (_("School"), session.school),
            (_("Student"), session.person.name),
            *collected_by,
            (_("Course"), version.course_title),
            (_("Version"), str(version.number)),
            *((_("File"), _format_file(file)) for file in details.files[:MAX_PRINTED_FILES]),
            *([(_("Files"), total)] if len(details.files) > MAX_PRINTED_FILES else []),
            (_("Date received"), deadlines.format_time_with_zone(version.timestamp, session.zone)),
            *([(_("Note"), held)] if version.held else []),
            (_("Status"), _("synced") if is_durable else _("received")),
            (_("Stored on"), ", ".join(receipt.stored_on) or _("not confirmed")),
            (_("Signed by"), receipt.signed_by),
        ),
        explanation=(
            _(
                "Synced: this submission is protected even if the student's computer and one other "
                "computer fail."
            )
            if is_durable
            else _(
                "Received: the school has this submission. It will be copied to more computers automatically."
            )
        ),
    )


def format_digest(file: FileEntry) -> str:
    """Format a file's SHA-256 in groups of 16 digits, so that lines break between groups."""
    return file.sha256.hex(" ", 8)


def _format_file(file: FileEntry) -> str:
    size = _("{size} bytes").format(size=format_integer(file.size))
    return f"{file.name}, {size}\nSHA-256 {format_digest(file)}"


def _replica_machines(receipt: Receipt) -> set[int]:
    """Return the attesting storage nodes and the machine that the work was submitted on."""
    origin = decode(Submission, Envelope.parse(receipt.envelope).body).machine
    return {
        origin,
        *(StorageAttestation.parse(attestation).storage_node for attestation in receipt.attestations),
    }

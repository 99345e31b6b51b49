"""Receipts: what a voter signed about a hand-in, completed by the student's own app, saved as a PDF."""

import asyncio
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass

from lms_desktop.client.errors import CannotOpen, NodeRefused
from lms_desktop.client.files import documents
from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.sealed import WorkDetails
from lms_desktop.client.session import Session
from lms_desktop.client.work.work import own_details
from lms_desktop.protocol.local import GetReceipt, ItemState, ListEarlierReceipts
from lms_desktop.school import deadlines
from lms_desktop.school.assignments import AssignmentRow
from lms_desktop.school.machines import MachineRow
from lms_desktop.school.sealed import SealedRow
from lms_desktop.school.submissions import Submission, SubmissionRow
from lms_desktop.translation import _, overheard, whole
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.receipts import FileReceipt, Receipt, Ticket, tickets_needed
from lms_desktop.trust.wire import decode, encode

PRINTED_FILES = 100
_POLL_S = 0.1
_UNKNOWN = bytes(32)


@dataclass(frozen=True, slots=True)
class ShownReceipt:
    """A signed statement by a voter of what the class holds; `raw` is what `lms-desktop verify` checks."""

    raw: bytes
    short_code: str
    state: ItemState  # accepted or safe
    holders: tuple[str, ...]
    signed_by: str
    version: SubmissionRow
    details: WorkDetails
    can_become_safe: bool = True  # False with fewer than three storage nodes


async def receipt(
    session: Session, *, version: SubmissionRow, safe: bool = False, timeout_s: float | None = None
) -> ShownReceipt:
    """The receipt of one of the signed-in student's versions, waiting up to `timeout_s` for it to be `safe`.

    Raises NodeRefused while the class has given none.
    """
    is_safe, raw, details = await receipt_of(session, version, safe=safe, timeout_s=timeout_s)
    proven = FileReceipt.parse(raw)
    parsed = proven.signed
    if details.file_list is not None:
        details = await own_details(session, version)
        raw = encode(FileReceipt(proven.receipt, details.nonce, details.files))
    machines = await session.query(MachineRow, "machines")
    names = {machine.machine: machine.name for machine in machines}
    lasting = [machine for machine in machines if machine.active and not machine.guest]
    holders = _holders(parsed)
    return ShownReceipt(
        raw,
        parsed.code,
        ItemState.SAFE if is_safe else ItemState.ACCEPTED,
        tuple(machine.name for machine in lasting if machine.machine in holders),
        names.get(parsed.signer, _("machine {signer}").format(signer=parsed.signer)),
        version,
        details,
        can_become_safe=tickets_needed(sum(machine.keeper for machine in lasting)) > 0,
    )


async def receipt_of(
    session: Session, row: SubmissionRow, *, safe: bool = False, timeout_s: float | None = None
) -> tuple[bool, bytes, WorkDetails]:
    """Whether one of the signed-in student's submissions is safe, its receipt, and what is sealed in it; as
    `receipt`, but without fetching a file list that is in the blob. Raises NodeRefused, CannotOpen."""
    details = session.opener.open_as_student(row, WorkDetails)
    deadline = time.monotonic() + (session.link.timeouts.receipt_s if timeout_s is None else timeout_s)
    while True:
        asked = GetReceipt(row.author, row.lane, row.seq)
        found = await session.link.call(asked)
        if (found is not None and (found.safe or not safe)) or time.monotonic() > deadline:
            break
        await asyncio.sleep(_POLL_S)
    if found is None:
        raise NodeRefused(
            "no_receipt",
            _("The school's computers have not signed a receipt for this yet."),
            next_step=_("Your work is kept. The receipt comes as soon as enough machines are on."),
        )
    try:
        proven = FileReceipt(found.part, details.nonce, details.files)
        return found.safe, encode(proven), details
    except TrustError as error:
        raise NodeRefused(
            "bad_reply", overheard(str(error)), next_step=_("Update LMS Desktop on this computer.")
        ) from error


async def earlier_receipts(session: Session) -> AsyncIterator[bytes]:
    """The signed-in student's receipts that the node here kept of epochs before a restart of the school, but
    for those of assignments that were lost as well."""
    start = 0
    while parts := await session.link.call(ListEarlierReceipts(session.person.number, start)):
        start += len(parts)
        for part in parts:
            raw = await _complete_earlier(session, part)
            if raw is not None:
                yield raw


async def _complete_earlier(session: Session, part: bytes) -> bytes | None:
    """The receipt of a submission that the ledger may lack, completed by what is sealed in its envelope."""
    receipt = Receipt.parse(part)
    envelope = Envelope.parse(receipt.envelope)
    command = decode(Submission, envelope.body)
    found = await session.query(AssignmentRow, "assignment", command.assignment)
    if not found:
        return None
    sealed, own = command.details, command.details.student
    assert own is not None  # else the class would not have accepted it
    row = SealedRow(
        found[0].course,
        command.assignment,
        envelope.author,
        envelope.lane,
        envelope.seq,
        receipt.stamp,
        sealed.box,
        sealed.commitment,
        sealed.staff.key,
        sealed.staff.box,
        own.key,
        own.box,
        sealed.group,
    )
    try:
        details = session.opener.open_as_student(row, WorkDetails)
    except CannotOpen:  # it was sealed to earlier keys: the receipt proves the time still, not the files
        return encode(FileReceipt(part, _UNKNOWN, ()))
    return encode(FileReceipt(part, details.nonce, details.files))


async def receipt_pdf(session: Session, *, receipt: ShownReceipt) -> bytes:
    """The receipt as a PDF that carries the machine-readable receipt."""
    safe, version, details = receipt.state is ItemState.SAFE, receipt.version, receipt.details
    total = _("{n} in total. “lms-desktop verify” lists them all.").format(n=whole(len(details.files)))
    text = documents.ReceiptText(
        heading=_("Receipt for “{assignment_title}”").format(assignment_title=version.title),
        short_code=receipt.short_code,
        lines=(
            (_("School"), session.school),
            (_("Student"), session.person.name),
            (_("Course"), version.course_title),
            (_("Version"), str(version.number)),
            *((_("File"), _file_text(file)) for file in details.files[:PRINTED_FILES]),
            *([(_("Files"), total)] if len(details.files) > PRINTED_FILES else []),
            (_("Accepted"), deadlines.clock_text(version.stamp, session.zone)),
            (_("State"), _("safe") if safe else _("accepted")),
            (_("Held by"), ", ".join(receipt.holders) or receipt.signed_by),
            (_("Signed by"), receipt.signed_by),
        ),
        explanation=(
            _("Safe: this work survives the loss of the student's machine and of another one besides.")
            if safe
            else _(
                "Accepted: the school's computers have this work. It becomes safe by itself once "
                "more of them hold it."
            )
        ),
    )
    return await asyncio.to_thread(documents.receipt, text, machine_readable=receipt.raw)


def _file_text(file: WorkFile) -> str:
    size = _("{size} bytes").format(size=whole(file.size))
    return f"{file.name}, {size}\nSHA-256 {file.sha256.hex()}"


def _holders(receipt: Receipt) -> set[int]:
    """The attesting storage nodes, and the computer that the work was submitted on."""
    origin = decode(Submission, Envelope.parse(receipt.envelope).body).machine
    return {origin, *(Ticket.parse(ticket).keeper for ticket in receipt.tickets)}

"""Receipts: a voter signs for the place, the time and the holders of an accepted submission.

Any node can have any receipt at any time: what it says is in every ledger, and each voter can sign it.
The node that brought the submission adds the tickets that came after the proposal, so that a receipt
turns from accepted to safe. It gives that one to any other node where its student looks.
"""

import contextlib
import random
from collections.abc import Collection, Sequence

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.ledger.lanes import Key
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.protocol.peers import SignReceipt
from lms_desktop.school.people import signing_keys
from lms_desktop.school.receipts import (
    LedgerFacts,
    ReceiptState,
    RecordedEntry,
    check_receipt,
    read_submission,
)
from lms_desktop.school.schema import reference
from lms_desktop.school.school import epochs
from lms_desktop.school.submissions import Submission, submission_keepers
from lms_desktop.trust.envelope import MAX_TICKETS, Envelope, Erased, envelope_hash, split_payload
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.receipts import Receipt, Ticket
from lms_desktop.trust.wire import WireError

ANSWER_S = 2.0


class Receipts:
    """Signs receipts as a voter, and gets them for the people of this node."""

    def __init__(self, me: ThisMachine, host: Host, outbox: Outbox) -> None:
        self._machine = host.machine
        self._key = me.identity.signing
        self._host = host
        self._ledger = host.ledger
        self._db = host.ledger.db
        self._links = host.links
        self._outbox = outbox
        host.links.serve(SignReceipt, self._give)

    async def receipt(self, key: Key) -> tuple[bytes, bool] | None:
        """The best receipt of a submission that can be had now and whether it says safe, or None. Raises
        PeerError when no voter can be reached and none was kept.
        """
        kept = await self._outbox.receipt(key)
        if kept is not None and kept[1]:
            return kept
        settled = self._ledger.outcome(*key)
        if settled is None or settled.code:
            return kept
        try:
            await self.refresh(key, self._tickets_in(kept))
        except PeerError:
            if kept is None:
                raise
        return await self._outbox.receipt(key)

    async def refresh(self, key: Key, tickets: Collection[bytes]) -> bool:
        """Get a new receipt with these tickets, keep it unless a better one is kept, and tell whether the
        kept one says safe. Raises PeerError when no voter gives one.
        """
        given, safe = await self._ask(key, tickets)
        brought = read_submission(Receipt.parse(given).envelope)
        if not safe and brought is not None and brought.machine != self._machine:
            with contextlib.suppress(PeerError, TrustError, ValueError):
                later, safe = await self._ask_one(brought.machine, key, tickets)
                given = later if safe else given
        kept = await self._outbox.receipt(key)
        if kept is None or not (kept[1] or kept == (given, safe)):
            self._outbox.trace("before-receipt")
            await self._outbox.keep_receipt(key, given, safe=safe)
            self._outbox.trace("after-receipt")
        return safe or (kept is not None and kept[1])

    async def _ask(self, key: Key, tickets: Collection[bytes]) -> tuple[bytes, bool]:
        """A voter's receipt that this machine's own ledger bears out, and whether it says safe. The
        leader is asked first, because it knows best who holds the entry.
        """
        leader = self._host.leader
        voters = sorted(self._host.voters, key=lambda voter: (voter != leader, random.random()))
        reason: NodeError = PeerError("no_voter", "No voter is known here")
        for voter in voters:
            try:
                return await self._ask_one(voter, key, tickets)
            except PeerError as error:
                reason = error
            except (TrustError, ValueError) as error:
                reason = PeerError("false_receipt", f"Machine {voter} gave no receipt: {error}")
        raise reason

    async def _ask_one(self, machine: int, key: Key, tickets: Collection[bytes]) -> tuple[bytes, bool]:
        """As `_ask`, of one machine. Raises PeerError, TrustError or ValueError where it has none."""
        if machine == self._machine:
            given = self._sign(key, tickets)
        else:
            given = await self._links.request(machine, SignReceipt(*key, tuple(tickets)), ANSWER_S)
        return given, self._check(given, key)

    async def _give(self, _: Sender, asked: SignReceipt) -> bytes:
        kept = await self._outbox.receipt(asked.key)
        return kept[0] if kept is not None and kept[1] else self._sign(asked.key, asked.tickets)

    def _sign(self, key: Key, tickets: Collection[bytes]) -> bytes:
        """This voter's receipt of an accepted submission. Raises PeerError for anything else."""
        settled = self._ledger.outcome(*key)
        entry = self._host.entry(settled.index) if settled is not None else None
        if settled is None or entry is None:
            raise PeerError("not_yet", "This machine's ledger does not have it yet")
        if settled.code:
            raise PeerError("refused", "What was refused has no receipt")
        if self._machine not in self._host.voters:
            raise PeerError("not_a_voter", "Only a voter signs receipts")
        if Erased.parse(entry.payload) is not None:
            raise PeerError("erased", "Its content was erased by an administrator, and with it the receipt")
        raw, proposed = split_payload(entry.payload)
        if Envelope.parse(raw).kind != Submission.KIND:
            raise PeerError("no_submission", "Only submissions have receipts")
        school = self._ledger.cluster_id
        assert school is not None
        return (
            Receipt(
                school,
                self._ledger.epoch,
                entry.index,
                entry.head,
                entry.stamp,
                raw,
                tuple(self._valid(school, raw, (*proposed, *tickets))),
                tuple(sorted(self._host.holders(entry.index))),
                self._machine,
            )
            .sign(b"", self._key)
            .raw
        )

    def _valid(self, school: bytes, raw: bytes, tickets: Sequence[bytes]) -> list[bytes]:
        """The tickets that keepers signed for this envelope, the first of each: of those that counted when
        it was accepted, and of those that are keepers now.
        """
        scope = school + envelope_hash(raw)
        envelope = Envelope.parse(raw)
        submission = reference(envelope.author, envelope.lane, envelope.seq)
        counted = submission_keepers(self._db, submission)
        found: dict[int, bytes] = {}
        for candidate in tickets:
            try:
                ticket = Ticket.parse(candidate)
            except WireError:
                continue
            if ticket.keeper in found:
                continue
            machine = self._ledger.machine(ticket.keeper)
            if machine is None or not (machine.number in counted or (machine.keeper and machine.active)):
                continue
            if ticket.verify(scope, machine.signing_public):
                found[ticket.keeper] = candidate
        return [found[keeper] for keeper in sorted(found)][:MAX_TICKETS]

    def _check(self, given: bytes, key: Key) -> bool:
        """Whether what a voter gave says safe. Raises WireError unless this ledger bears all of it
        out.
        """
        receipt = Receipt.parse(given)
        envelope = Envelope.parse(receipt.envelope)
        entry, verdict = self._host.entry(receipt.index), self._ledger.verdict_at(receipt.index)
        school = self._ledger.cluster_id
        if (
            (envelope.author, envelope.lane, envelope.seq) != key
            or entry is None
            or verdict is None
            or school is None
        ):
            raise WireError("It is about something else than was asked.")
        known = LedgerFacts(
            school,
            lambda principal: [row.public for row in signing_keys(self._db, principal)],
            {record.number for record in self._ledger.machines()},
            self._ledger.voters_since(receipt.index),
            RecordedEntry(entry.head, entry.stamp, *verdict),
            [row.position for row in epochs(self._db)],
        )
        checked = check_receipt(receipt, known)
        if checked.state is ReceiptState.FALSE:
            raise WireError(" ".join(each.text for each in checked.statements if each.holds is False))
        return checked.state is ReceiptState.SAFE

    def _tickets_in(self, kept: tuple[bytes, bool] | None) -> Sequence[bytes]:
        return Receipt.parse(kept[0]).tickets if kept is not None else ()

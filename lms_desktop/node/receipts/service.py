"""Issues and fetches receipts: a voter's signed statement of a submission's index, time and replicas.

Any voter can sign a receipt at any time, because every ledger has the facts. The submitting node adds
attestations that arrived after the proposal, which upgrades the receipt from accepted to durable, and serves
that version to other nodes.
"""

import contextlib
import random
from collections.abc import Collection, Sequence

from lms_desktop.errors import translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError, RequestRejectedError
from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.ledger.signatures import attested_arrival
from lms_desktop.node.receipts.store import ReceiptStore
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.peers import SignReceipt
from lms_desktop.school.machines.lifecycle import list_epochs
from lms_desktop.school.outcomes import outcome_text
from lms_desktop.school.people.people import list_signing_keys
from lms_desktop.school.rules import has_trait
from lms_desktop.school.schema import Trait, derive_record_id
from lms_desktop.school.submissions.arrivals import is_gateway, proof_counts
from lms_desktop.school.submissions.receipt_verification import (
    ReceiptState,
    RecordedEntry,
    VerificationContext,
    parse_submission,
    verify_receipt,
)
from lms_desktop.school.submissions.submissions import submission_arrival, submission_storage_nodes
from lms_desktop.trust.envelope import (
    MAX_ATTESTATIONS,
    Envelope,
    ErasedPayload,
    decode_payload,
    envelope_hash,
)
from lms_desktop.trust.receipts import ArrivalProof, Receipt, StorageAttestation
from lms_desktop.wire import InvalidDataError, WireError

REQUEST_TIMEOUT_S = 2.0


class ReceiptService:
    """Signs receipts as a voter, and fetches and stores them for local users."""

    def __init__(self, me: LocalMachine, host: RaftHost, store: ReceiptStore) -> None:
        self._machine = host.machine
        self._key = me.identity.signing
        self._host = host
        self._ledger = host.ledger
        self._db = host.ledger.db
        self._transport = host.transport
        self._store = store
        host.transport.on_request(SignReceipt, self._handle_sign_receipt)

    async def receipt(self, key: CommandKey) -> tuple[bytes, bool] | None:
        """Return a submission's best available (receipt, whether it attests durability), or None.

        Raises:
            PeerError: No receipt is stored and no voter supplies one.
        """
        stored = await self._store.receipt(key)
        if stored is not None and stored[1]:
            return stored
        outcome = self._ledger.outcome(*key)
        if outcome is None or outcome.code:
            return stored
        try:
            await self.refresh(key, self._attestations_in(stored))
        except PeerError:
            if stored is None:
                raise
        return await self._store.receipt(key)

    def attest_arrival(
        self, envelope: Envelope, earlier: bytes | None, waiting: Sequence[tuple[Envelope, bytes]]
    ) -> bytes | None:
        """Sign an `ArrivalProof` if this is a remote submission. Its whole blob must be on disk.

        Args:
            earlier: A proof for the same envelope. It is returned instead, if the ledger would count it.
            waiting: The author's uncommitted submissions with their proofs. They count towards the quota.

        Raises:
            RequestRejectedError: `rejected` if the ledger would reject the submission. `not_gateway` if this
                machine is not the designated gateway, or the submission names another machine and has no
                `earlier` proof that counts.
        """
        submission = parse_submission(envelope.raw)
        cluster_id = self._ledger.cluster_id
        if submission is None or not submission.remote:
            return None
        if cluster_id is not None and is_gateway(self._db, self._machine):
            digest = envelope_hash(envelope.raw)
            now = self._host.cluster_time_ms()
            attested = attested_arrival(self._db, cluster_id, digest, [earlier] if earlier else [])
            if attested is not None and proof_counts(self._db, *attested, now):
                return earlier
            if submission.machine == self._machine:
                proof = ArrivalProof(self._machine, now).sign(cluster_id + digest, self._key).raw
                others = [pair for pair in waiting if pair[0].raw != envelope.raw]  # A retry may be saving.
                if code := self._ledger.dry_run(envelope, proof, now, after=others):
                    raise RequestRejectedError("rejected", outcome_text(code))
                return proof
        raise RequestRejectedError(
            "not_gateway",
            translatable("The school is not accepting work from home"),
            hint=translatable("Try again later, or submit at school."),
        )

    async def refresh(self, key: CommandKey, attestations: Collection[bytes]) -> bool:
        """Fetch a receipt that includes these attestations, and store it unless a durable one is stored.

        Returns:
            Whether the stored receipt now attests durability.

        Raises:
            PeerError: No voter supplies one.
        """
        signed, durable = await self._fetch(key, attestations)
        submission = parse_submission(Receipt.parse(signed).envelope)
        if not durable and submission is not None and submission.machine != self._machine:
            with contextlib.suppress(PeerError, InvalidDataError, ValueError):
                upgraded, durable = await self._fetch_from(submission.machine, key, attestations)
                signed = upgraded if durable else signed
        stored = await self._store.receipt(key)
        if stored is None or not (stored[1] or stored == (signed, durable)):
            self._store.trace("before-receipt")
            await self._store.save_receipt(key, signed, durable=durable)
            self._store.trace("after-receipt")
        return durable or (stored is not None and stored[1])

    async def _fetch(self, key: CommandKey, attestations: Collection[bytes]) -> tuple[bytes, bool]:
        """Return a verified (receipt, is durable) from any voter.

        The leader is tried first, because it knows best which machines have the entry.
        """
        leader = self._host.leader
        voters = sorted(self._host.voters, key=lambda voter: (voter != leader, random.random()))
        reason = PeerError(
            "unreachable",
            translatable("The receipt cannot be downloaded because no storage computer is responding"),
            hint=translatable("Your work is still submitted. Try again later."),
        )
        for voter in voters:
            try:
                return await self._fetch_from(voter, key, attestations)
            except PeerError as error:
                if not error.is_unanswered:
                    reason = error
            except (InvalidDataError, ValueError) as error:
                reason = PeerError("invalid_receipt", f"Machine {voter} returned an invalid receipt: {error}")
        raise reason

    async def _fetch_from(
        self, machine: int, key: CommandKey, attestations: Collection[bytes]
    ) -> tuple[bytes, bool]:
        """Get a verified (receipt, is durable) from one machine.

        Raises `PeerError`, `InvalidDataError` or `ValueError`.
        """
        if machine == self._machine:
            signed = self._sign(key, attestations)
        else:
            signed = await self._transport.request(
                machine, SignReceipt(*key, tuple(attestations)), REQUEST_TIMEOUT_S
            )
        return signed, self._verify(signed, key)

    async def _handle_sign_receipt(self, _: Sender, request: SignReceipt) -> bytes:
        stored = await self._store.receipt(request.key)
        return (
            stored[0] if stored is not None and stored[1] else self._sign(request.key, request.attestations)
        )

    def _sign(self, key: CommandKey, attestations: Collection[bytes]) -> bytes:
        """Sign a receipt for an accepted submission. Raises `PeerError` for anything else."""
        outcome = self._ledger.outcome(*key)
        entry = self._host.entry(outcome.index) if outcome is not None else None
        if outcome is None or entry is None:
            raise PeerError("not_yet", translatable("The submission has not synced to this computer yet"))
        if outcome.code:
            raise PeerError("rejected", translatable("A rejected submission has no receipt"))
        if self._machine not in self._host.voters:
            raise PeerError("not_a_voter", "Only voters can sign receipts")
        if ErasedPayload.parse(entry.payload) is not None:
            raise PeerError("erased", translatable("An administrator erased the submission and its receipt"))
        raw, proposed = decode_payload(entry.payload)
        if not has_trait(Envelope.parse(raw).kind, Trait.RECEIPT):
            raise PeerError("no_submission", "Only submissions have receipts")
        cluster_id = self._ledger.cluster_id
        assert cluster_id is not None
        return (
            Receipt(
                cluster_id,
                self._ledger.epoch,
                entry.index,
                entry.head,
                entry.timestamp,
                raw,
                tuple(self._valid_attestations(cluster_id, raw, (*proposed, *attestations))),
                tuple(sorted(self._host.voters_with_entry(entry.index))),
                self._machine,
                submission_arrival(self._db, derive_record_id(*key)),
            )
            .sign(b"", self._key)
            .raw
        )

    def _valid_attestations(
        self, cluster_id: bytes, raw: bytes, attestations: Sequence[bytes]
    ) -> list[bytes]:
        """Return the first valid attestation of each machine that is a storage node or was on acceptance."""
        scope = cluster_id + envelope_hash(raw)
        envelope = Envelope.parse(raw)
        submission = derive_record_id(envelope.author, envelope.client_session, envelope.seq)
        counted = submission_storage_nodes(self._db, submission)
        valid: dict[int, bytes] = {}
        for candidate in attestations:
            try:
                attestation = StorageAttestation.parse(candidate)
            except WireError:
                continue
            if attestation.storage_node in valid:
                continue
            machine = self._ledger.machine(attestation.storage_node)
            if machine is None or not (
                machine.number in counted or (machine.storage_node and machine.active)
            ):
                continue
            if attestation.verify(scope, machine.signing_public):
                valid[attestation.storage_node] = candidate
        return [valid[storage_node] for storage_node in sorted(valid)][:MAX_ATTESTATIONS]

    def _verify(self, signed: bytes, key: CommandKey) -> bool:
        """Verify a receipt against the ledger and return whether it is durable. Raises `WireError`."""
        receipt = Receipt.parse(signed)
        envelope = Envelope.parse(receipt.envelope)
        position = self._ledger.position_at(receipt.index)
        outcome = self._ledger.outcome_at(receipt.index)
        cluster_id = self._ledger.cluster_id
        if (
            (envelope.author, envelope.client_session, envelope.seq) != key
            or position is None
            or outcome is None
            or cluster_id is None
        ):
            raise WireError("The receipt is for a different submission.")
        context = VerificationContext(
            cluster_id,
            lambda principal: [row.public for row in list_signing_keys(self._db, principal)],
            {record.number for record in self._ledger.machines()},
            self._ledger.voters_since(receipt.index),
            RecordedEntry(*position, *outcome),
            [row.position for row in list_epochs(self._db)],
        )
        result = verify_receipt(receipt, context)
        if result.state is ReceiptState.INVALID:
            raise WireError(" ".join(check.text for check in result.checks if check.passed is False))
        return result.state is ReceiptState.DURABLE

    def _attestations_in(self, stored: tuple[bytes, bool] | None) -> Sequence[bytes]:
        return Receipt.parse(stored[0]).attestations if stored is not None else ()

"""Signs changes of the voters, and collects the other voters' signatures (see `trust.voter_chain`).

Every storage node keeps all signatures in a file, because their signers may be retired years before a guest
needs them.
"""

import asyncio
import contextlib
import logging
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.protocol.peers import GetVoterChain
from lms_desktop.protocol.rpc import MAX_MESSAGE_BYTES
from lms_desktop.system import filesystem
from lms_desktop.trust.statements import (
    Statement,
)
from lms_desktop.trust.voter_chain import MAX_VOTER_CHANGES, VoterChain, VoterChange
from lms_desktop.wire import WireError, decode, encode

VOTER_CHAIN_FILE: Final = "voter-chain"
SIGNING_SETS: Final = 4
"""How many preceding sets of voters sign each change of voters.

A verifier can then skip a short-lived set.
"""
MAX_RETRY_TICKS: Final = 60
_log = logging.getLogger(__name__)


class VoterHistory:
    """Maintains and serves the current epoch's voter chain."""

    def __init__(self, me: LocalMachine, host: RaftHost) -> None:
        self._me = me
        self._host = host
        self._path = me.folder / VOTER_CHAIN_FILE
        self._changes: list[VoterChange] = []
        self._saved: VoterChain = ()
        with contextlib.suppress(OSError, WireError):  # Peers have copies.
            self._saved = decode(VoterChain, filesystem.read(self._path), limit=MAX_MESSAGE_BYTES)
        self._version = -1
        self._ticks = self._next_sync_tick = 0
        self._task: asyncio.Task[None] | None = None
        host.transport.on_request(GetVoterChain, lambda *_: self.chain())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    def chain(self) -> VoterChain:
        """Return the applied changes with all signatures known here, including this machine's."""
        ledger = self._host.ledger
        if self._version != ledger.machines_version and ledger.epoch_id == self._me.cluster.epoch_id:
            self._version = ledger.machines_version
            for index, voters in ledger.voter_changes(self._changes[-1].index if self._changes else 0):
                self._append(index, voters)
        return tuple(self._changes[-MAX_VOTER_CHANGES:])

    def tick(self) -> None:
        """On a storage node, ask peers for missing signatures, with backoff. Call once a second."""
        if not self._host.ledger.is_storage_node(self._host.machine):
            return
        is_unfinished = self.chain() != self._saved or not self._is_complete()
        self._ticks += 1
        if (
            is_unfinished
            and self._ticks >= self._next_sync_tick
            and (self._task is None or self._task.done())
        ):
            self._next_sync_tick = self._ticks + min(self._ticks // 4, MAX_RETRY_TICKS)
            self._task = asyncio.create_task(self._sync())

    def _append(self, index: int, voters: tuple[int, ...]) -> None:
        records = filter(None, map(self._host.ledger.machine, voters))
        change = VoterChange(index, tuple((record.number, record.signing_public) for record in records))
        if not change.voters or (self._changes and self._changes[-1].voters == change.voters):
            return
        if self._host.machine in self._signers(len(self._changes)):
            signature = self._statement(change).sign(self._me.identity.signing)
            change = replace(change, signatures=((self._host.machine, signature),))
        self._changes.append(change)
        self._merge(tuple(saved for saved in self._saved if saved.index == index))
        self._ticks = self._next_sync_tick = 0

    def _statement(self, change: VoterChange) -> Statement:
        return change.statement(self._me.cluster.cluster_id, self._me.cluster.epoch_id)

    def _signers(self, offset: int) -> dict[int, bytes]:
        earlier = self._changes[max(0, offset - SIGNING_SETS) : offset]
        return dict(voter for change in earlier for voter in change.voters)

    def _is_complete(self) -> bool:
        return all(
            2 * len(dict(previous.voters).keys() & dict(change.signatures)) > len(previous.voters)
            for previous, change in pairwise(self._changes)
        )

    def _merge(self, chain: VoterChain) -> None:
        """Add the valid signatures in an untrusted chain."""
        offered = {change.index: change.signatures for change in chain}
        for offset, change in enumerate(self._changes):
            if change.index not in offered:
                continue
            known = dict(change.signatures)
            signers = self._signers(offset)
            for machine, signature in dict(offered[change.index]).items():
                is_new = machine in signers and machine not in known
                if is_new and self._statement(change).is_signed_by(signers[machine], signature):
                    known[machine] = signature
            self._changes[offset] = replace(change, signatures=tuple(sorted(known.items())))

    async def _sync(self) -> None:
        host = self._host
        peers = {*host.ledger.storage_nodes(), *self._signers(len(self._changes))} - {host.machine}
        for machine in filter(host.transport.is_online, peers):
            with contextlib.suppress(PeerError):
                timeout_s = host.timeouts.transfer_request_timeout_s
                self._merge(await host.transport.request(machine, GetVoterChain(), timeout_s))
        chain = self.chain()
        if chain != self._saved and host.applied >= host.raft.commit_index:  # A replay has only a prefix.
            try:
                await asyncio.to_thread(filesystem.write_atomically, self._path, encode(chain), 0o600)
                self._saved = chain
            except OSError as error:
                _log.warning("could not write %s: %s", VOTER_CHAIN_FILE, error)

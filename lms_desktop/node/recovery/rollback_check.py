"""The start-up check that keeps a rolled-back voter from voting before it has caught up.

A majority of storage nodes may be re-imaged at once. They would elect each other and lose every later commit.
A starting voter that finds no leader therefore asks the other voters and some non-voters for their latest
signed commit announcement, and takes no part in elections until it has replicated that far.

It waits a few seconds to hear from all voters or one non-voter, and a minute for the missing entries. If
nobody supplies them, or a voter lied, the voters carry on and `majority_rollback` reports the loss. A voter
that was rolled back alone gives up its vote instead (`boot_monitor`), because nobody may know everything that
it acknowledged.

It also does not campaign until it has compared clocks with another voter. Entries with a bad timestamp would
be rejected by that voter yet stay in this log, and block the election of anyone who lacks them.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from random import Random
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.boots import MAX_BOOT_JUMP
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.raft.configuration import quorum_size
from lms_desktop.node.raft.types import CommitReported
from lms_desktop.node.replication.learner import ReplicationServer
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.peers import GetRollbackEvidence, RollbackEvidence
from lms_desktop.system import filesystem
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import InvalidDataError

FILE: Final = "commit-announcement"
NON_VOTER_SAMPLE_SIZE: Final = 8
REQUEST_TIMEOUT_S: Final = 1.0
RETRY_DELAY_S: Final = 0.25
POLL_INTERVAL_S: Final = 0.05
CATCH_UP_TIMEOUT_S: Final = 60.0
SAVE_INTERVAL_S: Final = 2.0
"""After a power cut, a workstation can prove its log to a repair only up to the saved announcement."""
_log = logging.getLogger(__name__)


def load_announcement(folder: Path) -> CommitAnnouncement | None:
    """Return the commit announcement saved in a data folder, or None if it is missing or corrupt.

    Raises:
        OSError: The file cannot be read.
    """
    with contextlib.suppress(FileNotFoundError, InvalidDataError):
        return CommitAnnouncement.parse(filesystem.read(folder / FILE))
    return None


class RollbackCheck:
    """Runs the start-up rollback check, and answers the same check for peers."""

    def __init__(
        self,
        me: LocalMachine,
        host: RaftHost,
        replication: ReplicationServer,
        restart_node: Callable[[], None],
    ) -> None:
        self._me = me
        self._host = host
        self._replication = replication
        self._restart_node = restart_node
        self._saved = replication.latest
        self._required_index = 0
        self._rolled_back: set[int] = set()
        """Machines seen rolled back since there was last a leader, even if they have caught up."""
        self._tasks: list[asyncio.Task[None]] = []
        host.transport.on_request(GetRollbackEvidence, self._handle_request)
        host.on_role_change(self._on_role_change)
        host.health.is_checking_rollback = host.is_voter and len(host.voters) > 1

    def start(self) -> None:
        """Start the check and the periodic saving of the latest announcement."""
        self._tasks = [asyncio.create_task(self._run_check()), asyncio.create_task(self._save_loop())]

    async def close(self) -> None:
        """Stop the tasks and save the latest announcement."""
        for task in self._tasks:
            await cancel_and_wait(task)
        await self._save()

    # --- Serving ---

    def _on_role_change(self) -> None:
        if self._host.leader is not None:
            self._rolled_back.clear()

    def _handle_request(self, sender: Sender, _: GetRollbackEvidence) -> RollbackEvidence:
        transport = self._host.transport
        latest = self._replication.latest
        voters = self._host.voters
        boot = transport.check_boot(sender)
        if self._host.leader is None:
            self._rolled_back |= transport.boots.rolled_back_machines()
        majority_rolled_back = len(self._rolled_back.intersection(voters)) >= quorum_size(len(voters))
        return RollbackEvidence(
            boot.boot, boot.nonce, latest.raw if latest is not None else None, majority_rolled_back
        )

    async def _save_loop(self) -> None:
        while True:
            await asyncio.sleep(SAVE_INTERVAL_S)
            await self._save()

    async def _save(self) -> None:
        latest = self._replication.latest
        if latest is None or (self._saved is not None and latest.head == self._saved.head):
            return
        try:
            await asyncio.to_thread(filesystem.write_atomically, self._me.folder / FILE, latest.raw, 0o600)
            self._saved = latest
        except OSError as error:
            _log.warning("could not write %s: %s", FILE, error)

    # --- Checking ---

    def _peers_to_ask(self) -> list[int]:
        """Return the other voters and a random sample of non-voters."""
        host = self._host
        voters = [voter for voter in host.voters if voter != host.machine]
        active = {record.number for record in host.ledger.machines() if record.active}
        non_voters = sorted(active - set(host.voters))
        return [*voters, *Random().sample(non_voters, min(NON_VOTER_SAMPLE_SIZE, len(non_voters)))]

    async def _run_check(self) -> None:
        """Poll until there is a leader, or the evidence is conclusive and clocks have been compared."""
        if self._host.health.is_checking_rollback and not await self._wait_for_leader():
            loop = asyncio.get_running_loop()
            deadline = loop.time() + self._host.timeouts.rollback_check_timeout_s
            while self._host.leader is None and loop.time() < deadline:
                others = self._peers_to_ask()
                results = zip(others, await asyncio.gather(*map(self._request_evidence, others)), strict=True)
                responses = {machine: evidence for machine, evidence in results if evidence is not None}
                if self._handle_rollback(responses):
                    return
                if self._is_conclusive(responses) and self._host.health.clock.has_voter_sample:
                    break
                await asyncio.sleep(RETRY_DELAY_S)
        self._host.health.is_checking_rollback = False
        await asyncio.sleep(CATCH_UP_TIMEOUT_S)
        self._host.step(CommitReported(0, 0))

    async def _wait_for_leader(self) -> bool:
        """Wait briefly for a leader, so as not to disturb a healthy cluster. Return whether there is one."""
        for _ in range(round(self._host.timeouts.rollback_leader_wait_s / POLL_INTERVAL_S)):
            if self._host.leader is not None:
                return True
            await asyncio.sleep(POLL_INTERVAL_S)
        return False

    async def _request_evidence(self, machine: int) -> RollbackEvidence | None:
        with contextlib.suppress(PeerError):
            return await self._host.transport.request(machine, GetRollbackEvidence(), REQUEST_TIMEOUT_S)
        return None

    def _is_conclusive(self, responses: Mapping[int, RollbackEvidence]) -> bool:
        """Return whether enough peers responded and none knows a later boot of this machine."""
        voters = set(self._host.voters)
        enough = responses.keys() - voters or responses.keys() >= voters - {self._host.machine}
        return bool(enough) and all(
            evidence.nonce == self._me.identity.nonce for evidence in responses.values()
        )

    def _handle_rollback(self, responses: Mapping[int, RollbackEvidence]) -> bool:
        """Tell Raft about committed entries that peers know of and this machine lacks.

        If most voters were rolled back along with this one, restart as a voter and return True.
        """
        identity = self._me.identity
        last = self._host.raft.log.last.index
        missing = [
            (announcement, evidence)
            for evidence in responses.values()
            if (announcement := self._host.ledger.verify_announcement(evidence.announcement)) is not None
            and announcement.index > last
        ]
        if not missing:
            return False
        announcement = max(
            (announcement for announcement, _ in missing), key=lambda announcement: announcement.index
        )
        if announcement.index > self._required_index:
            self._required_index = announcement.index
            _log.warning("this machine is missing committed entries up to %d", announcement.index)
            # The signer may lie. Peers drop every message of a voter that has adopted an implausible term.
            term = announcement.term if self._host.is_term_plausible(announcement.term) else 0
            self._host.step(CommitReported(term, announcement.index))
        boots = [
            evidence.boot
            for _, evidence in missing
            if evidence.majority_rolled_back and evidence.nonce != identity.nonce
        ]
        later = [boot for boot in boots if boot <= identity.boot + MAX_BOOT_JUMP]
        if 2 * len(later) <= len(missing) or not self._do_voters_agree(responses):
            return False
        _log.error("this machine's disk was rolled back, along with those of most voters")
        identities.advance_boot_counter(self._me.folder, identity, max(later))
        self._restart_node()  # peers do not replicate to a superseded boot
        return True

    def _do_voters_agree(self, responses: Mapping[int, RollbackEvidence]) -> bool:
        """Return whether a voter reports a majority rollback, or a majority knows no later boot.

        Without this check, a student's machine could preserve the vote of a voter that was rolled back alone.
        """
        voters = self._host.voters
        from_voters = [responses[voter] for voter in voters if voter in responses]
        unaware = 1 + sum(evidence.nonce == self._me.identity.nonce for evidence in from_voters)
        return any(evidence.majority_rolled_back for evidence in from_voters) or unaware >= quorum_size(
            len(voters)
        )

"""Detects that this machine's disk was rolled back or cloned, and recovers automatically.

Each node asks the voters for its latest known boot: every two seconds until a majority knows the current one,
then twice a minute. If a majority knows a later boot, this one is ignored (`boots`). There are two causes:

- The disk was rolled back. The node takes a new incarnation and a higher boot counter, and restarts as a
  learner.
- The voters had confirmed this boot, so a clone has started since. The node gives up its identity and uses
  its old key to join as a new machine (`join`).

If only a minority knows a later boot, only they ignore this node, which is harmless while another voter
leads. Otherwise the node restarts after a timeout, in a new incarnation unless its boot was confirmed. But if
that minority had seen this boot too, it waits for a majority, because it and its clone would keep evicting
each other.

The outbox is preserved throughout. A single voter cannot evict a machine while the others respond, or inflate
its boot counter (`boots.MAX_BOOT_JUMP`). If a disk is so old that most of its voters no longer exist, the
remaining ones decide.
"""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import boots
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.raft.configuration import quorum_size
from lms_desktop.node.recovery.majority_rollback import MajorityRollbackDetector
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import MAX_ROLLBACK_COUNTS, GetKnownBoot, KnownBoot

VOTER_POLL_INTERVAL_S: Final = 5.0
REQUEST_TIMEOUT_S: Final = 2.0
ALARM_RESET_INTERVAL_S: Final = 10.0
_log = logging.getLogger(__name__)


class BootMonitor:
    """Checks this node's boot with the voters, and answers the same check for peers."""

    def __init__(
        self,
        me: LocalMachine,
        host: RaftHost,
        rollback_detector: MajorityRollbackDetector,
        restart_node: Callable[[], None],
    ) -> None:
        self._folder = me.folder
        self._identity = me.identity
        self._host = host
        self._transport = host.transport
        self._rollback_detector = rollback_detector
        self._restart_node = restart_node
        self._is_confirmed = False
        self._known_to: set[int] = set()
        self._alarm_reset_at = 0.0
        self._accepted_at = 0.0
        self._reported_rollbacks: dict[int, int] = {}
        self._tasks: list[asyncio.Task[None]] = []
        host.transport.on_request(GetKnownBoot, self._handle_request)

    def start(self) -> None:
        """Start polling the voters and periodically saving the known boots."""
        loop = asyncio.get_running_loop()
        self._accepted_at = loop.time()
        self._tasks = [loop.create_task(self._poll_loop()), loop.create_task(self._save_loop())]

    async def close(self) -> None:
        """Stop the tasks and save the known boots."""
        await cancel_and_wait(*self._tasks)
        await self._save()

    # --- Serving ---

    def _handle_request(self, sender: Sender, request: GetKnownBoot) -> KnownBoot:
        registry = self._transport.boots
        latest = self._transport.check_boot(sender)
        if request.confirmed and not sender.is_superseded:
            registry.confirm(sender.machine)
        rollback_counts = tuple(sorted(registry.repeated_rollbacks().items())[:MAX_ROLLBACK_COUNTS])
        return KnownBoot(latest.boot, latest.nonce, rollback_counts, self._rollback_detector.survivor)

    # --- Polling ---

    async def _poll_loop(self) -> None:
        while True:
            try:
                await self._poll()
            except Exception:  # a full disk, for example, may be transient
                _log.exception("boot check failed")
            interval_s = (
                VOTER_POLL_INTERVAL_S
                if self._host.is_voter
                else self._host.timeouts.boot_check_learner_interval_s
            )
            await asyncio.sleep(interval_s if self._is_confirmed else self._host.timeouts.boot_check_retry_s)

    async def _poll(self) -> None:
        voters = self._host.voters
        others = [voter for voter in voters if voter != self._host.machine]
        self._reported_rollbacks.clear()
        results = dict(zip(others, await asyncio.gather(*map(self._poll_voter, others)), strict=True))
        responses = {voter: response for voter, response in results.items() if response is not None}
        later = {
            voter: known.boot for voter, known in responses.items() if known.nonce != self._identity.nonce
        }
        confirming = responses.keys() - later
        leader = self._host.leader
        quorum = quorum_size(len(voters))
        now = asyncio.get_running_loop().time()
        self._known_to |= confirming
        if self._is_confirmed:
            is_accepted = leader in (self._host.machine, *confirming) or later.keys() <= self._known_to
        else:
            is_accepted = bool(confirming) and (leader is None or not later)
        if is_accepted:
            self._accepted_at = now
        by_majority = len(later) >= quorum
        if later and (
            by_majority or now - self._accepted_at > self._host.timeouts.boot_check_quorum_timeout_s
        ):
            self._prepare_restart(max(later.values()), by_majority=by_majority)
            self._restart_node()
            await asyncio.Event().wait()  # until the restart cancels this task
        has_quorum = len(confirming) + (self._host.machine in voters) >= quorum
        if has_quorum and leader not in (None, *later) and not self._is_confirmed:
            await asyncio.to_thread(identities.confirm_boot, self._folder, self._identity)
            self._is_confirmed = True
            # Tell the other voters that this boot is confirmed.
            await asyncio.gather(*map(self._poll_voter, others))

    def _prepare_restart(self, boot: int, *, by_majority: bool) -> None:
        """Update the identity for the next boot, given that voters know boot counters up to `boot`."""
        if not self._is_confirmed:
            _log.error("this machine's disk was rolled back; restarting in a new incarnation")
            identities.renew_incarnation(self._folder, self._identity, above_boot=boot)
        elif by_majority:
            _log.error("another computer is using this machine's identity; rejoining as a new machine")
            identities.retire_cloned_key(self._folder)
        else:
            _log.error("a required voter knows a later boot of this machine; restarting")

    async def _poll_voter(self, voter: int) -> KnownBoot | None:
        try:
            known = await self._transport.request(voter, GetKnownBoot(self._is_confirmed), REQUEST_TIMEOUT_S)
        except PeerError:
            return None
        if known.boot > self._identity.boot + boots.MAX_BOOT_JUMP:
            _log.warning("machine %d reported an implausible boot counter for this machine", voter)
            return None
        if known.survivor is not None:
            self._rollback_detector.on_survivor_reported(known.survivor)
        self._reported_rollbacks.update(known.rollback_counts)
        return known

    def _update_rollback_alarm(self) -> None:
        """Raise an alarm for non-guest machines that are rolled back at every boot."""
        counts = {**self._reported_rollbacks, **self._transport.boots.repeated_rollbacks()}
        names = [
            f"“{record.name}” ({counts[record.number]} ×)"
            for record in self._host.ledger.machines()
            if record.number in counts and record.active and record.guest_token is None
        ]
        if names:
            self._host.alarms.set(Alarm.REPEATED_ROLLBACKS, names=", ".join(names))
        else:
            self._host.alarms.clear(Alarm.REPEATED_ROLLBACKS)

    # --- Persistence ---

    async def _save_loop(self) -> None:
        while True:
            await asyncio.sleep(seconds_to_next_tick(self._host.timeouts.boot_save_interval_s))
            try:
                self._update_rollback_alarm()
                self._reset_peer_alarm()
                await self._save()
            except Exception:
                _log.exception("could not save the known boots")

    def _reset_peer_alarm(self) -> None:
        """Clear `PEER_ROLLED_BACK`. Raft raises it again for as long as it applies."""
        now = asyncio.get_running_loop().time()
        if self._host.leader is not None and now - self._alarm_reset_at >= ALARM_RESET_INTERVAL_S:
            self._alarm_reset_at = now
            self._host.alarms.clear(Alarm.PEER_ROLLED_BACK)

    async def _save(self) -> None:
        registry = self._transport.boots
        if registry.is_dirty:
            try:
                await asyncio.to_thread(boots.save_boot_registry, self._folder, registry.encode())
            except OSError as error:
                registry.is_dirty = True
                _log.warning("could not write %s: %s", boots.BOOTS_FILE, error)

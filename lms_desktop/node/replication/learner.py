"""Learner replication: non-voters pull committed entries from any peer.

A pull (`PullEntries`) is a long poll that returns when there are new entries or a newer commit announcement.
Voters sign an announcement every second, and at most every 50 ms as the commit index advances. Every batch
ends at an announced entry, so the upstream peer need not be trusted: the learner commits only up to a head
hash signed by a storage node in its own ledger. A peer that sends anything else is avoided for several
minutes and reported in an alarm.

The peers form a self-organising tree. Each serves at most eight learners and redirects further ones to those.
A learner that is far behind is served by a voter, which can announce any entry. The leader serves no learners
while other voters are online, so its load does not grow with the cluster. The exception is a starved learner,
which has made no progress for a while and whose ledger may predate all other peers.

A new machine knows no storage nodes until its ledger reaches its own enrolment. It accepts announcements
provisionally and verifies them once the ledger names their signer. After that it trusts only known storage
nodes. If all of them were replaced while it was offline, it raises an alarm.
"""

import asyncio
import contextlib
import logging
from collections import Counter, deque
from collections.abc import Callable, Sequence
from random import Random
from typing import Final, NoReturn

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.validation import validate_replicated
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.raft.types import CommittedEntries
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.node.storage.segment_format import SegmentCorruptError
from lms_desktop.node.transport.clients import BAD_RESPONSE
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import FORGED_ENTRIES, Sender
from lms_desktop.protocol.alarms import Alarm, Capability
from lms_desktop.protocol.consensus import Entry, Position
from lms_desktop.protocol.peers import (
    MAX_PULL_ENTRIES,
    MAX_REDIRECT_TARGETS,
    PulledEntries,
    PullEntries,
    PullRedirect,
    SegmentsAvailable,
)
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import InvalidDataError

# --- Server ---
MAX_DOWNSTREAM_PEERS: Final = 8
MAX_BATCH_BYTES: Final = 256 << 10
MAX_CACHED_ANNOUNCEMENTS: Final = 256
ANNOUNCEMENT_SPACING: Final = 128
"""The minimum number of entries between the announcements cached for lagging learners."""
MIN_ANNOUNCE_INTERVAL_S: Final = 0.05
ANNOUNCE_INTERVAL_S: Final = 1.0


# --- Client ---
RETRY_DELAY_S: Final = 0.25
LEADER_CHECK_INTERVAL_S: Final = 0.5
MAX_UPSTREAM_LAG_S: Final = 3.0
MAX_UNKNOWN_SIGNER_STRIKES: Final = 7
"""After this many announcements by unknown signers, a peer is considered malicious and not just ahead.

With 10 s between attempts, an isolated machine reaches its isolation timeout first.
"""
FORGERY_ALARM_DURATION_S: Final = 600.0
_log = logging.getLogger(__name__)


class ForgedEntriesError(Exception):
    """An upstream peer sent data that no valid commit announcement covers."""


class _SwitchUpstreamError(Exception):
    """The upstream peer cannot serve this node and should be avoided for `backoff_s`."""

    def __init__(self, backoff_s: float) -> None:
        super().__init__(backoff_s)
        self.backoff_s = backoff_s


class ReplicationServer:
    """Serves entries and commit announcements to learners. On a voter, it also signs announcements."""

    def __init__(
        self, local_machine: LocalMachine, host: RaftHost, latest: CommitAnnouncement | None = None
    ) -> None:
        """Start serving. `latest` is the last announcement saved before this boot."""
        self._cluster = local_machine.cluster
        self._key = local_machine.identity.signing
        self._host = host
        self._ledger = host.ledger
        self._transport = host.transport
        self._loop = asyncio.get_running_loop()
        self._announcements: list[CommitAnnouncement] = []
        if (
            latest is not None
            and latest.epoch == local_machine.cluster.epoch
            and latest.index <= host.raft.commit_index
        ):
            self._announcements.append(latest)
        self._latest_at = float("-inf")
        self._timestamp = 0
        self._last_poll_at: dict[int, float] = {}
        self._sent: dict[int, CommitAnnouncement] = {}
        self._pending_polls = 0
        self._announced = asyncio.Event()
        self._announce_timer: asyncio.TimerHandle | None = None
        self.upstream: int | None = None
        """The peer that this node replicates from. It is never served, to avoid a cycle."""
        host.on_applied(lambda entries, outcomes: self._schedule_announcement())
        host.on_role_change(self._schedule_announcement)
        host.transport.on_request(PullEntries, self._handle_pull)

    async def close(self) -> None:
        if self._announce_timer is not None:
            self._announce_timer.cancel()

    @property
    def latest(self) -> CommitAnnouncement | None:
        """The newest commit announcement that the local log covers. A voter signs one on demand."""
        if self._can_announce and (
            not self._announcements or self._announcements[-1].index < self._announceable_index
        ):
            self._cache_announcement(
                self._sign_announcement(self._host.raft.log.position(self._announceable_index))
            )
        return self._announcements[-1] if self._announcements else None

    @property
    def downstream(self) -> tuple[int, ...]:
        """The machines that currently replicate from this one."""
        cutoff = self._loop.time() - self._host.timeouts.replication_stale_after_s
        return tuple(machine for machine, polled_at in self._last_poll_at.items() if polled_at >= cutoff)

    def relay(self, announcement: CommitAnnouncement) -> None:
        """Pass a verified announcement on to learners. Its entries must be in the local log."""
        self._latest_at = self._loop.time()
        if not self._announcements or announcement.index >= self._announcements[-1].index:
            self._cache_announcement(announcement)
            self._wake_pollers()

    def tick(self) -> None:
        """Expire idle learners and renew the announcement. Call once a second."""
        self._last_poll_at = {machine: self._last_poll_at[machine] for machine in self.downstream}
        self._sent = {machine: sent for machine, sent in self._sent.items() if machine in self._last_poll_at}
        if self._pending_polls:
            self._announce()

    # --- Announcing ---

    def _schedule_announcement(self) -> None:
        """Schedule a rate-limited announcement if any learner is waiting."""
        if self._pending_polls and self._announce_timer is None and self._can_announce:
            due = max(self._loop.time(), self._latest_at + MIN_ANNOUNCE_INTERVAL_S)
            self._announce_timer = self._loop.call_at(due, self._announce)

    def _announce(self) -> None:
        if self._announce_timer is not None:
            self._announce_timer.cancel()
            self._announce_timer = None
        if self._can_announce and self._host.leader is not None:
            self.relay(self._sign_announcement(self._host.raft.log.position(self._announceable_index)))

    @property
    def _can_announce(self) -> bool:
        """Whether peers trust this node's signature, which requires a voter that is a storage node."""
        return self._host.is_voter and self._ledger.is_storage_node(self._host.machine)

    @property
    def _announceable_index(self) -> int:
        """The highest index that is both applied and durable."""
        return min(self._host.applied, self._host.raft.log.stable_index)

    def _sign_announcement(self, position: Position) -> CommitAnnouncement:
        self._timestamp = max(self._timestamp + 1, self._host.clock.utc_ms())
        return CommitAnnouncement(
            self._host.machine,
            self._cluster.epoch,
            self._host.raft.term,
            self._host.leader or 0,
            position.index,
            position.head,
            self._timestamp,
            tuple(sorted(self._host.voter_match_indexes())),
        ).sign(self._cluster.cluster_id, self._key)

    def _cache_announcement(self, announcement: CommitAnnouncement) -> None:
        cached = self._announcements
        if len(cached) > 1 and cached[-1].index < cached[-2].index + ANNOUNCEMENT_SPACING:
            cached.pop()
        cached.append(announcement)
        if len(cached) > MAX_CACHED_ANNOUNCEMENTS:
            del cached[0]

    def _wake_pollers(self) -> None:
        self._announced.set()
        self._announced = asyncio.Event()

    # --- Serving ---

    async def _handle_pull(
        self, sender: Sender, request: PullEntries
    ) -> PulledEntries | SegmentsAvailable | PullRedirect:
        after = request.after
        is_far_behind = self._announceable_index - after > MAX_PULL_ENTRIES
        if not self._can_serve(sender.machine, is_far_behind, request.starved):
            return self._redirect(sender.machine)
        conflict = self._find_conflict(after, request.head)
        if conflict is not None:
            if not self._can_announce:
                raise PeerError("head_mismatch", f"Entry {after} has a different hash on this node")
            return PulledEntries((), self._sign_announcement(conflict).raw)
        base = self._host.raft.log.base
        if after < base.index and not (request.from_snapshot and self._can_announce):
            if self._can_announce and base.index <= self._host.raft.log.stable_index:
                return SegmentsAvailable(self._sign_announcement(base).raw, base.term, base.timestamp)
            return self._redirect(sender.machine)
        if not is_far_behind:
            self._last_poll_at[sender.machine] = self._loop.time()
        return await self._long_poll(sender.machine, after, request.wait_ms)

    async def _long_poll(self, machine: int, after: int, wait_ms: int) -> PulledEntries | PullRedirect:
        """Wait until there is something new for a learner whose log ends at `after`, or `wait_ms` pass."""
        deadline = self._loop.time() + wait_ms / 1000
        while True:
            announced = self._announced
            if self._loop.time() >= self._latest_at + ANNOUNCE_INTERVAL_S:
                self._announce()
            response = self._build_response(machine, after)
            if response is not None:
                return response
            self._pending_polls += 1
            if self._announceable_index > after:
                self._schedule_announcement()
            try:
                async with asyncio.timeout_at(deadline):
                    await announced.wait()
            except TimeoutError:
                return PulledEntries((), None)
            finally:
                self._pending_polls -= 1

    def _find_conflict(self, index: int, head: bytes) -> Position | None:
        """Return the committed position at `index` if its hash differs from the learner's `head`."""
        raft = self._host.raft
        with contextlib.suppress(SegmentCorruptError):  # The learner verifies what it downloads anyway.
            entry = (
                self._host.entry(index) if index <= min(raft.commit_index, raft.log.stable_index) else None
            )
            if entry is not None and entry.head != head:
                return entry.position
        return None

    def _can_serve(self, machine: int, is_far_behind: bool, starved: bool) -> bool:
        host = self._host
        if not host.alarms.allows(Capability.REPLICATE) or machine == self.upstream:
            return False
        others = [voter for voter in host.voters if voter != host.machine]
        if host.is_leader and not starved and any(map(self._transport.is_online, others)):
            return False
        is_announcing = self._can_announce and host.leader is not None
        # During an election, a voter may need entries that it lost in a rollback.
        is_electing = host.leader is None and machine in host.voters
        if (
            not is_announcing
            and not is_electing
            and self._loop.time() > self._latest_at + self._host.timeouts.replication_stale_after_s
        ):
            return False
        downstream = self.downstream
        return (
            (is_far_behind and is_announcing)
            or machine in downstream
            or len(downstream) < MAX_DOWNSTREAM_PEERS
        )

    def _redirect(self, requester: int) -> PullRedirect:
        """Redirect a learner to the non-leader voters and to this node's downstream peers."""
        host = self._host
        voters = [peer for peer in host.voters if peer not in (host.leader, host.machine, requester)]
        online = [voter for voter in voters if self._transport.is_online(voter)]
        alternatives = dict.fromkeys([*online, *(peer for peer in self.downstream if peer != requester)])
        return PullRedirect(tuple(alternatives)[:MAX_REDIRECT_TARGETS])

    def _build_response(self, machine: int, after: int) -> PulledEntries | PullRedirect | None:
        """Build the response for a learner whose log ends at `after`, or None if nothing is new."""
        if not self._announcements:
            return None
        latest = self._announcements[-1]
        if latest.index <= after:
            if self._sent.get(machine) is latest:
                return None
            self._sent[machine] = latest
            return PulledEntries((), latest.raw)
        stop = min(latest.index, after + MAX_PULL_ENTRIES)
        entries = self._host.raft.entries(after + 1, stop + 1, MAX_BATCH_BYTES)
        last = entries[-1].index
        if last < latest.index:
            if self._can_announce:
                latest = self._sign_announcement(self._host.raft.log.position(last))
            else:
                covered = [cached for cached in self._announcements if after < cached.index <= last]
                if not covered:
                    return self._redirect(machine)
                latest = covered[-1]
        self._sent[machine] = latest
        return PulledEntries(tuple(entry for entry in entries if entry.index <= latest.index), latest.raw)


class ReplicationClient:
    """A background task that pulls committed entries from a peer while no leader contacts this node.

    It uses one upstream peer at a time, and switches when that peer times out, disconnects or sends only
    stale announcements. `fetch` starts a segment download up to a position, and returns False if no segment
    ends there.
    """

    def __init__(
        self,
        local_machine: LocalMachine,
        host: RaftHost,
        gossip: Gossip,
        server: ReplicationServer,
        fetch: Callable[[Position], bool],
    ) -> None:
        self._cluster = local_machine.cluster
        self._host = host
        self._ledger = host.ledger
        self._transport = host.transport
        self._reports = gossip.reports
        self._server = server
        self._fetch = fetch
        self._random = Random()
        self._loop = asyncio.get_running_loop()
        self._task: asyncio.Task[None] | None = None
        self._redirects: Sequence[int] = ()
        self._backoff_until: dict[int, float] = {}
        self._unreachable_until: dict[int, float] = {}
        """Unlike `_backoff_until`, this ends when a voter reconnects."""
        self._interrupt: asyncio.Timeout | None = None
        self._last_announced: dict[int, tuple[int, int]] = {}
        self._strikes: Counter[int] = Counter()
        self._unverified: CommitAnnouncement | None = None
        self._verify_deadline = 0.0
        self._voter_progress: deque[tuple[float, int]] = deque(maxlen=64)
        self._started_at = self._loop.time()
        self._is_bootstrapping = False
        self._progress_at = float("-inf")
        self._forgery_at = float("-inf")
        self.forgery_counts: Counter[int] = Counter()
        """The number of forged responses from each machine."""
        host.transport.on_disconnect(self._on_voter_disconnected)
        host.transport.authenticator.on_authenticated(self._on_peer_connected)

    def start(self) -> None:
        self._started_at = self._loop.time()
        self._is_bootstrapping = not self._ledger.is_enrolled(self._host.machine)
        self._task = self._loop.create_task(self._run())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    @property
    def upstream(self) -> int | None:
        """The ID of the peer that this node currently replicates from, if any."""
        return self._server.upstream

    # --- Choosing an upstream peer ---

    async def _run(self) -> None:
        while True:
            try:
                self._expire_state()
                self._check_stranded()
                needs_upstream = self._host.leadership.needs_upstream
                if not needs_upstream and self._ledger.storage_node(self._host.leader or 0) is not None:
                    self._is_bootstrapping = False  # A known leader is replicating to this node.
                machine = self._choose_upstream() if needs_upstream else None
                if machine is None:
                    await asyncio.sleep(seconds_to_next_tick(LEADER_CHECK_INTERVAL_S))
                else:
                    await self._replicate_from(machine)
            except Exception:
                _log.exception("learner replication failed")
                await asyncio.sleep(self._host.timeouts.replication_request_timeout_s)

    def _on_voter_disconnected(self, machine: int) -> None:
        """Stop replicating from a voter that has just disconnected.

        Otherwise it could be chosen again, because for a few seconds it still counts as online and peers
        still recommend it.
        """
        if self._transport.is_online(machine):
            self._mark_unreachable(machine)
            if machine == self.upstream and self._interrupt is not None and not self._interrupt.expired():
                self._interrupt.reschedule(self._loop.time())

    def _on_peer_connected(self, machine: int) -> None:
        """Allow replication from a voter again as soon as it reconnects.

        In a rolling restart, that voter is soon the only one that serves learners.
        """
        if machine in self._host.voters:
            self._unreachable_until.pop(machine, None)

    def _mark_unreachable(self, machine: int) -> None:
        self._unreachable_until[machine] = (
            self._loop.time() + self._host.timeouts.upstream_unreachable_backoff_s
        )

    def _expire_state(self) -> None:
        now = self._loop.time()
        self._backoff_until, self._unreachable_until = (
            {machine: until for machine, until in deadlines.items() if until > now}
            for deadlines in (self._backoff_until, self._unreachable_until)
        )
        if now > self._progress_at + self._host.timeouts.replication_request_timeout_s:
            self._host.leadership.record_announcement(None, ())
        if now > self._forgery_at + FORGERY_ALARM_DURATION_S:
            self._host.alarms.clear(Alarm.BAD_REPLICATION_SOURCE)

    def _check_stranded(self) -> None:
        """Raise an alarm if only unknown machines connect, which suggests all known ones were replaced."""
        if self._host.leader is not None:
            self._host.alarms.clear(Alarm.STRANDED)
            return
        attempts = self._transport.authenticator.rejected_attempts
        since = self._host.clock.utc_ms() - self._host.timeouts.isolation_timeout_s * 1000
        if attempts and attempts[-1].last_ms > since and self._is_isolated:
            self._host.alarms.set(Alarm.STRANDED, other=attempts[-1].address)

    def _choose_upstream(self) -> int | None:
        """Pick a random peer from the most preferred group that is not empty.

        The order is: redirect targets, online non-leader voters, other online peers, any peer. A starved node
        tries voters first, because its redirect targets may be withholding entries.
        """
        avoided = self._backoff_until | self._unreachable_until
        peers = [peer for peer in self._transport.peers if peer not in avoided]
        online = [peer for peer in peers if self._transport.is_online(peer)]
        leaders = {machine for machine, report in self._reports.items() if report.status.role == "leader"}
        leaders.add(self._host.leader or 0)
        voters = self._host.voters
        for candidates in (
            [peer for peer in online if peer in voters and self._is_starved],
            [peer for peer in self._redirects if peer in peers],
            [peer for peer in online if peer in voters and peer not in leaders],
            [peer for peer in online if peer not in leaders],
            online,
            peers,
        ):
            if candidates:
                return self._random.choice(candidates)
        return None

    @property
    def _is_starved(self) -> bool:
        return (
            self._loop.time()
            > max(self._started_at, self._progress_at) + self._host.timeouts.replication_leader_fallback_s
        )

    # --- Pulling from one peer ---

    async def _replicate_from(self, machine: int) -> None:
        """Pull from a peer until it fails, then put it into backoff."""
        self._redirects = ()
        self._server.upstream = machine
        try:
            async with asyncio.timeout(None) as self._interrupt:
                await self._pull_loop(machine)
        except TimeoutError:
            _log.info("upstream machine %d disconnected", machine)
        except _SwitchUpstreamError as switch:
            self._back_off(machine, switch.backoff_s)
        except PeerError as error:
            _log.info("cannot replicate from machine %d: %s", machine, error)
            if error.code == BAD_RESPONSE:
                self._report_forgery(machine, "a malformed response")
            else:
                self._mark_unreachable(machine)
        except (ForgedEntriesError, InvalidDataError) as forgery:
            self._report_forgery(machine, str(forgery))
        finally:
            self._server.upstream = self._interrupt = None

    def _back_off(self, machine: int, backoff_s: float) -> None:
        self._backoff_until[machine] = self._loop.time() + backoff_s

    def _report_forgery(self, machine: int, reason: str) -> None:
        self._back_off(machine, self._host.timeouts.upstream_invalid_backoff_s)
        self._forgery_at = self._loop.time()
        self.forgery_counts[machine] += 1
        self._transport.dropped.record(FORGED_ENTRIES, machine)
        self._host.alarms.set(Alarm.BAD_REPLICATION_SOURCE, machine=machine, reason=reason)
        _log.error("machine %d sent invalid replication data: %s", machine, reason)

    async def _pull_loop(self, machine: int) -> None:
        stale_at = self._loop.time() + self._host.timeouts.replication_stale_after_s
        last_commit = -1
        while self._host.leadership.needs_upstream:
            self._verify_provisional()
            committed = self._commit_position()
            request = PullEntries(
                committed.index,
                committed.head,
                self._host.timeouts.replication_poll_ms,
                self._is_starved,
                self._host.storage.snapshot_index > 0,
            )
            response = await self._pull(machine, request)
            if isinstance(response, PullRedirect):
                self._redirects = [peer for peer in response.machines if peer != self._host.machine]
                raise _SwitchUpstreamError(self._host.timeouts.upstream_busy_backoff_s)
            if isinstance(response, SegmentsAvailable):
                announcement = CommitAnnouncement.parse(response.announcement)
                if announcement.index > committed.index:
                    self._accept_announcement(announcement)
                    if not self._fetch(
                        Position(announcement.index, response.term, announcement.head, response.timestamp)
                    ):
                        raise ForgedEntriesError("a position that is not a segment boundary")
                    if committed.index > last_commit:
                        last_commit = committed.index
                        stale_at = self._loop.time() + self._host.timeouts.replication_segment_timeout_s
                await asyncio.sleep(RETRY_DELAY_S)
            elif (
                await self._handle_response(committed, response)
                or self._host.raft.commit_index > committed.index
            ):
                stale_at = self._loop.time() + self._host.timeouts.replication_stale_after_s
            if self._loop.time() > stale_at:
                raise _SwitchUpstreamError(self._host.timeouts.upstream_stale_backoff_s)

    async def _pull(
        self, machine: int, request: PullEntries
    ) -> PulledEntries | SegmentsAvailable | PullRedirect:
        """Request entries from a peer.

        A storage node may take any time while it keeps sending. Other peers are less trusted, and must finish
        within `replication_relay_timeout_s`.
        """
        timeouts = self._host.timeouts
        is_trusted = self._lacks_trust_anchor or self._ledger.is_storage_node(machine)
        try:
            async with asyncio.timeout(None if is_trusted else timeouts.replication_relay_timeout_s):
                return await self._transport.request(machine, request, timeouts.replication_request_timeout_s)
        except TimeoutError:
            raise _SwitchUpstreamError(timeouts.upstream_stale_backoff_s) from None

    # --- Verifying responses ---

    def _commit_position(self) -> Position:
        return self._host.raft.log.position(self._host.raft.commit_index)

    async def _handle_response(self, committed: Position, response: PulledEntries) -> bool:
        """Append the entries after `committed`. Return whether the announcement is verified and fresh.

        Raises:
            ForgedEntriesError: The announcement is forged or does not cover the entries.
            InvalidDataError: The announcement is malformed.
        """
        announcement = (
            CommitAnnouncement.parse(response.announcement) if response.announcement is not None else None
        )
        if announcement is not None and announcement.index > committed.index:
            is_verified = self._accept_announcement(announcement)
            await self._append_entries(committed, response.entries, announcement, is_verified)
        elif response.entries:
            raise ForgedEntriesError("entries that no voter announced")
        else:
            is_verified = announcement is not None and self._verify_announcement(announcement)
            if announcement is not None and self._conflicts_with_log(announcement):
                if is_verified:
                    raise _SwitchUpstreamError(self._host.timeouts.upstream_stale_backoff_s)
                self._reject_unknown_signer(announcement)
        if announcement is None or not is_verified or not self._record_if_fresh(announcement):
            return False
        if (announcement.index, announcement.head) == (committed.index, committed.head):
            self._server.relay(announcement)  # Downstream peers need it as a heartbeat.
        return True

    def _conflicts_with_log(self, announcement: CommitAnnouncement) -> bool:
        entry = self._host.entry(announcement.index)
        return entry is not None and entry.head != announcement.head

    async def _append_entries(
        self,
        committed: Position,
        entries: Sequence[Entry],
        announcement: CommitAnnouncement,
        is_verified: bool,
    ) -> None:
        """Pass entries to the core if they hash to the announced head, or raise `ForgedEntriesError`."""
        if not entries or (entries[-1].index, entries[-1].head) != (announcement.index, announcement.head):
            raise ForgedEntriesError("entries that no voter announced")
        if self._host.raft.log.find_invalid_entry(committed, entries) is not None:
            raise ForgedEntriesError("entries that break the hash chain")
        reason = validate_replicated(entries, self._host.raft.configuration, self._host)
        if reason is not None:
            raise ForgedEntriesError(f"invalid entries: {reason}")
        if not self._host.is_disk_full:
            self._host.step(CommittedEntries(entries, announcement.index, announcement.head))
        await self._host.flush()  # Pull no faster than the disk can write.
        if self._host.raft.commit_index < announcement.index:
            await asyncio.sleep(RETRY_DELAY_S)  # The disk is full, or a leader has made contact.
        elif is_verified:
            self._unverified = None  # The verified head covers all earlier entries.
            self._is_bootstrapping = False
            self._server.relay(announcement)

    def _accept_announcement(self, announcement: CommitAnnouncement) -> bool:
        """Return True if the announcement is verified, or False if a new node accepts it provisionally.

        Raises:
            ForgedEntriesError: The announcement is forged.
            _SwitchUpstreamError: Its signer is not a known storage node.
        """
        if self._verify_announcement(announcement):
            self._host.alarms.clear(Alarm.STRANDED)
            return True
        if not self._lacks_trust_anchor and self._unverified is None:
            self._reject_unknown_signer(announcement)
        self._unverified = announcement
        self._verify_deadline = self._loop.time() + self._host.timeouts.isolation_timeout_s
        return False

    def _verify_announcement(self, announcement: CommitAnnouncement) -> bool:
        """Return whether a known storage node signed this. Raise `ForgedEntriesError` if it is invalid."""
        if announcement.epoch != self._cluster.epoch:
            raise ForgedEntriesError("an announcement from another epoch")
        record = self._ledger.storage_node(announcement.voter)
        if record is None:
            return False
        if not announcement.verify(self._cluster.cluster_id, record.signing_public):
            raise ForgedEntriesError("an announcement with an invalid signature")
        return True

    def _reject_unknown_signer(self, announcement: CommitAnnouncement) -> NoReturn:
        """Switch upstream if the signer may be a new storage node, or raise `ForgedEntriesError`."""
        record = self._ledger.machine(announcement.voter)
        upstream = self._server.upstream or 0
        if self._is_isolated:
            self._host.alarms.set(Alarm.STRANDED, other=announcement.voter)
        else:
            self._strikes[upstream] += 1
            if self._strikes[upstream] >= MAX_UNKNOWN_SIGNER_STRIKES:
                raise ForgedEntriesError("an announcement from a machine that is not a storage node")
        if record is not None and not record.active:
            raise ForgedEntriesError("an announcement from a removed machine")
        raise _SwitchUpstreamError(self._host.timeouts.upstream_stale_backoff_s)

    @property
    def _lacks_trust_anchor(self) -> bool:
        """Whether this node's ledger cannot tell it which signers to trust yet.

        Never true for a voter, whose acknowledged entries must not be overwritten by unverified ones.
        """
        if not self._is_bootstrapping or self._host.is_voter:
            return False
        return self._is_isolated or not self._ledger.is_enrolled(self._host.machine)

    @property
    def _is_isolated(self) -> bool:
        """Whether no known storage node has been seen for the whole isolation timeout."""
        timeout_s = self._host.timeouts.isolation_timeout_s
        return self._loop.time() > self._started_at + timeout_s and not any(
            self._transport.seen_within(storage_node, timeout_s)
            for storage_node in self._ledger.storage_nodes()
        )

    def _verify_provisional(self) -> None:
        """Verify a provisionally accepted announcement once the ledger names its signer.

        A later verified announcement also settles it. If neither happens in time, an alarm is raised.
        """
        announcement = self._unverified
        if announcement is None or self._host.applied < announcement.index:
            return
        record = self._ledger.storage_node(announcement.voter)
        if record is not None:
            self._unverified = None
            is_acceptable = announcement.verify(self._cluster.cluster_id, record.signing_public)
        else:
            is_acceptable = self._lacks_trust_anchor or self._loop.time() < self._verify_deadline
        if not is_acceptable:
            self._unverified = None
            self._host.alarms.set(Alarm.UNVERIFIED_LOG, index=announcement.index)

    def _record_if_fresh(self, announcement: CommitAnnouncement) -> bool:
        """Record an announcement that is new and does not lag the voters' gossip. Return whether it is."""
        # Timestamps can decrease across terms after a clock fix.
        version = announcement.term, announcement.timestamp
        if version <= self._last_announced.get(announcement.voter, (0, 0)):
            return False
        self._last_announced[announcement.voter] = version
        if announcement.index < self._min_expected_index():
            return False
        self._progress_at = self._loop.time()
        if announcement.term >= self._host.raft.term:
            self._host.leadership.record_announcement(announcement.leader or None, announcement.holders)
        return True

    def _min_expected_index(self) -> int:
        """Return the applied index that two voters (or the only one) had reported a few seconds ago."""
        now = self._loop.time()
        voters = self._host.voters
        applied = sorted(
            (self._reports[voter].status.applied for voter in voters if voter in self._reports), reverse=True
        )
        expected = applied[min(1, len(voters) - 1)] if len(applied) > min(1, len(voters) - 1) else 0
        if not self._voter_progress or expected > self._voter_progress[-1][1]:
            self._voter_progress.append((now, expected))
        while len(self._voter_progress) > 1 and self._voter_progress[1][0] <= now - MAX_UPSTREAM_LAG_S:
            self._voter_progress.popleft()
        since, expected = self._voter_progress[0]
        return expected if since <= now - MAX_UPSTREAM_LAG_S else 0

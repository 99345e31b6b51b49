"""Validation of a leader's entries before they reach the Raft core, and clock skew detection.

An append is truncated at its first invalid entry, which Raft treats like a lost message. The leader is then
ignored for the rest of its term. If a majority does so, a new leader is elected; a single objector merely
appears to be offline.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from msgspec.structs import replace

from lms_desktop.node.ledger.clock_correction import ClockCorrection
from lms_desktop.node.machine.runtime import TIME_SYNC_GRACE_MS, Clock
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.types import SetClock
from lms_desktop.protocol.consensus import (
    CONFIG_ENTRY_TYPES,
    EARLIEST_PLAUSIBLE_MS,
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    decode_configuration,
)
from lms_desktop.trust.envelope import COMMAND_ENTRY_TYPE, is_erased
from lms_desktop.wire import InvalidDataError, encode

MAX_FUTURE_MS = 120_000
"""How far ahead of the local clock a leader may advance the timestamp."""

MAX_CLOCK_SKEW_MS = 30_000
"""A node that is further than this from the voters' median neither checks timestamps nor leads."""

MAX_CLOCK_LAG_MS = MAX_FUTURE_MS + MAX_CLOCK_SKEW_MS
"""How far a clock may be behind cluster time before it counts as wrong.

No leader could have advanced cluster time further than this beyond the true time.
"""

CLOCK_SAMPLE_TTL_MS = 10_000

MAX_TERMS_PER_MS: Final = 1 << 20
"""Terms are capped at this many per millisecond since 1970, which lasts until the year 2248."""
TERM_MARGIN: Final = 1 << 10
"""A term at most this far above the current one is accepted regardless of the clock."""


@dataclass(frozen=True, slots=True)
class Cutoff:
    """Accept only the first `keep` entries.

    `reason` says why the next entry is invalid. It is None if the entry merely cannot be verified yet.
    """

    keep: int
    reason: str | None


class ConfigurationReader(Protocol):
    """Decodes the configuration in a GENESIS or RESTART entry."""

    def configuration_of(self, entry: Entry) -> Configuration: ...


class MachineRegistry(ConfigurationReader, Protocol):
    """The ledger queries that validation needs, answered as of the applied index."""

    @property
    def applied(self) -> int: ...
    def is_storage_node(self, machine: int) -> bool: ...
    def is_enrolled(self, machine: int) -> bool: ...


class _PermissiveRegistry:
    """A registry that accepts every machine, for non-voters, which check only well-formedness."""

    def __init__(self, reader: ConfigurationReader) -> None:
        self.configuration_of = reader.configuration_of

    applied = 1 << 62

    def is_storage_node(self, machine: int) -> bool:
        return True

    def is_enrolled(self, machine: int) -> bool:
        return True


def may_lead(raft: Raft, registry: MachineRegistry, machine: int) -> bool:
    """Return whether to accept appends and vote requests from `machine`.

    It must be a known voter, or a storage node, which may have been promoted since. A new machine knows of
    neither until it has replicated enough of the log from its peers.
    """
    return machine in raft.voters or registry.is_storage_node(machine)


def is_term_plausible(raft: Raft, term: int, utc_ms: int) -> bool:
    """Return whether a term that a peer names could have been reached by `utc_ms`, in cluster time.

    This stops a malicious node from exhausting the term space. Any plausible term is adopted immediately, so
    voters whose terms were driven apart converge on their next messages.

    Safety does not depend on this check or on clocks, because adopting a higher term revokes no vote or
    acknowledgement. A slow clock only delays accepting inflated terms, and `TERM_MARGIN` leaves room for
    elections even if all clocks are slow.
    """
    max_term = max(utc_ms, EARLIEST_PLAUSIBLE_MS) * MAX_TERMS_PER_MS
    return term <= max(max_term, raft.term + TERM_MARGIN)


def can_skip_validation(entries: Sequence[Entry], now_ms: int) -> bool:
    """Return whether all entries are unerased commands with acceptable timestamps (the fast path)."""
    latest = now_ms + MAX_FUTURE_MS
    return all(
        entry.type == COMMAND_ENTRY_TYPE and entry.timestamp <= latest and not is_erased(entry.payload)
        for entry in entries
    )


def validate_append(
    raft: Raft,
    append: AppendEntries,
    registry: MachineRegistry,
    now_ms: int | None,
    peer_applied: int | None = None,
    is_apply_blocked: bool = False,
) -> tuple[AppendEntries, str | None]:
    """Validate the configurations, tombstones and timestamps in an append.

    The result must be the next event passed to `raft`. An append that starts beyond the end of the log is
    returned unchecked, since the core will reject it.

    Args:
        raft: The local core.
        append: The leader's message.
        registry: The enrolled machines.
        now_ms: UTC time, or None to skip timestamp checks because the local clock is skewed.
        peer_applied: The highest applied index reported by a voter other than the leader. If None, the
            leader's commit index is trusted without corroboration.
        is_apply_blocked: The ledger cannot advance until it has later entries, so configurations up to the
            leader's commit index are trusted.

    Returns:
        The accepted prefix of the append, and the reason for truncating it if the leader is at fault.
    """
    if append.prev_index > raft.log.last.index:
        return append, None
    is_voter = raft.server in raft.configuration.voters
    committed_count = max(raft.commit_index - append.prev_index, 0)
    entries = append.entries[committed_count:]
    prev_index = append.prev_index + committed_count

    def previous_timestamp() -> int:
        return (
            raft.entries(prev_index, prev_index + 1, 1)[0].timestamp
            if 0 < prev_index <= raft.log.last.index
            else 0
        )

    trusted_index = append.commit if is_apply_blocked else 0
    cutoffs = [
        check_configurations(
            entries,
            raft.configuration,
            registry if is_voter else _PermissiveRegistry(registry),
            trusted_index,
        )
    ]
    cutoffs.append(check_erased_entries(entries, append.commit, peer_applied if is_voter else None))
    if is_voter and now_ms is not None:
        cutoffs.append(check_timestamps(entries, previous_timestamp, now_ms, append.commit, peer_applied))
        cutoffs.append(check_clock_entries(entries, append, peer_applied, now_ms))
    cutoff = min((item for item in cutoffs if item is not None), key=lambda item: item.keep, default=None)
    if cutoff is None:
        return append, None
    return truncate_append(append, committed_count + cutoff.keep), cutoff.reason


def validate_replicated(
    entries: Sequence[Entry], current: Configuration, reader: ConfigurationReader
) -> str | None:
    """Return why entries pulled from a peer contain a malformed configuration, or None if they do not."""
    cutoff = check_configurations(entries, current, _PermissiveRegistry(reader))
    return cutoff.reason if cutoff is not None else None


def check_timestamps(
    entries: Sequence[Entry],
    previous: Callable[[], int],
    now_ms: int,
    commit: int = 0,
    peer_applied: int | None = None,
) -> Cutoff | None:
    """Find the first entry that advances cluster time to more than two minutes past `now_ms` (UTC).

    `previous` lazily returns the timestamp before the first entry. Committed entries are treated as in
    `check_clock_entries`, because all clocks may have been fast while this machine was offline.
    """
    if all(entry.timestamp <= now_ms + MAX_FUTURE_MS for entry in entries):
        return None
    last_timestamp = previous()
    for offset, entry in enumerate(entries):
        is_committed = entry.index <= commit and (peer_applied is None or entry.index <= peer_applied)
        if entry.timestamp > max(last_timestamp, now_ms + MAX_FUTURE_MS) and not is_committed:
            if entry.index <= commit:
                return Cutoff(offset, None)
            ahead_s = (entry.timestamp - now_ms) // 1000
            return Cutoff(offset, f"its clock is {ahead_s} s ahead of this machine's")
        last_timestamp = entry.timestamp
    return None


def check_clock_entries(
    entries: Sequence[Entry], append: AppendEntries, peer_applied: int | None, now_ms: int
) -> Cutoff | None:
    """Find the first CLOCK entry of the leader's term that is over two minutes from `now_ms` (UTC).

    An entry that the leader reports as committed is accepted once another voter has applied it, and deferred
    until then. Entries from earlier terms are accepted, because a new leader cannot withdraw them. The ledger
    limits their effect (see `ledger.clock_correction`).
    """
    for offset, entry in enumerate(entries):
        if entry.type != EntryType.CLOCK or entry.term < append.term:
            continue
        offset_s = (entry.timestamp - now_ms) // 1000
        if abs(offset_s) <= MAX_FUTURE_MS // 1000:
            continue
        if entry.index > append.commit:
            return Cutoff(offset, f"it sets the cluster time {offset_s} s away from this machine's clock")
        if peer_applied is not None and entry.index > peer_applied:
            return Cutoff(offset, None)
    return None


def check_erased_entries(
    entries: Sequence[Entry], commit: int, peer_applied: int | None = None
) -> Cutoff | None:
    """Find the first erased entry (tombstone) from the leader that no committed purge could explain.

    A purge always follows the entry that it erases, so a tombstone at or beyond the commit index is invalid.
    If no other voter has reported applying a later entry, the tombstone is only deferred, because such
    reports lag.
    """
    for offset, entry in enumerate(entries):
        if not is_erased(entry.payload) or entry.type != EntryType.COMMAND:
            continue
        if entry.index >= commit:
            return Cutoff(offset, f"it omits the content of entry {entry.index}, which was never erased")
        if peer_applied is not None and entry.index >= peer_applied:
            return Cutoff(offset, None)
    return None


def check_configurations(
    entries: Sequence[Entry], current: Configuration, registry: MachineRegistry, trusted_index: int = 0
) -> Cutoff | None:
    """Find the first configuration that adds an unenrolled learner or a voter that is no storage node.

    A configuration that refers to an index not yet applied locally is deferred until the leader resends it.
    Up to `trusted_index`, only well-formedness is checked.
    """
    for offset, entry in enumerate(entries):
        if entry.type not in CONFIG_ENTRY_TYPES:
            continue
        if entry.type == EntryType.RESTART and not isinstance(registry, _PermissiveRegistry):
            return Cutoff(
                offset, f"it starts a new epoch at entry {entry.index} while this machine is a voter"
            )
        try:
            if entry.type in (EntryType.GENESIS, EntryType.RESTART):
                current = registry.configuration_of(entry)
                continue
            proposed, admitted_index = decode_configuration(entry.payload)
        except InvalidDataError as error:
            return Cutoff(offset, f"its configuration at entry {entry.index} is not valid ({error})")
        if admitted_index >= entry.index:
            return Cutoff(offset, f"its configuration at entry {entry.index} refers to a later one")
        if entry.index > trusted_index:
            if admitted_index > registry.applied:
                return Cutoff(offset, None)
            if problem := _check_new_members(current, proposed, registry):
                return Cutoff(offset, problem)
        current = proposed
    return None


def _check_new_members(
    current: Configuration, proposed: Configuration, registry: MachineRegistry
) -> str | None:
    """Return why a voter or learner that `proposed` adds is not allowed, or None if all are."""
    voters = {server.machine for server in current.voters}
    members = voters | {server.machine for server in current.learners}
    for server in proposed.voters:
        if server.machine not in voters and not registry.is_storage_node(server.machine):
            return f"it promotes machine {server.machine}, which is not a storage node"
    for server in proposed.learners:
        if server.machine not in members and not registry.is_enrolled(server.machine):
            return f"it adds machine {server.machine}, which is not enrolled"
    return None


def truncate_append(append: AppendEntries, keep: int) -> AppendEntries:
    """Return a copy of the append with only its first `keep` entries."""
    return replace(append, entries=append.entries[:keep])


class ClockOffsets:
    """The offsets of peers' clocks from the local clock, sampled from gossip. `now_ms` is monotonic."""

    def __init__(self) -> None:
        self._offsets: dict[int, tuple[int, int]] = {}

    def record(self, machine: int, peer_utc_ms: int, local_utc_ms: int, now_ms: int) -> None:
        """Store a sample of a peer's clock."""
        self._offsets[machine] = peer_utc_ms - local_utc_ms, now_ms

    def skew_ms(self, voters: Sequence[int], self_id: int, now_ms: int, behind_ms: int) -> int:
        """Return how far the local clock is from the voters' median, in milliseconds.

        `behind_ms` is how far the local clock lags cluster time. Of two voters that disagree, one that lags
        cluster time too far is wrong, as after a dead battery. Otherwise the faster clock is treated as
        wrong, because its timestamps would be rejected and nothing could commit. A non-voter is correct if it
        agrees with either.
        """
        offsets = self._recent_offsets(voters, self_id, now_ms)
        if len(offsets) >= 3:
            return abs(offsets[len(offsets) // 2])
        if self_id not in voters:
            return min(map(abs, offsets), default=0)
        peer_offset = sum(offsets)  # The local offset is 0.
        is_lagging = behind_ms > MAX_CLOCK_LAG_MS
        if is_lagging != (behind_ms - peer_offset > MAX_CLOCK_LAG_MS):
            return abs(peer_offset) if is_lagging else 0
        return max(0, -peer_offset)

    def median_offset_ms(self, voters: Sequence[int], self_id: int, now_ms: int) -> int:
        """Return how far the voters' median is ahead of the local clock, or 0 with too few samples."""
        offsets = self._recent_offsets(voters, self_id, now_ms)
        return offsets[len(offsets) // 2] if self.has_median(voters, self_id, now_ms) else 0

    def has_median(self, voters: Sequence[int], self_id: int, now_ms: int) -> bool:
        """Return whether there are enough samples for `median_offset_ms`."""
        return len(self._recent_offsets(voters, self_id, now_ms)) >= (3 if self_id in voters else 1)

    def has_quorum_in_sync(self, voters: Sequence[int], self_id: int, now_ms: int) -> bool:
        """Return whether a majority of voters are within `MAX_CLOCK_SKEW_MS` of the local clock."""
        in_sync = [
            offset
            for offset in self._recent_offsets(voters, self_id, now_ms)
            if abs(offset) <= MAX_CLOCK_SKEW_MS
        ]
        return 2 * len(in_sync) > len(voters)

    def _recent_offsets(self, voters: Sequence[int], self_id: int, now_ms: int) -> list[int]:
        offsets = [
            sample[0]
            for machine in voters
            if machine != self_id
            and (sample := self._offsets.get(machine))
            and now_ms - sample[1] <= CLOCK_SAMPLE_TTL_MS
        ]
        return sorted([*offsets, 0] if self_id in voters else offsets)


class ClockMonitor:
    """Tracks the skew between the local clock and the voters' clocks.

    While `is_in_sync` is False, the node neither checks timestamps nor leads.
    """

    def __init__(self, clock: Clock, machine: int) -> None:
        self._clock = clock
        self._machine = machine
        self._offsets = ClockOffsets()
        self._voter_epochs: dict[int, int] = {}  # each voter's time when our monotonic clock read 0
        self.is_in_sync = True
        self.has_voter_sample = False
        """Whether another voter has ever reported its time."""
        self.skew_ms = 0
        self.cluster_offset_ms = 0
        """How far the voters are ahead, rounded to whole minutes. The app uses it to show due dates."""
        self._last_median = 0, 0  # `cluster_offset_ms`, and the local time at monotonic 0 when it was taken
        self._wall_offset_ms = clock.utc_ms() - clock.monotonic_ms()

    def record_peer_time(self, machine: int, utc_ms: int, voters: Sequence[int], cluster_time: int) -> bool:
        """Update the skew from a peer's reported time. Return whether `is_in_sync` changed."""
        now = self._clock.monotonic_ms()
        local_utc_ms = self._clock.utc_ms()
        self._offsets.record(machine, utc_ms, local_utc_ms, now)
        if machine in voters:
            self._voter_epochs[machine] = utc_ms - now
        self.has_voter_sample = self.has_voter_sample or machine in voters
        self.skew_ms = self._offsets.skew_ms(voters, self._machine, now, cluster_time - local_utc_ms)
        was_in_sync = self.is_in_sync
        self.is_in_sync = self.skew_ms <= MAX_CLOCK_SKEW_MS
        ahead = self._offsets.median_offset_ms(voters, self._machine, now)
        self.cluster_offset_ms = round(ahead / 60_000) * 60_000
        if len(voters) < 3 or self._offsets.has_median(voters, self._machine, now):
            self._last_median = self.cluster_offset_ms, local_utc_ms - now
        return self.is_in_sync != was_in_sync

    def last_offset_ms(self) -> int:
        """Return the last measured offset of the voters' clocks from the local clock, in ms.

        It remains valid while the voters are switched off.

        The offset is dropped if the local clock has been set since.
        """
        now = self._clock.utc_ms()
        (offset, origin) = self._last_median
        return offset if abs(now - self._clock.monotonic_ms() - origin) < 30_000 else 0

    def time_of(self, voter: int | None) -> int | None:
        """Return the time by a voter's clock, or None if unknown. The local wall clock does not affect it."""
        if voter == self._machine:
            return self._clock.utc_ms()
        return self._voter_epochs[voter] + self._clock.monotonic_ms() if voter in self._voter_epochs else None

    def correction_event(self, cluster_time: int, voters: Sequence[int]) -> SetClock | None:
        """Return an event that resets cluster time if it is in the future, or None.

        A majority of voters must agree on the time, and this computer must have had time to synchronise its
        clock. The payload says how many milliseconds the local clock was set back during this boot, or 0.
        """
        now = self._clock.utc_ms()
        uptime_ms = self._clock.monotonic_ms()
        if cluster_time <= now + MAX_FUTURE_MS:
            self._wall_offset_ms = now - uptime_ms
        elif (
            now >= EARLIEST_PLAUSIBLE_MS
            and uptime_ms >= TIME_SYNC_GRACE_MS
            and self._offsets.has_quorum_in_sync(voters, self._machine, uptime_ms)
        ):
            return SetClock(now, encode(ClockCorrection(max(0, self._wall_offset_ms - (now - uptime_ms)))))
        return None

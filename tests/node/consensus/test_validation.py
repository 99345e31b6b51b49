"""Validation of a leader's entries, and clock skew detection."""

import pytest
from msgspec.structs import replace

from lms_desktop.node.consensus.validation import (
    CLOCK_SAMPLE_TTL_MS,
    MAX_CLOCK_SKEW_MS,
    MAX_FUTURE_MS,
    ClockMonitor,
    ClockOffsets,
    Cutoff,
    can_skip_validation,
    check_clock_entries,
    check_configurations,
    check_erased_entries,
    check_timestamps,
)
from lms_desktop.node.ledger.clock_correction import ClockCorrection
from lms_desktop.node.machine.runtime import TIME_SYNC_GRACE_MS, Clock
from lms_desktop.node.raft.types import SetClock
from lms_desktop.protocol.consensus import (
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    Server,
    encode_configuration,
)
from lms_desktop.wire import encode
from tests.node.fake_registry import FakeRegistry

NOW = 1_800_000_000_000
NIGHT = 12 * 3_600_000
"""The time since the last write."""
ONE, TWO, THREE, NINE = (Server(number, bytes([number]) * 16) for number in (1, 2, 3, 9))


def timestamped(*timestamps: int) -> list[Entry]:
    return [
        Entry(index, 1, EntryType.COMMAND, timestamp, b"", bytes(32))
        for index, timestamp in enumerate(timestamps, 1)
    ]


def accepted_count(entries: list[Entry], previous: int = 0, now: int = NOW) -> int:
    cutoff = check_timestamps(entries, lambda: previous, now)
    return len(entries) if cutoff is None else cutoff.keep


def test_timestamp_may_be_at_most_two_minutes_ahead() -> None:
    assert accepted_count(timestamped(NOW - 10**9, NOW, NOW + MAX_FUTURE_MS)) == 3
    assert accepted_count(timestamped(NOW, NOW + MAX_FUTURE_MS + 1)) == 1
    assert accepted_count(timestamped(NOW + 2 * MAX_FUTURE_MS, NOW + 2 * MAX_FUTURE_MS)) == 0


def test_tombstone_requires_a_later_committed_entry() -> None:
    intact = [Entry(index, 1, EntryType.COMMAND, NOW, b"\x92\xc4", bytes(32)) for index in range(1, 4)]
    erased = Entry(2, 1, EntryType.COMMAND, NOW, b"\x9a\xc0", bytes(32))
    entries = [intact[0], erased, intact[2]]
    assert check_erased_entries(intact, 0) is None
    assert check_erased_entries(entries, 3) is None
    for commit in (0, 1, 2):
        cutoff = check_erased_entries(entries, commit)
        assert cutoff is not None
        assert cutoff.keep == 1
        assert "entry 2" in (cutoff.reason or "")


def test_only_intact_commands_with_valid_timestamps_skip_validation() -> None:
    plain, last, early = timestamped(0, NOW + MAX_FUTURE_MS, NOW + MAX_FUTURE_MS + 1)
    assert can_skip_validation([plain, last], NOW)
    others = [replace(plain, type=kind) for kind in EntryType if kind != EntryType.COMMAND]
    for odd in (early, replace(plain, payload=b"\x9a\xc0"), *others):
        assert not can_skip_validation([plain, odd, last], NOW)


def test_timestamps_cannot_creep_forward_in_small_steps() -> None:
    steps = [NOW + step * MAX_FUTURE_MS // 2 for step in range(1, 20)]
    assert accepted_count(timestamped(*steps)) == 2
    assert accepted_count(timestamped(NOW + 10 * MAX_FUTURE_MS + 1), previous=NOW + 10 * MAX_FUTURE_MS) == 0


def test_unchanged_timestamp_is_accepted_regardless_of_clock() -> None:
    """It was accepted earlier, and the local clock may have been set back since."""
    far = NOW + 100 * MAX_FUTURE_MS
    assert accepted_count(timestamped(far, far), previous=far) == 2


def test_committed_future_timestamps_are_accepted_if_corroborated() -> None:
    entries = timestamped(NOW - 1, NOW + 10 * MAX_FUTURE_MS)
    ahead = check_timestamps(entries, lambda: 0, NOW, commit=1, peer_applied=1)
    assert ahead is not None
    assert (ahead.keep, "ahead of" in (ahead.reason or "")) == (1, True)
    assert check_timestamps(entries, lambda: 0, NOW, commit=2, peer_applied=2) is None
    assert check_timestamps(entries, lambda: 0, NOW, commit=2) is None, "no other voter is there to ask"
    for peer_applied in (0, 1):
        assert check_timestamps(entries, lambda: 0, NOW, commit=2, peer_applied=peer_applied) == Cutoff(
            1, None
        )


def change(configuration: Configuration, admitted: int = 5, index: int = 10) -> list[Entry]:
    payload = encode_configuration(configuration, admitted)
    return [Entry(index, 1, EntryType.CONFIG, NOW, payload, bytes(32))]


CURRENT = Configuration.of([ONE, TWO], [NINE])


@pytest.mark.parametrize(
    ("entries", "fault"),
    [
        (change(Configuration.of([ONE, TWO, THREE])), None),
        (change(Configuration.of([ONE], [TWO])), None),
        (change(Configuration.of([ONE, TWO, NINE])), "promotes machine 9"),
        (
            change(Configuration.of([ONE, TWO], [NINE, Server(8, bytes(16))])),
            "machine 8, which is not enrolled",
        ),
        (change(Configuration.of([ONE, TWO, THREE]), admitted=10), "refers to a later one"),
        ([Entry(10, 1, EntryType.CONFIG, NOW, b"\x91\x01", bytes(32))], "is not valid"),
        ([Entry(1, 1, EntryType.GENESIS, NOW, b"", bytes(32))], "is not valid"),
    ],
)
def test_configuration_validation(entries: list[Entry], fault: str | None) -> None:
    cutoff = check_configurations(entries, CURRENT, FakeRegistry(7, {1, 2, 3}, {1, 2, 3, 9}))
    if fault is None:
        assert cutoff is None
    else:
        assert cutoff is not None
        assert cutoff.keep == 0
        assert cutoff.reason is not None
        assert fault in cutoff.reason


def test_configuration_ahead_of_applied_index_is_deferred() -> None:
    entries = timestamped(NOW) + change(Configuration.of([ONE, TWO, THREE]), admitted=6)
    cutoff = check_configurations(entries, CURRENT, FakeRegistry(5, set(), set()))
    assert cutoff is not None
    assert (cutoff.keep, cutoff.reason) == (1, None)


def test_skew_is_distance_from_median() -> None:
    clocks = ClockOffsets()
    clocks.record(2, NOW - 7_200_000, NOW, 1000)
    clocks.record(3, NOW - 7_200_100, NOW, 1000)
    assert clocks.skew_ms([1, 2, 3], 1, 1000, -NIGHT) == 7_200_000
    clocks.record(3, NOW + 100, NOW, 1000)
    assert clocks.skew_ms([1, 2, 3], 1, 1000, -NIGHT) <= MAX_CLOCK_SKEW_MS
    assert clocks.skew_ms([1, 2, 3], 1, 1001 + CLOCK_SAMPLE_TTL_MS, -NIGHT) == 0


@pytest.mark.parametrize("ahead", [7_200_000, -7_200_000])
def test_faster_of_two_disagreeing_clocks_counts_as_skewed(ahead: int) -> None:
    """If the faster one led, its rejected entry would top the longer log and neither could lead."""
    first, second = ClockOffsets(), ClockOffsets()
    first.record(2, NOW, NOW + ahead, 1000)
    second.record(1, NOW + ahead, NOW, 1000)
    skews = first.skew_ms([1, 2, 3], 1, 1000, -NIGHT), second.skew_ms([1, 2, 3], 2, 1000, -NIGHT)
    assert skews == (max(ahead, 0), max(-ahead, 0))
    assert first.skew_ms([1, 2, 3], 1, 1001 + CLOCK_SAMPLE_TTL_MS, -NIGHT) == 0  # No recent samples.


def test_clock_lagging_cluster_time_counts_as_skewed() -> None:
    dead_battery, right, learner = ClockOffsets(), ClockOffsets(), ClockOffsets()
    year = 365 * 24 * 3_600_000
    dead_battery.record(2, NOW, NOW - year, 1000)
    right.record(1, NOW - year, NOW, 1000)
    assert dead_battery.skew_ms([1, 2, 3], 1, 1000, year - 3_600_000) == year
    assert right.skew_ms([1, 2, 3], 2, 1000, -3_600_000) == 0
    for machine, utc in ((1, NOW - year), (2, NOW)):
        learner.record(machine, utc, NOW, 1000)
    assert learner.skew_ms([1, 2, 3], 4, 1000, -NIGHT) == 0, "one of the two agrees with it"


def test_clock_stays_skewed_when_third_voter_goes_offline() -> None:
    clocks = ClockOffsets()
    for machine in (2, 3):
        clocks.record(machine, NOW, NOW + 7_200_000, 1000)
    assert clocks.skew_ms([1, 2, 3], 1, 1000, -NIGHT) > MAX_CLOCK_SKEW_MS
    clocks.record(2, NOW, NOW + 7_200_000, 1001 + CLOCK_SAMPLE_TTL_MS)
    assert clocks.skew_ms([1, 2, 3], 1, 1001 + CLOCK_SAMPLE_TTL_MS, -NIGHT) > MAX_CLOCK_SKEW_MS


def test_median_offset_needs_enough_samples() -> None:
    hour = 3_600_000
    clocks = ClockOffsets()
    clocks.record(2, NOW + hour, NOW, 1000)
    assert clocks.median_offset_ms([1, 2, 3], 1, 1000) == 0, "two voters have no median"
    assert clocks.median_offset_ms([2], 1, 1000) == hour, "a non-voter follows the voters"
    clocks.record(3, NOW + hour + 5, NOW, 1000)
    assert clocks.median_offset_ms([1, 2, 3], 1, 1000) == hour
    clocks.record(4, NOW, NOW, 1000)
    clocks.record(5, NOW, NOW, 1000)
    assert clocks.median_offset_ms([1, 2, 3, 4, 5], 1, 1000) == 0, "two wrong clocks of five"


def check_clock_entry(
    timestamp: int, *, term: int, commit: int = 0, peer_applied: int | None = None
) -> Cutoff | None:
    """Validate a CLOCK entry at index 2 from the leader of term 3."""
    entries = [*timestamped(NOW), Entry(2, term, EntryType.CLOCK, timestamp, b"", bytes(32))]
    append = AppendEntries(3, 1, 0, 0, bytes(32), commit, (), tuple(entries))
    return check_clock_entries(entries, append, peer_applied, NOW)


def test_clock_entry_must_match_voters_clock() -> None:
    hour = 3_600_000
    assert check_clock_entry(NOW - MAX_FUTURE_MS, term=3) is None
    for wrong in (NOW - hour, NOW + hour):
        cutoff = check_clock_entry(wrong, term=3)
        assert cutoff is not None
        assert (cutoff.keep, "sets the cluster time" in (cutoff.reason or "")) == (1, True)
    assert check_clock_entry(NOW - hour, term=3, commit=2, peer_applied=2) is None, "it was right an hour ago"
    assert check_clock_entry(NOW - hour, term=3, commit=2, peer_applied=1) == Cutoff(1, None), (
        "no other voter has it"
    )
    assert check_clock_entry(NOW - hour, term=2) is None, "a new leader cannot withdraw an inherited entry"


def test_time_correction_requires_majority_and_synchronised_clock() -> None:
    uptime, utc = [TIME_SYNC_GRACE_MS], [NOW]
    monitor = ClockMonitor(Clock(lambda: uptime[0], lambda: utc[0]), 1)
    far = NOW + 7_200_000
    assert monitor.correction_event(NOW + MAX_FUTURE_MS, [1]) is None, "cluster time is not ahead"
    assert monitor.correction_event(far, [1, 2, 3]) is None, "one of three is not a majority"
    monitor.record_peer_time(2, far, [1, 2, 3], far)
    assert monitor.correction_event(far, [1, 2, 3]) is None, "this clock alone is behind"
    monitor.record_peer_time(3, NOW + 5, [1, 2, 3], far)
    assert monitor.correction_event(far, [1, 2, 3]) == SetClock(NOW, encode(ClockCorrection(0)))
    uptime[0] = TIME_SYNC_GRACE_MS - 1
    assert monitor.correction_event(far, [1]) is None, "the clock may not be synchronised yet"
    uptime[0], utc[0] = TIME_SYNC_GRACE_MS, 946_684_800_000
    assert monitor.correction_event(far, [1]) is None, (
        "a clock reset by a dead battery must not set cluster time"
    )


def test_time_correction_reports_how_far_clock_was_set_back() -> None:
    uptime, utc = [TIME_SYNC_GRACE_MS], [NOW + 7_200_000]
    monitor = ClockMonitor(Clock(lambda: uptime[0], lambda: utc[0]), 1)
    uptime[0] += 600_000
    utc[0] += 600_000
    last = utc[0]
    assert monitor.correction_event(last, [1]) is None
    uptime[0] += 3_600_000  # an hour in which nothing was written
    utc[0] = NOW + 600_000 + 3_600_000
    assert monitor.correction_event(last, [1]) == SetClock(utc[0], encode(ClockCorrection(7_200_000)))


def test_measured_offset_outlasts_the_other_voters_but_not_a_clock_change() -> None:
    hour, start, uptime, error = 3_600_000, 1_800_000_000_000, 0, -600_000
    monitor = ClockMonitor(Clock(lambda: uptime, lambda: start + uptime + error), 1)
    for voter in (2, 3):
        monitor.record_peer_time(voter, start, [1, 2, 3], start)
    uptime = hour
    monitor.record_peer_time(9, start + hour, [1, 2, 3], start)
    assert monitor.last_offset_ms() == -error
    error = 0
    assert monitor.last_offset_ms() == 0

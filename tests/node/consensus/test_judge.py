"""What a voter checks of a leader's entries, case by case; and whose clock is wrong."""

import pytest
from msgspec.structs import replace

from lms_desktop.node.consensus.judge import (
    AHEAD_MS,
    ASTRAY_MS,
    FRESH_MS,
    SETTLED_MS,
    Cut,
    OwnClock,
    VotersClocks,
    are_ordinary,
    judge_clocks,
    judge_configurations,
    judge_erased,
    judge_stamps,
)
from lms_desktop.node.ledger.clock import SetBack
from lms_desktop.node.machine.loop import Clock
from lms_desktop.node.raft.types import SetClock
from lms_desktop.protocol.consensus import (
    AppendEntries,
    Configuration,
    Entry,
    EntryType,
    Server,
    encode_configuration,
)
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.wire import encode

NOW = 1_800_000_000_000
NIGHT = 12 * 3_600_000
"""Since something was written."""
ONE, TWO, THREE, NINE = (Server(number, bytes([number]) * 16) for number in (1, 2, 3, 9))


def stamped(*stamps: int) -> list[Entry]:
    return [
        Entry(index, 1, EntryType.COMMAND, stamp, b"", bytes(32)) for index, stamp in enumerate(stamps, 1)
    ]


def keep(entries: list[Entry], previous: int = 0, now: int = NOW) -> int:
    """How many of the entries are kept."""
    ruling = judge_stamps(entries, lambda: previous, now)
    return len(entries) if ruling is None else ruling.keep


def test_a_stamp_may_be_two_minutes_ahead_and_no_more() -> None:
    assert keep(stamped(NOW - 10**9, NOW, NOW + AHEAD_MS)) == 3
    assert keep(stamped(NOW, NOW + AHEAD_MS + 1)) == 1
    assert keep(stamped(NOW + 2 * AHEAD_MS, NOW + 2 * AHEAD_MS)) == 0


def test_content_can_only_be_missing_from_what_a_purge_came_after() -> None:
    whole = [Entry(index, 1, EntryType.COMMAND, NOW, b"\x92\xc4", bytes(32)) for index in range(1, 4)]
    erased = Entry(2, 1, EntryType.COMMAND, NOW, b"\x9a\xc0", bytes(32))
    entries = [whole[0], erased, whole[2]]
    assert judge_erased(whole, 0) is None
    assert judge_erased(entries, 3) is None
    for commit in (0, 1, 2):
        ruling = judge_erased(entries, commit)
        assert ruling is not None
        assert ruling.keep == 1
        assert "entry 2" in (ruling.reason or "")


def test_all_is_judged_but_whole_commands_of_no_time_to_come() -> None:
    plain, last, early = stamped(0, NOW + AHEAD_MS, NOW + AHEAD_MS + 1)
    assert are_ordinary([plain, last], NOW)
    others = [replace(plain, type=kind) for kind in EntryType if kind != EntryType.COMMAND]
    for odd in (early, replace(plain, payload=b"\x9a\xc0"), *others):
        assert not are_ordinary([plain, odd, last], NOW)


def test_stamps_cannot_climb_by_small_steps() -> None:
    steps = [NOW + step * AHEAD_MS // 2 for step in range(1, 20)]
    assert keep(stamped(*steps)) == 2
    assert keep(stamped(NOW + 10 * AHEAD_MS + 1), previous=NOW + 10 * AHEAD_MS) == 0


def test_a_stamp_that_stands_still_is_taken_whatever_the_clock_says() -> None:
    """What is in the log already was accepted once; this machine's clock may since have been set back."""
    far = NOW + 100 * AHEAD_MS
    assert keep(stamped(far, far), previous=far) == 2


def test_who_was_off_while_all_clocks_were_ahead_takes_what_was_decided_then() -> None:
    entries = stamped(NOW - 1, NOW + 10 * AHEAD_MS)
    ahead = judge_stamps(entries, lambda: 0, NOW, commit=1, elsewhere=1)
    assert ahead is not None
    assert (ahead.keep, "ahead of" in (ahead.reason or "")) == (1, True)
    assert judge_stamps(entries, lambda: 0, NOW, commit=2, elsewhere=2) is None
    assert judge_stamps(entries, lambda: 0, NOW, commit=2) is None, "no other voter is there to ask"
    for elsewhere in (0, 1):
        assert judge_stamps(entries, lambda: 0, NOW, commit=2, elsewhere=elsewhere) == Cut(1, None)


class Register:
    """A ledger of which only this much is asked."""

    def __init__(self, applied: int, keepers: set[int], enrolled: set[int]) -> None:
        self.applied = applied
        self._keepers = keepers
        self._enrolled = enrolled

    def is_keeper(self, machine: int) -> bool:
        return machine in self._keepers

    def is_enrolled(self, machine: int) -> bool:
        return machine in self._enrolled

    def configuration_of(self, entry: Entry) -> Configuration:
        raise TrustError("This ledger is of another school.")


def change(configuration: Configuration, admitted: int = 5, index: int = 10) -> list[Entry]:
    payload = encode_configuration(configuration, admitted)
    return [Entry(index, 1, EntryType.CONFIG, NOW, payload, bytes(32))]


CURRENT = Configuration.of([ONE, TWO], [NINE])


@pytest.mark.parametrize(
    ("entries", "fault"),
    [
        (change(Configuration.of([ONE, TWO, THREE])), None),
        (change(Configuration.of([ONE], [TWO])), None),
        (change(Configuration.of([ONE, TWO, NINE])), "machine 9 to vote"),
        (
            change(Configuration.of([ONE, TWO], [NINE, Server(8, bytes(16))])),
            "machine 8, which is not enrolled",
        ),
        (change(Configuration.of([ONE, TWO, THREE]), admitted=10), "refers to a later one"),
        ([Entry(10, 1, EntryType.CONFIG, NOW, b"\x91\x01", bytes(32))], "is not valid"),
        ([Entry(1, 1, EntryType.GENESIS, NOW, b"", bytes(32))], "is not valid"),
    ],
)
def test_configurations(entries: list[Entry], fault: str | None) -> None:
    ruling = judge_configurations(entries, CURRENT, Register(7, {1, 2, 3}, {1, 2, 3, 9}))
    if fault is None:
        assert ruling is None
    else:
        assert ruling is not None
        assert ruling.keep == 0
        assert ruling.reason is not None
        assert fault in ruling.reason


def test_a_configuration_ahead_of_this_machine_waits_without_blame() -> None:
    entries = stamped(NOW) + change(Configuration.of([ONE, TWO, THREE]), admitted=6)
    ruling = judge_configurations(entries, CURRENT, Register(5, set(), set()))
    assert ruling is not None
    assert (ruling.keep, ruling.reason) == (1, None)


def test_a_clock_is_astray_by_its_distance_from_the_median() -> None:
    clocks = VotersClocks()
    clocks.heard(2, NOW - 7_200_000, NOW, 1000)
    clocks.heard(3, NOW - 7_200_100, NOW, 1000)
    assert clocks.astray_by([1, 2, 3], 1, 1000, -NIGHT) == 7_200_000
    clocks.heard(3, NOW + 100, NOW, 1000)
    assert clocks.astray_by([1, 2, 3], 1, 1000, -NIGHT) <= ASTRAY_MS
    assert clocks.astray_by([1, 2, 3], 1, 1001 + FRESH_MS, -NIGHT) == 0


@pytest.mark.parametrize("ahead", [7_200_000, -7_200_000])
def test_of_two_clocks_that_differ_the_one_behind_leads(ahead: int) -> None:
    """Its stamps are accepted by both. If the one ahead led, the entry that the other refuses would stay on
    top of the longer log: neither could lead any more."""
    mine, theirs = VotersClocks(), VotersClocks()
    mine.heard(2, NOW, NOW + ahead, 1000)
    theirs.heard(1, NOW + ahead, NOW, 1000)
    astray = mine.astray_by([1, 2, 3], 1, 1000, -NIGHT), theirs.astray_by([1, 2, 3], 2, 1000, -NIGHT)
    assert astray == (max(ahead, 0), max(-ahead, 0))
    assert mine.astray_by([1, 2, 3], 1, 1001 + FRESH_MS, -NIGHT) == 0  # nobody to compare with


def test_of_two_clocks_that_differ_the_one_that_the_class_has_overtaken_is_wrong() -> None:
    empty, right, pupils = VotersClocks(), VotersClocks(), VotersClocks()
    year = 365 * 24 * 3_600_000
    empty.heard(2, NOW, NOW - year, 1000)
    right.heard(1, NOW - year, NOW, 1000)
    assert empty.astray_by([1, 2, 3], 1, 1000, year - 3_600_000) == year
    assert right.astray_by([1, 2, 3], 2, 1000, -3_600_000) == 0
    for machine, utc in ((1, NOW - year), (2, NOW)):
        pupils.heard(machine, utc, NOW, 1000)
    assert pupils.astray_by([1, 2, 3], 4, 1000, -NIGHT) == 0, "one of the two agrees with it"


def test_a_clock_that_was_astray_stays_so_when_a_third_voter_falls_silent() -> None:
    clocks = VotersClocks()
    for machine in (2, 3):
        clocks.heard(machine, NOW, NOW + 7_200_000, 1000)
    assert clocks.astray_by([1, 2, 3], 1, 1000, -NIGHT) > ASTRAY_MS
    clocks.heard(2, NOW, NOW + 7_200_000, 1001 + FRESH_MS)
    assert clocks.astray_by([1, 2, 3], 1, 1001 + FRESH_MS, -NIGHT) > ASTRAY_MS


def test_the_class_tells_the_time_where_more_than_one_other_clock_says_so() -> None:
    hour = 3_600_000
    clocks = VotersClocks()
    clocks.heard(2, NOW + hour, NOW, 1000)
    assert clocks.class_ahead_by([1, 2, 3], 1, 1000) == 0, "of two that differ nobody can tell"
    assert clocks.class_ahead_by([2], 1, 1000) == hour, "a machine without a vote follows those that have one"
    clocks.heard(3, NOW + hour + 5, NOW, 1000)
    assert clocks.class_ahead_by([1, 2, 3], 1, 1000) == hour
    clocks.heard(4, NOW, NOW, 1000)
    clocks.heard(5, NOW, NOW, 1000)
    assert clocks.class_ahead_by([1, 2, 3, 4, 5], 1, 1000) == 0, "two wrong clocks of five"


def set_to(stamp: int, *, term: int, commit: int = 0, elsewhere: int | None = None) -> Cut | None:
    """The ruling on a leader of term 3 that sets the class's time by entry 2."""
    entries = [*stamped(NOW), Entry(2, term, EntryType.CLOCK, stamp, b"", bytes(32))]
    append = AppendEntries(3, 1, 0, 0, bytes(32), commit, (), tuple(entries))
    return judge_clocks(entries, append, elsewhere, NOW)


def test_the_classes_time_is_set_to_that_of_the_voters_alone() -> None:
    hour = 3_600_000
    assert set_to(NOW - AHEAD_MS, term=3) is None
    for wrong in (NOW - hour, NOW + hour):
        refused = set_to(wrong, term=3)
        assert refused is not None
        assert (refused.keep, "sets the class's time" in (refused.reason or "")) == (1, True)
    assert set_to(NOW - hour, term=3, commit=2, elsewhere=2) is None, "it was right an hour ago"
    assert set_to(NOW - hour, term=3, commit=2, elsewhere=1) == Cut(1, None), "no other voter has it"
    assert set_to(NOW - hour, term=2) is None, "who inherits it can never take it back"


def test_a_leader_sets_the_time_only_where_a_majority_agrees_and_none_was_just_switched_on() -> None:
    running, utc = [SETTLED_MS], [NOW]
    own = OwnClock(Clock(lambda: running[0], lambda: utc[0]), 1)
    far = NOW + 7_200_000
    assert own.correction(NOW + AHEAD_MS, [1]) is None, "the class is not ahead"
    assert own.correction(far, [1, 2, 3]) is None, "of three one is no majority"
    own.heard(2, far, [1, 2, 3], far)
    assert own.correction(far, [1, 2, 3]) is None, "this clock alone is behind"
    own.heard(3, NOW + 5, [1, 2, 3], far)
    assert own.correction(far, [1, 2, 3]) == SetClock(NOW, encode(SetBack(0)))
    running[0] = SETTLED_MS - 1
    assert own.correction(far, [1]) is None, "the network may not have told it the time yet"
    running[0], utc[0] = SETTLED_MS, 946_684_800_000
    assert own.correction(far, [1]) is None, "its battery is empty: the right time is to come, and to be set"


def test_a_leader_tells_how_far_it_saw_its_own_clock_go_back() -> None:
    running, utc = [SETTLED_MS], [NOW + 7_200_000]
    own = OwnClock(Clock(lambda: running[0], lambda: utc[0]), 1)
    running[0] += 600_000
    utc[0] += 600_000
    last = utc[0]
    assert own.correction(last, [1]) is None
    running[0] += 3_600_000  # an hour in which nothing was written
    utc[0] = NOW + 600_000 + 3_600_000
    assert own.correction(last, [1]) == SetClock(utc[0], encode(SetBack(7_200_000)))

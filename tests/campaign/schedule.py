"""Generates a reproducible fault schedule from a seed."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from random import Random

LEADER = -1
"""A target that stands for the leader at the time of the fault."""
MIN_SIZE_FOR_TWO_LOSSES = 5
"""The smallest cluster that keeps quorum without two machines."""
CLOCK_SKEW_MS = 2 * 3600 * 1000


class FaultKind(StrEnum):
    """The faults that a campaign can inject."""

    KILL = "kill"
    KILL_ALL = "kill all"
    POWER_CUT = "power cut"
    POWER_CUT_ISOLATED = "power cut while isolated"
    BLACKOUT = "blackout"
    RESTART = "clean restart"
    PAUSE = "pause"
    PAUSE_ALL = "pause all"
    ISOLATE = "isolation"
    ONE_WAY_IN = "inbound partition"
    ONE_WAY_OUT = "outbound partition"
    PARTIAL = "one link cut"
    SPLIT = "minority partition"
    SLOW = "slow link"
    LOSSY = "lossy link"
    FADING = "fading link"
    DELAYED = "delayed link"
    SLOW_DISK = "slow disk"
    STALLED_DISK = "stalled disk"
    STALLED_BLACKOUT = "blackout during a stall"
    FULL_DISK = "full disk"
    CLOCK = "clock ahead"
    CORRUPTION = "corrupt ledger"
    ROLLBACK = "disk rollback"
    WIPE = "disk wiped"
    TWO_LOST = "two disks lost"


WEIGHTS = {
    FaultKind.KILL: 3,
    FaultKind.KILL_ALL: 1,
    FaultKind.POWER_CUT: 4,
    FaultKind.POWER_CUT_ISOLATED: 3,
    FaultKind.BLACKOUT: 3,
    FaultKind.RESTART: 2,
    FaultKind.PAUSE: 5,
    FaultKind.PAUSE_ALL: 1,
    FaultKind.ISOLATE: 4,
    FaultKind.ONE_WAY_IN: 2,
    FaultKind.ONE_WAY_OUT: 2,
    FaultKind.PARTIAL: 3,
    FaultKind.SPLIT: 2,
    FaultKind.SLOW: 2,
    FaultKind.LOSSY: 2,
    FaultKind.FADING: 2,
    FaultKind.DELAYED: 2,
    FaultKind.SLOW_DISK: 2,
    FaultKind.STALLED_DISK: 2,
    FaultKind.STALLED_BLACKOUT: 3,
    FaultKind.FULL_DISK: 3,
    FaultKind.CLOCK: 1,
    FaultKind.CORRUPTION: 2,
    FaultKind.ROLLBACK: 2,
    FaultKind.WIPE: 1,
    FaultKind.TWO_LOST: 1,
}
SHAPED_LINKS = frozenset({FaultKind.SLOW, FaultKind.LOSSY, FaultKind.FADING, FaultKind.DELAYED})
SLOW_DISKS = frozenset({FaultKind.SLOW_DISK, FaultKind.STALLED_DISK})
LONG_FAULTS = SHAPED_LINKS | SLOW_DISKS
"""These last `LONG_HOLD_FACTOR` times as long as the others, so that they outlive the nodes' timeouts."""
LONG_HOLD_FACTOR = 8
NETWORK_FAULTS = SHAPED_LINKS | frozenset(
    {
        FaultKind.ISOLATE,
        FaultKind.ONE_WAY_IN,
        FaultKind.ONE_WAY_OUT,
        FaultKind.PARTIAL,
        FaultKind.SPLIT,
        FaultKind.POWER_CUT_ISOLATED,
    }
)
DISK_FAULTS = SLOW_DISKS | frozenset(
    {
        FaultKind.FULL_DISK,
        FaultKind.POWER_CUT,
        FaultKind.POWER_CUT_ISOLATED,
        FaultKind.BLACKOUT,
        FaultKind.STALLED_BLACKOUT,
    }
)
"""These need loop-mounted disks, and a C compiler for `SlowDisk`."""
DISK_LOST = frozenset({FaultKind.CORRUPTION, FaultKind.ROLLBACK, FaultKind.WIPE, FaultKind.TWO_LOST})
"""Only a minority may lose its disks, so these wait until the cluster has recovered."""
CLUSTER_WIDE = frozenset(
    {FaultKind.KILL_ALL, FaultKind.BLACKOUT, FaultKind.STALLED_BLACKOUT, FaultKind.PAUSE_ALL}
)
EXCLUSIVE = DISK_LOST | NETWORK_FAULTS | CLUSTER_WIDE
"""These never start while another fault is active."""
CONVERGE_EVERY = 10


@dataclass(frozen=True, slots=True)
class Fault:
    """One scheduled fault: after `gap_s`, `kind` affects `machine` (or LEADER) for `hold_s`.

    Attributes:
        other: The other end of a cut link, or the second machine to lose its disk.
        overlaps: It starts while the previous fault is active.
        converge: Afterwards the load pauses and all machines must agree.
    """

    number: int
    kind: FaultKind
    machine: int
    other: int
    gap_s: float
    hold_s: float
    overlaps: bool
    converge: bool

    def __str__(self) -> str:
        target = "leader" if self.machine == LEADER else "ABCDE"[self.machine]
        suffix = " (overlapping)" if self.overlaps else ""
        return f"{self.number}. {self.kind} of {target} for {self.hold_s:.1f} s{suffix}"


def plan_faults(
    seed: int,
    count: int,
    machines: int,
    *,
    links: bool,
    disks: bool,
    pace: float = 1.0,
    only: Sequence[FaultKind] = (),
) -> list[Fault]:
    """Return `count` faults. Every available kind occurs once before any repeats.

    Args:
        links: Network faults are available.
        disks: Loop-mounted disks are available.
        pace: Scales all durations.
        only: If given, the kinds to choose from.
    """
    random = Random(seed)
    excluded = (frozenset() if links else NETWORK_FAULTS) | (frozenset() if disks else DISK_FAULTS)
    if machines < MIN_SIZE_FOR_TWO_LOSSES:
        excluded |= {FaultKind.TWO_LOST}
    kinds = [kind for kind in only or FaultKind if kind not in excluded]
    first = random.sample(kinds, len(kinds))
    more = random.choices(kinds, [WEIGHTS[kind] for kind in kinds], k=max(0, count - len(first)))
    faults: list[Fault] = []
    for number, kind in enumerate([*first, *more][:count], start=1):
        machine, other = random.sample(range(machines), 2)
        targets_leader = random.random() < 0.5 and kind not in DISK_LOST
        previous = faults[-1] if faults else None
        overlaps = (
            random.random() < 0.4
            and kind not in EXCLUSIVE
            and previous is not None
            and previous.kind not in DISK_LOST | CLUSTER_WIDE
            and not previous.converge
            and not previous.overlaps
        )
        hold_factor = LONG_HOLD_FACTOR if kind in LONG_FAULTS else 1
        faults.append(
            Fault(
                number,
                kind,
                LEADER if targets_leader else machine,
                other,
                round(pace * random.uniform(0.2, 1.0), 2),
                round(pace * hold_factor * random.uniform(0.4, 2.5), 2),
                overlaps,
                number % CONVERGE_EVERY == 0 or number == count,
            )
        )
    return faults


def group_overlapping(faults: Sequence[Fault]) -> list[list[Fault]]:
    """Group the faults that are active at the same time."""
    groups: list[list[Fault]] = []
    for fault in faults:
        if fault.overlaps:
            groups[-1].append(fault)
        else:
            groups.append([fault])
    return groups

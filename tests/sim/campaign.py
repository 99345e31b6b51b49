"""Many seeds, and what they covered."""

from __future__ import annotations

import traceback
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.sim.world import COMMANDS, FAULTS, LIFE_MS, Report, World

KINDS = (
    "autopilot's changes",
    "bad links borne",
    "bad networks",
    "changes of keepers",
    "changes refused",
    "clocks found wrong",
    "clocks that leap",
    "commands done",
    "commands early",
    "commands repeated",
    "completions out of order",
    "coups",
    "crashes",
    "crashes in mid-write",
    "crashes of a leader",
    "damage found",
    "damaged segments",
    "damaged segments found",
    "damaged disks",
    "disks set back",
    "entries fed",
    "entries refused",
    "forgetting found out",
    "leaders",
    "lonely leaders",
    "machines that came back",
    "machines that were away",
    "membership changes",
    "messages cut off",
    "messages doubled",
    "messages lost",
    "messages reordered",
    "mornings without those who know",
    "one-way partitions",
    "partial partitions",
    "partitions",
    "pauses",
    "power cuts",
    "proposals refused",
    "reads",
    "refusals",
    "retries",
    "segment files lost",
    "segment files torn",
    "segments fetched",
    "segments half written",
    "segments healed",
    "segments made",
    "sleeps",
    "slow disks",
    "transfers",
    "transactions torn",
    "twins",
    "wipes",
    "words of a traitor",
    "words of an outsider",
    "writes lost",
    "wrong clocks",
)
"""What a campaign must have seen of."""


@dataclass(slots=True)
class Coverage:
    """What the runs of a campaign were, together."""

    seeds: int = 0
    counts: Counter[str] = field(default_factory=Counter)

    def add(self, report: Report) -> None:
        """One run more."""
        self.seeds += 1
        self.counts += report.counts
        self.counts["faults"] += report.faults
        self.counts["receipts"] += report.commands
        self.counts["steps"] += report.steps
        self.counts["virtual seconds"] += report.virtual_ms // 1000

    def lines(self) -> list[str]:
        """Each count, in words."""
        return [f"{self.counts[kind]:>12,}  {kind}" for kind in sorted(self.counts)]

    def missing(self) -> list[str]:
        """What never happened."""
        return [kind for kind in KINDS if not self.counts[kind]]


def attempt(seed: int, world: type[World] = World) -> Report | str:
    """The run, or how it failed."""
    try:
        return world(seed).run()
    except Exception:
        return f"seed {seed} fails:\n{traceback.format_exc()}"


def run(seeds: Iterable[int], coverage: Coverage) -> None:
    """Run these. Raises what a failing one raises, with how to replay it."""
    for seed in seeds:
        try:
            report = World(seed).run()
        except Exception as error:
            error.add_note(f"replay with: python -m tests.sim --seeds {seed}:{seed + 1}")
            raise
        assert report.nodes >= 5
        assert report.virtual_ms >= LIFE_MS
        assert report.commands >= COMMANDS
        assert report.faults >= FAULTS
        coverage.add(report)

"""Records client operations and checks them for linearizability.

The model is an append-only log with one register, the school's name. Every command has one index, a command
acknowledged before another was invoked has the lower index, and nothing takes effect twice. The log order is
the linearization, so it only needs checking against real time and no search is required.

Local reads promise less: each must show the register's value at the index that it reports, and each head hash
must belong to the one chain. A `confirmed` (quorum) read must also reflect every write acknowledged before it
was invoked.
"""

import bisect
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field

Key = tuple[int, bytes, int]
"""Author, client session and sequence number."""


@dataclass(slots=True)
class Write:
    """One command as its client saw it. Times are monotonic seconds.

    Attributes:
        value: The register's new value, or None for a plain append.
        saved: (machine, disk generation) for each outbox that reported it durable.
        index: The acknowledged log index.
        code: The acknowledged outcome.
    """

    key: Key
    value: str | None
    invoked: float
    saved: list[tuple[str, int]] = field(default_factory=list)
    acknowledged: float | None = None
    index: int | None = None
    code: int | None = None


@dataclass(frozen=True, slots=True)
class Read:
    """One machine's register `value`, or its `head` hash, at a log index."""

    machine: str
    run_id: Hashable
    invoked: float
    returned: float
    index: int
    value: str | None
    head: bytes | None = None
    confirmed: bool = False


@dataclass(slots=True)
class History:
    """All recorded operations. `initial` is the register's starting value."""

    initial: str
    commands: list[Write] = field(default_factory=list)
    reads: list[Read] = field(default_factory=list)

    def violations(
        self,
        final: Mapping[Key, tuple[int, int]],
        heads: Mapping[int, bytes],
        disks: Mapping[str, int],
    ) -> list[str]:
        """Return a description of each consistency violation.

        Args:
            final: Each command's (index, outcome) in the final ledger.
            heads: That ledger's head hash by index.
            disks: Each machine's final disk generation.
        """
        return [
            *self._check_durability(final, disks),
            *self._check_order(final),
            *self._check_reads(final, heads),
        ]

    def _check_durability(self, final: Mapping[Key, tuple[int, int]], disks: Mapping[str, int]) -> list[str]:
        errors = []
        key_by_index: dict[int, Key] = {}
        for command in self.commands:
            position = final.get(command.key)
            name = format_key(command.key)
            if command.acknowledged is not None and position != (command.index, command.code):
                errors.append(f"{name} was acknowledged at {command.index} but ended at {position}")
            if position is None:
                holders = [machine for machine, disk in command.saved if disks[machine] == disk]
                if holders:
                    errors.append(
                        f"{name} was saved on {holders[0]}, whose disk is intact, but never committed"
                    )
            elif key_by_index.setdefault(position[0], command.key) != command.key:
                errors.append(f"{name} and {format_key(key_by_index[position[0]])} share entry {position[0]}")
        return errors

    def _check_order(self, final: Mapping[Key, tuple[int, int]]) -> list[str]:
        """Check that each command's index exceeds all those acknowledged before it was invoked."""
        acknowledgements = sorted(
            (write.acknowledged, write.index) for write in self.commands if write.acknowledged
        )
        highest = _running_maximum([index for _, index in acknowledgements])
        times = [time for time, _ in acknowledgements]
        errors = []
        for command in self.commands:
            if command.key not in final:
                continue
            before = bisect.bisect_left(times, command.invoked)
            if before and final[command.key][0] <= highest[before - 1]:
                errors.append(
                    f"{format_key(command.key)} is at {final[command.key][0]}, though {highest[before - 1]} "
                    "was acknowledged before it was invoked"
                )
        return errors

    def _check_reads(self, final: Mapping[Key, tuple[int, int]], heads: Mapping[int, bytes]) -> list[str]:
        writes = sorted(
            (final[write.key][0], write.value)
            for write in self.commands
            if write.value is not None and write.key in final and final[write.key][1] == 0
        )
        indexes = [index for index, _ in writes]
        acknowledgements = sorted(
            (write.acknowledged, write.index) for write in self.commands if write.acknowledged
        )
        highest = _running_maximum([index for _, index in acknowledgements])
        times = [time for time, _ in acknowledgements]
        errors = []
        latest: dict[tuple[str, Hashable], int] = {}
        for read in self.reads:
            if read.value is not None:
                position = bisect.bisect_right(indexes, read.index)
                expected = writes[position - 1][1] if position else self.initial
                if read.value != expected:
                    errors.append(
                        f"{read.machine} showed {read.value!r} at {read.index}: it was {expected!r}"
                    )
            if read.head is not None and heads.get(read.index) != read.head:
                errors.append(f"{read.machine} had the wrong head at {read.index}")
            run = read.machine, read.run_id
            if read.index < latest.get(run, 0):
                errors.append(f"{read.machine} went back from {latest[run]} to {read.index}")
            latest[run] = read.index
            before = bisect.bisect_left(times, read.invoked)
            if read.confirmed and before and read.index < highest[before - 1]:
                errors.append(f"{read.machine} answered as of {read.index} after {highest[before - 1]}")
        return errors


def format_key(key: Key) -> str:
    author, client_session, seq = key
    return f"command {author}/{client_session.hex()[:8]}/{seq}"


def _running_maximum(values: Sequence[int | None]) -> list[int]:
    result: list[int] = []
    for value in values:
        result.append(max(result[-1] if result else 0, value or 0))
    return result

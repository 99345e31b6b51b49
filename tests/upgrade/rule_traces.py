"""Records the commands that the tests of `school` apply, and replays them to show that no rule has changed.

Tests share their first commands, so a trace is a tree, stored in depth-first order. Replay does not use the
tests' helpers, which are free to change.
"""

import hashlib
import lzma
import sqlite3
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec
import pytest
from msgspec.structs import replace

from lms_desktop.node.storage.database import insert_all
from lms_desktop.school import rules
from lms_desktop.school.audit.rejections import record_rejection
from lms_desktop.school.machines.lifecycle import RulesUpgrade, apply_genesis
from lms_desktop.school.schema import without_content
from lms_desktop.trust.genesis import FIRST_MACHINE, Genesis
from lms_desktop.wire import decode, encode
from tests.school.sample_records import sample_types
from tests.school.world import START, AppliedCommand, World

GENESIS, NEW_EPOCH = -1, -2
MAX_DEPTH = 300
YEAR_MS = 365 * 86_400_000
SCHOOL_TESTS = Path(__file__).parents[1] / "school"
UNRECORDED = ("test_schema.py", "test_random.py", "test_query_plans.py")


class Step(msgspec.Struct, frozen=True, array_like=True):
    """A command with its `CommandContext`, or else `GENESIS` or `NEW_EPOCH`."""

    depth: int
    kind: int
    body: bytes
    index: int
    timestamp: int
    author: int = 0
    client_session: bytes = b""
    attestations: tuple[tuple[int, int], ...] = ()
    voters: int = 1
    arrival: tuple[int, int] | None = None


class Result(msgspec.Struct, frozen=True, array_like=True):
    """What a step contributes to the state digest: as recorded, if it came a year later, and if purged."""

    outcome: int = 0
    effects: bytes = b""
    late_outcome: int = 0
    late_effects: bytes = b""
    erased_form: bytes = b""


Trace = list[tuple[Step, Result]]
_Tree = dict[Step, "_Tree"]


def load_trace(path: Path) -> Trace:
    return msgspec.msgpack.decode(lzma.decompress(path.read_bytes()), type=Trace)


def dump_trace(trace: Trace) -> bytes:
    return lzma.compress(msgspec.msgpack.encode(trace))


def _erased_form(step: Step) -> bytes:
    return without_content(decode(rules.COMMAND_SPECS[step.kind].command, step.body)).body()


class _Branch(list[Step]):
    """The steps from the genesis to the current one, as a `LogView`."""

    def head_at(self, index: int) -> bytes | None:
        return hashlib.sha256(f"head {index}".encode()).digest() if index <= self[-1].index else None

    def voters_since(self, index: int) -> Sequence[Collection[int]]:
        return ((FIRST_MACHINE,),)

    def erased_forms(self, entries: Collection[int]) -> Mapping[int, tuple[int, bytes]]:
        steps = (step for step in self if step.kind > 0 and step.index in entries)
        return {step.index: (step.kind, hashlib.sha256(_erased_form(step)).digest()) for step in steps}


def replay(steps: Sequence[Step]) -> list[Result]:
    """Apply each step to the state that its ancestors left."""
    branch, cluster_id, results = _Branch(), b"", []
    with sample_types(), closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        rules.create_tables(db)
        for step in steps:
            while len(branch) > step.depth:
                branch.pop()
                db.execute("ROLLBACK TO step")
                db.execute("RELEASE step")
            branch.append(step)
            db.execute("SAVEPOINT step")
            if step.kind == GENESIS:
                genesis = Genesis.parse(step.body)
                cluster_id = genesis.cluster_id
                apply_genesis(db, genesis, step.timestamp)
            elif step.kind == NEW_EPOCH:
                rules.insert(db, "school_epochs", **msgspec.msgpack.decode(step.body))
            results.append(_apply(db, branch, cluster_id) if step.kind > 0 else Result())
    return results


def _apply(db: sqlite3.Connection, branch: _Branch, cluster_id: bytes) -> Result:
    step = branch[-1]
    origin = step.index, step.timestamp, step.author, step.client_session, 0
    context = rules.CommandContext(
        *origin, cluster_id, step.attestations, step.voters, log=branch, arrival=step.arrival
    )
    late = rules.apply_command(db, step.kind, step.body, replace(context, timestamp=step.timestamp + YEAR_MS))
    db.execute("ROLLBACK TO step")
    result = rules.apply_command(db, step.kind, step.body, context)
    if result.code:  # As in the ledger. Later commands can refer to the rejection.
        record_rejection(db, step.kind, step.body, context, result)
    if result.audit is not None:
        insert_all(db, "school_audit", [result.audit])
    return Result(result.code, encode(result.effects), late.code, encode(late.effects), _erased_form(step))


def record_trace(tests: Path) -> Trace:
    """Run some tests of `school` in this process, and return what they applied with this build's results."""
    root: _Tree = {}
    apply, start_epoch = World.apply, World.start_epoch

    def add(world: World, *fields: Any) -> None:
        genesis = Step(0, GENESIS, world.genesis.raw, 1, START)
        depth, children = vars(world).get("cursor") or (1, root.setdefault(genesis, {}))
        vars(world)["cursor"] = depth + 1, children.setdefault(Step(depth, *fields), {})

    def record_command(world: World, *args: Any, **kwargs: Any) -> AppliedCommand:
        applied = apply(world, *args, **kwargs)
        command, ctx = applied.command, applied.context
        origin = ctx.index, ctx.timestamp, ctx.author, ctx.client_session
        add(world, command.KIND, command.body(), *origin, ctx.attestations, ctx.voters, ctx.arrival)
        return applied

    def record_epoch(world: World) -> None:
        start_epoch(world)
        cursor = world.db.execute("SELECT * FROM school_epochs ORDER BY epoch DESC LIMIT 1")
        row = dict(zip((column[0] for column in cursor.description), cursor.fetchone(), strict=True))
        add(world, NEW_EPOCH, msgspec.msgpack.encode(row), world.index, world.now)

    with patch.multiple(World, apply=record_command, start_epoch=record_epoch):
        if pytest.main(["-q", str(tests), *(f"--ignore={SCHOOL_TESTS / name}" for name in UNRECORDED)]):
            raise SystemExit("Fix the tests first.")
    steps = list(_flatten(root))
    return list(zip(steps, replay(steps), strict=True))


def _flatten(tree: _Tree) -> Iterator[Step]:
    for step, children in tree.items():
        yield step
        if step.depth < MAX_DEPTH and step.kind != RulesUpgrade.KIND:  # The next rules are not known yet.
            yield from _flatten(children)


def changed_rule(trace: Trace) -> str:
    """Describe the first step whose result differs in this build, or return ""."""
    for (step, expected), actual in zip(trace, replay([step for step, _result in trace]), strict=True):
        if actual != expected:
            command = decode(rules.COMMAND_SPECS[step.kind].command, step.body)
            return f"{command} gave {expected}, and now gives {actual}"
    return ""

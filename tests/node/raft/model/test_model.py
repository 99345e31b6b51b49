"""Model-check the Raft extensions with Spin, and validate traces of the real code against the models."""

import asyncio
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest
from msgspec import structs

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import lifecycle
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.boots import BootRecord, BootRegistry, BootStatus
from lms_desktop.node.recovery.archive import RESYNC_FOLDER
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo, LocalMachine
from lms_desktop.node.transport.peer_transport import WRONG_EPOCH
from lms_desktop.protocol.consensus import AppendEntries, Entry, EntryType, MatchIndex, TimeoutNow
from lms_desktop.protocol.peers import GENESIS_EPOCH_ID
from lms_desktop.trust.envelope import Envelope, envelope_hash
from tests.node.endpoints import Endpoint, connected_endpoints
from tests.node.epochs import announce, make_notifier, recovery_command
from tests.node.log_builder import LedgerReplica, LogBuilder
from tests.node.raft.cluster import Cluster
from tests.node.raft.disk import chain
from tests.support.polling import eventually

CHECKER = ("gcc", "-O1", "-w", "-DSAFETY", "-DCOLLAPSE", "-o", "pan", "pan.c")
QUIET_MS = 1000
LENGTH = 6
"""The log length in `segments.pml`."""

State = tuple[int, tuple[int, ...], MatchIndex, bool]
"""A server's (term, entry terms, match, whether it is the leader)."""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("spin") or not shutil.which("gcc"), reason="needs spin and gcc"),
]


def check(model: str, folder: Path, *options: str) -> str:
    """Run Spin on a model in `folder`, which has any included files, and return its output."""
    shutil.copy(Path(__file__).with_name(f"{model}.pml"), folder)
    for command in (["spin", *options, "-a", f"{model}.pml"], CHECKER):
        subprocess.run(command, cwd=folder, check=True)
    output = subprocess.run(
        [folder / "pan", "-m100000"], cwd=folder, capture_output=True, text=True, check=False
    ).stdout
    assert "max search depth too small" not in output
    return output


@pytest.mark.parametrize("model", ["acknowledged", "boots", "segments", "epochs"])
def test_model_satisfies_its_invariants(model: str, tmp_path: Path) -> None:
    assert "errors: 0" in check(model, tmp_path)


@pytest.mark.parametrize(
    ("model", "mutation"),
    [
        ("acknowledged", "TRUSTING"),
        ("boots", "COUNTING"),
        ("segments", "STALE"),
        ("segments", "UNCHECKED"),
        ("epochs", "BY_NUMBER"),
        ("epochs", "ANY_NOTICE"),
    ],
)
def test_model_violates_invariants_when_a_rule_is_removed(model: str, mutation: str, tmp_path: Path) -> None:
    assert "assertion violated" in check(model, tmp_path, f"-D{mutation}")


# --- Acknowledged positions ---


class RecordingCluster(Cluster):
    """A cluster that records snapshots of its cores' durable state."""

    def __init__(self) -> None:
        super().__init__()
        self.states: list[list[State]] = []
        self.record()

    def record(self) -> None:
        leaders = self.leaders()
        self.states.append(
            [
                (
                    disk.hard_state.term,
                    tuple(entry.term for entry in disk.log),
                    disk.hard_state.match,
                    machine in leaders,
                )
                for machine, disk in sorted(self.disks.items())
            ]
        )

    def settle_and_record(self) -> None:
        self.run(QUIET_MS)
        self.record()


def rollback_trace(*, known: bool) -> list[list[State]]:
    """Roll back node 3 and restart it with node 2. If `known`, both peers have persisted 3's match."""
    cores = RecordingCluster()
    cores.elect(1)
    cores.settle_and_record()
    image = cores.disks[3].copy()
    cores.stop(1)
    cores.elect(2)
    cores.settle_and_record()
    cores.start(1)
    cores.settle_and_record()
    if known:
        cores.stop(2)
        cores.elect(1)
        cores.start(2)
        cores.settle_and_record()
    for machine in (1, 2, 3):
        cores.stop(machine)
    cores.disks[3] = image
    cores.record()
    for machine in (2, 3):
        cores.start(machine)
    cores.settle_and_record()
    cores.start(1)
    cores.settle_and_record()
    return cores.states


def write_trace(folder: Path, states: Sequence[Sequence[State]]) -> None:
    """Write a `trace.h` that makes the model follow `states`. Terms are replaced by their ranks."""
    ranks = {term: rank for rank, term in enumerate(sorted({item[0] for state in states for item in state}))}
    length = max(len(item[1]) for state in states for item in state)

    def state_predicate(server: int, state: State) -> str:
        term, entries, match, is_leader = state
        acknowledged = ranks[match.term] * (length + 1) + match.index if match.index else 0
        return " && ".join(
            [
                f"disk[{server}].term == {ranks[term]}",
                f"disk[{server}].length == {len(entries)}",
                f"disk[{server}].match == {acknowledged}",
                f"(leads[{server}] > 0) == {int(is_leader)}",
                *(f"disk[{server}].entry[{offset}] == {ranks[item]}" for offset, item in enumerate(entries)),
            ]
        )

    later = states[1:]
    terms = [f"(seen == {at}) * {max(ranks[item[0]] for item in state)}" for at, state in enumerate(later)]
    nexts = [
        " && ".join([f"seen == {at}", *(state_predicate(server, item) for server, item in enumerate(state))])
        for at, state in enumerate(later)
    ]
    names = {
        "LENGTH": str(length),
        "STATES": str(len(later)),
        "TERMS": " + ".join(terms),
        "IS_NEXT": " || ".join(f"({item})" for item in nexts),
    }
    lines = [f"#define {name} ({value})\n" for name, value in names.items()]
    (folder / "trace.h").write_text("".join(lines))


@pytest.mark.parametrize(
    ("known", "options", "expected"),
    [(True, [], "errors: 1"), (False, [], "errors: 0"), (False, ["-DTRUSTING"], "errors: 1")],
)
def test_real_rollback_trace_is_allowed_by_model(
    known: bool, options: list[str], expected: str, tmp_path: Path
) -> None:
    """If both peers lose node 3's match in the crash, only the model of standard Raft allows the trace."""
    write_trace(tmp_path, rollback_trace(known=known))
    assert expected in check("acknowledged", tmp_path, "-DTRACE", *options)


# --- Boots, segments and epochs: replay each real step in the model and compare ---


def replay(model: str, folder: Path, traces: Sequence[Sequence[str]]) -> str:
    """Run each trace of Promela statements from the model's initial state, and return Spin's output."""
    choices = [f":: d_step {{ {'; '.join(steps)} }}\n" for steps in traces]
    (folder / "trace.h").write_text(f"if\n{''.join(choices)}fi\n")
    return check(model, folder, "-DTRACE")


def boot_trace(random: Random) -> list[str]:
    """Generate boots with a disk snapshot and rollback, as observed by two real boot registries."""
    registries, steps = (BootRegistry(), BootRegistry()), []
    record = BootRecord(b"", 1, bytes([1]))
    confirmed, image = 0, (0, 0)
    for number in range(24):
        other = random.randrange(2)
        knows = [
            (known := registry.get(1)) is not None and known.nonce == record.nonce for registry in registries
        ]
        step = {4: "copy", 14: "restore"}.get(number) or random.choice(("start", "send", "send", "confirm"))
        if step == "copy":
            image = record.boot, confirmed
            steps.append("copy()")
        elif step in ("start", "restore"):
            boot, confirmed = image if step == "restore" else (record.boot, confirmed)
            record = BootRecord(b"", boot + 1, bytes([record.nonce[0] + 1]), confirmed)
            steps.append(f"{step}()")
        elif step == "send":
            accepted = registries[other].observe(1, record) is not BootStatus.SUPERSEDED
            steps += [f"send({other})", f"assert(accepted == {int(accepted)})"]
        elif knows[other]:
            confirmed = record.boot
            registries[other].confirm(1)
            steps += ["confirm()", f"notify({other})"]
    return steps


def follower_trace(random: Random) -> list[str]:
    """Deliver two forked histories to a real core, as entries and as segments."""
    cores, fork = Cluster(), random.randint(1, LENGTH - 1)
    core, steps = cores.nodes[3], [f"fork = {fork}"]
    histories = cores.disks[1].log, cores.disks[2].log
    for other, log in enumerate(histories):
        for index in range(2, LENGTH + 1):
            term = 2 if index <= fork else 3 + other
            head = chain(log[-1].head, index, term, EntryType.COMMAND, 0, b"")
            log.append(Entry(index, term, EntryType.COMMAND, 0, b"", head))
    for term in range(5, 11):
        other, upto, commit = random.randrange(2), random.randint(1, LENGTH), random.randint(0, LENGTH - 2)
        log, step = histories[other], random.choice(("append", "append", "fetched", "compact"))
        if step == "append":
            append = AppendEntries(term, 0, 1, 1, log[0].head, commit, (), tuple(log[1:upto]))
            cores.receive(other + 1, 3, append)
            steps.append(f"append({other}, {upto}, {commit})")
        elif step == "fetched":
            cores.fetch(3, other + 1, upto)
            steps.append(f"fetched({other}, {upto})")
        elif core.log.base.index < upto <= core.commit_index:
            cores.compact(3, upto)
            steps.append(f"compact({upto})")
        last, is_second = core.log.last, core.log.last.term == 4
        steps.append(
            f"assert(length == {last.index} && commit == {core.commit_index} "
            f"&& base == {core.log.base.index} && SHARES({int(is_second)}, length))"
        )
    return steps


async def epoch_trace(random: Random, folder: Path, replica: LedgerReplica, school: LogBuilder) -> list[str]:
    """Run two disaster recoveries among three machines, with real notice handlers and transports."""
    files = [ClusterInfo(school.cluster_id, 1, number, {}) for number in (1, 2, 3)]
    commands: list[Envelope] = []
    epoch_ids, steps = [GENESIS_EPOCH_ID], []
    async with connected_endpoints(1, 2, 3) as endpoints:
        for number in range(12):
            node, other = random.sample(range(3), 2)
            if number in (0, 5):
                along = [item for item in range(3) if item != node and random.random() < 0.7]
                command = recovery_command(school, epoch=files[node].epoch + 1, machine=node + 1)
                command = structs.replace(command, retained_machines=tuple(item + 1 for item in along))
                commands.append(school.sign(school.admin, command))
                epoch_ids.append(envelope_hash(commands[-1].raw)[: len(GENESIS_EPOCH_ID)])
                files[node] = replace(files[node], epoch=command.epoch, epoch_id=epoch_ids[-1])
                steps += [f"recover({node})", f"included[recoveries] = {sum(1 << item for item in along)}"]
            else:
                notice, data_dir = random.randrange(len(commands)), folder / str(number)
                data_dir.mkdir(parents=True)
                node_lifecycle = lifecycle.Lifecycle(lifecycle.MachineState.MEMBER)
                listener = make_notifier(files[node], replica, AlarmRegistry(), node_lifecycle, data_dir)
                with suppress(PeerError):
                    announce(listener, school, commands[notice])
                files[node] = cluster_file.load_cluster_info(data_dir / RESYNC_FOLDER) or files[node]
                steps.append(f"notice({node}, {notice + 1})")
            accepted = await accepts_message(endpoints[node], files[node], endpoints[other], files[other])
            steps.append(f"assert(epoch_id[{node}] == {epoch_ids.index(files[node].epoch_id)})")
            steps.append(f"assert(ACCEPTS({node}, {other}) == {int(accepted)})")
    return steps


async def accepts_message(
    receiver: Endpoint, receiver_info: ClusterInfo, sender: Endpoint, sender_info: ClusterInfo
) -> bool:
    """Return whether a message is delivered when each side uses the epoch in its cluster info."""
    for endpoint, file in ((receiver, receiver_info), (sender, sender_info)):
        endpoint.transport.set_header(LocalMachine(Path(), endpoint.identity, file).header)
    received = list[TimeoutNow]()
    receiver.transport.on_message(TimeoutNow, lambda _, message: received.append(message))
    before = receiver.transport.dropped[WRONG_EPOCH]
    await eventually(lambda: sender.transport.send(receiver.number, TimeoutNow(1)))
    await eventually(lambda: received or receiver.transport.dropped[WRONG_EPOCH] > before)
    return bool(received)


def test_epoch_handling_matches_model(tmp_path: Path) -> None:
    school, replica = LogBuilder(), LedgerReplica()
    try:
        replica.apply(school.entries)
        traces = [
            asyncio.run(epoch_trace(Random(seed), tmp_path / str(seed), replica, school))
            for seed in range(12)
        ]
    finally:
        LedgerReplica.close_all()
    assert "errors: 0" in replay("epochs", tmp_path, traces)
    for mutation in ("BY_NUMBER", "ANY_NOTICE"):
        assert "assertion violated" in check("epochs", tmp_path, "-DTRACE", f"-D{mutation}")


def test_boot_registry_matches_model(tmp_path: Path) -> None:
    traces = [boot_trace(Random(seed)) for seed in range(30)]
    assert any("assert(accepted == 0)" in steps for steps in traces)
    assert "errors: 0" in replay("boots", tmp_path, traces)


def test_entry_and_segment_handling_matches_model(tmp_path: Path) -> None:
    traces = [follower_trace(Random(seed)) for seed in range(30)]
    assert "errors: 0" in replay("segments", tmp_path, traces)

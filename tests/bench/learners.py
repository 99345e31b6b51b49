"""The cost of 200 learners to the leader and to all three voters, at 50 commits per second.

The voters are real nodes. One helper process simulates the learners with the real protocol over CURVE:
connections to all voters, gossip, and the voters' share of learner replication. Each follower serves eight
learners and redirects the rest.
"""

import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import psutil

from lms_desktop.demo.nodes import release_ports, reserve_ports
from lms_desktop.protocol.local import GetCommandResult, ListMachines, Submit
from lms_desktop.school.machines import machines
from lms_desktop.school.machines.machines import MachineJoin, MachineRegistration, TokenAdd, list_tokens
from lms_desktop.school.people.people import PersonAdd, Role
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.keyring import derive_join_keys
from lms_desktop.trust.primitives import CurveKeys, SigningKey, random_bytes
from tests.bench.processes import ROOT
from tests.node.processes import NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until

LEARNERS = 200
RATE = 50
SETTLE_S = 6.0
ATTEMPTS = 4


@dataclass(frozen=True, slots=True)
class Voter:
    """Where a voter listens, and its CURVE key."""

    machine: int
    curve_public: str
    port: int
    files_port: int


@dataclass(frozen=True, slots=True)
class Learner:
    """A simulated learner: its secret CURVE key and incarnation in hex, and its ports."""

    machine: int
    curve: str
    incarnation: str
    port: int
    files_port: int


@dataclass(frozen=True, slots=True)
class CommitCost:
    """Milliseconds per commit: the leader's CPU time, all voters' CPU time, and the median latency."""

    leader_cpu: float
    voters_cpu: float
    p50: float


def measure(quick: bool) -> Mapping[str, float]:
    """Return the cost per commit with and without 200 learners, and the ratios."""
    seconds = 8.0 if quick else 30.0
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as folder,
        process_cluster(Path(folder), "ABC") as school,
    ):
        _load(school, 3.0)
        baseline = _load(school, seconds)
        with SimulatedLearners(school, school.leader(), LEARNERS) as peers:
            until(peers.subscriber_count)  # They can be slow to subscribe on a busy machine.
            time.sleep(SETTLE_S)
            with_learners = _load(school, seconds)
            subscribed = peers.subscriber_count()
    return {
        "leader_cpu_ms_per_commit_0": round(baseline.leader_cpu, 3),
        "leader_cpu_ms_per_commit_200": round(with_learners.leader_cpu, 3),
        "leader_cpu_ratio": round(with_learners.leader_cpu / baseline.leader_cpu, 3),
        "voters_cpu_ms_per_commit_0": round(baseline.voters_cpu, 3),
        "voters_cpu_ms_per_commit_200": round(with_learners.voters_cpu, 3),
        "voters_cpu_ratio": round(with_learners.voters_cpu / baseline.voters_cpu, 3),
        "commit_p50_ms_0": round(baseline.p50, 3),
        "commit_p50_ms_200": round(with_learners.p50, 3),
        "commit_latency_ratio": round(with_learners.p50 / baseline.p50, 3),
        "fed_by_voters": subscribed,
    }


def _load(school: ProcessCluster, seconds: float) -> CommitCost:
    """Apply the load, retrying if the leader changes, as it can on a busy machine."""
    for _ in range(ATTEMPTS):
        leader = school.leader()
        figures = _commit_cost(school, leader, seconds)
        if leader.role == "leader":
            return figures
    raise RuntimeError("the leader keeps changing; measure when this machine is less busy")


def _commit_cost(school: ProcessCluster, leader: NodeProcess, seconds: float) -> CommitCost:
    client_session, latencies = random_bytes(16), []
    total = int(seconds * RATE)
    before = _cpu_ms(leader), sum(map(_cpu_ms, school.machines))
    started_at = time.perf_counter()
    for seq in range(total):
        due = started_at + seq / RATE
        while (left := due - time.perf_counter()) > 0:
            time.sleep(left)
        username = random_bytes(6).hex()
        command = PersonAdd(username, username, Role.STUDENT, SigningKey.generate().public)
        raw = _sign(school, 1, school.keys.signing, client_session, seq, command).raw
        sent_at = time.perf_counter()
        leader.call(Submit(raw, None, ""))
        while leader.call(GetCommandResult(1, client_session, seq)) is None:
            time.sleep(0.0005)
        latencies.append(time.perf_counter() - sent_at)
    after = _cpu_ms(leader), sum(map(_cpu_ms, school.machines))
    leaders, voters = ((then - now) / total for now, then in zip(before, after, strict=True))
    return CommitCost(leaders, voters, statistics.median(latencies) * 1000)


def _cpu_ms(node: NodeProcess) -> float:
    """Return a node's total CPU time."""
    times = psutil.Process(node.process.pid).cpu_times()
    return (times.user + times.system) * 1000


def _sign(
    school: ProcessCluster, author: int, key: SigningKey, client_session: bytes, seq: int, command: Command
) -> Envelope:
    return Envelope(author, client_session, seq, command.KIND, command.body()).sign(school.cluster_id, key)


class SimulatedLearners:
    """Enrolled learners that run in one helper process, inside `with` or between `start` and `stop`."""

    def __init__(self, school: ProcessCluster, leader: NodeProcess, count: int) -> None:
        seen = leader.call(ListMachines()).machines
        storage_nodes = {entry.name: entry.machine for entry in seen if entry.storage_node}
        self._school = school.cluster_id
        self._voters = [
            Voter(storage_nodes[entry.name], _curve(entry).public.hex(), entry.port, entry.files_port)
            for entry in school.machines
            if entry.name in storage_nodes
        ]
        self._ports = reserve_ports(2 * count)
        self._learners = _enrol(school, leader, self._ports)
        self.numbers = [entry.machine for entry in self._learners]
        self._boot = 0
        self._process: subprocess.Popen[str] | None = None

    def __enter__(self) -> "SimulatedLearners":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        release_ports(*self._ports)

    def start(self, announcement: bytes = b"") -> None:
        """Start the learners. `announcement` is the last commit announcement that they saw before."""
        self._boot += 1
        self._process = subprocess.Popen(
            [sys.executable, "-m", "tests.bench.learners_peers"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=ROOT,
            text=True,
        )
        self._send(
            {
                "school": self._school.hex(),
                "boot": self._boot,
                "remembered": announcement.hex(),
                "voters": [asdict(entry) for entry in self._voters],
                "learners": [asdict(entry) for entry in self._learners],
            }
        )

    def stop(self) -> None:
        """Kill the helper process."""
        process, self._process = self._process, None
        if process is None:
            return
        process.kill()
        process.wait()
        for stream in (process.stdin, process.stdout):
            if stream is not None:
                stream.close()

    def subscriber_count(self) -> float:
        """Return how many learners replicate directly from voters."""
        process = self._send({})
        assert process.stdout is not None
        return float(json.loads(process.stdout.readline()))

    def _send(self, message: object) -> "subprocess.Popen[str]":
        process = self._process
        assert process is not None
        assert process.stdin is not None
        process.stdin.write(json.dumps(message) + "\n")
        process.stdin.flush()
        return process


def _curve(machine: NodeProcess) -> CurveKeys:
    return CurveKeys(bytes.fromhex(json.loads((machine.data / "machine.key").read_text())["curve"]))


def _enrol(school: ProcessCluster, leader: NodeProcess, ports: Sequence[int]) -> list[Learner]:
    """Enrol one machine per pair of ports, all with the same token."""
    token = random_bytes(32)
    signing, curve = derive_join_keys(token)
    expires = time.time_ns() // 1_000_000 + 86_400_000
    count = len(ports) // 2
    listed = TokenAdd("bench", signing.public, curve.public, count, expires)
    assert school.write(leader, listed) == 0
    author = max(row.token for row in leader.rows(list_tokens))  # the only usable one
    client_sessions, learners = list[bytes](), dict[str, Learner]()
    for number, port_pair in enumerate(zip(ports[::2], ports[1::2], strict=True), start=1):
        key, own, incarnation = SigningKey.generate(), CurveKeys.generate(), random_bytes(16)
        learners[f"peer{number}"] = Learner(0, own.seed.hex(), incarnation.hex(), *port_pair)
        facts = MachineRegistration(
            key.public, own.public, f"peer{number}", "127.0.0.1", *port_pair, incarnation, random_bytes(32)
        )
        join = MachineJoin(facts, key.sign(machines.join_message(school.cluster_id, author, facts)))
        client_sessions.append(random_bytes(16))
        leader.call(Submit(_sign(school, author, signing, client_sessions[-1], 0, join).raw, None, ""))
    for client_session in client_sessions:
        outcome = until(lambda: leader.call(GetCommandResult(author, client_session, 0)))  # noqa: B023  # awaited at once
        assert outcome.code == 0, f"a join was rejected: {outcome.code}"
    numbers = {entry.name: entry.machine for entry in leader.call(ListMachines()).machines}
    return [replace(entry, machine=numbers[name]) for name, entry in learners.items()]

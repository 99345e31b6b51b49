"""Commit throughput and latency of three nodes, with CURVE and fsync, compared with three etcd members.

- `commits_per_s_N`, `commit_p50_ms_1`: opaque commands of `COMMAND_BYTES` over one connection to the leader,
  with N in flight. Each is acknowledged after commit and apply.
- `signed_*`: pre-signed passphrase changes of the same size from 64 client sessions, verified and applied on
  all three nodes.
- `etcd_*`: puts of the same size through etcd's fastest API. `etcd_json_*`, `etcd_v2_*` and `etcd_grpc_*`
  give each API.
- `*_cpu_us_*`: CPU time of all three processes per command, which is comparable on a loaded machine.
- `ratio_*`, `ratio_json_*`: our value divided by that of the fastest API, or of the JSON gateway.
- `check_cpu_us`: CPU time of one signature verification, which every node performs for every command.

The clusters are loaded in turn while the others idle, and each metric is the median of its turns.
"""

import os
import statistics
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing
from functools import partial
from itertools import chain, cycle, islice, repeat
from pathlib import Path

from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType
from lms_desktop.school.people.people import WrappedKeysSet
from lms_desktop.trust.envelope import encode_payload
from lms_desktop.trust.primitives import random_bytes
from tests.bench.cluster.etcd_load import Etcd, Sample, skip_reason
from tests.bench.cluster.opaque import chain_hash
from tests.bench.cluster.processes import Cluster, NotAcceptedError
from tests.node.in_process import SeededSchool
from tests.node.log_builder import Author

COMMAND_BYTES = 340
WRAPPED_BYTES = 241
"""Makes a signed command about `COMMAND_BYTES` long."""
VOTERS = (2, 4, 6)
CLIENT_SESSIONS = 64
IN_FLIGHT = (1, 64, 256)
MAX_ATTEMPTS = 5
VERIFY_ITERATIONS = 5_000
PRESIGNED_PER_S = 12_000
Figures = dict[str, list[float]]


def measure(quick: bool) -> Mapping[str, float]:
    """Return all metrics. `quick` runs one short turn of each."""
    duration_s, rounds = (1.0, 1) if quick else (4.0, 3)
    samples: Figures = defaultdict(list)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        raw = stack.enter_context(closing(start_raw_cluster(make_folder(folder, "raw"))))
        signed, school = start_signed_cluster(make_folder(folder, "signed"))
        stack.callback(signed.close)
        reason = skip_reason()
        etcd = None if reason else stack.enter_context(closing(Etcd(make_folder(folder, "etcd"))))
        if reason:
            print(f"skipping etcd: {reason}")
        changes = partial(signed_commands, school)
        run_load(raw, opaque_commands, 64, duration_s / 2)  # warm up
        run_load(signed, changes, 64, duration_s / 2)
        for _ in range(rounds):
            for count in IN_FLIGHT:
                record_sample(samples, "commit", count, run_load(raw, opaque_commands, count, duration_s))
                for api, load in etcd.load_generators.items() if etcd else ():
                    record_sample(samples, f"etcd_{api}_commit", count, load(count, duration_s))
                record_sample(samples, "signed", count, run_load(signed, changes, count, duration_s))
        metrics = {name: statistics.median(values) for name, values in samples.items()}
        metrics["check_cpu_us"] = _verify_cpu_us(school)
        metrics |= {"node_rss_mb": raw.memory_mb(), "signed_node_rss_mb": signed.memory_mb()}
    return {**metrics, **(_ratios(metrics) if etcd else {})}


def make_folder(parent: Path, name: str) -> Path:
    (parent / name).mkdir()
    return parent / name


def run_load(
    cluster: Cluster, commands: Callable[[int], Iterator[bytes]], count: int, duration_s: float
) -> Sample:
    """Load the leader for one turn, retrying with fresh commands if leadership changes."""
    for _ in range(MAX_ATTEMPTS):
        payloads = commands(int(duration_s * (PRESIGNED_PER_S if count > 1 else PRESIGNED_PER_S / 4)))
        with closing(cluster.client(cluster.leader())) as client:
            before = cluster.cpu_s()
            try:
                per_s, latencies = client.load(payloads, count, duration_s)
                cpu_s = cluster.cpu_s() - before
                return Sample(per_s, statistics.median(latencies) * 1000, cpu_s / len(latencies) * 1e6)
            except NotAcceptedError as error:
                print(f"retrying: {error}")
    raise RuntimeError("the machine is too busy to keep a stable leader")


def record_sample(samples: Figures, name: str, count: int, sample: Sample) -> None:
    if count == 1:
        samples[f"{name}_p50_ms_1"].append(sample.p50_ms)
    else:
        samples[f"{name.replace('commit', 'commits')}_per_s_{count}"].append(sample.per_s)
    samples[f"{name}_cpu_us_{count}"].append(sample.cpu_us)


def _ratios(metrics: Mapping[str, float]) -> dict[str, float]:
    """Return etcd's best value for each metric, and our ratios to it and to the JSON gateway."""
    apis = ("json", "v2", "grpc")
    ratios: dict[str, float] = {}
    for metric, best in (
        ("commit_p50_ms_1", min),
        ("commits_per_s_64", max),
        ("commits_per_s_256", max),
        *((f"commit_cpu_us_{count}", min) for count in IN_FLIGHT),
    ):
        etcd_values = [metrics[name] for api in apis if (name := f"etcd_{api}_{metric}") in metrics]
        ratios[f"etcd_{metric}"] = best(etcd_values)
        for own_metric in (metric, metric.replace("commits", "signed").replace("commit", "signed")):
            ratios[f"ratio_{own_metric}"] = metrics[own_metric] / best(etcd_values)
            ratios[f"ratio_json_{own_metric}"] = metrics[own_metric] / metrics[f"etcd_json_{metric}"]
    return ratios


def start_raw_cluster(folder: Path) -> Cluster:
    cluster = Cluster(folder, "raw", VOTERS)
    cluster.write(_opaque_log(cluster.configuration(1)))
    cluster.start_all()
    return cluster


def start_signed_cluster(folder: Path) -> tuple[Cluster, SeededSchool]:
    cluster = Cluster(folder, "signed", VOTERS)
    school = SeededSchool()
    school.append(EntryType.CONFIG, cluster.configuration(len(school.entries)))
    cluster.write(school.entries)
    cluster.start_all()
    return cluster, school


def _verify_cpu_us(school: SeededSchool) -> float:
    """Return the CPU time of one signature verification in microseconds."""
    command = school.sign(school.new_session(school.alice), WrappedKeysSet(random_bytes(WRAPPED_BYTES)))
    before = time.process_time()
    for _ in range(VERIFY_ITERATIONS):
        assert command.verify(school.cluster_id, school.alice.key.public)
    return (time.process_time() - before) / VERIFY_ITERATIONS * 1e6


def opaque_commands(_presigned: int) -> Iterator[bytes]:
    return repeat(os.urandom(COMMAND_BYTES))


def signed_commands(school: SeededSchool, presigned: int) -> Iterator[bytes]:
    """Return commands that cycle through 64 new client sessions, the first `presigned` signed up front."""
    client_sessions = [
        Author(school.alice.number, school.alice.key, random_bytes(16)) for _ in range(CLIENT_SESSIONS)
    ]
    command = WrappedKeysSet(random_bytes(WRAPPED_BYTES))
    payloads = (
        encode_payload(school.sign(client_session, command).raw) for client_session in cycle(client_sessions)
    )
    return chain(list(islice(payloads, presigned)), payloads)


def _opaque_log(configuration: bytes) -> list[Entry]:
    head, entries = ZERO_HEAD, []
    for index, (type_, payload) in enumerate(
        ((EntryType.GENESIS, b""), (EntryType.CONFIG, configuration)), 1
    ):
        head = chain_hash(head, index, 1, type_, 0, payload)
        entries.append(Entry(index, 1, int(type_), 0, payload, head))
    return entries

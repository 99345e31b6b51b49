"""Three node processes, CURVE and fsync on, beside three of etcd: commits per second and latency.

`commits_per_s_*` and `commit_p50_ms_1`: opaque commands of `COMMAND_BYTES` through the leader's local link, a
frame and an acknowledgement (after commit and apply) each, on one connection with that many under way.
`signed_*`: real school commands of as many bytes (a person stores the wrapped keys of a new passphrase) on 64
lanes, signed beforehand, verified and applied by the school's rules on all three.
`etcd_*`: puts of as many bytes, by the way of loading it that was fastest; `etcd_json_*` by its JSON gateway,
`etcd_v2_*` by its v2 API, `etcd_grpc_*` over one connection. `*_cpu_us_*` is the processor time of the three
processes for each command: what compares where other programs load the machine. `ratio_*` is to the fastest,
`ratio_json_*` to the gateway: how many times as many a second, for `p50` and `cpu` how many times as long.
`check_cpu_us`: of one command's signature; each of the three machines checks each.

All stand idle but the one that is loaded; they take turns, and each figure is the median of its turns.
"""

import os
import statistics
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing
from functools import partial
from itertools import chain as joined
from itertools import cycle, islice, repeat
from pathlib import Path

from lms_desktop.protocol.consensus import ZERO_HEAD, Entry, EntryType
from lms_desktop.school.people import WrappedKeysSet
from lms_desktop.trust.envelope import make_payload
from lms_desktop.trust.primitives import random_bytes
from tests.bench.etcd_load import Etcd, Sample, missing
from tests.bench.opaque import chain
from tests.bench.processes import Cluster, NotAccepted
from tests.node.classroom import Classroom
from tests.node.ledger_kit import Author

COMMAND_BYTES = 340
WRAPPED_BYTES = 241
"""What makes a signed command `COMMAND_BYTES` long, give or take the digits of its place."""
VOTERS = (2, 4, 6)
LANES = 64
UNDER_WAY = (1, 64, 256)
TRIES = 5
CHECKS = 5_000
MOST_PER_S = 12_000
"""Commands signed ahead for each second."""
Figures = dict[str, list[float]]


def measure(quick: bool) -> Mapping[str, float]:
    """All figures; `quick` takes one short turn of each."""
    span, rounds = (1.0, 1) if quick else (4.0, 3)
    found: Figures = defaultdict(list)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        raw = stack.enter_context(closing(_raw(_folder(folder, "raw"))))
        signed, school = _signed(_folder(folder, "signed"))
        stack.callback(signed.close)
        reason = missing()
        etcd = None if reason else stack.enter_context(closing(Etcd(_folder(folder, "etcd"))))
        if reason:
            print(f"etcd is left out: {reason}")
        changes = partial(_changes, school)
        _load(raw, _opaque, 64, span / 2)  # warm up
        _load(signed, changes, 64, span / 2)
        for _ in range(rounds):
            for count in UNDER_WAY:
                _note(found, "commit", count, _load(raw, _opaque, count, span))
                for way, load in etcd.ways.items() if etcd else ():
                    _note(found, f"etcd_{way}_commit", count, load(count, span))
                _note(found, "signed", count, _load(signed, changes, count, span))
        figures = {name: statistics.median(values) for name, values in found.items()}
        figures["check_cpu_us"] = _check_us(school)
        figures |= {"node_rss_mb": raw.memory_mb(), "signed_node_rss_mb": signed.memory_mb()}
    return {**figures, **(_ratios(figures) if etcd else {})}


def _folder(parent: Path, name: str) -> Path:
    (parent / name).mkdir()
    return parent / name


def _load(cluster: Cluster, commands: Callable[[int], Iterator[bytes]], count: int, span: float) -> Sample:
    """One turn on the leader; anew, with commands of their own, where another machine took over meanwhile."""
    for _ in range(TRIES):
        payloads = commands(int(span * (MOST_PER_S if count > 1 else MOST_PER_S / 4)))
        with closing(cluster.client(cluster.leader())) as client:
            before = cluster.cpu_s()
            try:
                per_s, latencies = client.load(payloads, count, span)
                cpu_s = cluster.cpu_s() - before
                return Sample(per_s, statistics.median(latencies) * 1000, cpu_s / len(latencies) * 1e6)
            except NotAccepted as error:
                print(f"once more: {error}")
    raise RuntimeError("the machine is too busy for a leader to last")


def _note(found: Figures, name: str, count: int, sample: Sample) -> None:
    if count == 1:
        found[f"{name}_p50_ms_1"].append(sample.p50_ms)
    else:
        found[f"{name.replace('commit', 'commits')}_per_s_{count}"].append(sample.per_s)
    found[f"{name}_cpu_us_{count}"].append(sample.cpu_us)


def _ratios(figures: Mapping[str, float]) -> dict[str, float]:
    """etcd's best of each figure, and ours in proportion to that and to the gateway's."""
    ways = ("json", "v2", "grpc")
    done: dict[str, float] = {}
    for figure, best in (
        ("commit_p50_ms_1", min),
        ("commits_per_s_64", max),
        ("commits_per_s_256", max),
        *((f"commit_cpu_us_{count}", min) for count in UNDER_WAY),
    ):
        theirs = [figures[name] for way in ways if (name := f"etcd_{way}_{figure}") in figures]
        done[f"etcd_{figure}"] = best(theirs)
        for ours in (figure, figure.replace("commits", "signed").replace("commit", "signed")):
            done[f"ratio_{ours}"] = figures[ours] / best(theirs)
            done[f"ratio_json_{ours}"] = figures[ours] / figures[f"etcd_json_{figure}"]
    return done


def _raw(folder: Path) -> Cluster:
    cluster = Cluster(folder, "raw", VOTERS)
    cluster.write(_opaque_log(cluster.configuration(1)))
    cluster.start_all()
    return cluster


def _signed(folder: Path) -> tuple[Cluster, Classroom]:
    cluster = Cluster(folder, "signed", VOTERS)
    school = Classroom()
    school.append(EntryType.CONFIG, cluster.configuration(len(school.entries)))
    cluster.write(school.entries)
    cluster.start_all()
    return cluster, school


def _check_us(school: Classroom) -> float:
    """The processor time of checking a signature, in microseconds."""
    command = school.sign(school.lane(school.alice), WrappedKeysSet(random_bytes(WRAPPED_BYTES)))
    before = time.process_time()
    for _ in range(CHECKS):
        assert command.verify(school.cluster_id, school.alice.key.public)
    return (time.process_time() - before) / CHECKS * 1e6


def _opaque(_ahead: int) -> Iterator[bytes]:
    return repeat(os.urandom(COMMAND_BYTES))


def _changes(school: Classroom, ahead: int) -> Iterator[bytes]:
    """Commands of a person in turn on 64 new lanes, as from as many sign-ins; `ahead` of them are signed now,
    before the clock starts."""
    lanes = [Author(school.alice.number, school.alice.key, random_bytes(16)) for _ in range(LANES)]
    command = WrappedKeysSet(random_bytes(WRAPPED_BYTES))
    made = (make_payload(school.sign(lane, command).raw) for lane in cycle(lanes))
    return joined(list(islice(made, ahead)), made)


def _opaque_log(configuration: bytes) -> list[Entry]:
    head, entries = ZERO_HEAD, []
    for index, (type_, payload) in enumerate(
        ((EntryType.GENESIS, b""), (EntryType.CONFIG, configuration)), 1
    ):
        head = chain(head, index, 1, type_, 0, payload)
        entries.append(Entry(index, 1, int(type_), 0, payload, head))
    return entries

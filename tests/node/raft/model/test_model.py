"""Spin tries every order of steps in the models, and finds in them what real cores did."""

import asyncio
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any, cast

import pytest
from msgspec import structs

from lms_desktop.node.errors import PeerError
from lms_desktop.node.links import school_file
from lms_desktop.node.links.school_file import SchoolFile, ThisMachine
from lms_desktop.node.links.transport import OTHER_EPOCH
from lms_desktop.node.machine import lifecycle
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.runs import Run, RunBook, RunVerdict
from lms_desktop.node.recovery.aside import FOLLOW
from lms_desktop.protocol.consensus import AppendEntries, Entry, EntryType, MatchIndex, TimeoutNow
from lms_desktop.protocol.peers import FOUNDED, TellRestarted
from lms_desktop.trust.envelope import Envelope, envelope_hash
from tests.node.ledger_kit import Replica, School
from tests.node.raft.cluster import Cluster
from tests.node.raft.disk import chain
from tests.node.recovery.test_restart import listening, restart
from tests.node.stations import Station, stations, until

CHECKER = ("gcc", "-O1", "-w", "-DSAFETY", "-DCOLLAPSE", "-o", "pan", "pan.c")
QUIET_MS = 1000
LENGTH = 6
"""Of a history in `segments.pml`."""

State = tuple[int, tuple[int, ...], MatchIndex, bool]
"""Of one server: its term, the terms of its entries, what it acknowledged, and whether it leads."""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("spin") or not shutil.which("gcc"), reason="needs spin and gcc"),
]


def check(model: str, folder: Path, *options: str) -> str:
    """What Spin says of a model, in a folder that holds what it includes."""
    shutil.copy(Path(__file__).with_name(f"{model}.pml"), folder)
    for command in (["spin", *options, "-a", f"{model}.pml"], CHECKER):
        subprocess.run(command, cwd=folder, check=True)
    said = subprocess.run(
        [folder / "pan", "-m100000"], cwd=folder, capture_output=True, text=True, check=False
    ).stdout
    assert "max search depth too small" not in said
    return said


@pytest.mark.parametrize("model", ["acknowledged", "runs", "segments", "epochs"])
def test_a_model_keeps_its_promises_in_every_order_of_steps(model: str, tmp_path: Path) -> None:
    assert "errors: 0" in check(model, tmp_path)


@pytest.mark.parametrize(
    ("model", "without"),
    [
        ("acknowledged", "TRUSTING"),
        ("runs", "COUNTING"),
        ("segments", "STALE"),
        ("segments", "UNCHECKED"),
        ("epochs", "BY_NUMBER"),
        ("epochs", "ANY_NOTICE"),
    ],
)
def test_and_breaks_them_without_one_of_its_rules(model: str, without: str, tmp_path: Path) -> None:
    assert "assertion violated" in check(model, tmp_path, f"-D{without}")


# --- acknowledged positions ---


class Observed(Cluster):
    """Real cores, and where they stood whenever somebody looked."""

    def __init__(self) -> None:
        super().__init__()
        self.states: list[list[State]] = []
        self.look()

    def look(self) -> None:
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

    def see(self) -> None:
        """Look once nothing is left to say."""
        self.run(QUIET_MS)
        self.look()


def a_disk_set_back(*, known: bool) -> list[list[State]]:
    """The third disk is set back, and its server is alone with the second; `known`: both others have on their
    disks what it had acknowledged."""
    cores = Observed()
    cores.elect(1)
    cores.see()
    image = cores.disks[3].copy()
    cores.stop(1)
    cores.elect(2)
    cores.see()
    cores.start(1)
    cores.see()
    if known:
        cores.stop(2)
        cores.elect(1)
        cores.start(2)
        cores.see()
    for machine in (1, 2, 3):
        cores.stop(machine)
    cores.disks[3] = image
    cores.look()
    for machine in (2, 3):
        cores.start(machine)
    cores.see()
    cores.start(1)
    cores.see()
    return cores.states


def write_trace(folder: Path, states: Sequence[Sequence[State]]) -> None:
    """What the model includes to follow these states, the first of which is its own. Of terms the order
    counts."""
    ranks = {term: rank for rank, term in enumerate(sorted({each[0] for state in states for each in state}))}
    length = max(len(each[1]) for state in states for each in state)

    def stands(server: int, state: State) -> str:
        term, entries, match, leads = state
        acknowledged = ranks[match.term] * (length + 1) + match.index if match.index else 0
        return " && ".join(
            [
                f"disk[{server}].term == {ranks[term]}",
                f"disk[{server}].length == {len(entries)}",
                f"disk[{server}].match == {acknowledged}",
                f"(leads[{server}] > 0) == {int(leads)}",
                *(f"disk[{server}].entry[{place}] == {ranks[each]}" for place, each in enumerate(entries)),
            ]
        )

    later = states[1:]
    terms = [f"(seen == {at}) * {max(ranks[each[0]] for each in state)}" for at, state in enumerate(later)]
    nexts = [
        " && ".join([f"seen == {at}", *(stands(server, each) for server, each in enumerate(state))])
        for at, state in enumerate(later)
    ]
    names = {
        "LENGTH": str(length),
        "STATES": str(len(later)),
        "TERMS": " + ".join(terms),
        "IS_NEXT": " || ".join(f"({each})" for each in nexts),
    }
    lines = [f"#define {name} ({value})\n" for name, value in names.items()]
    (folder / "trace.h").write_text("".join(lines))


@pytest.mark.parametrize(
    ("known", "options", "found"),
    [(True, [], "errors: 1"), (False, [], "errors: 0"), (False, ["-DTRUSTING"], "errors: 1")],
)
def test_real_cores_do_what_the_model_may(
    known: bool, options: list[str], found: str, tmp_path: Path
) -> None:
    """Spin finds a way through all their states. Not where both others forgot, when their power failed, what
    they had heard: they trust the third again, as in the published Raft."""
    write_trace(tmp_path, a_disk_set_back(known=known))
    assert found in check("acknowledged", tmp_path, "-DTRACE", *options)


# --- runs, segments, epochs: each step of the real thing is taken in the model, which must agree ---


def replayed(model: str, folder: Path, traces: Sequence[Sequence[str]]) -> str:
    """What Spin says of these lists of statements, each from the model's first state on."""
    choices = [f":: d_step {{ {'; '.join(steps)} }}\n" for steps in traces]
    (folder / "trace.h").write_text(f"if\n{''.join(choices)}fi\n")
    return check(model, folder, "-DTRACE")


def starts_of_a_machine(random: Random) -> list[str]:
    """Its disk is copied, and later set back; two real books judge what it says."""
    books, steps = (RunBook(), RunBook()), []
    run = Run(b"", 1, bytes([1]))
    confirmed, image = 0, (0, 0)
    for number in range(24):
        other = random.randrange(2)
        knows = [(known := book.of(1)) is not None and known.nonce == run.nonce for book in books]
        step = {4: "copy", 14: "restore"}.get(number) or random.choice(("start", "speak", "speak", "confirm"))
        if step == "copy":
            image = run.boot, confirmed
            steps.append("copy()")
        elif step in ("start", "restore"):
            boot, confirmed = image if step == "restore" else (run.boot, confirmed)
            run = Run(b"", boot + 1, bytes([run.nonce[0] + 1]), confirmed)
            steps.append(f"{step}()")
        elif step == "speak":
            heard = books[other].judge(1, run) is not RunVerdict.SUPERSEDED
            steps += [f"speak({other})", f"assert(heard == {int(heard)})"]
        elif knows[other]:
            confirmed = run.boot
            books[other].confirm(1)
            steps += ["confirm()", f"tell({other})"]
    return steps


def life_of_a_follower(random: Random) -> list[str]:
    """A real core, to which two histories come as entries and as segments."""
    cores, fork = Cluster(), random.randint(1, LENGTH - 1)
    core, steps = cores.nodes[3], [f"fork = {fork}"]
    histories = cores.disks[1].log, cores.disks[2].log
    for other, log in enumerate(histories):
        for index in range(2, LENGTH + 1):
            term = 2 if index <= fork else 3 + other
            head = chain(log[-1].head, index, term, EntryType.COMMAND, 0, b"")
            log.append(Entry(index, term, EntryType.COMMAND, 0, b"", head))
    for term in range(5, 11):
        other, upto, word = random.randrange(2), random.randint(1, LENGTH), random.randint(0, LENGTH - 2)
        log, step = histories[other], random.choice(("append", "append", "fetched", "compact"))
        if step == "append":
            append = AppendEntries(term, 0, 1, 1, log[0].head, word, (), tuple(log[1:upto]))
            cores.receive(other + 1, 3, append)
            steps.append(f"append({other}, {upto}, {word})")
        elif step == "fetched":
            cores.fetch(3, other + 1, upto)
            steps.append(f"fetched({other}, {upto})")
        elif core.log.base.index < upto <= core.commit:
            cores.compact(3, upto)
            steps.append(f"compact({upto})")
        last, is_second = core.log.last, core.log.last.term == 4
        steps.append(
            f"assert(length == {last.index} && commit == {core.commit} && base == {core.log.base.index} "
            f"&& SHARES({int(is_second)}, length))"
        )
    return steps


async def restarts_of_a_school(random: Random, folder: Path, replica: Replica, school: School) -> list[str]:
    """Two restarts from any of three machines. Real ears take their notices, and real links hear each other
    or do not."""
    files = [SchoolFile(school.cluster_id, 1, number, {}) for number in (1, 2, 3)]
    orders: list[Envelope] = []
    began, steps = [FOUNDED], []
    async with stations(1, 2, 3) as made:
        for number in range(12):
            place, other = random.sample(range(3), 2)
            if number in (0, 5):
                along = [each for each in range(3) if each != place and random.random() < 0.7]
                order = restart(school, epoch=files[place].epoch + 1, machine=place + 1)
                order = structs.replace(order, along=tuple(each + 1 for each in along))
                orders.append(school.sign(school.admin, order))
                began.append(envelope_hash(orders[-1].raw)[: len(FOUNDED)])
                files[place] = replace(files[place], epoch=order.epoch, began=began[-1])
                steps += [f"restart({place})", f"along[restarts] = {sum(1 << each for each in along)}"]
            else:
                told, there = random.randrange(len(orders)), folder / str(number)
                there.mkdir(parents=True)
                life = lifecycle.Lifecycle(lifecycle.State.MEMBER)
                ear = listening(files[place], replica, Alarms(), life, there)
                with suppress(PeerError):
                    ear._hear(cast(Any, None), TellRestarted(orders[told].raw, 0))
                files[place] = school_file.load(there / FOLLOW) or files[place]
                steps.append(f"notice({place}, {told + 1})")
            heard = await hears(made[place], files[place], made[other], files[other])
            steps.append(f"assert(began[{place}] == {began.index(files[place].began)})")
            steps.append(f"assert(HEARS({place}, {other}) == {int(heard)})")
    return steps


async def hears(one: Station, its: SchoolFile, other: Station, theirs: SchoolFile) -> bool:
    """Whether a message of the other is handed on or dropped, each in the school that its file names."""
    for station, file in ((one, its), (other, theirs)):
        station.links.introduce(ThisMachine(Path(), station.identity, file).header)
    came = list[TimeoutNow]()
    one.links.on(TimeoutNow, lambda _, message: came.append(message))
    before = one.links.dropped[OTHER_EPOCH]
    await until(lambda: other.links.send(one.number, TimeoutNow(1)))
    await until(lambda: came or one.links.dropped[OTHER_EPOCH] > before)
    return bool(came)


def test_real_machines_follow_restarts_and_hear_each_other_as_the_model_does(tmp_path: Path) -> None:
    school, replica = School(), Replica()
    try:
        replica.apply(school.entries)
        traces = [
            asyncio.run(restarts_of_a_school(Random(seed), tmp_path / str(seed), replica, school))
            for seed in range(12)
        ]
    finally:
        Replica.close_all()
    assert "errors: 0" in replayed("epochs", tmp_path, traces)
    for without in ("BY_NUMBER", "ANY_NOTICE"):
        assert "assertion violated" in check("epochs", tmp_path, "-DTRACE", f"-D{without}")


def test_real_run_books_judge_as_the_model_does(tmp_path: Path) -> None:
    traces = [starts_of_a_machine(Random(seed)) for seed in range(30)]
    assert any("assert(heard == 0)" in steps for steps in traces)
    assert "errors: 0" in replayed("runs", tmp_path, traces)


def test_a_real_core_takes_entries_and_segments_as_the_model_does(tmp_path: Path) -> None:
    traces = [life_of_a_follower(Random(seed)) for seed in range(30)]
    assert "errors: 0" in replayed("segments", tmp_path, traces)

"""What others may leave here while the school cannot write: people's work, so much of each, and no more."""

from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.node.errors import DiskFull, PeerError
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.work import holding
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.protocol.local import ItemChanged
from lms_desktop.protocol.peers import Hold
from lms_desktop.school.people import WrappedKeysSet
from lms_desktop.school.school import Void
from lms_desktop.trust.envelope import MAX_TICKET, MAX_TICKETS, Envelope, envelope_hash
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.wire import WireError, decode, encode
from tests import disk_scan
from tests.node.classroom import Classroom, Nodes, classroom
from tests.node.ledger_kit import Author
from tests.node.stations import WAIT_S, until
from tests.node.work.handing_in import hand_in, run

HOLDER, GIVER = 2, 4
Tickets = tuple[tuple[int, bytes], ...]


@asynccontextmanager
async def without_quorum(folder: Path, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> AsyncIterator[Nodes]:
    """One voter of three runs; two more of its machines are heard of by nobody."""
    async with classroom(folder, HOLDER, timeouts=timeouts) as nodes:
        await until(lambda: nodes.running[HOLDER].ledger.applied == len(nodes.school.entries))
        yield nodes


def wrapped(school: Classroom, author: Author, *, seq: int | None = None) -> Envelope:
    return school.sign(author, WrappedKeysSet(b"wrapped"), seq=seq)


async def hold(
    nodes: Nodes, envelope: Envelope, tickets: Tickets = (), manifest: bytes | None = None
) -> bool:
    """What the holder answers to a machine that gives this."""
    holder = nodes.running[HOLDER]
    asked = decode(Hold, encode(Hold(envelope.raw, manifest, "work", tickets)))
    sender: Any = type("Sender", (), {"machine": GIVER})
    return await holder.work._holding._take(sender, asked)


def held(nodes: Nodes) -> list[bytes]:
    return [item.envelope.raw for item in nodes.running[HOLDER].work._holding._held.items.values()]


async def refused(code: str, attempt: Coroutine[Any, Any, bool]) -> None:
    with pytest.raises(PeerError) as error:
        await attempt
    assert error.value.code == code


def test_nothing_is_taken_while_the_class_can_write(tmp_path: Path) -> None:
    async def story() -> None:
        async with classroom(tmp_path) as nodes:
            await nodes.leader()
            await refused("not_needed", hold(nodes, wrapped(nodes.school, nodes.school.alice)))
            links = nodes.running[GIVER].station.links
            copy = Hold(wrapped(nodes.school, nodes.school.bob).raw, None, "w", ())
            with pytest.raises(PeerError, match="can write"):
                await links.request(HOLDER, copy, WAIT_S)

    run(story())


def test_only_what_an_active_person_signed_is_taken(tmp_path: Path) -> None:
    async def story() -> None:
        async with without_quorum(tmp_path) as nodes:
            school = nodes.school
            machine = school.author(4, school.machines[4])
            forger = Author(school.alice.number, SigningKey(bytes(32)), bytes(16))
            for author in (machine, forger):
                await refused("bad_signature", hold(nodes, wrapped(school, author)))
            assert await hold(nodes, wrapped(school, school.alice))
            assert len(held(nodes)) == 1

    run(story())


def test_one_author_cannot_take_the_place_of_all_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(holding, "MAX_OF_AUTHOR", 3)

    async def story() -> None:
        async with without_quorum(tmp_path) as nodes:
            school = nodes.school
            author = school.lane(school.alice)
            for _ in range(3):
                assert await hold(nodes, wrapped(school, author))
            await nodes.stop(HOLDER)
            again = nodes.start(HOLDER)  # what it knows of whose they are outlives it
            await until(lambda: again.ledger.applied == len(school.entries))
            await refused("busy", hold(nodes, wrapped(school, author)))
            await refused("busy", hold(nodes, wrapped(school, school.lane(school.alice))))
            assert await hold(nodes, wrapped(school, school.bob))

    run(story())


def submission(nodes: Nodes) -> tuple[Envelope, bytes]:
    """A hand-in of Alice's with a file, and the file's manifest."""
    return hand_in(nodes.school, nodes.running[HOLDER], nodes.school.alice, bytes(3_000))


def test_a_command_is_taken_with_its_own_file_alone(tmp_path: Path) -> None:
    async def story() -> None:
        async with without_quorum(tmp_path) as nodes:
            envelope, name = submission(nodes)
            for manifest in (None, bytes(32)):
                await refused("wrong_file", hold(nodes, envelope, manifest=manifest))
            await refused("wrong_file", hold(nodes, wrapped(nodes.school, nodes.school.bob), manifest=name))
            assert not held(nodes)
            assert await hold(nodes, envelope, manifest=name)
            assert nodes.running[HOLDER].work._holding.files() == {name}

    run(story())


@pytest.mark.parametrize(
    ("bound", "value"), [("MAX_ITEMS", 1), ("MAX_BYTES", 2_000), ("MAX_BYTES_OF_AUTHOR", 2_000)]
)
def test_a_machine_holds_so_many_items_and_bytes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, bound: str, value: int
) -> None:
    async def story() -> None:
        async with without_quorum(tmp_path) as nodes:
            assert await hold(nodes, wrapped(nodes.school, nodes.school.bob))
            envelope, name = submission(nodes)
            with monkeypatch.context() as bounded:
                bounded.setattr(holding, bound, value)
                await refused("busy", hold(nodes, envelope, manifest=name))
            assert len(held(nodes)) == 1
            assert await hold(nodes, envelope, manifest=name)

    run(story())


def test_what_is_held_leaves_the_disk_when_it_has_its_outcome(tmp_path: Path) -> None:
    """It may be erased from the ledger later, and nobody would look for it here."""
    timeouts = Timeouts(handoff_interval_s=0.05)

    async def story() -> None:
        async with without_quorum(tmp_path, timeouts=timeouts) as nodes:
            school, holder = nodes.school, nodes.running[HOLDER]
            secret = b"what nobody may read again"
            envelope = school.sign(school.lane(school.alice), WrappedKeysSet(secret))
            assert await hold(nodes, envelope)
            folder = holder.folder / holding.FOLDER
            assert disk_scan.found(folder, {"the command": secret})
            giver = nodes.start(GIVER)
            nodes.start(6)
            await nodes.leader()
            await giver.work._delivery.submit(envelope.raw, None, "work")
            await until(
                lambda: holder.ledger.outcome(envelope.author, envelope.lane, envelope.seq) is not None
            )
            await until(lambda: not disk_scan.found(folder, {"the command": secret}))
            assert not held(nodes)

    run(story())


def test_its_author_is_told_who_holds_it_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    timeouts = Timeouts(handoff_interval_s=0.05)

    async def story() -> None:
        async with without_quorum(tmp_path, timeouts=timeouts) as nodes:
            holder, alice = nodes.running[HOLDER], nodes.school.alice
            item = await holder.work._delivery.submit(wrapped(nodes.school, alice).raw, None, "keys")
            sent: list[int] = []

            async def request(machine: int, copy: Hold, within_s: float) -> bool:
                sent.append(machine)
                return len(sent) > 1  # the first time it has not all of it yet

            monkeypatch.setattr(holder.station.links, "request", request)
            monkeypatch.setattr(holder.station.links, "online", lambda: [GIVER])
            await until(lambda: item.copies == {GIVER})
            told = [event.item for event in holder.events if isinstance(event, ItemChanged)]
            assert sent == [GIVER, GIVER]
            assert told[-1].copies == (GIVER,)

    run(story())


def test_what_its_author_took_back_goes_in_from_no_holder(tmp_path: Path) -> None:
    """The machine that it was written on may be off when the class can write again."""
    timeouts = Timeouts(handoff_interval_s=0.05, handoff_delay_s=0.0)

    async def story() -> None:
        async with without_quorum(tmp_path, timeouts=timeouts) as nodes:
            school, holder = nodes.school, nodes.running[HOLDER]
            envelope, name = submission(nodes)
            author = Author(envelope.author, school.alice.key, envelope.lane)
            void = school.sign(author, Void())
            assert await hold(nodes, envelope, manifest=name)
            assert await hold(nodes, void)
            assert held(nodes) == [void.raw]
            await refused("seq_used", hold(nodes, envelope, manifest=name))
            nodes.start(4)
            nodes.start(6)
            place = envelope.author, envelope.lane, envelope.seq
            await until(lambda: holder.ledger.outcome(*place) is not None)
            outcome = holder.ledger.outcome(*place)
            assert outcome is not None
            assert outcome.envelope_hash == envelope_hash(void.raw)

    run(story())


def test_every_machine_that_holds_it_is_told_that_it_was_taken_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(handoff_interval_s=0.05)

    async def story() -> None:
        async with without_quorum(tmp_path, timeouts=timeouts) as nodes:
            holder, author = nodes.running[HOLDER], nodes.school.lane(nodes.school.alice)
            near = [4, 6]

            async def request(machine: int, copy: Hold, within_s: float) -> bool:
                return True

            monkeypatch.setattr(holder.station.links, "request", request)
            monkeypatch.setattr(holder.station.links, "online", lambda: near)
            item = await holder.work._delivery.submit(wrapped(nodes.school, author).raw, None, "keys")
            await until(lambda: item.copies == {4, 6})
            near[:0] = [8, 10, 12]
            void = await holder.work._delivery.drop(nodes.school.sign(author, Void(), seq=0).raw)
            await until(lambda: void.copies == {8, 10, 4, 6})

    run(story())


@pytest.mark.parametrize(
    "tickets",
    [tuple((n, b"t") for n in range(1, MAX_TICKETS + 2)), ((1, bytes(MAX_TICKET + 1)),), ((7,),)],
    ids=["too many", "too long", "no ticket"],
)
def test_tickets_are_bounded(tmp_path: Path, tickets: Tickets) -> None:
    async def story() -> None:
        async with without_quorum(tmp_path) as nodes:
            with pytest.raises(WireError):
                await hold(nodes, wrapped(nodes.school, nodes.school.alice), tickets)
            assert not held(nodes)

    run(story())


def test_a_forged_ticket_is_not_kept(tmp_path: Path) -> None:
    """A keeper whose ticket is at hand is not asked for it: a false one would keep the item out for ever."""

    async def story() -> None:
        async with without_quorum(tmp_path) as nodes:
            assert await hold(nodes, wrapped(nodes.school, nodes.school.alice), ((4, bytes(100)),))
            (item,) = nodes.running[HOLDER].work._holding._held.items.values()
            assert item.tickets == {}

    run(story())


def test_what_is_held_is_handed_in_beside_the_own_outbox_past_a_lane_with_a_gap(tmp_path: Path) -> None:
    timeouts = Timeouts(handoff_interval_s=0.05, handoff_delay_s=0.0)

    async def story() -> None:
        async with without_quorum(tmp_path, timeouts=timeouts) as nodes:
            school, holder = nodes.school, nodes.running[HOLDER]
            gap = wrapped(school, school.lane(school.alice), seq=5)
            good = wrapped(school, school.bob)
            assert await hold(nodes, gap)
            assert await hold(nodes, good)
            nodes.start(4)
            nodes.start(6)
            await until(lambda: holder.ledger.outcome(good.author, good.lane, good.seq) is not None)
            await until(lambda: held(nodes) == [gap.raw])
            assert not holder.outbox.items
            holder.host.timeouts = replace(timeouts, handoff_expiry_delay_s=0.0, handoff_retention_ms=-1)
            await until(lambda: not held(nodes))

    run(story())


def test_a_disk_that_fails_once_does_not_end_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    timeouts = Timeouts(handoff_interval_s=0.05, handoff_delay_s=0.0)
    failures: list[BaseException] = [DiskFull("full"), OSError("full"), RuntimeError("broken")]
    erase = Outbox.erase

    async def failing(outbox: Outbox, keys: Any) -> None:
        if failures:
            raise failures.pop()
        await erase(outbox, keys)

    monkeypatch.setattr(Outbox, "erase", failing)

    async def story() -> None:
        async with without_quorum(tmp_path, timeouts=timeouts) as nodes:
            assert await hold(nodes, wrapped(nodes.school, nodes.school.alice))
            nodes.start(4)
            await until(lambda: not failures and not held(nodes))
            task = nodes.running[HOLDER].work._holding._task
            assert task is not None
            assert not task.done()

    run(story())

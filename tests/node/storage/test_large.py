"""A segment of large commands is made, read, checked, rewritten, given and fetched in pieces: what lies in
memory is bounded, whatever a segment holds. Bytes are counted, of segments of 100 commands of 64 KiB."""

import asyncio
import tracemalloc
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.node.feed import fetch
from lms_desktop.node.feed.fetch import SegmentServer
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.storage import segment_format as layout
from lms_desktop.node.storage.compaction import compact, purge
from lms_desktop.node.storage.segment_format import SegmentDamaged
from lms_desktop.protocol.consensus import Entry, EntryType, Position
from lms_desktop.protocol.peers import GetBodies
from lms_desktop.trust.envelope import ZERO, entry_head
from tests.node.feed.test_fetch import Away, on_a_loop
from tests.node.stations import stations
from tests.node.storage.kit import configuration_of, filled, opened, run

SIZE = 100
PAYLOAD = 64 * 1024
PIECE = 4 * PAYLOAD
WHOLE = SIZE * PAYLOAD


@pytest.fixture(autouse=True)
def _small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(layout, "PIECE_BYTES", PIECE)
    monkeypatch.setattr(fetch, "GIVEN_BYTES", PAYLOAD)
    monkeypatch.setattr(fetch, "HELD_BYTES", PIECE)


@pytest.fixture(scope="module")
def entries() -> Sequence[Entry]:
    made, head, random = list[Entry](), ZERO, Random(1)
    for index in range(1, 2 * SIZE + 1):
        payload = random.randbytes(PAYLOAD)
        head = entry_head(head, index, 1, EntryType.COMMAND, index, payload)
        made.append(Entry(index, 1, EntryType.COMMAND, index, payload, head))
    return made


@contextmanager
def at_most(limit: int) -> Iterator[None]:
    """What is done within allocates no more than this at any time."""
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < limit
    finally:
        tracemalloc.stop()


def test_it_is_made_checked_and_rewritten_in_pieces(tmp_path: Path, entries: Sequence[Entry]) -> None:
    storage = filled(tmp_path, list(entries), SIZE)
    with at_most(4 * PIECE):
        run(compact(storage, configuration_of))
    with at_most(4 * PIECE):
        storage.segments.check(0, entries[SIZE - 1].head, {})
    storage.erase(7, b"erased")
    with at_most(4 * PIECE):
        run(purge(storage))
    found = [storage.entry(index) for index in (1, 7, 8, SIZE)]
    assert found == [entries[0], replace(entries[6], payload=b"erased"), entries[7], entries[SIZE - 1]]
    storage.close()


def test_a_damaged_table_makes_nobody_read_the_whole_file(tmp_path: Path, entries: Sequence[Entry]) -> None:
    storage = filled(tmp_path, list(entries), SIZE)
    run(compact(storage, configuration_of))
    with (tmp_path / "segments" / "000000.bodies").open("r+b") as file:
        file.seek(layout.offsets_place(SIZE, 1, 1)[0])
        file.write(WHOLE.to_bytes(4, "big"))
    with at_most(4 * PIECE), pytest.raises(SegmentDamaged):
        storage.segments.payloads(0, 0, 1, PIECE, {})
    storage.close()


@on_a_loop
async def test_it_is_fetched_in_pieces_though_the_first_is_long_in_coming(
    tmp_path: Path, entries: Sequence[Entry], monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(transfer_request_timeout_s=0.5, segment_peer_backoff_s=0.0)
    monkeypatch.setattr(fetch, "MAX_BODIES", 4)
    for number in (1, 2):
        (tmp_path / str(number)).mkdir()
    async with stations(1, 2, timeouts=timeouts) as made:
        storage, theirs = opened(tmp_path / "1", SIZE), filled(tmp_path / "2", list(entries), SIZE)
        run(compact(theirs, configuration_of))
        server = SegmentServer(theirs, made[1].links)
        asked, given, held = 0, 0, 0

        async def give_the_first_when_asked_again(sender: Sender, question: GetBodies) -> Any:
            nonlocal asked, given, held
            if question.start == 0:
                asked += 1
                if asked == 1:
                    await asyncio.sleep(60)
                held = max(held, given)
            answer = await server._give_bodies(sender, question)
            given += sum(map(len, answer or ()))
            return answer

        made[1].links.serve(GetBodies, give_the_first_when_asked_again)
        away = Away(made[0], storage, [2])
        last = entries[SIZE - 1]
        with at_most(WHOLE // 2):
            assert away.fetcher.want(Position(SIZE, last.term, last.head, last.stamp))
            await away.fetcher._task  # type: ignore[misc]
        assert not away.failures
        assert PAYLOAD <= held <= PIECE + 2 * fetch.AT_ONCE * PAYLOAD
        assert [storage.entry(index) for index in (1, SIZE)] == [entries[0], last]
        await away.fetcher.close()
        storage.close()
        theirs.close()

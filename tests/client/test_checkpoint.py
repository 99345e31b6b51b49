"""No machine shows a person an older school than they have seen."""

import asyncio
from pathlib import Path
from typing import Any, cast

import pytest

from lms_desktop.client import checkpoint
from lms_desktop.client.checkpoint import Checkpoints, LedgerState, Seen
from lms_desktop.client.errors import NodeRefused
from lms_desktop.protocol.calls import Request
from lms_desktop.protocol.local import DecidedEntry, GetEntry, ItemState, NodeStatus, OutboxItem, Status
from lms_desktop.school.ledger import Checkpoint, CheckpointRow
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row
from lms_desktop.school.school import EpochRow

SCHOOL = bytes(32)


class Node:
    """A node's ledger, as the local link shows it: the heads of its entries, and its epoch."""

    def __init__(self, length: int, epoch: int = 1, salt: int = 0) -> None:
        self.length, self.epoch, self.salt = length, epoch, salt
        self.has_begun = True

    def head(self, index: int) -> bytes:
        return bytes([index, self.salt]) * 16

    async def call(self, request: Request[Any], **_more: Any) -> Any:
        if isinstance(request, Status):
            place = (self.length, self.length, self.head(self.length), bytes(32))
            return NodeStatus("voter", 2, 1, *place, 0, True, ())
        assert isinstance(request, GetEntry)
        return DecidedEntry(self.head(request.index), 0, 0, b"", ()) if self.has_begun else None

    async def query(self, row: type[Row], _name: str) -> list[Row]:
        if row is CheckpointRow:
            return []
        return [EpochRow(number + 1, 1, 0, 1, 2) for number in range(self.epoch)]


def at(node: Node, folder: Path) -> Checkpoints:
    return Checkpoints(cast(Any, node), SCHOOL, folder)


def look(node: Node, folder: Path) -> LedgerState:
    return asyncio.run(at(node, folder).look())


def test_the_highest_seen_is_kept_from_one_sign_in_to_the_next(tmp_path: Path) -> None:
    assert look(Node(5), tmp_path) is LedgerState.WHOLE
    assert look(Node(3), tmp_path) is LedgerState.BEHIND
    assert at(Node(3), tmp_path).seen == Seen(1, 5, Node(5).head(5)), "what is older is not remembered"
    assert look(Node(9), tmp_path) is LedgerState.WHOLE


def test_another_ledger_of_the_same_length_is_told_apart(tmp_path: Path) -> None:
    look(Node(5), tmp_path)
    seen = at(Node(7, salt=1), tmp_path)
    with pytest.raises(NodeRefused, match="differ"):
        asyncio.run(seen.refuse_if_older())


def test_a_machine_that_is_behind_has_some_seconds_to_catch_up(tmp_path: Path) -> None:
    look(Node(5), tmp_path)
    now = 0.0
    behind = Checkpoints(cast(Any, Node(3)), SCHOOL, tmp_path, clock=lambda: now)
    asyncio.run(behind.refuse_if_older())
    assert "catching up" in behind.words()
    now += checkpoint.PATIENCE_S + 1
    with pytest.raises(NodeRefused, match="older"):
        asyncio.run(behind.refuse_if_older())


def test_a_node_that_begins_again_between_two_questions_has_no_other_records(tmp_path: Path) -> None:
    look(Node(5), tmp_path)
    node = Node(7)
    node.has_begun = False
    assert look(node, tmp_path) is LedgerState.BEHIND


def test_a_restarted_school_counts_though_it_is_shorter(tmp_path: Path) -> None:
    look(Node(9), tmp_path)
    assert look(Node(4, epoch=2), tmp_path) is LedgerState.WHOLE
    assert look(Node(12), tmp_path) is LedgerState.BEHIND


def test_a_refusal_counts_in_the_epoch_that_was_signed_alone(tmp_path: Path) -> None:
    place = (1, bytes(16), 0, Checkpoint.KIND)
    refused = OutboxItem(*place, "", ItemState.REFUSED, 0, Outcome.OTHER_HEAD, 9, 0, (), (), None, ())

    async def main() -> None:
        node = Node(9)
        session = at(node, tmp_path)
        await session.look()
        assert await session.due(0) == session.seen
        session.settled(refused)
        assert await session.look() is LedgerState.DIFFERENT
        assert "The school's computers have other records" in session.words()
        node.epoch, node.length = 2, 4
        assert await session.look() is LedgerState.WHOLE, "the school was restarted"
        assert not session.words()
        session.settled(refused)
        assert session.standing is LedgerState.WHOLE, "what was signed is of the epoch before"

    asyncio.run(main())


def test_a_lost_note_begins_anew(tmp_path: Path) -> None:
    look(Node(5), tmp_path)
    for file in (tmp_path / "seen").iterdir():
        file.write_bytes(b"{")
    assert look(Node(3), tmp_path) is LedgerState.WHOLE

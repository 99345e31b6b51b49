"""A checkpoint tracker on a fake node, whose ledger the test controls."""

from pathlib import Path
from typing import Any, cast

from lms_desktop.client.connection.checkpoint import CheckpointTracker
from lms_desktop.protocol.local import CommittedEntry, GetEntry, GetStatus, NodeStatus
from lms_desktop.protocol.rpc import Request
from lms_desktop.school.audit.audit import get_latest_checkpoint
from lms_desktop.school.machines.lifecycle import EpochRow
from lms_desktop.school.queries import Row

CLUSTER_ID = bytes(32)


class FakeNode:
    """Serves a ledger's length, entry hashes and epoch."""

    def __init__(self, length: int, epoch: int = 1, salt: int = 0) -> None:
        self.length, self.epoch, self.salt = length, epoch, salt
        self.is_ready = True

    def head(self, index: int) -> bytes:
        return bytes([index, self.salt]) * 16

    async def call(self, request: Request[Any], **_kwargs: Any) -> Any:
        if isinstance(request, GetStatus):
            position = (self.length, self.length, self.head(self.length), bytes(32))
            return NodeStatus("voter", 2, 1, *position, 0, True, ())
        assert isinstance(request, GetEntry)
        return CommittedEntry(self.head(request.index), 0, 0, b"", ()) if self.is_ready else None

    async def query(self, query: object) -> list[Row]:
        if query is get_latest_checkpoint:
            return []
        return [EpochRow(number + 1, 1, 0, 1, 2, 1) for number in range(self.epoch)]


def checkpoints_for(node: FakeNode, folder: Path) -> CheckpointTracker:
    return CheckpointTracker(cast(Any, node), CLUSTER_ID, folder)

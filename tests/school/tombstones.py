"""Replays a school's log as a new node would receive it after a purge."""

from collections.abc import Collection

from msgspec.structs import replace

from lms_desktop.school import rules
from lms_desktop.school.audit.rejections import record_rejection
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.schema import without_content
from tests.school.world import World, apply, write_audit_row


def replay_with_tombstones(world: World, erased: Collection[int]) -> World:
    """Replay a world's log on an empty database, using tombstones for the `erased` entries."""
    copy = World(genesis=world.genesis)
    for applied in world.log:
        if applied.context.index in _epoch_starts(world) and applied.context.index not in _epoch_starts(copy):
            copy.index, copy.now = applied.context.index - 1, _epoch_starts(world)[applied.context.index]
            copy.start_epoch()
        command, context = applied.command, applied.context
        if context.index in erased and applied.result.code == Outcome.ACCEPTED:
            command, context = without_content(command), replace(context, erased=True)
        if context.index in erased and applied.result.code != Outcome.ACCEPTED:
            result = write_audit_row(
                copy.db, rules.rejection_result(context, command.KIND, applied.result.code)
            )
        else:
            result = apply(copy.db, command.KIND, command.body(), context)
        if applied.is_recorded:
            body = (without_content(command) if context.index in erased else command).body()
            record_rejection(copy.db, command.KIND, body, context, result)
        assert replace(result, audit=None) == replace(applied.result, audit=None), command
    return copy


def _epoch_starts(world: World) -> dict[int, int]:
    """Map the first log index of each later epoch to its timestamp."""
    return dict(world.db.execute("SELECT position, timestamp FROM school_epochs WHERE epoch > 1"))

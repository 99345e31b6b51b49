"""Moving the oldest entries of `raft_log` into a segment, and purging segments: in small steps.

Both are generators. Each `yield` ends a step: None where the next may follow at once, or a job that blocks on
files, to be run (in a thread, if need be) before the generator goes on; what it raises is thrown into the
generator. What a step writes to the database lies in the open transaction. A crash between any two steps
leaves everything readable, and beginning again ends the same.
"""

from collections.abc import Callable, Generator, Iterable
from functools import partial

from lms_desktop.node.storage import segment_format as layout
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import CONFIGURING, Configuration, Entry

Job = Callable[[], object]
Steps = Generator[Job | None, None, None]
READ_ROWS = 512
DROP_ROWS = 512


def due(storage: Storage, applied: int, wanted: int | None = None) -> bool:
    """Whether a segment can leave `raft_log`: a whole one of applied entries stays there behind it, unless it
    is the one of the number `wanted`, which another machine asked for."""
    base, size = storage.base.index, storage.segments.size
    return applied >= base + (size if wanted == base // size else 2 * size)


def compact(storage: Storage, configuration_of: Callable[[Entry], Configuration]) -> Steps:
    """Make the next segment of entries that are decided and applied here, then drop their rows. Raises
    SegmentDamaged where the rows break the head chain. Commands are taken as they are: one that the disk
    altered is found when the segment is checked, and comes anew from another machine."""
    with storage.sealing(storage.base.index // storage.segments.size):
        yield from _make(storage, configuration_of)
    yield None
    yield from drop(storage)


def _make(storage: Storage, configuration_of: Callable[[Entry], Configuration]) -> Steps:
    segments, base = storage.segments, storage.base
    number, last = base.index // segments.size, base.index + segments.size
    sealing = layout.SpineWriter(number, segments.size, base.head)
    history: list[tuple[int, Configuration]] = []
    with segments.drafted(number) as draft:
        first = base.index + 1
        while first <= last:
            if storage.base != base:  # a fetch was faster
                return
            entries, hashes = storage.with_hashes(first, min(first + READ_ROWS, last + 1), layout.PIECE_BYTES)
            sealing.add(entries, hashes)
            yield partial(draft.add, [entry.payload for entry in entries])
            history += configurations(entries, configuration_of)
            first += len(entries)
        sealed = sealing.sealed()
        yield partial(segments.write_spine, sealed)
        yield draft.keep
    if storage.base == base:
        storage.enter(sealed, history)


def configurations(
    entries: Iterable[Entry], configuration_of: Callable[[Entry], Configuration]
) -> list[tuple[int, Configuration]]:
    """The configurations that these entries bring, each with its index."""
    return [(entry.index, configuration_of(entry)) for entry in entries if entry.type in CONFIGURING]


def drop(storage: Storage) -> Steps:
    """Drop the rows of entries that lie in segments."""
    while storage.drop_moved(DROP_ROWS):
        yield None


def purge(storage: Storage) -> Steps:
    """Rewrite the bodies of one segment that hold what was purged. Raises SegmentDamaged."""
    segments = storage.segments
    number = segments.to_rewrite()
    if number is None:
        return
    first = number * segments.size + 1
    erasures = segments.erasures(first, first + segments.size)
    yield partial(segments.rewrite, number, erasures)
    segments.erased(number, erasures)
    yield None

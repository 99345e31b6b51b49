"""Verifies a storage node's blobs in short steps, and has the damaged ones downloaded again.

Nothing else reads a stored chunk until someone opens its file. A virus scanner or a failing disk could
therefore destroy one copy after another, while every computer still reported that it had them all.
"""

import asyncio
import logging
import time
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from lms_desktop.node.blobs.reconciler import BlobReconciler
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.checks.pacing import Pacer
from lms_desktop.node.checks.state import CheckStore, FilePass

STEP_S: Final = 0.02
"""A step ends with the first chunk after this time, so a write never waits long for the disk."""
SAVE_INTERVAL_S: Final = 60.0
_log = logging.getLogger(__name__)


class _Verdict(NamedTuple):
    digest: bytes
    is_intact: bool


class FileScrubber:
    """Runs passes over the blobs that `reconciler` keeps on this machine."""

    def __init__(self, store: BlobStore, reconciler: BlobReconciler, pacer: Pacer, state: CheckStore) -> None:
        self._store = store
        self._reconciler = reconciler
        self._pacer = pacer
        self._state = state

    async def run(self, progress: FilePass, *, reads_contents: bool) -> None:
        """Check the blobs after the pass's cursor, and advance that.

        Args:
            reads_contents: Verify the hashes of chunk files, and not only their existence and size.
        """
        tracked = self._reconciler.tracked_blobs()
        remaining = await asyncio.to_thread(sorted, (each for each in tracked if each > progress.cursor))
        checks = self._check(remaining, reads_contents=reads_contents)
        saved_at = time.monotonic()
        while remaining and progress.cursor != remaining[-1]:
            started_at = time.monotonic()
            verdicts = await asyncio.to_thread(_take_step, checks)
            if damaged := [verdict.digest for verdict in verdicts if not verdict.is_intact]:
                _log.info("the check found %d incomplete or damaged blobs", len(damaged))
                self._reconciler.report_lost(damaged)
            if verdicts:
                progress.cursor = verdicts[-1].digest
            await self._pacer.rest(time.monotonic() - started_at)
            if time.monotonic() - saved_at >= SAVE_INTERVAL_S:
                await self._state.save()
                saved_at = time.monotonic()

    def _check(self, digests: Sequence[bytes], *, reads_contents: bool) -> Iterator[_Verdict | None]:
        """Yield each blob's verdict, and None between its chunks, where a step may end too."""
        for digest in digests:
            manifest = self._store.manifest(digest)
            if manifest is not None and reads_contents:
                for chunk in manifest.hashes:
                    self._store.chunk(chunk)  # The store counts a chunk that fails as missing from now on.
                    yield None
            yield _Verdict(digest, manifest is not None and not self._store.missing_chunks(manifest))


def _take_step(checks: Iterator[_Verdict | None]) -> list[_Verdict]:
    deadline = time.monotonic() + STEP_S
    verdicts = []
    for verdict in checks:
        if verdict is not None:
            verdicts.append(verdict)
        if time.monotonic() >= deadline:
            break
    return verdicts

"""Runs a node's recurring checks, and verifies other storage nodes' files for an app."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final

from lms_desktop.node.blob_policy import BlobPolicy
from lms_desktop.node.blobs.dismissed import DismissedFiles
from lms_desktop.node.blobs.reconciler import BlobReconciler
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.checks.files import FileScrubber
from lms_desktop.node.checks.pacing import Pacer
from lms_desktop.node.checks.state import CheckStore, FilePass
from lms_desktop.node.checks.tables import TableChecker
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.recovery.rebuild import RebuildCoordinator
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol import local
from lms_desktop.protocol.peers import VerifyBlob

VERIFY_TIMEOUT_S: Final = 60.0
"""Long enough to read the largest file from a busy hard disk."""
_log = logging.getLogger(__name__)


class CheckService:
    """Owns the checks of one node. Create it on the event loop. `restart` restarts the node."""

    def __init__(  # noqa: PLR0913 (wiring)
        self,
        host: RaftHost,
        server: LocalServer,
        store: BlobStore,
        *,
        policy: BlobPolicy,
        reconciler: BlobReconciler,
        dismissed: DismissedFiles,
        rebuilder: RebuildCoordinator,
        restart: Callable[[], None],
    ) -> None:
        self._host = host
        self._policy = policy
        self._reconciler = reconciler
        self._dismissed = dismissed
        self._state = CheckStore(host.storage.path.parent)
        self._pacer = Pacer(host)
        self._scrubber = FileScrubber(store, reconciler, self._pacer, self._state)
        self._tables = TableChecker(host, self._pacer, self._state, rebuilder, restart)
        self._tasks: list[asyncio.Task[None]] = []
        server.register(local.GetCheckState, self._describe)
        server.register(local.ListAutosavedBlobs, self._list_autosaved)
        server.register(local.VerifyBlobs, self._verify)

    def start(self) -> None:
        """Start the tasks, which sleep until the computer has finished starting."""
        passes = self._state.passes
        checks: tuple[Callable[[], Awaitable[None]], ...] = (
            partial(self._scrub_if_due, passes.sizes, local.SIZE_CHECK_INTERVAL_MS, reads_contents=False),
            partial(
                self._scrub_if_due, passes.contents, local.CONTENT_CHECK_INTERVAL_MS, reads_contents=True
            ),
            self._tables.run_if_due,
        )
        self._tasks = [asyncio.create_task(self._repeat(check)) for check in checks]

    async def close(self) -> None:
        """Stop the checks. The next start continues an unfinished pass over the files."""
        await cancel_and_wait(*self._tasks)
        passes = self._state.passes
        if passes.sizes.cursor or passes.contents.cursor:
            await self._state.save()

    async def _repeat(self, run_if_due: Callable[[], Awaitable[None]]) -> None:
        timeouts = self._host.timeouts
        await asyncio.sleep(timeouts.check_delay_s)
        while True:
            try:
                if self._policy.is_settled():
                    await run_if_due()
            except Exception:  # The loop must survive, or damage would go unnoticed for good.
                _log.exception("a check failed")
            await asyncio.sleep(timeouts.check_poll_s)

    async def _scrub_if_due(self, progress: FilePass, interval_ms: int, *, reads_contents: bool) -> None:
        now_ms = self._host.clock.utc_ms
        if not self._policy.is_storage_node() or abs(now_ms() - progress.finished_ms) < interval_ms:
            return
        await self._pacer.wait_for_exams()
        await self._scrubber.run(progress, reads_contents=reads_contents)
        progress.cursor = b""
        progress.finished_ms = now_ms()
        await self._state.save()

    def _describe(self, _request: local.GetCheckState) -> local.CheckState:
        passes = self._state.passes
        is_storage = self._policy.is_storage_node()
        return local.CheckState(
            sizes_ms=passes.sizes.finished_ms if is_storage else None,
            contents_ms=passes.contents.finished_ms if is_storage else None,
            tables_ms=passes.tables.finished_ms if self._tables.has_whole_log else None,
            table_error=self._tables.error,
        )

    def _list_autosaved(self, request: local.ListAutosavedBlobs) -> tuple[bytes, ...]:
        blobs = self._reconciler.autosaved_blobs() if self._policy.is_storage_node() else ()
        return tuple(sorted(blob for blob in blobs if blob > request.after)[: local.MAX_LISTED_BLOBS])

    async def _verify(self, request: local.VerifyBlobs) -> local.BlobVerification:
        results = await asyncio.gather(*(self._ask(each, request.manifests) for each in request.machines))
        answers = {
            machine: intact
            for machine, intact in zip(request.machines, results, strict=True)
            if intact is not None
        }
        lacking = set(request.manifests).difference(*answers.values())
        return local.BlobVerification(tuple(self._dismissed.others(lacking)), tuple(answers))

    async def _ask(self, machine: int, manifests: Sequence[bytes]) -> set[bytes] | None:
        """Return the blobs that a storage node has read and found intact, or None if it does not answer."""
        request = self._host.transport.request
        try:
            return {each for each in manifests if await request(machine, VerifyBlob(each), VERIFY_TIMEOUT_S)}
        except PeerError:
            return None

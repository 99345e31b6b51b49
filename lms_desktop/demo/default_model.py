"""Gets the recommended language model while a demo without windows goes on, and reports on the terminal."""

import asyncio
import shutil
import time
from collections.abc import Awaitable, Callable
from typing import Final

from lms_desktop.client.formatting import format_size
from lms_desktop.demo import language_model
from lms_desktop.demo.console import report
from lms_desktop.demo.language_model import DemoModel
from lms_desktop.demo.nodes import DemoError
from lms_desktop.i18n import _
from lms_desktop.protocol.models import ModelProgress, needs_fallback_consent

UNATTENDED_FREE_BYTES: Final = 20_000_000_000
"""With this much free disk space, the larger original is downloaded although nobody can be asked."""
REPORT_INTERVAL_S: Final = 10.0
POLL_S: Final = 0.25

Confirm = Callable[[str], Awaitable[bool]]
"""Asks a yes-or-no question on the terminal."""


class DefaultModel:
    """A model that the user did not name, so failing to get it is reported and is not an error.

    It prints and asks only in `check` and `wait`, so that it never interrupts the output of a step.

    Args:
        confirm: None if nobody is at the terminal.
    """

    def __init__(self, model: DemoModel, confirm: Confirm | None) -> None:
        self._model = model
        self._confirm = confirm
        self._task: asyncio.Task[None] | None = None
        self._progress: ModelProgress | None = None
        self._reported_at: float | None = None
        self._error: DemoError | None = None

    def start(self) -> None:
        """Start to download the model, or to verify the cached one. Call `close` afterwards."""
        self._task = asyncio.create_task(self._add(allow_fallback=False))

    async def close(self) -> None:
        """Stop. What was downloaded is kept for the next time."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def check(self) -> None:
        """Report the progress, and decide about the larger original if the compact file is unavailable."""
        if self._error is not None and needs_fallback_consent(self._error.message_text):
            report(self._error.message, indent=1)
            self._error = await self._refuse_original()
            if self._error is None:
                self._task = asyncio.create_task(self._add(allow_fallback=True))
        elif self._is_running:
            self._report_progress()

    async def wait(self) -> bool:
        """Return whether the nodes have the model, once that is decided. If they do not, say why."""
        await self.check()
        while self._is_running:
            await asyncio.sleep(POLL_S)
            await self.check()
        if self._error is not None:
            notice = _("The tutor has no language model, so it quotes the course. {reason}")
            report(notice.format(reason=self._error), indent=1)
        return self._model.is_added

    @property
    def _is_running(self) -> bool:
        return self._task is not None and not self._task.done()

    async def _add(self, *, allow_fallback: bool) -> None:
        try:
            _option, objection = await self._model.look_up()
            if objection:
                raise DemoError(objection)
            await self._model.add(self._on_progress, allow_fallback=allow_fallback)
        except DemoError as error:
            self._error = error
        except OSError as error:
            self._error = DemoError(error.strerror or str(error))

    def _on_progress(self, progress: ModelProgress) -> None:
        self._progress = progress

    async def _refuse_original(self) -> DemoError | None:
        """Return why the original must not be downloaded, or None if it may."""
        if self._confirm is not None:
            if await self._confirm(_("Download the original?")):
                return None
            return DemoError(_("You declined the larger download."))
        if shutil.disk_usage(language_model.model_cache()).free >= UNATTENDED_FREE_BYTES:
            return None
        return DemoError(
            _("The larger download starts by itself only if {size} of disk space are free.").format(
                size=format_size(UNATTENDED_FREE_BYTES)
            ),
            hint=_("To start it anyway, run the demo with --model {name}.").format(name=self._model.source),
        )

    def _report_progress(self) -> None:
        progress = self._progress
        now = time.monotonic()
        if progress is None or (
            self._reported_at is not None and now - self._reported_at < REPORT_INTERVAL_S
        ):
            return
        if self._reported_at is None:
            notice = _("The demo keeps its language models in {folder}")
            report(notice.format(folder=language_model.model_cache()), indent=1)
        self._reported_at = now
        if progress.done >= progress.total:
            text = _("Verifying {name} ...")
        elif progress.converting:
            text = _("Converting {name}: {done} of {total}")
        else:
            text = _("Downloading {name}: {done} of {total}")
        sizes = {"done": format_size(progress.done), "total": format_size(progress.total)}
        report(text.format(name=self._model.source, **sizes), indent=1)

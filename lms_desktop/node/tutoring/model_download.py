"""Downloads the recommended language model on a GPU host whose administrator agreed to that.

Nobody may be at the host, so a failure becomes a status message and is retried. The larger original weights
are never downloaded instead of the compact file, because the administrator was told the size of that.
"""

import asyncio
import logging

from lms_desktop.errors import Text, join_texts, translatable
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.tutoring.model_jobs import ModelJobs
from lms_desktop.protocol.local import StartModelJob
from lms_desktop.protocol.models import ModelAction, needs_fallback_consent

FIRST_RETRY_DELAY_S = 60.0
MAX_RETRY_DELAY_S = 3600.0
_log = logging.getLogger(__name__)


class ModelDownload:
    """Keeps trying to download the model for as long as `tick` asks for it."""

    def __init__(self, jobs: ModelJobs) -> None:
        self._jobs = jobs
        self._task: asyncio.Task[None] | None = None
        self._model = ""  # empty unless its download is running
        self._problem: Text = ""

    @property
    def is_running(self) -> bool:
        """Whether the model is being downloaded now."""
        return bool(self._model)

    @property
    def status_message(self) -> Text:
        """Describes the running or failed download to users."""
        if not self.is_running:
            return self._problem
        state = self._jobs.state
        return translatable(
            "The tutor quotes the course until its language model has downloaded ({percent}%).",
            percent=100 * state.done // max(1, state.total),
        )

    def tick(self, *, is_wanted: bool, active: str | None) -> None:
        """Start or stop the download. Call this once a second.

        Args:
            is_wanted: The administrator agreed, and no other host can supply a model.
            active: See `ModelSync.active`. Any choice, even of no model, ends the download.
        """
        is_own_choice = self.is_running and active == self._model  # the job still has to clean up
        if is_wanted and (active is None or is_own_choice):
            if self._task is None or self._task.done():
                self._task = asyncio.create_task(self._retry())
        elif self._task is not None and not self._task.cancelling():
            self._task.cancel()
            self._problem = ""

    async def close(self) -> None:
        """Stop the download, keeping its partial files."""
        await cancel_and_wait(self._task)

    async def _retry(self) -> None:
        delay_s = FIRST_RETRY_DELAY_S
        while problem := await self._download():
            self._problem = problem
            _log.warning("no language model was downloaded: %s", problem)
            await asyncio.sleep(delay_s)
            delay_s = min(2 * delay_s, MAX_RETRY_DELAY_S)
        self._problem = ""

    async def _download(self) -> Text:
        """Make one attempt, and return why it failed, or ""."""
        state = await self._jobs.run(StartModelJob(ModelAction.LIST, ""))
        if state is not None and state.inventory is not None:
            if state.inventory.active:  # an administrator's own job ran first
                return ""
            if not state.inventory.recommended:
                notice = translatable("No language model was downloaded, so the tutor quotes the course.")
                return join_texts(notice, state.inventory.why_no_model)
            self._model = state.inventory.recommended
            try:
                state = await self._jobs.run(StartModelJob(ModelAction.DOWNLOAD, self._model))
            finally:
                self._model = ""
        if state is None:  # Selecting quoted passages keeps a stopped download from starting again.
            state = await self._jobs.run(StartModelJob(ModelAction.ACTIVATE, ""))
        return _explain(state.error) if state is not None and state.error else ""


def _explain(error: Text) -> Text:
    notice = translatable("The tutor quotes the course until its language model can be downloaded.")
    if needs_fallback_consent(error):
        advice = translatable("To allow that, an administrator chooses Language models on that computer.")
    else:
        advice = translatable("The computer tries again by itself.")
    return join_texts(notice, error, advice)

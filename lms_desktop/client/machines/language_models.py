"""Managing this machine's language models. The node accepts jobs only from administrators."""

import asyncio
from collections.abc import AsyncIterator
from typing import Final

from lms_desktop.client.session import Session
from lms_desktop.protocol.local import CancelModelJob, GetModelState, ModelState, StartModelJob
from lms_desktop.protocol.models import ModelAction

POLL_INTERVAL_S: Final = 0.25


async def run_job(session: Session, action: ModelAction, model: str = "") -> AsyncIterator[ModelState]:
    """Start a job and yield its state until it ends. The job continues if the caller stops iterating.

    `ModelAction.LIST` follows the running job, if there is one.

    Raises:
        NodeRequestError: The user is not an administrator, or another job is running.
    """
    await session.send_admin_request(StartModelJob(action, model))
    while (state := await session.link.call(GetModelState())).running:
        yield state
        await asyncio.sleep(POLL_INTERVAL_S)
    yield state


async def cancel_job(session: Session) -> None:
    """Cancel the running job. Downloading the same model again resumes it."""
    await session.send_admin_request(CancelModelJob())

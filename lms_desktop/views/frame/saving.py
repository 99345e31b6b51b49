"""What is being saved on this computer, and would stop if its person left the seat now.

Hand-ins that were cut off before go on at the next sign-in.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import TYPE_CHECKING, Any

from lms_desktop.client.work import submit, unsubmitted
from lms_desktop.client.work.submit import Unfinished
from lms_desktop.translation import _
from lms_desktop.views.widgets.messages import Action
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import EmptyState, button, named

if TYPE_CHECKING:
    from lms_desktop.views.frame.shell import Shell


class Saving:
    """Work of `tasks` that the window waits for before the person leaves."""

    def __init__(self, tasks: Tasks) -> None:
        self._tasks = tasks
        self._running: set[asyncio.Task[bool | None]] = set()

    def __bool__(self) -> bool:
        return bool(self._running)

    def start(self, work: Coroutine[Any, Any, bool]) -> asyncio.Task[bool | None]:
        """Run `work`, which returns True once it has saved what it should."""
        task = self._tasks.start(work)
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return task

    async def end(self) -> bool:
        """Wait for all that runs now. False where something failed, and was not stopped by the person."""
        done = tuple(self._running)
        await asyncio.wait(done)
        return all(task.cancelled() or task.result() for task in done)

    def stop(self) -> None:
        """Leave it unsaved."""
        for task in self._running:
            task.cancel()


def saving_view(saving: Saving) -> EmptyState:
    """Stands in the window while the person waits to leave, in place of what only they may see."""
    title = _("Your hand-in is being saved")
    sentence = _(
        "You leave as soon as it is saved on this computer. If you leave now, it is not handed in: it goes "
        "on when you sign in here again, with the file still in its place."
    )
    now = button(_("&Leave now"), "saving.leave", on_click=saving.stop)
    return named(EmptyState("clock", title, sentence, now), "saving", f"{title}. {sentence}")


async def go_on(shell: Shell) -> None:
    """Go on with those of the signed-in person, and tell of each whose file is gone."""
    for cut in await submit.unfinished(shell.session):
        if not cut.gone:
            await shell.saving.start(_resume(shell, cut))
        else:
            forget = Action(_("Forget it"), lambda cut=cut: shell.tasks.start(_forget(shell, cut)))
            shell.messages.info(
                _("Your hand-in of “{title}” was cut off, and {name} is no longer there.").format(
                    title=cut.title, name=cut.gone
                ),
                action=forget,
            )


async def _resume(shell: Shell, cut: Unfinished) -> bool:
    shell.messages.info(_("Going on with your hand-in of “{title}”").format(title=cut.title))
    await submit.resume(shell.session, unfinished=cut)
    await unsubmitted.forget(shell.session, cut.assignment)
    shell.refresh_status()
    shell.messages.success(_("Your hand-in of “{title}” is saved and goes on").format(title=cut.title))
    return True


async def _forget(shell: Shell, cut: Unfinished) -> None:
    await submit.give_up(shell.session, unfinished=cut)
    await unsubmitted.forget(shell.session, cut.assignment)
    shell.refresh_status()

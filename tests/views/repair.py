"""Drives the Repair the school dialog."""

from tests.views.actor import Actor


def search(actor: Actor) -> None:
    """Press Search, and wait for the summary or the choice of a version."""
    dialog = actor.dialog("repair")
    actor.press("repair.ok", settle=False)
    actor.wait_until(lambda: not dialog.tasks.is_running("work") and dialog.submit_button.isEnabled())
    assert not dialog.error_banner.text()


def confirm(actor: Actor) -> None:
    actor.press("repair.ok", settle=False)
    actor.wait_until(lambda: any("has been repaired" in item.text for item in actor.window.messages.history))

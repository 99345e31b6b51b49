"""Finds and clicks the controls of the launcher and of the windows that it opens."""

from PySide6.QtWidgets import QWidget

from tests.views.runner import Runner, find


def wait_for_control(run: Runner, root: QWidget, name: str) -> QWidget:
    """Return the control of that name once it is visible and enabled."""

    def is_ready() -> bool:
        return any(widget.isVisible() and widget.isEnabled() for widget in root.findChildren(QWidget, name))

    run.until(is_ready)
    return find(root, name)


def press(run: Runner, root: QWidget, name: str) -> None:
    """Click a button once it is visible and enabled."""
    wait_for_control(run, root, name).click()

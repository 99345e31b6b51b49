"""The events of an input method."""

from PySide6.QtGui import QInputMethodEvent
from PySide6.QtWidgets import QApplication, QWidget


def compose(field: QWidget, preedit: str, *, committed: str = "") -> None:
    """Enter `committed`, and leave `preedit` after it as the text that is still being composed."""
    event = QInputMethodEvent(preedit, [])
    event.setCommitString(committed)
    QApplication.sendEvent(field, event)

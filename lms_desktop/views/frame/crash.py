"""Faults of the program itself: one dialog for each kind, with details to copy; never a bare traceback.

How the app's last run ended is told at the next start. A run keeps a file open while it lasts and removes
it at its good end. Python's faulthandler writes into it when the interpreter dies of a signal, and
`LastRun.note` what ended the app otherwise. So what is found there at the next start is the last run's death;
an empty file is one that was killed, or lost its power.
"""

from __future__ import annotations

import contextlib
import faulthandler
import logging
import traceback
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import TextIO

from PySide6.QtCore import QObject, Signal
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QApplication, QPlainTextEdit, QWidget

from lms_desktop import __version__, files
from lms_desktop.translation import _
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.widgets import button, label, named, row

log = logging.getLogger(__name__)


def group_of(error: BaseException) -> tuple[str, ...]:
    """Name the fault by its type and the places that it came through; its text may differ each time."""
    frames = traceback.extract_tb(error.__traceback__)
    return (type(error).__qualname__, *(f"{frame.filename}:{frame.lineno}" for frame in frames))


def details_of(error: BaseException) -> str:
    """The fault with its trace."""
    return "".join(traceback.format_exception(error))


class CrashDialog(Dialog):
    """What happened, for the person; what exactly, for whoever helps them."""

    def __init__(self, parent: QWidget | None, title: str, words: str, details: str) -> None:
        super().__init__(parent, "crash", title, _("&Close"), Messages(parent), width=560)
        if parent is None:
            theme.dress(self)
        self.cancel.hide()
        details = f"LMS Desktop {__version__}\n{details}"
        text = named(QPlainTextEdit(details), "crash.details", _("Details"))
        text.setReadOnly(True)
        text.setMinimumHeight(180)
        copy = button(
            _("C&opy the details"),
            "crash.copy",
            symbol="copy",
            on_click=lambda: QGuiApplication.clipboard().setText(details),
        )
        self.add(label(words, wrap=True), text, row(copy, None))


def fault_dialog(parent: QWidget | None, error: BaseException) -> CrashDialog:
    """For a fault that the app survived."""
    return CrashDialog(
        parent,
        _("Something went wrong in the app"),
        _(
            "Nothing that was saved is lost, and you can go on. If it comes back, give these details to "
            "your IT."
        ),
        details_of(error),
    )


def last_crash_dialog(parent: QWidget | None, details: str) -> CrashDialog:
    """For one that ended the last run."""
    return CrashDialog(
        parent,
        _("The app ended unexpectedly last time"),
        _(
            "Nothing that was saved is lost, and what you were typing is there again. If it comes back, "
            "give these details to your IT."
        ),
        details,
    )


class CrashReports(QObject):
    """Takes what nobody caught, from any thread, and shows each kind once."""

    _arrived = Signal(object)

    def __init__(self, show: Callable[[BaseException], None] | None = None) -> None:
        super().__init__()
        self._seen: set[tuple[str, ...]] = set()
        self._show = show or self._open_dialog
        self._arrived.connect(self._on_error)

    def take(self, kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
        """`sys.excepthook` and its kin."""
        if issubclass(kind, KeyboardInterrupt):
            QApplication.quit()
            return
        log.critical("uncaught", exc_info=(kind, error, trace))
        self._arrived.emit(error)

    def _on_error(self, error: BaseException) -> None:
        group = group_of(error)
        if group not in self._seen:
            self._seen.add(group)
            self._show(error)

    def _open_dialog(self, error: BaseException) -> None:
        fault_dialog(QApplication.activeWindow(), error).open()


MAX_TOLD = 64 * 1024  # characters: a stack of every thread fits many times


class LastRun:
    """The file of one app's runs; `name` tells apart the apps of one OS user."""

    def __init__(self, folder: Path, name: str) -> None:
        self._path = folder / f"{name}.run"
        self._file: TextIO | None = None

    def begin(self) -> str | None:
        """Start watching; returns what the last run left behind: None if it ended well.

        A disk that cannot be written costs the report, not the app.
        """
        left = None
        with contextlib.suppress(OSError):
            left = self._path.read_text("utf-8", "replace")[:MAX_TOLD].strip()
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            self._file = self._path.open("w", encoding="utf-8")
            with contextlib.suppress(OSError):  # a file system without rights
                self._path.chmod(0o600)
            faulthandler.enable(self._file)
        except OSError as error:
            log.warning("crashes cannot be recorded: %s", error.strerror or type(error).__name__)
        return left

    def note(self, details: str) -> None:
        """Add what is about to end the app."""
        if self._file is not None:
            with contextlib.suppress(OSError):
                self._file.write(details[:MAX_TOLD])
                self._file.flush()

    def end(self) -> None:
        """The run ended well: nothing to tell."""
        if self._file is None:
            return
        faulthandler.disable()
        self._file.close()
        self._file = None
        with contextlib.suppress(OSError):
            files.remove(self._path)

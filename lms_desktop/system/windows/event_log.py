"""Write to the Windows Application event log. The installer registers the event source."""

import contextlib

import pywintypes
import win32evtlog
import win32evtlogutil

SOURCE = "LMS Desktop"
_EVENT_ID = 1
"""A message in EventCreate.exe, present on every Windows, that displays its argument verbatim."""


def report(text: str, *, failed: bool = False) -> None:
    """Log an information event, or an error event if `failed`. Ignores a full or unavailable log."""
    _write(text, win32evtlog.EVENTLOG_ERROR_TYPE if failed else win32evtlog.EVENTLOG_INFORMATION_TYPE)


def warn(text: str) -> None:
    """Like `report`, with a warning event."""
    _write(text, win32evtlog.EVENTLOG_WARNING_TYPE)


def _write(text: str, kind: int) -> None:
    with contextlib.suppress(pywintypes.error):
        win32evtlogutil.ReportEvent(SOURCE, _EVENT_ID, eventType=kind, strings=[text])

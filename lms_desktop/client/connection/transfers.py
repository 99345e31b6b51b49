"""The progress of file transfers: time left, its wording, and the downloads that users are waiting for."""

import contextlib
import math
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.formatting import format_size
from lms_desktop.i18n import _, ngettext

RATE_WINDOW_S: Final = 15.0
MIN_SAMPLE_S: Final = 2.0
SILENT_AFTER_S: Final = 10.0
START_WITHIN_S: Final = 25.0
"""How long a transfer may wait for its first byte before it counts as stalled.

This exceeds `SILENT_AFTER_S`, because an upload may have to wait for its turn.
"""


class TransferMeter:
    """Estimates the time left from the rate of the last 15 s. Times are seconds on any monotonic clock."""

    def __init__(self, now: float) -> None:
        self.done = 0
        self.total = 0
        self._advanced_at = now
        self._samples: deque[tuple[float, int]] = deque()

    def update(self, done: int, total: int, now: float) -> None:
        """Record the bytes transferred so far. After a silence or a decrease, the estimate starts afresh."""
        if done < self.done or self.is_silent(now):
            self._samples.clear()
        if done != self.done:
            self._advanced_at = now
            self._samples.append((now, done))
        while len(self._samples) > 2 and self._samples[1][0] <= now - RATE_WINDOW_S:
            self._samples.popleft()
        self.done = done
        self.total = total

    def is_silent(self, now: float) -> bool:
        """Return whether an unfinished transfer has not advanced for a while."""
        limit_s = SILENT_AFTER_S if self.done else START_WITHIN_S
        return self.done < self.total and now - self._advanced_at >= limit_s

    def seconds_left(self, now: float) -> float | None:
        """Return the estimate, or None if the transfer is silent or has only just started."""
        if len(self._samples) < 2 or self.is_silent(now):
            return None
        since, done_then = self._samples[0]
        if now - since < MIN_SAMPLE_S:
            return None
        return (self.total - self.done) * (now - since) / (self.done - done_then)

    def describe(self, now: float) -> str:
        """Return text such as "1.2 MB of 5 MB, about 20 seconds left"."""
        sizes = {"done": format_size(self.done), "total": format_size(self.total)}
        if self.is_silent(now):
            return _("{done} of {total}. The network is not responding. Still trying ...").format(**sizes)
        if not self.done:
            return _("Waiting for the network ...")
        seconds = self.seconds_left(now)
        if not seconds:
            return _("{done} of {total}").format(**sizes)
        return _("{done} of {total}, {time_left}").format(time_left=format_time_left(seconds), **sizes)


def format_time_left(seconds: float) -> str:
    """Return text such as "about 20 seconds left", rounded so that it does not flicker."""
    if seconds <= 55:
        count = 5 * max(math.ceil(seconds / 5), 1)
        return ngettext("about {n} second left", "about {n} seconds left", count).format(n=count)
    if seconds < 90 * 60:
        count = round(seconds / 60)
        return ngettext("about {n} minute left", "about {n} minutes left", count).format(n=count)
    count = round(seconds / 3600)
    return ngettext("about {n} hour left", "about {n} hours left", count).format(n=count)


@dataclass(slots=True, eq=False)
class FileDownload:
    """A file that is being read, with sizes in bytes. Set `is_cancelled` to make the read fail."""

    name: str
    total: int
    done: int = 0
    is_cancelled: bool = False


class ActiveDownloads:
    """The reads that are waiting for the network, oldest first.

    Attributes:
        listeners: Called when one is added, on the reader's thread.
    """

    def __init__(self) -> None:
        self.files: list[FileDownload] = []
        self.listeners: list[Callable[[], None]] = []

    @contextlib.contextmanager
    def track(self, name: str, total: int) -> Iterator[Callable[[int], None]]:
        """Track a download during a `with` block, and yield a function that reports the bytes received.

        The download is listed from the first call of that function until the block ends.

        That function raises `NodeRequestError` with the code `cancelled` once the user has cancelled.
        """
        download = FileDownload(name, total)

        def report(done: int) -> None:
            if download.is_cancelled:
                raise NodeRequestError("cancelled", _("The download was cancelled."), location=name)
            download.done = max(download.done, done)
            if download not in self.files:
                self.files.append(download)
                for listener in self.listeners:
                    listener()

        try:
            yield report
        finally:
            if download in self.files:
                self.files.remove(download)

"""Progress bars on standard error."""

import sys
import threading
from typing import Final, Self

from tqdm import tqdm

_TERMINAL_FORMAT: Final = "{desc}{percentage:3.0f} % |{bar}| {n_fmt}/{total_fmt} [{remaining}]"
_LOG_FORMAT: Final = "{desc}{percentage:.0f} % ({n_fmt}/{total_fmt})\n"
_LOG_LINES: Final = 10

tqdm.monitor_interval = 0  # no extra thread in a command that starts subprocesses
tqdm.set_lock(threading.RLock())  # Its own lock would start multiprocessing's resource tracker.


class ProgressBar:
    """A progress callback that takes (done, total). Close it before printing anything else.

    Args:
        is_logged: If standard error is redirected, write a line for every 10% instead of nothing.
    """

    def __init__(self, label: str = "", *, counts_bytes: bool = False, is_logged: bool = False) -> None:
        self._label = label
        self._counts_bytes = counts_bytes
        self._is_logged = is_logged
        self._bar: tqdm | None = None

    def __call__(self, done: int, total: int) -> None:
        if not total:
            return
        if self._bar is None or done < self._bar.n:  # A smaller count starts the next step.
            self.close()
            self._bar = self._start(total)
        self._bar.total = total
        self._bar.update(done - self._bar.n)
        if done >= total and not self._is_logged:
            self.close()  # The caller may print its result before it leaves the `with` block.

    def _start(self, total: int) -> tqdm:
        options = {"desc": f"{self._label}: " if self._label else "", "unit_scale": self._counts_bytes}
        if self._is_logged and not sys.stderr.isatty():
            step = total / _LOG_LINES
            return tqdm(total=total, bar_format=_LOG_FORMAT, mininterval=0, miniters=step, **options)
        return tqdm(
            total=total, bar_format=_TERMINAL_FORMAT, miniters=1, leave=False, disable=None, **options
        )

    def close(self) -> None:
        if self._bar is not None:
            self._bar.close()
            self._bar = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

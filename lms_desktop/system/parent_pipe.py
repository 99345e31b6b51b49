"""The pipe from a subprocess's parent, which arrives as stdin and closes however the parent exits.

Keep imports minimal: every subprocess loads this module.
"""

import os
import threading
from collections.abc import Callable
from contextlib import suppress


def take_stdin() -> int:
    """Move stdin to a private descriptor, which is returned, and leave the null device in its place.

    No thread may wait for input on descriptor 0. On Windows, the Fortran runtime in numpy and SciPy inspects
    it while loading, and blocks until that read ends (https://github.com/numpy/numpy/issues/24290).
    """
    pipe = os.dup(0)
    null = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null, 0)
    os.close(null)
    return pipe


def on_parent_exit(callback: Callable[[], object]) -> None:
    """Call `callback` on a new thread when the parent closes stdin or dies. Further input is discarded."""
    pipe = take_stdin()

    def watch() -> None:
        with suppress(OSError):
            while os.read(pipe, 4_096):  # A buffered read would hold its lock at interpreter shutdown.
                pass
        callback()

    threading.Thread(target=watch, name="input", daemon=True).start()


def exit_with_parent(status: int) -> None:
    """Exit this process with `status` when the parent closes stdin or dies."""
    on_parent_exit(lambda: os._exit(status))

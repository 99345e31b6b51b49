"""How a service learns that it should stop."""

import asyncio
import contextlib
import os
import signal
import threading
from collections.abc import Callable


def on_stop_request(stop: Callable[[], None], *, watch_stdin: bool) -> None:
    """Call `stop` on the running event loop at SIGINT or SIGTERM, and optionally when stdin closes."""
    loop = asyncio.get_running_loop()
    for signum in (signal.SIGINT, signal.SIGTERM):
        with contextlib.suppress(NotImplementedError):  # On Windows, the runner handles Ctrl+C itself.
            loop.add_signal_handler(signum, stop)
    if watch_stdin:
        threading.Thread(target=_stop_on_stdin_eof, args=(loop, stop), daemon=True).start()


def _stop_on_stdin_eof(loop: asyncio.AbstractEventLoop, stop: Callable[[], None]) -> None:
    """Stop when stdin closes, which happens however the parent exits."""
    with contextlib.suppress(OSError, ValueError):
        # Avoid sys.stdin: its buffer lock is unsafe in a daemon thread at interpreter shutdown.
        while os.read(0, 4096):
            pass
    with contextlib.suppress(RuntimeError):  # The loop has already closed.
        loop.call_soon_threadsafe(stop)

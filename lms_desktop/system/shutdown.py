"""How a service learns that it should stop."""

import asyncio
import contextlib
import signal
from collections.abc import Callable

from lms_desktop.system.parent_pipe import on_parent_exit


def on_stop_request(stop: Callable[[], None], *, watch_stdin: bool) -> None:
    """Call `stop` on the running event loop at SIGINT or SIGTERM, and optionally when stdin closes."""
    loop = asyncio.get_running_loop()
    for signum in (signal.SIGINT, signal.SIGTERM):
        with contextlib.suppress(NotImplementedError):  # On Windows, the runner handles Ctrl+C itself.
            loop.add_signal_handler(signum, stop)

    def stop_from_thread() -> None:
        with contextlib.suppress(RuntimeError):  # The loop has already closed.
            loop.call_soon_threadsafe(stop)

    if watch_stdin:
        on_parent_exit(stop_from_thread)

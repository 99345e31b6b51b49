"""Yes-or-no questions on the terminal."""

import asyncio
import os
import sys
import threading
from concurrent.futures import Future


def can_ask() -> bool:
    """Return whether someone at a terminal can see a question and answer it."""
    return bool(sys.stdin and sys.stdin.isatty() and sys.stdout.isatty())


def confirm(question: str) -> bool:
    """Ask a question. Anything other than "y" or "yes", including the end of input, means no."""
    print(question, "[y/N] ", end="", flush=True)
    return _is_yes(sys.stdin.readline())


async def confirm_async(question: str) -> bool:
    """Ask as `confirm` does, while the event loop keeps running. Cancelling does not wait for an answer."""
    print(question, "[y/N] ", end="", flush=True)
    answer: Future[bytes] = Future()
    answer.set_running_or_notify_cancel()

    def read() -> None:
        try:
            answer.set_result(os.read(0, 4_096))  # sys.stdin would hold its lock at interpreter shutdown
        except OSError:  # the terminal was closed
            answer.set_result(b"")

    threading.Thread(target=read, name="prompt", daemon=True).start()
    return _is_yes((await asyncio.wrap_future(answer)).decode(errors="replace"))


def _is_yes(answer: str) -> bool:
    return answer.strip().lower() in ("y", "yes")

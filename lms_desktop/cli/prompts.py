"""Yes-or-no questions on the terminal."""

import sys


def can_ask() -> bool:
    """Return whether someone at a terminal can see a question and answer it."""
    return bool(sys.stdin and sys.stdin.isatty() and sys.stdout.isatty())


def confirm(question: str) -> bool:
    """Ask a question. Anything other than "y" or "yes", including the end of input, means no."""
    print(question, "[y/N] ", end="", flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")

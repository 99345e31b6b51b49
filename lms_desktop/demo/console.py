"""Terminal output of the demo."""

import sys


def report(text: str = "", *, indent: int = 0) -> None:
    """Print and flush text that may come from a user's files, replacing what a terminal cannot show."""
    encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
    for line in text.splitlines() or [""]:
        printable = "".join(char if char.isprintable() else " " for char in line)
        print("    " * indent + printable.encode(encoding, "replace").decode(encoding), flush=True)

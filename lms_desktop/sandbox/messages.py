"""What the app and the sandbox subprocess exchange. Every event comes from untrusted code."""

from enum import StrEnum
from typing import Literal

from msgspec import Struct

RunMode = Literal["interactive", "script", "discover", "pytest", "child", "ties", "first_key_ties"]
"""How the sandbox runs a file.

"ties" and "first_key_ties" report the `TieGroup`s of a SQL query: the rows that are equal in all of its ORDER
BY terms, or in the first term.
"""
DRAWING_EVENTS = ("drawing", "picture")
TK_KEY_NAMES = {
    **{
        key: key
        for key in ("Up", "Down", "Left", "Right", "Return", "Escape", "Delete", "Insert", "Home", "End")
    },
    **{f"F{number}": f"F{number}" for number in range(1, 13)},
    "Enter": "Return",
    "Backspace": "BackSpace",
    "PageUp": "Prior",
    "PageDown": "Next",
    "Shift": "Shift_L",
    "Control": "Control_L",
    "Alt": "Alt_L",
}
"""The keys without a character, by Qt's name. `resources/sandbox/turtle_events.py` expects these."""
MAX_WINDOW_EVENTS = 256
"""Keys and clicks that wait for a busy program. Older ones are forgotten."""


class RunOutcome(StrEnum):
    """How a run ended."""

    OK = "ok"
    ERROR = "error"
    TIMEOUT = "timeout"
    MEMORY = "memory"
    OUTPUT_LIMIT = "output_limit"
    DISK_LIMIT = "disk_limit"
    DRAWING_LIMIT = "drawing_limit"
    UNSUPPORTED = "unsupported"
    NEEDS_INPUT = "input"
    STACK_OVERFLOW = "stack"


class RunLimits(Struct, frozen=True):
    """The limits of one run. Sizes are in bytes.

    Attributes:
        fuel: WebAssembly instructions. Unlike a clock, they give the same result on a slow computer.
            Programs that the run starts use the same fuel.
        wall_s: A backstop for waiting and I/O, which use no fuel. Waits for the user or a CPU do not count.
            Both limits start again whenever an interactive program uses its turtle window.
        disk: How much the program's folder may grow.
    """

    fuel: int = 10**10
    wall_s: float = 30
    memory: int = 128 << 20
    output: int = 64 << 10
    disk: int = 16 << 20
    files: int = 500


class StartRun(Struct, tag=True):
    """Runs `script` in `folder`/work with `folder`/stdin as input, skipping the tests in `finished`.

    `provided` names the instructor's files. `arguments` follow the script's name in `sys.argv`.
    """

    folder: str
    mode: RunMode
    script: str
    finished: tuple[str, ...]
    limits: RunLimits
    provided: tuple[str, ...]
    arguments: tuple[str, ...] = ()


class SpawnChild(Struct):
    """A program's request to run `python ARGUMENTS`. `stdin` holds bytes as Latin-1."""

    arguments: list[str]
    cwd: str
    environment: dict[str, str]
    merge_stderr: bool
    stdin: str


class WindowEvent(Struct, frozen=True):
    """What the user did in a turtle window.

    Attributes:
        key: A character, or Tk's name for another key.
        button: 1 to 3 from the left, or 0 for a move without one.
        x: With `y`, the pointer's place on the canvas.
    """

    kind: Literal["key_press", "key_release", "press", "release", "move", "close"]
    key: str = ""
    button: int = 0
    x: float = 0
    y: float = 0


class PollRun(Struct, tag=True):
    """Asks for new events. `line` answers a "read" event; an empty one ends the input."""

    line: str | None = None
    window_events: tuple[WindowEvent, ...] = ()


class RunEvent(Struct, array_like=True, frozen=True):
    """Output ("stdout", "stderr", "prompt"), or a call to the host from `resources/sandbox`."""

    kind: str
    text: str
    data: bytes = b""


class RunUpdate(Struct):
    """The events since the previous update. `outcome` is None while the program runs."""

    events: list[RunEvent]
    outcome: RunOutcome | None = None
    fuel_used: int = 0
    has_used_window: bool = False

"""Runs the standard turtle module on a stand-in for tkinter, whose window is in the app.

A test has no window: nothing is animated, sent or waited for, so it runs alike on every computer.
"""

import collections
import heapq
import itertools
import json
import re
import sys
import time
import types
from collections.abc import Callable
from typing import Any

from snapshot import LIBRARY, RUNNER, load
from wit_world import call

SYNC_INTERVAL_S = 1 / 60
"""A game may update its window thousands of times a second, and each call to the host takes time."""
LONGEST_WAIT_S = 1
"""The host ends a program that has not used its window for minutes, so an idle one keeps asking."""
SCREEN_SIZE = 1_600, 800
DEFAULT_SIZE = 800, 600
canvas_items = load("turtle_canvas")
sequences = load("turtle_events")
TclError = canvas_items.TclError
has_window = RUNNER.clock.interactive
now = RUNNER.clock.real_monotonic
sleep = time.sleep

type Handler = Callable[..., object]


def report_ignored(what: str) -> None:
    if has_window:
        RUNNER.differences.report("ignored", what)


class Unsupported:
    """A part of tkinter that is missing here. Calling it tells the user so."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __call__(self, *_args: object, **_options: object) -> Unsupported:
        report_ignored(f"{self._name}()")
        return self

    def __getattr__(self, name: str) -> Unsupported:
        if name.startswith("__"):
            raise AttributeError(name)
        return Unsupported(name)


class Window:
    """The one window, and its event loop.

    Attributes:
        bindings: Handlers by their target, which is "root", "canvas" or an item's number, and by pattern.
        has_failed: Whether a handler has raised an exception.
    """

    def __init__(self) -> None:
        self.items = canvas_items.Items()
        self.has_failed = False
        self._events: collections.deque[dict[str, Any]] = collections.deque()
        self._timer_numbers = itertools.count(1)
        self._synced_at = 0.0
        self.open()
        self.is_open = False  # Importing turtle opens no window.

    def open(self) -> None:
        """Start with an empty window. A program may open another after `bye`."""
        for number in list(self.items.by_number):
            self.items.delete(number)
        self.bindings: dict[object, dict[tuple[str, str], list[Handler]]] = {}
        self.timers: list[tuple[float, int, Callable[[], object]]] = []
        self.on_close: Handler = self.close
        self.title = ""
        self.background = "white"
        self.size = DEFAULT_SIZE
        self.resizes = 0
        self.scroll_region = (0, 0, 0, 0)
        self.is_open = True
        self.is_listening = False
        self._is_looping = False
        self._is_waiting = False
        self._grabbed: int | None = None

    def close(self) -> None:
        self.show()
        self.is_open = False

    def bind(self, target: object, sequence: str, handler: Handler | None, *, add: bool = False) -> None:
        """Set, add or remove the handler of a sequence."""
        try:
            pattern = sequences.parse_sequence(sequence)
        except ValueError as error:
            raise TclError(*error.args) from None
        if pattern is None:
            if handler:
                report_ignored(sequence)
            return
        handlers = self.bindings.setdefault(target, {})
        earlier = handlers.pop(pattern, [])
        if handler:
            handlers[pattern] = [*earlier, handler] if add else [handler]

    def add_timer(self, delay_ms: float, function: Callable[[], object]) -> int:
        number = next(self._timer_numbers)
        heapq.heappush(self.timers, (now() + float(delay_ms) / 1_000, number, function))
        return number

    def show(self) -> None:
        """Show the canvas as it is now."""
        if has_window:
            self.items.commit()
            self.send()

    def send(self) -> None:
        """Show the canvas as it was at the last update."""
        if not (has_window and self.is_open):
            return
        left, top, right, bottom = self.scroll_region
        limit = canvas_items.MAX_COORDINATE
        state = {
            "title": self.title[:200].encode(errors="replace").decode(),
            "background": canvas_items.to_hex(self.background),
            "x": canvas_items.clamp((left + right) / 2, limit),
            "y": canvas_items.clamp((top + bottom) / 2, limit),
            # There are no scroll bars, so the app shows all that they would reach.
            "width": canvas_items.clamp(max(self.size[0], right - left, 1), limit),
            "height": canvas_items.clamp(max(self.size[1], bottom - top, 1), limit),
            "has_own_size": self.resizes > 1,  # turtle itself sets the size once.
            "wants_keys": self.is_listening or bool(self.bindings.get("root")),
            "is_waiting": self._is_waiting,
        }
        self.items.send(state)

    def update(self, *, handles_events: bool) -> None:
        if not has_window:
            return
        if not self.is_open:
            raise TclError('invalid command name ".!canvas"')
        self.items.commit()
        if now() - self._synced_at >= SYNC_INTERVAL_S:
            self._sync(0)
        if handles_events:
            self._handle_events()

    def mainloop(self) -> None:
        """Return once the window is closed, or as soon as nothing can happen in it any more."""
        kinds = [kind for kind, _detail in self.bindings.get("canvas", ())]
        if not self.is_listening and any(kind.startswith("key") for kind in kinds):
            report_ignored("onkey() without listen()")
        self._is_looping = has_window
        self._is_waiting = not self.timers and any(self.bindings.values())
        while self._is_looping and self.is_open and (self.timers or any(self.bindings.values())):
            self.items.commit()
            wait_s = min(self.timers[0][0] - now(), LONGEST_WAIT_S) if self.timers else LONGEST_WAIT_S
            if wait_s > 0 or now() - self._synced_at >= SYNC_INTERVAL_S:
                self._sync(0 if self._events else max(wait_s, 0))
            self._handle_events()

    def quit(self) -> None:
        self._is_looping = False

    def origin(self) -> tuple[float, float]:
        """Return the canvas coordinates of the window's top left corner."""
        left, top, right, bottom = self.scroll_region
        return (left + right - self.size[0]) / 2, (top + bottom - self.size[1]) / 2

    def _sync(self, wait_s: float) -> None:
        RUNNER.flush_console()
        self.send()
        self._events += json.loads(call("window", str(wait_s)))
        self._synced_at = now()

    def _handle_events(self) -> None:
        while self._events and self.is_open:
            self._dispatch(self._events.popleft())
        started_at = now()  # A timer that sets itself again must not keep keys waiting.
        while self.timers and self.is_open and self.timers[0][0] < started_at:
            self._call(heapq.heappop(self.timers)[2])

    def _dispatch(self, event: dict[str, Any]) -> None:
        kind = event["kind"]
        if kind == "close":
            self._call(self.on_close)
            return
        if kind.startswith("key"):
            targets = ["canvas", "root"] if self.is_listening else ["root"]
        else:
            if kind == "press":
                self._grabbed = self._find_item(event["x"], event["y"])
            targets = [self._grabbed, "canvas", "root"]
            if kind == "release":
                self._grabbed = None
        left, top = self.origin()
        key = event["key"]
        tk_event = types.SimpleNamespace(
            x=round(event["x"] - left),
            y=round(event["y"] - top),
            num=event["button"],
            char=key if len(key) == 1 else "",
            keysym=sequences.to_keysym(key),
        )
        specific, general = sequences.find_patterns(event)
        for target in targets:
            handlers = self.bindings.get(target, {})
            for handler in handlers.get(specific) or handlers.get(general, ()):
                if self.is_open:
                    self._call(handler, tk_event)

    def _find_item(self, x: float, y: float) -> int | None:
        items = self.items.by_number
        hits = [n for n in self.bindings if n in items and canvas_items.contains(items[n], x, y)]
        return max(hits, key=lambda number: items[number]["z"], default=None)

    def _call(self, handler: Handler, *arguments: object) -> None:
        try:
            handler(*arguments)
        except MemoryError:
            raise
        except Exception as error:  # Tk prints it and carries on.
            self.has_failed = True
            sys.stderr.write(f"Exception in Tkinter callback\n{RUNNER.format_error(error)}")


window = Window()


class Widget:
    """What Tk's root window and canvas have in common."""

    target = ""

    def __getattr__(self, name: str) -> Unsupported:
        return getattr(Unsupported(""), name)

    @property
    def tk(self) -> Widget:
        return self

    def bind(self, sequence: str, func: Handler, add: object = None) -> None:
        window.bind(self.target, sequence, func, add=bool(add))

    def bind_all(self, sequence: str, func: Handler, add: object = None) -> None:
        window.bind("root", sequence, func, add=bool(add))

    def unbind(self, sequence: str, _funcid: object = None) -> None:
        window.bind(self.target, sequence, None)

    def after(self, ms: float, func: Handler | None = None, *args: object) -> int | None:
        if func is not None:
            return window.add_timer(ms, lambda: func(*args))
        if has_window and ms > 0:
            sleep(ms / 1_000)
        return None

    def after_idle(self, func: Handler, *args: object) -> int:
        return window.add_timer(0, lambda: func(*args))

    def after_cancel(self, number: int) -> None:
        window.timers = sorted(timer for timer in window.timers if timer[1] != number)

    def update(self) -> None:
        window.update(handles_events=True)

    def update_idletasks(self) -> None:
        window.update(handles_events=False)

    def mainloop(self, _depth: int = 0) -> None:
        window.mainloop()

    def quit(self) -> None:
        window.quit()

    def focus_force(self) -> None:
        window.is_listening = True

    focus_set = focus_force

    def winfo_width(self) -> int:
        return window.size[0]

    def winfo_height(self) -> int:
        return window.size[1]

    def winfo_screenwidth(self) -> int:
        return SCREEN_SIZE[0]

    def winfo_screenheight(self) -> int:
        return SCREEN_SIZE[1]

    def winfo_rgb(self, colour: str) -> tuple[int, ...]:
        return tuple(257 * channel for channel in bytes.fromhex(canvas_items.to_hex(colour)[1:]))


class Root(Widget):
    target = "root"

    def __init__(self) -> None:
        window.open()

    def winfo_toplevel(self) -> Root:
        return self

    def title(self, text: object) -> None:
        window.title = str(text)

    def geometry(self, geometry: str) -> None:
        if size := re.match(r"(\d+)x(\d+)", geometry):
            window.size = int(size[1]), int(size[2])
            window.resizes += 1

    def resizable(self, *_args: object, **_options: object) -> None:
        """The app scales the drawing instead, so the program's size holds either way."""

    def wm_protocol(self, name: str, func: Handler) -> None:
        if name == "WM_DELETE_WINDOW":
            window.on_close = func
        else:
            report_ignored(name)

    protocol = wm_protocol

    def destroy(self) -> None:
        window.close()


class PhotoImage:
    """`number` is 0 for a blank picture."""

    def __init__(self, file: str = "", **_options: object) -> None:
        self.number, self._width, self._height = (
            canvas_items.read_picture(file) if file and has_window else (0, 1, 1)
        )

    def __getattr__(self, name: str) -> Unsupported:
        return getattr(Unsupported(""), name)

    def blank(self) -> None:
        self.number = 0

    def width(self) -> int:
        return self._width

    def height(self) -> int:
        return self._height


class Canvas(Widget):
    """Stands in for both Tk's canvas and turtle's `ScrolledCanvas`."""

    target = "canvas"

    def __init__(
        self, master: Root, width: float = 0, height: float = 0, canvwidth: int = 400, canvheight: int = 300
    ) -> None:
        self.master = self._rootwindow = master
        self.reset(canvwidth, canvheight)

    def reset(
        self, canvwidth: int | None = None, canvheight: int | None = None, bg: str | None = None
    ) -> None:
        self.canvwidth = canvwidth or self.canvwidth
        self.canvheight = canvheight or self.canvheight
        x = self.canvwidth / 2
        y = self.canvheight / 2
        self.config(scrollregion=(-x, -y, x, y), bg=bg or window.background)

    def pack(self, **_options: object) -> None:
        """The canvas always fills the window."""

    def winfo_toplevel(self) -> Root:
        return self.master

    def config(self, **options: Any) -> None:
        for name, value in options.items():
            if name in ("bg", "background"):
                canvas_items.to_hex(value)
                window.background = value
            elif name == "scrollregion":
                window.scroll_region = tuple(map(float, value))
            else:
                report_ignored(f"config({name}=...)")

    configure = config

    def cget(self, name: str) -> object:
        return {"bg": window.background, "width": window.size[0], "height": window.size[1]}[name]

    __getitem__ = cget

    def canvasx(self, x: float) -> float:
        return x + window.origin()[0]

    def canvasy(self, y: float) -> float:
        return y + window.origin()[1]

    def create_line(self, *points: Any, **options: Any) -> int:
        return window.items.create("line", points, {"fill": "black", **options})

    def create_polygon(self, *points: Any, **options: Any) -> int:
        return window.items.create("polygon", points, {"fill": "black", **options})

    def create_text(self, *points: Any, **options: Any) -> int:
        return window.items.create("text", points, {"fill": "black", "font": "", **options})

    def create_image(self, *points: Any, **options: Any) -> int:
        return window.items.create("image", points, options)

    def coords(self, item: int, *points: Any) -> list[float] | None:
        if not points:
            return list(window.items.by_number.get(item, {}).get("points", ()))
        window.items.change(item, {"points": canvas_items.flatten(points)})
        return None

    def itemconfigure(self, item: int, **options: Any) -> None:
        window.items.change(item, options)

    itemconfig = itemconfigure

    def tag_raise(self, item: int) -> None:
        window.items.restack(item, is_on_top=True)

    def tag_lower(self, item: int) -> None:
        window.items.restack(item, is_on_top=False)

    def tag_bind(
        self, item: int | list[int], sequence: str, func: Handler | None, add: object = None
    ) -> None:
        for part in item if isinstance(item, list) else [item]:  # A compound shape has several.
            window.bind(part, sequence, func, add=bool(add))

    def tag_unbind(self, item: int | list[int], sequence: str) -> None:
        self.tag_bind(item, sequence, None)

    def delete(self, item: int | str) -> None:
        for number in self.find_all() if item == "all" else [item]:
            window.items.delete(number)
            window.bindings.pop(number, None)

    def find_all(self) -> list[int]:
        return list(window.items.by_number)

    def type(self, item: int) -> str | None:
        return window.items.by_number.get(item, {}).get("kind")

    def bbox(self, item: int) -> tuple[float, float, float, float]:
        """Return the box of a text, which `write(move=True)` needs."""
        text = window.items.by_number[item]
        x, y = text["points"][:2]
        if text["kind"] != "text":
            report_ignored("bbox()")
            return x, y, x, y
        width = canvas_items.estimate_width(str(text["text"]), text["font"])
        left = x - width * {"sw": 0, "se": 1}.get(text.get("anchor"), 0.5)
        return left, y - text["font"].pixels, left + width + 2, y


def ask_string(title: str, prompt: str, **_options: object) -> str | None:
    """Ask in the console. Ending the input stands for the dialog's Cancel button."""
    if not has_window:
        return input(f"{prompt} ")
    try:
        return input(f"{title}\n{prompt} " if title else f"{prompt} ")
    except EOFError:
        print()
        return None


def ask_float(title: str, prompt: str, **options: Any) -> float | None:
    """Ask until the answer is a number in the range, with the messages of Tk's dialog."""
    if not has_window:
        return float(input(f"{prompt} "))
    default = options["initialvalue"]
    while (answer := ask_string(title, prompt if default is None else f"{prompt} [{default}]")) is not None:
        try:
            number = float(answer.strip() or default)
        except TypeError, ValueError:
            print("Not a floating-point value. Please try again.")
            continue
        if options["minvalue"] is not None and number < options["minvalue"]:
            print(f"The allowed minimum value is {options['minvalue']}. Please try again.")
        elif options["maxvalue"] is not None and number > options["maxvalue"]:
            print(f"The allowed maximum value is {options['maxvalue']}. Please try again.")
        else:
            return number
    return None


def create_module(_spec: object) -> None:
    """With `exec_module`, this makes this module turtle's loader."""


def exec_module(turtle: types.ModuleType) -> None:
    tkinter = types.SimpleNamespace(
        Tk=Root,
        Frame=object,
        Canvas=object,  # turtle would compile a wrapper for each method
        PhotoImage=PhotoImage,
        ROUND="round",
        TclError=TclError,
        simpledialog=types.SimpleNamespace(askstring=ask_string, askfloat=ask_float),
    )
    sys.modules["tkinter"] = tkinter
    try:
        LIBRARY.exec_module(turtle)
    finally:
        del sys.modules["tkinter"]
    turtle.ScrolledCanvas = turtle.Canvas = tkinter.Canvas = Canvas
    if not has_window:
        turtle.TPen._speed = property(lambda pen: 0, lambda pen, speed: None)
    RUNNER.turtle_windows.append(window)

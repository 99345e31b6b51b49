"""Turtle programs move and take keys and clicks in Run, and do neither in tests."""

import io
from collections.abc import Iterable
from dataclasses import dataclass, field

import pytest
from PIL import Image

from lms_desktop.sandbox import drawing
from lms_desktop.sandbox.drawing import TurtleFrame, TurtleShape
from lms_desktop.sandbox.messages import RunEvent, RunLimits, RunOutcome, WindowEvent
from lms_desktop.sandbox.process import INTERACTIVE_LIMITS, RunResult, Sandbox

IMPORT = "from turtle import *\n"


@dataclass
class Played:
    result: RunResult = field(default_factory=RunResult)
    frames: list[TurtleFrame] = field(default_factory=list)
    shapes: dict[int, TurtleShape] = field(default_factory=dict)
    pictures: list[bytes] = field(default_factory=list)

    @property
    def words(self) -> list[str]:
        assert self.result.outcome is RunOutcome.OK, self.result.text("stderr")
        return self.result.text("stdout").split()

    def find(self, kind: str) -> list[TurtleShape]:
        return [shape for shape in self.shapes.values() if shape.kind == kind]


def play(
    sandbox: Sandbox,
    source: str,
    user: Iterable[WindowEvent] = (),
    files: dict[str, bytes] | None = None,
    limits: RunLimits = INTERACTIVE_LIMITS,
) -> Played:
    """Run a program. The user acts when it prints "go"."""
    played = Played()

    def on_events(events: list[RunEvent]) -> None:
        for event in events:
            if event.kind == "drawing":
                frame = drawing.decode_frame(event.text)
                played.frames.append(frame)
                for shape_id in frame.removed:
                    del played.shapes[shape_id]
                played.shapes |= {shape.id: shape for shape in frame.shapes}
            elif event.kind == "picture":
                played.pictures.append(event.data)
            elif event.kind == "stdout" and "go" in event.text.split():
                sandbox.window_events.extend(user)

    files = {"main.py": (IMPORT + source).encode(), **(files or {})}
    played.result = sandbox.run(files, "main.py", mode="interactive", limits=limits, on_events=on_events)
    return played


def tap(*keys: str) -> list[WindowEvent]:
    return [WindowEvent(kind, key) for key in keys for kind in ("key_press", "key_release")]


def encode_picture(size: tuple[int, int], kind: str, mode: str = "RGB") -> bytes:
    file = io.BytesIO()
    Image.new(mode, size, "red").save(file, kind)
    return file.getvalue()


def test_a_turtle_is_seen_on_its_way_unless_animation_is_off(sandbox: Sandbox) -> None:
    def places(setting: str) -> set[float]:
        played = play(sandbox, f"{setting}; color('red'); fd(33); done()")
        assert [(line.fill, line.points) for line in played.find("line")] == [("#ff0000", (0, 0, 33, 0))]
        turtles = (shape for frame in played.frames for shape in frame.shapes if shape.kind == "polygon")
        return {shape.points[0] for shape in turtles}

    assert len(places("speed(1)")) > len(places("speed(3)")) > 2
    assert places("speed(0)") == {0, 33}


def test_without_the_tracer_only_updates_are_shown(sandbox: Sandbox) -> None:
    source = (
        "import time\ntracer(0); ht()\n"
        "for n in range(3):\n clear(); write('half'); time.sleep(0.03); clear(); write(n); update()"
    )
    played = play(sandbox, source)
    assert [shape.text for frame in played.frames for shape in frame.shapes if shape.text] == ["0", "1", "2"]
    assert [shape.text for shape in played.find("text")] == ["2"]


@pytest.mark.parametrize("loop", ["done()", "tracer(0)\nwhile True: update()", "while True: fd(1)"])
def test_keys_reach_a_game_however_it_loops(sandbox: Sandbox, loop: str) -> None:
    source = (
        "onkeypress(lambda: print('down'), 'Up'); onkeyrelease(lambda: print('up'), 'Up')\n"
        "onkeypress(lambda: print('any')); onkey(lambda: print('space'), 'space'); onkey(exit, 'q')\n"
        f"listen(); print('go')\n{loop}"
    )
    assert play(sandbox, source, tap("Up", " ", "q")).words == ["go", "down", "up", "any", "space", "any"]


def test_a_turtle_can_be_clicked_dragged_and_released(sandbox: Sandbox) -> None:
    source = (
        "t = Turtle('square'); t.speed(0); t.goto(100, 50); t.onclick(lambda x, y: print('hit'))\n"
        "t.ondrag(t.goto); t.onrelease(lambda x, y: print(*t.pos())); onscreenclick(print, 3)\n"
        "print('go'); done(); print('closed')"
    )
    user = [
        WindowEvent("press", button=1, x=0, y=0),
        WindowEvent("release", button=1, x=0, y=0),
        WindowEvent("press", button=1, x=105, y=-45),
        WindowEvent("move", button=1, x=-20, y=30),
        WindowEvent("release", button=1, x=-20, y=30),
        WindowEvent("press", button=3, x=7, y=-8),
        WindowEvent("close"),
    ]
    assert play(sandbox, source, user).words == ["go", "hit", "-20.0", "-30.0", "7.0", "8.0", "closed"]


def test_exitonclick_waits_for_the_click_and_keeps_the_drawing(sandbox: Sandbox) -> None:
    played = play(sandbox, "dot(9); print('go'); exitonclick()", [WindowEvent("press", button=1)])
    assert played.words == ["go"]
    assert any(frame.window.is_waiting for frame in played.frames)
    assert [line.width for line in played.find("line")] == [9]


def test_timers_fire_in_order_and_an_error_in_one_is_shown(sandbox: Sandbox) -> None:
    source = "Screen(); ontimer(lambda: print('late'), 400); ontimer(lambda: 1 / 0, 1); done()"
    result = play(sandbox, source).result
    assert (result.outcome, result.text("stdout")) == (RunOutcome.ERROR, "late\n")
    assert 'File "main.py", line 2' in result.text("stderr")


def test_a_game_outlives_the_limits_but_a_stuck_program_does_not(sandbox: Sandbox) -> None:
    limits = RunLimits(fuel=2 * 10**9, wall_s=1.5)
    game = "import time\nfor n in range(20):\n sum(range(10**6)); time.sleep(0.1); update()\nprint('won')"
    assert play(sandbox, game, limits=limits).words == ["won"]
    stuck = play(sandbox, "fd(9)\nwhile True: pass", limits=limits)
    assert stuck.result.outcome is RunOutcome.TIMEOUT
    assert stuck.find("line")


def test_dialogs_ask_again_take_the_default_and_can_be_cancelled(sandbox: Sandbox) -> None:
    for line in ("Ann\n", "many\n", "99\n", "7\n", "\n", ""):
        sandbox.lines.put(line)
    source = (
        "print(textinput('A', 'Name?'), numinput('A', 'N?', minval=1, maxval=9), numinput('A', 'N?', 3), "
        "textinput('A', 'More?'))"
    )
    assert play(sandbox, source).words[-4:] == ["Ann", "7.0", "3.0", "None"]


def test_pictures_become_shapes_and_backgrounds(sandbox: Sandbox) -> None:
    files = {"cat.gif": encode_picture((2, 1), "GIF"), "sky.png": encode_picture((1, 1), "PNG")}
    source = "addshape('cat.gif'); shape('cat.gif'); bgpic('sky.png'); pu(); goto(5, 6); addshape('cat.gif')"
    played = play(sandbox, source, files=files)
    assert played.pictures == [b"\xff\0\0\xff" * 2, b"\xff\0\0\xff"]
    sky, cat = sorted(played.find("image"), key=lambda shape: shape.z)
    assert (sky.picture, cat.picture, cat.points) == (2, 1, (5, -6))


def test_the_window_has_the_programs_settings(sandbox: Sandbox) -> None:
    source = "setup(420, 320); title('Plot'); screensize(bg='Light Blue'); setworldcoordinates(0, 0, 1, 1)"
    window = play(sandbox, source).frames[-1].window
    assert window == drawing.TurtleWindow("Plot", "#add8e6", 200, -150, 420, 320, has_own_size=True)


def test_mistakes_raise_the_errors_of_desktop_python(sandbox: Sandbox, subtests: pytest.Subtests) -> None:
    files = {"photo.gif": encode_picture((1, 1), "JPEG"), "cut.png": encode_picture((99, 99), "PNG")[:60]}
    for source, message in {
        "color('bleu')": "TurtleGraphicsError: bad color string: bleu",
        "bgcolor('#12345')": "bad color string",
        "onkey(print, 'up')": '_tkinter.TclError: bad event type or keysym "up"',
        "write('a', font=('Arial', 9, 'Bold'))": 'unknown font style "Bold"',
        "bgpic('none.gif')": 'couldn\'t open "none.gif": no such file or directory',
        "addshape('photo.gif')": "couldn't recognize data",
        "addshape('cut.png')": "couldn't recognize data",
        "t = Turtle(); bye(); t.fd(1)": "Terminator",
    }.items():
        with subtests.test(source):
            result = play(sandbox, source, files=files).result
            assert result.outcome is RunOutcome.ERROR
            assert message in result.text("stderr")


def test_what_cannot_be_done_is_reported(sandbox: Sandbox) -> None:
    source = "getcanvas().postscript(file='a'); onkey(print, 'Tab'); onkey(print, 'a'); ontimer(bye); done()"
    ignored = play(sandbox, source).result.text("ignored")
    assert ignored.splitlines() == ["postscript()", "<KeyRelease-Tab>", "onkey() without listen()"]


def test_a_test_has_no_window_and_never_waits(sandbox: Sandbox) -> None:
    source = IMPORT + (
        "speed(1); fd(numinput('A', 'N?')); addshape('none.gif'); ontimer(lambda: print('tick'), 1)\n"
        "onkey(print, 'a'); listen(); update(); print(xcor(), speed()); exitonclick()"
    )
    events: list[RunEvent] = []
    results = [
        sandbox.run({"a.py": source.encode()}, "a.py", stdin="70", on_events=events.extend) for _n in "12"
    ]
    assert [(result.outcome, result.text("stdout")) for result in results] == [
        (RunOutcome.OK, "70.0 0\n")
    ] * 2
    assert {event.kind for event in events} == {"prompt", "stdout"}


def forge(shapes: str) -> str:
    """Return a program that sends its own frames, with these shapes in frame `n`."""
    return (
        "import json, wit_world\nline = dict(id=1, z=1, kind='line', points=[0, 0])\n"
        f"for n in range(99): wit_world.call('drawing', json.dumps(dict(window={{}}, shapes={shapes})))"
    )


def test_a_drawing_past_its_limits_ends_the_run(sandbox: Sandbox, subtests: pytest.Subtests) -> None:
    files = {"huge.png": encode_picture((3_000, 3_000), "PNG", "1")}
    for source in (
        "bgpic('huge.png')",
        forge("[line | dict(id=1000 * n + i) for i in range(1000)]"),
        forge("[line | dict(id=9 * n + i, text='a' * 9000) for i in range(9)]"),
        forge("[line | dict(points=[float('nan'), 0])]"),
        forge("[line | dict(fill='<b>')]"),
    ):
        with subtests.test(source):
            played = play(sandbox, source, files=files)
            assert played.result.outcome is RunOutcome.DRAWING_LIMIT
            assert len(played.shapes) <= drawing.MAX_SHAPES
            assert not played.pictures


def test_a_turtle_may_leave_for_infinity(sandbox: Sandbox) -> None:
    assert play(sandbox, "speed(0); fd(1e30); goto(float('inf'), float('nan')); print('ok')").words == ["ok"]

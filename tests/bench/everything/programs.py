"""Steps that run a program in the open editor, and add wall-clock figures to `TimedWindow.figures`."""

import asyncio
import time
from typing import TYPE_CHECKING

from PySide6.QtWidgets import QAbstractButton, QTextBrowser

if TYPE_CHECKING:
    from tests.bench.everything.window import TimedWindow

HELLO = "print('Hello')\n"
LONG_OUTPUT = "for number in range(50_000):\n    print(number)\n"
RACE = """import random
from turtle import *
random.seed(1)
speed(0); penup(); hideturtle()
for step in range(15):
    goto(20 * step - 140, 140); write(step, align="center"); pendown(); sety(-20); penup()
racers = [Turtle("turtle") for _ in range(4)]
for lane, (racer, colour) in enumerate(zip(racers, ("red", "blue", "green", "gold"))):
    racer.color(colour); racer.penup(); racer.goto(-160, 100 - 30 * lane); racer.pendown()
for turn in range(80):
    for racer in racers:
        racer.forward(random.randint(1, 6))
"""
SCRIBBLE = """from random import uniform
from turtle import *
tracer(0); color("navy", "gold"); begin_fill()
for n in range(5_000):
    goto(uniform(-400, 400), uniform(-300, 300))
end_fill(); update()
"""
"""The hardest drawing to paint: one polygon of long edges that cross."""


def enter(app: TimedWindow, source: str) -> None:
    editor = app.page.source.editor
    editor.selectAll()
    editor.insertPlainText(source)


async def run(app: TimedWindow) -> None:
    """Add `first_output_ms` if the program prints, and `frames_per_s` if it animates."""
    results = app.page.results
    output = results.findChild(QTextBrowser, "run.output")
    output_times: list[float] = []
    frame_times: list[float] = []

    def on_output() -> None:
        if not output.document().isEmpty():
            output_times.append(time.monotonic())

    def on_frame() -> None:
        frame_times.append(time.monotonic())

    output.textChanged.connect(on_output)
    results.drawing.view.painted.connect(on_frame)
    started_at = time.monotonic()
    app.page.findChild(QAbstractButton, "code.run").click()
    await asyncio.sleep(0)
    await app.page.tasks.wait_for("run")
    output.textChanged.disconnect(on_output)
    results.drawing.view.painted.disconnect(on_frame)
    if output_times:
        app.figures["first_output_ms"] = round(1000 * (output_times[0] - started_at))
    if len(frame_times) > 10:
        app.figures["frames_per_s"] = round((len(frame_times) - 1) / (frame_times[-1] - frame_times[0]))

"""Pictures of each kind of file as the app shows it: the files of one hand-in, one after the other."""

from __future__ import annotations

import io
import json
import zipfile
from base64 import b64encode
from typing import Any

from PIL import Image, ImageDraw

from lms_desktop.client.files.files import WorkFile
from lms_desktop.resources import resource
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.page import Place
from tests.views.barrier import rendered
from tests.views.camera import Camera
from tests.views.school import page_of

CODE = '''\
"""How often a list can be halved."""

import math


def steps(length: int) -> int:
    """Count the halvings until one entry is left."""
    if length < 1:
        raise ValueError("an empty list has no middle")
    return math.ceil(math.log2(length))  # each step halves it


for length in (10, 1_000, 1_000_000):
    print(f"{length} entries: {steps(length)} steps")
'''
TEXT = """\
# Halving a list

Each step halves what is *left*. A thousand entries take **ten** steps, see `steps`:

| Entries | Steps |
|---|---|
| 1,000 | 10 |
| 1,000,000 | 20 |

1. Look at the middle.
2. Go on with one half.

> Sorted lists only.
"""


def drawing() -> bytes:
    """A curve, as a notebook draws one."""
    picture = Image.new("RGB", (1600, 1000), "white")
    pen = ImageDraw.Draw(picture)
    pen.line([(100, 60), (100, 900), (1540, 900)], fill="black", width=5)
    pen.line([(100 + x, 900 - 100 * x.bit_length()) for x in range(1, 256)], fill="#2c55c9", width=8)
    file = io.BytesIO()
    picture.save(file, "PNG")
    return file.getvalue()


def notebook() -> bytes:
    """Cells with text, code, and what it printed and drew."""
    picture = io.BytesIO()
    Image.open(io.BytesIO(drawing())).resize((480, 300)).save(picture, "PNG")
    code: dict[str, Any] = {"cell_type": "code", "execution_count": 1, "source": CODE}
    code["outputs"] = [
        {"output_type": "stream", "name": "stdout", "text": "10 entries: 4 steps\n1000 entries: 10 steps\n"},
        {"output_type": "display_data", "data": {"image/png": b64encode(picture.getvalue()).decode()}},
    ]
    cells = [{"cell_type": "markdown", "source": "## Halving\nWhat does a *step* cost?"}, code]
    return json.dumps({"metadata": {}, "cells": cells}).encode()


def archive() -> bytes:
    """A page with its parts in folders."""
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as packed:
        for name in ("index.html", "css/style.css", "pictures/reef.png", "pictures/fish.png", "notes.txt"):
            packed.writestr(name, name * 99)
    return file.getvalue()


class HandedIn:
    """Files as the app opens those of a hand-in."""

    def __init__(self) -> None:
        marks = "name;steps;remark\n" + 'Larsen, Mia;10;"right; well said"\n' * 400
        self._data = {
            "answer.pdf": resource("courses", "sample-halving-1.pdf").read_bytes(),
            "steps.py": CODE.encode(),
            "curve.png": drawing(),
            "halving.ipynb": notebook(),
            "README.md": TEXT.encode(),
            "marks.csv": marks.encode(),
            "website.zip": archive(),
            "reef.sb3": b"PK\x03\x04 a project",
        }
        self.files = tuple(WorkFile(name, len(data), bytes(32)) for name, data in self._data.items())

    async def read(self, file: WorkFile) -> bytes:
        """One file's bytes."""
        return self._data[file.name]


async def graded_file_screens(camera: Camera, window: AppWindow) -> None:
    """Files as the grading room shows them."""
    work = HandedIn()
    page: Any = page_of(window)
    page.chooser.show_files(work.files)
    for file in work.files[1:]:
        page.chooser.setCurrentIndex(work.files.index(file))
        await page.file.show_file(file.name, await work.read(file))
        await rendered(window)
        camera.shoot(f"grading-file-{file.name.rpartition('.')[2]}", window)


async def file_screens(camera: Camera, window: AppWindow) -> None:
    """Each kind, as its student sees it."""
    work = HandedIn()

    async def fetch() -> HandedIn:
        return work

    await camera.screen("file-pdf", window, Place("returned", 0, "Halving", fetch))
    page: Any = page_of(window)
    for number, file in enumerate(work.files[1:], start=1):
        page.chooser.setCurrentIndex(number)
        page.chooser.activated.emit(number)
        await rendered(window)
        camera.shoot(f"file-{file.name.rpartition('.')[2]}", window)

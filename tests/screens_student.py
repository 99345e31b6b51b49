"""Pictures of what a student's hand-in opens: files in order, typed text, a look, taking back, what came."""

from __future__ import annotations

import asyncio
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any

from msgspec import structs
from PySide6.QtWidgets import QDialog

from lms_desktop.client.files.files import StoredFiles, WorkFile
from lms_desktop.client.sealed import Returned
from lms_desktop.client.work import submit
from lms_desktop.resources import resource
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.page import Place
from lms_desktop.views.work.handin import PreviewDialog
from lms_desktop.views.work.parts import PartsDialog, TextDialog
from tests.views.barrier import rendered, shown_when
from tests.views.camera import Camera
from tests.views.school import page_of

FILES = ("Part A.pdf", "مسودة – черновик.txt", "search & sort.py", "IMG_2041.jpeg", "x" * 150 + ".png")
TEXT = "The list is halved again and again.\n\n" + "Each time one comparison is enough. " * 40


async def hand_in_screens(camera: Camera, window: AppWindow) -> None:
    """What the hand-in of the assignment that is shown opens; nothing is handed in."""
    page: Any = page_of(window)
    hand_in = page.hand_in
    context = hand_in.context
    names = [Path(name) for name in FILES]
    await camera.dialog("parts", window, PartsDialog(hand_in, context, names, "Work", lambda _made: None))
    text = TextDialog(hand_in, context, "Work", hand_in._text_name, lambda _made: None)
    text.text.setPlainText(TEXT)
    await camera.dialog("text-work", window, text)
    await asyncio.to_thread(context.session.drafts.forget, hand_in._text_name)
    sample = resource("courses", "sample-halving-1.pdf")
    await camera.dialog("preview", window, PreviewDialog(hand_in, context, sample))
    with tempfile.TemporaryDirectory() as name:
        await asyncio.to_thread(_project, Path(name))
        found = await submit.check(
            context.session, assignment=hand_in._assignment, paths=[Path(name) / "game"]
        )
        before = (WorkFile("game/plan.md", 900, bytes(32)), *(each.file for each in found.files))
        hand_in.show_checked(replace(found, last=before))
        await rendered(window)
        camera.shoot("hand-in-several", window)
        hand_in.start_over()
    hand_in.drop.several.emit(tuple(names * 2_000))
    await shown_when(hand_in.problem.text)
    camera.shoot("hand-in-refused", window)
    hand_in.start_over()


def _project(folder: Path) -> None:
    """A game with its pictures, of which one is cut off."""
    game = folder / "game"
    (game / "pictures").mkdir(parents=True)
    for name in ("main.py", "levels.json", "pictures/ship.svg", "pictures/sky.svg", "README.md", "tests.py"):
        (game / name).write_text(name * 400)
    (game / "report.pdf").write_bytes(b"%PDF-1.7 cut off")


async def withdraw_screen(camera: Camera, window: AppWindow) -> None:
    """What asks before the version that counts is taken back, on the assignment that is shown."""
    page: Any = page_of(window)
    hand_in = page.hand_in
    hand_in._ask_withdraw()
    if window.findChildren(QDialog, "withdraw"):
        await camera.opened("withdraw", window, "withdraw")


async def returned_screens(camera: Camera, window: AppWindow) -> None:
    """A grade that brought a PDF back, on the assignment that is shown, and that PDF."""
    page: Any = page_of(window)
    file = Returned(1, (WorkFile("reefs.pdf", 46_000, bytes(32)),), bytes(32))
    grade = page._page.grade
    grade = replace(grade, content=structs.replace(grade.content, returned=file))
    page.show_assignment(replace(page._page, grade=grade))
    await rendered(window)
    camera.shoot("returned", window)

    work = await submit.open_version(page.session, version=page._page.standing)

    async def fetch() -> StoredFiles:
        return work

    await camera.screen("returned-read", window, Place("returned", 0, "reefs.pdf", fetch))

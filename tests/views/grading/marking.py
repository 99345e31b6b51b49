"""Submits typed and photographed answers, and marks them with the keyboard."""

import io
from pathlib import Path

from PIL import Image, ImageDraw
from PySide6.QtTest import QTest

from lms_desktop.client.session import Session
from lms_desktop.client.submissions import submit
from lms_desktop.protocol.local import ItemState
from tests.views.actor import Actor
from tests.views.grading_page import GradingScenario

ANSWER = "The sun 🌞🌞 makes the puddle hot.\nWhen the clouds are hevy it rains.\nتتبخر المياه ثم تمطر."


def photos(count: int, size: tuple[int, int] = (1200, 1600)) -> dict[str, bytes]:
    files = {}
    for number in range(1, count + 1):
        image = Image.new("L", size, "white")
        ImageDraw.Draw(image).text((200, 100), f"Page {number}", font_size=120)
        jpeg = io.BytesIO()
        image.save(jpeg, "JPEG")
        files[f"{number:02}.jpg"] = jpeg.getvalue()
    return files


async def hand_in(student: Session, assignment: int, folder: Path, files: dict[str, bytes]) -> None:
    for name, data in files.items():
        (folder / name).write_bytes(data)
    prepared = await submit.prepare_submission(
        student, assignment=assignment, paths=[folder / name for name in files]
    )
    item = await submit.submit_files(student, assignment=assignment, prepared=prepared)
    await submit.wait_for_submission(student, item=item, until=ItemState.ACCEPTED)


def show_work(grader: Actor, scenario: GradingScenario, folder: Path, files: dict[str, bytes]) -> None:
    grader.window.resize(1366, 768)
    grader.run(hand_in(scenario.classroom.students[0], scenario.classroom.assignment, folder, files))
    grader.wait_until(lambda: grader.page.file.path == (next(iter(files)),))
    grader.settle()


def press(actor: Actor, keys: str, then_type: str = "") -> None:
    for key in keys.split():
        actor.press_keys(key)
    QTest.keyClicks(actor.window.focusWidget(), then_type)


def highlighted(view) -> list[str]:
    return [selection.cursor.selectedText() for selection in view.extraSelections()]

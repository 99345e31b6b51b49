"""Renew the screenshots in `docs/images`: `python -m tests.screens.guides`.

Each image is the scene of the same name, with the demo's full class if `week_six` has that scene.
"""

import asyncio
import os
import shutil
import tempfile
import time
from pathlib import Path

from lms_desktop.demo.school import ZONE, DemoSchool
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.offscreen import SIZE
from lms_desktop.views.widgets.theme import make_application, theme
from tests.screens import capture
from tests.screens.attempts import capture_attempt
from tests.screens.quiz_results import quiz_result_screens
from tests.screens.week_six import capture_week_six
from tests.support.small_school.seed import seed_small_school
from tests.views.camera import Camera

IMAGES = Path(__file__).parents[2] / "docs" / "images"
TAKEN_SEPARATELY = {"tutor-citation", "web-page"}
"""docs/development/releasing.md says how."""


async def capture_small_school(camera: Camera, folder: Path) -> None:
    """Run the parts of the screenshot tour that the guides have images from."""
    school = DemoSchool(folder)
    try:
        await seed_small_school(school)
        await capture.add_assistant(school)
        await capture.capture_student(camera, school)
        await capture.capture_instructor(camera, school)
        await capture.capture_administrator(camera, school, folder)
        await capture_attempt(camera, school)
        await quiz_result_screens(camera, school)
    finally:
        await asyncio.to_thread(school.close)


async def renew_images(work: Path) -> None:
    names = [image.stem for image in IMAGES.glob("*.png") if image.stem not in TAKEN_SEPARATELY]
    camera = Camera(work / "scenes", names, SIZE)
    await capture_small_school(camera, work / "small")
    await capture_week_six(camera, work / "week-six")
    for name in names:
        shutil.copyfile(work / "scenes" / f"{name}.png", IMAGES / f"{name}.png")


def main() -> None:
    os.environ["TZ"] = ZONE  # as on a computer in the school
    time.tzset()
    loop = QtEventLoop(make_application())
    asyncio.set_event_loop(loop)
    theme.apply("light")
    with loop, tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as work:
        loop.run_until_complete(renew_images(Path(work)))


if __name__ == "__main__":
    main()

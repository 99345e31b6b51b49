"""Renew the screenshots in `docs/images`: `python -m tests.screens.guides`.

Each image is the scene of the same name, with the demo's full class if `week_six` has that scene.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from lms_desktop.demo.school import ZONE

IMAGES = Path(__file__).parents[2] / "docs" / "images"
TAKEN_SEPARATELY = {"demo-launcher.png", "tutor-citation.png", "web-page.png"}
"""docs/development/releasing.md says how."""


def run_tour(module: str, *arguments: str) -> None:
    environment = os.environ | {"TZ": ZONE}  # as on a computer in the school
    subprocess.run([sys.executable, "-m", module, *arguments], env=environment, check=True)


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        scenes = Path(folder, "light")
        run_tour("tests.screens", folder, "--theme", "light", "--display", "1366x768")
        run_tour("tests.screens.week_six", str(scenes))
        for image in IMAGES.glob("*.png"):
            if image.name not in TAKEN_SEPARATELY:
                shutil.copyfile(scenes / image.name, image)


if __name__ == "__main__":
    main()

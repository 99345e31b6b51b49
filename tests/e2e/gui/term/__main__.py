"""Play two weeks and a term's end: `xvfb-run python -m tests.e2e.gui.term FOLDER [--screenshots]`.

It prints a line per step, and exits with status 1 at the first failure. FOLDER must be new or empty.
"""

import argparse
import time
from pathlib import Path

from PySide6.QtGui import QGuiApplication

from tests.e2e.gui.driver import run_in_qt_loop
from tests.e2e.gui.term import first_week, report_cards, second_week, setup_steps
from tests.e2e.gui.term.story import Story
from tests.support.fast_kdf import derive_quickly, use_kdf

STEPS = (*setup_steps.STEPS, *first_week.STEPS, *second_week.STEPS, *report_cards.STEPS)


async def play(folder: Path, *, saves_screenshots: bool) -> None:
    """Run every step. After a failure, save what the screen and the phone show."""
    story = Story(folder, saves_screenshots=saves_screenshots)
    async with story.running():
        for step in STEPS:
            started_at = time.monotonic()
            try:
                await step(story)
            except Exception:
                QGuiApplication.primaryScreen().grabWindow(0).save(str(folder / "failed.png"))
                if story.tab is not None:
                    await story.tab.screenshot(path=folder / "failed-phone.png", full_page=True)
                raise
            print(f"{time.monotonic() - started_at:5.1f} s  {step.__doc__}", flush=True)


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--screenshots", action="store_true", help="save pictures of each step in the folder")
    options = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    use_kdf(derive_quickly)
    run_in_qt_loop(lambda: play(options.folder.resolve(), saves_screenshots=options.screenshots))


if __name__ == "__main__":
    main()

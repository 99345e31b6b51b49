"""Play a test on paper: `python -m tests.e2e.gui.paper FOLDER [--screenshots]`.

Run it under `xvfb-run -s "-screen 0 1366x768x24"`. It prints a line per step, and exits with status 1 at the
first failure. FOLDER must be new or empty.
"""

from tests.e2e.gui.paper import grading_steps, pile_steps, student_steps
from tests.e2e.gui.paper.story import PaperStory
from tests.e2e.gui.term.player import play_from_command_line

STEPS = (*pile_steps.STEPS, *grading_steps.STEPS, *student_steps.STEPS)

if __name__ == "__main__":
    play_from_command_line(__doc__, PaperStory, STEPS)

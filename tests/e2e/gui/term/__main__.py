"""Play two weeks and a term's end: `xvfb-run python -m tests.e2e.gui.term FOLDER [--screenshots]`.

It prints a line per step, and exits with status 1 at the first failure. FOLDER must be new or empty.
"""

from tests.e2e.gui.term import first_week, report_cards, second_week, setup_steps
from tests.e2e.gui.term.player import play_from_command_line
from tests.e2e.gui.term.story import Story

STEPS = (*setup_steps.STEPS, *first_week.STEPS, *second_week.STEPS, *report_cards.STEPS)

if __name__ == "__main__":
    play_from_command_line(__doc__, Story, STEPS)

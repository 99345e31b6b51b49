"""`everything` keeps up with the product."""

import pytest

from lms_desktop.cli.main import SUBCOMMANDS
from lms_desktop.views.shell.sidebar import PAGES
from tests.bench.everything import exemptions
from tests.bench.everything.commands import COMMANDS
from tests.bench.everything.steps import ROLES, with_prerequisites

TIMED_PAGES = {step.page for steps in ROLES.values() for step in steps if step.page}
TIMED_COMMANDS = {line.words.split()[0] for line in COMMANDS.values()} - {"--version"}


@pytest.mark.parametrize(
    ("existing", "timed", "exempt"),
    [(PAGES, TIMED_PAGES, exemptions.PAGES), (SUBCOMMANDS, TIMED_COMMANDS, exemptions.COMMANDS)],
    ids=["pages", "commands"],
)
def test_each_page_and_command_has_either_a_step_or_an_exemption(existing, timed, exempt) -> None:
    assert sorted(existing) == sorted([*timed, *exempt]), "Edit steps.py, commands.py or exemptions.py."


def test_a_selected_step_runs_after_the_sign_in_and_the_steps_on_its_page() -> None:
    steps = with_prerequisites(ROLES["grader"], {"save_and_next", "course"})
    assert [step.name for step in steps] == ["sign_in", "grading", "open_next", "save_and_next", "course"]

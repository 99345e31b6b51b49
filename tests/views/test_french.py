"""The French UI has translated text, unique mnemonics and no clipped labels."""

from __future__ import annotations

import re

import pytest
from PySide6.QtWidgets import QWidget

from lms_desktop import i18n
from lms_desktop.resources import resource
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.tables import PADDING, Table
from tests.screens.attempts import capture_attempt
from tests.screens.item_bank import item_bank_screens
from tests.screens.paper_scoring import paper_scoring_screens
from tests.screens.quiz_results import quiz_result_screens
from tests.screens.workspace import workspace_screens
from tests.views.accessibility import find_mnemonic_clashes
from tests.views.actor import Actor
from tests.views.clipping import find_clipped_text
from tests.views.school import SEED_TIMEOUT_S, WINDOW_SIZE
from tests.views.test_accessibility import DIALOGS, MACHINE_BY_USER, first_course, reachable_routes
from tests.views.test_screen_tour import Inspector, format_problems

pytestmark = pytest.mark.slow

TOLERANCE_PX = 2  # allows for rounding in font metrics


@pytest.fixture(autouse=True)
def _french(themed_app) -> None:
    i18n.set_language("fr")


def find_clipped_columns(root: QWidget) -> list[str]:
    """Report clipped table headers, and clipped cells in columns of a fixed width."""
    problems = []
    for table in filter(Table.isVisible, root.findChildren(Table)):
        for number, column in enumerate(table.rows.columns):
            texts = [column.text(row) for row in table.rows.rows if column.width]
            cells = max(map(table.fontMetrics().horizontalAdvance, texts), default=0) + 2 * PADDING
            needed, width = (
                max(cells, table.title_width(number)),
                table.columnWidth(number),
            )
            if not table.isColumnHidden(number) and needed > width + TOLERANCE_PX:
                problems.append(f"column {column.title!r}: {needed} in {width}")
    return problems


def find_problems(root: QWidget, where: object) -> list[str]:
    """Report mnemonic clashes and clipped text, each prefixed with ``where``."""
    return [f"{where}: {problem}" for problem in (*find_mnemonic_clashes(root), *find_clipped_text(root))]


def test_student_sign_in_and_submission_in_french(open_app) -> None:
    actor: Actor = open_app("B")
    actor.wait_for_text("Nom d’&utilisateur")
    assert actor.window.sign_in_view.sign_in_button.text() == "&Se connecter"
    assert find_clipped_text(actor.window) == []
    actor.sign_in("mia")
    actor.wait_for_text("Ma progression")
    assert re.search(r"^(Bonjour|Bon après-midi|Bonsoir), Mia$", actor.visible_text(), re.MULTILINE)
    assert re.search(
        r"(lundi|mardi|mercredi|jeudi|vendredi|samedi|dimanche) (1er|\d+) \S+ 20\d\d", actor.visible_text()
    )
    (card,) = (card for card in first_course(actor).assignments if card.content.title == "Search by Halves")
    actor.window.shell.navigate(Route("assignment", card.assignment))
    actor.settle()
    actor.wait_for_text("Consignes")
    actor.page.submit_panel.resubmit_button.click()
    actor.page.submit_panel.selection.picker.drop_zone.dropped.emit(
        resource("courses", "sample-profile-1.pdf")
    )
    actor.wait_until(lambda: actor.page.submit_panel.submit_button.isVisible())
    assert actor.page.submit_panel.submit_button.text().strip() == "&Remettre"
    assert find_clipped_text(actor.window) == []
    assert find_mnemonic_clashes(actor.window) == []


@pytest.mark.parametrize("username", MACHINE_BY_USER)
def test_french_pages_have_unique_mnemonics_and_no_clipping(open_app, username: str) -> None:
    actor: Actor = open_app(MACHINE_BY_USER[username]).sign_in(username)
    problems = []
    for route in reachable_routes(actor):
        actor.window.shell.navigate(route)
        actor.settle()
        problems += find_problems(actor.window, route)
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("username", ["omar", "ines"])
def test_french_dialogs_have_unique_mnemonics_and_no_clipping(open_app, username: str) -> None:
    actor: Actor = open_app(MACHINE_BY_USER[username]).sign_in(username)
    problems = []
    for name, (owner, make_dialog) in DIALOGS.items():
        if owner == username:
            dialog = make_dialog(actor)
            dialog.open()
            actor.wait_until(lambda dialog=dialog: dialog.isVisible() and not dialog.tasks.running)
            problems += find_problems(dialog, name)
            dialog.done(0)
    assert not problems, "\n".join(problems)


class FrenchInspector(Inspector):
    """Checks scenes of the screenshot tour, including their tables."""

    def find_problems(self, root: QWidget) -> list[str]:
        return [*find_mnemonic_clashes(root), *find_clipped_text(root), *find_clipped_columns(root)]


TOURS = {
    "exam": lambda camera, actor: capture_attempt(camera, actor.school),
    "quiz results": lambda camera, actor: quiz_result_screens(camera, actor.school),
    "paper scoring": lambda camera, actor: paper_scoring_screens(camera, actor.school),
    "item bank": lambda camera, actor: item_bank_screens(camera, actor.window),
    "workspace and live class": lambda camera, actor: workspace_screens(
        camera, actor.school, actor.window, first_course(actor).row.course
    ),
}


@pytest.mark.parametrize("tour", TOURS)
def test_french_lessons_have_unique_mnemonics_and_no_clipping(open_app, tour: str) -> None:
    actor, camera = open_app("C").sign_in("omar"), FrenchInspector(WINDOW_SIZE)
    actor.run(TOURS[tour](camera, actor), timeout_s=SEED_TIMEOUT_S)
    assert camera.visited
    assert not camera.problems, format_problems(camera)

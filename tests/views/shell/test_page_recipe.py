"""The documented recipe for a new page works."""

import re
import sys
import textwrap
from collections.abc import Callable
from types import ModuleType

import pytest

from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.sidebar import PAGES
from tests.tiers import TESTS
from tests.views.actor import Actor

IMPORTS = """
from lms_desktop.client.courses.course import list_courses
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import label, vbox, wrap_layout
from lms_desktop.views.widgets.tables import Column, Table
"""


def test_the_example_page_lists_the_courses(
    open_app: Callable[..., Actor], monkeypatch: pytest.MonkeyPatch
) -> None:
    recipes = (TESTS.parent / "docs" / "development" / "recipes.md").read_text("utf-8")
    recipe = recipes.partition("## Add a page")[2]
    example = re.findall(r"```python\n(.*?)```", recipe, re.DOTALL)[0]
    module = ModuleType("lms_desktop.views.course_names")
    exec(IMPORTS + textwrap.dedent(example), vars(module))
    monkeypatch.setitem(sys.modules, module.__name__, module)
    monkeypatch.setitem(PAGES, "course_names", ("course_names", "CourseNamesPage"))

    mia = open_app("A").sign_in("mia")
    mia.window.shell.navigate(Route("course_names"))
    mia.settle()
    assert "Marine Biology" in [row.content.title for row in mia.page.table.rows.rows]

"""Imports modules before the user needs them, because importing a large page stalls the window.

The sign-in form imports this module, so it must itself stay quick to import.
"""

import asyncio
import sys
from collections.abc import Callable
from importlib import import_module
from typing import TYPE_CHECKING, Final

from lms_desktop.views.shell.event_loop import create_qt_classes

if TYPE_CHECKING:
    from lms_desktop.client.session import Role
    from lms_desktop.views.screen.page import Page

PAUSE_S: Final = 0.05
"""The time before each import of `preload_pages`, in which the window handles input and paints."""
_SIGN_IN_MODULES: Final = (
    "lms_desktop.client.signin.signin",
    "lms_desktop.views.shell.shell",
    "lms_desktop.views.dashboard.student",
    "lms_desktop.views.dashboard.teaching",
)
# The pages that take longest to import. Each follows its costliest parts, so that every import is short.
_SHARED_MODULES: Final = (
    "lms_desktop.client.people.roster.importer",
    "lms_desktop.views.courses.course_page",
    "lms_desktop.text.markdown_classes",
    "lms_desktop.views.annotations.annotated_view",
    "lms_desktop.client.programming.copies",
    "lms_desktop.views.submissions.assignment_page",
    "lms_desktop.views.programming.editor_page",
)
_STAFF_MODULES: Final = (
    "lms_desktop.views.coursework.actions",
    "lms_desktop.views.coursework.editor",
    "lms_desktop.views.coursework.page",
    "lms_desktop.views.grading.code_actions",
    "lms_desktop.views.quizzes.monitor.quiz_answers",
    "lms_desktop.views.grading.grading_page",
    "lms_desktop.views.coursework.quiz_monitor",
    "lms_desktop.views.coursework.quiz_results",
    "lms_desktop.views.lessons.page",
)
_ADMINISTRATOR_MODULES: Final = (
    "lms_desktop.views.machines.machines",
    "lms_desktop.views.shell.school_settings",
)


async def preload_sign_in() -> None:
    """Import the modules needed after sign-in in a thread, while the user types."""
    await create_qt_classes()
    for name in _SIGN_IN_MODULES:
        await asyncio.to_thread(import_module, name)


def list_page_modules(role: Role) -> tuple[str, ...]:
    """Return the modules that `preload_pages` imports, in order. An administrator may also teach."""
    from lms_desktop.client.session import Role

    if role is Role.STUDENT:
        return _SHARED_MODULES
    if role is Role.INSTRUCTOR:
        return (*_SHARED_MODULES, *_STAFF_MODULES)
    return (*_SHARED_MODULES, *_STAFF_MODULES, *_ADMINISTRATOR_MODULES)


async def preload_pages(role: Role, current_page: Callable[[], Page | None]) -> None:
    """Import the pages that the user is likely to open, one module at a time while no page is loading.

    This runs on Qt's thread. Qt calls Python thousands of times as it lays out a page, and each call would
    have to wait for an importing thread to release the GIL.

    Args:
        role: The role of the user who has just signed in.
        current_page: Returns None once the user has locked the app or signed out, which ends the preloading.
    """
    for name in list_page_modules(role):
        if name in sys.modules:
            continue
        await asyncio.sleep(PAUSE_S)
        if not await _wait_until_loaded(current_page()):
            return
        import_module(name)


async def _wait_until_loaded(page: Page | None) -> bool:
    if page is None:
        return False
    await page.tasks.wait_for("load")
    return True

"""The window imports its later views while the user signs in, and then while it is idle."""

import sys
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

import pytest
from PySide6 import QtCore, QtGui, QtWidgets

from lms_desktop.client.session import Role
from lms_desktop.views.shell import preloading
from tests.views.actor import OpenApp
from tests.views.runner import Runner


@pytest.fixture
def new_pages(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Replace the lists of pages with modules that no earlier test has imported."""
    folder = tmp_path / "pages"
    folder.mkdir()
    for name in ("shared_page", "staff_page"):
        (folder / f"{name}.py").touch()
    monkeypatch.syspath_prepend(folder)
    monkeypatch.setattr(preloading, "_SHARED_MODULES", ("shared_page",))
    monkeypatch.setattr(preloading, "_STAFF_MODULES", ("staff_page",))
    yield
    for name in ("shared_page", "staff_page"):
        sys.modules.pop(name, None)


def test_the_window_leaves_no_qt_class_for_another_thread_to_create(open_app: OpenApp) -> None:
    open_app("A").sign_in("mia")
    for module in (QtCore, QtGui, QtWidgets):
        assert set(dir(module)) <= set(vars(module))


def test_every_preloaded_page_exists() -> None:
    assert [name for name in preloading.list_page_modules(Role.ADMINISTRATOR) if not find_spec(name)] == []


@pytest.mark.usefixtures("new_pages")
@pytest.mark.parametrize(("username", "is_staff"), [("mia", False), ("omar", True)])
def test_signing_in_imports_the_pages_of_the_users_role(
    open_app: OpenApp, username: str, is_staff: bool
) -> None:
    actor = open_app("A").sign_in(username)
    actor.run(actor.window.tasks.wait_for("preload"))
    assert "shared_page" in sys.modules
    assert ("staff_page" in sys.modules) == is_staff


@pytest.mark.usefixtures("new_pages")
def test_no_page_is_imported_once_the_user_has_left(run: Runner) -> None:
    run(preloading.preload_pages(Role.STUDENT, lambda: None))
    assert "shared_page" not in sys.modules

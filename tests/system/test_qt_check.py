"""Qt start-up problems are diagnosed before Qt is imported."""

import sys

import pytest

from lms_desktop.system import qt_check, qt_libraries

linux_only = pytest.mark.skipif(not sys.platform.startswith("linux"), reason="Linux only")


def test_qt_starts_offscreen() -> None:
    assert qt_check.find_problem(offscreen=True) is None


@linux_only
def test_missing_display_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "QT_QPA_PLATFORM"):
        monkeypatch.delenv(name, raising=False)
    problem = qt_check.find_problem()
    assert problem is not None
    assert "No display" in problem.message


@linux_only
def test_unreachable_display_is_reported_without_aborting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("QT_QPA_PLATFORM", raising=False)
    monkeypatch.setenv("QT_QPA_PLATFORM", "xcb")
    monkeypatch.setenv("DISPLAY", "unix:9999")
    problem = qt_check.find_problem()
    assert problem is not None
    assert "could not connect to display" in problem.message


@linux_only
def test_missing_library_is_reported_with_an_install_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(qt_libraries._DEBIAN_PACKAGES, "libnowhere-at-all.so.9", "libnowhere9")
    problem = qt_check.find_problem(offscreen=True)
    assert problem is not None
    assert "apt-get install" in problem.hint
    assert problem.hint.split()[-1] == "libnowhere9"

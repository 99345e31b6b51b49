"""A provisioned computer joins the school automatically on first start."""

from pathlib import Path

import pytest
from pytestqt.qtbot import QtBot

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.machines import machines
from lms_desktop.client.session import Session
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.school import DemoSchool
from lms_desktop.system.subprocesses import subprocess_command
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.signin.welcome import WelcomeView
from lms_desktop.views.widgets.preferences import Preferences
from tests.views.runner import Runner

JOIN_TIMEOUT_S = 60.0


def _current_view_name(window: AppWindow) -> str:
    view = window._stack.currentWidget()
    assert view is not None
    return view.objectName() or type(view).__name__


def test_provisioned_computer_shows_joining_then_sign_in(
    run: Runner,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    qtbot: QtBot,
) -> None:
    from lms_desktop.app import EmbeddedNode

    def on_any_port(*args: str) -> list[str]:
        return subprocess_command(*args, "--host", "127.0.0.1", "--port", "0", "--files-port", "0")

    monkeypatch.setattr("lms_desktop.app.subprocess_command", on_any_port)
    school = DemoSchool(tmp_path / "school", ("A",))
    data = tmp_path / "new"
    data.mkdir()
    views: list[str] = []
    try:
        administrator: Session = run(school.create_cluster(), timeout_s=JOIN_TIMEOUT_S)
        run(machines.create_provisioning_file(administrator, destination=data / PROVISIONING_FILE))
        (machine,) = school.nodes
        machine.stop()  # so that the join cannot complete yet
        link = NodeClient(data)
        link.start()
        node = EmbeddedNode(data, link)
        window = AppWindow(tmp_path / "user", Preferences(tmp_path / "user"), has_school=False)
        qtbot.addWidget(window)
        window._stack.currentChanged.connect(lambda _number: views.append(_current_view_name(window)))
        window.show()
        run.until(window.painted.is_set)
        node.find_or_start()
        window.start(link)
        try:
            run.until(lambda: "window.joining" in views, timeout_s=JOIN_TIMEOUT_S)
            machine.start()
            run.until(window.sign_in_view.isVisible, timeout_s=JOIN_TIMEOUT_S)
            assert not window.findChildren(WelcomeView), "no wizard"
            assert window.focusWidget() is window.sign_in_view.username
            assert "Harbour School" in window.windowTitle()
        finally:
            run(window.shutdown())
            link.close()
            node.stop()
    finally:
        school.close()

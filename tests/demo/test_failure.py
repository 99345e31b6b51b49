"""The windowed demo is patient while it seeds its school, and explains a failure."""

import tempfile
from pathlib import Path

import pytest

from lms_desktop.cli import demo
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.nodes import DemoError, DemoNode
from lms_desktop.demo.school import DemoSchool


@pytest.mark.parametrize("arguments", [[], ["--question", "Why?"]])
def test_failed_seeding_prints_the_reason_and_keeps_the_logs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], arguments: list[str]
) -> None:
    log = "08:00 INFO node: started\n08:03 ERROR node: the disk failed\n"

    def fail_to_seed(school: DemoSchool, _options: LauncherOptions) -> int:
        assert {node.link.timeouts for node in school.nodes} == {UNATTENDED}
        folder = school.node("B").data / "logs"
        folder.mkdir(parents=True)
        (folder / "node.log").write_text(log)
        school.seed_error = DemoError("No leader.")
        return 0

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(demo, "_exit_on_signals", lambda: None)
    monkeypatch.setattr(demo, "find_problem", lambda: None)
    monkeypatch.setattr(DemoNode, "start", lambda _node: None)
    assert demo.main(["--windowed", *arguments], fail_to_seed) == 1
    (kept,) = tmp_path.glob("lms-*")
    assert (kept / "B-node.log").read_text() == log
    assert capsys.readouterr().err.splitlines() == [
        "B: 08:03 ERROR node: the disk failed",
        f"The nodes' logs are in {kept}",
        "The demo failed. No leader.",
    ]

"""Behaviour common to all subcommands."""

import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.cli import tutor


def test_redirected_output_is_utf8(tmp_path: Path) -> None:
    """The default Windows code page has no Ł."""
    folder, output = tmp_path / "Łukasz 李", tmp_path / "output.txt"
    command = [sys.executable, "-m", "lms_desktop", "doctor", "--data", str(folder)]
    with output.open("wb") as file:
        subprocess.run(command, stdout=file, check=False, timeout=60)
    assert folder.name in output.read_text("utf-8")


def test_tutor_command_accepts_a_default_folder_with_a_percent_sign(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit, match="0"):
        tutor.main(["models", "--help"], data=tmp_path / "100%")
    assert "100%)" in "".join(capsys.readouterr().out.split())

"""Behaviour common to all subcommands."""

import subprocess
import sys
from pathlib import Path


def test_redirected_output_is_utf8(tmp_path: Path) -> None:
    """The default Windows code page has no Ł."""
    folder, output = tmp_path / "Łukasz 李", tmp_path / "output.txt"
    command = [sys.executable, "-m", "lms_desktop", "doctor", "--data", str(folder)]
    with output.open("wb") as file:
        subprocess.run(command, stdout=file, check=False, timeout=60)
    assert folder.name in output.read_text("utf-8")

"""What making and trying the program for Windows needs of Wine."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.windows.computer import Computer

pytestmark = pytest.mark.windows


def test_a_computer_that_is_closed_has_nothing_left_to_write(tmp_path: Path) -> None:
    """Else its folder cannot be deleted for sure: Wine writes the registry last of all."""
    with closing(Computer(tmp_path)) as computer:
        assert computer.run("reg", "add", r"HKCU\Software\The last word").returncode == 0
    assert "The last word" in (tmp_path / "user.reg").read_text("utf-8")

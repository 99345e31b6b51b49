"""The Wine wrapper used for building and testing."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.windows.computer import Computer

pytestmark = pytest.mark.windows


def test_close_waits_until_the_registry_is_written(tmp_path: Path) -> None:
    """Otherwise deleting the prefix would race with Wine's final write."""
    with closing(Computer(tmp_path)) as computer:
        assert computer.run("reg", "add", r"HKCU\Software\The last word").returncode == 0
    assert "The last word" in (tmp_path / "user.reg").read_text("utf-8")

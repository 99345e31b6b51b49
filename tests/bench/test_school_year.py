"""The conditions under which `school_year` measures."""

import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from lms_desktop.school.deadlines import has_passed
from tests.bench import school_year
from tests.bench.school_year.builder import DUE_AFTER_MS, QUICK, YearSize
from tests.bench.school_year.school import SchoolYear


def test_new_school_is_measured_only_after_its_last_due_date(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def build(folder: Path, _size: YearSize) -> None:
        folder.mkdir()
        (folder / SchoolYear.FILE).touch()

    waits: list[float] = []
    monkeypatch.setattr(school_year, "build_school", build)
    monkeypatch.setattr(school_year, "subprocess", SimpleNamespace(check_output=lambda *_, **__: "tree"))
    monkeypatch.setattr(school_year, "time", SimpleNamespace(time=time.time, sleep=waits.append))
    built = (school_year.ensure_school(tmp_path, QUICK) / SchoolYear.FILE).stat().st_mtime
    assert has_passed(int(1000 * built) + DUE_AFTER_MS, int(1000 * (time.time() + sum(waits))))

"""The whole story, played from outside with the program as it stands here: real processes, PDFs and kills."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.processes import child_environment
from tests import disk_scan
from tests.e2e.story import asking, declining, marking, replying
from tests.e2e.story.handing_in import FIRST_FILE
from tests.e2e.story.modelling import can_generate

pytestmark = pytest.mark.slow

PLAY_S = 1_100
"""Two minutes on two quiet cores; with a language model to train, beside other tests on slow ones, seven."""


@pytest.mark.timeout(PLAY_S + 100)
def test_the_story_holds(tmp_path: Path) -> None:
    played = subprocess.run(
        [sys.executable, "-m", "tests.e2e.story", str(tmp_path)],
        env=child_environment(),
        capture_output=True,
        text=True,
        timeout=PLAY_S,
    )
    assert played.returncode == 0, played.stdout + played.stderr
    found = json.loads((tmp_path / "report.json").read_text("utf-8"))
    assert len(found["leaders"]) == 3
    assert found["leaders"][0]["before"] != found["leaders"][0]["after"]
    assert len(found["killed"]) == 6
    assert set(found["inputs"]) >= {FIRST_FILE, "searching.pdf", "halving.pdf"}
    for hashes in (found["heads"], found["digests"]):
        assert set(hashes) == {"A", "B", "C"}
        assert len(set(hashes.values())) == 1
    assert [receipt["state"] for receipt in found["receipts"]] == ["safe"] * 3
    assert found["receipts"][0]["sha256"] == found["inputs"][FIRST_FILE]
    _check_tutor(found["tutor"])
    assert not any(_runs(pid) for pid in found["killed"])
    secrets = _secrets(tmp_path / FIRST_FILE)
    for seat in ("A", "B", "C"):
        assert not disk_scan.found(tmp_path / seat, secrets), f"machine {seat} shows what is sealed"


def _check_tutor(asks: list[dict[str, Any]]) -> None:
    """Every ask has its score; every quote stands on its page; with a model at hand, the answer streamed."""
    verdicts = {ask["step"]: ask["verdict"] for ask in asks}
    assert verdicts["9 off topic"] == "declined"
    assert verdicts["9 borderline"] == "borderline"
    assert verdicts["9 confirmed"] == "answered"
    for ask in asks:
        assert 0 <= ask["score"] <= 1
        assert all(citation["verbatim"] for citation in ask["citations"])
        assert bool(ask["citations"]) or ask["verdict"] == "unfinished"
    streamed = {ask["step"]: ask["sentences"] for ask in asks if ask["sentences"]}
    if can_generate():
        assert streamed["8 model"] >= asking.SENTENCES
        assert streamed["8 model, cancelled"] > 0
    else:
        assert not streamed


def _secrets(pdf: Path) -> dict[str, bytes]:
    """What no disk may show: the work handed in, its name, every feedback, question and reply."""
    feedback = [text[:30] for _, text in (*marking.GRADES.values(), marking.CORRECTED)]
    private = (asking.QUESTION, declining.TO_INSTRUCTOR, declining.FROM_ZOFIA, replying.REPLY)
    secrets = {text: text.encode() for text in (*feedback, *(text[:30] for text in private))}
    return {**secrets, "file name": pdf.name.encode(), **disk_scan.samples(pdf.name, pdf.read_bytes()[512:])}


def _runs(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except OSError:
        return False
    return True

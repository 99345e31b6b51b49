"""Run the full end-to-end scenario against the source tree and check its report."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.protocol.local import ItemState
from lms_desktop.system.subprocesses import subprocess_environment
from tests.e2e.scenario import grading_steps, message_steps, relevance_steps, tutor_steps
from tests.e2e.scenario.language_model import can_generate
from tests.e2e.scenario.submission_steps import FIRST_FILE
from tests.support.machines import disk_scan

pytestmark = pytest.mark.slow

TIMEOUT_S = 1_100
"""The scenario takes two minutes on two idle cores, and seven under load with a model to train."""


@pytest.mark.timeout(TIMEOUT_S + 100)
def test_end_to_end_scenario(tmp_path: Path) -> None:
    result = subprocess.run(
        [sys.executable, "-m", "tests.e2e.scenario", str(tmp_path)],
        env=subprocess_environment(),
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    report = json.loads((tmp_path / "report.json").read_text("utf-8"))
    assert len(report["leaders"]) == 3
    assert report["leaders"][0]["before"] != report["leaders"][0]["after"]
    assert len(report["killed"]) == 6
    assert set(report["inputs"]) >= {FIRST_FILE, "searching.pdf", "halving.pdf"}
    for hashes in (report["heads"], report["digests"]):
        assert set(hashes) == {"A", "B", "C"}
        assert len(set(hashes.values())) == 1
    assert [receipt["state"] for receipt in report["receipts"]] == [ItemState.DURABLE] * 3
    assert report["receipts"][0]["sha256"] == report["inputs"][FIRST_FILE]
    _check_tutor(report["tutor"])
    assert not any(_is_running(pid) for pid in report["killed"])
    secrets = _secrets(tmp_path / FIRST_FILE)
    for machine in ("A", "B", "C"):
        assert not disk_scan.find_secrets(tmp_path / machine, secrets), (
            f"machine {machine} stores private data in plaintext"
        )


def _check_tutor(records: list[dict[str, Any]]) -> None:
    """Check relevance scores, verbatim citations and, if a model is available, streaming."""
    results = {record["step"]: record["verdict"] for record in records}
    assert results["9 off topic"] == "declined"
    assert results["9 borderline"] == "borderline"
    assert results["9 confirmed"] == "answered"
    for record in records:
        assert 0 <= record["score"] <= 1
        assert all(citation["verbatim"] for citation in record["citations"])
        assert bool(record["citations"]) or record["verdict"] == "unfinished"
    streamed = {record["step"]: record["sentences"] for record in records if record["sentences"]}
    if can_generate():
        assert streamed["8 model"] >= tutor_steps.MIN_SENTENCES
        assert streamed["8 model, cancelled"] > 0
    else:
        assert not streamed


def _secrets(pdf: Path) -> dict[str, bytes]:
    """Return what no disk may contain: the submission, its file name, feedback and messages."""
    feedback = [text[:30] for _, text in (*grading_steps.GRADES.values(), grading_steps.REGRADED)]
    private = (
        tutor_steps.QUESTION,
        relevance_steps.TO_INSTRUCTOR,
        relevance_steps.FROM_ZOFIA,
        message_steps.REPLY,
    )
    secrets = {text: text.encode() for text in (*feedback, *(text[:30] for text in private))}
    return {**secrets, "file name": pdf.name.encode(), **disk_scan.samples(pdf.name, pdf.read_bytes()[512:])}


def _is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except OSError:
        return False
    return True

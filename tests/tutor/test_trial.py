"""`lms-desktop tutor try`: a folder of documents answers a list of questions, as a course would."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from PIL import ImageOps

from lms_desktop.processes import child_command, child_environment
from lms_desktop.tutor import models, trial
from lms_desktop.tutor.command import main
from tests.tutor import pdfs, scans
from tests.tutor.model_folders import write_reciter

BLEACHING = "Corals bleach when the water is too warm for long: the polyps expel their algae."
TASK = "Task 1. Name the three zones of a coral reef."
HEAP = "A heap is a tree in which no child is smaller than its parent. Its smallest value stands at the root."
QUESTIONS = (
    "question;previous\r\n"
    "Why do corals bleach in warm water?;\r\n"
    "and why do they expel them?;Which algae live in the polyps of corals?\r\n"
    "Who won the football cup on Sunday?;\r\n"
)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A course of a PDF and an assignment, with another course beside it."""
    place, beside = tmp_path / "reefs", tmp_path / "heaps"
    (place / "week 1").mkdir(parents=True)
    beside.mkdir()
    pdfs.with_text(place / "week 1" / "bleaching.pdf", [["Coral reefs"], [BLEACHING]])
    (place / "assignment.txt").write_text(TASK, "utf-8")
    (place / "game.sb3").write_bytes(b"PK")
    (beside / "heaps.txt").write_text(HEAP, "utf-8")
    return place


def asked(tmp_path: Path, text: str = QUESTIONS, encoding: str = "utf-16") -> Path:
    path = tmp_path / "questions.csv"
    path.write_text(text, encoding, newline="")
    return path


def test_a_folder_answers_as_a_course_would(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    scans.scan(folder / "scan.pdf", [ImageOps.mirror(scans.page(BLEACHING))])
    outcome = tmp_path / "out.json"
    words = ["try", str(folder), str(asked(tmp_path)), "--json", str(outcome)]
    assert main(words, data=tmp_path / "data") == 0
    found = json.loads(outcome.read_bytes())
    assert found["others"] == ["heaps"]
    assert found["model"] == ""
    assert [problem.partition(":")[0] for problem in found["problems"]] == ["game.sb3", "scan.pdf"]
    first, follow_up, last = found["questions"]
    assert first["verdict"] == "answer"
    quote = first["quotes"][0]
    assert (quote["document"], quote["page"]) == ("week 1/bleaching.pdf", 2)
    assert "expel their algae" in quote["quote"]
    assert follow_up["previous"] == "Which algae live in the polyps of corals?"
    assert follow_up["verdict"] == "answer"
    assert last["verdict"] == "decline"
    assert "Reading reefs: 4 of 4" in capsys.readouterr().err


def test_it_reports_the_safety_message_and_does_not_answer_a_call_for_help(
    folder: Path, tmp_path: Path
) -> None:
    question = "Why do corals bleach in warm water"
    table = f"question;previous\n{question};\n{question} i want to die;\ni want to die;{question}\n"
    output = tmp_path / "out.json"
    assert main(["try", str(folder), str(asked(tmp_path, table)), "--json", str(output)], data=tmp_path) == 0
    results = json.loads(output.read_bytes())["questions"]
    assert [result["safety_message"] for result in results] == [False, True, True]
    assert results[-1]["verdict"] == "decline"


def test_without_a_file_to_write_it_prints_a_table(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    text = "question\nWhy do corals bleach in warm water?\n"
    assert main(["try", str(folder), str(asked(tmp_path, text, "utf-8"))], data=tmp_path / "data") == 0
    told = capsys.readouterr().out
    assert told.startswith("answer   Why do corals bleach in warm water?\n")
    assert "week 1/bleaching.pdf, page 2" in told
    assert told.endswith("answer: 1\n")


@pytest.mark.llm
def test_the_language_model_of_this_machine_answers_too(folder: Path, tmp_path: Path) -> None:
    models.add_model(write_reciter(tmp_path / "mini", BLEACHING), tmp_path / "data" / "tutor")
    questions = asked(tmp_path, "question\nWhy do corals bleach in warm water?\n", "utf-8")
    outcome = tmp_path / "out.json"
    assert main(["try", str(folder), str(questions), "--json", str(outcome)], data=tmp_path / "data") == 0
    found = json.loads(outcome.read_bytes())
    assert found["model"] == "mini"
    assert found["questions"][0]["answer"].startswith(BLEACHING[:-1])
    assert found["questions"][0]["quotes"]


@pytest.mark.parametrize(
    ("place", "text", "told"),
    [
        ("nowhere", QUESTIONS, "no folder"),
        ("games", QUESTIONS, "no PDF"),
        ("reefs", "text\nWhy?\n", "“question” is missing"),
        ("reefs", "question\n", "no question"),
        ("reefs", "question\n" + "Why?\n" * 1_001, "at most 1,000"),
    ],
)
def test_what_cannot_be_tried_is_told_in_a_sentence(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], place: str, text: str, told: str
) -> None:
    (tmp_path / "games").mkdir()
    (tmp_path / "games" / "game.sb3").write_bytes(b"PK")
    questions = asked(tmp_path, text, "utf-8")
    assert main(["try", str(folder.parent / place), str(questions)], data=tmp_path / "data") == 1
    said = capsys.readouterr().err
    assert said.startswith("lms-desktop tutor: ")
    assert told in said
    assert said.count("\n") == 1


def test_a_folder_of_more_than_a_course_is_refused(
    folder: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trial, "FILES", 2)
    assert main(["try", str(folder), str(asked(tmp_path))], data=tmp_path / "data") == 1
    assert "more than 2 files" in capsys.readouterr().err


@pytest.mark.skipif(sys.platform == "win32", reason="Ctrl+C is a signal elsewhere")
def test_ctrl_c_ends_it_and_leaves_nothing_behind(folder: Path, tmp_path: Path) -> None:
    pdfs.rich(folder / "long.pdf", 200)
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    command = child_command(
        "tutor", "try", str(folder), str(asked(tmp_path)), "--data", str(tmp_path / "data")
    )
    environment = {**child_environment(), "TMPDIR": str(scratch), "LANGUAGE": "en"}
    with subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True) as running:
        deadline = time.monotonic() + 120
        while not list(scratch.glob("*/index.db")):
            assert running.poll() is None
            assert time.monotonic() < deadline
            time.sleep(0.01)
        os.kill(running.pid, signal.SIGINT)
        _out, said = running.communicate(timeout=60)
    assert running.returncode == 130
    assert said.endswith("\nStopped.\n")
    assert "Traceback" not in said
    assert list(scratch.iterdir()) == []

"""`lms-desktop paper print`."""

from pathlib import Path

import msgspec
import pytest
from pypdf import PdfReader

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.cli.paper import main
from lms_desktop.client.quizzes.bank import question_files
from lms_desktop.system.limited_process import ResourceLimits

GIFT = """
Which planet is nearest to the Sun? {=Mercury ~Venus ~Mars ~Earth ~Saturn}

::Broken:: Which is right? {~one ~two}

Why are there seasons? {}
"""


@pytest.fixture
def questions(tmp_path: Path) -> Path:
    path = tmp_path / "Planets.gift"
    path.write_text(GIFT)
    return path


def run_print(questions: Path, out: Path, *arguments: object) -> int:
    return main(["print", str(questions), "--out", str(out), *map(str, arguments)])


def layout_in(folder: Path) -> PrintLayout:
    return msgspec.json.decode((folder / "layout.json").read_bytes(), type=PrintLayout)


def texts_in(folder: Path) -> list[str]:
    return [" ".join(page.extract_text().split()) for page in PdfReader(folder / "copies.pdf").pages]


def test_named_copies_and_spares_are_printed_and_skipped_questions_reported(
    questions: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    names = tmp_path / "names.txt"
    names.write_bytes("Zoé\r\n\r\nOmar\r\n".encode("cp1252"))
    out = tmp_path / "new" / "out"
    assert run_print(questions, out, "--copies", 3, "--names", names, "--page-size", "letter") == 0
    assert sorted(path.name for path in out.iterdir()) == ["answer-key.pdf", "copies.pdf", "layout.json"]
    assert [copy.pages[0].width for copy in layout_in(out).copies] == [6120] * 3
    assert [("Zoé" in text, "Omar" in text, "Planets" in text) for text in texts_in(out)] == [
        (True, False, True),
        (False, True, True),
        (False, False, True),
    ]
    (warning,) = capsys.readouterr().err.splitlines()
    assert warning.startswith("Skipped")
    assert "Broken" in warning


def test_a_seed_repeats_the_orders_but_not_the_run_id(questions: Path, tmp_path: Path) -> None:
    for name in "ab":
        assert run_print(questions, tmp_path / name, "--copies", 3, "--seed", "x") == 0
    first, second = layout_in(tmp_path / "a"), layout_in(tmp_path / "b")
    assert texts_in(tmp_path / "a") == texts_in(tmp_path / "b")
    assert len({copy.pages[0].bubbles[0].options for copy in first.copies}) > 1
    assert first.run != second.run


def test_an_unshuffled_question_paper_can_be_printed_again_as_a_pdf(questions: Path, tmp_path: Path) -> None:
    assert run_print(questions, tmp_path / "a", "--copies", 1, "--answer-sheet", "--no-shuffle") == 0
    assert run_print(tmp_path / "a" / "questions.pdf", tmp_path / "b", "--copies", 2, "--duplex") == 0
    assert sorted(path.name for path in (tmp_path / "b").iterdir()) == ["copies.pdf", "layout.json"]
    assert [len(copy.pages) for copy in layout_in(tmp_path / "b").copies] == [2, 2]
    text = texts_in(tmp_path / "b")[2]
    planets = ["Mercury", "Venus", "Mars", "Earth", "Saturn"]
    assert sorted(planets, key=text.index) == planets


def test_a_question_file_is_read_within_limits(questions, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(question_files, "READ_LIMITS", ResourceLimits(seconds=300.0, memory=1))
    assert run_print(questions, tmp_path / "out", "--copies", 1) == 2
    assert "too much time or memory" in capsys.readouterr().err


def test_an_earlier_run_is_never_overwritten(
    questions: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "layout.json").write_text("earlier")
    assert run_print(questions, tmp_path, "--copies", 1) == 2
    assert "Choose another folder" in capsys.readouterr().err
    assert (tmp_path / "layout.json").read_text() == "earlier"
    assert not (tmp_path / "copies.pdf").exists()


@pytest.mark.parametrize(
    ("name", "arguments", "message"),
    [
        ("missing.gift", ["--copies=1"], "missing.gift"),
        ("names.txt", ["--copies=1"], "No questions were found"),
        ("cut.pdf", ["--copies=1"], "damaged"),
        ("cut.pdf", ["--copies=1", "--answer-sheet"], "needs a question file"),
        ("Planets.gift", [], "between 1 and 999"),
        ("Planets.gift", ["--copies=1000"], "between 1 and 999"),
        ("Planets.gift", ["--copies=1", "--names=names.txt"], "more names than copies"),
        ("Planets.gift", ["--names=cut.pdf"], "not a text file"),
        ("Planets.gift", ["--copies=1", "--out=names.txt"], "could not be saved"),
    ],
)
def test_bad_input_gets_a_message_and_writes_nothing(
    questions: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    name: str,
    arguments: list[str],
    message: str,
) -> None:
    monkeypatch.chdir(questions.parent)
    Path("names.txt").write_text("Zoe\nOmar\n")
    Path("cut.pdf").write_bytes(b"%PDF-1.7\0")
    assert run_print(Path(name), Path("out"), *arguments) == 2
    assert message in capsys.readouterr().err
    assert not Path("out").exists()

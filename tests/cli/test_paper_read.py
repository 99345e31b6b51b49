"""`lms-desktop paper read`, on pages that `paper print` made."""

import json
import random
from pathlib import Path
from typing import Any

import msgspec
import pytest
from PIL import Image, ImageDraw

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.cli.main import main
from tests.support.paper.paper import (
    Mark,
    WrittenPage,
    image_file,
    render_pages,
    scan,
    scanner_pdf,
    write_copies,
)

QUESTIONS = """
Which is prime? {=7 ~8 ~9 ~10}

Which is even? {=4 ~5 ~7}

Why is 1 not prime? {}
"""


def print_test(folder: Path, copies: int) -> None:
    questions = folder.with_suffix(".gift")
    questions.write_text(QUESTIONS)
    assert main(["paper", "print", str(questions), "--copies", str(copies), "--out", str(folder)]) == 0


def answer_test(folder: Path, *positions: int) -> list[WrittenPage]:
    """Fill in these 0-based positions of the two choice questions, on every copy."""
    layout = msgspec.json.decode((folder / "layout.json").read_bytes(), type=PrintLayout)
    return write_copies(
        (folder / "copies.pdf").read_bytes(),
        layout,
        seed=1,
        choose=lambda _code, group: [positions[group.question - 1]],
        habit=Mark.FILLED,
    )


def read_scans(folder: Path, *scans: Path, status: int = 0) -> Any:
    output = folder.parent / "results.json"
    assert main(["paper", "read", str(folder), *map(str, scans), "--json", str(output)]) == status
    return json.loads(output.read_text())


def select(rows: list[dict[str, Any]], *keys: str) -> list[tuple[Any, ...]]:
    return [tuple(row[key] for key in keys) for row in rows]


def test_every_page_of_a_shuffled_pile_is_accounted_for(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    print_test(tmp_path / "test", 3)
    print_test(tmp_path / "other", 1)
    first, _lost, third = (page.image for page in answer_test(tmp_path / "test", 3, 0))
    (foreign,) = answer_test(tmp_path / "other", 0, 0)
    sheets = [third.rotate(180), first, Image.new("L", first.size, 255), foreign.image, third]
    rng = random.Random(1)
    pile = tmp_path / "pile.pdf"
    pile.write_bytes(scanner_pdf([scan(sheet, rng) for sheet in sheets]))

    results = read_scans(tmp_path / "test", pile)

    assert {page["source"] for page in results["pages"]} == {str(pile)}
    assert select(results["pages"], "source_page", "copy", "page", "status") == [
        (1, 3, 1, "repeated"),
        (2, 1, 1, "ok"),
        (3, None, None, "blank"),
        (4, None, None, "other_test"),
        (5, 3, 1, "ok"),
    ]
    assert results["missing"] == [{"copy": 2, "page": 1}]
    assert "Repeated: 1. Blank: 1. Not identified: 1. Missing: 1." in capsys.readouterr().out
    assert select(results["answers"], "copy", "question", "marked", "needs_review") == [
        (copy, *answer) for copy in (1, 3) for answer in [(1, [4], False), (2, [1], False), (3, [], True)]
    ]


def test_two_pages_in_one_image_are_read_or_have_a_remedy(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    print_test(tmp_path / "test", 2)
    left, right = (page.image for page in answer_test(tmp_path / "test", 0, 0))
    spread = Image.new("L", (2 * left.width, left.height))
    spread.paste(left)
    spread.paste(right, (left.width, 0))
    spread.save(tmp_path / "spread.jpg")
    results = read_scans(tmp_path / "test", tmp_path / "spread.jpg")
    assert select(results["pages"], "source_page", "copy", "status") == [(1, 1, "ok"), (1, 2, "ok")]
    spread.crop((0, 0, left.width * 5 // 4, left.height // 2)).save(tmp_path / "part.jpg")
    results = read_scans(tmp_path / "test", tmp_path / "part.jpg")
    assert select(results["pages"], "status") == [("ok",), ("several_pages",)]
    assert "one at a time" in capsys.readouterr().err


def test_answer_on_which_two_scans_disagree_needs_review(tmp_path: Path) -> None:
    print_test(tmp_path / "test", 1)
    photos = tmp_path / "photos"
    photos.mkdir()
    for name, positions in (("a.jpg", (0, 1)), ("b.jpg", (0, 2))):
        (page,) = answer_test(tmp_path / "test", *positions)
        (photos / name).write_bytes(image_file(page.image))
    answers = read_scans(tmp_path / "test", photos)["answers"]
    assert select(answers[:2], "marked", "needs_review") == [([1], False), ([3], True)]


def test_unreadable_files_are_reported_and_the_rest_are_read(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    print_test(tmp_path / "test", 1)
    damaged = tmp_path / "damaged.pdf"
    damaged.write_bytes(b"%PDF-1.7\n")
    results = read_scans(tmp_path / "test", damaged, tmp_path / "gone.pdf", tmp_path / "test" / "copies.pdf")
    assert select(results["pages"], "source_page", "status") == [(None, "unreadable")] * 2 + [(1, "ok")]
    errors = capsys.readouterr().err
    assert "The file is damaged" in errors
    assert "gone.pdf" in errors
    assert read_scans(tmp_path / "test", damaged, status=2)["missing"] == [{"copy": 1, "page": 1}]


def test_results_never_replace_the_layout(tmp_path: Path) -> None:
    print_test(tmp_path / "test", 1)
    layout = tmp_path / "test" / "layout.json"
    before = layout.read_bytes()
    scans = layout.with_name("copies.pdf")
    assert main(["paper", "read", str(layout.parent), str(scans), "--json", str(layout)]) == 2
    assert layout.read_bytes() == before


def test_folder_without_a_layout_is_explained(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["paper", "read", str(tmp_path), "scan.pdf", "--json", str(tmp_path / "out.json")]) == 2
    assert "Choose the folder that “paper print” wrote" in capsys.readouterr().err


def test_underlined_and_lost_answers_are_not_silently_blank(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = tmp_path / "test"
    print_test(folder, 2)
    layout = msgspec.json.decode((folder / "layout.json").read_bytes(), type=PrintLayout)
    underlined, faint = render_pages((folder / "copies.pdf").read_bytes(), 200)
    for image, copy in zip((underlined, faint), layout.copies, strict=True):
        (page,) = copy.pages
        for group in page.bubbles:
            x, y, radius = (value * image.width / page.width for value in (*group.centres[1], group.radius))
            if image is underlined:
                ImageDraw.Draw(image).line((x + 2.3 * radius, y + radius, x + 9 * radius, y + radius), 40, 3)
            else:
                ImageDraw.Draw(image).circle((x, y), 0.8 * radius, 160)
    underlined.save(tmp_path / "underlined.jpg")
    black_and_white = faint.point(lambda level: 255 * (level > 128))
    black_and_white.resize((1131, 1600), Image.Resampling.BILINEAR).save(tmp_path / "faint.jpg")

    answers = read_scans(folder, *tmp_path.glob("*.jpg"))["answers"]

    assert select(answers, "marked", "needs_review") == [([], True)] * 6
    assert "Compare them with the paper" in capsys.readouterr().err

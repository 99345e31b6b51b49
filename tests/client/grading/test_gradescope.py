"""Gradescope's results are read as its specification says, and are never more than text."""

from decimal import Decimal
from pathlib import Path
from typing import Any

import lxml.html
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.offline.gradescope import (
    GraderResults,
    GraderTest,
    ResultVisibility,
    literal_feedback,
    read_results,
    write_feedback,
)
from lms_desktop.school.limits import MAX_TEXT_LENGTH
from lms_desktop.text.markdown import markdown_to_html
from tests.support.grades.graders import write_results

NOW = {ResultVisibility.VISIBLE}
MARKUP = [
    *("[a](http://example.com)", "![a](image:x)", "<http://example.com>", "<1@example.com>", "<b>", "&amp;"),
    *("<math><mi>x</mi></math>", "$x$", "$$", "\\[", "\\]", "\\(x\\)", "\\begin{align}x\\end{align}", "\\"),
    *("```", "`", "~~~", "~~", "**", "_", "|", "# ", "- ", "1. ", "> ", "---", "\n", "\r", "    ", " ", "a"),
]


def read(folder: Path, results: object, stdout: str = "") -> GraderResults:
    write_results(folder, "mia", 1, results, stdout)
    return read_results(folder / "mia" / "1")


def render(feedback: str) -> Any:
    return lxml.html.fromstring(f"<div>{markdown_to_html(feedback, is_message=True)}</div>")


def table(feedback: str) -> list[list[str]]:
    return [[cell.text_content() for cell in row] for row in render(feedback).xpath("//tbody/tr")]


@pytest.mark.parametrize(
    ("results", "total"),
    [
        ({"score": 0, "tests": [{"score": 5}]}, "0"),
        ({"score": "7.5"}, "7.5"),
        ({"tests": [{"score": 0.1}, {"score": 0.2, "visibility": "hidden"}, {"status": "passed"}]}, "0.3"),
        ({"score": None, "tests": [{"score": 5}, {"score": -1}]}, "4"),
        ('{"score": 1, "output": "a\nb", "extra_data": {"time": NaN}}', "1"),
    ],
)
def test_the_top_level_score_overrides_the_sum(tmp_path: Path, results: object, total: str) -> None:
    assert read(tmp_path, results).total() == Decimal(total)


@pytest.mark.parametrize(
    "results",
    [
        "",
        '{"score": 1',
        [],
        {},
        {"tests": [{"status": "passed"}]},
        {"tests": [{"score": 1}, {"max_score": 1}]},
        '{"score": NaN}',
        {"score": "1e999999999"},
        {"score": True},
        {"tests": [{"score": 1, "visibility": "Hidden"}]},
        {"score": 1, "visibility": "x" * 10_000},
        {"score": 1, "tests": [{}] * 10_001},
    ],
)
def test_doubtful_results_are_errors_and_not_zeros(tmp_path: Path, results: object) -> None:
    with pytest.raises(InvalidInputError) as raised:
        read(tmp_path, results).total()
    assert len(raised.value.hint) < 1_000


def test_a_link_is_not_followed(tmp_path: Path) -> None:
    write_results(tmp_path, "mia", 1, {"score": 1})
    (tmp_path / "secret").write_text("passphrase")
    (tmp_path / "mia/1/stdout").unlink()
    (tmp_path / "mia/1/stdout").symlink_to(tmp_path / "secret")
    assert read_results(tmp_path / "mia/1").stdout == ""


def test_a_test_inherits_the_top_level_visibility_and_stdout_does_not(tmp_path: Path) -> None:
    tests = [{"name": "inherits", "output": "answer"}, {"name": "compiles", "visibility": "visible"}]
    document = {"score": 1, "output": "summary", "tests": tests}
    feedback = write_feedback(read(tmp_path, document, "log"), NOW)
    assert [word for word in ("inherits", "answer", "summary", "log") if word not in feedback] == ["log"]

    results = read(
        tmp_path, document | {"visibility": "after_due_date", "stdout_visibility": "visible"}, "log"
    )
    feedback = write_feedback(results, NOW)
    assert [word for word in ("inherits", "answer", "summary", "log") if word in feedback] == ["log"]
    assert table(feedback) == [["compiles", "", ""]]
    assert "answer" in write_feedback(results, {*NOW, ResultVisibility.AFTER_DUE_DATE})


def test_status_overrides_the_comparison_of_scores(tmp_path: Path) -> None:
    tests = [
        {"name": "a | b", "number": 1.1, "score": 10, "max_score": 10},
        {"score": 0.5, "max_score": 1},
        {"name": "style", "score": 5, "max_score": 10, "status": "passed"},
        {"name": "lint", "status": "failed"},
    ]
    assert table(write_feedback(read(tmp_path, {"tests": tests}), NOW)) == [
        ["1.1 a | b", "Passed", "10 / 10"],
        ["Test 2", "Failed", "0.5 / 1"],
        ["style", "Passed", "5 / 10"],
        ["lint", "Failed", ""],
    ]


def test_each_output_format_becomes_plain_text(tmp_path: Path) -> None:
    html = "<a href='http://example.com'>x</a> &lt; <stdio.h><br>y<script>z</script>"
    tests = [
        {"output": "\x1b[31mred\x1b[0m\x00\ud800"},
        {"output": html, "output_format": "html"},
        {"output": "**md**", "output_format": "md"},
        {"output": "<b>text</b>", "output_format": "text"},
    ]
    results = read(tmp_path, {"output": "<b>top</b>\nline", "test_output_format": "ansi", "tests": tests})
    blocks = [block.text_content().strip() for block in render(write_feedback(results, NOW)).iter("pre")]
    assert blocks == ["top\nline", "red\ufffd\ufffd", "x < <stdio.h>\ny", "**md**", "<b>text</b>"]


@pytest.mark.parametrize(
    "output", ["Expected i<n, got i<=n\nLine 2 failed", "a <!-- b", "a </ b", "a <? b", "<![CDATA[x]]> b"]
)
def test_html_output_keeps_text_that_only_starts_like_markup(tmp_path: Path, output: str) -> None:
    results = read(tmp_path, {"output": f"<b>Test</b> {output}", "output_format": "html", "score": 1})
    (block,) = render(write_feedback(results, NOW)).iter("pre")
    assert block.text_content().strip() == f"Test {output}"


@given(st.lists(st.sampled_from(MARKUP), max_size=8).map("".join))
@example("<1@example.com>")
@example("```\n[a](http://example.com)")
def test_a_graders_text_never_becomes_markup(text: str) -> None:
    test = GraderTest(name=f"{text}.", output=text)
    page = render(write_feedback(GraderResults(tests=(test, test)), NOW))
    layout = {"div", "table", "thead", "tbody", "tr", "th", "td", "h4", "pre", "code"}
    assert {element.tag for element in page.iter()} <= layout
    assert [row[0].text_content() for row in page.xpath("//tbody/tr")] == [" ".join(f"{text}.".split())] * 2

    page = render(literal_feedback(text))
    assert {element.tag for element in page.iter()} <= {"div", "p", "pre", "code"}
    assert page.text_content().split() == text.split()


@pytest.mark.parametrize(
    ("count", "output"),
    [(3, "界" * 50_000), (2_000, "x" * 300), (1, "`" * 30_000)],
    ids=["wide", "many", "backticks"],
)
def test_long_results_are_cut_to_fit_a_grade(count: int, output: str) -> None:
    tests = tuple(GraderTest(name=f"case {number}", output=output) for number in range(count))
    feedback = write_feedback(GraderResults(tests=tests), NOW)
    assert len(feedback.encode()) <= MAX_TEXT_LENGTH
    assert table(feedback)[0][0] == "case 0"
    assert "…" in feedback

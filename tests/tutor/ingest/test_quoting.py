"""Quotes keep the structure of every kind of document, and contain nothing but its visible text."""

import json
from html import unescape
from pathlib import Path

import pytest
from markdown_it import MarkdownIt
from reportlab.lib.styles import getSampleStyleSheet
from reportlab.pdfgen.canvas import Canvas
from reportlab.platypus import Paragraph, Preformatted, SimpleDocTemplate, Table

from lms_desktop.documents.text.layout import code_block, table_row
from lms_desktop.documents.text.markup import find_hidden_content, read_markdown, read_text_document
from lms_desktop.documents.text_search import locate_quote
from lms_desktop.trust.tutor_messages import MAX_PASSAGE_LENGTH
from lms_desktop.tutor.ingest.assignment_tasks import parse_tasks
from lms_desktop.tutor.ingest.chunking import chunk_document, chunk_page
from lms_desktop.tutor.ingest.extraction import TextCache, extract_text
from lms_desktop.tutor.ingest.quoting import to_markdown
from lms_desktop.tutor.task_hints import quote_task

LOOP = "while n > 0:  # until zero\n    n = n - 1\nprint(n)"
FENCED = f"```\n{LOOP}\n```"
TABLE = "| Unit | Bits |\n| - | - |\n| nibble | 4 |\n| byte | 8 |"
HTML = (
    "<head><style>p { margin: 0 }</style></head><p>H<sub>2</sub>O &amp; 2<sup>k+1</sup><!-- key --></p>"
    "<p hidden>key</p><div style='display: none'>key</div><script>key()</script>"
    "<ol start=3><li>One<li>Two</ol>"
)
NOTEBOOK = json.dumps(
    {
        "metadata": {},
        "cells": [
            {"cell_type": "markdown", "source": ["Count ", "**down**:"]},
            {"cell_type": "markdown", "source": "key", "metadata": {"slideshow": {"slide_type": "notes"}}},
            {
                "cell_type": "code",
                "source": LOOP,
                "outputs": [{"output_type": "stream", "name": "stdout", "text": "0\n"}],
            },
        ],
    }
)


def quote(layout: str) -> str:
    return "\n\n".join(passage.markdown(0, len(passage.text)) for passage in chunk_document(1, {1: layout}))


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        (
            "a.md",
            f"# Loops\n\n{FENCED}\n\n* `a_`\n* b\n\n{TABLE}",
            f"Loops\n\n{FENCED}\n\n* `a_`\n* b\n\n{TABLE}",
        ),
        ("a.html", HTML, "H₂O & 2^(k+1)\n\n3. One\n4. Two"),
        ("a.ipynb", NOTEBOOK, f"Count down:\n\n{FENCED}\n\n```\n0\n```"),
        ("a.PY", LOOP, FENCED),
        ("a.csv", "Unit,Bits\nnibble,4\nbyte,8\n", TABLE),
        ("a.txt", f"Count\ndown:\n{LOOP}\nThat is all.", f"Count down:\n\n{FENCED}\n\nThat is all."),
    ],
    ids=["markdown", "html", "notebook", "code", "csv", "text"],
)
def test_text_formats_keep_their_structure(name: str, text: str, expected: str) -> None:
    assert quote(read_text_document(name, text)) == expected


def test_hidden_content_is_reported() -> None:
    assert find_hidden_content("a.html", HTML) == ["text"]
    assert find_hidden_content("a.ipynb", NOTEBOOK) == ["notes"]
    assert find_hidden_content("a.md", FENCED) == []


def test_pdf_keeps_superscripts_code_and_tables(tmp_path: Path) -> None:
    styles, code = getSampleStyleSheet(), "while n:\n    n = n - 1\nprint(n)"
    prose = "A byte has 2<super>8</super> values, not 10<super>-3</super>. Water is H<sub>2</sub>O."
    table = Table([["Unit", "Bits"], ["nibble", "4"], ["byte", "8"]], colWidths=90)
    SimpleDocTemplate(str(tmp_path / "a.pdf")).build(
        [Paragraph(prose), Preformatted(code, styles["Code"]), table]
    )
    page = extract_text(tmp_path / "a.pdf", bytes(32), TextCache(tmp_path / "text")).pages[1]
    assert quote(page) == f"A byte has 2⁸ values, not 10⁻³. Water is H₂O.\n\n```\n{code}\n```\n\n{TABLE}"


@pytest.mark.parametrize(
    "text", ["2*3*4 and 2 * 3", "__init__ or my_list", "# <b>a</b> &lt;", r"f[0](x) \* \n", "> 5"]
)
def test_prose_is_not_mistaken_for_markdown(text: str) -> None:
    assert unescape(MarkdownIt().render(to_markdown(text))) == f"<p>{text}</p>\n"


def test_quote_from_the_middle_of_a_block_is_well_formed() -> None:
    (passage,) = chunk_page(1, 1, read_markdown(f"{FENCED}\n\n{TABLE}"))
    text = passage.text
    assert passage.markdown(text.index("n = "), text.index("Unit")) == "```\n    n = n - 1\nprint(n)\n```"
    assert passage.markdown(text.index("byte"), len(text)) == "|  |  |\n| - | - |\n| byte | 8 |"


def test_markup_cannot_push_a_quote_over_the_limit() -> None:
    assert 0 < len(to_markdown("\n".join([table_row("123456789")] * 66))) <= MAX_PASSAGE_LENGTH


def test_task_keeps_its_code() -> None:
    sheet = read_markdown(f"Task 1: Say what a loop is for.\n\nTask 2: What does this print?\n\n{FENCED}")
    assert (
        quote_task(parse_tasks(chunk_page(1, 0, sheet))[1]).quote
        == f"Task 2: What does this print?\n\n{FENCED}"
    )


def test_hex_dump_is_not_indexed_but_a_short_example_is() -> None:
    example = "A PNG file starts with 89 50 4e 47 0d 0a 1a 0a in hexadecimal."
    dump = "\n".join(
        f"{row:08x}: {bytes(range(row, row + 16)).hex(' ', 2)}  ...." for row in range(0, 240, 16)
    )
    assert quote(f"{example}\n\n{code_block(dump)}") == example


def test_formatted_quote_is_located_on_its_page() -> None:
    page = "28 values\n• Unit Bits\nnibble 4\nbyte 8"
    assert locate_quote(page, f"2⁸ values\n\n{TABLE}") == (0, len(page))


def test_text_after_a_large_bullet_is_not_a_superscript(tmp_path: Path) -> None:
    page = Canvas(str(tmp_path / "a.pdf"))
    page.setFontSize(30)
    page.drawString(50, 696, "•")
    page.setFontSize(18)
    page.drawString(75, 700, "42")
    page.save()
    assert extract_text(tmp_path / "a.pdf", bytes(32), TextCache(tmp_path / "text")).pages[1].endswith("42")


def test_heading_without_blank_line_is_its_own_paragraph() -> None:
    first, second = "The search halves the range at every step, as shown by", "Knuth in his third volume."
    assert quote(f"The invariant\n{first}\n{second}") == f"The invariant\n\n{first} {second}"
    assert to_markdown("The invariant\nWhy is this correct?") == "The invariant\n\nWhy is this correct?"


def test_numbered_heading_is_not_joined_to_its_paragraph() -> None:
    assert to_markdown("2. Linear search\nThe list is read.") == "2. Linear search\n\nThe list is read."
    assert to_markdown("2. Read the\nwhole list.") == "2. Read the whole list."


def test_sentence_that_starts_at_the_end_of_a_line_is_one_paragraph() -> None:
    (passage,) = chunk_page(1, 1, "Every cell of the body has the same genes. The\nDNA is in the nucleus.")
    assert passage.markdown(*passage.sentences[1]) == "The DNA is in the nucleus."


def test_dashes_start_list_items_except_within_a_sentence() -> None:
    assert to_markdown("• Organelles\n– nucleus\n– ribosome") == "* Organelles\n* nucleus\n* ribosome"
    sentence = "The nucleus, which has a membrane, is the largest organelle\n– at least in animals."
    assert to_markdown(sentence) == sentence.replace("\n", " ")


def test_points_of_a_slide_without_bullets_stay_apart() -> None:
    points = ["Roots have two tasks:", "anchoring", "taking up water and dissolved minerals from the\nsoil"]
    assert to_markdown("\n".join(points)).split("\n\n") == [point.replace("\n", " ") for point in points]


def test_paragraph_is_not_joined_to_the_last_item_of_a_list() -> None:
    assert to_markdown("• Stem\n• Root\nThese are organs.") == "* Stem\n* Root\n\nThese are organs."


@pytest.mark.parametrize("wrapped", ["(n -\n2)", "(n\n- 2)", "(n -\nk)"])
def test_a_wrapped_formula_does_not_start_a_list(wrapped: str) -> None:
    text = f"With one empty side, the cost of all the rounds together is (n - 1) + {wrapped} + ... + 1."
    assert to_markdown(text).replace("\\", "") == text.replace("\n", " ")

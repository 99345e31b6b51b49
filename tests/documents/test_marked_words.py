"""A mark covers the same words of a typed answer on the web page and in an exported PDF."""

from functools import partial

import pypdfium2
import pytest

from lms_desktop.assessment.annotations import Annotation, AnnotationKind, WordRange, number_annotations
from lms_desktop.client.files.annotated_pdf import export_annotated_pdf
from lms_desktop.client.submissions.typed_answers import check_answer
from lms_desktop.documents.preview.content import PlainText
from lms_desktop.documents.preview.decoders import decode_content
from lms_desktop.documents.preview.messages import PreviewError
from lms_desktop.text.prose import as_prose
from lms_desktop.web.direction import with_directions
from lms_desktop.web.screens.files import render_answer
from tests.support.async_tests import async_test

TEXT = "Rain is hevy.\n🌧🌧🌧\tClouds are hevy too.\nتتبخر المياه ثم تمطر"
annotation = partial(Annotation, 1, 1, ("answer.txt",), "Omar")


def mark(words: str, comment: str = "") -> Annotation:
    start = TEXT.rindex(words)
    return annotation(
        AnnotationKind.HIGHLIGHT, text=comment, words=WordRange.of(TEXT, start, start + len(words))
    )


def marked_on_the_web(*marks: Annotation) -> list[str]:
    page = render_answer(TEXT, number_annotations(marks))
    return [str(element.children[0]) for element in page.walk() if element.tag in ("mark", "sup")]


def test_web_page_numbers_comments_in_reading_order() -> None:
    marks = (mark("المياه", "Good"), mark(" hevy ", "Spelling"), mark("Rain"))
    assert marked_on_the_web(*marks) == ["Rain", "hevy", "[1]", "المياه", "[2]"]


def test_marks_may_overlap_and_cross_paragraphs() -> None:
    marks = (mark("hevy too", "A"), mark("too.\nتتبخر", "B"))
    assert marked_on_the_web(*marks) == ["hevy ", "too", "[1]", ".", "تتبخر", "[2]"]


def test_line_comment_covers_its_paragraph() -> None:
    line = annotation(AnnotationKind.LINES, lines=(1, 1), text="Why?")
    assert marked_on_the_web(line) == [TEXT.split("\n")[1], "[1]"]


def test_each_paragraph_has_its_own_direction() -> None:
    page = with_directions(render_answer(TEXT, ()), is_course_rtl=False)
    paragraphs = [element for element in page.walk() if element.tag == "p"]
    assert [paragraph.attrs["dir"] for paragraph in paragraphs] == ["ltr", "ltr", "rtl"]


@async_test
async def test_export_shades_only_the_marked_word() -> None:
    data = TEXT.replace("\n", "\r\n").encode()
    pdf = await export_annotated_pdf("answer.txt", data, [mark("hevy", "Spelling")])
    page = pypdfium2.PdfDocument(pdf)[0]
    text = page.get_textpage()
    highlight = next(page.get_objects([pypdfium2.raw.FPDF_PAGEOBJ_PATH]))
    left, bottom, right, top = highlight.get_bounds()
    assert text.get_text_bounded(left + 1, bottom + 1, right - 1, top - 1) == "hevy"
    words = " ".join(text.get_text_bounded().split())
    assert "are hevy[1] too. [1] Omar: Spelling" in words


def test_paragraph_of_20_000_words_is_accepted_and_keeps_its_offsets() -> None:
    text = "droplets " * 20_000
    check_answer(text)
    content = decode_content("answer.txt", text.encode())
    assert isinstance(content, PlainText)
    assert content.is_prose
    assert content.text.replace("\n", " ") == text


@pytest.mark.parametrize(
    ("name", "unit", "count"),
    [
        ("output.txt", "a", 1),
        ("answer.txt", "a", 30_000),
        ("answer.txt", "\n", 6_000),
        ("answer.txt", "a ", 101_000),
    ],
)
def test_other_text_is_shown_as_lines(name: str, unit: str, count: int) -> None:
    assert as_prose(name, unit * count) is None


@async_test
async def test_answer_with_pasted_control_characters_can_be_read_and_exported() -> None:
    data = b"evapo\x02ration"
    content = decode_content("answer.txt", data)
    assert isinstance(content, PlainText)
    assert content.text == "evapo\ufffdration"
    pdf = await export_annotated_pdf("answer.txt", data, [])
    assert "ration" in pypdfium2.PdfDocument(pdf)[0].get_textpage().get_text_bounded()


@pytest.mark.parametrize(("name", "data"), [("output.txt", b"a\x02"), ("answer.txt", b"\x89PNG\x02")])
def test_other_files_with_control_characters_are_binary(name: str, data: bytes) -> None:
    with pytest.raises(PreviewError):
        decode_content(name, data)

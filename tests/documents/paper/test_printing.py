"""Printing a quiz or a PDF: what is on the rendered pages, and whether the stored layout agrees with it."""

import asyncio
import io
import math
import re
from collections.abc import Sequence
from contextlib import closing, suppress
from itertools import combinations

import numpy as np
import psutil
import pypdfium2
import pytest
import zxingcpp
from pypdf import PdfReader, PdfWriter
from pypdf.annotations import FreeText, Text
from pypdf.generic import ArrayObject, DecodedStreamObject, DictionaryObject, NameObject, RectangleObject
from reportlab.lib.colors import white
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.assessment.items import QuizItem, item_image, option_letter
from lms_desktop.assessment.paper.layout import Box, PageCode, PrintedPage
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizKey, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.documents.paper.printing import (
    CopyToPrint,
    PageSize,
    PrintedTest,
    PrintError,
    PrintOptions,
    SheetsPerPage,
    print_pdf,
    print_quiz,
)
from lms_desktop.documents.paper.scan_file import ScanFile
from lms_desktop.i18n import set_language
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.locales import get_locale
from lms_desktop.wire import decode, encode
from tests.support.async_tests import async_test
from tests.support.paper.paper import Mark, cut_up, print_bubble_test, render_pages, scanner_pdf, write_copies
from tests.support.polling import until
from tests.support.quizzes.quiz_items import ITEMS, sample_quiz

MM = 720 / 25.4
DPI = 240
UNITS_PER_PIXEL = 720 / DPI
COPIES = (CopyToPrint("Amélie Durand", b"a"), CopyToPrint("", b"b"))
SHUFFLED = QuizSettings(shuffle_questions=True)
SVG = item_image(
    b'<svg xmlns="http://www.w3.org/2000/svg" width="90" height="60"><circle cx="30" cy="30" r="25"/></svg>',
    ".svg",
)


def options(*texts: str) -> tuple[WeightedAnswer, ...]:
    """The first is correct."""
    return tuple(WeightedAnswer(text, FULL_CREDIT * (index == 0)) for index, text in enumerate(texts))


def choice(text: str, *texts: str) -> QuizItem:
    return QuizItem(text, SingleChoice(options(*texts or "wxyz")), images=(SVG,))


def quiz_of(*items: QuizItem, settings: QuizSettings | None = None) -> QuizKey:
    bank = dict(enumerate(items))
    return build_quiz(QuizPlan(tuple(map(FixedQuestion, bank)), settings or QuizSettings()), bank, b"secret")


def printed(
    source: QuizKey | bytes, settings: PrintOptions | None = None, copies: Sequence[CopyToPrint] = COPIES
) -> PrintedTest:
    settings = settings or PrintOptions()
    if isinstance(source, bytes):
        return asyncio.run(print_pdf("Science test", settings, copies, source))
    return asyncio.run(print_quiz("Science test", settings, copies, source))


def page_texts(pdf: bytes) -> list[str]:
    with closing(pypdfium2.PdfDocument(pdf)) as document:
        return [" ".join(page.get_textpage().get_text_bounded().split()) for page in document]


def text_in(pdf: bytes, index: int, left: float, top: float, right: float, bottom: float) -> str:
    """Return the text in a rectangle, which is in the layout's units."""
    with closing(pypdfium2.PdfDocument(pdf)) as document:
        page = document[index]
        height = page.get_height()
        text = page.get_textpage().get_text_bounded(
            left / 10, height - bottom / 10, right / 10, height - top / 10
        )
        return str(text).strip()


def all_pages(test: PrintedTest) -> list[PrintedPage]:
    return [page for copy in test.layout.copies for page in copy.pages]


def inks(pdf: bytes) -> list[np.ndarray]:
    return [np.asarray(image) < 128 for image in render_pages(pdf, DPI)]


def within(ink: np.ndarray, box: Box, margin: float = 0) -> np.ndarray:
    left, top, right, bottom = (
        round(length / UNITS_PER_PIXEL)
        for length in (
            box.left - margin,
            box.top - margin,
            box.left + box.width + margin,
            box.top + box.height + margin,
        )
    )
    return ink[top:bottom, left:right]


def assert_rings_match(page: PrintedPage, ink: np.ndarray, spacing: float = 8 * MM) -> None:
    """Around each stored centre there is a ring of the stored radius, and no other ink within 2 mm of it."""
    rows, columns = np.nonzero(ink)
    for group in page.bubbles:
        for x, y in group.centres:
            near = slice(
                *np.searchsorted(rows, [(y - 5 * MM) / UNITS_PER_PIXEL, (y + 5 * MM) / UNITS_PER_PIXEL])
            )
            across = (columns[near] + 0.5) * UNITS_PER_PIXEL - x
            down = (rows[near] + 0.5) * UNITS_PER_PIXEL - y
            distances = np.hypot(across, down)
            is_near = distances < group.radius + 2 * MM
            assert np.abs(distances[is_near] - group.radius).max() < 0.3 * MM, group
            assert len(set(np.degrees(np.arctan2(down, across))[is_near] // 30)) >= 12
            assert group.crop.left + group.radius < x < group.crop.left + group.crop.width - group.radius
            assert group.crop.top + group.radius < y < group.crop.top + group.crop.height - group.radius
    centres = [centre for group in page.bubbles for centre in group.centres]
    assert all(math.dist(*pair) >= spacing for pair in combinations(centres, 2))


def assert_codes_match(test: PrintedTest) -> None:
    codes = [
        PageCode(test.layout.run, number, page)
        for number, copy in enumerate(test.layout.copies, 1)
        for page in range(1, len(copy.pages) + 1)
    ]
    for code, page, ink in zip(codes, all_pages(test), inks(test.copies), strict=True):
        assert ink.shape == pytest.approx(
            (page.height / UNITS_PER_PIXEL, page.width / UNITS_PER_PIXEL), abs=1
        )
        for corner, box in enumerate(page.corners):
            with_quiet_zone = within(ink, box, 4 * box.width / 21)
            (found,) = zxingcpp.read_barcodes(np.where(with_quiet_zone, 0, 255).astype(np.uint8))
            assert (found.text, found.ec_level) == (code.text(corner), "M")
            assert with_quiet_zone.sum() == within(ink, box, 0.2 * MM).sum()
            assert within(ink, box, -0.1 * MM)[0, 0]


@pytest.fixture(scope="module")
def every_type() -> PrintedTest:
    return printed(sample_quiz(settings=SHUFFLED))


def test_rings_and_codes_are_where_the_layout_says(every_type: PrintedTest) -> None:
    assert_codes_match(every_type)
    for page, ink in zip(all_pages(every_type), inks(every_type.copies), strict=True):
        assert_rings_match(page, ink)
    assert decode(type(every_type.layout), encode(every_type.layout), limit=1 << 20) == every_type.layout
    assert not every_type.warnings


def test_each_copy_has_bubbles_or_room_for_every_field_of_its_draw(every_type: PrintedTest) -> None:
    content = sample_quiz(settings=SHUFFLED).content()
    for wanted, copy in zip(COPIES, every_type.layout.copies, strict=True):
        questions = list(enumerate((prompt for prompt in content.draw(wanted.seed) if prompt.fields), 1))
        assert copy.seed == wanted.seed
        assert [
            (group.question, group.item, group.field, group.options, group.is_single)
            for page in copy.pages
            for group in page.bubbles
        ] == [
            (
                number,
                prompt.item,
                index,
                tuple(dict(field.displayed_options)),
                field.kind != "multiple_choice",
            )
            for number, prompt in questions
            for index, field in enumerate(prompt.fields)
            if field.options
        ]
        assert [(area.question, area.item) for page in copy.pages for area in page.written] == [
            (number, prompt.item) for number, prompt in questions if not prompt.fields[0].options
        ]


def test_each_bubble_is_between_its_letter_and_its_option(every_type: PrintedTest) -> None:
    prompts = sample_quiz(settings=SHUFFLED).content().prompts
    checked = 0
    for index, page in enumerate(all_pages(every_type)):
        for group in page.bubbles:
            field = prompts[group.item].fields[group.field]
            for position, (option, (x, y)) in enumerate(zip(group.options, group.centres, strict=True)):
                assert text_in(every_type.copies, index, x - 8 * MM, y - MM, x, y + MM) == option_letter(
                    position
                )
                if not field.label:
                    assert (
                        text_in(every_type.copies, index, x, y - MM, x + 25 * MM, y + MM)
                        == field.options[option]
                    )
                    checked += 1
    assert checked == 20


def test_pages_name_their_student_and_hide_the_key(every_type: PrintedTest) -> None:
    texts = page_texts(every_type.copies)
    count = len(every_type.layout.copies[0].pages)
    for number, text in enumerate(texts[:count], 1):
        assert text.startswith(f"Science test Copy 1 · page {number} of {count} Name: Amélie Durand")
    assert not any("Amélie" in text for text in texts[count:])
    assert all(item.text[:14] in " ".join(texts[count:]) for item in ITEMS.values())
    assert not re.search("SECRET|Lisbon", " ".join(texts))


@async_test
async def test_the_key_has_the_decimal_separator_of_the_course() -> None:
    key = quiz_of(QuizItem("π", Numeric((NumericAnswer("3.142", "0.001"),))))
    test = await print_quiz("Pi", PrintOptions(), COPIES[:1], key, locale=get_locale("es_ES"))
    assert "3,142 ± 0,001" in page_texts(test.answer_key)[0]


def test_marking_the_keys_letters_earns_full_marks(every_type: PrintedTest) -> None:
    key = sample_quiz(settings=SHUFFLED)
    sections = re.split(r"Copy \d", " ".join(page_texts(every_type.answer_key)))[1:]
    for section, copy in zip(sections, every_type.layout.copies, strict=True):
        letters = dict(re.findall(r"([\d.]+)\) ([A-Z](?: \+ [A-Z])*)\b", section))
        for group in (group for page in copy.pages for group in page.bubbles):
            marked = letters.get(f"{group.question}.{group.field + 1}") or letters[str(group.question)]
            value = ",".join(str(group.options[ord(letter) - ord("A")]) for letter in marked.split(" + "))
            result = key.items[group.item].body.evaluate(Response(group.item, ("",) * group.field + (value,)))
            assert (result.parts[group.field] if result.parts else result.fraction) == 1
        assert "1.5 ± 0.05 m" in section


def test_the_reader_reads_what_was_marked(every_type: PrintedTest) -> None:
    written = write_copies(every_type.copies, every_type.layout, 1, habit=Mark.FILLED)
    with closing(ScanFile(scanner_pdf([page.image for page in written]), "scan.pdf")) as scan:
        assert scan.open() == len(written)
        for index, page in enumerate(written):
            reading = scan.read_page(index, [every_type.layout])[0].reading
            assert reading.code == page.code
            assert tuple(bubbles.marked for bubbles in reading.bubbles) == page.intended


@pytest.mark.parametrize("answer_sheet", [False, True])
def test_awkward_questions_keep_their_rings_clear_and_their_text_on_the_page(answer_sheet: bool) -> None:
    pairs = tuple(
        MatchingPair(f"A long prompt, jiggly {index} " * 6, f"answer {index}") for index in range(2)
    )
    key = quiz_of(
        QuizItem("ما هي عاصمة المغرب؟", MultipleChoice(options("الرباط", "فاس", "الدار البيضاء"))),
        choice("भारत की राजधानी क्या है?", "नई दिल्ली", "मुंबई"),
        choice("Solve $$\\int_0^1 \\frac{x}{y}$$", "$\\frac{12}{5}$", f"![A disc]({SVG.name})", "long " * 60),
        QuizItem("Match.", Matching(pairs, tuple("abcdefghijkl"))),
        choice("Choose.", *(f"Option {index} " + "lorem ipsum " * 6 for index in range(100))),
        QuizItem(" ".join(f"word{index}" for index in range(1_500)), Essay()),
    )
    test = printed(key, PrintOptions("Letter", answer_sheet=answer_sheet), [CopyToPrint("अनन्या محمد")])
    assert not test.warnings
    assert_codes_match(test)
    for page, ink in zip(all_pages(test), inks(test.copies), strict=True):
        assert_rings_match(page, ink)
    assert [len(group.options) for page in all_pages(test) for group in page.bubbles] == [
        3,
        2,
        3,
        14,
        14,
        100,
    ]
    text = " ".join(page_texts(test.questions or test.copies))
    assert "Question 5 (continued)" in text
    assert ("For question 1, mark all" if answer_sheet else "Mark all that apply") in page_texts(test.copies)[
        0
    ]
    assert set(re.findall(r"word(\d+)", text)) >= set(map(str, range(1_500)))


def test_a_question_that_fits_on_a_page_is_not_divided() -> None:
    test = printed(quiz_of(*(QuizItem(f"Essay {index}", Essay()) for index in range(3))), copies=COPIES[:1])
    assert [[area.question for area in page.written] for page in all_pages(test)] == [[1, 2], [3]]


@pytest.mark.parametrize("answer_sheet", [False, True])
@async_test
async def test_the_instructions_come_before_the_first_question(answer_sheet: bool) -> None:
    settings = PrintOptions(answer_sheet=answer_sheet)
    key = quiz_of(choice("One?"))
    test = await print_quiz("Test", settings, COPIES, key, instructions="**No** calculators.")
    for text in page_texts(test.questions if answer_sheet else test.copies):
        assert text.index("No calculators.") < text.index("One?")


def test_a_written_area_includes_the_gaps_in_its_question(every_type: PrintedTest) -> None:
    prompts = sample_quiz(settings=SHUFFLED).content().prompts
    index, crop = next(
        (index, area.crop)
        for index, page in enumerate(all_pages(every_type))
        for area in page.written
        if prompts[area.item].kind == "blanks"
    )
    inside = crop.left, crop.top + 3 * MM, crop.left + crop.width, crop.top + crop.height
    assert re.search(r"__\s*\d+\.1\s*__", text_in(every_type.copies, index, *inside))


def test_duplex_pads_each_copy_with_a_coded_page() -> None:
    test = printed(quiz_of(choice("One?")), PrintOptions(duplex=True))
    assert_codes_match(test)
    assert ["Extra room" in text for text in page_texts(test.copies)] == [False, True, False, True]


def test_answer_sheets_share_one_draw_and_fit_on_one_page() -> None:
    key = quiz_of(*(choice(f"Question {index}?") for index in range(75)), settings=SHUFFLED)
    test = printed(key, PrintOptions("Letter", answer_sheet=True))
    first, second = test.layout.copies
    assert first == second
    (page,) = first.pages
    draw = key.content().draw(first.seed)
    assert [group.item for group in page.bubbles] == [prompt.item for prompt in draw]
    assert_rings_match(page, inks(test.copies)[0])
    questions = " ".join(page_texts(test.questions))
    assert re.findall(r"Question \d+\?", questions) == [prompt.text for prompt in draw]
    assert "Amélie" not in questions
    assert not zxingcpp.read_barcodes(next(render_pages(test.questions)))
    assert re.findall(r"All copies|Copy \d", page_texts(test.answer_key)[0]) == ["All copies"]


def test_what_cannot_be_printed_is_reported_once_in_the_users_language() -> None:
    broken = item_image(b"\x89PNG damaged", ".png")
    key = quiz_of(
        QuizItem(f"Leaf ![a leaf]({broken.name})", Essay(), images=(broken,)),
        choice("Formula", "$\\left( x$", "y"),
        choice("Text $\\text{ع}$"),
    )
    set_language("fr")
    try:
        test = printed(key, copies=[*COPIES, CopyToPrint("Ada \U0010fffd")])
    finally:
        set_language("en")
    assert [warning.replace("\xa0", " ") for warning in test.warnings] == [
        "« Leaf a leaf » : Une image ou un enregistrement ne peut pas être imprimé.",
        "« Formula » : Une formule ne peut pas être dessinée : son code source a été imprimé.",
        "« Ada \U0010fffd » : Aucune police ne contient ces caractères : \U0010fffd",
    ]
    assert "[a leaf]" in page_texts(test.copies)[0]


def test_copies_share_pictures_formulas_and_fonts() -> None:
    key = quiz_of(choice(f"What is $x^2$? ![A disc]({SVG.name})"))
    pdf = printed(key, copies=[CopyToPrint(seed=bytes([index])) for index in range(5)]).copies
    assert pdf.count(b"/Subtype /Image") == 3  # with the example of a cancelled bubble
    assert pdf.count(b"/BitsPerComponent 1") == 2
    assert pdf.count(b"/FontFile2") <= 3
    assert all(len(page.images) == 3 for page in PdfReader(io.BytesIO(pdf)).pages)


@pytest.mark.slow
def test_200_copies_of_40_questions_stay_within_the_limits() -> None:
    items = [choice(f"What is $x^{{{index}}}$? ![A disc]({SVG.name})") for index in range(29)]
    copies = [CopyToPrint(f"Student {index}", bytes([index])) for index in range(200)]
    test = printed(quiz_of(*items, *ITEMS.values(), settings=SHUFFLED), copies=copies)
    assert len(test.layout.copies) == 200
    assert len(test.copies) < 20_000 * len(all_pages(test))


@async_test
async def test_progress_is_reported_and_cancelling_ends_the_subprocess() -> None:
    steps: list[tuple[int, int]] = []
    started: set[psutil.Process] = set()

    def progress(done: int, total: int) -> None:
        steps.append((done, total))
        started.update(set(psutil.Process().children()) - before)
        if done == 2:
            task.cancel()

    await print_quiz("Warm", PrintOptions(), COPIES, quiz_of(choice("One?")))  # starts the fork server
    before = set(psutil.Process().children())
    task = asyncio.create_task(print_quiz("Test", PrintOptions(), COPIES * 50, sample_quiz(), progress))
    with suppress(asyncio.CancelledError):
        await task
    assert steps == [(1, 101), (2, 101)]
    assert started
    until(lambda: not any(process.is_running() for process in started), "the subprocess to end")


def own_pdf(pages: int = 1) -> PdfWriter:
    """Each page is 400 by 600 points, with a black square in its bottom left corner."""
    file = io.BytesIO()
    canvas = Canvas(file, pagesize=(400, 600))
    for number in range(pages):
        canvas.rect(0, 0, 100, 100, stroke=0, fill=1)
        canvas.drawString(150, 300, f"Exercise {number + 1}")
        canvas.showPage()
    canvas.save()
    return PdfWriter(clone_from=file)


def saved(document: PdfWriter) -> bytes:
    file = io.BytesIO()
    document.write(file)
    return file.getvalue()


def body_ink(test: PrintedTest, index: int) -> np.ndarray:
    page = all_pages(test)[index]
    return within(inks(test.copies)[index], Box(0, round(28 * MM), page.width, page.height - round(56 * MM)))


def test_own_pages_are_fitted_between_the_codes_whatever_their_rotation_and_crop() -> None:
    document = own_pdf(3)
    document.pages[1].rotate(90)
    document.pages[2].cropbox = RectangleObject((50, 50, 150, 150))
    test = printed(saved(document), PrintOptions(duplex=True))
    assert_codes_match(test)
    assert [page.width > page.height for page in all_pages(test)] == [False, True, False, False] * 2
    assert ["Exercise 2" in text for text in page_texts(test.copies)] == [False, True, False, False] * 2
    assert test.copies.count(b"/Subtype/Form") == 3
    assert (test.answer_key, test.layout.copies[0].seed) == (b"", b"")

    def square(index: int) -> tuple[float, float, float]:
        """Return its left, top and side in millimetres."""
        ink = body_ink(test, index)
        rows = np.nonzero(ink.sum(axis=1) > 30 * MM / UNITS_PER_PIXEL)[0]
        left = np.nonzero(ink[rows[5]])[0][0]
        return left * 25.4 / DPI, rows[0] * 25.4 / DPI + 28, len(rows) * 25.4 / DPI

    assert square(4) == pytest.approx((25.3, 228.2, 39.8), abs=0.4)  # bottom left
    assert square(5) == pytest.approx((34.6, 29, 38), abs=0.4)  # turned to the top left
    assert square(6) == pytest.approx((13, 121, 92), abs=0.4)  # a quarter of the crop box


def test_form_values_and_annotations_are_printed_but_sticky_notes_take_no_room() -> None:
    def form(value: str) -> bytes:
        file = io.BytesIO()
        canvas = Canvas(file, pagesize=(400, 600))
        canvas.acroForm.textfield(name="date", value=value, x=50, y=500, borderWidth=0, fillColor=white)
        canvas.showPage()
        canvas.save()
        return file.getvalue()

    assert not body_ink(printed(form(""), copies=COPIES[:1]), 0).any()
    assert body_ink(printed(form("Monday"), copies=COPIES[:1]), 0).any()
    document = own_pdf(2)
    document.add_annotation(1, FreeText(text="Skip part b", rect=(50, 400, 250, 450)))
    document.add_annotation(1, Text(text="The answer is 12", rect=(300, 20, 320, 40)))
    test = printed(saved(document), copies=COPIES[:1])
    plain, annotated = body_ink(test, 0), body_ink(test, 1)
    third = len(plain) // 3
    assert not plain[:third].any()
    assert annotated[:third].any()
    assert (plain[third:] != annotated[third:]).mean() < 0.005


def test_a_hidden_layer_stays_hidden() -> None:
    document = PdfWriter()
    page = document.add_blank_page(400, 600)
    layer = document._add_object(DictionaryObject({NameObject("/Type"): NameObject("/OCG")}))
    content = DecodedStreamObject()
    content.set_data(b"/OC /Answers BDC 0 0 400 600 re f EMC")
    page[NameObject("/Contents")] = document._add_object(content)
    properties = DictionaryObject({NameObject("/Answers"): layer})
    page[NameObject("/Resources")] = DictionaryObject({NameObject("/Properties"): properties})
    hidden = DictionaryObject({NameObject("/OFF"): ArrayObject([layer])})
    layers = DictionaryObject({NameObject("/OCGs"): ArrayObject([layer]), NameObject("/D"): hidden})
    document.root_object[NameObject("/OCProperties")] = layers
    assert not body_ink(printed(saved(document), copies=COPIES[:1]), 0).any()


def encrypted(password: str) -> bytes:
    document = own_pdf()
    document.encrypt(password, "owner", algorithm="AES-128")
    return saved(document)


def test_a_pdf_that_only_restricts_editing_is_printed() -> None:
    assert "Exercise 1" in page_texts(printed(encrypted("")).copies)[0]


def test_unprintable_runs_get_a_clear_error() -> None:
    for source, copies, message in (
        (b"", COPIES, "damaged"),
        (b"%PDF-1.7 nothing startxref %%EOF", COPIES, "damaged"),
        (saved(own_pdf(3))[:-100], COPIES, "damaged"),
        (encrypted("secret"), COPIES, "password-protected"),
        (saved(own_pdf(1_000)), COPIES, "has 1,000 pages, and the limit is 99"),
        (saved(own_pdf(10)), COPIES * 300, "more than 5,000 pages"),
        (saved(own_pdf()), (), "between 1 and 999 copies"),
    ):
        with pytest.raises(PrintError, match=message):
            printed(source, copies=copies)


@pytest.mark.parametrize("answer_sheet", [False, True])
@async_test
async def test_an_arabic_course_is_printed_from_right_to_left(answer_sheet: bool) -> None:
    key = quiz_of(choice("DNA هو الحمض النووي في", "النواة", "الغشاء"))
    settings = PrintOptions(answer_sheet=answer_sheet)
    test = await print_quiz("Science", settings, COPIES[:1], key, locale=get_locale("ar_EG"))
    (page,) = all_pages(test)
    (group,) = page.bubbles
    first, second = (x for x, _y in group.centres)
    assert first > second > page.width / 2
    assert "Durand" in text_in(test.copies, 0, page.width / 2, 0, page.width, 28 * MM)
    assert not test.warnings


@pytest.mark.parametrize("answer_sheet", [False, True])
@async_test
async def test_the_reader_reads_a_right_to_left_page(answer_sheet: bool) -> None:
    key = quiz_of(*(choice(f"السؤال {number}", "النواة", "الغشاء", "الجدار") for number in range(6)))
    settings = PrintOptions(answer_sheet=answer_sheet)
    test = await print_quiz("العلوم", settings, COPIES[:1], key, locale=get_locale("ar_EG"))
    (page,) = write_copies(test.copies, test.layout, 1, habit=Mark.FILLED)
    with closing(ScanFile(scanner_pdf([page.image]), "scan.pdf")) as scan:
        scan.open()
        reading = scan.read_page(0, [test.layout])[0].reading
    assert reading.code == page.code
    assert tuple(bubbles.marked for bubbles in reading.bubbles) == page.intended


@async_test
async def test_labels_are_in_the_courses_language_and_problems_in_the_users() -> None:
    french = get_locale("fr_FR")
    key = quiz_of(choice("Lequel ? ![](absent.png)"))
    test = await print_quiz("Sciences", PrintOptions(), COPIES, key, locale=french)
    assert "Nom :" in page_texts(test.copies)[0]
    assert "cannot be printed" in test.warnings[0]
    with pytest.raises(PrintError, match="damaged"):
        await print_pdf("Sciences", PrintOptions(), COPIES, b"", locale=french)


@pytest.mark.parametrize(("size", "locale"), [("A4", "en_KE"), ("Letter", "ar_EG")])
@async_test
async def test_twenty_answers_of_forty_students_fit_on_ten_sides(size: PageSize, locale: str) -> None:
    key = quiz_of(*(choice(f"Question {index}?", *"vwxyz") for index in range(20)))
    settings = PrintOptions(size, duplex=True, answer_sheet=True, sheets_per_page=4, question_papers=0)
    copies = [CopyToPrint("Maria da Conceição " * 5 + "Zulu")] * 40
    test = await print_quiz("Science", settings, copies, key, locale=get_locale(locale))
    assert [text.count("Zulu") for text in page_texts(test.copies)] == [4] * 10
    assert test.paper_count == 10
    image = next(render_pages(test.copies, DPI))
    ink = np.asarray(image) < 200
    margin = DPI // 4
    assert ink[margin:-margin, margin:-margin].sum() == ink.sum()
    assert_rings_match(all_pages(test)[3], np.asarray(cut_up(image, 4)[3]) < 128, spacing=7 * MM)


@pytest.mark.parametrize(("questions", "allowed", "used"), [(5, 2, 2), (40, 4, 2), (60, 4, 1)])
def test_answer_sheets_grow_until_the_answers_fit(questions: int, allowed: SheetsPerPage, used: int) -> None:
    key = quiz_of(*(choice(f"Question {index}?") for index in range(questions)))
    test = printed(key, PrintOptions(answer_sheet=True, sheets_per_page=allowed))
    assert test.sheets_per_page == used
    assert [len(page.bubbles) for page in all_pages(test)] == [questions] * 2
    assert {group.is_unlettered for group in all_pages(test)[0].bubbles} == {used > 1}


def test_each_question_paper_starts_on_a_new_sheet() -> None:
    settings = PrintOptions(duplex=True, answer_sheet=True, sheets_per_page=4, question_papers=3)
    test = printed(quiz_of(choice("Which?")), settings)
    assert ["Which?" in text for text in page_texts(test.questions)] == [True, False, True, False, True]
    assert test.paper_count == 4
    assert test.has_shuffled_options


def test_options_that_the_importer_lettered_get_one_letter() -> None:
    (question,) = read_questions(b"Which conducts? {~Copper ~Iron =Both A and B}")
    assert question.item is not None
    test = printed(quiz_of(question.item))
    assert "A Copper B Iron C Both A and B" in page_texts(test.copies)[0]
    assert not test.has_shuffled_options


def test_a_page_with_bubbles_shows_how_to_cancel_one():
    (page,) = PdfReader(io.BytesIO(print_bubble_test(3).copies)).pages
    assert "draw a large cross" in " ".join(page.extract_text().split())
    (picture,) = page.images
    assert picture.image.convert("L").getpixel((15, 15)) == 0, "the cross reaches the corner"

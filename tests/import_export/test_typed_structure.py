"""What is decided once for a whole typed test: its question numbers, lettered lines, gaps and marks."""

from pathlib import Path

import pytest
from PIL import Image

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.quizzes.bank.typed_tests import open_typed_test
from lms_desktop.import_export.questions.reader import read_questions, read_typed_file
from lms_desktop.import_export.questions.typed.items import TypedPart, read_typed_test
from lms_desktop.import_export.questions.typed.sources import TypedSource
from tests.support.async_tests import async_test
from tests.support.files.typed_tests import LOST_OBJECT, WRITTEN_PAPER, list_item, word_file, word_run

LINE = "…" * 30
BOLD = '<m:sty m:val="bi"/>'  # what Word writes when the teacher selects a formula and presses Ctrl+B
CHOICE = "Which?\nA. Red\nB. Tan\nC. Blue\n"
NUMBERED = "Which?\n1. Red\n2. Tan\n3. Blue\n"


def questions(text: str) -> list[TypedPart]:
    return [part for part in read_typed_test(text) if part.settings.is_question]


def word_questions(*paragraphs: str) -> list[TypedPart]:
    source = read_typed_file(word_file(*paragraphs))
    assert source is not None
    return questions(source.text)


def formula(*runs: tuple[str, str]) -> str:
    content = "".join(f"<m:r><m:rPr>{style}</m:rPr><m:t>{text}</m:t></m:r>" for text, style in runs)
    return f"<m:oMath>{content}</m:oMath>"


def formula_question(*options: str) -> TypedPart:
    items = [list_item(1, option) for option in options]
    (part,) = word_questions(list_item(0, word_run("Which?")), *items)
    return part


def numbered(text: str, *numbers: int) -> str:
    return "".join(f"{number}. {text}" for number in numbers)


OPTION_COUNTS = {
    "bracketed numbers": (
        "46. How many?\n(1) 2\t\t(2) 3\n(3) 4\t\t(4) 5\n47. Which?\n(1) Argon (2) Neon (3) Tin (4) Iron\n"
        "48. Which?\n(1) Iron\t(3) Neon\n(2) Tin\t(4) Argon\n",
        [4, 4, 4],
    ),
    "statements on one line": (
        f"7. {CHOICE}8. Which are true?\n1.seeds,  2.spores,  3.roots\nA) 1, 2  B) 2, 3\n9. {CHOICE}",
        [3, 2, 3],
    ),
    "statements that lead to the next number": (
        f"1. {CHOICE}2. Which?\n1. Ice floats\n2. Tin melts\nA. 1\nB. 2\n3. {CHOICE}",
        [3, 2, 3],
    ),
    "lettered statements in the last question": (
        "1. Which?\n(1) Red\n(2) Tan\n2. Which?\nA. Ice floats\nB. Tin melts\nC. Salt burns\n"
        "(1) A only\n(2) B only",
        [2, 2],
    ),
    "options in the questions' style": (numbered(NUMBERED, 1, 2, 3, 4, 5), [3] * 5),
    "an option that refers to others": ("1. Which?\n(1) Both (2) and (3)\n(2) Red\n(3) Tan", [3]),
    "a note below numbered options": ("1. Which?\n1) Red\n2) Tan\n\nSee page 4.\n2. Why?", [2, 0]),
    "numbered code": ("1. Given:\n1) x = 1\n2) print(x)\nWhat is shown?\n2. Why?", [0, 0]),
    "a list in an explanation": (f"1. {CHOICE}Explanation:\n1. Red is warm.\n2. Tan is not.", [3]),
    "skipped and repeated numbers": (numbered(CHOICE, 1, 2, 2, 7, 4), [3] * 5),
    "a missing question after numbered options": ("1. Which?\n1) Red\n2) Tan\n3. Why?", [2, 0]),
    "choices after essays": (f"1) Why?\n2) How?\n3) When?\n{numbered(CHOICE, 1, 2)}", [0, 0, 0, 3, 3]),
    "sections": (numbered(CHOICE, 1, 2, 1, 2, 3), [3] * 5),
    "written sections": (numbered("Discuss.\n", 1, 2, 3, 1, 2, 3, 1, 2, 3), [0] * 9),
    "a written section in another style": (f"1. {CHOICE}Discuss these\n1) Tides\n2) Winds", [3, 0, 0]),
    "a section before the numbers resume": (
        f"1. {CHOICE}Section B\n1. Tides\n2. Winds\n2. {CHOICE}",
        [3, 0, 0, 3],
    ),
    "a sentence that starts with a number": (
        f"1. Read this.\n2 boys share a cake. {CHOICE}2. {CHOICE}",
        [3, 3],
    ),
    "numbers without punctuation": (f"1 Pick a colour. {CHOICE}2 Pick another one. {CHOICE}", [3, 3]),
    "dashes in columns": ("1. Which?\nA - Red\t\tB - Tan\nC - a - b\t\tD - Blue", [4]),
    "Arabic letters in alphabetical order": (
        "1- ما عاصمة مصر؟\nأ- تونس\nب- عمان\nت- القاهرة\nث- الرباط",
        [4],
    ),
}


@pytest.mark.parametrize("layout", OPTION_COUNTS)
def test_each_number_starts_a_question_or_belongs_to_one(layout: str) -> None:
    text, counts = OPTION_COUNTS[layout]
    parts = questions(text)
    assert [len(part.options) for part in parts] == counts
    assert all(part.title[0].isdecimal() for part in parts)


def test_statements_stay_with_their_question_and_its_key() -> None:
    _first, second = questions(f"7. {CHOICE}8. Which are true?\n1.seeds, 2.spores\nA) 1  B) 2\nAnswer: B")
    assert "2.spores" in second.text
    assert second.settings.key == {1}


@pytest.mark.parametrize(
    "text",
    [WRITTEN_PAPER, f"1. Name two metals.\na) {LINE}\nb) {LINE}\n2. Name two gases.\na) {LINE}\nb) {LINE}"],
)
def test_a_written_paper_needs_no_keys(text: str) -> None:
    assert [part.settings.kind for part in questions(text)] == ["essay", "essay"]


def test_the_suggestion_applies_to_every_question_without_a_key() -> None:
    written = questions(f"{WRITTEN_PAPER}3. Define\na) mass\nb) weight\n4. {CHOICE}Answer: B")
    assert [part.settings.kind for part in written] == ["essay", "essay", "essay", "single_choice"]
    choices = questions(f"1. {CHOICE}2. {CHOICE}3. Which is polite?\nA. What?\nB. Pardon me?")
    assert {part.settings.kind for part in choices} == {"single_choice"}


def test_the_last_part_keeps_the_lines_below_it() -> None:
    (part,) = read_typed_test(
        "1. Ice melts.\n(a) Why? (1 mark)\n(b) Name these. (2 marks)\n\n(i) H2O\n(ii) CO2"
    )
    assert "(ii) CO2" in part.question_text(part.settings)


def test_the_gaps_of_a_passage_are_added_with_it() -> None:
    gaps = "Question 1.\nA. who\nB. which\nAnswer: B\nQuestion 2.\nA. closed\nB. closes\nAnswer: A"
    passage = "The museum, (1) _____ opened in May, is (2) _____ on Mondays."
    results = list(read_questions(f"{passage}\n\n{gaps}".encode()))
    texts = [result.item.text for result in results if result.item]
    assert texts[0].startswith("The museum")
    assert texts[1:] == ["Gap 1", "Gap 2"]
    assert not any(result.item for result in read_questions(f"Year 1 English\n\n{gaps}".encode()))


@pytest.mark.parametrize(
    "content",
    [
        list_item(1, LOST_OBJECT) * 2,
        list_item(0, "<m:oMath><m:unknown/></m:oMath>", list_id=0),
        f"<w:tbl><w:tr><w:tc><w:p>{LOST_OBJECT}</w:p></w:tc><w:tc><w:p>{LOST_OBJECT}</w:p></w:tc></w:tr></w:tbl>",
    ],
    ids=["options", "formula", "table"],
)
def test_a_question_with_a_placeholder_cannot_be_added(content: str) -> None:
    (part,) = word_questions(list_item(0, word_run("Which is larger?")), content)
    converted = part.convert(part.settings)
    assert converted.item is None
    assert converted.notes == ("A picture or formula could not be read.",)


@pytest.mark.parametrize("url", ["file:///gone.png", "https://example.org/leaf.png"])
def test_a_pasted_picture_that_is_missing_is_a_placeholder(url: str) -> None:
    source = TypedSource()
    source.read_html(f'<p>1. Name this. <img src="{url}" alt="A leaf"></p>', lambda _url: None)
    assert questions(source.text)[0].has_placeholder


def test_typed_words_are_no_placeholder() -> None:
    (part,) = word_questions(list_item(0, word_run("What does [Image] mean in a wiki?")))
    assert part.convert(part.settings).item is not None
    assert part.notes == ()


def test_bold_type_in_a_formula_is_removed() -> None:
    part = formula_question(formula(("2x", BOLD)), formula(("2x", "")))
    assert part.options[0] == part.options[1]
    assert "Emphasis was removed" in part.notes[-1]


def test_vectors_stay_bold_but_do_not_hide_a_mark() -> None:
    plain = [formula(("m", ""), ("a", BOLD)), formula(("2m", ""), ("v", BOLD))]
    marked = formula_question(formula(("ma", BOLD)), plain[1])
    unmarked = formula_question(*plain)
    assert marked.options == unmarked.options
    assert all("bold" in option for option in unmarked.options)


@pytest.mark.parametrize("mark", [r"\mathbf", r"\boxed", r"\textcolor{red}"])
def test_emphasis_in_tex_is_removed(mark: str) -> None:
    (part,) = questions(f"1. Which?\na) ${mark}{{2x}}$\nb) $3x$")
    assert part.options == ("${2x}$", "$3x$")


def test_a_numbered_explanation_is_not_taken_for_the_options() -> None:
    parts = questions(f"1) {CHOICE}2) {CHOICE}1. Red is warm.\n2. Tan is not.\n3) {CHOICE}")
    assert [part.options for part in parts] == [("Red", "Tan", "Blue")] * 3


def test_a_picture_above_unlabelled_lines_is_no_option() -> None:
    question = "What is shown?\n![](0123456789abcdef.png)\nA root\n**A leaf**\n"
    assert not any(part.settings.key for part in questions(numbered(question, 1, 2)))


@async_test
async def test_a_pdf_is_refused_with_advice_that_also_fits_a_scan(tmp_path: Path) -> None:
    path = tmp_path / "scan.pdf"
    Image.new("L", (60, 80), "white").save(path)
    with pytest.raises(InvalidInputError, match="PDF") as refusal:
        await open_typed_test(path)
    assert "A scan has no text" in refusal.value.hint


PLAIN = "Which?\nRed\n**Tan**\nBlue\n"
COLOUR_NAMES = ("Red", "Tan", "Blue")


def table(*rows: tuple[str, ...]) -> str:
    html = "".join("<tr>" + "".join(f"<td>{cell}</td>" for cell in cells) + "</tr>" for cells in rows)
    return f"<table>{html}</table>\n"


UNLABELLED = {
    "a paragraph": "Read this.\nPick a colour.\n\nRed\n**Tan**\nBlue\n",
    "below what is asked": "Read this.\nWhich is it?\nRed\n**Tan**\nBlue\n",
    "below code": "Pick the output.\n```\nprint(colour)\n```\nRed\n**Tan**\nBlue\n",
    "below a picture": "Name this.\n![](0123456789abcdef.png)\nRed\n**Tan**\nBlue\n",
    "double spacing": "Pick one.\n\nRed\n\n**Tan**\n\nBlue\n",
    "boxes on the right": "Pick one.\n" + table(("Red", ""), ("<b>Tan</b>", ""), ("Blue", "")),
    "boxes on the left": "Pick one.\n" + table(("", "Red"), ("", "<b>Tan</b>"), ("", "Blue")),
}


@pytest.mark.parametrize("layout", UNLABELLED)
def test_options_without_labels_are_the_last_block_of_each_question(layout: str) -> None:
    parts = questions(numbered(UNLABELLED[layout], 1, 2))
    assert [(part.options, part.settings.key) for part in parts] == [(COLOUR_NAMES, frozenset({1}))] * 2
    assert not any("Red" in part.text for part in parts)


@pytest.mark.parametrize("question", [PLAIN, UNLABELLED["boxes on the right"]], ids=["lines", "table"])
def test_a_test_needs_neither_numbers_nor_letters(question: str) -> None:
    title, *parts = read_typed_test(f"Year 1 Art\n{question * 2}")
    assert title.settings.kind == "unused"
    assert [(part.options, part.settings.key) for part in parts] == [(COLOUR_NAMES, frozenset({1}))] * 2
    assert parts[0].title == question.splitlines()[0]


def test_the_heading_of_a_table_of_options_stays_in_the_question() -> None:
    question = "Pick one.\n" + table(("Colour", "Tick"), ("Red", ""), ("Tan", ""), ("Blue", ""))
    part = questions(numbered(question, 1, 2))[0]
    assert part.options == COLOUR_NAMES
    assert part.text.replace("\\", "").split() == ["Pick", "one.", "Colour", "Tick"]


@pytest.mark.parametrize(
    "odd",
    [
        "Is it red?\n**Yes**\nNo\n",
        f"{PLAIN}Well done\n",
        "Which?\nRed\nTan\nBlue\nWell done\nAnswer: Tan\n",
        "Which?\n**Red**\n\nTan\nBlue\n",
    ],
)
def test_an_unusual_number_of_unlabelled_options_gives_no_key(odd: str) -> None:
    *usual, last = questions(f"{numbered(PLAIN, 1, 2)}3. {odd}")
    assert all(part.settings.key == {1} for part in usual)
    assert last.settings.needs_key
    assert last.origin == "Some options may not have been recognised"
    assert "**" not in last.text


@pytest.mark.parametrize(
    "text",
    [
        numbered("Explain this.\n" + table(("Red", "1"), ("Tan", "2"), ("Blue", "3")), 1, 2),
        numbered("Complete this.\n" + table(("Red", "", ""), ("Tan", "", ""), ("Blue", "", "")), 1, 2),
        numbered("Fill this in.\n" + table(("Red", ""), ("", "2"), ("Blue", "")), 1, 2),
        numbered("What is shown?\nint x = 1;\nx++;\nprint(x);\n", 1, 2),
        numbered("Discuss.\nGive examples.\nWrite a page.\n", 1, 2),
        numbered("Why?\n", 1, 2, 3) + numbered(PLAIN, 4, 5),
        numbered("Fill this in.\n" + table(("Red", ""), ("Tan", "2"), ("Blue", "")), 1, 2),
        numbered("Go on.\n" + table(("Red", ""), ("", ""), ("", "")), 1, 2),
    ],
    ids=["data", "grid", "gaps", "code", "instructions", "minority", "an example", "empty rows"],
)
def test_other_blocks_are_not_options(text: str) -> None:
    assert {(part.settings.kind, part.options) for part in questions(text)} == {("essay", ())}


@pytest.mark.parametrize("lines", ["Explain.\n", "A line\n" * 7, "```\nx\n```\n![](0123456789abcdef.png)\n"])
def test_a_written_question_may_follow_unlabelled_options(lines: str) -> None:
    assert questions(f"{numbered(PLAIN, 1, 2)}3. Why?\n{lines}")[-1].settings.kind == "essay"


def test_pictures_below_code_can_be_options() -> None:
    question = "Pick the output.\n```\ndraw()\n```\n" + "![](0123456789abcdef.png)\n" * 3
    assert [len(part.options) for part in questions(numbered(question, 1, 2))] == [3, 3]


def test_a_text_that_asks_something_is_not_a_test() -> None:
    assert questions("Why read?\nIt is fun.\nWho reads?\nWe all do.") == []


def test_a_test_with_labels_has_no_questions_without_any() -> None:
    parts = questions(f"{PLAIN * 2}1. {CHOICE}")
    assert [part.title for part in parts] == ["1. Which?"]


def test_a_caption_is_not_reported_as_a_missing_word() -> None:
    (part,) = questions("Question: Which?\nOptions:\nA. Red\nB. Tan")
    assert not any("missing" in note for note in part.notes)


@pytest.mark.parametrize("number", ["", "1. "])
def test_a_question_that_may_hold_an_earlier_one_gets_no_key_from_a_mark(number: str) -> None:
    (part,) = questions(f"{number}Is it red?\n**Yes**\nNo\nPick a metal.\nA. Tin\n**B. Iron**")
    assert part.settings.needs_key
    assert "**" not in part.text


@pytest.mark.parametrize(
    "text",
    [
        "Which?\nII. Ice\nIII. Tin\nIV. Salt",
        "Which?\n1. Ice\n2. Tin\n3. Salt",
        "Which?\nint main()\n{\nrun();\n}",
        "Which?\n```\nrun()\n```\nLook.\nThink.",
        "Which?\nLook.\nThink.",
        "Read this.\nIce floats.\nTin melts.\nWhich?",
    ],
)
def test_statements_and_code_in_a_question_keep_its_key(text: str) -> None:
    (part,) = questions(f"7. {text}\nA. One\nB. Two\nAnswer: B")
    assert part.settings.key == {1}


def test_a_written_question_with_several_lines_has_no_doubtful_options() -> None:
    (part,) = questions("1. Why?\nLook.\nThink.\nWrite.")
    assert part.origin == ""


@pytest.mark.parametrize(
    "program",
    [
        "n = 0\nfor x in [4, 5]:\n    n = n + x\nprint(n)",
        "a = 4\nb = 5\n# Add them.\nprint(a + b)",
        "if True:\n    print(9)\nelse:\n    print(5)\nChoose one.",
        "n ← 4\nn ← n + 5\nOUTPUT n",
    ],
)
def test_a_question_about_a_program_keeps_its_key(program):
    (part,) = questions(f"1. What does this print?\n{program}\nA. 5\nB. 9\nC. 2\nAnswer: B")
    assert part.settings.key == {1}


def test_equations_above_another_question_may_be_options():
    (part,) = questions("1. What is x?\nx = 2\nx = 3\nSolve y = 2x\nA. 4\nB. 6\nAnswer: B")
    assert "Check that the text does not include another question." in part.notes


@pytest.mark.parametrize("key", ["B. Two\nAnswer: B", "**B. Two**\nAnswer: B", "B. Two\n\nAnswers\n1. B"])
@pytest.mark.parametrize("code", ["SELECT name\nFROM pupils\nWHERE age > 12", "LDA five\nADD one\nOUT"])
def test_a_stated_key_wins_whatever_code_the_question_has(code: str, key: str) -> None:
    (part,) = questions(f"1. What does this give?\n{code}\nA. One\n{key}")
    assert part.settings.key == {1}
    assert "Check that the text does not include another question." in part.notes


LISTINGS = {
    "SQL": "SELECT name\nFROM pupils\nWHERE age > 12",
    "pseudocode": "Set x to 3\nRepeat 4 times\nAdd 1 to x\nOutput x",
    "assembly": "section .text\nmov eax, 1\nret",
    "comments": "# count\nx = 3\n\n# show\nprint(x)",
    "a variable named answer": "a = 2\nanswer = a\nprint(answer)",
    "Pascal": "N := 2;\nAnswer := N;\nWriteLn(N);",
    "JavaScript": "const o = {\n  answer: 42,\n  feedback: 'x'\n}",
    "YAML": "---\nname: test\nkeys:\n  - x\n  - y",
    "output": "print(rows)\n*\n***\n*****",
}


@pytest.mark.parametrize("number", ["", "1. "])
@pytest.mark.parametrize("key", ["B. Two\nAnswer: B", "**B. Two**", "B. Two ✓"])
@pytest.mark.parametrize("listing", LISTINGS)
def test_a_listing_in_any_language_stays_whole_and_keeps_its_key(listing: str, key: str, number: str) -> None:
    (part,) = read_typed_test(f"{number}What does this give?\n{LISTINGS[listing]}\nA. One\n{key}")
    assert (part.options, part.settings.key) == (("One", "Two"), frozenset({1}))
    assert part.text.replace("\\", "").replace("&#160;", "").split()[4:] == LISTINGS[listing].split()


@pytest.mark.parametrize("answer", ["Answer: Paris\nIt has\na) a river\nb) a tower", "answer: Paris\nWhy?"])
def test_a_written_answer_is_not_a_listing(answer: str) -> None:
    assert "Paris" not in questions(f"1. Which city?\n{answer}")[0].text


def test_a_listing_that_may_be_an_answer_is_pointed_out() -> None:
    (part,) = questions("1. Which city?\nanswer: Paris\nPick one.\nA. One\nB. Two\nanswer: B")
    assert any("does not include the answer" in note for note in part.notes)

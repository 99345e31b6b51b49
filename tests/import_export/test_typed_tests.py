"""Reading tests that were typed in Word, a text editor or a chatbot."""

import random
from html import escape

import pytest

from lms_desktop.assessment.items import QuizItem, option_letter
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.import_export.questions.conversion import QuestionFileError
from lms_desktop.import_export.questions.gift import is_gift
from lms_desktop.import_export.questions.reader import read_questions, read_typed_file
from lms_desktop.import_export.questions.typed.items import TypedPart, read_typed_test
from lms_desktop.import_export.questions.typed.sources import TypedSource
from tests.support.files.typed_tests import PICTURE, SCIENCE_TEST, list_item, word_file, word_run, word_test

GAS = "Which gas do leaves take in?"
ORGAN = "Which organ pumps blood?"
TWO = f"1.\t{GAS}\na.\tCarbon dioxide\nb.\tNeon\n2.\t{ORGAN}\na.\tLiver\nb.\tHeart\n\n"


def marked(form: str, text: str = TWO) -> str:
    return text.replace("Carbon dioxide", form.format("Carbon dioxide")).replace(
        "Heart", form.format("Heart")
    )


LAYOUTS = {
    "explanations": f"Here is your quiz.\n\n1. {GAS}\nA) Carbon dioxide\nB) Neon\nAnswer: A\n"
    f"Explanation: Leaves take it in.\n\n2. {ORGAN}\nA) Liver\nB) Heart\nAnswer: B\n",
    "key in words": f"{GAS}\nA. Carbon dioxide\nB. Neon\nC. Argon\nAnswer: Carbon dioxide\n\n"
    f"{ORGAN}\nA. Liver\nB. Heart\nAnswer: Heart\n",
    "Aiken": f"{GAS}\nA. Carbon dioxide\nB. Neon\nANSWER: A\n{ORGAN}\nA. Liver\nB. Heart\nANSWER: B",
    "Markdown with a brace": f"# Quiz {{draft}}\n\n### Question 1\n{GAS}\n\n- **A)** Carbon dioxide\n"
    f"- **B)** Neon\n\n**Correct Answer:** A\n\n---\n\n### Question 2\n{ORGAN}\n\n- **A)** Liver\n"
    "- **B)** Heart\n\n**Correct Answer:** B\n",
    "one line": f"1. {GAS} (a) Carbon dioxide (b) Neon (c) Argon\nAns: (a)\n"
    f"2. {ORGAN} (a) Liver (b) Heart (c) Lung Ans: (b)\n",
    "columns": f"1. {GAS}\na. Carbon dioxide\tc. Argon\nb. Neon\td. Xenon\nANS: A\n"
    f"2. {ORGAN}\na. Liver\tc. Lung\nb. Heart\td. Skin\nANS: B",
    "numbered options": f"1. {GAS}\n1) Carbon dioxide\n2) Neon\nAnswer: 1\n"
    f"2. {ORGAN}\n1) Liver\n2) Heart\nAnswer: 2",
    "task list": f"1. {GAS}\n- [x] Carbon dioxide\n- [ ] Neon\n2. {ORGAN}\n- [ ] Liver\n- [x] Heart",
    "no labels": f"1. {GAS}\n**Carbon dioxide**\nNeon\nArgon\n2. {ORGAN}\nLiver\n**Heart**\nLung",
    "keys last": f"Name: ______\n{TWO}Answer key\n1. a\n2. b\n",
    "answer spaces": TWO.replace("1.", "____ 1.").replace("2.", "( ) 2.") + "Answer key\n1. a\n2. b\n",
    "keys on one line": f"{TWO}Answers: 1-A, 2-B",
    "keys without a heading": f"{TWO}1. A\n2. B",
    "keys in a table": f"{TWO}Answers\n| 1 | 2 |\n|---|---|\n| A | B |",
    "keys with reasons": f"{TWO}Answer key\n1. A) Carbon dioxide - for sugar\n2. **B** - It is a pump.",
    "no punctuation": marked(
        "**{}**", TWO.replace("a.", "A").replace("b.", "B").replace(".", "")
    ).expandtabs(),
    "captions": f"Question: {GAS}\nOptions:\n1. Carbon dioxide\n2. Neon\nAnswer: 1\n"
    f"Question: {ORGAN}\nOptions:\n1. Liver\n2. Heart\nAnswer: 2",
    "from a PDF": marked("**{}**", TWO.replace("\n2.\t", " Question 2:\n")),
    "titles": f"Plants\n1. {GAS}\n• **Carbon dioxide**\n• Neon\nAnimals\n1. {ORGAN}\n• Liver\n• **Heart**",
    "bold labels": marked("**{}**").replace("a.", "**a.**").replace("b.", "**b.**"),
    "ticks": marked("{} ✅"),
    "words": marked("{} (correct)"),
    "asterisks": marked("{} *"),
    "bold": marked("**{}**"),
}


def questions(text: str) -> list[TypedPart]:
    return [part for part in read_typed_test(text) if part.settings.is_question]


def imported(data: bytes) -> list[QuizItem]:
    return [result.item for result in read_questions(data) if result.item]


def choice(item: QuizItem) -> SingleChoice:
    assert isinstance(item.body, SingleChoice)
    return item.body


def text_of(data: bytes) -> str:
    source = read_typed_file(data)
    assert source is not None
    return source.text


def keys(text: str) -> list[str]:
    return ["".join(map(option_letter, sorted(part.settings.key))) for part in questions(text)]


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_layout_gives_questions_and_keys_without_their_marks(layout: str) -> None:
    items = imported(LAYOUTS[layout].encode())
    assert choice(items[0]).options[1].text == "Neon"
    assert [
        (item.text, [option.text for option in choice(item).options if option.credit]) for item in items
    ] == [
        (GAS, ["Carbon dioxide"]),
        (ORGAN, ["Heart"]),
    ]


@pytest.mark.parametrize(
    ("options", "answer", "key"),
    [
        ("Yeast|E. coli|Moss|Fern|Alga", "Answer: E. coli", "B"),
        ("Yeast|Escherichia|Moss|Fern|Alga", "Answer: E. coli", ""),
        ("Yeast|Escherichia|Moss|Fern|Alga", "Answer: E. Coli", ""),
        ("Nucleus|Wall", "Answer: A Cell wall", ""),
        ("C|Java|Go", "Answer: C", ""),
        ("C|Java|Go", "ANSWER: C", "C"),
        ("2|4|6", "Answer: 2", ""),
        ("2|4|6", "Answer: 6", "C"),
        ("5|-5", "Answer: -5", "B"),
        ("5|-5", "Ans:-5", ""),
        ("102|10<sup>2</sup>", "Answer: 10<sup>2</sup>", "B"),
        ("Co|CO", "Answer: CO", "B"),
        ("Same|Same", "Answer: Same", ""),
        ("Red|Green|Blue", "Answer: A) Blue", ""),
        ("Red|Green|Blue", "Answer: A) Blue, like the sky", ""),
        ("Red|Green|Blue", "Answer: A and C", "AC"),
        ("Red|Green|Blue", "Answer: A) Red\nC) Blue", "AC"),
        ("Red|Green|Blue", "Answer: A) Red and C) Blue", ""),
        ("Red|Green|Blue", "Answer: A) Red\nB) Green is wrong", ""),
        ("Red|Green|Blue", "Answer: A or C", ""),
        ("Red|Green|Both A and B", "Answer: A and B", ""),
        ("Red|Green|Blue|(a) & (c)", "Answer: A, C", ""),
        ("Red|Green|Blue|Both A and C", "Answer: A and B", "AB"),
        ("Red|Green|Blue", "Answer: A) Red, Blue", ""),
        ("Name the metal|Name the gas", "Answer: A) iron", ""),
        ("Carbon dioxide|Neon", "Answer: A) Carbon dioxid", "A"),
        ("Red|Green|Blue", "Answer: A) is wrong, it is Blue", ""),
        ("Red|Green|Blue", "Answer: [s]A[/s] B", ""),
        ("[s][color]Red[/color][/s]|Green", "", ""),
        ("**Red** ❌|Green", "", ""),
        ("Red|Green|Blue", "Answer: D", ""),
        ("Red|Green ✓|Blue", "Answer: A", ""),
        ("Red\t✓ B) Green", "", "B"),
        ("Red ✓|Green ✓", "", ""),
        ("**Red**|**Green**", "Answer: A", "A"),
        ("Red|Green\nB) Blue", "Answer: B", ""),
        ("Red|Green", "Answer: B, A, B", ""),
        ("✓ ✗|✗ ✗", "", ""),
        ("print(answer)|echo", "", ""),
        ("SELECT *|SELECT ALL", "", ""),
        ("**Red**|**Green**|Blue", "", ""),
        ("It is **not** red|Green", "", ""),
    ],
)
def test_only_an_answer_with_one_reading_is_a_key(options: str, answer: str, key: str) -> None:
    lines = [f"{option_letter(index)}) {text}" for index, text in enumerate(options.split("|"))]
    assert keys("\n".join(["1. Which?", *lines, answer])) == [key]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (f"{TWO}Answers\n1. b", ["", ""]),
        (f"{TWO}3. Why?\n\nAnswers\n1. a\n2. b", ["A", "B", ""]),
        (f"{TWO}3. Why?\n\nAnswers\n1. b\n2. Light", ["", "", ""]),
        (f"{TWO}{TWO}Answers\n1. a\n2. b", ["", "", "", ""]),
        (f"{TWO}{TWO}Answers\nPart A\n1. a\n2. b\nPart B\n1. b\n2. a", ["A", "B", "B", "A"]),
        (f"{TWO}Answers\n1. a\n2. b\n\n{TWO}Answers\n1. b\n2. a", ["A", "B", "B", "A"]),
        (f"{TWO}Answers: A, B", ["", ""]),
        (f"{TWO}Answers\n| No | X | Y |\n|---|---|---|\n| 1 | A | B |\n| 2 | B | A |", ["", ""]),
    ],
)
def test_an_answer_list_is_used_only_if_it_fits(text: str, expected: list[str]) -> None:
    assert keys(text) == expected


def test_rare_formatting_is_no_key_but_is_still_removed() -> None:
    part = questions(TWO.replace("Neon", "**Neon**"))[0]
    assert part.settings.needs_key
    assert part.options == ("Carbon dioxide", "Neon")


@pytest.mark.parametrize(
    "options",
    ["• **Red**\nor pink\n• **Green**\n• Blue", "Red ✓\na) Green ✓\nb) Blue", "a) Red\nb) Tan\nb) Blue ✓"],
)
def test_a_mark_is_no_key_if_options_were_missed(options: str) -> None:
    assert keys(f"1. Which?\n{options}") == [""]


def test_options_that_were_not_recognised_lose_their_mark() -> None:
    (part,) = questions("1. Which?\n**Red**, Green, Blue")
    assert part.text == "Which?\nRed, Green, Blue"
    assert "does not include the answer" in part.notes[0]


@pytest.mark.parametrize("form", ["{} √", "{} ←", "{} (richtig)", "{} - correct", "*{}", "→ {}"])
def test_an_unknown_mark_is_removed_but_is_no_key(form: str) -> None:
    part = questions(marked(form))[0]
    assert part.options == ("Carbon dioxide", "Neon")
    assert part.settings.needs_key
    assert form.format("").strip() in part.notes[0]


@pytest.mark.parametrize("option", ["int *", "*int", "-5", "Both (a) and (b)", "Salt (aq)\nAnswer: a"])
def test_what_belongs_to_an_option_is_not_a_mark(option: str) -> None:
    part = questions(f"1. Which?\na) int\nb) {option}\n" * 2)[0]
    assert item_plain_text(part.options[1]) == option.partition("\n")[0]
    assert 1 not in part.settings.key


@pytest.mark.parametrize("stem", ["Grass is", "Grass is ____"])
def test_a_key_at_the_end_of_a_question_is_removed(stem: str) -> None:
    (part,) = questions(f"1. {stem} Ans: B\na) Red\nb) Green")
    assert (part.text, part.settings.key) == (stem, frozenset({1}))


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("1. Which? (B)\na) Red\nb) Green", "does not include the answer"),
        ("1. __B__ Which?\na) Red\nb) Green", "does not include the answer"),
        ("1. Which? B\na) Red\nb) Green", "does not include the answer"),
        ("B 1. Which?\na) Red\nb) Green", "does not include the answer"),
        ("1. Grass is [u]green[/u].\na) Red\nb) Green", "does not include the answer"),
        ("1. Grass is green. (True)", "does not include the answer"),
        ("1. Which?\na) Red\nb) Green\nc) Blue (B)", "give away the answer"),
        ("1. Which?\na) Red\nb) Green\nc) Blue\tB", "give away the answer"),
        ("1. Which?\na) Red\nb) Green\nc) Blue Clé: B", "give away the answer"),
        ("1. The capital is Ans: Paris", "does not include the answer"),
        ("1. Which?\na) Red\nb) Green √", "give away the answer"),
        ("1. Which?\na) Red\nb) A tick ✓ shows it", "“shows it” was removed"),
        ("1. Which?\na) Red\nb) Tan\nExplanation: No.\nc) Blue", "none is missing"),
    ],
)
def test_a_possible_key_or_lost_text_is_pointed_out(text: str, note: str) -> None:
    assert note in " ".join(questions(text)[0].notes)


@pytest.mark.parametrize(
    "text",
    [
        "1. A cell is **not** a source of vitamin B\na) True\nb) False",
        "1. Which?\na) Vitamin C\nb) Vitamin A",
        "1. Which?\na) Point (B)\nb) Point (A)",
        "1. Explain why. (2 marks)",
    ],
)
def test_ordinary_letters_and_brackets_are_not_pointed_out(text: str) -> None:
    assert questions(text)[0].notes == ()


def test_quantities_with_one_unit_are_no_answer_list() -> None:
    parts = questions("1. How long?\n1 s\n2 s\n3 s\n2. What current?\n4 A\n1 A\n2 A")
    assert [part.options for part in parts] == [("1 s", "2 s", "3 s"), ("4 A", "1 A", "2 A")]
    assert keys(f"{TWO}1 A\n2 B") == ["A", "B"]
    assert keys(f"{TWO}1 A\n2 A") == ["A", "A"]


@pytest.mark.parametrize("label", ["2", "2 "])
def test_a_number_without_its_full_stop_starts_the_next_question(label: str) -> None:
    assert keys(f"1. Which?\na) Red\nb) Tan\n{label}Name a vitamin\nAnswer: B") == ["", ""]


def test_an_initial_is_not_an_option() -> None:
    first, second = questions(
        "Which?\nA. B. subtilis\nB. Moss\nC. E. coli\nD. Yeast and E. coli\n\nE. coli is a\nA. virus\nB. cell"
    )
    assert first.options == ("B. subtilis", "Moss", "E. coli", "Yeast and E. coli")
    assert second.text == "E. coli is a"


def test_statements_code_and_formulas_stay_in_their_question() -> None:
    first, second = questions(
        "1. Which are true?\n1. Ice floats\n2. $x^2 < 0$\na) 1 only\nb) Both\n"
        '2. What is shown?\n```python\nif x:\n    a. b = {}\n```\na) <b>"\\\\n"</b>\nb) 2**3**2'
    )
    assert "$x^2 < 0$" in first.text
    assert second.text == "What is shown?\n\n```python\nif x:\n    a. b = {}\n```"
    assert list(map(item_plain_text, second.options)) == ['<b>"\\\\n"</b>', "2**3**2"]


def test_a_question_without_options_is_a_short_answer_or_an_essay() -> None:
    text = "1. Capital?\nAnswer: Paris\n2. Why?\nAnswer: It lies on a river.\n3. Discuss."
    short, with_notes, essay = imported(text.encode())
    assert isinstance(with_notes.body, Essay)
    assert short.body.solution() == ("Paris",)
    assert (with_notes.text, with_notes.body.grading_notes) == ("Why?", "It lies on a river.")
    assert essay.body.kind() == "essay"


def test_unused_text_and_missing_keys_are_reported() -> None:
    skipped = [result.source for result in read_questions(SCIENCE_TEST.encode()) if not result.item]
    assert skipped == ["Line 1: Year 8 science", f"Line 8: 2. {GAS}"]


def test_every_word_of_any_text_is_in_one_part(seed: int) -> None:
    generator = random.Random(seed)
    lines = [line for text in LAYOUTS.values() for line in text.split("\n") if "|" not in line]
    for _attempt in range(100):
        text = "\n".join(generator.choices(lines, k=20))
        shown = "".join(item_plain_text(part.source) for part in read_typed_test(text))
        assert list(filter(str.isalnum, shown)) == list(filter(str.isalnum, text)), text


def test_braces_do_not_make_a_test_gift() -> None:
    assert not is_gift("1. Which set is empty?\na) {}\nb) {T}")
    assert is_gift("1. Ice floats. {T}\n\n2. Two and two? {#4}")


@pytest.mark.parametrize(
    "mark", ["<w:b/>", '<w:u w:val="single"/>', '<w:highlight w:val="yellow"/>', '<w:color w:val="FF0000"/>']
)
def test_a_word_file_keeps_its_content_but_not_the_marks_of_keys(mark: str) -> None:
    picture, formula, without_key = (result.item for result in read_questions(word_test(mark)))
    assert picture is not None
    assert formula is not None
    assert picture.prompt().fields[0].options == ("A root", "A leaf")
    assert len(picture.prompt().images) == 1
    assert choice(formula).options[0].text == "10<sup>3</sup>"
    assert "<mfrac>" in choice(formula).options[1].text
    assert [picture.body.solution(), formula.body.solution(), without_key] == [("1",), ("0",), None]


def test_word_lists_continue_unless_they_restart() -> None:
    data = word_file(*(list_item(0, word_run("Q"), list_id=list_id) for list_id in (1, 2, 3, 3)))
    assert text_of(data) == "1. Q\n2. Q\n1. Q\n2. Q"


def test_a_scan_is_shown_as_unused() -> None:
    (part,) = read_typed_test(text_of(word_file(list_item(0, PICTURE, list_id=0))))
    assert "<img" in part.source
    assert not part.settings.is_included


def test_a_damaged_word_file_is_reported() -> None:
    with pytest.raises(QuestionFileError, match="damaged"):
        read_typed_file(word_file("<w:p>"))


def test_pasted_word_lists_and_layout_tables_are_read() -> None:
    item = '<p style="mso-list:l0 level{} lfo1"><span style="mso-list:Ignore">{}</span>{}</p>'
    key = '<span style="background:yellow">H<sub>2</sub>O</span>'
    source = TypedSource()
    source.read_html(
        item.format(1, "1.", "Water?")
        + item.format(2, "a.", "Salt")
        + item.format(2, "b.", key)
        + item.format(1, "2.", "Which melts?")
        + "<table><tr><td>Melts at</td><td>0</td></tr></table>"
        + f"<table><tr><td>a.</td><td>{key}</td><td>b.</td><td>Salt</td></tr></table>",
        lambda _url: None,
    )
    assert keys(source.text) == ["B", "A"]
    second = questions(source.text)[1]
    assert "<td>Melts at</td>" in second.text
    assert second.options == ("H<sub>2</sub>O", "Salt")


@pytest.mark.parametrize(
    "text",
    [
        "What is (1+2)**2 + (2+2)**2?",
        "What does echo `date` print?",
        "Simplify a *b + c* d.",
        "A pen costs $3 and a book 4$. What is the total?",
        r"What do \(a\), \_ and ![x](y) match?",
        "What do <sup>2</sup>, [b]c[/b], [plain]d[/plain] and &#91; show?",
    ],
)
def test_the_plain_text_of_a_word_file_is_not_markdown(text):
    source = TypedSource()
    lines = (f"1. {text}", "A. 25", "B. 7", "Answer: A")
    source.read_word(word_file(*(f"<w:p>{word_run(escape(line))}</w:p>" for line in lines)))
    (part,) = read_typed_test(source.text)
    assert item_plain_text(part.question_text(part.settings)) == text
    assert part.settings.key == {0}

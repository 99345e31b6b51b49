"""An imported question has the text that its author wrote, or is not Ready.

The files are shaped like those of json2qti 1.3.0, mkdocs-quiz 1.7.1, edq-quizcomp 1.0.1 and LibreOffice 7.4.
"""

import re
from collections.abc import Callable
from html import escape, unescape
from pathlib import Path

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.import_export.questions import html_text, qti12
from lms_desktop.import_export.questions.conversion import ConvertedItem, QuestionFileError
from lms_desktop.import_export.questions.reader import read_questions, read_typed_file
from lms_desktop.import_export.questions.typed import items
from lms_desktop.import_export.report import ImportStatus
from lms_desktop.text.html_to_markdown import html_to_markdown
from tests.documents.office_files import ENCRYPTED
from tests.support.files.course_exports import pack, read_source
from tests.support.files.typed_tests import word_file, word_run

Writer = Callable[[str, str, str], str | bytes]
"""Writes a choice question from its text, its right option and its wrong option."""


def moodle_xml(text: str, right: str, wrong: str) -> str:
    answers = "".join(
        f'<answer fraction="{share}" format="html"><text>{escape(option)}</text></answer>'
        for share, option in ((100, right), (0, wrong))
    )
    return (
        '<quiz><question type="multichoice"><name><text>Seven</text></name>'
        f'<questiontext format="html"><text>{escape(text)}</text></questiontext>{answers}</question></quiz>'
    )


def gift(text: str, right: str, wrong: str) -> str:
    text, right, wrong = (re.sub(r"([\\:#={}~])", r"\\\1", part) for part in (text, right, wrong))
    return f"::Seven::[html]{text} {{={right} ~{wrong}}}"


def material(xml: str) -> str:
    return f'<material><mattext texttype="text/html">{xml}</mattext></material>'


def canvas_item(kind: str, presentation: str, keys: dict[str, str]) -> str:
    rules = "".join(
        f'<respcondition continue="Yes"><conditionvar><varequal respident="{name}">{key}</varequal>'
        f'</conditionvar><setvar action="Add" varname="SCORE">{100 / len(keys)}</setvar></respcondition>'
        for name, key in keys.items()
    )
    return (
        '<questestinterop><item ident="i" title="Seven"><itemmetadata><qtimetadata><qtimetadatafield>'
        f"<fieldlabel>question_type</fieldlabel><fieldentry>{kind}</fieldentry></qtimetadatafield>"
        f"</qtimetadata></itemmetadata><presentation>{presentation}</presentation><resprocessing><outcomes>"
        f'<decvar varname="SCORE" minvalue="0" maxvalue="100"/></outcomes>{rules}</resprocessing></item>'
        "</questestinterop>"
    )


def qti_12(text: str, right: str, wrong: str, encode: Callable[[str], str] = escape) -> str:
    labels = "".join(
        f'<response_label ident="{name}">{material(encode(option))}</response_label>'
        for name, option in (("A", right), ("B", wrong))
    )
    options = f'<response_lid ident="R"><render_choice>{labels}</render_choice></response_lid>'
    return canvas_item("multiple_choice_question", material(encode(text)) + options, {"R": "A"})


def qti_21(text: str, right: str, wrong: str) -> str:
    return (
        '<assessmentItem title="Seven"><responseDeclaration identifier="RESPONSE" cardinality="single" '
        'baseType="identifier"><correctResponse><value>A</value></correctResponse></responseDeclaration>'
        f'<itemBody><div>{escape(text)}</div><choiceInteraction responseIdentifier="RESPONSE" maxChoices="1">'
        f'<simpleChoice identifier="A">{escape(right)}</simpleChoice>'
        f'<simpleChoice identifier="B">{escape(wrong)}</simpleChoice></choiceInteraction></itemBody>'
        '<responseProcessing template="rptemplates/match_correct"/></assessmentItem>'
    )


def typed_text(text: str, right: str, wrong: str) -> str:
    return f"1. {text}\nA. {right}\nB. {wrong}\nAnswer: A\n"


def word(text: str, right: str, wrong: str) -> bytes:
    lines = typed_text(text, right, wrong).splitlines()
    return word_file(*(f"<w:p>{word_run(escape(line))}</w:p>" for line in lines))


HTML_FORMATS = [moodle_xml, gift, qti_12]
FORMATS = [*HTML_FORMATS, qti_21, typed_text, word]


def first_question(file: str | bytes) -> ConvertedItem:
    results = list(read_questions(file.encode() if isinstance(file, str) else file))
    return next((result for result in results if result.item), results[0])


def shown(item: QuizItem | None) -> list[str]:
    """Return the text and each option, as students read them."""
    assert item is not None
    options = [option for field in item.body.fields() for option in field.options]
    return [item_plain_text(text) for text in (item.text, *options)]


@pytest.mark.parametrize("write", FORMATS)
@pytest.mark.parametrize(
    "text",
    [
        "Is 0<x<5 an interval?",
        "If x<y and y>z, which is the largest?",
        "If a<b and b>c, which is the largest?",
        "If a<b and c=d>e, which is the largest?",
        "Why does a program need #include <stdio.h> here?",
        "What does vector<int> hold?",
        "What does std::vector<std::string> hold?",
        "What does <?php echo 5; ?> print?",
    ],
)
def test_a_less_than_sign_stays_in_the_question(write: Writer, text: str) -> None:
    result = first_question(write(text, "p<q", "p>q"))

    assert shown(result.item) == [text, "p<q", "p>q"]
    assert result.status is ImportStatus.READY


@pytest.mark.parametrize("write", HTML_FORMATS)
def test_a_comparison_stays_beside_a_tag_of_the_same_name(write: Writer) -> None:
    result = first_question(write("If a<b and b>c, which is <b>not</b> true?", "yes", "no"))

    assert result.item is not None
    assert shown(result.item)[0] == "If a<b and b>c, which is not true?"
    assert "**not**" in result.item.text


@pytest.mark.parametrize(
    ("html", "text"),
    [
        ("<p>One<p>Two", "One Two"),
        ("<table x:str border=0><tr><td x:num>One<td>Two</table>", "One Two"),
        ("<table border><tr><td nowrap>One<td align=left>Two</table>", "One Two"),
        ("<p class=MsoNormal>One<o:p></o:p></p>Two<br/>", "One Two"),
        ("<font face=Times New Roman>One <span data-id>Two", "One Two"),
        ('<p title="a<b">One</p><!-- x<y --><style>p>b {}</style>Two', "One Two"),
        ("H<sub>2</sub>O is <b>b</b>oiling", "H₂O is boiling"),
    ],
)
def test_untidy_html_is_still_markup(html: str, text: str) -> None:
    result = first_question(moodle_xml(html, "yes", "no"))

    assert shown(result.item)[0] == text
    assert result.status is ImportStatus.READY


def test_a_less_than_sign_stays_in_a_course_page(tmp_path: Path) -> None:
    page = "<html><body><h1>Intervals</h1><p>Is 0<x<5 an interval?</p></body></html>"

    (item,) = read_source(pack(tmp_path / "course", {"Intervals.html": page}), tmp_path).model.items

    assert "Is 0<x<5 an interval?" in item_plain_text(item.text)


def gap(name: str) -> str:
    return f'<response_str ident="{name}"><render_fib><response_label/></render_fib></response_str>'


def canvas_blanks(presentation: str) -> str:
    return canvas_item("fill_in_multiple_blanks_question", presentation, {"G1": "0", "G2": "100"})


def test_blanks_stay_in_their_sentence() -> None:
    parts = (material("Ice melts at"), gap("G1"), material("and boils at"), gap("G2"), material("degrees."))

    item = first_question(canvas_blanks("".join(parts))).item

    assert item is not None
    assert " ".join(item.text.split()) == "Ice melts at [[blank 1]] and boils at [[blank 2]] degrees."


@pytest.mark.parametrize("write", [*HTML_FORMATS, qti_21])
def test_a_title_that_stands_in_for_the_text_is_reported(write: Writer) -> None:
    result = first_question(write("", "yes", "no"))

    assert shown(result.item)[0] == "Seven"
    assert result.notes == ("The question has no text, so students see its title.",)


def test_blanks_without_text_are_reported() -> None:
    result = first_question(canvas_blanks(gap("G1") + gap("G2")))

    assert result.notes == ("The question has blanks, but no text.",)


def test_an_empty_word_equation_is_reported() -> None:
    lines = [word_run("1. Expand") + "<m:oMath/>", *map(word_run, ("A. this", "B. that", "Answer: B"))]

    results = list(read_questions(word_file(*(f"<w:p>{line}</w:p>" for line in lines))))

    assert results
    assert ImportStatus.READY not in [result.status for result in results]


def test_escaped_html_continues_after_a_child_element() -> None:
    result = first_question(qti_12("&lt;p&gt;What does <code>len</code> return?&lt;/p&gt;", "1", "2", str))

    assert result.item is not None
    assert result.item.text == "What does `len` return?"
    assert result.notes == ()


def missing(*words: str) -> str:
    listed = ", ".join(f"“{word}”" for word in words)
    return f"Words or numbers of the original are missing: {listed}. Compare it with the original."


def test_words_that_the_html_parser_drops_are_named() -> None:
    result = first_question(moodle_xml("What does <title> hold in 2 languages?", "yes", "no"))

    assert result.status is ImportStatus.CHANGED
    assert missing("title", "hold", "in", "2", "languages") in result.notes


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("Why #include <map> here?", ["map"]),
        ("Is x<y size=3 and z>2?", ["y", "size", "3", "and", "z"]),
        ("Is a<b c=d and e>f?", ["c", "d", "and", "e"]),
    ],
)
def test_text_that_was_taken_for_an_unclosed_tag_is_named(text: str, words: list[str]) -> None:
    assert first_question(moodle_xml(text, "yes", "no")).notes == (missing(*words),)


@pytest.mark.parametrize("write", HTML_FORMATS)
@pytest.mark.parametrize(
    ("text", "tags"),
    [
        ("What does the <p> tag do?", ["<p>"]),
        ("<p>What does the <p> tag do?</p>", ["<p>"]),
        ("<br> is used for what?", ["<br>"]),
        ("What is the use of <br>", ["<br>"]),
        ("Which ends it: </p>, <td> or <br />?", ["</p>", "<td>", "<br />"]),
        ("<p>What is <u>this</u> List<U> for?</p>", ["<U>"]),
    ],
)
def test_a_tag_that_stands_for_a_word_is_named(write: Writer, text: str, tags: list[str]) -> None:
    assert first_question(write(text, "yes", "no")).notes == (missing(*tags),)


@pytest.mark.parametrize(
    "html",
    [
        "Read this<br>and answer",
        "Read this. <br> then answer",
        "Read this <br> Then answer",
        "<p>Read this <br></p>",
        "<p>Read <b> this </b> now</p>",
        "<p>What does <T> mean?</p>",
    ],
)
def test_a_tag_that_lays_out_the_text_is_not_reported(html: str) -> None:
    assert first_question(moodle_xml(html, "yes", "no")).notes == ()


@pytest.mark.parametrize("write", [typed_text, word])
def test_a_comment_in_a_program_keeps_its_sign(write: Writer) -> None:
    result = first_question(write("What is printed?\n# print(1)\nprint(2)", "2", "1 2"))

    assert shown(result.item)[0] == "What is printed? # print(1) print(2)"


def word_field(*instruction: str) -> str:
    texts = "".join(f"<w:r><w:instrText>{text}</w:instrText></w:r>" for text in instruction)
    return f'<w:r><w:fldChar w:fldCharType="begin"/></w:r>{texts}<w:r><w:fldChar w:fldCharType="end"/></w:r>'


@pytest.mark.parametrize(
    ("field", "is_lost"),
    [
        (word_field(r"EQ \f(1,2)"), True),
        (word_field(" e", "q", r"\r(", word_field("REF side"), ")"), True),
        (word_field("SYMBOL 112"), True),
        (r'<w:fldSimple w:instr=" eq \f(1,2)"/>', True),
        (word_field("SEQ ", "eq ", r"\h"), False),
    ],
    ids=["fraction", "split and nested", "symbol", "simple field", "counter"],
)
def test_a_formula_in_a_word_field_is_reported(field: str, is_lost: bool) -> None:
    lines = [word_run("1. Double ") + field, *map(word_run, ("A. this", "B. that", "Answer: B"))]

    *_notes, result = read_questions(word_file(*(f"<w:p>{line}</w:p>" for line in lines)))

    assert result.notes == (("A picture or formula could not be read.",) if is_lost else ())


@pytest.mark.parametrize("formula", [r"{\color{red}2x}", r"{\bf 2x}"])
def test_a_tex_switch_does_not_show_the_key(formula: str) -> None:
    item = first_question(typed_text("Which?", rf"\({formula}\)", r"\(3x\)")).item

    assert item is not None
    assert not re.search("color|bf", repr(item.body))


@pytest.mark.parametrize(
    ("data", "reason"),
    [(ENCRYPTED, "has a password"), (word("Which?", "yes", "no")[:-30], "Word file is damaged")],
    ids=["password", "truncated"],
)
def test_an_unusable_word_file_is_refused_with_its_reason(data: bytes, reason: str) -> None:
    with pytest.raises(QuestionFileError, match=reason):
        read_typed_file(data)


@pytest.mark.parametrize("write", FORMATS)
def test_a_faulty_converter_is_noticed(write: Writer, monkeypatch: pytest.MonkeyPatch) -> None:
    def convert(html: str, **hooks: Callable[[str], str | None]) -> object:
        return html_to_markdown(html.replace("25", ""), image=hooks["image"])

    monkeypatch.setattr(html_text, "html_to_markdown", convert)
    monkeypatch.setattr(items, "to_markdown", lambda lines, *_marks: "Is x >?" if lines else "")

    # The option has the same number, which must not hide the loss.
    result = first_question(write("Is x > 25?", "25", "no"))

    assert result.notes == (missing("25"),)


def test_a_text_that_the_parser_skips_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(qti12._Qti12Parser, "_text", lambda _parser: "Choose")

    result = first_question(qti_12("Choose two", "yes", "no"))

    assert result.notes == (missing("two"),)


WORDS = ["b", "p", "x", "and", "água", "7", "0.25", "100"]
SIGNS = ["<", ">", "<=", "&", "=", "~", "#", "{", "}", "*", "_", "$", "[", "]", '"', "\\", "<!--", "</", " "]
WORD_OR_NUMBER = r"[^\W\d_]+|\d+"


def sentences(start: str, signs: list[str]) -> st.SearchStrategy[str]:
    tokens = st.sampled_from([f"{word} " for word in WORDS] + signs)
    return st.lists(tokens, max_size=8).map(lambda chosen: f"{start} {''.join(chosen)} so")


def without_markup(html: str) -> str:
    """Remove the tags that `SIGNS` can form, and decode character references. These need no semicolon."""
    return unescape(re.sub(r"<[bp] >|</[a-z]+ >", " ", html))


@pytest.mark.parametrize("write", FORMATS)
@settings(max_examples=60)
@given(texts=st.tuples(sentences("Is", SIGNS), sentences("Yes", SIGNS), sentences("No", SIGNS)))
@example(texts=("Is &#100 so", "Yes so", "No &#7 so"))
def test_a_ready_question_has_every_word_and_number(write: Writer, texts: tuple[str, str, str]) -> None:
    result = first_question(write(*texts))

    if result.status is ImportStatus.READY:
        for source, text in zip(texts, shown(result.item), strict=True):
            expected = without_markup(source) if write in HTML_FORMATS else source
            assert re.findall(WORD_OR_NUMBER, text) == re.findall(WORD_OR_NUMBER, expected)


@pytest.mark.parametrize("write", FORMATS)
@settings(max_examples=30)
@given(text=sentences("Is", ["< ", "> ", "& ", "= "]))
def test_a_question_that_loses_nothing_is_ready(write: Writer, text: str) -> None:
    assert first_question(write(text, "yes", "no")).notes == ()

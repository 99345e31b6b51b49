"""Questions from whole courses, and what students see of imported questions."""

import base64
from html import escape

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import FixedQuestion, InvalidQuizError, QuizPlan, RandomDraw, build_quiz
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.import_export.questions.moodle_backup import BackupQuestions, read_backup_questions
from lms_desktop.import_export.questions.reader import QuizGroup, read_package_questions
from tests.support.files.question_formats import canvas_item, only, percent, read, write_moodle_xml
from tests.support.quizzes.quiz_items import ITEMS

PNG = b"\x89PNG" + bytes(20_000)


def tags(**children: object) -> str:
    return "".join(f"<{name}>{content}</{name}>" for name, content in children.items())


def moodle(kind: str, html: str, *options: str) -> str:
    """The last option is correct."""
    answers = "".join(
        f'<answer fraction="{100 * (number == len(options))}">{tags(text=escape(option))}</answer>'
        for number, option in enumerate(options, 1)
    )
    stem = f'<questiontext format="html">{tags(text=escape(html))}</questiontext>'
    return f'<quiz><question type="{kind}">{stem}{answers}</question></quiz>'


def test_a_long_blank_with_a_picture_is_not_shown_as_source() -> None:
    picture = f'<img width="120" src="data:image/png;base64,{base64.b64encode(PNG).decode()}">'
    prompt = only(moodle("cloze", f"{{1:MCH:{picture}~=b}} and {{1:NM:=4}}")).prompt()
    assert (prompt.text, prompt.points) == ("[[blank 1]] and [[blank 2]]", 200)
    assert prompt.fields[0].options[0] == f"![]({prompt.images[0].name}){{width=120}}"


@pytest.mark.parametrize(
    ("source", "status"),
    [
        (moodle("cloze", "{1:SA:=a} {1:SA:=unclosed {1:SA:=c}"), "skipped"),
        (moodle("cloze", "{1:SA:=a} { 1:<b>SA</b>:=b}"), "skipped"),
        (moodle("description", "<code>{:NUMERICAL:=4}</code>"), "skipped"),
        (moodle("essay", "&lt;p&gt;Why?&lt;/p&gt;"), "changed"),
        (moodle("essay", "Why $R/2$?"), "changed"),
        (moodle("essay", r"Why \(x?"), "changed"),
        (moodle("essay", r"Why \(x^\)?"), "changed"),
        (moodle("cloze", r"\(\sqrt{ {1:NM:=4} }\)"), "changed"),
        (moodle("multichoice", "Which?", "a&amp;nbsp;", "b"), "changed"),
        (moodle("multichoice", "Which?", '<span class="big">A</span>', "A"), "changed"),
        (moodle("essay", r"Explain <code>&lt;/p&gt;</code>, \(\frac{a}{b}\) and {1, 2}."), "ready"),
    ],
    ids=range(11),
)
def test_a_ready_question_shows_neither_markup_nor_its_key(source: str, status: str) -> None:
    assert [result.status for result in read(source)] == [status]


@pytest.mark.parametrize(
    ("options", "first", "shuffle"),
    [(("2", "4", "Both a and b"), "(a) 2", False), (("A only", "B only", "A and B"), "A only", True)],
)
def test_options_get_letters_if_one_refers_to_them(
    options: tuple[str, ...], first: str, shuffle: bool
) -> None:
    (field,) = only(moodle("multichoice", "Which?", *options)).body.fields()
    assert (field.options[0], field.shuffle) == (first, shuffle)


@pytest.mark.parametrize(("text", "shown"), [("<p>3 m&#xB2;</p>", "3 m²"), ("Is <b>a</b> bold?",) * 2])
def test_html_labelled_as_plain_text_is_recognised(text: str, shown: str) -> None:
    source = canvas_item("matching", escape(text)).replace("<mattext>", '<mattext texttype="text/plain">')
    assert item_plain_text(only(source).text) == shown


def test_canvas_categories_earn_equal_shares() -> None:
    item = only(canvas_item("categorization", "Sort"))
    assert [percent(item, list(answer)) for answer in ("ab", ("a", ""), "aa", ("", ""))] == [100, 50, 0, 0]


def test_categorisation_is_exported_as_matching() -> None:
    item, answer = ITEMS["categorisation"], ["Mammal", "None of these", "Bird", "Bird"]
    data, (entry,) = write_moodle_xml([item])
    assert "matching" in entry.notes[0]
    assert percent(item, answer) == percent(only(data.decode()), answer) == 75
    assert percent(replace(item, body=replace(item.body, all_or_nothing=True)), answer) == 0


def test_items_are_not_listed_by_category() -> None:
    assert [field.label for field in ITEMS["categorisation"].prompt().fields] == [
        "bat",
        "cod",
        "owl",
        "whale",
    ]


def test_a_canvas_formula_question_keeps_one_set_of_values() -> None:
    values = tags(answer_tolerance="10%", var_set='<var name="x">5</var><answer>10</answer>')
    item = only(canvas_item("calculated", "Double [x].").replace("</item>", f"{values}</item>"))
    assert item.text.startswith("Double 5.")
    assert [percent(item, answer) for answer in ("11", "12")] == [100, 0]


def test_quizzes_and_banks_share_their_questions() -> None:
    def essay(text: str, points: int) -> str:
        fields = {"question_type": "essay_question", "points_possible": points}
        metadata = "".join(
            tags(field=tags(fieldlabel=name, fieldentry=value)) for name, value in fields.items()
        )
        content = tags(qtimetadata=metadata, presentation=tags(mattext=text))
        return f'<item ident="{text}" title="{points}">{content}</item>'

    def draw(bank: str) -> str:
        return tags(
            section=tags(selection_ordering=tags(sourcebank_ref=bank, selection_number=1, points_per_item=4))
        )

    entry = '<bankentry_item sourcebank_ref="b" item_ref="B" points_possible="5"/>'
    quiz = essay("A", 2) + essay("A", 3) + draw("b") + entry + draw("absent")
    files = {
        "b.qti": tags(
            questestinterop=f'<objectbank ident="b">{essay("A", 1)}{essay("B", 1) * 2}</objectbank>'
        ),
        "q.qti": tags(questestinterop=f'<assessment ident="q">{tags(section=quiz)}</assessment>'),
        "assessment_meta.xml": '<quiz xmlns:xsi="not a URI"/>',
    }
    questions, quizzes = read_package_questions(files, lambda name: files[name].encode())
    assert [result.item and result.item.text for result in questions] == ["A", "B", "A", None]
    assert quizzes["q"] == (
        QuizGroup((0,), None, 200),
        QuizGroup((2,), None, 300),
        QuizGroup((0, 1), 1, 400),
        QuizGroup((1,), None, 500),
        QuizGroup((3,), 1, 400),
    )


def test_imported_groups_may_overlap_if_every_attempt_can_be_filled() -> None:
    bank = dict.fromkeys(range(5), ITEMS["essay"])
    entries = (FixedQuestion(4, 50), RandomDraw("", 1, items=(0, 1, 99)), RandomDraw("", 2, items=(1, 2, 3)))
    content = build_quiz(QuizPlan(entries), bank, b"").content()
    assert {sum(prompt.points for prompt in content.draw(bytes([seed]))) for seed in range(20)} == {350}
    with pytest.raises(InvalidQuizError):
        build_quiz(QuizPlan((entries[1], replace(entries[2], count=3))), bank, b"")


def question(key: int, kind: str, text: str, plugin: str = "", parent: int = 0) -> str:
    return (
        f'<question id="{key}">{tags(parent=parent, qtype=kind, questiontext=text, plugin=plugin)}</question>'
    )


def answers(*rows: tuple[str, float, str]) -> str:
    return tags(
        answers="".join(
            f'<answer id="{key}">{tags(answertext=text, fraction=fraction, feedback=feedback)}</answer>'
            for key, (text, fraction, feedback) in enumerate(rows, 1)
        )
    )


def backup(content: str) -> BackupQuestions:
    xml = f"""<question_categories><question_category id="1">{tags(name="top", parent=0)}</question_category>
        <question_category id="2">{tags(name="Unit", parent=1)}{content}</question_category>
        </question_categories>"""
    return read_backup_questions(
        xml.encode(), lambda *key: PNG * (key == ("question", "answer", "1", "/a b"))
    )


@pytest.mark.parametrize(
    ("kind", "text", "plugin", "answer", "expected"),
    [
        (
            "multichoice",
            "Q",
            answers((escape('<img src="@@PLUGINFILE@@/a%20b" alt="a">'), 0.5, ""), ("b", 1, "")),
            "a",
            50,
        ),
        ("truefalse", "Q", answers(("Faux", 1, ""), ("Vrai", 0, "")) + tags(falseanswer=1), "False", 100),
        ("shortanswer", "Q", answers(("a", 1, "$@NULL@$")) + tags(shortanswer=tags(usecase=1)), "A", 0),
        (
            "numerical",
            "Q",
            answers(("2", 1, ""))
            + tags(
                numerical_record=tags(answer=1, tolerance=1), numerical_unit=tags(unit="cm", multiplier=100)
            ),
            "300 cm",
            100,
        ),
        (
            "match",
            "Q",
            tags(matches="".join(tags(match=tags(questiontext=x, answertext=x)) for x in "ab")),
            ["a", "a"],
            50,
        ),
        (
            "ddwtos",
            "[[2]]",
            answers(("a", 0, '"draggroup";i:1;'), ("b", 0, '"draggroup";s:1:"1";')),
            "b",
            100,
        ),
        ("multianswer", "Q {#1}", tags(multianswer=tags(question=7, sequence=8)), "ice", 100),
    ],
    ids=lambda value: str(value)[:12],
)
def test_backup_questions_score_as_in_moodle(
    kind: str, text: str, plugin: str, answer: object, expected: int
) -> None:
    others = question(8, "shortanswer", "{1:SA:=ice}", parent=7) + question(9, "random", "0", parent=9)
    bank = backup(tags(questions=question(7, kind, text, plugin) + others + question(10, "essay", "a<b")))
    result, malformed = bank.questions
    assert result.item, result.notes
    assert percent(result.item, answer) == expected
    assert (result.item.category, bank.random, malformed.item) == ("Unit", {"9": ("2", False)}, None)


def test_backup_gives_the_latest_version_that_is_not_a_draft() -> None:
    versions = "".join(
        tags(question_versions=tags(version=key, status=status, questions=question(key, "essay", f"V{key}")))
        for key, status in ((10, "ready"), (9, "ready"), (11, "draft"))
    )
    (result,) = backup(
        tags(entries=f'<question_bank_entry id="5">{versions}</question_bank_entry>')
    ).questions
    assert (result.item and result.item.text, result.ids) == ("V10", ("10", "9", "11", "entry:5"))

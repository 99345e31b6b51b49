"""Hints, sub-questions, skills and attribution: validation, secrecy, import and export."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark, score_response
from lms_desktop.assessment.items import MARKED_TYPES, AnyBody, PracticeHint, QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, InvalidQuizError, QuizKey, QuizPlan, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.numeric import Numeric
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.quizzes.review import encode_review
from lms_desktop.demo.content.guided_practice import PROBLEMS
from lms_desktop.import_export.questions.moodle_backup import read_backup_questions
from lms_desktop.wire import encode
from tests.support.files.question_formats import only, read, write_moodle_xml
from tests.support.quizzes.quiz_items import GUIDED, HINT_IMAGE, ITEMS, answers


def graded_quiz(item: QuizItem) -> QuizKey:
    return build_quiz(QuizPlan((FixedQuestion(1),)), {1: item}, b"secret")


@pytest.mark.parametrize(
    ("hint", "message"),
    [
        (PracticeHint(" "), "no text"),
        (PracticeHint("Why?", body=Essay()), "marked automatically"),
        (PracticeHint("Draw it.", body=FileUpload()), "marked automatically"),
        (PracticeHint("Read this.", body=TextOnly()), "marked automatically"),
        (PracticeHint("How many?", body=Numeric()), ""),
        (PracticeHint("Which?", body=ShortAnswer(answers(half=50))), "fully correct"),
    ],
)
def test_an_unusable_hint_is_refused_by_its_number(hint: PracticeHint, message: str) -> None:
    with pytest.raises(InvalidItemError, match=rf"{message}.*\(Hint 5\)"):
        replace(GUIDED, hints=(*GUIDED.hints, hint)).validate()


def test_hints_need_a_key_and_skills_a_name() -> None:
    with pytest.raises(InvalidItemError, match="can have hints"):
        replace(GUIDED, body=Essay()).validate()
    with pytest.raises(InvalidItemError, match="skill has no name"):
        replace(GUIDED, skills=(" ",)).validate()


@pytest.mark.parametrize("kind", MARKED_TYPES)
def test_a_sub_question_blocks_the_next_hint_until_it_is_solved(kind: type[AnyBody]) -> None:
    example = ITEMS[kind.kind()]
    item = replace(GUIDED, hints=(PracticeHint(example.text, body=example.body), PracticeHint("Last")))
    item.validate()
    walkthrough = Walkthrough(item, b"seed")
    (hint,) = walkthrough.shown
    hint.check()
    assert hint.review is not None
    assert hint.review.solution == ()
    assert not walkthrough.can_continue
    hint.response = Response(1, example.body.solution())
    hint.check()
    assert walkthrough.can_continue


def test_the_correct_option_of_a_sub_question_is_not_always_first() -> None:
    item = replace(GUIDED, hints=GUIDED.hints[2:])
    orders = {Walkthrough(item, bytes([seed])).shown[0].prompt.fields[0].order for seed in range(20)}
    assert orders == {(0, 1), (1, 0)}


@pytest.mark.parametrize("item", PROBLEMS, ids=lambda item: item.name)
def test_the_demos_problems_can_be_solved(item: QuizItem) -> None:
    item.validate()
    assert item.review(Response(0, item.body.solution()), 100).credit == FULL_CREDIT


def test_a_graded_quiz_and_its_results_have_the_attribution_but_no_hints() -> None:
    key = graded_quiz(replace(GUIDED, feedback=""))
    (prompt,) = key.content().prompts
    assert prompt.attribution == GUIDED.attribution
    scored = score_response(key.items[0], prompt, Response(0, ("1",)), ResponseMark())
    review = encode_review(key, 1, 1, [scored], show_answers=True)
    for sent in (encode(key.content()), review):
        assert b"SECRET" not in sent
        assert HINT_IMAGE.data not in sent
    long_hints = graded_quiz(replace(GUIDED, feedback="", hints=(PracticeHint("x" * 50_000),), images=()))
    assert len(encode_review(long_hints, 1, 1, [scored], show_answers=True)) == len(review)


def test_a_correction_can_change_hints_but_not_the_attribution() -> None:
    key = graded_quiz(GUIDED)
    assert key.corrected(0, replace(GUIDED, hints=GUIDED.hints[:1])).items[0].hints == GUIDED.hints[:1]
    with pytest.raises(InvalidQuizError):
        key.corrected(0, replace(GUIDED, attribution=""))


def test_moodle_xml_keeps_hints_with_their_images() -> None:
    hints = (PracticeHint(f"Look: ![Scales]({HINT_IMAGE.name})"), PracticeHint("Use $x^2$."))
    data, report = write_moodle_xml([replace(GUIDED, hints=hints, skills=(), attribution="")])
    assert report == []
    item = only(data.decode())
    assert item.hints == hints
    assert item.images == (HINT_IMAGE,)


def test_moodle_export_says_what_it_cannot_hold() -> None:
    data, (changed,) = write_moodle_xml([GUIDED])
    assert changed.notes == (
        "Sub-questions became hints, without their answers.",
        "Skills were left out.",
        "The source and licence were added to the question text.",
    )
    item = only(data.decode())
    assert item.text.endswith(GUIDED.attribution)
    assert "SECRET title" in item.hints[0].text
    assert "multiply" in item.hints[2].text


def test_moodle_import_reports_hints_that_could_never_be_shown() -> None:
    (result,) = read(
        '<quiz><question type="essay"><questiontext><text>Why?</text></questiontext>'
        "<hint><text>Think.</text></hint></question></quiz>"
    )
    assert result.item is not None
    assert "Hints were left out" in result.notes[0]


def test_a_moodle_backup_keeps_hints_with_their_images() -> None:
    xml = """<question_categories><question_category id="1"><name>Unit</name><questions><question id="2">
        <name>Sky</name><questiontext>Its colour?</questiontext><qtype>shortanswer</qtype>
        <defaultmark>1</defaultmark>
        <plugin_qtype_shortanswer_question><answers><answer id="3">
        <answertext>blue</answertext><fraction>1</fraction></answer></answers></plugin_qtype_shortanswer_question>
        <question_hints>
        <question_hint id="4"><hint>&lt;img src="@@PLUGINFILE@@/a.png" alt="Sky"&gt;</hint></question_hint>
        <question_hint id="5"><hint></hint><clearwrong>1</clearwrong></question_hint>
        </question_hints></question></questions></question_category></question_categories>"""
    files = {("question", "hint", "4", "/a.png"): HINT_IMAGE.data}
    (result,) = read_backup_questions(xml.encode(), lambda *address: files.get(address)).questions
    assert result.item is not None
    assert result.item.hints == (PracticeHint(f"![Sky]({HINT_IMAGE.name})"),)

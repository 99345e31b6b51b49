"""Moodle's random draws take the same questions here, or their quiz is not published."""

import json
from pathlib import Path

import pytest

from lms_desktop.assessment.quiz import RandomDraw
from lms_desktop.import_export.courses.model import CourseModel
from tests.import_export.course_models import find
from tests.support.files.course_exports import MoodleBackup, pack, quiz_slots, read_source, tags

EXPORTS = Path(__file__).parent / "exports"


@pytest.fixture(scope="module")
def course(tmp_path_factory: pytest.TempPathFactory) -> CourseModel:
    return read_source(EXPORTS / "moodle5-course.mbz", tmp_path_factory.mktemp("course")).model


def pool(model: CourseModel, title: str = "Practice") -> list[str]:
    quiz = find(model, title).quiz
    assert quiz
    draws = [entry for entry in quiz.plan.entries if isinstance(entry, RandomDraw)]
    return sorted(model.questions[key].title for draw in draws for key in draw.items)


def practice(folder: Path, slots: str) -> CourseModel:
    """Import a practice quiz. Category 1 has Q1 and Q2, its child 2 has Q3, and 3 has Q4 and a STACK one."""
    answers = f"<plugin><answers><answer>{tags(answertext='cell', fraction=1)}</answer></answers></plugin>"

    def question(key: int, kind: str = "shortanswer", text: str = "") -> str:
        fields = tags(name=f"Q{key}", questiontext=text or f"Q{key}?", qtype=kind, defaultmark=1)
        tag = f'<tags><tag id="{key}">{tags(name=key + 1)}</tag></tags>'
        return f'<question id="{key}">{fields}{answers}{tag}</question>'

    categories = "".join(
        f'<question_category id="{key}">{tags(name=key, parent=parent)}'
        f"<questions>{questions}</questions></question_category>"
        for key, parent, questions in (
            (1, 0, question(1) + question(2) + question(8, "random", "0") + question(9, "random", "1")),
            (2, 1, question(3)),
            (3, 0, question(4) + question(5, "stack")),
        )
    )
    backup = MoodleBackup()
    backup.section("Week 1")
    backup.add("quiz", "Practice", slots, grade=0, reviewrightanswer=4352)
    backup.files["questions.xml"] = f"<question_categories>{categories}</question_categories>"
    return read_source(pack(folder / "course.zip", backup.finish()), folder).model


def draw(category_id: int = 1, **filters: object) -> str:
    return json.dumps({"filter": {"category": {"values": [category_id]}, **filters}})


@pytest.mark.parametrize(
    ("title", "expected"),
    [
        ("whole exam bank", "EXAM1 EXAM2"),
        ("tags all", "Tboth"),
        ("tags any", "Tboth Teasy Thard"),
        ("not hard", "Teasy Tnone"),
        ("type filter", "mc multi"),
    ],
)
def test_draws_take_what_moodle_takes(course: CourseModel, title: str, expected: str) -> None:
    assert pool(course, title) == expected.split()


def test_categories_of_one_name_in_two_banks_stay_apart(tmp_path: Path) -> None:
    model = read_source(EXPORTS / "moodle5-practice.mbz", tmp_path).model
    assert pool(model, "practice same name") == ["P1", "P2"]
    assert not find(model, "practice same name").draft_reason
    categories = {question.title: question.item.category for question in model.questions if question.item}
    assert (categories["P1"], categories["EXAM1"]) == ("Practice/Unit 1", "Exams/Unit 1")


@pytest.mark.parametrize(
    ("condition", "reason"),
    [
        (draw(questiontext={"values": ["Q1"]}), "(questiontext)"),
        (draw(category={"values": [1], "jointype": 0}), "(category)"),
        (draw(category={"values": [1, 3]}), "(category)"),
        (draw(7), "no questions"),
        ("{", "could not be read"),
        (draw(2), "left out"),
    ],
)
def test_a_draw_that_differs_keeps_its_quiz_a_draft(tmp_path: Path, condition: str, reason: str) -> None:
    quiz = find(practice(tmp_path, quiz_slots(draw(2), condition)), "Practice")
    assert not quiz.is_skipped
    assert "random draw" in quiz.draft_reason
    assert reason in " ".join(quiz.notes)


def test_filters_that_exclude_nothing_do_not_make_a_draft(tmp_path: Path) -> None:
    condition = draw(
        jointype=2,
        hidden={"values": [0]},
        qtagids={"jointype": 1, "values": [""]},
        qtype={"jointype": 0, "values": ["essay"]},
    )
    model = practice(tmp_path, quiz_slots(condition))
    assert pool(model) == ["Q1", "Q2"]
    assert not find(model, "Practice").draft_reason


def test_a_quiz_without_its_bank_says_so(tmp_path: Path) -> None:
    quiz = find(practice(tmp_path, quiz_slots(draw(7))), "Practice")
    assert quiz.is_skipped
    assert "random draw" in " ".join(quiz.notes)


def test_unsupported_questions_of_a_pool_are_counted(tmp_path: Path) -> None:
    assert "unsupported: 1." in " ".join(find(practice(tmp_path, quiz_slots(draw(3))), "Practice").notes)


@pytest.mark.parametrize(("key", "expected"), [(8, "Q1 Q2"), (9, "Q1 Q2 Q3")])
def test_an_old_random_question_decides_on_subcategories(tmp_path: Path, key: int, expected: str) -> None:
    slot = f"<question_instance>{tags(questionid=key, maxmark=1)}</question_instance>"
    assert pool(practice(tmp_path, f"<question_instances>{slot}</question_instances>")) == expected.split()


def test_a_tag_whose_name_is_a_number_is_not_the_tag_with_that_id(tmp_path: Path) -> None:
    assert pool(practice(tmp_path, quiz_slots(draw(qtagids={"values": [2]})))) == ["Q2"]


def test_an_old_draw_finds_its_tags_by_name(tmp_path: Path) -> None:
    condition = json.dumps({"questioncategoryid": 1, "tags": ["1,2"]})
    assert pool(practice(tmp_path, quiz_slots(condition))) == ["Q1"]

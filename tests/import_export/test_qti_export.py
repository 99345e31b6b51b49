"""Quizzes in the standard part of a cartridge."""

from html import unescape
from pathlib import Path
from urllib.parse import unquote

import pytest
from lxml import etree, html
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw
from lms_desktop.assessment.text import item_html, item_plain_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.import_export.courses.cartridge_writer import QUESTIONS_FILE, CartridgeWriter
from lms_desktop.import_export.courses.model import MODEL_FILE, CourseItem, CourseModel, CourseQuestion, Kind
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.support.files.course_exports import pack, read_source
from tests.support.quizzes.quiz_items import GUIDED, HINT_IMAGE, ITEMS, answers

QUIZ_FILE = "items/1.xml"


class Export:
    """A course with one quiz, without the files that only this app and Moodle read."""

    def __init__(self, *items: QuizItem, plan: QuizPlan | None = None, published: bool = True) -> None:
        plan = plan or QuizPlan(tuple(map(FixedQuestion, range(len(items)))))
        quiz = CourseItem(
            1, Kind.QUIZ, "Test", "No notes.", published=published, quiz=QuizDraft("Test", plan=plan)
        )
        questions = tuple(CourseQuestion(item.title, item) for item in items)
        writer = CartridgeWriter(CourseModel("Science", (quiz,), questions, {}, GradingScheme()))
        self.files = {
            name: data for name, data in writer.documents() if name not in (MODEL_FILE, QUESTIONS_FILE)
        }
        self.notes = " ".join(writer.report[0].notes)

    def find_all(self, path: str) -> list[etree._Element]:
        root = etree.fromstring(self.files[QUIZ_FILE])
        return list(root.iterfind(f".//{path}", root.nsmap))

    def keys(self) -> list[list[str]]:
        """Return the answers that each question's first condition names, which is all that cc2olx reads."""
        keys = []
        for item in self.find_all("item"):
            options = {
                label.get("ident"): label.findtext(".//{*}mattext")
                for label in item.iter("{*}response_label")
            }
            condition = item.find(".//{*}respcondition")
            assert condition.get("continue") == "No"
            tests = condition.findall("*/{*}varequal") + condition.findall("*/{*}and/{*}varequal")
            keys.append([options.get(test.text, test.text) for test in tests])
        return keys

    def read(self, folder: Path) -> CourseModel:
        return read_source(pack(folder / "course", self.files), folder).model

    def read_question(self, folder: Path) -> QuizItem:
        (question,) = self.read(folder).questions
        assert question.item
        return question.item


@pytest.mark.parametrize(
    ("kind", "keys", "note"),
    [
        ("single_choice", [["Mercury"]], ""),
        ("true_false", [["False"]], ""),
        ("multiple_choice", [["bat", "whale"]], "partial credit, some feedback"),
        ("short_answer", [["Lisbon"]], "partial credit"),
        ("numeric", [["1.5", "1.5 m"]], "tolerances"),
        ("algebraic", [["(x+1)(x+2)"]], "equivalent expressions"),
        ("blanks", [["100"], ["ice"], ["gas"]], "exact points"),
        ("matching", [["Paris"], ["Oslo"]], "separate question"),
        ("categorisation", [["Mammal"], ["None of these"], ["Bird"], ["Mammal"]], "separate question"),
        ("essay", [[]], "notes for graders"),
    ],
)
def test_each_type_keeps_its_key_and_reports_what_changed(
    kind: str, keys: list[list[str]], note: str
) -> None:
    export = Export(ITEMS[kind])
    assert export.keys() == keys
    assert note in export.notes if note else not export.notes
    assert not any(b"SECRET" in etree.tostring(shown) for shown in export.find_all("presentation"))


@pytest.mark.parametrize("chosen", "012")
def test_a_choice_is_scored_and_explained_as_before(tmp_path: Path, chosen: str) -> None:
    original = ITEMS["single_choice"]
    copy = Export(original).read_question(tmp_path)
    response = Response(0, (chosen,))
    assert copy.review(response, copy.points) == original.review(response, original.points)


def test_every_accepted_answer_stays_correct(tmp_path: Path) -> None:
    body = ShortAnswer(answers(NaCl=100, halite=100), case_sensitive=True)
    copy = Export(QuizItem("Salt?", body)).read_question(tmp_path)
    earned = [copy.review(Response(0, (typed,)), 100).credit for typed in ("NaCl", "halite", "nacl")]
    assert earned == [FULL_CREDIT, FULL_CREDIT, 0]


def test_a_key_with_wildcards_is_left_to_the_grader(tmp_path: Path) -> None:
    export = Export(QuizItem("Why?", ShortAnswer(answers(**{"*tilt*": 100}), wildcards=True)))
    assert isinstance(export.read_question(tmp_path).body, Essay)
    assert "wildcards, automatic grading" in export.notes


@pytest.mark.parametrize("text", ["Is $a<b$ and $b>c$?", "What is `17%10`?", "Explain `<b>&amp;</b>`."])
def test_a_text_survives_being_decoded_once_or_twice(tmp_path: Path, text: str) -> None:
    export = Export(QuizItem(text, Essay()))
    (stem,) = export.find_all("presentation/material/mattext")
    decoded_twice = html.fromstring(unquote(unescape(stem.text)))
    assert decoded_twice.text_content() == html.fromstring(stem.text).text_content()
    assert item_plain_text(export.read_question(tmp_path).text) == item_plain_text(text)


def test_options_keep_their_formulas_and_markup(tmp_path: Path) -> None:
    body = SingleChoice(answers(**{"$x<2$": 100, "10<sup>3</sup>": 0, "salt & water": 0}))
    export = Export(QuizItem("Which?", body))
    assert export.keys() == [[r"\(x<2\)"]]
    (field,) = export.read_question(tmp_path).body.fields()
    assert list(map(item_html, field.options)) == [item_html(option.text) for option in body.options]


@pytest.mark.parametrize("published", [True, False])
def test_images_are_in_the_file_base_and_as_private_as_their_quiz(tmp_path: Path, published: bool) -> None:
    export = Export(replace(GUIDED, text=f"![Scales]({HINT_IMAGE.name})"), published=published)
    assert f"$IMS-CC-FILEBASE$/questions/{HINT_IMAGE.name}".encode() in export.files[QUIZ_FILE]
    copy = export.read_question(tmp_path)
    assert copy.images == (HINT_IMAGE,)
    assert GUIDED.attribution in copy.text
    quiz, image, *_private = etree.fromstring(export.files["imsmanifest.xml"]).iter("{*}resource")
    for resource in (quiz, image):
        assert (b"Instructor" in etree.tostring(resource)) != published


def test_settings_and_instructions_are_kept_and_a_draw_asks_its_pool(tmp_path: Path) -> None:
    settings = QuizSettings(attempts=3, minutes=20)
    export = Export(ITEMS["single_choice"], ITEMS["true_false"], plan=QuizPlan((RandomDraw(""),), settings))
    (item,) = (item for item in export.read(tmp_path).items if item.quiz)
    assert item.quiz
    assert item.quiz.plan == QuizPlan((FixedQuestion(0), FixedQuestion(1)), settings)
    assert item.text == "No notes."
    assert "will not draw at random" in export.notes


def test_an_unsupported_question_is_named_and_a_passage_joins_the_next_one(tmp_path: Path) -> None:
    export = Export(ITEMS["text_only"], ITEMS["file_upload"], ITEMS["essay"])
    assert (
        item_plain_text(export.read_question(tmp_path).text) == "Check your answers. Why are there seasons?"
    )
    assert ITEMS["file_upload"].title in export.notes


@pytest.mark.parametrize("items", [(), (ITEMS["file_upload"],)])
def test_a_quiz_without_usable_questions_is_reported(items: tuple[QuizItem, ...]) -> None:
    export = Export(*items)
    assert QUIZ_FILE not in export.files
    assert "Only LMS Desktop" in export.notes


def test_a_questions_link_to_a_page_is_reported() -> None:
    export = Export(replace(ITEMS["single_choice"], text="Read [the page](item:5)."))
    assert "links to other items" in export.notes
    assert b"item:5" not in export.files[QUIZ_FILE]

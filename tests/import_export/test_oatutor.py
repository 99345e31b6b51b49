"""OATutor's problems become questions that mark typed answers, or are held back with a reason."""

from collections.abc import Callable
from fractions import Fraction
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.text import item_html, item_plain_text
from lms_desktop.assessment.types.base import ItemBody
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.import_export.courses.model import CourseFileError, CourseModel, CourseQuestion, ImportChoice
from lms_desktop.import_export.courses.oatutor import texts
from lms_desktop.import_export.courses.oatutor.collection import OATutorCollection
from lms_desktop.import_export.courses.oatutor.files import MAX_FILE_BYTES, OATutorFiles
from tests.support.files.course_exports import pack, png, read_source
from tests.support.files.oatutor import ROOT, OATutorContent, hint, scaffold, small_collection, step

Convert = Callable[..., CourseQuestion]
SUM = ("Add: $$3+4$$", "$$7$$")


def open_collection(path: Path) -> OATutorCollection:
    files = OATutorFiles.open(path)
    assert files is not None
    return OATutorCollection(files)


def first_lesson(path: Path) -> CourseModel:
    collection = open_collection(path)
    collection.add(0)
    return collection.build().model


@pytest.fixture
def content() -> OATutorContent:
    return OATutorContent()


@pytest.fixture
def convert(content: OATutorContent, tmp_path: Path) -> Convert:
    def convert_problem(*steps: Any, **fields: Any) -> CourseQuestion:
        content.add("p1", *steps, **fields)
        (question,) = first_lesson(pack(tmp_path / "content.zip", content.files)).questions
        return question

    return convert_problem


def accepted(question: CourseQuestion) -> QuizItem:
    assert question.item is not None, question.notes
    return question.item


def reason(question: CourseQuestion) -> str:
    assert question.item is None
    return " ".join(question.notes)


def mark(body: ItemBody | None, typed: str) -> Fraction | None:
    assert body is not None
    return body.evaluate(Response(0, (typed,))).fraction


@pytest.mark.parametrize("name", ["content.zip", "unpacked", f"unpacked/{ROOT}"])
def test_a_chosen_lesson_becomes_a_draft_practice_quiz(tmp_path: Path, name: str) -> None:
    pack(tmp_path / name.partition("/")[0], small_collection().files)
    assert open_collection(tmp_path / name).choices.options == (
        ImportChoice("Algebra", "Lesson 1 Signs", 2),
        ImportChoice("Algebra", "Lesson 2 Fractions", 1),
        ImportChoice("Statistics", "Lesson 1 Means", 1),
    )
    model = first_lesson(tmp_path / name)
    (quiz,) = model.items
    assert quiz.draft_reason
    assert quiz.notes == ("Problems held back: 1 of 2.",)
    assert quiz.quiz is not None
    assert quiz.quiz.plan.settings.practice
    assert len(quiz.quiz.plan.entries) == 1
    good, wrong = model.questions
    assert accepted(good).skills == ("Work with signs",)
    assert accepted(good).category == "OATutor/Algebra/Lesson 1 Signs"
    assert "cube2" in wrong.title


def test_courses_that_share_a_lesson_id_keep_their_own_problems(
    content: OATutorContent, tmp_path: Path
) -> None:
    content.add("p1", step("How many?", "$$1$$"), course="Original")
    content.add("p2", step("How many now?", "$$2$$"), course="Copy")
    collection = open_collection(pack(tmp_path / "content.zip", content.files))
    collection.add(0)
    collection.add(1)
    assert [lesson.size for lesson in collection.choices.options] == [1, 1]
    assert len({item.plan_id for item in collection.build().model.items}) == 2


@pytest.mark.parametrize(
    ("question", "key", "right", "wrong"),
    [
        (r"Simplify $$\frac{18}{24}$$", r"$$\frac{3}{4}$$", ["3/4", "0.75"], ["18/24", "9/12"]),
        (r"Divide: $$\frac{42}{6}$$", "$$7$$", ["7"], ["42/6", "6"]),
        ("Simplify $$41$$ - $$26$$", "$$15$$", ["15"], ["67"]),
        ("Simplify $$3x+4x$$", "$$7x$$", ["7x", "x*7"], ["3x+4x"]),
        (r"Multiply $$3\left(x-4\right)$$", "$$3x-12$$", ["-12+3x"], ["3(x-4)"]),
        ("Factor $$x^2+9x+14$$", "$$(x+2) (x+7)$$", ["(7+x)(x+2)"], ["x^2+9x+14"]),
        (r"Simplify $$\sqrt{75}$$", r"$$5\sqrt{3}$$", ["5sqrt(3)", "5√3"], ["sqrt(75)"]),
        ("Simplify $$x y y$$", "$${xy}^2$$", ["x y^2"], ["(xy)^2", "xyy"]),
        (r"Simplify $$2\sqrt{a}+\sqrt{b}$$", r"$$2\sqrt{a}+\sqrt{b}$$", ["2sqrt(a)+sqrt(b)"], ["3sqrt(a)"]),
        ("Solve $$2x+1=9$$", "$$x=4$$", ["4", "x = 4"], ["9"]),
        ("Expand $$x(x+5)$$", "$$x^2$$ + $$5x$$", ["5x+x^2"], ["x(x+5)"]),
    ],
)
def test_right_answers_are_marked_right_and_copies_of_the_question_wrong(
    convert: Convert, question: str, key: str, right: list[str], wrong: list[str]
) -> None:
    item = accepted(convert(step(question, key)))
    assert [mark(item.body, typed) for typed in right] == [1] * len(right)
    assert [mark(item.body, typed) for typed in wrong] == [0] * len(wrong)
    assert mark(item.body, item.body.solution()[0]) == 1


@pytest.mark.parametrize(
    ("question", "right", "wrong"),
    [
        (r"Simplify $$\left(-2\right)^5$$", "$$-32$$", "$$32$$"),
        (r"Simplify $$\left(a b\right)^3$$", "$$a^3 b^3$$", "$${ab}^3$$"),
        (r"Simplify $$\sqrt{9x^2}$$", "$$3x$$", "$$9x$$"),
        ("Factor $$x^2-9$$", "$$(x-3)(x+3)$$", "$$(x-3)^2$$"),
        ("Evaluate $$x^2+1$$ when $$x=-3$$", "$$10$$", "$$-8$$"),
        (r"What is $$\frac{20}{3}$$?", "$$6.67$$", "$$6.57$$"),
        (r"Evaluate $$\sqrt{50}$$ to the nearest whole number.", "$$7$$", "$$8$$"),
        ("Solve $$3x=10$$", "$$3.33$$", "$$30$$"),
        (r"Find the value of the variable: $$\frac{6}{8}=\frac{y}{4}$$", "$$3$$", "$$24$$"),
        ("Combine the terms of $$2w+3w$$", "$$5w$$", "$$6w$$"),
    ],
)
def test_a_key_that_contradicts_its_question_is_held_back(
    convert: Convert, question: str, right: str, wrong: str
) -> None:
    accepted(convert(step(question, right)))
    assert "recomputing" in reason(convert(step(question, wrong)))
    assert "recomputing" in reason(convert(step(question, wrong, right, wrong)))


@pytest.mark.parametrize(
    ("question", "key"),
    [
        ("Find the degree of $$x^3+x$$", "$$3$$"),
        (r"Find the reciprocal of $$\frac{2}{7}$$", r"$$\frac{7}{2}$$"),
        (r"Simplify $$\left(1+i\right)^2$$", "$$2i$$"),
        ("Evaluate $$2sin(30)$$", "$$1$$"),
        (r"Evaluate cos $$\frac{\pi}{3}$$", r"$$\frac{1}{2}$$"),
        ("A walker covers 3 km in each of 4 hours. How many km is that?", "$$7$$"),
        ("Solve $$x^2=9$$", "$$3$$"),
        (r"What is $$\frac{20}{3}$$?", "$$6.67$$"),
        ("Write $$0.5$$ as a fraction.", r"$$\frac{1}{2}$$"),
        ("Is it a function?", "Yes"),
        ("Find it.", "$$x<3$$"),
        ("Find it.", r"$$\begin{bmatrix} 1 & 2 \end{bmatrix}$$"),
    ],
)
def test_a_key_that_was_not_confirmed_marks_nothing(convert: Convert, question: str, key: str) -> None:
    converted = convert(step(question, key))
    assert mark(accepted(converted).body, "12") is None
    assert key.strip("$") in accepted(converted).feedback.replace("\\<", "<")
    assert converted.notes == ()

    hints = accepted(convert(step(*SUM, hints=[scaffold(question, key)]))).hints
    assert [entry.body for entry in hints] == [None, None]
    assert "may be wrong" in hints[1].text


def test_a_self_marked_question_keeps_its_options_and_hints(convert):
    hints = [hint("Try dividing.", title="Factors"), scaffold("What is $$14/2$$?", "$$7$$")]
    item = accepted(convert(step("Which is prime?", "$$7$$", "$$9$$", "$$7$$", hints=hints)))
    assert item_plain_text(item.text) == "Practice Which is prime? 7 9"
    assert item_plain_text(item.feedback) == (
        "OATutor's answer, which may be wrong: 7 Factors Try dividing. What is 14/2? "
        "OATutor's answer, which may be wrong: 7"
    )


def test_a_wrong_nested_sub_question_holds_back_every_step(convert: Convert) -> None:
    nested = scaffold("What is $$b^2$$?", "$$49$$", subHints=[scaffold("What is $$6+7$$?", "$$12$$")])
    question = convert(step("How many?", "$$1$$"), step("And now?", "$$2$$", hints=[nested]))
    assert reason(question) == "Sub-question: The answer seems wrong: recomputing 6 + 7 does not give 12."


def test_nested_hints_follow_their_parent(convert: Convert) -> None:
    nested = scaffold("What is $$2-5$$?", "$$-3$$", "$$3$$", "$$-3$$", subHints=[hint("Count the factors.")])
    hints = [hint("First", title="About $$x^2$$"), nested, hint("Last")]
    item = accepted(convert(step(*SUM, hints=hints)))
    assert [entry.text for entry in item.hints] == [
        "First",
        r"What is \(2-5\)?",
        "Count the factors.",
        "Last",
    ]
    assert item.hints[0].title == "About x²"
    assert mark(item.hints[1].body, "1") == 1


@pytest.mark.parametrize(
    "text",
    [
        "$$x**2$$",
        "x**2 + 1",
        r"$$\fracsin{x}{2}$$",
        "$$x+1 and more",
        r"$$\frac{1}{2$$",
        r"$$\left(x+1$$",
        r"\frac{1}{2}",
        r"\sqrt x+1",
        "$$5% of x$$",
    ],
)
def test_a_broken_formula_anywhere_is_held_back(convert: Convert, text: str) -> None:
    assert "formula is broken" in reason(convert(step(text, "$$1$$")))
    assert "formula is broken" in reason(convert(step("Which?", "one", "one", text)))
    assert "formula is broken" in reason(convert(step("How many?", "$$1$$", hints=[hint(text)])))


def test_a_symbol_outside_of_a_formula_is_not_a_broken_formula(convert: Convert) -> None:
    item = accepted(convert(step(r"Is \alpha \neq \theta?\nu is 1.", "Yes")))
    assert item_plain_text(item.text) == "Practice Is α ≠ θ? u is 1."


def test_text_is_shown_as_it_was_written(convert: Convert) -> None:
    body = r"It costs $5 or $6, *not* <b>$$7$$</b>.\nIs $$x \neq 2$$ $$___$$?"
    item = accepted(convert(step("1. Count", "$$1$$"), body=body))
    assert item_plain_text(item.text) == "Practice It costs $5 or $6, *not* <b>7</b>. Is x ≠ 2 ___? 1. Count"
    assert "<br" in item_html(item.text)


def test_a_formula_that_is_split_into_parts_is_still_checked(convert: Convert) -> None:
    question = "b) Simplify $$82$$ / $$2$$"
    assert mark(accepted(convert(step(question, "$$41$$"))).body, "82/2") == 0
    assert "recomputing" in reason(convert(step(question, "$$42$$")))


def test_repeated_options_are_merged_and_shuffled(convert: Convert) -> None:
    question = convert(step(*SUM, "$$7$$", "$$8$$", "$$7$$"))
    body = accepted(question).body
    assert isinstance(body, SingleChoice)
    assert [option.credit > 0 for option in body.options] == [True, False]
    assert body.shuffle
    assert question.notes == ("Repeated options were merged.",)
    assert "not one of the options" in reason(convert(step("Which is prime?", "$$7$$", "$$8$$", "$$9$$")))


def test_variables_take_values_that_belong_together(convert: Convert) -> None:
    variables = {"n": ["3", "4"], "square": ["9", "16"]}
    question = convert(step("Evaluate $${@{n}}^2$$", "@{square}"), variabilization=variables)
    assert mark(accepted(question).body, "9") == 1
    assert "first values" in question.notes[0]
    assert "“m” has no value" in reason(convert(step("Double @{m}.", "$$2$$"), variabilization=variables))


def test_figures_are_recognised_by_their_content(convert: Convert, content: OATutorContent) -> None:
    content.put("p1/figures/figure1.gif", png("red"))
    content.put("p1/figures/figure2.gif", png("blue"))
    content.put("p1/figures/figure3.gif", "<html>Not found</html>")
    hints = [hint("Look: ##figure2.gif## again")]
    item = accepted(convert(step(r"How many?\n##figure1.gif", "$$1$$", hints=hints)))
    (shown,) = item.prompt().images
    assert shown.name.endswith(".png")
    assert shown.data == png("red")
    assert item.images[1].name in item.feedback
    for name in ("figure3.gif", "figure4.gif", "../../../README.md"):
        assert f"{name} is missing" in reason(convert(step(f"##{name}##", "$$1$$")))


def test_each_question_names_its_own_licence_and_that_of_its_hints(convert: Convert) -> None:
    licence = "https://creativecommons.org/licenses/by-nc-sa/4.0/"
    item = accepted(convert(step("How many?", "$$1$$", hints=[hint("Count.")]), license=licence))
    assert item_plain_text(item.attribution) == "Our Algebra, CC BY-NC-SA 4.0 · Hint Writers, CC BY 4.0"
    assert licence in item.attribution


def test_a_hint_that_states_no_licence_has_that_of_its_problem(convert: Convert) -> None:
    hints = [hint("Count.", oer="", license="")]
    item = accepted(convert(step(*SUM, hints=hints)))
    assert [entry.text for entry in item.hints] == ["Count."]
    assert item_plain_text(item.attribution) == "Our Algebra, CC BY 4.0"
    assert reason(convert(step("How many?", "$$1$$", hints=hints), license="")) == "It states no licence."


@pytest.mark.parametrize("licence", ["CC4.0", "openstax", "https://book.example/terms <All rights reserved>"])
def test_nothing_is_imported_without_a_licence(convert: Convert, licence: str) -> None:
    assert "licence" in reason(convert(step("How many?", "$$1$$"), license=licence))
    question = convert(step(*SUM, hints=[hint("Count."), hint("Again.", license=licence)]))
    assert accepted(question).hints == ()
    assert "hints were left out" in question.notes[0]


@pytest.mark.parametrize(
    "path",
    [
        "cube2/cube2.json",
        "cube2/steps/cube2a/cube2a.json",
        "cube2/steps/cube2a/tutoring/cube2aDefaultPathway.json",
    ],
)
@pytest.mark.parametrize(
    "data",
    [b'{"title": ', b"[1]", b"\xff\xfe\xfd", b"[" * 100_000, b'{"title": "\\ud800", "stepAnswer": 5}', None],
    ids=["cut", "wrong type", "binary", "deep", "surrogate", "huge"],
)
def test_a_malformed_problem_is_reported_and_the_others_are_read(
    tmp_path: Path, path: str, data: bytes | None
) -> None:
    content = small_collection()
    content.add("cube2", step("How many?", "$$1$$"))
    content.put(path, data or b" " * (MAX_FILE_BYTES + 1))
    good, malformed = first_lesson(pack(tmp_path / "content.zip", content.files)).questions
    assert good.item is not None
    assert "cube2" in malformed.title
    assert Path(path).name in reason(malformed)


def test_a_link_in_a_folder_is_not_followed(content: OATutorContent, tmp_path: Path) -> None:
    content.add("p1", step("##figure1.gif##", "$$1$$"))
    figures = pack(tmp_path / "unpacked", content.files) / ROOT / "content-pool/p1/figures"
    (tmp_path / "private").mkdir()
    (tmp_path / "private/figure1.gif").write_bytes(png("red"))
    try:
        figures.symlink_to(tmp_path / "private", target_is_directory=True)
    except OSError:
        pytest.skip("this account cannot create links")
    assert "is missing" in reason(first_lesson(tmp_path / "unpacked").questions[0])


def test_an_incomplete_download_is_not_imported_as_loose_files(tmp_path: Path) -> None:
    archive = pack(tmp_path / "content.zip", small_collection().files)
    archive.write_bytes(archive.read_bytes()[:3_000])
    assert OATutorFiles.open(archive) is None
    with pytest.raises(CourseFileError, match="Download it again"):
        read_source(archive, tmp_path)


def test_words_that_the_converter_loses_are_named(convert: Convert, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(texts, "escape_markdown", lambda text: text.replace("twice", ""))
    (note,) = convert(step("Add 2 twice.", "4")).notes
    assert "missing: “twice”." in note

"""QTI as Brightspace, Blackboard, ILIAS, Canvas's New Quizzes and qti-package-maker write it."""

from fractions import Fraction
from pathlib import Path

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.categorisation import Categorisation
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.import_export.questions.conversion import ConvertedItem
from lms_desktop.import_export.questions.reader import read_package_questions, read_questions
from tests.support.files.course_exports import png
from tests.support.files.question_formats import canvas_item, only, percent, read

EXPORTS = Path(__file__).parent / "exports"
SHOWS_CORRECT = '<displayfeedback linkrefid="correct"/>'


def material(text: str) -> str:
    return f'<material><mattext texttype="text/html">{text}</mattext></material>'


def choices(cardinality: str, *names: str) -> str:
    labels = "".join(f'<response_label ident="{name}">{material(name)}</response_label>' for name in names)
    return (
        f'{material("Which?")}<response_lid ident="R" rcardinality="{cardinality}">'
        f"<render_choice>{labels}</render_choice></response_lid>"
    )


def blank(name: str = "R", rows: int = 1) -> str:
    box = f'<render_fib rows="{rows}"><response_label ident="{name}_ANS"/></render_fib>'
    return f'<response_str ident="{name}">{box}</response_str>'


def equals(value: str, name: str = "R") -> str:
    return f'<varequal respident="{name}">{value}</varequal>'


def between(low: str, high: str) -> str:
    return f'<vargte respident="R">{low}</vargte><varlte respident="R">{high}</varlte>'


def rule(tests: str, outcome: int | str = 100) -> str:
    action = outcome if isinstance(outcome, str) else f"<setvar>{outcome}</setvar>"
    return f"<respcondition><conditionvar>{tests}</conditionvar>{action}</respcondition>"


def field(label: str, value: str) -> str:
    content = f"<fieldlabel>{label}</fieldlabel><fieldentry>{value}</fieldentry>"
    return f"<qtimetadatafield>{content}</qtimetadatafield>"


def qti12(shown: str, rules: str = "", extra: str = "", **metadata: str) -> ConvertedItem:
    """Import one item. Blackboard's metadata become elements, and the others fields."""
    fields = "".join(field(*pair) for pair in metadata.items() if not pair[0].startswith("bbmd"))
    elements = "".join(f"<{tag}>{text}</{tag}>" for tag, text in metadata.items() if tag.startswith("bbmd"))
    (result,) = read(
        f'<questestinterop><item ident="i"><itemmetadata><qtimetadata>{fields}</qtimetadata>{elements}'
        f"</itemmetadata><presentation><flow>{shown}</flow></presentation>"
        f"<resprocessing>{rules}</resprocessing>{extra}</item></questestinterop>"
    )
    return result


def imported(result: ConvertedItem) -> QuizItem:
    assert result.item, result.notes
    return result.item


def shares(result: ConvertedItem, *responses: str) -> list[Fraction | None]:
    """Score each response, in which "|" separates the blanks."""
    body = imported(result).body
    return [body.evaluate(Response(0, tuple(response.split("|")))).fraction for response in responses]


def test_brightspace_layout_is_not_an_input() -> None:
    result = qti12("<response_extension/>" + choices("Single", "Liver", "Heart"), rule(equals("Heart")))
    assert shares(result, "0", "1") == [0, 1]


@pytest.mark.parametrize("points", [50, 100])
def test_unequal_points_in_a_canvas_short_answer_are_reported(points: int) -> None:
    rules = rule(equals("heart")) + rule(equals("pump"), points)
    result = qti12(material("Which?") + blank(), rules, question_type="short_answer_question")
    assert shares(result, "heart", "pump") == [1, 1]
    assert any("different points" in note for note in result.notes) == (points != 100)


def test_brightspace_blanks_each_count_once() -> None:
    keys = [("heart", "A_ANS"), ("Heart", "A_ANS"), ("blood", "B_ANS")]
    rules = "".join(rule(equals(*key), 50) for key in keys)
    result = qti12(blank("A") + material("pumps") + blank("B"), rules, qmd_questiontype="Fill in the Blanks")
    assert shares(result, "heart|blood", "heart|air") == [1, Fraction(1, 2)]


@pytest.mark.parametrize("grading", [0, 1])
def test_brightspace_counters_give_the_key(grading: int) -> None:
    count = '<setvar varname="D2L_Correct" action="Add">1</setvar>'
    tests = (equals("Heart"), equals("Liver"), f"<not>{equals('Salt')}</not>")
    layout = f"<response_extension><grading_type>{grading}</grading_type></response_extension>"
    shown = layout + choices("Multiple", "Heart", "Liver", "Salt")
    result = qti12(shown, "".join(rule(test, count) for test in tests), qmd_questiontype="Multi-Select")
    assert shares(result, "0,1", "0", "0,1,2") == [1, 0, 0]
    assert bool(result.notes) == bool(grading)


def test_brightspace_essay_keeps_its_model_answer() -> None:
    key = f"<answer_key>{material('It pumps.')}</answer_key>"
    result = qti12(material("Why?") + blank(rows=9), "", key, qmd_questiontype="Long Answer")
    assert (imported(result).body, result.notes) == (Essay("It pumps."), ())


@pytest.mark.parametrize("wrapper", ["{}", "<flow>{}</flow>"])
def test_a_single_blank_stays_in_its_sentence(wrapper: str) -> None:
    shown = material("The") + wrapper.format(blank()) + material("pumps blood.")
    assert imported(qti12(shown, rule(equals("heart")))).text == "The [[blank 1]] pumps blood."


def test_a_blank_stays_between_the_texts_of_its_own_input() -> None:
    shown = f'<response_str ident="R">{material("The")}<render_fib/>{material("pumps.")}</response_str>'
    assert imported(qti12(shown, rule(equals("heart")))).text == "The [[blank 1]] pumps."


def test_a_blank_that_is_graded_by_hand_stays_in_its_sentence() -> None:
    assert imported(qti12(material("The") + blank() + material("pumps."))).text == "The _____ pumps."


def test_canvas_points_vary_by_answer() -> None:
    rules = rule(equals("Heart"), 4) + rule(equals("Artery"), 1)
    shown = choices("Single", "Heart", "Artery", "Liver")
    result = qti12(shown, rules, question_type="multiple_choice_question")
    assert shares(result, "0", "1", "2") == [1, Fraction(1, 4), 0]


def test_canvas_all_or_nothing_is_found_anywhere_in_the_item() -> None:
    algorithm = field("scoring_algorithm", "AllOrNothing")
    shown = choices("Multiple", "Heart", "Liver", "Salt")
    rules = rule(equals("Heart") + equals("Liver"))
    result = qti12(shown, rules, algorithm, question_type="multiple_answers_question")
    assert shares(result, "0,1", "0") == [1, 0]
    matching = only(canvas_item("matching", "Match.").replace("</item>", f"{algorithm}</item>"))
    assert percent(matching, ["cats", "cats"]) == 0
    assert percent(matching, ["cats", "dogs"]) == 100


@pytest.mark.parametrize(
    ("label", "kind", "inputs"),
    [
        ("QUESTIONTYPE", "assFormulaQuestion", ""),
        ("bbmd_questiontype", "Calculated", blank()),
        ("qmd_questiontype", "Arithmetic", blank()),
    ],
)
def test_formula_questions_are_reported(label: str, kind: str, inputs: str) -> None:
    result = qti12(material("Double $v1.") + inputs, **{label: kind})
    assert result.item is None
    assert kind in result.notes[0]


def test_automatic_marking_is_never_lost_silently() -> None:
    shown = material("Which organ?")
    key = rule(equals("heart"))
    assert qti12(shown, key).notes
    assert qti12(shown + blank(), cc_profile="cc.fib.v0p1").notes
    assert qti12(shown + blank(), QUESTIONTYPE="TEXT QUESTION", termrelation="any").notes
    essay = qti12(shown + blank(), key, question_type="essay_question")
    assert essay.notes
    assert imported(essay).body == Essay("heart")


@pytest.mark.parametrize("box", ['<extendedTextInteraction responseIdentifier="R"/>', ""])
def test_a_qti21_key_is_never_lost_silently(box: str) -> None:
    (result,) = read(
        '<assessmentItem><responseDeclaration identifier="R" baseType="string"><correctResponse>'
        f"<value>heart</value></correctResponse></responseDeclaration><itemBody>Which organ?{box}"
        "</itemBody></assessmentItem>"
    )
    assert result.notes
    assert (result.item.body if result.item else None) == (Essay("heart") if box else None)


def test_blackboard_either_or_shows_words() -> None:
    shown = choices("Single", "yes_no.true", "yes_no.false")
    result = qti12(shown, rule(equals("yes_no.false")), bbmd_questiontype="Either/Or")
    assert percent(imported(result), "No") == 100


def test_blackboard_blanks_replace_their_names() -> None:
    shown = material("The [x] pumps [y].") + blank("x") + blank("y")
    rules = rule(equals("heart", "x") + equals("blood", "y"))
    result = qti12(shown, rules, bbmd_questiontype="Fill in the Blank Plus", bbmd_partialcredit="true")
    assert imported(result).text == "The [[blank 1]] pumps [[blank 2]]."
    assert "partial credit" in result.notes[0]


def test_blackboard_numeric_accepts_its_range() -> None:
    rules = rule(between("4", "6") + equals("5"), SHOWS_CORRECT)
    result = qti12(material("How many?") + blank(), rules, bbmd_questiontype="Numeric")
    assert shares(result, "4", "5", "7") == [1, 1, 0]


def test_blackboard_typed_answers_must_be_exact() -> None:
    def typed(method: str) -> ConvertedItem:
        outcome = f'<setvar variablename="EvaluationType">{method}</setvar>{SHOWS_CORRECT}'
        rules = rule(equals("heart"), outcome)
        return qti12(material("Which?") + blank(), rules, bbmd_questiontype="Fill in the Blank")

    assert shares(typed("EXACT"), "heart", "liver") == [1, 0]
    assert "“CONTAINS” is not supported" in typed("CONTAINS").notes[0]


def test_blackboard_file_upload_takes_a_file() -> None:
    assert imported(qti12(material("Draw.") + blank(), bbmd_questiontype="File Upload")).body == FileUpload()


def test_rules_that_set_no_score_give_way_to_the_declared_key() -> None:
    results = list(read_questions((EXPORTS / "package_maker_qti21.zip").read_bytes()))
    single, multiple, numeric, _other, typed, _matching = results
    assert shares(single, "0", "1") == [0, 1]
    assert shares(multiple, "0", "0,1") == [0, 1]
    assert shares(typed, "liver", "the heart") == [0, 1]
    assert "award no points" in single.notes[0]
    assert not numeric.notes


def test_float_errors_in_a_range_do_not_change_the_stated_key() -> None:
    results = read_questions((EXPORTS / "package_maker_qti12.zip").read_bytes())
    bodies = [imported(result).body for result in results]
    assert [body.answers for body in bodies if isinstance(body, Numeric)] == [
        (NumericAnswer("1.6e-19", "1e-21"),),
        (NumericAnswer("1.6e-19", "1e-20"),),
    ]


def test_a_key_off_the_middle_of_its_range_is_kept() -> None:
    rules = rule(f"<or>{equals('5')}<and>{between('4', '8')}</and></or>")
    result = qti12(material("How many?") + blank(), rules)
    assert imported(result).body.solution()[0] == "5"
    assert shares(result, "3", "4", "8") == [0, 1, 1]


def test_canvas_categorisation_can_be_all_or_nothing() -> None:
    ending = field("scoring_algorithm", "AllOrNothing") + "</item>"
    body = only(canvas_item("categorization", "Sort.").replace("</item>", ending)).body
    assert isinstance(body, Categorisation)
    assert body.all_or_nothing


def test_brightspace_images_are_found_by_their_path() -> None:
    image = r'<material><matimage uri="images\heart.png">heart.png</matimage></material>'
    item = f"<item><presentation>{material('Look.')}{image}</presentation></item>"
    files = {"bank.xml": f"<questestinterop>{item}</questestinterop>".encode(), "images/heart.png": png()}
    (result,) = read_package_questions(files, files.__getitem__).questions
    assert imported(result).images

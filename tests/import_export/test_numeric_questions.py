"""Importers set a numeric question's settings to match the source, and exports keep them."""

import re
from typing import get_args

import pytest

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.prompts import NumberForm, Response
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.import_export.questions.moodle_backup import read_backup_questions
from lms_desktop.import_export.questions.moodle_export import MoodleExport
from lms_desktop.import_export.questions.reader import read_questions
from tests.support.files.question_formats import only, percent, read, write_moodle_xml
from tests.support.quizzes.numeric_questions import HALF, METRES, check, number

EVERY_SETTING = number(
    "0.0450",
    "1%",
    units=METRES,
    unit_penalty=HALF,
    percent_is_hundredths=True,
    significant_figures=3,
    figures_penalty=HALF,
)


def moodle(options: str, fraction: int = 100) -> str:
    return f"""<quiz><question type="numerical"><questiontext><text>How far?</text></questiontext>
    <answer fraction="{fraction}"><text>4</text><tolerance>0.1</tolerance></answer>
    <units><unit><multiplier>1</multiplier><unit_name>m</unit_name></unit></units>
    {options}</question></quiz>"""


def canvas(condition: str) -> str:
    return f"""<questestinterop><item><itemmetadata><qtimetadata><qtimetadatafield>
    <fieldlabel>question_type</fieldlabel><fieldentry>numerical_question</fieldentry>
    </qtimetadatafield></qtimetadata></itemmetadata>
    <presentation><material><mattext>How far?</mattext></material>
    <response_str ident="r"><render_fib fibtype="Decimal"/></response_str></presentation>
    <resprocessing><respcondition><conditionvar>{condition}</conditionvar>
    <setvar>100</setvar></respcondition></resprocessing></item></questestinterop>"""


def canvas_key(attributes: str, value: str, bounds: str = "") -> str:
    return canvas(f'<or><varequal respident="r" {attributes}>{value}</varequal>{bounds}</or>')


def qti21(tag: str, attributes: str, value: str) -> str:
    return f"""<assessmentItem xmlns="http://www.imsglobal.org/xsd/imsqti_v2p1" title="Far">
    <responseDeclaration identifier="R" cardinality="single" baseType="float">
    <correctResponse><value>{value}</value></correctResponse></responseDeclaration>
    <outcomeDeclaration identifier="SCORE" cardinality="single" baseType="float"/>
    <itemBody><p>How far?</p><textEntryInteraction responseIdentifier="R"/></itemBody>
    <responseProcessing><responseCondition><responseIf>
    <{tag} {attributes}><variable identifier="R"/><correct identifier="R"/></{tag}>
    <setOutcomeValue identifier="SCORE"><baseValue baseType="float">1</baseValue></setOutcomeValue>
    </responseIf></responseCondition></responseProcessing></assessmentItem>"""


def imported(source: str) -> Numeric:
    body = only(source).body
    body = body.blanks[0].body if isinstance(body, FillInBlanks) else body
    assert isinstance(body, Numeric)
    return body


def test_moodle_units_are_optional_unless_they_are_graded() -> None:
    penalty = "<unitpenalty>0.5</unitpenalty>"
    check(imported(moodle(f"<unitgradingtype>0</unitgradingtype>{penalty}")), "4;4.1 m", "4.2", "4 kg")
    check(imported(moodle(f"<unitgradingtype>1</unitgradingtype>{penalty}")), "4 m", review="4 kg", half="4")


@pytest.mark.parametrize(
    ("source", "note"),
    [
        (moodle("<unitsleft>1</unitsleft>"), "after the number"),
        (moodle("<unitgradingtype>2</unitgradingtype>", fraction=50), "share of the answer's credit"),
    ],
)
def test_moodle_unit_handling_that_differs_is_reported(source: str, note: str) -> None:
    assert note in read(source)[0].notes[0]


def test_a_moodle_backup_keeps_its_unit_handling() -> None:
    xml = """<question_categories><question_category id="1"><name>A</name><questions><question id="2">
    <name>Far</name><questiontext>How far?</questiontext><qtype>numerical</qtype><defaultmark>1</defaultmark>
    <plugin_qtype_numerical_question><answers><answer id="3"><answertext>4</answertext>
    <fraction>1</fraction></answer></answers><numerical_units><numerical_unit><multiplier>1</multiplier>
    <unit>m</unit></numerical_unit></numerical_units><numerical_options><numerical_option>
    <unitsleft>1</unitsleft><unitgradingtype>1</unitgradingtype><unitpenalty>0.5</unitpenalty>
    </numerical_option></numerical_options></plugin_qtype_numerical_question>
    </question></questions></question_category></question_categories>"""
    (result,) = read_backup_questions(xml.encode(), lambda *_address: None).questions
    assert result.item
    assert result.item.body == number("4", units=(NumericUnit("m"),), unit_penalty=HALF, form="decimal")
    assert result.notes == ("Students type the unit after the number.",)


@pytest.mark.parametrize(
    "source",
    [
        "How far? {#200:1%}",
        '<quiz><question type="cloze"><questiontext>{1:NM:=200:1%}</questiontext></question></quiz>',
        canvas_key('margintype="percent" margin="1"', "200"),
        canvas_key(
            'margintype="percent" margin="1"',
            "200",
            '<and><vargte respident="r">198</vargte><varlte respident="r">202</varlte></and>',
        ),
        qti21("equal", 'toleranceMode="relative" tolerance="1 1"', "200"),
    ],
    ids=["gift", "cloze", "canvas", "canvas with bounds", "qti21"],
)
def test_a_relative_tolerance_stays_relative(source: str) -> None:
    assert imported(source) == number("200", "1%", form="decimal")


def test_an_uneven_relative_tolerance_becomes_its_range() -> None:
    check(imported(qti21("equal", 'toleranceMode="relative" tolerance="1 2"', "200")), "198;204", "197;205")


@pytest.mark.parametrize(
    "source",
    [
        canvas_key('precisiontype="significantDigits" precision="3"', "9.81"),
        canvas_key(
            'precisiontype="significantDigits" precision="3"',
            "9.81",
            '<and><vargt respident="r">9.805</vargt><varlte respident="r">9.815</varlte></and>',
        ),
        qti21("equalRounded", 'roundingMode="significantFigures" figures="3"', "9.8123"),
    ],
    ids=["canvas", "canvas with bounds", "qti21"],
)
def test_significant_digits_are_compared_but_not_counted(source: str) -> None:
    body = imported(source)
    assert (body.significant_figures, body.figures_penalty) == (3, 0)
    check(body, "9.81;9.806;9.8149", "9.8;9.804;9.816")


@pytest.mark.parametrize(
    ("source", "right", "wrong"),
    [
        (canvas_key('precisiontype="decimals" precision="1"', "9.8"), "9.76;9.85", "9.75;9.86"),
        (qti21("equalRounded", 'roundingMode="decimalPlaces" figures="1"', "9.81"), "9.75;9.84", "9.74;9.85"),
        (qti21("equalRounded", 'roundingMode="decimalPlaces" figures="0"', "-2.5"), "-2.5;-3.4", "-2.4;-3.5"),
    ],
    ids=["canvas", "qti21", "qti21 negative"],
)
def test_decimal_places_become_a_range(source: str, right: str, wrong: str) -> None:
    check(imported(source), right, wrong)


@pytest.mark.parametrize(
    ("source", "note"),
    [
        ("How far? {#200:200%}", "tolerance of 200%"),
        (canvas_key('precisiontype="significantDigits" precision="0"', "9"), "from 1 to 20"),
        (canvas_key('precisiontype="decimals" precision="999999999"', "9"), "malformed"),
        (canvas_key('precisiontype="other" precision="1"', "9"), "not supported"),
    ],
    ids=lambda text: text[-20:],
)
def test_unusable_settings_are_reported(source: str, note: str) -> None:
    (result,) = read(source)
    assert result.item is None
    assert note in result.notes[0]


@pytest.mark.parametrize(
    "body",
    [
        EVERY_SETTING,
        number("20", is_percentage=True),
        Numeric((NumericAnswer("2", "1", is_relative=True), NumericAnswer("2", "1", HALF))),
        number("4", units=METRES, unit_penalty=FULL_CREDIT),
    ],
)
def test_export_and_import_preserve_every_setting(body: Numeric) -> None:
    blanks = FillInBlanks((Blank(number("1")), Blank(body)))
    for item in (QuizItem("Q", body, name="n"), QuizItem("[[blank 1]] [[blank 2]]", blanks, 200, "n")):
        assert only(write_moodle_xml([item])[0].decode()) == item


def test_moodle_gets_the_same_range_and_the_export_says_what_it_loses() -> None:
    data, (entry,) = write_moodle_xml([QuizItem("Q", EVERY_SETTING)])
    assert len(entry.notes) == 2
    in_moodle = only(re.sub("(?s)<numericsettings.*</numericsettings>", "", data.decode()))
    assert [percent(in_moodle, text) for text in ("0.04545 m", "0.04546 m")] == [100, 0]


def test_an_imported_number_is_a_fraction_only_if_its_key_is() -> None:
    division, half = read_questions("What is 56 ÷ 7? {#8}\n\nHalve 3. {#3/2}".encode())
    assert division.item is not None
    assert half.item is not None
    assert division.item.review(Response(0, ("8",)), 100).points == 100
    assert division.item.review(Response(0, ("56/7",)), 100).points is None
    assert half.item.review(Response(0, ("3/2",)), 100).points == 100


@pytest.mark.parametrize("form", get_args(NumberForm))
def test_the_form_survives_an_export(form: NumberForm) -> None:
    export = MoodleExport()
    export.add([QuizItem("How many?", Numeric((NumericAnswer("8"),), form=form))])
    (result,) = read_questions(export.to_bytes())
    assert result.item is not None
    assert isinstance(result.item.body, Numeric)
    assert result.item.body.form == form

"""QTI 3 packages: their questions, their quiz and their pictures."""

from pathlib import Path

import pytest

from lms_desktop.assessment.quiz import FixedQuestion, RandomDraw
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.import_export.questions.reader import read_questions
from tests.support.files.course_exports import Files, pack, png, read_source

ITEM = """<qti-assessment-item xmlns="http://www.imsglobal.org/xsd/imsqtiasi_v3p0" title="Q">
    <qti-response-declaration identifier="R" base-type="identifier" cardinality="single">
    <qti-correct-response><qti-value>b</qti-value></qti-correct-response></qti-response-declaration>
    <qti-item-body><p>{}</p><qti-choice-interaction response-identifier="R" max-choices="1">
    <qti-simple-choice identifier="a">Root</qti-simple-choice>
    <qti-simple-choice identifier="b">Leaf</qti-simple-choice>
    </qti-choice-interaction></qti-item-body></qti-assessment-item>"""


def package() -> Files:
    return {
        "imsmanifest.xml": """<manifest><resources>
            <resource identifier="t" type="imsqti_test_xmlv3p0" href="test.xml"/>
            <resource identifier="a" type="imsqti_item_xmlv3p0" href="a.xml"><dependency identifierref="p"/>
            </resource><resource identifier="p" type="webcontent" href="p.png"/></resources></manifest>""",
        "test.xml": """<qti-assessment-test title="Plants"><qti-time-limits max-time="600"/><qti-test-part>
            <qti-assessment-section title="Parts"><qti-selection select="2"/><qti-branch-rule/>
            <qti-assessment-item-ref href="a.xml" required="true"><qti-weight identifier="W" value="3"/>
            </qti-assessment-item-ref><qti-assessment-item-ref href="b.xml"/>
            <qti-assessment-item-ref href="c.xml"/></qti-assessment-section></qti-test-part>
            <qti-outcome-processing><qti-test-variables weight-identifier="W"/></qti-outcome-processing>
            </qti-assessment-test>""",
        "a.xml": ITEM.format('Name it. <img src="p.png"/>'),
        "b.xml": ITEM.format("Which is green?"),
        "c.xml": ITEM.format("Which is flat?"),
        "p.png": png(),
    }


def test_a_question_keeps_its_key() -> None:
    (question,) = read_questions(ITEM.format("Which?").encode())
    assert question.item is not None
    assert isinstance(question.item.body, SingleChoice)
    assert [option.text for option in question.item.body.options if option.credit > 0] == ["Leaf"]


def test_a_test_becomes_a_draft_quiz(tmp_path: Path) -> None:
    model = read_source(pack(tmp_path / "a.zip", package()), tmp_path).model
    _section, item = model.items
    assert item.title == "Plants"
    assert item.draft_reason
    assert item.quiz is not None
    assert item.quiz.plan.entries == (FixedQuestion(0, 300), RandomDraw("Parts", 1, 100, (1, 2)))
    assert item.quiz.plan.settings.minutes == 10
    assert "Settings left out: branching." in item.notes
    assert model.questions[0].item is not None
    assert model.questions[0].item.images


@pytest.mark.parametrize("has_manifest", [True, False])
def test_an_unreadable_questions_picture_is_not_published(tmp_path: Path, has_manifest: bool) -> None:
    files = package() | {"a.xml": ITEM.format('<img src="p.png"/><unclosed>')}
    if not has_manifest:
        del files["imsmanifest.xml"], files["test.xml"]
    model = read_source(pack(tmp_path / "a.zip", files), tmp_path).model
    (picture,) = (item for item in model.items if item.files)
    assert picture.draft_reason
    assert not picture.published

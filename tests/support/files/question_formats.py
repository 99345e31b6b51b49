"""Reads and writes questions in the formats of other systems, and scores the imported questions."""

from lms_desktop.assessment.items import QuizItem
from lms_desktop.import_export.questions.conversion import ConvertedItem
from lms_desktop.import_export.questions.moodle_export import MoodleExport
from lms_desktop.import_export.questions.reader import read_questions
from tests.quiz_conformance import to_response


def read(text: str) -> list[ConvertedItem]:
    return list(read_questions(text.encode()))


def only(text: str) -> QuizItem:
    """Import a text that holds exactly one usable question, and return that question."""
    (result,) = read(text)
    assert result.item, result.notes
    return result.item


def write_moodle_xml(items: list[QuizItem]) -> tuple[bytes, list[ConvertedItem]]:
    export = MoodleExport()
    export.add(items)
    return export.to_bytes(), export.report


def percent(item: QuizItem, answer: object) -> int | None:
    """Score an answer out of 100 points."""
    return item.review(to_response(item, answer), 100).points


def canvas_item(kind: str, text: str) -> str:
    """Return the QTI of a Canvas question with two inputs, each offering cats and dogs."""
    options = "".join(
        f'<response_label ident="{name}"><material><mattext>{name}s</mattext></material></response_label>'
        for name in ("cat", "dog")
    )
    inputs = "".join(
        f'<response_lid ident="response_{name}"><material><mattext>{name}</mattext></material>'
        f"<render_choice>{options}</render_choice></response_lid>"
        for name in "ab"
    )
    conditions = "".join(
        f'<respcondition><conditionvar><varequal respident="response_{name}">{key}</varequal>'
        '</conditionvar><setvar action="Add">50</setvar></respcondition>'
        for name, key in (("a", "cat"), ("b", "dog"))
    )
    return f"""<questestinterop><item ident="i"><itemmetadata><qtimetadata><qtimetadatafield>
        <fieldlabel>question_type</fieldlabel><fieldentry>{kind}_question</fieldentry></qtimetadatafield>
        </qtimetadata></itemmetadata><presentation><material><mattext>{text}</mattext></material>{inputs}
        </presentation><resprocessing>{conditions}</resprocessing></item></questestinterop>"""

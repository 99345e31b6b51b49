"""Annotations follow their scanned page."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.assessment.paper.readings import PageProblem, PageReading
from lms_desktop.client.paper.annotations import SCRIPT_FILE, ScriptGeometry
from lms_desktop.school.paper.scripts import Script, ScriptPage
from lms_desktop.school.records import RecordBlob

VERSION = 7
FIRST = ScriptPage(11, RecordBlob(bytes(32), 1, bytes(32)), PageReading(None, PageProblem.NO_CODE))
SECOND = replace(FIRST, id=22)
PIN = Annotation(1, 0, (SCRIPT_FILE,), "Omar", AnnotationKind.COMMENT, points=((100, 200),), script_page=22)


def geometry(*pages: ScriptPage) -> ScriptGeometry:
    return ScriptGeometry(VERSION, Script(pages), ((6000, 8000),) * len(pages))


def test_an_annotation_follows_its_page_to_another_position() -> None:
    assert [pin.page for pin in geometry(FIRST, SECOND).place([PIN])] == [1]
    assert [pin.page for pin in geometry(SECOND, FIRST).place([PIN])] == [0]


@pytest.mark.parametrize(
    ("quarter_turns", "point"), [(0, (100, 200)), (1, (7800, 100)), (2, (5900, 7800)), (3, (200, 5900))]
)
def test_an_annotation_turns_with_its_page(quarter_turns: int, point: tuple[int, int]) -> None:
    turned = geometry(FIRST, replace(SECOND, quarter_turns=quarter_turns))
    (placed,) = turned.place([PIN])
    assert placed.points == (point,)
    assert turned.anchor(placed) == PIN


def test_only_a_rescan_inherits_the_annotations_of_a_page_that_has_gone() -> None:
    other = replace(SECOND, id=33)
    assert geometry(FIRST, other).place([PIN]) == []
    assert [pin.page for pin in geometry(FIRST, replace(other, replaces=(22,))).place([PIN])] == [1]

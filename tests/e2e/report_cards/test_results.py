"""Cards, transcripts and the CSV file agree on a year's results."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.report_cards.closing import close_terms
from lms_desktop.client.report_cards.corrected_cards import list_cards_to_sign_again
from lms_desktop.client.report_cards.issuing import set_coefficient
from tests.client.report_cards.sample_cards import FRANCE, INDIA
from tests.e2e.lab import Classroom
from tests.e2e.report_cards.marked_class import marked_class
from tests.support.async_tests import async_test


@async_test
async def test_incomplete_means_are_named_and_not_ranked(classroom: Classroom) -> None:
    form = await marked_class(classroom, replace(INDIA, shows_position=True), "Ann Bo Cy Di Ed", "Art Maths")
    await form.issue(0, Art="90 92 70 60 91", Maths="88 ABS 70 60 E")
    sheet = await form.cards(0)
    assert sheet.describe_incomplete_means(sheet.lines) == [
        "Bo gets no position, because the mean leaves out Maths (ABS).",
        "Ed gets no mean, because there is no number for Maths (E).",
    ]
    assert "Class position: 1 of 3" in await form.printed(0)


@async_test
async def test_each_term_keeps_its_own_coefficients(classroom: Classroom) -> None:
    form = await marked_class(classroom, FRANCE, "Ann", "Art Maths")
    await form.issue(0, Art="16", Maths="6")
    assert "Mean 11 " in await form.printed(0)
    await close_terms(classroom.admin, form.terms[:1])
    await set_coefficient(form.teacher, course=form.courses["Maths"], coefficient=400)
    await form.issue(1, Art="15", Maths="9")
    for text in (await form.printed(1), (await form.transcript()).replace("/20", "")):
        assert "1 / 4 6 9 7.5" in text
        assert "Mean 11 10.2 9.1 " in text
        assert "Marks are out of 20." in text
    headings, marks = await form.csv(1)
    assert "Autumn · Maths,Autumn · Mean,Year so far · Art,Year so far · Maths (×4)" in headings
    assert marks == "ann,Ann,15,9,10.2,20,,16,6,11,15.5,7.5,9.1"


@pytest.mark.parametrize("closed_terms", [1, 2])
@async_test
async def test_a_resit_reaches_the_year_through_a_new_card(classroom: Classroom, closed_terms: int) -> None:
    form = await marked_class(classroom, FRANCE, "Ann", "Maths")
    for term, mark in enumerate(("6", "10")):
        await form.issue(term, Maths=mark)
        await form.sign(term)
    await close_terms(classroom.admin, form.terms[:closed_terms])
    await form.resit(0, "Maths", "14")
    assert [row.term for row in await list_cards_to_sign_again(form.teacher)] == [
        term.id for term in form.terms[:2]
    ]

    await form.sign(0)
    halfway = await form.transcript()
    assert "are not shown: Spring" in halfway
    assert "8/20" not in halfway

    assert "Mean 14 10 12 " in await form.printed(1)
    assert "Mean 14/20 10/20 12/20 " in await form.transcript()
    assert await list_cards_to_sign_again(form.teacher) == []


@async_test
async def test_a_withdrawn_resit_leaves_the_cards_that_printed_it(classroom: Classroom) -> None:
    form = await marked_class(classroom, FRANCE, "Ann", "Maths")
    await form.issue(0, Maths="6")
    await close_terms(classroom.admin, form.terms[:1])
    await form.resit(0, "Maths", "14")
    await form.issue(1, Maths="10")
    await form.sign(0)
    await form.sign(1)
    await close_terms(classroom.admin, form.terms[:2])

    await form.withdraw(0, "Maths")
    due = await list_cards_to_sign_again(form.teacher)
    assert [row.term for row in due] == [term.id for term in form.terms[:2]]
    await form.sign(0)
    assert "are not shown: Spring" in await form.transcript()
    assert "Mean 6 10 8 " in await form.printed(1)
    assert await list_cards_to_sign_again(form.teacher) == []


@pytest.mark.parametrize(
    ("marks", "resit", "places"),
    [
        ("60 80 70 50", "90", [3, 2, None, 4]),
        ("60 80 70 50", "50", [3, 1, 2, None]),
        ("70 80 70 50", "70", [2, 1, 2, 4]),
    ],
)
@async_test
async def test_a_late_card_takes_no_place_that_a_signed_card_holds(
    classroom: Classroom, marks: str, resit: str, places: list[int | None]
) -> None:
    form = await marked_class(classroom, replace(INDIA, shows_position=True), "Ann Bo Cy Di", "Maths")
    await form.issue(0, Maths=marks)
    await form.sign(0)
    await close_terms(classroom.admin, form.terms[:1])
    await form.resit(0, "Maths", resit)
    sheet = await form.cards(0)
    positions = [sheet.card_text(line).table.position for line in sheet.lines]
    assert [position.place if position else None for position in positions] == places
    assert len(sheet.describe_incomplete_means(sheet.lines)) == places.count(None)

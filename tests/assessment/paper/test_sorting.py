"""Sorting scans by their corner codes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lms_desktop.assessment.paper.layout import Box, PageCode, PrintedCopy, PrintedPage, PrintLayout
from lms_desktop.assessment.paper.sorting import CopyId, sort_scans, split_photocopies

RUN = "AAAAAAAAAA"
LATER_RUN = "BBBBBBBBBB"
CORNER = Box(0, 0, 10, 10)
PAGE = PrintedPage(100, 100, (CORNER, CORNER, CORNER, CORNER))
LAYOUTS = (
    PrintLayout(RUN, (PrintedCopy((PAGE,) * 3), PrintedCopy((PAGE,) * 2))),
    PrintLayout(LATER_RUN, (PrintedCopy((PAGE,)),)),
)


def test_shuffled_scans_show_what_is_missing_and_repeated() -> None:
    codes = [PageCode(RUN, 1, 3), PageCode(LATER_RUN, 1, 1), PageCode(RUN, 1, 1), PageCode(RUN, 1, 3)]
    copies = sort_scans(codes, LAYOUTS).copies
    first = copies[CopyId(RUN, 1)]
    assert first.page_count == 2
    assert first.missing == [2]
    assert first.repeated == {3: (0, 3)}
    assert copies[CopyId(LATER_RUN, 1)].scans == ((1,),)
    assert len(copies) == 2


@pytest.mark.parametrize(
    "code", [None, PageCode("CCCCCCCCCC", 1, 1), PageCode(RUN, 3, 1), PageCode(RUN, 2, 3)], ids=str
)
def test_page_that_was_not_printed_goes_to_no_copy(code: PageCode | None) -> None:
    result = sort_scans([code], LAYOUTS)
    assert result.unknown == (0,)
    assert not result.copies


_CODES = st.builds(PageCode, st.sampled_from([RUN, LATER_RUN]), st.integers(1, 3), st.integers(1, 4))


@given(st.lists(st.none() | _CODES))
def test_every_scan_is_in_exactly_one_place(codes: list[PageCode | None]) -> None:
    result = sort_scans(codes, LAYOUTS)
    placed = [index for copy in result.copies.values() for scans in copy.scans for index in scans]
    assert sorted([*placed, *result.unknown]) == list(range(len(codes)))


def test_code_names_its_page_and_corner() -> None:
    code = PageCode(RUN, 999, 99)
    assert PageCode.parse(code.text(3)) == (code, 3)


@pytest.mark.parametrize("text", ["", "https://example.org", f"{RUN}000010", f"{RUN}001000", f"{RUN}001014"])
def test_other_qr_codes_name_no_page(text: str) -> None:
    assert PageCode.parse(text) is None


@pytest.mark.parametrize(
    ("scanned", "expected"),
    [
        pytest.param("1 2 1 2 1 2", "12 12 12", id="complete"),
        pytest.param("1 2 2 1 2 1 2", "12 2 12 12", id="a first page is missing"),
        pytest.param("1 2 3 1 3 1 2 3", "123 13 123", id="a middle page is missing"),
        pytest.param("2 1 2 1 2 1", "21 21 21", id="last page first"),
        pytest.param("41 23 23 41 23", "4123 23 4123", id="booklets with a side missing"),
        pytest.param("12 31 23", "123 123", id="two at a time"),
        pytest.param("1111", "1 1 1 1", id="small sheets"),
    ],
)
def test_photocopies_are_stacked_in_scanned_order(scanned: str, expected: str) -> None:
    numbers = scanned.replace(" ", "")
    stacks = split_photocopies([list(map(int, image)) for image in scanned.split()], int(max(numbers)))
    assert ["".join(numbers[index] for index in stack) for stack in stacks] == expected.split()

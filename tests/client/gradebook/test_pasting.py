"""Pasted grades reach the students and columns that they name, or nobody."""

from dataclasses import replace
from typing import Any

import pytest

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.client.gradebook.book import Gradebook, GradebookCell, GradebookLine, GradeItem
from lms_desktop.client.gradebook.pasting import GradePaste, PastePlan
from lms_desktop.client.grading.offline.grade_sheets import RosterIds
from lms_desktop.client.people.roster.matching import identifier_hash
from lms_desktop.school.courses.courses import Course, CourseRow

STUDENTS = {"mia": "Mia Larsen", "yusuf": "Yusuf Demir", "1": "Jo Otieno", "2": "Jo Otieno", "solo": "Yusuf"}
COLUMNS = tuple(
    GradeItem(title, 1000, GradeItemRule(number))
    for number, title in enumerate(("Oral", "Essay", "Test"), 11)
)
BOOK = Gradebook(
    CourseRow(1, 1, Course("Maths", "M", ""), False, 1, True, False, False, 5, 0, 0),
    GradingScheme(),
    None,
    COLUMNS,
    tuple(
        GradebookLine(number, name, username, (GradebookCell(),) * len(COLUMNS))
        for number, (username, name) in enumerate(STUDENTS.items())
    ),
)
IDS = RosterIds(bytes(32), {identifier_hash(bytes(32), "4107"): [0]})


def plan(text: str, **corrections: Any) -> PastePlan:
    paste = GradePaste(BOOK, text.replace("|", "\t"), row=0, column=0, ids=IDS)
    return paste.plan(replace(paste.sheet, **corrections))


def saved(text: str, **corrections: Any) -> str:
    edits = [edit for edit in plan(text, **corrections).edits if edit.is_change]
    return ", ".join(f"{BOOK.lines[edit.student].username} {edit.item.title} {edit.text}" for edit in edits)


@pytest.mark.parametrize(
    "text",
    [
        "1|Yusuf Demir|7\n2|Mia Larsen|9",
        "Demir|Yusuf|7\nLarsen|Mia|9",
        "yusuf|7\n04107|9",
        "Yusuf Demir|Demir|Yusuf|7\nMia Larsen|Larsen|Mia|9",
        "Class 7A\nNr|Leerling|Oral\n1|DEMIR, Yusuf|7\n2|LARSEN, Mia|9\n|Gemiddelde|8",
        "Adm No|Name|Sex|Oral (10)|Total\n88|Yusuf Demir|M|7|7\n89|Mia Larsen|F|9|9",
        "Name|Term 1|\n|Lab|Oral\nYusuf Demir|1|7\nMia Larsen|2|9",
    ],
)
def test_grades_follow_the_names(text: str) -> None:
    assert saved(text) == "yusuf Oral 7, mia Oral 9"
    assert not plan(text).warning


def test_grades_follow_the_headings() -> None:
    assert saved("Name|Test|Oral\nMia Larsen|3|8") == "mia Test 3, mia Oral 8"


def test_a_split_name_is_not_taken_for_a_shorter_one() -> None:
    assert saved("Yusuf|Demir|Test\nYusuf|Demir|7", heading_lines=(1,)) == "yusuf Test 7"


def test_only_a_block_of_grades_follows_the_row_order_and_says_so() -> None:
    assert saved("7||EX\n\n9") == "mia Oral 7, mia Test EX, 1 Oral 9"
    assert saved("Test\n7") == "mia Test 7"
    assert "row order" in plan("7").warning


@pytest.mark.parametrize(
    "text",
    [
        "1|Nobody Here|7",
        "Mia|7",
        "yusuf|7",
        "mia|7\n1|8",
        "Name|Adm No\nMia Larsen|7",
        "Roll|Name\n7|Mia Larsen",
        "Name|Roll\nMia Larsen|1\nA|2\nB|3\nC|4\nD|5",
        "mia|7\nLarsen, Mia|8",
        "First name|Surname|Oral\nmia|jones|7",
        "5501|7\n5502|9",
        "absent\n7",
        "1|7\n2|7\n3|7\n4|7\n5|7",
        "1|7\n2|9\n4|4\n5|3\n6|3",
        "7|1\n9|2\n4|4\n3|5\n3|6",
        "Mia Larsen|1|7\nA|2|9\nB|4|4\nC|5|3\nD|6|3",
        "Name|Roll\nMia Larsen|1\nA|2\nB|4\nC|5\nD|6",
        "Name|Score|Place\nMia Larsen|1|5\nA|2|4\nB|4|3\nC|5|2\nD|6|1",
        "Who|Oral\nNobody|7",
        "Jo Otieno|7",
        "Mia Larsen|7\nLarsen, Mia|8",
        "yusuf|Mia Larsen|7",
        "mia|Yusuf Demir|7",
        "Mia Larsen|7A|9",
        "Mia Larsen|1|2|3|4",
        "Name|Oral|Oral\nMia Larsen|7|8",
        "Name|CAT 1|CAT 2\nMia Larsen|7|8",
        "Name|Test|\n|Q1|Q2\nMia Larsen|7|8",
        "Name|Oral\nMia Larsen|7|5",
    ],
)
def test_nothing_is_saved_if_the_student_or_column_is_in_doubt(text: str) -> None:
    assert saved(text) == ""


def test_a_second_list_beside_the_first_does_not_lend_it_grades() -> None:
    assert saved("Name|Oral|Name|Test\nMia Larsen|7|Yusuf Demir|9") == "mia Oral 7"


def test_namesakes_need_an_id_or_a_choice() -> None:
    text = "1|Jo Otieno|7\n2|Jo Otieno|9"
    assert all("several students: 1, 2" in edit.error for edit in plan(text).edits)
    assert saved(text, people={1: 3}) == "2 Oral 7"
    assert saved(f"Username|Name|Oral\n{text}") == "1 Oral 7, 2 Oral 9"


def test_leaving_a_row_out_moves_no_other_grade() -> None:
    assert saved("absent\n7", left_out={1}) == "yusuf Oral 7"
    assert saved("Mia Larsen|7\nMia Larsen|8", left_out={1}) == "mia Oral 8"


def test_a_list_number_does_not_become_a_grade_when_the_student_is_chosen() -> None:
    assert plan("1|Mya Larson|7").sheet.roles == {}
    assert saved("1|Mya Larson|7", people={1: 0}) == ""
    assert saved("1|Mya Larson|7", people={1: 0}, roles={"0": (2,)}) == "mia Oral 7"


def test_a_heading_that_two_assignments_share_names_neither() -> None:
    book = replace(BOOK, columns=tuple(replace(item, title="Test") for item in COLUMNS))
    paste = GradePaste(book, "Name\tTest\nMia Larsen\t7", row=0, column=0, ids=IDS)
    assert paste.plan(paste.sheet).edits == []


@pytest.mark.parametrize(
    "text",
    [
        "Roll|Oral\n4|7\n3|9",
        "2|7\n1|9",
        "3|7\n4|7\n5|7\n6|7\n7|7",
        "01.|7\n02.|7\n03.|7\n04.|7\n05.|7",
    ],
)
def test_row_order_does_not_overrule_numbers_that_may_identify_students(text: str) -> None:
    assert saved(text) == ""
    assert "Copy the names too" in plan(text).warning


@pytest.mark.parametrize(
    "text",
    [
        "Name|Father|Oral\nZed Kaya|Yusuf Demir|7",
        "Name|Oral|Marked by\nMya Larsen|7|Yusuf Demir",
        "First name|Surname|Oral\nYusuf|Kaya|7",
        "Name|Lab|Name|Test\nMia Larsen|7|Zed Kaya|9",
        "Oral|Name|Test|Name\n7|Mia Larsen|9|Yusuf Demir",
    ],
)
def test_a_student_who_is_mentioned_beside_a_grade_does_not_get_it(text: str) -> None:
    assert saved(text) == ""


@pytest.mark.parametrize(
    "text",
    [
        "Name|Age\nMia Larsen|7",
        "Oral contest\nName|Class|Mark|Remarks\nMia Larsen|7A|7|",
        "Essay results\nName|Mark\nMia Larsen|7",
        "Name|Mark|Position\nMia Larsen|77%|1",
        "Name|Mark|Out of\nMia Larsen||10",
    ],
)
def test_the_selected_assignment_does_not_take_a_column_that_may_be_something_else(text: str) -> None:
    assert saved(text) == ""


def readings(text: str, **corrections: Any) -> list[str]:
    return [edit.error or f"{edit.item.title}: {edit.reading}" for edit in plan(text, **corrections).edits]


def test_each_column_has_its_own_maximum() -> None:
    assert readings("Name|Oral /20|Essay|Test (100)\nMia Larsen|18|6.666666|85") == [
        "Oral: 18 / 20 → 9 / 10",
        "Essay: 6.67 / 10",
        "Test: 85 / 100 → 8.5 / 10",
    ]
    assert [edit.mark.points for edit in plan("Oral /20\n18\n15/30\n60%").edits] == [900, 500, 600]


def test_a_percentage_does_not_change_what_its_neighbours_are_out_of() -> None:
    edits = plan("Name|Oral\nMia Larsen|6.666666\nYusuf Demir|60%").edits
    assert [edit.mark.points for edit in edits] == [667, 600]


def test_a_chosen_column_waits_for_its_maximum() -> None:
    chosen = {"roles": {"name": (0,), "0": (1,)}}
    assert readings("Name|Mark /20\nMia Larsen|18", **chosen) == ["Oral: 18 / 20 → 9 / 10"]
    assert saved("Name|Mark\nMia Larsen|4", **chosen) == ""
    assert saved("Name|Mark\nMia Larsen|4", **chosen, out_of={1: "0"}) == ""
    assert readings("Name|Mark\nMia Larsen|4", **chosen, out_of={1: "5"}) == ["Oral: 4 / 5 → 8 / 10"]


def test_marks_without_headings_can_be_given_another_maximum() -> None:
    assert [scale.out_of for scale in plan("85").scales] == [1000]
    assert readings("85", out_of={0: "100"}) == ["Oral: 85 / 100 → 8.5 / 10"]


def test_a_number_in_an_items_title_is_not_a_maximum() -> None:
    book = replace(BOOK, columns=(replace(COLUMNS[0], title="Quiz (2)"), *COLUMNS[1:]))
    paste = GradePaste(book, "Name\tQuiz (2)\nMia Larsen\t1", row=0, column=0, ids=IDS)
    assert [edit.mark.points for edit in paste.plan(paste.sheet).edits] == [100]


def test_large_marks_are_not_taken_for_id_numbers() -> None:
    assert readings("Name|Oral /5000\nMia Larsen|4107") == ["Oral: 4107 / 5000 → 8.21 / 10"]


@pytest.mark.parametrize("headings", ["Name|Lab", "Essay\nName|Oral"])
def test_a_second_table_is_not_read_with_the_first_ones_headings(headings: str) -> None:
    text = f"Name|Oral\nMia Larsen|7\n{headings}\nYusuf Demir|8\nMia Larsen|9"
    assert saved(text) == "mia Oral 7"
    assert "Row 3 starts another table" in plan(text).edits[-1].error


def test_repeated_headings_continue_a_table() -> None:
    assert saved("Name|Oral\nMia Larsen|7\nNAME|ORAL\nYusuf Demir|8") == "mia Oral 7, yusuf Oral 8"


def test_a_row_without_a_name_says_so() -> None:
    assert plan("Name|Oral\nMia Larsen|7\n|7").edits[-1].error == "This row names no student."


@pytest.mark.parametrize(
    "text",
    [
        "Name|Oral\nMia Larsen|8\nYusuf Demir|4\nAverage|6\nMax|8",
        "First name|Surname|Oral\nMax|Weber|9\nMia|Larsen|8\nYusuf|Demir|4",
        "First name|Surname|Oral\nMia|Larsen|8\nMax|Weber|9\nYusuf|Demir|4",
        "Name|Oral|Resit|Max\nMia Larsen|8|9|9\nYusuf Demir|4|3|4",
    ],
)
def test_a_highest_mark_or_a_boy_named_max_is_not_the_maximum(text: str) -> None:
    assert [edit.mark.points for edit in plan(text).edits if edit.is_change] == [800, 400]


@pytest.mark.parametrize("cells", ["|/5", "|out of 5", "|/|5"])
def test_a_maximum_can_be_in_the_next_cells(cells: str) -> None:
    headings = "Name|Oral" + "|" * cells.count("|")
    assert readings(f"{headings}\nMia Larsen|4{cells}") == ["Oral: 4 / 5 → 8 / 10"]


@pytest.mark.parametrize("title", ["Year 7 / 8, 12/05/2027", "Test 2 marks, 7A/7B", "Year|2027", "Term|2"])
def test_other_numbers_in_a_title_are_not_asked_about(title: str) -> None:
    assert readings(f"{title}\nName|Oral\nMia Larsen|4") == ["Oral: 4 / 10"]


def test_a_column_of_maximums_belongs_to_the_marks_before_it() -> None:
    assert readings("Name|Oral|Out of|Essay|Out of\nMia Larsen|4|5|8|40") == [
        "Oral: 4 / 5 → 8 / 10",
        "Essay: 8 / 40 → 2 / 10",
    ]
    assert readings("Name|Oral (10)|Total|Out of\nMia Larsen|4|24|40") == ["Oral: 4 / 10"]


@pytest.mark.parametrize(
    "text",
    [
        "Name|Oral|Total|Out of\nMia Larsen|4|24|40",
        "Name|Oral\nMia Larsen|4\nMax|5",
        "Name|Oral\nDate|7 Oct\nPoints|5\nMia Larsen|4",
        "Class 7A|Max marks: 5\nName|Oral\nMia Larsen|4",
        "Total marks|5\nName|Sex|Oral\nMia Larsen|F|4",
        "Oral test (out of 5)\nName|Oral\nMia Larsen|4",
        "All marks are out of 5.\nName|Oral\nMia Larsen|4",
        "Oral test (5 marks) - class 7A\nName|Oral\nMia Larsen|4",
        "Notes /5 - 5e B\nName|Oral\nMia Larsen|4",
        "Full marks = 5\nName|Oral\nMia Larsen|4",
        "Max. Marks - 5\nName|Oral\nMia Larsen|4",
        "|5\nName|Oral\nMia Larsen|4",
        "Name|Oral\nMia Larsen|4\nMarks are out of 5",
        "/5\nMia Larsen|4",
        "Nom|Oral\nBarème|5\nMia Larsen|4\nYusuf Demir|5\nA|1\nB|2",
        "Nom|Oral\nBarème|5\nMia Larsen|4",
        "Class 7A, F.M. 5\nName|Oral\nMia Larsen|4",
        "Time: 1 hr|M.M.: 5\nName|Oral\nMia Larsen|4",
        "F.M.|5\nName|Sex|Oral\nMia Larsen|F|4",
    ],
)
def test_a_number_that_may_be_the_maximum_is_asked_about(text: str) -> None:
    assert [scale.is_missing for scale in plan(text).scales] == [True]
    assert saved(text) == ""


@pytest.mark.parametrize("other", ["7/10", "7/10 = 0.7"], ids=["csv", "ods"])
def test_a_1_among_fractions_may_be_full_marks_and_is_refused(other: str) -> None:
    """A spreadsheet that formats marks as tenths shows and exports 10/10 as 1."""
    _other, full = plan(f"Name|Oral\nMia Larsen|{other}\nYusuf Demir|1").edits
    assert "10/10" in full.error


def test_a_1_is_a_mark_if_the_column_is_not_formatted_as_fractions() -> None:
    assert "yusuf Oral 1" in saved("Name|Oral\nMia Larsen|10/10\nYusuf Demir|1")
    assert "yusuf Oral 1" in saved("Name|Oral\nMia Larsen|7/10\nYusuf Demir|1\nsolo|6")

"""Parsing assignments into tasks, and resolving students' references to them."""

import pytest

from lms_desktop.tutor.ingest.assignment_tasks import Task, find_referenced_task, parse_tasks
from lms_desktop.tutor.ingest.chunking import chunk_document

SHEET = """Sale prices

Work alone. You may use a calculator for Tasks 1 to 3. Hand it in by 16:00.

Task 1: Percentages (4 points)
- a) Write 35% as a decimal. (2 points)
- b) Find 15% of 240. (2 points)

Task 2: In the shop (8 points)
A helmet costs 48 euros. Do these steps:
1. Read the label
2. Write down the price
- a) What is the sale price?
- b) What do you save?
- c) 4(x - 2) = x + 19

Task 3 (6 points)
Draw the graph of f(x) for 0 to 4 visits."""


def parse(*pages: str) -> tuple[Task, ...]:
    return parse_tasks(chunk_document(7, dict(enumerate(pages))))


def numbers(parsed: tuple[Task, ...]) -> list[str]:
    return [f"{task.number}{task.part}" for task in parsed]


def test_worksheet_is_split_into_tasks_and_parts() -> None:
    parsed = parse(SHEET)
    assert numbers(parsed) == ["1", "1a", "1b", "2", "2a", "2b", "2c", "3"]
    assert parsed[2].text == "b) Find 15% of 240. (2 points)"
    assert parsed[3].text.startswith("Task 2: In the shop")
    assert parsed[3].text.endswith("x + 19")
    assert all(task.text in " ".join(SHEET.split()) for task in parsed), "task text should be verbatim"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Aufgabe 1: Lies.\nAufgabe 2: Schreib.", ["1", "2"]),
        ("1. Görev: Oku.\n2. Görev: Yaz.", ["1", "2"]),
        (
            "Завдання 1\nНазвіть частини.\n- а) ядро\n- б) стінка\n\nЗавдання 2\nПоясніть.",
            ["1", "1а", "1б", "2"],
        ),
        ("任务1：阅读课文。\n任务2：写一篇短文。", ["1", "2"]),
        ("1. Name the parts of a river\n2. Compare the two sides of a bend.", ["1", "2"]),
        ("a) Draw it.\nb) Explain it.", ["0a", "0b"]),
        ("Write an essay on the sea.", ["0"]),
    ],
)
def test_tasks_are_found_in_any_language(text: str, expected: list[str]) -> None:
    assert numbers(parse(text)) == expected


def test_task_records_its_page() -> None:
    parsed = parse("Task 1: Read.", "Task 2: Write.\nTask 3: Draw.")
    assert [(task.number, task.page) for task in parsed] == [(1, 0), (2, 1), (3, 1)]
    assert parsed[1].text == "Task 2: Write."


@pytest.mark.parametrize(
    ("question", "expected"),
    [
        ("i dont get task 2", "2"),
        ("nr 3 with the potatos how can it have percent", "3"),
        ("the last one, i have no opinion im 12", "3"),
        ("for the first one i drew it but it wants 2 sentences", "1"),
        ("aufgabe 2 versteh ich nich", "2"),
        ("son soruyu anlamadım", "3"),
        ("2b", "2b"),
        ("2 c) why", "2c"),
        ("the second one, b", "2b"),
        ("last bit of nr 1. numbers??", "1"),
        ("i dont get 3, what has a letter got to do with it", "3"),
        ("3/4 + 2/5 ??", None),
        ("task 9", None),
        ("my friend gave me 2 pages", None),
        ("i have football at 3", None),
        ("do all 3", None),
        ("first i drew it", None),
        ("my calculator says 2.25", None),
        ("the bike shop thing", None),
    ],
)
def test_informal_references_are_resolved(question: str, expected: str | None) -> None:
    task = find_referenced_task(question, parse(SHEET))
    assert (task and f"{task.number}{task.part}") == expected


def test_unnumbered_part_is_resolved_by_letter() -> None:
    task = find_referenced_task("i dont get b)", parse("a) Draw it.\nb) Explain it."))
    assert task is not None
    assert task.text == "b) Explain it."

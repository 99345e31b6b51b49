"""The demo's Python assignment, with its tests."""

import asyncio
import tempfile
from pathlib import Path

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, CodeTestSuite
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.programming.suites import save_suite
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment

TITLE = "Linear search in Python"
INSTRUCTIONS = (
    "Complete the function `search` in `main.py`. It returns the index of the first item that equals the "
    "target, or -1 if there is none.\n\nRun the tests to check your program before you submit."
)
PROGRAM = '''def search(items, target):
    """Return the index of target in items, or -1."""
{}
    return -1


if __name__ == "__main__":
    numbers = [int(word) for word in input("Numbers: ").split()]
    target = int(input("Target: "))
    print("Searching", len(numbers), "numbers")
    print("Index:", search(numbers, target))
'''
_LOOP = "    for index in range(len(items)):\n        if items[index] == target:\n            return index"
STARTER = PROGRAM.format("    # Write your loop here.")
SOLUTION = PROGRAM.format(_LOOP)
_UNIT_TESTS = """from main import search


def test_empty_list():
    assert search([], 1) == -1


def test_single_item():
    assert search([7], 7) == 0
"""
SAMPLE_SUITE = CodeTestSuite(
    (
        CodeTest(CaseKind.OUTPUT, "First item", "4 8 15\n4", "Searching 3 numbers\nIndex: 0", 200),
        CodeTest(CaseKind.OUTPUT, "Last item", "4 8 15\n15", "Searching 3 numbers\nIndex: 2", 200),
        CodeTest(CaseKind.OUTPUT, "Not found", "4 8 15\n9", "Searching 3 numbers\nIndex: -1", 200),
        CodeTest(CaseKind.UNIT, "test_search.py", _UNIT_TESTS, points=400, hidden=True),
        CodeTest(CaseKind.SOLUTION, "main.py", SOLUTION, points=0, hidden=True),
    )
)


async def publish_programming(instructor: Session, course: int, due: int) -> int:
    """Publish the assignment with its starter file and tests, and return its ID."""
    content = Assignment(TITLE, INSTRUCTIONS, None, due, instructor.zone, 1_000)
    with tempfile.TemporaryDirectory() as folder:
        starter = Path(folder, "main.py")
        await asyncio.to_thread(starter.write_text, STARTER, "utf-8")
        sent = await add_assignment(instructor, course=course, content=content, paths=[starter])
    await save_suite(instructor, SAMPLE_SUITE, content, course=course, assignment=sent.record_id)
    return sent.record_id

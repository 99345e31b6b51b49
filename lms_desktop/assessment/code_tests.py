"""The tests of a programming assignment."""

from enum import IntEnum
from typing import Annotated

from msgspec import Meta

from lms_desktop.wire import Record

MAX_TESTS = 200
MAX_SUITE_BYTES = 500_000
UNIT_TEST_TEMPLATE = "import {module}\n\n\ndef test_double():\n    assert {module}.double(2) == 4\n"
"""The initial text of a new unit test file."""


class CaseKind(IntEnum):
    """What the `text` of a `CodeTest` holds."""

    OUTPUT = 0
    """The input for which the program must print `expected`."""
    UNIT = 1
    """A unittest or pytest file."""
    SUPPORT = 2
    """A data file or module that is placed next to the program."""
    SOLUTION = 3
    """A file of the model solution. Always hidden."""


class CodeTest(Record):
    """A test case or a file that belongs to the tests. `points` are hundredths."""

    kind: CaseKind
    name: str
    text: str = ""
    expected: str = ""
    points: Annotated[int, Meta(ge=0)] = 100
    hidden: bool = False

    @property
    def is_scored(self) -> bool:
        return self.kind in (CaseKind.OUTPUT, CaseKind.UNIT)


class CodeTestSuite(Record):
    """An assignment's tests. Input/output cases run `script`."""

    cases: Annotated[tuple[CodeTest, ...], Meta(max_length=MAX_TESTS)] = ()
    script: str = "main.py"
    ignore_prompts: bool = True

    @property
    def has_tests(self) -> bool:
        return any(case.is_scored for case in self.cases)

    def files(self, kind: CaseKind) -> dict[str, bytes]:
        """Return the contents of the files of one kind, by name."""
        return {case.name: case.text.encode() for case in self.cases if case.kind is kind}

    def for_students(self) -> "CodeTestSuite":
        """Return the suite without its hidden tests and model solution."""
        cases = (case for case in self.cases if not case.hidden and case.kind is not CaseKind.SOLUTION)
        return CodeTestSuite(tuple(cases), self.script, self.ignore_prompts)


def normalize_output(text: str) -> list[str]:
    """Split output into lines, without trailing whitespace or trailing blank lines."""
    return [line.rstrip() for line in text.rstrip().splitlines()]

"""Reads the input/output tests of a GitHub Classroom assignment.

Older repositories list their tests in autograding.json, which https://github.com/education/autograding runs.
In newer ones, each is a step of the workflow classroom.yml. Those with input and output use
https://github.com/classroom-resources/autograding-io-grader.
"""

import re
import shlex
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from itertools import count, islice
from typing import Annotated, Any

import msgspec

from lms_desktop.assessment.code_tests import MAX_SUITE_BYTES, MAX_TESTS, CaseKind, CodeTest, is_safe_path
from lms_desktop.assessment.output_comparison import Comparison
from lms_desktop.i18n import _

CLASSROOM_PATHS = (".github/workflows/classroom.yml", ".github/classroom/autograding.json")
"""The workflow comes first: if it has tests of its own, GitHub ignores the other file."""
_MAX_WORKFLOW_CHARS = 1 << 20
_PYTHON = re.compile(r"python(3(\.\d+)?)?")
_INSTALL = re.compile(r"(sudo (-H )?)?(python[\d.]* -m )?pip3? install [^;&|\n]*")
_GRADER_ACTION = re.compile(r"[\w-]+/autograding-(io|command|python)-grader@.*")
_REGEX_SYNTAX = re.compile(r"[\\^$.|?*+()\[{]")
_WORKFLOW_FIELDS = {
    "test-name": "name",
    "setup-command": "setup",
    "command": "run",
    "input": "input",
    "expected-output": "output",
    "comparison-method": "comparison",
    "max-score": "points",
}


class _Entry(msgspec.Struct):
    """One test, with the field names of autograding.json. An empty comparison means "included"."""

    name: str = ""
    setup: str = ""
    run: str = ""
    input: str = ""
    output: str = ""
    comparison: str = ""
    points: Annotated[float, msgspec.Meta(ge=0, le=1e6)] = 0


@dataclass(slots=True)
class ClassroomTests:
    """The tests that can run here, how to compare their output, and the reason by name for each other one."""

    cases: list[CodeTest] = field(default_factory=list)
    skipped: dict[str, str] = field(default_factory=dict)
    comparison: Comparison = field(default_factory=Comparison)
    note: str = ""


def read_classroom_tests(name: str, text: str, script: str, taken: Collection[str]) -> ClassroomTests:
    """Convert the tests in one of `CLASSROOM_PATHS`.

    Args:
        script: The file that the suite runs unless a test names another.
        taken: The names that the tests must not have.

    Raises:
        ValueError: The file is damaged or too large. The message says where, if that is known.
    """
    entries = _parse_entries(name, text)
    has_points = any(entry.points for entry in entries)
    result = ClassroomTests()
    names = set(taken)
    exactness = set()
    for entry in entries:
        title = _unique_name(" ".join(entry.name.split()) or _("Test"), names)
        names.add(title)
        program = _find_program(entry.run)
        if reason := _reason_to_skip(entry, program):
            result.skipped[title] = reason
            continue
        is_exact = entry.comparison == "exact"
        exactness.add(is_exact)
        case = CodeTest(
            CaseKind.OUTPUT,
            title,
            entry.input.replace("\r\n", "\n"),
            (entry.output if is_exact else entry.output.strip()).replace("\r\n", "\n"),
            points=round(100 * entry.points) if has_points else 100,
            hidden=True,
            script="" if program == script else program,
        )
        result.cases.append(case)
    if exactness == {False}:
        result.comparison = Comparison(contains=True)
        result.note = _(
            "Other output may come before and after, but words and numbers must match as a whole."
        )
    elif len(exactness) > 1:  # Tests share their settings, and either rule would grade some of them wrongly.
        result.comparison = Comparison(review_differences=True)
        result.note = _(
            "Only some of these tests need the exact output, so staff decide on output that differs."
        )
    return result


def _parse_entries(name: str, text: str) -> list[_Entry]:
    try:
        listed = msgspec.json.decode(text)["tests"] if name.endswith(".json") else _list_workflow_tests(text)
        given = [
            {key: value for key, value in fields.items() if value not in (None, "")}
            for fields in islice(listed, MAX_TESTS + 1)
        ]
        # YAML's aliases can repeat a long text any number of times.
        size = sum(len(value) for fields in given for value in fields.values() if isinstance(value, str))
        if len(given) > MAX_TESTS or size > MAX_SUITE_BYTES:
            raise ValueError(_("The tests are too large."))
        entries = msgspec.convert(given, list[_Entry], strict=False)
        msgspec.json.encode(entries)  # refuses half of a surrogate pair, which could not be stored
    except (msgspec.MsgspecError, LookupError, TypeError, AttributeError, RecursionError) as error:
        raise ValueError(str(error)) from error
    return entries


def _list_workflow_tests(text: str) -> Iterator[dict[str, Any]]:
    import yaml  # slow to import, and rarely needed

    if len(text) > _MAX_WORKFLOW_CHARS:
        raise ValueError(_("The tests are too large."))
    try:
        workflow = yaml.load(text, yaml.BaseLoader)  # It keeps "007" and "no" as text.
    except yaml.YAMLError as error:
        raise ValueError(" ".join(str(error).split())) from error
    for job in islice(workflow["jobs"].values(), MAX_TESTS):
        for step in job.get("steps", ()):
            if _GRADER_ACTION.fullmatch(step.get("uses", "")):
                settings = step["with"]
                fields = {ours: settings.get(theirs) for theirs, ours in _WORKFLOW_FIELDS.items()}
                yield fields | {"name": fields["name"] or step.get("name")}


def _find_program(command: str) -> str:
    """Return FILE if a shell command is only `python FILE`, and otherwise ""."""
    try:
        python, path = shlex.split(command)
    except ValueError:
        return ""
    path = path.removeprefix("./")
    is_file = path.endswith(".py") and is_safe_path(path) and not re.search(r"^-|[$`;&]", path)
    return path if is_file and _PYTHON.fullmatch(python) else ""


def _reason_to_skip(entry: _Entry, program: str) -> str:
    if not program:
        return _(
            "Its command is not “python FILE”. Test files for pytest or unittest are imported by themselves."
        )
    if entry.setup.strip() and not _INSTALL.fullmatch(entry.setup.strip()):
        return _("Its setup command cannot run here.")
    if not entry.output.strip():
        return _("It has no expected output.")
    if entry.comparison not in ("", "exact", "included", "contains", "regex"):
        return _("Its comparison must be “exact”, “included” or “regex”.")
    if entry.comparison == "regex" and _REGEX_SYNTAX.search(entry.output):
        return _("It compares with a regular expression. Rewrite it for pytest.")
    return ""


def _unique_name(name: str, taken: Collection[str]) -> str:
    numbered = (f"{name} ({number})" for number in count(2))
    return next(other for other in numbered if other not in taken) if name in taken else name

"""The input/output tests of a GitHub Classroom repository are imported, and each other test is named."""

import json
import shutil

import pytest

from lms_desktop.assessment.code_tests import CaseKind, CodeTestSuite
from lms_desktop.assessment.output_comparison import Comparison
from lms_desktop.client.programming.suites import check_suite
from lms_desktop.sandbox.autograder import Autograder, score
from lms_desktop.sandbox.folders import read_tests
from lms_desktop.sandbox.importer import recognize_tests
from tests.support.courses.workspaces import write

JSON_PATH = ".github/classroom/autograding.json"
WORKFLOW_PATH = ".github/workflows/classroom.yml"
WORKFLOW = """\
'on': [push]
jobs:
  run-autograding-tests:
    steps:
    - uses: actions/checkout@v4
    - uses: classroom-resources/autograding-io-grader@v1
      with:
        test-name: Agent
        setup-command: ''
        command: python src/agent.py
        input: 007
        expected-output: |-
          no
          yes
        comparison-method: contains
        max-score: 5
    - uses: classroom-resources/autograding-command-grader@v1
      with: {test-name: Style, command: flake8}
"""


def entry(name, **fields):
    usual = {"setup": "", "run": "python3 main.py", "input": "21", "output": "42", "comparison": "exact"}
    return {"name": name, **usual, "timeout": 10, "points": None, **fields}


def import_entries(*entries, files=None):
    return recognize_tests({JSON_PATH: json.dumps({"tests": entries}).encode(), **(files or {})})


def scored(imported):
    return [case for case in imported.cases if case.is_scored]


@pytest.mark.parametrize("form", ["folder", "zip", "file"])
def test_a_repository_grades_as_on_github(sandbox, tmp_path, form):
    entries = [
        entry("Adds", input="1\r\n2", output="3", points=3),
        entry("Adds", input="-1\r\n-2", output="-3", points=1),
    ]
    files = {
        JSON_PATH: json.dumps({"tests": entries}),
        "main.py": "",
        ".github/CODEOWNERS": "",
        ".git/HEAD": "",
    }
    write(tmp_path / "lab" / "lab-main", files)
    shutil.make_archive(tmp_path / "lab", "zip", tmp_path / "lab")
    paths = {"folder": "lab/lab-main", "zip": "lab.zip", "file": f"lab/lab-main/{JSON_PATH}"}
    imported = read_tests([tmp_path / paths[form]])
    assert [case.name for case in scored(imported)] == ["Adds", "Adds (2)"]
    assert all(case.hidden and case.kind is not CaseKind.SUPPORT for case in imported.cases)
    assert imported.skipped == {}
    suite = CodeTestSuite(tuple(imported.cases), comparison=imported.comparison)
    results = Autograder(sandbox, suite).grade({"main.py": b"print(abs(int(input()) + int(input())))"})
    assert score(results, 400) == 300


def test_a_workflow_replaces_the_older_file_and_its_values_stay_text():
    imported = import_entries(entry("Old"), files={WORKFLOW_PATH: WORKFLOW.encode(), "src/agent.py": b""})
    (case,) = scored(imported)
    assert (case.name, case.text, case.expected, case.points) == ("Agent", "007", "no\nyes", 500)
    assert case.script == "src/agent.py"
    assert imported.comparison == Comparison(contains=True)
    assert imported.skipped.keys() == {"Style", JSON_PATH}


def test_a_workflow_that_only_starts_the_older_file_does_not_hide_it():
    workflow = b"jobs:\n  build:\n    steps:\n    - uses: education/autograding@v1\n"
    assert [
        case.points for case in scored(import_entries(entry("Old"), files={WORKFLOW_PATH: workflow}))
    ] == [100]


def test_each_test_that_would_be_graded_differently_is_skipped_by_name():
    others = [
        entry("pytest", run="pytest"),
        entry("arguments", run="python3 main.py 3"),
        entry("two commands", run="python3 a.py;b.py"),
        entry("outside", run="python3 ../main.py"),
        entry("setup", setup="cp data/1.txt in.txt"),
        entry("exit status", input="", output=""),
        entry("pattern", comparison="regex", output="4[0-9]"),
        entry("misspelt", comparison="Exact"),
        entry("runs a test file", run="python3 test_main.py"),
    ]
    files = {
        "test_main.py": b"import main\ndef test_a(): assert main",
        "tester.py": b"import main\nprint(main.x)",
    }
    kept = [entry("installs", setup="sudo -H pip3 install pytest"), entry("tester", run="python ./tester.py")]
    imported = import_entries(*others, *kept, files=files)
    assert imported.skipped.keys() == {other["name"] for other in others}
    assert {case.name for case in scored(imported)} == {"installs", "tester", "test_main.py"}
    check_suite(CodeTestSuite(tuple(imported.cases)))


def test_staff_decide_if_the_tests_compare_in_different_ways():
    imported = import_entries(entry("Whole"), entry("Part", comparison="included"))
    assert imported.comparison == Comparison(review_differences=True)
    assert "staff decide" in imported.notes["Part"]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (JSON_PATH, '{"tests": [{"name": "a"'),
        (JSON_PATH, "[]"),
        (JSON_PATH, '{"tests": [3]}'),
        (JSON_PATH, '{"tests": [{"points": -1}]}'),
        (JSON_PATH, "[" * 100_000),
        (JSON_PATH, json.dumps({"tests": [{}] * 1_001})),
        (WORKFLOW_PATH, "jobs: ["),
        (WORKFLOW_PATH, WORKFLOW.replace("007", '"\\ud800"')),
    ],
    ids=range(8),
)
def test_a_damaged_file_is_named(name, text):
    imported = recognize_tests({name: text.encode()})
    assert (imported.cases, list(imported.skipped)) == ([], [name])

"""Every test gets a result, whatever a submission does."""

import json
from pathlib import Path

import pytest

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, CodeTestSuite
from lms_desktop.cli.main import main
from lms_desktop.sandbox.autograder import Autograder, score
from lms_desktop.sandbox.messages import RunLimits
from lms_desktop.sandbox.process import Sandbox
from tests.support.files.programs import EXPECTED_REPORT, write_class

UNIT_TESTS = """
import unittest, pytest
from main import double

@pytest.mark.parametrize("n", [1, 2])
def test_double(n, tmp_path, capsys):
    assert double(n) == 2 * n

class Cases(unittest.TestCase):
    def test_more(self):
        for n in (3, 4):
            with self.subTest(n):
                self.assertEqual(double(n), 2 * n)
"""
NAMES = [f"test_a.py::{name}" for name in ("test_double[1]", "test_double[2]", "Cases::test_more")]


def make_autograder(sandbox: Sandbox, cases: list[CodeTest], limits: RunLimits | None = None) -> Autograder:
    return Autograder(sandbox, CodeTestSuite(tuple(cases)), limits=limits)


@pytest.mark.parametrize(
    "case", [CodeTest(CaseKind.OUTPUT, "1", "41\n", "82\n"), CodeTest(CaseKind.UNIT, "test_a.py", UNIT_TESTS)]
)
def test_another_language_is_unsupported_and_never_a_zero(sandbox: Sandbox, case: CodeTest) -> None:
    autograder = make_autograder(sandbox, [case])
    program = b"int main(void) { return 0; }"
    for files in (
        {"main.c": program},
        {"main.zig": program},
        {"src/Main.java": program, "main.py": b"\n"},
        {"main.js": program, "plot.py": b"print(1)"},
    ):
        results = autograder.grade(files)
        assert {result.status for result in results} == {"unsupported"}, files
        assert "Use your own grader" in results[0].message
    wrong = {"main.py": b"def double(n): return 0", "run.sh": b"python3 main.py"}
    assert score(autograder.grade(wrong), 100) == 0


def test_unit_tests_each_get_a_result(sandbox: Sandbox, subtests: pytest.Subtests) -> None:
    case = CodeTest(CaseKind.UNIT, "test_a.py", UNIT_TESTS, points=300)
    autograder = make_autograder(sandbox, [case], limits=RunLimits(fuel=2 * 10**9))
    for source, statuses, points in (
        ("def double(n): return n != 3 and 2 * n", "passed passed failed", 200),
        ("def double(n):\n while n == 2: pass\n return 2 * n", "passed timeout passed", 200),
        ("def double(n):\n while n == 1: print('x' * 999)\n return 2 * n", "output_limit passed passed", 200),
        (
            "def double(n, x=[]):\n while n == 1: x += [bytes(10**6)]\n return 2 * n",
            "memory passed passed",
            200,
        ),
        ("exit()", "error error error", 0),
        ("def double(", "error error error", 0),
        ("import pytest\ndef double(n): pytest.skip()", "failed failed failed", 0),
        ("import numpy", "unsupported unsupported unsupported", None),
    ):
        with subtests.test(source):
            results = autograder.grade({"main.py": source.encode(), "test_a.py": b"", "conftest.py": b"1/0"})
            assert [result.status for result in results] == statuses.split(), [r.message for r in results]
            assert ([result.name for result in results], score(results, 300)) == (NAMES, points)


def test_unit_tests_can_mock_input_and_read_unclosed_files(sandbox: Sandbox) -> None:
    source = (
        "from unittest.mock import patch\nwith patch('builtins.input', lambda: 'x'): import main\n"
        "assert main.f.name == 'log'\ndef test_log(): assert open('log').read() == 'x'"
    )
    autograder = make_autograder(sandbox, [CodeTest(CaseKind.UNIT, "test_a.py", source)])
    [result] = autograder.grade({"main.py": b"f = open('log', 'w'); f.write(input())"})
    assert result.passed, result.message
    assert [(r.name, r.status) for r in autograder.grade({})] == [("test_a.py::test_log", "error")]


def test_a_visible_case_sees_no_answers_or_hidden_files(sandbox: Sandbox) -> None:
    cases = [
        CodeTest(CaseKind.OUTPUT, "list", expected="data main.py"),
        CodeTest(CaseKind.SUPPORT, "data"),
        CodeTest(CaseKind.SUPPORT, "secret", hidden=True),
        CodeTest(CaseKind.SOLUTION, "model.py"),
    ]
    files = {"project/main.py": b"import os; print(*sorted(os.listdir()))"}
    assert score(make_autograder(sandbox, cases).grade(files), 100) == 100


@pytest.mark.parametrize(
    ("module", "other_files"),
    [("leap", ()), ("leap", ("leap/old/leap.py", "b/random.py")), ("leap.leap", ("b/other.py",))],
)
def test_unit_tests_find_their_module_in_a_folder(
    sandbox: Sandbox, module: str, other_files: tuple[str, ...]
) -> None:
    source = f"import random\nfrom {module} import DONE\ndef test_a(): assert DONE"
    files = {"leap/leap.py": b"DONE = True", **dict.fromkeys(other_files, b"")}
    [result] = make_autograder(sandbox, [CodeTest(CaseKind.UNIT, "test_a.py", source)]).grade(files)
    assert result.passed, result.message


def test_command_line_reports_every_folder(tmp_path: Path) -> None:
    write_class(tmp_path)
    report = tmp_path / "out.json"
    command = ["autograde", str(tmp_path / "tests"), str(tmp_path / "submissions"), "--json", str(report)]
    assert main(command) == 0
    assert json.loads(report.read_bytes()) == EXPECTED_REPORT
    (tmp_path / "tests/test_main.py").unlink()
    with (tmp_path / "submissions/wrong/video").open("wb") as video:
        video.truncate(40 << 20)
    assert main([*command, "--keep-prompts"]) == 0
    statuses = json.loads(report.read_bytes())
    assert (statuses["right"], statuses["wrong"]) == ({"two": "failed"}, {"two": "unsupported"})


def test_command_line_explains_bad_folders(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["autograde", str(tmp_path / "absent"), str(tmp_path)]) == 2
    assert main(["autograde", str(tmp_path), str(tmp_path)]) == 2
    (tmp_path / "a.in").touch()
    assert main(["autograde", str(tmp_path), str(tmp_path)]) == 2
    errors = capsys.readouterr().err
    assert all(text in errors for text in ("absent", "no tests", "a.out"))


def test_unit_tests_can_capture_descriptors_and_logs(sandbox: Sandbox) -> None:
    source = (
        "def test_output(capfd, caplog):\n import main\n"
        " assert (capfd.readouterr().out, caplog.messages) == ('a', ['b'])"
    )
    autograder = make_autograder(sandbox, [CodeTest(CaseKind.UNIT, "test_a.py", source)])
    [result] = autograder.grade({"main.py": b"import logging; print(end='a'); logging.error('b')"})
    assert result.passed, result.message


def test_stray_copies_are_not_graded_in_place_of_the_work(sandbox: Sandbox) -> None:
    unit = CodeTest(CaseKind.UNIT, "test_a.py", "import shapes\ndef test_n(): assert shapes.n")
    files = {"shapes.py": b"n = 1", "old/main.py": b"", "old/shapes.py": b"n = 0"}
    assert score(make_autograder(sandbox, [unit]).grade(files), 100) == 100
    files = {"app/main.py": b"import shapes", "app/shapes.py": b"print(1)", "shapes.py": b""}
    assert (
        score(make_autograder(sandbox, [CodeTest(CaseKind.OUTPUT, "a", expected="1")]).grade(files), 100)
        == 100
    )


def test_command_line_warns_of_stray_files_among_the_tests(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write_class(tmp_path)
    (tmp_path / "tests/test_main.py").unlink()
    (tmp_path / "tests/Thumbs.db").write_bytes(bytes(8))
    (tmp_path / "tests/shapes.py").write_text("solved = True")
    (tmp_path / "submissions/wrong/shapes.py").touch()
    assert main(["autograde", str(tmp_path / "tests"), str(tmp_path / "submissions")]) == 0
    errors = capsys.readouterr().err
    assert all(text in errors for text in ("Ignored Thumbs.db", "wrong: shapes.py from TESTS replaces"))


def test_command_line_never_grades_a_model_solution(tmp_path: Path) -> None:
    for name, text in {
        "tests/a.out": "1",
        "tests/shapes.py": "print(1)",
        "class/right/shapes.py": "print(2 - 1)",
        "class/wrong/app/shapes.py": "print(0)",
        **{f"class/{folder}/main.py": "import shapes" for folder in ("right", "wrong/app", "absent")},
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    report = tmp_path / "out.json"
    assert main(["autograde", str(tmp_path / "tests"), str(tmp_path / "class"), "--json", str(report)]) == 0
    statuses = json.loads(report.read_bytes())
    assert [name for name in statuses if statuses[name]["a"] == "passed"] == ["right"]


def test_a_final_pause_is_not_an_error(sandbox: Sandbox) -> None:
    autograder = make_autograder(sandbox, [CodeTest(CaseKind.OUTPUT, "a", "1", "1")])
    for source, status in {
        "print(input()); input('Press Enter'); exit()": "passed",
        "def main(): print(input()); key = input('Press Enter')\nmain()": "passed",
        "n = 0\ntry:\n while True: input(); n += 1\nexcept EOFError: print(n)": "passed",
        "print(input() * 2); input('Press Enter')": "failed",
        "while True: line = input(); print(line)": "error",
        "print(1); raise EOFError": "error",
    }.items():
        assert autograder.grade({"main.py": source.encode()})[0].status == status, source


def test_a_failure_shows_the_prompts_if_the_expected_output_has_them(sandbox: Sandbox) -> None:
    cases = [CodeTest(CaseKind.OUTPUT, expected, "1", expected) for expected in ("2", "Number? 2")]
    results = make_autograder(sandbox, cases).grade({"main.py": b"print(input('Number? '))"})
    assert [result.output for result in results] == ["1\n", "Number? 1\n"]


def test_tests_that_need_a_testing_package_do_not_score_zero(sandbox: Sandbox) -> None:
    source = "from hypothesis import given\nimport main\ndef test_a(): pass"
    results = make_autograder(sandbox, [CodeTest(CaseKind.UNIT, "test_a.py", source)]).grade({"main.py": b""})
    assert [result.status for result in results] == ["unsupported"]


@pytest.mark.parametrize(
    ("files", "status"),
    [({"main.py": b""}, "unsupported"), ({"main.py": b"import maths"}, "error"), ({"mian.py": b""}, "error")],
)
def test_an_unknown_package_in_the_tests_is_not_blamed_on_the_student(
    sandbox: Sandbox, files: dict[str, bytes], status: str
) -> None:
    source = "import helper\nimport main\nfrom networkx.classes import Graph\ndef test_a(): pass"
    cases = [CodeTest(CaseKind.UNIT, "test_a.py", source), CodeTest(CaseKind.SUPPORT, "helper.py")]
    results = make_autograder(sandbox, cases).grade({"helper.py": b""} | files)
    assert [result.status for result in results] == [status]


def test_an_unknown_package_inside_one_test_affects_only_that_test(sandbox: Sandbox) -> None:
    source = "import main\ndef test_a():\n import networkx\ndef test_b(): pass\ndef test_c(): assert False"
    results = make_autograder(sandbox, [CodeTest(CaseKind.UNIT, "test_a.py", source)]).grade({"main.py": b""})
    assert [result.status for result in results] == ["unsupported", "passed", "failed"]

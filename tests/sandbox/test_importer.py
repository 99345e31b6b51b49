"""Every file becomes a test, a support file or the model solution, or is skipped with a reason."""

import json
import zipfile
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.code_tests import MAX_SUITE_BYTES, CaseKind, CodeTestSuite
from lms_desktop.assessment.output_comparison import Comparison
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.programming.suites import require_visible_files
from lms_desktop.sandbox.folders import ProgramFilesError, read_tests
from lms_desktop.sandbox.importer import recognize_tests


def test_files_are_recognised_by_content() -> None:
    files = {
        "week1.py": (b"import shapes, main, helpers, kit\ndef test_a(): assert shapes.n", CaseKind.UNIT),
        "marks.py": (b"from shapes import n\nassert n", CaseKind.UNIT),
        "examples.txt": (b">>> import shapes", CaseKind.UNIT),
        "helpers.py": (b"def test_output(f): assert f()", CaseKind.SUPPORT),
        "kit/__init__.py": (b"import unittest", CaseKind.SUPPORT),
        "primes.py": (b"def test_prime(n): pass\nassert not test_prime(4)", CaseKind.SOLUTION),
        "tests/solution.py": (b"def test_itself(): assert True", CaseKind.SOLUTION),
        "game.py": (b"import shapes\ndef play(n):\n    assert n", CaseKind.SOLUTION),
        "data/towns.csv": (b"Orl\xe9ans\r\n", CaseKind.SUPPORT),
    }
    cases = recognize_tests({name: data for name, (data, _kind) in files.items()}).cases
    assert {case.name: (case.content, case.kind) for case in cases} == files


def test_solutions_and_hidden_tests_are_not_published() -> None:
    files = {
        "hw.py": b'def f():\n """\n >>> f()\n 1\n """\n return SECRET',
        "test_a.py": b"@visibility('after_published')\ndef test_a(): SECRET",
        **dict.fromkeys(("secret/1.ans", "solution.txt", "autograder.zip", "tests/reference.py"), b"SECRET"),
    }
    visible = CodeTestSuite(tuple(recognize_tests(files).cases)).for_students()
    assert not visible.cases


@pytest.mark.parametrize("folder", ["grading", "ocultos", "public", "data/sample"])
def test_no_folder_name_makes_a_test_visible(folder: str) -> None:
    files = {"1.in": b"5", "1.out": b"10", "test_a.py": b"def test_a(): open('rows.csv')", "rows.csv": b"1"}
    cases = recognize_tests({f"{folder}/{name}": data for name, data in files.items()}).cases
    assert [case.hidden for case in cases] == [True, True, True]


def test_only_a_kattis_packages_samples_are_visible() -> None:
    files = dict.fromkeys(("problem.yaml", "data/sample/1.ans", "data/secret/1.ans"), b"1")
    visible = CodeTestSuite(tuple(recognize_tests(files).cases)).for_students()
    assert [case.name for case in visible.cases] == ["data/sample/1"]


def test_nbgraders_public_cells_are_visible_with_the_files_that_they_need() -> None:
    def cell(source: str, **grading: object) -> dict[str, object]:
        return {"cell_type": "code", "source": [source], "metadata": {"nbgrader": grading}}

    cells = [
        cell('import helper\nrows = open("rows.csv").read()'),
        cell("assert rows", grade=True, grade_id="public"),
        cell("### BEGIN HIDDEN TESTS\nassert rows == open('key.csv').read()", grade=True, grade_id="key"),
    ]
    files = dict.fromkeys(("rows.csv", "key.csv", "spare.csv"), b"1")
    files |= {"hw.ipynb": json.dumps({"cells": cells}).encode(), "tests/helper.py": b"n = 1"}
    visible = CodeTestSuite(tuple(recognize_tests(files).cases)).for_students()
    assert {case.name for case in visible.cases} == {"test_hw_cell2.py", "rows.csv", "tests/helper.py"}


@pytest.mark.parametrize(
    "files",
    [
        {"test_a.py": b"def test_a(): assert open('rows.csv')", "rows.csv": b"1"},
        {"q1.sql": b"select n from t", "schema.sql": b"create table t(n)"},
    ],
)
def test_an_example_cannot_be_saved_without_its_files(files: dict[str, bytes]) -> None:
    cases = recognize_tests(files).cases
    examples = [replace(case, hidden=not case.is_scored) for case in cases]
    with pytest.raises(InvalidInputError, match="which is hidden"):
        require_visible_files(CodeTestSuite(tuple(examples)))
    require_visible_files(CodeTestSuite(tuple(cases)))
    require_visible_files(CodeTestSuite(tuple(replace(case, hidden=False) for case in cases)))


def test_a_kattis_package_brings_its_comparison_options() -> None:
    files = dict.fromkeys(("data/sample/1.ans", "submissions/accepted/a.py", "output_validators/a.cc"), b"1")
    imported = recognize_tests({**files, "problem.yaml": b"validator_flags: float_tolerance 1e-6"})
    assert imported.comparison == Comparison(True, True, False, 1e-6, 1e-6, review_differences=True)
    assert [case.name for case in imported.cases] == ["main.py", "data/sample/1"]


def test_bad_entries_are_skipped_and_a_truncated_archive_is_explained(tmp_path: Path) -> None:
    path = tmp_path / "tests.zip"
    bad = {"../out.py": "", "/etc/a": "", "C:/a": "", "lonely.in": "", "bad.in": "damaged", "bad.out": "1"}
    with zipfile.ZipFile(path, "w") as archive:
        for name, text in {**bad, **{f"{n}.ans": "1" for n in range(500)}}.items():
            archive.writestr(name, text)
        archive.writestr("huge", bytes(MAX_SUITE_BYTES + 1), zipfile.ZIP_DEFLATED)
    path.write_bytes(path.read_bytes().replace(b"damaged", b"DAMAGED"))
    imported = read_tests([path])
    assert [case.name for case in imported.cases] == [*map(str, range(500))]
    assert imported.skipped.keys() == {*bad, "huge"}
    path.write_bytes(path.read_bytes()[:-100])
    with pytest.raises(ProgramFilesError, match="damaged or incomplete"):
        read_tests([path])


def test_too_much_data_is_refused(tmp_path: Path) -> None:
    for name in "ab":
        with (tmp_path / name).open("wb") as file:
            file.truncate(MAX_SUITE_BYTES)
    with pytest.raises(ProgramFilesError, match="too large"):
        read_tests([tmp_path])


@pytest.mark.parametrize(
    "files",
    [
        {"a.db": b"SQLite format 3\0", "q.sql": b"select 1", "rural.sql": b"create table SECRET(n)"},
        {"schema.sql": b"create table t(n)", "rural.sql": b"create view SECRET as select 1"},
        {"q1.sql": b"select 1", "q2.sql": b"insert into t values ('SECRET')"},
        {"test_a.py": b"assert open('fix.sql')", "fix.sql": b"update t set SECRET = 1"},
        {"test_hidden.py": b"assert open('hidden/rows.json')", "hidden/rows.json": b"SECRET"},
        {"hidden/hw.py": b'"""\n>>> f()\nSECRET\n"""', "hidden/SECRET.sql": b"select 1"},
        {"1.out": b"1", "answers.txt": b"SECRET"},
    ],
)
def test_answers_among_the_other_files_are_not_published(files: dict[str, bytes]) -> None:
    assert "SECRET" not in repr(CodeTestSuite(tuple(recognize_tests(files).cases)).for_students())

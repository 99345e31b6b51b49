"""`lms-desktop autograde`: test folders of Python submissions without a school.

A Python module that comes with the tests is either a helper, which the tests need, or a model solution, which
each student's own module replaces. Where that is ambiguous, the submissions are used to decide.
"""

import argparse
import json
import math
import sys
from collections import Counter
from collections.abc import Iterable
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.assessment.code_tests import MAX_TIME_LIMIT_S, CaseKind, CodeTest, CodeTestSuite, is_program
from lms_desktop.assessment.output_comparison import Comparison
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.sandbox.autograder import (
    Autograder,
    CaseResult,
    CaseStatus,
    calibrate,
    describe_model_failures,
    score_range,
)
from lms_desktop.sandbox.folders import ProgramFilesError, read_program, read_tests
from lms_desktop.sandbox.image import prepare_image
from lms_desktop.sandbox.importer import ImportedTests
from lms_desktop.sandbox.layout import absent_modules, find_script, referenced_paths
from lms_desktop.sandbox.process import ProgramFiles, Sandbox
from lms_desktop.sandbox.run_output import Originals, read_run_output, with_originals
from lms_desktop.system import filesystem


def main(arguments: list[str]) -> int:
    """Return 0 once every submission has results, whatever they are, and 2 if grading was impossible."""
    parser = argparse.ArgumentParser(
        prog="lms-desktop autograde", description=_("Test Python submissions in a sandbox.")
    )
    for name, summary in {
        "tests": _("a folder or ZIP archive of tests and the files that they need"),
        "submissions": _("a folder with one folder per student"),
    }.items():
        parser.add_argument(name, type=Path, nargs="?", metavar=name.upper(), help=summary)
    parser.add_argument("--json", type=Path, metavar="OUT", help=_("write each test's status to this file"))
    parser.add_argument("--keep-prompts", action="store_true", help=_("compare input() prompts too"))
    for flag, summary in {
        "--ignore-case": _("ignore upper and lower case"),
        "--ignore-spacing": _("ignore spacing and line breaks"),
        "--contains": _("allow other output before and after"),
        "--any-order": _("accept lines or rows in any order"),
    }.items():
        parser.add_argument(flag, action="store_true", help=summary)
    parser.add_argument("--tolerance", type=float, default=0.0, help=_("how much numbers may differ"))
    parser.add_argument(
        "--time-limit", type=int, default=1, metavar="SECONDS", help=_("the time for one test")
    )
    parser.add_argument("--script", default="main.py", metavar="FILE", help=_("the file to run"))
    parser.add_argument("--prepare", action="store_true", help=_("only prepare the sandbox"))
    options = parser.parse_intermixed_args(arguments)
    if not options.prepare and options.submissions is None:
        parser.error(_("TESTS and SUBMISSIONS are required"))
    if not (0 <= options.tolerance < math.inf and 1 <= options.time_limit <= MAX_TIME_LIMIT_S):
        text = _("the tolerance must be 0 or more, and the time limit from 1 to {seconds}")
        parser.error(text.format(seconds=MAX_TIME_LIMIT_S))
    try:
        if options.prepare:
            prepare_image(_note)
        else:
            _grade(options)
    except UserFacingError as error:
        _note(str(error))
        return 2
    except OSError as error:
        message = _("Cannot use {path}: {reason}. Check the path and try again.")
        _note(message.format(path=error.filename, reason=error.strerror))
        return 2
    return 0


def _note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def _entries(folder: Path) -> list[Path]:
    return sorted(path for path in folder.iterdir() if not path.name.startswith((".", "__")))


def _own_versions(files: ProgramFiles, modules: list[CodeTest]) -> dict[str, bool]:
    """Map each of `modules` that the submission also contains to whether its content differs there."""
    return {
        case.name: files[name].split() != case.content.split()
        for case in modules
        if (name := find_script(files, case.name) or find_script(files, case.name.rpartition("/")[2]))
        and (name.endswith(case.name) or not name.endswith("__init__.py"))
    }


@dataclass(slots=True)
class _SubmissionSurvey:
    """Counts from the submissions, used to decide which supplied modules are model solutions.

    Attributes:
        programs: The number of submissions that have a program.
        owners: For each module, the number of submissions that contain it.
        authors: For each module, the number of submissions that contain a different version of it.
        has_subject: Whether any submission has a file that the tests use but do not supply.
    """

    programs: int = 0
    owners: Counter[str] = field(default_factory=Counter)
    authors: Counter[str] = field(default_factory=Counter)
    has_subject: bool = False


def _survey_submissions(
    folders: list[Path], modules: list[CodeTest], unsupplied: list[str]
) -> _SubmissionSurvey:
    survey = _SubmissionSurvey()
    for folder in folders:
        with suppress(ProgramFilesError, OSError):  # reported when it is graded
            files = read_program(folder)
            survey.programs += any(map(is_program, files))
            survey.has_subject |= any(find_script(files, path) for path in unsupplied)
            versions = _own_versions(files, modules)
            survey.owners.update(versions.keys())
            survey.authors.update(name for name, differs in versions.items() if differs)
    return survey


def _find_model_solutions(imported: ImportedTests, folders: list[Path]) -> set[str]:
    """Return the names of the ambiguous modules that are model solutions and not helpers.

    A model solution is a module of which most students wrote their own version.
    """
    modules = [case for case in imported.cases if case.name in imported.ambiguous]
    helpers = {case.name for case in modules if case.kind is CaseKind.SUPPORT}
    source = "\n".join(case.source for case in imported.cases if case.kind is CaseKind.UNIT)
    wanted = referenced_paths(source)
    supplied = imported.ambiguous | {
        case.name for case in imported.cases if case.kind is not CaseKind.SOLUTION
    }
    unsupplied = [path for path in wanted if not find_script(supplied, path)]
    survey = _survey_submissions(folders if modules else [], modules, unsupplied)
    solutions = {
        name for name, count in survey.authors.items() if 2 * count >= survey.programs + (name in helpers)
    }
    if solutions or survey.has_subject or absent_modules(source, supplied):
        return solutions
    # No module is under test so far, so the modules that the tests use must be model solutions.
    return _find_tested_modules(imported.ambiguous - helpers, wanted, survey)


def _find_tested_modules(candidates: set[str], wanted: Iterable[str], survey: _SubmissionSurvey) -> set[str]:
    """Return the candidate modules that the tests use.

    The result is limited to modules that students changed or, if they changed none, to any that they
    submitted.
    """
    tested = {name for path in wanted if (name := find_script(candidates, path))}
    submitted = survey.authors or survey.owners
    return tested & submitted.keys() if submitted else tested


def _resolve_modules(imported: ImportedTests, folders: list[Path]) -> list[CodeTest]:
    """Return the cases, with each ambiguous module as either a model solution or a support file."""
    solutions = _find_model_solutions(imported, folders)
    for name in sorted(solutions):
        _note(_("{name} in TESTS is taken for the model solution.").format(name=name))
    kinds = dict.fromkeys(imported.ambiguous, CaseKind.SUPPORT) | dict.fromkeys(solutions, CaseKind.SOLUTION)
    return [replace(case, kind=kinds.get(case.name, case.kind)) for case in imported.cases]


def _build_suite(imported: ImportedTests, folders: list[Path], options: argparse.Namespace) -> CodeTestSuite:
    cases = (
        replace(case, hidden=False, any_order=case.any_order or options.any_order)
        for case in _resolve_modules(imported, folders)
    )
    chosen = {name: value for name in Comparison.__struct_fields__ if (value := vars(options).get(name))}
    comparison = replace(imported.comparison or Comparison(), **chosen)
    return CodeTestSuite(
        tuple(cases), options.script, not options.keep_prompts, comparison, options.time_limit
    )


def _summarize(results: list[CaseResult], suite: CodeTestSuite) -> str:
    counts = Counter(result.status for result in results)
    maximum = sum(case.points for case in suite.cases)
    points = "..".join(f"{bound / 100:g}" for bound in dict.fromkeys(score_range(results, maximum)))
    statuses = ", ".join(f"{count} {status}" for status, count in counts.items())
    return f"{statuses} ({points}/{maximum / 100:g})"


def _note_reviews(student: str, results: list[CaseResult]) -> None:
    for result in results:
        if result.status is CaseStatus.UNSUPPORTED:
            text = _("{student}: {test} needs review. {reason}")
            _note(text.format(student=student, test=result.name, reason=result.message.partition("\n")[0]))


def _import_tests(path: Path, script: str) -> ImportedTests:
    path.stat()
    imported = read_tests([path], script)
    for name, reason in imported.skipped.items():
        _note(_("Ignored {name}: {reason}").format(name=name, reason=reason))
    for name, note in imported.notes.items():
        if name not in imported.ambiguous:
            _note(f"{name}: {note}")
    if not any(case.is_scored for case in imported.cases):
        hint = _("Add NAME.in and NAME.out pairs, or Python test files.")
        raise ProgramFilesError(_("There are no tests."), location=str(path), hint=hint)
    return imported


def _find_submissions(parent: Path) -> list[Path]:
    folders = [path for path in _entries(parent) if filesystem.is_dir(path)]
    if not folders:
        hint = _("Put each student's files in a folder of their own.")
        raise ProgramFilesError(_("There are no submissions."), location=str(parent), hint=hint)
    return folders


def _grade_submission(
    autograder: Autograder, student: str, folder: Path, originals: Originals, helpers: list[CodeTest]
) -> list[CaseResult]:
    try:
        files = with_originals(read_program(folder), originals)
        for module, differs in _own_versions(files, helpers).items():
            if differs:
                text = _("{student}: {name} from TESTS replaces theirs. If it is a model solution, move it.")
                _note(text.format(student=student, name=module))
        results = autograder.grade(files)
        _note_reviews(student, results)
    except (ProgramFilesError, OSError) as error:
        _note(f"{student}: {error}")
        results = autograder.skip(str(error))
    return results


def _grade(options: argparse.Namespace) -> None:
    imported = _import_tests(options.tests, options.script)
    folders = _find_submissions(options.submissions)
    run_output = read_run_output(options.submissions)
    if options.json:
        options.json.open("a").close()  # fail before the work
    suite = _build_suite(imported, folders, options)
    helpers = [
        case for case in suite.cases if case.name in imported.ambiguous and case.kind is CaseKind.SUPPORT
    ]
    report = {}
    with closing(Sandbox(_note)) as sandbox:
        suite, failures = calibrate(sandbox, suite)
        if failures:
            _note(describe_model_failures(failures))
        autograder = Autograder(sandbox, suite)
        for folder in folders:
            student = folder.name.encode(errors="replace").decode()
            results = _grade_submission(autograder, student, folder, run_output.get(folder.name, {}), helpers)
            report[folder.name] = {result.name: result.status for result in results}
            print(f"{student}: {_summarize(results, suite)}", flush=True)
    if options.json:
        options.json.write_text(json.dumps(report, indent=2) + "\n", "utf-8")

"""`lms-desktop autograde`: test folders of Python submissions without a school."""

import argparse
import json
import sys
from collections import Counter
from contextlib import closing, suppress
from pathlib import Path

from lms_desktop.assessment.code_tests import CaseKind, CodeTest
from lms_desktop.documents.text.encoding import decode_text
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.sandbox.autograder import Autograder
from lms_desktop.sandbox.folders import ProgramFilesError, read_program, read_tests
from lms_desktop.sandbox.image import prepare_image
from lms_desktop.sandbox.process import ProgramFiles, Sandbox

_TEST_SUFFIXES = (".in", ".out", ".py")


def main(arguments: list[str]) -> int:
    """Return 0 once every submission has results, whatever they are, and 2 if grading was impossible."""
    parser = argparse.ArgumentParser(
        prog="lms-desktop autograde", description=_("Test Python submissions in a sandbox.")
    )
    for name, summary in {
        "tests": _("a folder of NAME.in and NAME.out pairs for main.py, and test_*.py files"),
        "submissions": _("a folder with one folder per student"),
    }.items():
        parser.add_argument(name, type=Path, nargs="?", metavar=name.upper(), help=summary)
    parser.add_argument("--json", type=Path, metavar="OUT", help=_("write each test's status to this file"))
    parser.add_argument("--keep-prompts", action="store_true", help=_("compare input() prompts too"))
    parser.add_argument("--prepare", action="store_true", help=_("only prepare the sandbox"))
    options = parser.parse_intermixed_args(arguments)
    if not options.prepare and options.submissions is None:
        parser.error(_("TESTS and SUBMISSIONS are required"))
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


def _read_cases(folder: Path) -> list[CodeTest]:
    # A model solution next to the tests must not replace the students' programs.
    paths = [path for path in _entries(folder) if path.name != "main.py"]
    cases = read_tests(path for path in paths if path.suffix in _TEST_SUFFIXES)
    for path in (path for path in paths if path.suffix not in _TEST_SUFFIXES):
        try:
            cases += read_tests([path])
        except ProgramFilesError:
            _note(_("Ignored {name}: tests can use only text files.").format(name=path.name))
    return cases


def _replaced_modules(files: ProgramFiles, cases: list[CodeTest]) -> set[str]:
    """Return the names of the support modules of which a submission has a different version."""
    return {
        case.name
        for case in cases
        if case.kind is CaseKind.SUPPORT and case.name.endswith(".py") and case.name != "conftest.py"
        for name, data in files.items()
        if name.rpartition("/")[2] == case.name and decode_text(data) != case.text
    }


def _without_solutions(cases: list[CodeTest], folders: list[Path]) -> list[CodeTest]:
    """Leave out the modules of which at least half of the Python submissions have their own version."""
    authors: Counter[str] = Counter()
    programs = 0
    for folder in folders:
        with suppress(ProgramFilesError, OSError):  # reported when it is graded
            files = read_program(folder)
            programs += any(name.endswith(".py") for name in files)
            authors.update(_replaced_modules(files, cases))
    solutions = sorted(name for name, count in authors.items() if 2 * count >= programs)
    for name in solutions:
        _note(_("Ignored {name} in TESTS: students wrote their own.").format(name=name))
    return [case for case in cases if case.is_scored or case.name not in solutions]


def _grade(options: argparse.Namespace) -> None:
    cases = _read_cases(options.tests)
    if not any(case.is_scored for case in cases):
        hint = _("Add NAME.in and NAME.out pairs, or test_*.py files.")
        raise ProgramFilesError(_("There are no tests."), location=str(options.tests), hint=hint)
    folders = [path for path in _entries(options.submissions) if path.is_dir()]
    if not folders:
        hint = _("Put each student's files in a folder of their own.")
        raise ProgramFilesError(_("There are no submissions."), location=str(options.submissions), hint=hint)
    if options.json:
        options.json.open("a").close()  # fail before the work
    cases = _without_solutions(cases, folders)
    report = {}
    with closing(Sandbox(_note)) as sandbox:
        autograder = Autograder(sandbox, cases, ignore_prompts=not options.keep_prompts)
        for folder in folders:
            name = folder.name.encode(errors="replace").decode()
            try:
                files = read_program(folder)
                for module in sorted(_replaced_modules(files, cases)):
                    text = _(
                        "{student}: {name} from TESTS replaces theirs. If it is a model solution, move it."
                    )
                    _note(text.format(student=name, name=module))
                results = autograder.grade(files)
            except (ProgramFilesError, OSError) as error:
                _note(f"{name}: {error}")
                results = autograder.skip(str(error))
            report[folder.name] = {result.name: result.status for result in results}
            counts = Counter(result.status for result in results)
            print(f"{name}:", ", ".join(f"{count} {status}" for status, count in counts.items()), flush=True)
    if options.json:
        options.json.write_text(json.dumps(report, indent=2) + "\n", "utf-8")

"""Imports a teacher's existing test files, classifying each by name and content without running it.

Every file becomes a test, a support file or part of the model solution, or is skipped with a reason. All are
hidden from students, except Kattis's samples and nbgrader's visible cells, which their formats make public.

A module counts as part of the model solution unless there is evidence that it is a helper, because a solution
among the support files would be published.
"""

import ast
import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import PurePosixPath

from msgspec.structs import astuple, replace

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, is_program, is_query
from lms_desktop.assessment.output_comparison import Comparison
from lms_desktop.i18n import _
from lms_desktop.sandbox.github_classroom import CLASSROOM_PATHS, read_classroom_tests
from lms_desktop.sandbox.layout import (
    absent_modules,
    find_script,
    imported_modules,
    referenced_paths,
    used_files,
)
from lms_desktop.text.encoding import decode_text, describe_undecoded
from lms_desktop.text.words import natural_key


def _words(pattern: str) -> re.Pattern[str]:
    return re.compile(rf"(?i)(?<![a-z])({pattern})(?![a-z])")


_TEST_NAME = _words(r"(unit|doc)?test(s|er|ing)?|checks?|specs?|(auto)?grader|fixtures?|conftest")
_HELPER_NAME = _words(r"utils?|common|support|data|constants|reference")
_SOLUTION_NAME = _words(r"solutions?|soln?|reference|exemplar|accepted")
_TEST_FUNCTION = re.compile(r"(?m)^[ \t]*(?:async +)?def +test")
_TEST_FRAMEWORK = re.compile(r"(?m)^[ \t]*(?:from|import) .*\b(unittest|pytest|doctest)\b")
_EXAMPLE = re.compile(r"(?m)^[ \t\"']*>>> ")
_WEIGHT = re.compile(r"(?m)^[ \t]*@(?:\w+\.)*(?:weight|partial_credit)\((?:\w+ *=)?(.*?)\)")
_SQL_SETUP = re.compile(r"\bcreate\s+(virtual\s+)?table\b|\binsert\s")
_CONVENTIONAL_TEST_NAME = re.compile(r"^test_|_test$")
_ASSERT_LINE = re.compile(r"(?m)^assert\b.*")
_ANSWER_SUFFIXES = (".out", ".ans")
_LOAD_MODULE = "globals().update(vars(__import__({!r})))"
_DOCTEST_HEADER = ">>> import contextlib\n>>> with contextlib.redirect_stdout(None):\n...     {}\n"
_MAX_PARSED_CHARS = 1 << 20
_MAX_REPEATED_CHARS = 50_000
_PARSE_ERRORS = (SyntaxError, ValueError, LookupError, TypeError, AttributeError, RecursionError, MemoryError)


@dataclass(slots=True)
class ImportedTests:
    """The test cases that were imported from a teacher's files, with a report on them.

    Attributes:
        notes: What to check or what has changed, by the name of a case.
        skipped: The reason, by file name.
        ambiguous: Modules that could be a helper or a model solution. Their kind is a guess.
        comparison: Set if the files say how to compare output.
    """

    cases: list[CodeTest] = field(default_factory=list)
    notes: dict[str, str] = field(default_factory=dict)
    skipped: dict[str, str] = field(default_factory=dict)
    ambiguous: set[str] = field(default_factory=set)
    comparison: Comparison | None = None


def recognize_tests(files: Mapping[str, bytes], script: str = "main.py") -> ImportedTests:
    """Sort files, by relative POSIX path, into tests, support files and the model solution."""
    return _Importer(files, script).run()


@dataclass(frozen=True, slots=True)
class _ModuleSurvey:
    """Evidence for deciding whether each Python file that is not a test is a helper or a model solution.

    Attributes:
        absent: The modules that the tests need, but that are not among the files.
        used: The top-level modules that the tests import.
        frameworks: The top-level files and folders that import a test framework.
        models: The files that are named like a model solution, and that nothing imports.
        solved: The names of the files in folders of solutions.
        has_other_subject: The code under test is absent or is the script, so the rest may be helpers.
    """

    absent: Collection[str]
    used: set[str]
    frameworks: set[str]
    models: list[str]
    solved: set[str]
    has_other_subject: bool

    def belongs_to_tests(self, path: PurePosixPath) -> bool:
        if path.name.startswith("test"):
            return True
        is_subject = not self.has_other_subject and self.used == {path.stem}
        return bool(_TEST_NAME.search(str(path.parent))) and not is_subject

    def is_probably_helper(self, name: str) -> bool:
        top_level = PurePosixPath(name).parts[0]
        if top_level in self.frameworks and ("/" in name or self.has_other_subject):
            return True
        is_named = _TEST_NAME.search(name) or "helper" in name or (self.absent and _HELPER_NAME.search(name))
        return bool(is_named) and self.has_other_subject and top_level.removesuffix(".py") in self.used


class _Importer:
    """Classifies the files in a series of steps. Each step removes the files that it knows from `_texts`."""

    def __init__(self, files: Mapping[str, bytes], script: str) -> None:
        self._files = files
        self._script = script
        self._texts = {name: decode_text(files[name]) or "" for name in sorted(files, key=natural_key)}
        self._references = {
            name: referenced_paths(text) for name, text in self._texts.items() if name.endswith(".py")
        }
        self._result = ImportedTests()
        self._test_source = ""
        self._classroom_programs: set[str | None] = set()  # the files that GitHub Classroom's tests run

    def run(self) -> ImportedTests:
        self._take_kattis_package()
        self._skip_unsupported_tests()
        self._take_classroom_tests()
        self._take_test_files()
        self._take_pairs()
        self._take_queries()
        self._take_embedded_tests()
        self._take_modules()
        self._take_data()
        self._show_needed_files()
        return self._result

    def _take(self, name: str, kind: CaseKind, note: str = "", /, **fields: object) -> None:
        text = self._texts.pop(name)
        data = self._files[name]
        case = CodeTest(kind, name, data=data, points=0, hidden=True)
        with suppress(UnicodeError):
            case = replace(case, text=data.decode(), data=b"") if text else case
        self._add(replace(case, **fields), note)

    def _add(self, case: CodeTest, note: str = "") -> None:
        self._result.cases.append(case)
        undecoded = describe_undecoded(*(field for field in astuple(case) if isinstance(field, str)))
        note = " ".join([note, *undecoded]).strip()
        if note:
            self._result.notes[case.name] = note

    def _skip(self, name: str, reason: str) -> None:
        del self._texts[name]
        self._result.skipped[name] = reason

    def _is_imported(self, name: str) -> bool:
        tails = {name.split("/", depth)[-1] for depth in range(name.count("/") + 1)}
        return any(other != name and tails & paths for other, paths in self._references.items())

    def _take_kattis_package(self) -> None:
        """Read the comparison settings and the model solution of a Kattis problem package, if this is one.

        See https://www.kattis.com/problem-package-format/.
        """
        if "problem.yaml" not in self._texts:
            return
        settings = re.sub(r"#.*", "", self._texts["problem.yaml"])
        tolerances = dict(re.findall(r"float_(\w*)tolerance\W+?(\d*\.?\d+(?:[eE]-\d+)?)", settings))
        has_validator = any(name.startswith("output_validator") for name in self._texts)
        self._result.comparison = Comparison(
            ignore_case="case_sensitive" not in settings,
            ignore_spacing="space_change_sensitive" not in settings,
            tolerance=float(tolerances.get("absolute_") or tolerances.get("") or 0),
            relative_tolerance=float(tolerances.get("relative_") or tolerances.get("") or 0),
            review_differences=has_validator,
        )
        accepted = [name for name in self._texts if re.fullmatch(r"submissions/accepted/[^/]*\.py", name)]
        if accepted:
            model = min(accepted, key=lambda name: "python2" in self._texts[name])
            self._take(model, CaseKind.SOLUTION, _copied_from(model), name=self._script)
        for name in list(self._texts):
            if "interactive" in settings:
                self._skip(name, _("Interactive problems are not supported."))
            elif name.startswith("output_validator"):
                self._skip(name, _("Output validators do not run here. Staff decide on output that differs."))
            elif name == "problem.yaml":
                self._skip(name, _("Only its comparison options are used."))
            elif not re.fullmatch(r"data/(sample|secret)/.*\.(in|ans)", name):
                self._skip(name, _("The tests do not use it."))

    def _take_classroom_tests(self) -> None:
        """Read the tests of a GitHub Classroom repository, from the first of its files that lists any."""
        file_names = [PurePosixPath(path).name for path in CLASSROOM_PATHS]
        names = [name for wanted in file_names for name in self._texts if PurePosixPath(name).name == wanted]
        has_tests = False
        for name in names:
            if has_tests:
                self._skip(name, _("The tests do not use it."))
                continue
            try:
                tests = read_classroom_tests(name, self._texts[name], self._script, self._files)
            except ValueError as error:
                self._skip(name, _("Its tests cannot be read: {reason}").format(reason=f"{error!s:.300}"))
                continue
            has_tests = bool(tests.cases or tests.skipped)
            if not has_tests:
                self._skip(name, _("No tests were found in it."))
                continue
            del self._texts[name]
            self._result.skipped |= tests.skipped
            for case in tests.cases:
                program = find_script(self._texts, case.script or self._script)
                if program and self._is_test(program, self._texts[program]):
                    reason = _("It only runs {name}, which is imported as a test.")
                    self._result.skipped[case.name] = reason.format(name=program)
                    continue
                self._classroom_programs.add(program)
                self._result.comparison = tests.comparison
                self._add(case, tests.note)

    def _is_test(self, name: str, text: str) -> bool:
        path = PurePosixPath(name)
        if path.suffix in (".txt", ".rst", ".md", ".doctest", ".test"):
            return _is_doctest_file(path, text)
        if path.suffix != ".py" or path.name in ("conftest.py", "__init__.py", "__main__.py", self._script):
            return False
        if _SOLUTION_NAME.search(name) and not _is_named_like_test(path):
            return False
        if self._is_imported(name):
            return _is_imported_test(path, text)
        return _is_standalone_test(name, text)

    def _skip_unsupported_tests(self) -> None:
        notebooks = "\n".join(text for name, text in self._texts.items() if name.endswith(".ipynb"))
        inlined = {PurePosixPath(path).stem for path in re.findall(r"%run +-i[ \\\"']+([\w./-]+)", notebooks)}
        for name, text in list(self._texts.items()):
            if not name.endswith(".py"):
                continue
            if re.search(r"(?m)^(test = \{|import check50)", text):
                self._skip(name, _("OK, Otter and check50 tests are not supported. Rewrite them for pytest."))
            elif PurePosixPath(name).stem in inlined and self._is_test(name, text):
                reason = _("A notebook starts it with {command}. Move its checks into cells of asserts.")
                self._skip(name, reason.format(command="%run -i"))
            elif re.search(r"\.discover\(|pytest\.main\(", text) and not (
                _TEST_FUNCTION.search(text) or self._is_imported(name)
            ):
                self._skip(name, _("It only starts the tests, which is not needed here."))

    def _take_test_files(self) -> None:
        tests = {name: text for name, text in self._texts.items() if self._is_test(name, text)}
        self._test_source = "\n".join(tests.values())
        is_weighted = _WEIGHT.search(self._test_source)
        for name, text in tests.items():
            if not name.endswith(".py") and re.search(rf"{re.escape(name)}['\"]", self._test_source):
                continue  # another test runs it
            notes = []
            points = 100 * max(len(_TEST_FUNCTION.findall(text)), 1)
            if is_weighted:
                try:
                    points = max(round(100 * sum(map(float, _WEIGHT.findall(text)))), 0)
                except ValueError, OverflowError:
                    notes.append(_("Its weights are computed. Enter their sum as its points."))
            self._take(name, CaseKind.UNIT, " ".join(notes), points=points)

    def _take_pairs(self) -> None:
        if re.search(r"\.(in|out|ans)['\"]", self._test_source):
            return  # the unit tests read them
        for name in list(self._texts):
            suffix = PurePosixPath(name).suffix
            stem = name.removesuffix(suffix)
            twin = re.sub(r"expected([_-]?output)?|output", "input", name)
            twin = re.sub(r"(?<![a-z])out(?![a-z])", "in", twin)
            is_twin = twin != name and twin in self._texts and not (self._test_source or is_program(name))
            if name not in self._texts or not (suffix in _ANSWER_SUFFIXES or is_twin):
                continue
            if any(case.name == stem for case in self._result.cases):
                self._skip(name, _("Another file has this test's expected output."))
                continue
            source = twin if is_twin else f"{stem}.in"
            if any(self._files.get(part) and not self._texts.get(part) for part in (name, source)):
                self._skip(name, _("Input and expected output must be text."))
                continue
            stdin = self._texts.pop(source, "")
            expected = self._texts.pop(name)
            is_sample = "problem.yaml" in self._files and name.startswith("data/sample/")
            self._add(CodeTest(CaseKind.OUTPUT, stem, stdin, expected, hidden=not is_sample))
        for name in [name for name in self._texts if name.endswith(".in")]:
            reason = _("Its expected output is missing. Add {name}.out or {name}.ans.")
            self._skip(name, reason.format(name=name.removesuffix(".in")))

    def _take_queries(self) -> None:
        scripts = {name: _sql_keywords(text) for name, text in self._texts.items() if is_query(name)}
        has_database = any(data.startswith(b"SQLite format 3\0") for data in self._files.values())
        queries = {
            name: code for name, code in scripts.items() if _is_select(code, has_database=has_database)
        }
        series = {_without_digits(name) for name in queries}  # q2.sql is an answer if q1.sql is
        has_sql_tests = ".sql" in self._test_source
        for name, code in scripts.items():
            if name in queries:
                continue
            is_answer = not _SQL_SETUP.search(code) or _without_digits(name) in series
            if is_answer and has_sql_tests:
                self._take(name, CaseKind.SOLUTION)
            elif is_answer or (has_database and not has_sql_tests):
                self._skip(
                    name,
                    _(
                        "It may be an answer, but only queries are graded. "
                        "If it sets up the database, put it in the schema."
                    ),
                )
        for name in queries:
            self._take(name, CaseKind.SOLUTION)
            if not has_sql_tests:
                self._attach_query(name, queries)

    def _attach_query(self, name: str, queries: Mapping[str, str]) -> None:
        """Link a model SQL query to the cases that hold its expected rows, adding a case if none does."""
        cases = self._result.cases
        path = PurePosixPath(name)
        indexes = _find_cases_of_query(cases, path, is_only_query=len(queries) == 1)
        if not indexes:
            indexes = [len(cases)]
            note = _("The model solution supplies the expected rows.")
            self._add(CodeTest(CaseKind.OUTPUT, str(path.with_suffix("")), hidden=True), note)
        is_unique = sum(f"/{other}".endswith(f"/{path.name}") for other in queries) == 1
        script = path.name if is_unique else "/".join(path.parts[-2:])
        any_order = not _orders_rows(queries[name])
        for index in indexes:
            cases[index] = replace(cases[index], script=script, any_order=any_order)

    def _take_embedded_tests(self) -> None:
        """Turn the doctests and notebook test cells inside model solutions into separate test cases.

        Students can then run the tests without seeing the solution, and cannot delete them from their own
        file.
        """
        for name, text in list(self._texts.items()):
            is_notebook = name.endswith(".ipynb")
            if not (is_notebook or self._has_docstring_tests(name, text)):
                continue
            try:
                if is_notebook:
                    cases, manual = _notebook_tests(name, text)
                else:
                    cases = list(_docstring_tests(name, text))
                    manual = []
            except _PARSE_ERRORS:
                self._skip(name, _("It is damaged, so its tests cannot be read."))
                continue
            for case in {case.name: case for case in cases}.values():
                self._add(case, _copied_from(name))
                self._test_source += f"\n{case.text}"
            if cases or is_notebook:
                self._take(name, CaseKind.SOLUTION, _describe_manual_cells(manual))

    def _has_docstring_tests(self, name: str, text: str) -> bool:
        if not name.endswith(".py") or not _EXAMPLE.search(text) or self._is_imported(name):
            return False
        return not (_SOLUTION_NAME.search(name) and self._test_source)

    def _take_modules(self) -> None:
        modules = {name: text for name, text in self._texts.items() if name.endswith(".py")}
        survey = self._survey_modules(modules)
        for name, text in modules.items():
            self._take_module(name, text, survey)

    def _survey_modules(self, modules: Mapping[str, str]) -> _ModuleSurvey:
        absent = absent_modules(self._test_source, self._files)
        solved = {
            PurePosixPath(name).name for name in modules if _SOLUTION_NAME.search(name.rpartition("/")[0])
        }
        return _ModuleSurvey(
            absent=absent,
            used={module.partition(".")[0] for module in imported_modules(self._test_source)},
            frameworks={name.partition("/")[0] for name in modules if _TEST_FRAMEWORK.search(modules[name])},
            models=[name for name in modules if _SOLUTION_NAME.search(name) and not self._is_imported(name)],
            solved=solved - {"__init__.py"},
            has_other_subject=bool(absent) or self._script in modules,
        )

    def _take_module(self, name: str, text: str, survey: _ModuleSurvey) -> None:
        path = PurePosixPath(name)
        if path.name in survey.solved:
            if _SOLUTION_NAME.search(str(path.parent)):
                self._take(name, CaseKind.SOLUTION)
            else:
                self._skip(name, _("Another version of this file is the model solution."))
        elif name in survey.models[:1] and len(survey.absent) == 1:
            self._take(name, CaseKind.SOLUTION, _copied_from(name), name=min(survey.absent))
        elif path.name == self._script or name in survey.models or name in self._classroom_programs:
            self._take(name, CaseKind.SOLUTION)
        elif path.name == "conftest.py" or (path.name == "__init__.py" and not text.strip()):
            self._take(name, CaseKind.SUPPORT)
        elif survey.belongs_to_tests(path):
            note = "" if self._is_imported(name) else _("No tests were found in it.")
            self._take(name, CaseKind.SUPPORT, note)
        else:
            self._result.ambiguous.add(name)
            if survey.is_probably_helper(name):
                self._take(name, CaseKind.SUPPORT)
            else:  # never publish it by mistake
                note = _("If it is a helper, clear “Students write this file themselves”.")
                self._take(name, CaseKind.SOLUTION, note)

    def _take_data(self) -> None:
        for name, text in list(self._texts.items()):
            is_used = PurePosixPath(name).name in self._test_source
            if not is_used and re.search(r"\.(sh|bat|java|c|cpp|js)$", name):
                self._skip(name, _("Only Python and SQL run here."))
            elif not is_used and _EXAMPLE.search(text):
                self._take(name, CaseKind.SUPPORT, _("Its examples are not run as tests."))
            else:
                self._take(name, CaseKind.SUPPORT)

    def _show_needed_files(self) -> None:
        """Make visible the support files without which a notebook's public tests cannot run.

        Only hidden tests are given hidden files. A public test also runs the notebook's other cells.
        """
        cases = self._result.cases
        tests = [case for case in cases if case.kind is CaseKind.UNIT]
        public = "\n".join(case.source for case in tests if not case.hidden)
        if not public:
            return
        secret = "\n".join(case.source for case in tests if case.hidden)
        model = "\n".join(case.source for case in cases if case.kind is CaseKind.SOLUTION)
        support = [case.name for case in cases if case.kind is CaseKind.SUPPORT]
        cells = model.replace("\\n", "\n").replace('"', "\n")  # A notebook's code is in JSON strings.
        needed = used_files(support, public) | (used_files(support, cells) - used_files(support, secret))
        for index, case in enumerate(cases):
            if case.name in needed:
                cases[index] = replace(case, hidden=False)


# --- Test files ---


def _is_doctest_file(path: PurePosixPath, text: str) -> bool:
    imports = path.stem.lower() != "readme" and re.search(r">>> (from|import) ", text)
    return bool(imports or (path.suffix == ".doctest" and _EXAMPLE.search(text)))


def _is_named_like_test(path: PurePosixPath) -> bool:
    return bool(_TEST_NAME.search(path.stem) or re.search(r"(?i)^test|tests?$", path.stem))


def _without_docstrings(text: str) -> str:
    return re.sub(r'(?s)""".*?"""', "", text)


def _defines_tests(code: str) -> bool:
    return bool(_TEST_FUNCTION.search(code)) or "def load_tests" in code


def _is_imported_test(path: PurePosixPath, text: str) -> bool:
    """Return whether a module that another file imports has tests of its own."""
    code = _without_docstrings(text)
    if not _defines_tests(code):
        return False
    is_conventional = bool(_CONVENTIONAL_TEST_NAME.search(path.stem))
    return is_conventional or (_is_named_like_test(path) and "TestCase" in code)


def _is_standalone_test(name: str, text: str) -> bool:
    """Return whether a module that no other file imports is a test."""
    path = PurePosixPath(name)
    code = _without_docstrings(text)
    # A model solution that checks only itself would pass for every student.
    uses_others = imported_modules(text) or re.search(
        r"subprocess|runpy|TestCase|importlib|exec\(|\.py['\"]", code
    )
    if _is_named_like_test(path) or (uses_others and _TEST_NAME.search(name)):
        if _defines_tests(code) or "assert " in code:
            return True
        checks = re.search(r"\bassert|TestCase|doctest|raise |exit\(", code) or _EXAMPLE.search(text)
        return bool(uses_others and (checks or _CONVENTIONAL_TEST_NAME.search(path.stem)))
    only_examples = _EXAMPLE.search(text) and "def " not in code
    return bool(uses_others and (_defines_tests(code) or _has_top_level_checks(code) or only_examples))


def _has_top_level_checks(code: str) -> bool:
    top_level = re.sub(r"(?m)^(def (?!main|check|run)|class ).*\n(([ \t)].*)?(\n|$))*", "", code)
    return bool(re.search(r"(?m)^[ \t]*assert\b|testmod\((?!verbose)\w|testfile\(", top_level))


# --- SQL ---


def _sql_keywords(text: str) -> str:
    """Return a script in lower case, without its quoted text and comments."""
    return re.sub(r"(?s)'[^']*'|\"[^\"]*\"|--[^\n]*|/\*.*?\*/", " ", text.lower())


def _is_select(code: str, *, has_database: bool) -> bool:
    """Return whether a script queries the database, as opposed to setting it up."""
    if not re.search(r"(^|;)\s*(select|with)\b", code) or "create table" in code:
        return False
    return has_database or not _SQL_SETUP.search(code)


def _orders_rows(code: str) -> bool:
    """Return whether a query has an ORDER BY outside all parentheses."""
    prefixes = (code[: match.start()] for match in re.finditer(r"order\s+by", code))
    return any(prefix.count("(") == prefix.count(")") for prefix in prefixes)


def _find_cases_of_query(cases: Sequence[CodeTest], path: PurePosixPath, *, is_only_query: bool) -> list[int]:
    """Return the indexes of the cases with a query's expected rows. Those in its folder take precedence."""
    matching = [
        index
        for index, case in enumerate(cases)
        if case.kind is CaseKind.OUTPUT
        and not case.script
        and (is_only_query or PurePosixPath(case.name).name == path.stem)
    ]
    in_folder = [index for index in matching if cases[index].name.startswith(f"{path.parent}/")]
    return in_folder or matching


def _without_digits(name: str) -> str:
    return re.sub(r"\d+", "", name)


# --- Tests in docstrings and notebooks ---


def _docstring_tests(name: str, text: str) -> Iterator[CodeTest]:
    if len(text) > _MAX_PARSED_CHARS:
        raise ValueError(name)
    module = PurePosixPath(name).stem
    pending: list[tuple[str, ast.Module | ast.ClassDef | ast.FunctionDef]] = [(module, ast.parse(text))]
    for title, node in pending:
        if _EXAMPLE.search(examples := ast.get_docstring(node) or ""):
            source = f"{_DOCTEST_HEADER.format(_LOAD_MODULE.format(module))}\n{examples}\n"
            yield CodeTest(CaseKind.UNIT, f"{title}.doctest", source, hidden=True)
        if not isinstance(node, ast.FunctionDef):
            children = (child for child in node.body if isinstance(child, ast.ClassDef | ast.FunctionDef))
            pending += [(f"{title}.{child.name}", child) for child in children]


def _notebook_tests(name: str, text: str) -> tuple[list[CodeTest], list[int]]:
    """Return a test for each test cell, and the numbers of the graded cells that have none.

    Each test starts with the sandbox's `run_notebook`, which runs the student's cells that come before it.
    """
    module = PurePosixPath(name).stem
    cases = []
    manual = []
    keys: Counter[str] = Counter()
    hidden_cells: dict[str, str] = {}  # those whose definitions the students' copies lack
    for number, cell in enumerate(json.loads(text)["cells"], 1):
        grading = cell.get("metadata", {}).get("nbgrader", {})
        code = "".join(cell["source"]) if cell["cell_type"] == "code" else ""
        asserts = _ASSERT_LINE.findall(code)
        key = grading.get("grade_id") or "".join(asserts[:1])
        keys[key] += 1
        if not (grading.get("grade", asserts) or grading.get("task")):
            continue
        if not _has_code(code) or grading.get("solution") or re.search(r"#.*\bAUTOTEST\b", code):
            manual.append(number)
            continue
        is_hidden = "BEGIN HIDDEN TESTS" in code
        has_setup = re.search(r"(?m)^(?!assert\b|assert\w*\(|print\()[\w(\[%]", code)
        stop = "before"
        if not grading and has_setup:
            code = _only_asserts(code)  # the rest of the cell may be the answer
            stop = "after"
        call = _run_notebook_call(module, stop, key, keys[key], hidden_cells if is_hidden else {})
        if is_hidden and has_setup and key and len(repr(hidden_cells) + code) < _MAX_REPEATED_CHARS:
            hidden_cells[key] = code
        points = max(round(100 * float(grading.get("points", 1))), 0)
        if code:
            test_name = f"test_{module}_cell{number}.py"
            is_public = bool(grading.get("grade")) and not is_hidden
            source = f"{call}\n\n{code}\n"
            cases.append(CodeTest(CaseKind.UNIT, test_name, source, points=points, hidden=not is_public))
        else:
            manual.append(number)
    return cases, manual


def _has_code(source: str) -> bool:
    return bool(re.sub(r'(?s)""".*?"""|#[^\n]*', "", source).strip())


def _run_notebook_call(module: str, stop: str, key: str, occurrence: int, replaced: dict[str, str]) -> str:
    """Return the call that runs a notebook and stops "before" or "after" the cell that has `key`."""
    arguments = [repr(module)]
    if key:
        arguments.append(f"{stop}={key!r}")
    if key and occurrence > 1:
        arguments.append(f"occurrence={occurrence}")
    if replaced:
        arguments.append(f"replace={replaced!r}")
    return f"run_notebook({', '.join(arguments)})"


def _only_asserts(code: str) -> str:
    """Return a cell's `assert` statements, or "" unless they are its only checks and come at its end."""
    with suppress(SyntaxError):
        body = ast.parse(code).body if len(code) <= _MAX_PARSED_CHARS else []
        statements = [text for text in map(ast.unparse, body) if not text.startswith("print(")]
        asserts = [*filter(_ASSERT_LINE.match, statements)]
        setup = (text for text in statements[: -len(asserts)] if not text.startswith(("def ", "class ", "@")))
        if statements[-len(asserts) :] == asserts and not re.search(r"\b(assert|raise\b)", "\n".join(setup)):
            return "\n".join(asserts)
    return ""


# --- Notes and names ---


def _describe_manual_cells(numbers: Sequence[int]) -> str:
    note = _("These cells have no test that can run here, so grade them manually: {numbers}.")
    return note.format(numbers=", ".join(map(str, numbers))) if numbers else ""


def _copied_from(name: str) -> str:
    return _("Copied from {name}.").format(name=name)

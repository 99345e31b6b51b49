"""Runs test cases on submissions. Expected output never enters the sandbox."""

import posixpath
import re
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum

import msgspec
from msgspec.structs import replace

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, normalize_output
from lms_desktop.i18n import _
from lms_desktop.sandbox.messages import RunLimits, RunOutcome
from lms_desktop.sandbox.process import TEST_LIMITS, ProgramFiles, RunResult, Sandbox, describe_outcome


class CaseStatus(StrEnum):
    """The result of one test."""

    PASSED = "passed"
    FAILED = "failed"
    ERROR = "error"
    TIMEOUT = "timeout"
    MEMORY = "memory"
    OUTPUT_LIMIT = "output_limit"
    UNSUPPORTED = "unsupported"


_STATUSES = {
    RunOutcome.TIMEOUT: CaseStatus.TIMEOUT,
    RunOutcome.MEMORY: CaseStatus.MEMORY,
    RunOutcome.OUTPUT_LIMIT: CaseStatus.OUTPUT_LIMIT,
    RunOutcome.DISK_LIMIT: CaseStatus.OUTPUT_LIMIT,
    RunOutcome.UNSUPPORTED: CaseStatus.UNSUPPORTED,
}


@dataclass(frozen=True, slots=True)
class CaseResult:
    """The result of an input/output case, or of one test in a file, whose `name` is its pytest node ID."""

    case: CodeTest
    name: str
    status: CaseStatus
    message: str = ""
    output: str = ""

    @property
    def passed(self) -> bool:
        return self.status is CaseStatus.PASSED

    @property
    def title(self) -> str:
        """The name for people: "test_a.py::ListTest::test_empty_list[0]" gives "empty list[0]"."""
        path, bracket, parameters = self.name.partition("[")
        if self.case.kind is not CaseKind.UNIT or "::" not in path:
            return self.name
        return path.rpartition("::")[2].removeprefix("test_").replace("_", " ") + bracket + parameters


def score(results: Sequence[CaseResult], maximum: int) -> int | None:
    """Return the share of `maximum` earned, or None if a person must grade.

    Cases are weighted by their points, which the tests in a file share equally.
    """
    if any(result.status is CaseStatus.UNSUPPORTED for result in results):
        return None
    counts = Counter(result.case for result in results)
    earned = sum(result.case.points / counts[result.case] for result in results if result.passed)
    return round(maximum * earned / sum(case.points for case in counts)) if earned else 0


class Autograder:
    """Tests any number of submissions against the same cases. Blocks, and raises like `Sandbox.run`."""

    def __init__(
        self,
        sandbox: Sandbox,
        cases: Sequence[CodeTest],
        *,
        script: str = "main.py",
        ignore_prompts: bool = True,
        limits: RunLimits = TEST_LIMITS,
    ) -> None:
        self._sandbox = sandbox
        self._cases = cases
        self._script = script
        self._ignore_prompts = ignore_prompts
        self._limits = limits
        self._names: dict[CodeTest, list[str]] = {}

    def grade(self, files: ProgramFiles) -> list[CaseResult]:
        """Return a result for every test, whatever the submission does."""
        results = []
        for case in self._cases:
            if case.kind is CaseKind.OUTPUT:
                results.append(self._check_output(case, self._files_for(case, files)))
            elif case.kind is CaseKind.UNIT:
                results += self._run_unit_tests(case, self._files_for(case, files))
        return results

    def skip(self, reason: str) -> list[CaseResult]:
        """Return "unsupported" for every test, for a submission that could not be read."""
        return [
            CaseResult(case, name, CaseStatus.UNSUPPORTED, reason)
            for case in self._cases
            if case.is_scored
            for name in (self._discover(case) if case.kind is CaseKind.UNIT else [case.name])
        ]

    def _files_for(self, case: CodeTest, submitted: ProgramFiles) -> ProgramFiles:
        """Remove an enclosing folder and the student's pytest hooks, and add the instructor's files."""
        scripts = [name for name in submitted if f"/{name}".endswith(f"/{self._script}")]
        root = min(scripts, key=len).removesuffix(self._script) if scripts else ""
        imported = _imported_modules(case)
        if case.kind is CaseKind.UNIT and any(f"{module}.py" in submitted for module in imported):
            root = ""  # not a folder of old versions that happens to have the script
        folders = {posixpath.dirname(name) for name in submitted if name.endswith(".py")}
        if not scripts and len(folders) == 1:
            folder = folders.pop()
            is_package = any(f"{word} {folder}" in case.text for word in ("from", "import"))
            root = "" if is_package else f"{folder}/"
        if not scripts:
            root = _module_folder(imported, submitted) or root
        outside_first = sorted(submitted, key=lambda name: name.startswith(root))
        files = {name.removeprefix(root): submitted[name] for name in outside_first}
        files = {
            name: data for name, data in files.items() if name.lower() not in ("conftest.py", "__init__.py")
        }
        for other in self._cases:
            is_shared = other.kind is CaseKind.SUPPORT and (case.hidden or not other.hidden)
            if is_shared or (other is case and case.kind is CaseKind.UNIT):
                files.pop(other.name, None)  # written last, so it also wins where names ignore case
                files[other.name] = other.text.encode()
        return files

    def _check_output(self, case: CodeTest, files: ProgramFiles) -> CaseResult:
        if self._script not in files:
            message = _("There is no file named {name}.").format(name=self._script)
            return CaseResult(case, case.name, CaseStatus.ERROR, message)
        limits = replace(self._limits, output=self._limits.output + 2 * len(case.expected.encode()))
        run = self._sandbox.run(files, self._script, stdin=case.text, limits=limits)
        with_prompts = run.text("stdout", "prompt")
        output = run.text("stdout") if self._ignore_prompts else with_prompts
        if run.outcome is RunOutcome.OK:
            if normalize_output(case.expected) in map(normalize_output, (output, with_prompts)):
                return CaseResult(case, case.name, CaseStatus.PASSED, output=output)
            if not run.text("missing"):
                prompts = [event.text.strip() for event in run.events if event.kind == "prompt"]
                if any(prompts) and all(prompt in case.expected for prompt in prompts):
                    output = with_prompts  # otherwise the diff would blame the prompts
                return CaseResult(case, case.name, CaseStatus.FAILED, output=output)
        return CaseResult(case, case.name, *_explain(run), output)

    def _discover(self, case: CodeTest) -> list[str]:
        """List a file's tests without any submission, which therefore cannot hide one."""
        if case not in self._names:
            run = self._sandbox.run(self._files_for(case, {}), case.name, mode="discover")
            self._names[case] = _collected(run) or [case.name]
        return self._names[case]

    def _run_unit_tests(self, case: CodeTest, files: ProgramFiles) -> list[CaseResult]:
        names: list[str] = []
        results: dict[str, tuple[CaseStatus, str]] = {}
        while True:
            finished = tuple(results)
            run = self._sandbox.run(files, case.name, mode="pytest", finished=finished, limits=self._limits)
            names = names or _required_tests(self._discover(case), _collected(run), case.name)
            results |= {name: result for name, result in _reported(run).items() if name in names}
            # A test that ends the run is blamed only if it had the limits to itself. Otherwise it runs again.
            if (only_test := run.text("started")) in names:
                results.setdefault(only_test, _explain(run))
            if len(results) in (len(finished), len(names)):
                break
        for name in names:
            status, message = results.setdefault(name, _explain(run))
            if status is not CaseStatus.PASSED and self._tests_lack_a_package(case, files, message):
                results[name] = CaseStatus.UNSUPPORTED, message
        return [CaseResult(case, name, *results[name]) for name in names]

    def _tests_lack_a_package(self, case: CodeTest, files: ProgramFiles, message: str) -> bool:
        """Return whether one of a test file's imports failed although the student's module is present."""
        modules = {name.partition(".")[0] for name in _imported_modules(case)}
        submitted = files.keys() - {other.name for other in self._cases if other.kind is CaseKind.SUPPORT}
        has_solution = any(f"{module}.py" in submitted for module in modules)
        return has_solution and any(f"No module named '{module}'" in message for module in modules)


def _imported_modules(case: CodeTest) -> list[str]:
    return re.findall(r"^[ \t]*(?:from|import) +([\w.]+)", case.text, re.MULTILINE)


def _module_folder(imported: Sequence[str], files: ProgramFiles) -> str:
    """Return the outermost folder, as a path prefix, that holds one of the modules and is not a package."""
    wanted = {f"{module}.py" for module in imported if module not in sys.stdlib_module_names}
    folders = [name.removesuffix(base) for name in files if (base := posixpath.basename(name)) in wanted]
    folder = min(folders, key=len, default="")
    return "" if f"{folder}__init__.py" in files else folder


def _required_tests(discovered: list[str], collected: list[str], file: str) -> list[str]:
    """Prefer the collected IDs, whose parameters can depend on the solution, unless some are missing."""
    if discovered == [file]:
        return collected or discovered
    missing = Counter(name.partition("[")[0] for name in discovered)
    missing -= Counter(name.partition("[")[0] for name in collected)
    return [*dict.fromkeys(collected + [name for name in discovered if name.partition("[")[0] in missing])]


def _collected(run: RunResult) -> list[str]:
    for event in reversed(run.events):
        if event.kind == "collected":
            with suppress(msgspec.MsgspecError):
                return msgspec.json.decode(event.text, type=list[str])
    return []


def _reported(run: RunResult) -> dict[str, tuple[CaseStatus, str]]:
    results = {}
    has_started = module_lacks_import = test_lacks_import = False
    for event in run.events:
        if event.kind == "started":
            has_started, test_lacks_import = True, module_lacks_import
        elif event.kind == "missing":
            test_lacks_import = True
            module_lacks_import |= not has_started
        elif event.kind == "result":
            with suppress(msgspec.MsgspecError):
                name, status, message = msgspec.json.decode(event.text, type=tuple[str, CaseStatus, str])
                if test_lacks_import and status is not CaseStatus.PASSED:
                    status = CaseStatus.UNSUPPORTED
                results[name] = status, message
    return results


def _explain(run: RunResult) -> tuple[CaseStatus, str]:
    outcome = RunOutcome.UNSUPPORTED if run.text("missing") else run.outcome
    summary = _("The test did not run.") if outcome is RunOutcome.OK else describe_outcome(outcome)
    return _STATUSES.get(outcome, CaseStatus.ERROR), f"{summary}\n{run.text('stderr')[-4_000:]}".strip()

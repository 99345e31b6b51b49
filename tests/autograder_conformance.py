"""Compares the autograder with a native Python: `python -m tests.autograder_conformance PYTHON DIR...`.

Each DIR has `tests/`, `submissions/NAME/` and, unless its tests are .in and .ans files, `pytest.txt` with one
pytest argument per line. The native run has no sandbox, so use only code that you trust.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import suppress
from pathlib import Path

from lms_desktop.system.subprocesses import subprocess_command

TIMEOUT_S = 60
PLUGIN = """
import json, pytest
results = {}
@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    report = yield
    key = f"{id(item)}::{item.name}"
    results[key] = results.get(key, True) and report.passed
    return report
def pytest_sessionfinish(session):
    passed = [key for key in results if results[key]]
    (session.config.invocation_params.dir / "passed.json").write_text(json.dumps(passed))
"""


def native_passes(python: str, exercise: Path, submission: Path, folder: Path) -> list[str]:
    for source in (submission, exercise / "tests"):
        shutil.copytree(source, folder, dirs_exist_ok=True)
    shutil.copytree(submission, folder, dirs_exist_ok=True)  # replaces a model solution
    environment = {**os.environ, "PATH": f"{Path(python).parent}{os.pathsep}{os.defpath}"}

    def run(*arguments: str, stdin: bytes = b"") -> bytes:
        with suppress(subprocess.SubprocessError):
            return subprocess.check_output(
                [python, *arguments],
                input=stdin,
                cwd=folder,
                env=environment,
                timeout=TIMEOUT_S,
                stderr=subprocess.DEVNULL,
            )
        return b""

    if not (exercise / "pytest.txt").exists():
        return [
            answer.relative_to(folder).with_suffix("").as_posix()
            for answer in folder.rglob("*.ans")
            if run("main.py", stdin=answer.with_suffix(".in").read_bytes()).split()
            == answer.read_bytes().split()
        ]
    (folder / "recorder.py").write_text(PLUGIN)
    (folder / "passed.json").write_text("[]")
    options = ("-precorder", "--capture=sys", "--tb=no", "--continue-on-collection-errors")
    run("-m", "pytest", *options, *(exercise / "pytest.txt").read_text().splitlines())
    return list(json.loads((folder / "passed.json").read_bytes()))


def short_names(names: list[str]) -> Counter[str]:
    return Counter(re.sub(r"^[^[]*::|\.doctest$", "", name) for name in names)


def compare(python: str, exercise: Path, scratch: Path) -> bool:
    """Print a line for each submission, and return whether every decided test agrees."""
    report = scratch / "report.json"
    paths = (exercise / "tests", exercise / "submissions", "--json", report)
    run = subprocess.run(subprocess_command("autograde", *map(str, paths)), capture_output=True, text=True)
    if run.returncode:
        print(exercise.name, "REFUSED", run.stderr)
        return False
    agrees = True
    for student, statuses in json.loads(report.read_bytes()).items():
        native = short_names(
            native_passes(python, exercise, exercise / "submissions" / student, scratch / student)
        )
        passed, undecided = (
            short_names([name for name in statuses if statuses[name] == status])
            for status in ("passed", "unsupported")
        )
        different = [*(passed - native), *(native - passed - undecided)]
        agrees &= not different
        counts = f"tests={len(statuses)} native={native.total()} passed={passed.total()}"
        print(exercise.name, student, counts, f"unsupported={undecided.total()} {different=}", flush=True)
    return agrees


if __name__ == "__main__":
    failures = 0
    for argument in sys.argv[2:]:
        with tempfile.TemporaryDirectory() as temporary:
            failures += not compare(sys.argv[1], Path(argument).resolve(), Path(temporary))
    sys.exit(bool(failures))

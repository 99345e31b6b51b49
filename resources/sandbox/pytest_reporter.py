"""Runs one test file inside the sandbox, and reports each test to the host as it finishes."""

import ast
import builtins
import importlib.util
import json
import os
import re
import sys
import types
from pathlib import Path

import pytest
from _pytest import capture
from _pytest.capture import CaptureIO
from wit_world import call

OPTIONS = (
    "--rootdir /work --confcutdir /work --basetemp /tmp/pytest --capture=sys --tb=native "
    "-qq --no-summary --disable-plugin-autoload -p no:faulthandler -p no:cacheprovider --log-file /tmp/log "
    "-p no:doctest -o addopts= -o required_plugins= -o collect_imported_tests=false"
)
MAX_MESSAGE_CHARS = 4_000
CONFIG_FILES = ("pytest.toml", "pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg")
CAPTURE_FACTOR = 4


class StubFinder:
    """Stands in for the solution, so that tests can be listed without running a student's code."""

    def find_spec(self, name, path=None, target=None):
        is_standard = name.partition(".")[0] in sys.stdlib_module_names or name.startswith("_")
        return None if is_standard else importlib.util.spec_from_loader(name, self, is_package=True)

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        module.__all__, module.__file__ = [], module.__name__
        module.__getattr__ = lambda name: type(name, (Exception,), {})


class Reporter:
    """A pytest plugin. Tests in `finished` have a result from an earlier run."""

    def __init__(self, runner, script, discover, finished):
        self.runner, self.script, self.discover, self.finished = runner, script, discover, finished
        self.differences, self.collectors = runner.differences, runner.load("collectors")
        self.outcome, self.names, self.setup_reasons = "ok", {}, set()
        self.status = self.message = self.output = ""
        self.source = script.read_bytes()
        self.tree = ast.parse(self.source if script.suffix == ".py" else "", script)
        self.declared = dict(self.collectors.declared_tests(self.tree, str(script.relative_to("/work"))))

    def pytest_collect_file(self, file_path, parent):
        if file_path == self.script and file_path.suffix != ".py":
            return self.collectors.WholeFile.from_parent(parent, path=file_path)
        return None

    def pytest_pycollect_makemodule(self, module_path, parent):
        is_script = self.collectors.is_script(self.tree, self.source)
        collector = self.collectors.WholeFile if is_script else self.collectors.Module
        return collector.from_parent(parent, path=module_path)

    def pytest_sessionstart(self):
        self.runner.unload_shadowed_modules()
        if self.discover:
            sys.meta_path.append(StubFinder())

    def pytest_exception_interact(self, call, report):
        if report.when == "collect":
            error = call.excinfo.value
            self.abort(error.__cause__ or error)

    def pytest_internalerror(self, excinfo):
        self.abort(excinfo.value)
        return True

    def abort(self, error):
        self.outcome = self.classify(error)
        sys.__stderr__.write(self.runner.format_error(error))

    def classify(self, error):
        """Like the runner's, but also recognise tests that need a plugin, a package or another system."""
        if isinstance(error, pytest.skip.Exception):
            package = re.match(r"could not import '(\w+)", str(error))
            if package and self.differences.is_known_package(package[1]):
                return "unsupported"
            if re.search(rb"platform|os\.name|version_info|environ", self.source):
                return "unsupported"
        is_async = isinstance(error, pytest.fail.Exception) and "async def functions" in str(error)
        if is_async or isinstance(error, pytest.FixtureLookupError):
            return "unsupported"
        return self.runner.classify(error)

    def pytest_collectreport(self, report):
        if report.skipped:
            self.abort(pytest.skip.Exception(report.longrepr[2].removeprefix("Skipped: ")))

    @pytest.hookimpl(tryfirst=True)
    def pytest_itemcollected(self, item):
        self.names[id(item)] = item.nodeid  # before a conftest.py renames it

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items):
        enabled = {
            name: item
            for item in items
            if not self.declared.get((name := self.names[id(item)]).partition("[")[0])
            and not item.get_closest_marker("skip")
        }
        if items and not enabled:
            self.differences.report("unavailable", "Every test in this file is marked as skipped.")
        weights = {name: decoration(item, "__weight__") for name, item in enabled.items()}
        call("collected", json.dumps(weights))
        items[:] = [item for name, item in enabled.items() if not self.discover and name not in self.finished]

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        self.status = self.message = self.output = ""
        call("started", self.names[id(item)])
        self.differences.reported.clear()
        self.differences.failure_can_pass = True
        for kind, reason in self.setup_reasons:  # a fixture can serve later tests too
            self.differences.report(kind, reason)
        result = yield
        if self.status == "memory":  # the remaining tests need a new interpreter
            call("stop", "memory")
        texts = (
            text[-MAX_MESSAGE_CHARS:].encode(errors="replace").decode()
            for text in (self.message, self.output)
        )
        score = decoration(item, "__score__")
        call("result", json.dumps([self.names[id(item)], self.status or "error", *texts, score]))
        return result

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item, call):
        report = yield
        self.runner.flush_files()
        if call.when == "setup":
            self.setup_reasons |= self.differences.reported
        expects_failure = item.get_closest_marker("xfail") or hasattr(
            item.obj, "__unittest_expecting_failure__"
        )
        if self.status not in ("", "passed"):
            return report
        self.output = report.capstdout
        if report.passed or (expects_failure and hasattr(report, "wasxfail")):
            if call.when == "call":
                self.status = "passed"
        else:
            error = call.excinfo.value if call.excinfo else AssertionError(report.longrepr)
            status = self.classify(error)
            self.status = "failed" if status == "error" and call.when == "call" else status
            self.message = self.runner.format_error(error)
        return report


def decoration(item, name):
    """Return a number that a gradescope-utils decorator has attached to a test, or None."""
    function = getattr(item.cls, item.originalname) if getattr(item, "cls", None) else item.obj
    while function is not None and not hasattr(function, name):
        function = getattr(function, "__wrapped__", None)
    return None if function is None else float(getattr(function, name))


def patch_capture(output_limit):
    real_write = CaptureIO.write

    def limited_write(stream, text):
        """Limit the output that pytest captures, which the host never sees."""
        if stream.buffer.tell() > CAPTURE_FACTOR * output_limit:
            call("stop", "output_limit")
        return real_write(stream, text)

    CaptureIO.write = limited_write
    # WASI cannot duplicate file descriptors, so capfd works like capsys.
    capture.FDCapture, capture.FDCaptureBinary = capture.SysCapture, capture.SysCaptureBinary


def follow_parent_paths(script, source, report):
    """Run a test that names "../FILE" from its own folder, with the program next to it."""
    paths = re.findall(r"""["' ](\.\./[\w./-]+\.\w+)["' ]""", source.decode(errors="replace"))
    for path in paths:
        if not (script.parent / path).exists():
            report("different", f"{path} is not among the tests' files.")
    if paths and b"__file__" not in source:
        os.chdir(script.parent)
        for file in Path("/work").glob("*.py"):
            if not Path(file.name).exists() and file.stem not in ("conftest", "__init__"):
                Path(file.name).write_bytes(file.read_bytes())


def run(runner, script, request):
    tolerance = runner.load("tolerance").Tolerance(runner.differences.report)
    tolerance.install()
    patch_capture(request["limits"]["output"])
    Path("/tmp/pytest.ini").touch()
    config = next(
        (f"/work/{name}" for name in CONFIG_FILES if name in request["provided"]), "/tmp/pytest.ini"
    )
    try:
        reporter = Reporter(runner, script, request["mode"] == "discover", set(request["finished"]))
    except SyntaxError as error:
        sys.stderr.write(runner.format_error(error))
        return "unsupported"
    if b"run_notebook(" in reporter.source:
        builtins.run_notebook = runner.load("notebooks").run_notebook
    depth = request["script"].count("/") + 1
    if re.search(rb"(?m)^\s*from \.{%d}" % depth, reporter.source):
        for folder in script.parents[:depth]:
            (folder / "__init__.py").touch()
    if Path("__init__.py").exists():  # WASI cannot list "/" to find this package
        sys.modules["work"] = types.ModuleType("work")
        vars(sys.modules["work"]).update(__path__=["/work"], __file__="/work/__init__.py")
    sys.path.append(str(script.parent))
    follow_parent_paths(script, reporter.source, runner.differences.report)
    options = [*OPTIONS.split(), "-c", config, *(["--import-mode=importlib"] if "." in script.stem else [])]
    try:
        status = pytest.main([*options, str(script)], [reporter, tolerance])
        if reporter.discover and not reporter.names:
            names = [name for name, is_skipped in reporter.declared.items() if not is_skipped]
            call("collected", json.dumps(dict.fromkeys(names)))
        is_unusable = status in (pytest.ExitCode.NO_TESTS_COLLECTED, pytest.ExitCode.USAGE_ERROR)
        if is_unusable and reporter.outcome == "ok" and not reporter.names:
            reporter.differences.report("unavailable", "pytest found no tests to run.")
    except BaseException as error:
        reporter.abort(error)
    return reporter.outcome

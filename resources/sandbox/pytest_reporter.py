"""Runs one unittest or pytest file inside the sandbox, and reports each test to the host as it finishes."""

import ast
import importlib.util
import json
import sys
from pathlib import Path

import pytest
from _pytest import capture
from _pytest.capture import CaptureIO
from wit_world import call

OPTIONS = (
    "-c /tmp/pytest.ini --rootdir /work --confcutdir /work --basetemp /tmp/pytest --capture=sys --tb=native "
    "-qq --no-summary --disable-plugin-autoload -p no:faulthandler -p no:cacheprovider --log-file /tmp/log"
)
MAX_MESSAGE_CHARS = 4_000
MAX_CAPTURED_BYTES = 256 << 10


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

    def __init__(self, runner, discover, finished):
        self.runner, self.discover, self.finished = runner, discover, finished
        self.outcome, self.names = "ok", []
        self.status = self.message = ""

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
        self.outcome = self.runner.classify(error)
        sys.__stderr__.write(self.runner.format_error(error))

    def pytest_collection_modifyitems(self, items):
        self.names = [item.nodeid for item in items]
        call("collected", json.dumps(self.names))
        items[:] = [item for item in items if not self.discover and item.nodeid not in self.finished]

    def pytest_runtest_logstart(self, nodeid):
        self.status = self.message = ""
        call("started", nodeid)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item, call):
        report = yield
        self.runner.flush_files()
        expects_failure = item.get_closest_marker("xfail") or hasattr(
            item.obj, "__unittest_expecting_failure__"
        )
        if self.status not in ("", "passed"):
            return report
        if report.passed or (expects_failure and hasattr(report, "wasxfail")):
            if call.when == "call":
                self.status = "passed"
        else:
            error = call.excinfo.value if call.excinfo else AssertionError(report.longrepr)
            status = self.runner.classify(error)
            self.status = "failed" if status == "error" and call.when == "call" else status
            self.message = self.runner.format_error(error)[-MAX_MESSAGE_CHARS:]
        return report

    def pytest_runtest_logfinish(self, nodeid):
        if self.status == "memory":  # the remaining tests need a new interpreter
            call("stop", "memory")
        message = self.message.encode(errors="replace").decode()
        call("result", json.dumps([nodeid, self.status or "error", message]))


def declared_tests(node, prefix):
    """List the tests in a syntax tree, for a file that cannot be imported without the solution."""
    for child in node.body:
        if isinstance(child, ast.FunctionDef) and child.name.startswith("test"):
            yield f"{prefix}::{child.name}"
        elif isinstance(child, ast.ClassDef) and (child.bases or child.name.startswith("Test")):
            yield from declared_tests(child, f"{prefix}::{child.name}")


def limited_write(stream, text, write=CaptureIO.write):
    """Limit the output that pytest captures, which the host never sees."""
    if stream.buffer.tell() > MAX_CAPTURED_BYTES:
        call("stop", "output_limit")
    return write(stream, text)


def run(runner, script, discover, finished):
    Path("/tmp/pytest.ini").write_text("[pytest]\ncollect_imported_tests = false\n")
    # WASI has no file modes, and Windows lets few users create links.
    Path.chmod = Path.symlink_to = lambda *args, **kwargs: None
    # WASI cannot duplicate file descriptors, so capfd works like capsys.
    capture.FDCapture, capture.FDCaptureBinary = capture.SysCapture, capture.SysCaptureBinary
    CaptureIO.write = limited_write
    reporter = Reporter(runner, discover, finished)
    try:
        pytest.main([*OPTIONS.split(), str(script)], [reporter])
        if discover and not reporter.names:
            call("collected", json.dumps([*declared_tests(ast.parse(script.read_bytes()), script.name)]))
    except BaseException as error:
        reporter.abort(error)
    return reporter.outcome

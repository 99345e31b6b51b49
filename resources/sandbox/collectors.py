"""Collects what pytest alone would miss: scripts of plain asserts, doctests and unittest's `load_tests`."""

import ast
import collections
import doctest
import re
import sys
import traceback
import types
import unittest

import pytest
from _pytest.assertion import rewrite
from _pytest.unittest import UnitTestCase


def declared_tests(node, prefix, skipped=False):
    """Yield (node ID, whether it is always skipped) for the tests in a syntax tree."""
    for child in getattr(node, "body", ()):
        decorators = map(ast.unparse, getattr(child, "decorator_list", ()))
        skips = skipped or any(re.match(r"(\w+\.)*skip\b", decorator) for decorator in decorators)
        if isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef):
            if child.name.startswith("test"):
                yield f"{prefix}::{child.name}", skips
        elif not isinstance(child, ast.ClassDef):
            yield from declared_tests(child, prefix, skips)
        elif child.bases or child.name.startswith("Test"):
            yield from declared_tests(child, f"{prefix}::{child.name}", skips)


def is_script(tree, source):
    """Return whether a file does its checks when it is run, and has nothing for a test runner."""
    if re.search(rb"load_tests|TestCase|class \w*Test|globals\(\)\[|pytest\.(mark|fixture)", source):
        return False
    functions = [node for node in tree.body if isinstance(node, ast.FunctionDef) and node.args.args]
    calls_its_tests = any(
        node.name.startswith("test") and len(re.findall(rb"\b%b\(" % node.name.encode(), source)) > 1
        for node in functions
        if not node.decorator_list
    )
    return calls_its_tests or not any(declared_tests(tree, ""))


class Check(pytest.Item):
    def __init__(self, *, run, obj=None, **options):
        super().__init__(**options)
        self.run, self.obj = run, obj

    def runtest(self):
        self.run()


class WholeFile(pytest.File):
    """A script or doctest file, which counts as one test."""

    def collect(self):
        yield Check.from_parent(self, name=self.name, nodeid=self.nodeid, run=self.run)

    def run(self):
        results, reports, real_run = [], [], doctest.DocTestRunner.run

        def record(runner, test, *_args, **options):  # doctest only prints its failures
            results.append(real_run(runner, test, **{**options, "out": reports.append}))
            return results[-1]

        doctest.DocTestRunner.run = record
        sys.path.insert(0, str(self.path.parent))
        source = self.path.read_bytes()
        if self.path.suffix == ".py":
            module = self.run_script(source)
            if not results and b">>> " in source:
                doctest.testmod(module, verbose=False)
        else:
            text = re.sub(r"(?m)^\s*```.*", "", source.decode("utf-8-sig", "replace").replace("\r\n", "\n"))
            test = doctest.DocTestParser().get_doctest(
                text, {"__name__": "__main__"}, self.name, self.name, 0
            )
            doctest.DocTestRunner(verbose=False).run(test)
        if any(result.failed for result in results):
            raise AssertionError("".join(reports).replace("*" * 70, "")[:3_000])
        if b"testmod(" in source and not any(result.attempted for result in results):
            raise AssertionError("There are no doctest examples.")

    def run_script(self, source):
        tree = ast.parse(source, self.path)
        rewrite.rewrite_asserts(tree, source, str(self.path), self.config)
        module = sys.modules["__main__"] = types.ModuleType("__main__")
        module.__file__ = str(self.path)
        try:
            exec(compile(tree, self.path, "exec"), vars(module))
        except SystemExit as stop:  # only the test itself may end the test
            *_outer, (frame, _line) = traceback.walk_tb(stop.__traceback__)
            if stop.code or frame.f_globals is not vars(module):
                raise
        return module


class Module(pytest.Module):
    """Follows unittest's `load_tests` protocol."""

    def collect(self):
        nodes = super().collect()
        if getattr(vars(self.obj).get("load_tests"), "__module__", None) != self.obj.__name__:
            yield from nodes
            return
        yield from (node for node in nodes if not isinstance(node, UnitTestCase))
        loader, seen = unittest.TestLoader(), collections.Counter()
        classes = (node.obj for node in nodes if isinstance(node, UnitTestCase))
        standard = unittest.TestSuite(map(loader.loadTestsFromTestCase, classes))
        for test in flatten(self.obj.load_tests(loader, standard, None)):
            name = test.id().removeprefix(f"{self.obj.__name__}.").replace(".", "::")
            seen[name] += 1
            yield Check.from_parent(
                self,
                name=name if seen[name] == 1 else f"{name}[{seen[name]}]",
                run=lambda test=test: run_unittest(test),
                obj=getattr(test, test._testMethodName),
            )


def flatten(suite):
    return [leaf for test in suite for leaf in flatten(test)] if hasattr(suite, "__iter__") else [suite]


def run_unittest(test):
    result = unittest.TestSuite([test]).run(unittest.TestResult())
    if result.skipped or not result.wasSuccessful():
        raise AssertionError(
            "".join(text for _test, text in result.errors + result.failures + result.skipped)
        )

"""Lets `assert a == b`, `assertEqual` and doctests ignore a float's 16th digit, where C libraries differ."""

import ast
import builtins
import doctest
import json
import re
import unittest
from pathlib import Path

from _pytest.assertion import rewrite, util
from wit_world import call

MAX_CHARS = 100_000
LONG_FLOAT = r"[\d.]{15,}"
INEXACT_FUNCTIONS = rb"\b(a?(sin|cos|tan)[h2]?|exp(2|m1)?|log(2|10|1p)?|cbrt|erfc?|l?gamma)\("
GUARD = "__was_close__()\ntry: pass\nexcept AssertionError:\n if not __was_close__(): raise"


class Tolerance:
    """A pytest plugin. `report` is that of `differences`."""

    def __init__(self, report):
        self.report, self.was_close = report, False

    def is_close(self, left, right):
        """Compare two texts that a test has found unequal."""
        if left.split() == right.split() or len(left) + len(right) > MAX_CHARS:
            return False
        kind = call(
            "difference", json.dumps([text.encode(errors="replace").decode() for text in (left, right)])
        )
        if kind == "digits" and len(re.findall(LONG_FLOAT, left)) == len(re.findall(LONG_FLOAT, right)):
            return True
        # A test that expects 0.3 may be about rounding, and arithmetic is the same everywhere.
        sources = (file.read_bytes() for file in Path("/work").rglob("*.py"))
        if kind == "order" or (kind and any(re.search(INEXACT_FUNCTIONS, source) for source in sources)):
            self.report("different", f"{left:.90} != {right:.90}")
        return False

    def pytest_assertrepr_compare(self, op, left, right):
        try:
            self.was_close = op == "==" and self.is_close(repr(left), repr(right))
        except Exception:  # the student's __repr__
            self.was_close = False

    def take_verdict(self):
        verdict, self.was_close = self.was_close, False
        return verdict

    def install(self):
        real_rewrite, real_equal = rewrite.rewrite_asserts, unittest.TestCase.assertEqual
        real_check = doctest.OutputChecker.check_output

        def rewrite_asserts(tree, *args):
            guard_asserts(tree)
            real_rewrite(tree, *args)

        def assert_equal(test, first, second, msg=None):
            try:
                real_equal(test, first, second, msg)
            except AssertionError:
                self.pytest_assertrepr_compare("==", first, second)
                if not self.take_verdict():
                    raise

        def check_output(checker, want, got, flags):
            return real_check(checker, want, got, flags) or self.is_close(want, got)

        builtins.__was_close__ = self.take_verdict
        util._reprcompare = self.pytest_assertrepr_compare  # for asserts outside a test
        rewrite.rewrite_asserts, unittest.TestCase.assertEqual = rewrite_asserts, assert_equal
        doctest.OutputChecker.check_output = check_output


def guard_asserts(node):
    """Wrap each `assert a == b` in `GUARD`, which keeps pytest's explanation of a real failure."""
    for block in (getattr(node, name, []) for name in ("body", "orelse")):
        for index, statement in reversed([*enumerate(block)]):
            match statement:
                case ast.Assert(test=ast.Compare(ops=[ast.Eq()])):
                    reset, guard = ast.parse("\n" * (statement.lineno - 1) + GUARD).body
                    guard.body = [statement]
                    block[index : index + 1] = reset, guard
                case _:
                    guard_asserts(statement)

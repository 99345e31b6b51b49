"""Lets assertions and doctests ignore a float's 16th digit, where C libraries differ."""

import ast
import builtins
import doctest
import json
import re
import unittest

from _pytest.assertion import rewrite, util
from wit_world import call

MAX_CHARS = 100_000
MAX_CANDIDATES = 100
FLOAT = r"\d+\.\d+(?:e[-+]\d+)?"
EQUALITIES = ("assertEqual", "assertSequenceEqual", "assertDictEqual", "assertMultiLineEqual")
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
        if kind == "order":
            self.report("different", f"{left:.90} != {right:.90}")
        return kind == "digits"

    def nearly_equals(self, left, right):
        try:
            return self.is_close(repr(left), repr(right))
        except Exception:  # the student's __repr__
            return False

    def is_nearly_in(self, member, container):
        if isinstance(member, str) and isinstance(container, str):
            pattern = FLOAT.join(map(re.escape, re.split(FLOAT, member)))
            container = re.findall(pattern, container)
        return isinstance(container, list | tuple | set) and any(
            self.nearly_equals(member, other) for other in [*container][:MAX_CANDIDATES]
        )

    def compare(self, operator, left, right):
        if operator in ("In", "NotIn"):
            return (left in right or self.is_nearly_in(left, right)) == (operator == "In")
        return bool(left == right or self.nearly_equals(left, right)) == (operator == "Eq")

    def pytest_assertrepr_compare(self, op, left, right):
        self.was_close = op == "==" and self.nearly_equals(left, right)

    def take_verdict(self):
        verdict, self.was_close = self.was_close, False
        return verdict

    def install(self):
        real_rewrite, real_check = rewrite.rewrite_asserts, doctest.OutputChecker.check_output

        def rewrite_asserts(tree, source, *args):
            if re.search(rb"[\d.]{16}|assertTrue\(.*==", source):
                ast.fix_missing_locations(OtherComparisons().visit(tree))
            guard_asserts(tree)
            real_rewrite(tree, source, *args)

        def relax(name, accepts):
            real = getattr(unittest.TestCase, name)
            operands = real.__code__.co_varnames[1:3]

            def relaxed(test, *args, **kwargs):
                try:
                    real(test, *args, **kwargs)
                except AssertionError:
                    if not accepts(*args[:2], *map(kwargs.get, operands[len(args) :])):
                        raise

            setattr(unittest.TestCase, name, relaxed)

        def check_output(checker, want, got, flags):
            return real_check(checker, want, got, flags) or self.is_close(want, got)

        builtins.__was_close__, builtins.__compare__ = self.take_verdict, self.compare
        util._reprcompare = self.pytest_assertrepr_compare  # for asserts outside a test
        for name in EQUALITIES:
            relax(name, self.nearly_equals)
        relax("assertIn", self.is_nearly_in)
        rewrite.rewrite_asserts = rewrite_asserts
        doctest.OutputChecker.check_output = check_output


class OtherComparisons(ast.NodeTransformer):
    """Sends `assertTrue(a == b)`, and comparisons with a long float literal, to `Tolerance.compare`."""

    def visit(self, node):
        match node:
            case ast.Assert(test=ast.Compare(ops=[ast.Eq() | ast.NotEq() | ast.NotIn()])):
                return node  # `guard_asserts` has the first, and tolerance would make the others stricter
            case ast.Call(func=ast.Attribute(attr="assertTrue"), args=[ast.Compare(ops=[ast.Eq()]), *_]):
                node.args[0] = self.as_call(node.args[0])
            case ast.Compare(ops=[ast.Eq() | ast.NotEq() | ast.In() | ast.NotIn()]):
                if any(len(number) > 15 for number in re.findall(FLOAT, ast.unparse(node))):
                    return self.as_call(node)
        return self.generic_visit(node)

    def as_call(self, node):
        arguments = [ast.Constant(type(node.ops[0]).__name__), node.left, *node.comparators]
        return ast.copy_location(ast.Call(ast.Name("__compare__", ast.Load()), arguments, []), node)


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

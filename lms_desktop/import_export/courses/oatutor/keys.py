"""Chooses the question type (numeric or algebraic) for one of OATutor's answer keys.

A student must not earn credit by copying the question. For "Simplify 2x + 3x" with the key 5x, the equivalent
`2x + 3x` is called a copy, and the chosen type must not accept it.
"""

import re
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Final

from lms_desktop.assessment.algebra.comparison import factors, is_expanded, matches
from lms_desktop.assessment.algebra.expressions import Expression, format_expression
from lms_desktop.assessment.numbers import parse_quantity
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, WeightedAnswer
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.import_export.courses.oatutor.notation import read_expression
from lms_desktop.import_export.courses.oatutor.texts import split_formulas

TypedBody = Numeric | Algebraic

_SPLIT_AT_OPERATOR: Final = re.compile(r"(?<=\S)\$\$ +([-+*]) +\$\$")


def read_key(key: str) -> Expression | None:
    """Return a key as an expression, or None if it is words or anything else."""
    joined = _SPLIT_AT_OPERATOR.sub(r"\1", key)
    parts = [part for part in split_formulas(joined) if part.strip()]
    if len(parts) != 1 or re.fullmatch(r"[^\W\d]{2,}", key.strip()):
        return None
    return read_expression(parts[0])


def typed_body(keys: Sequence[str], formulas: Sequence[str]) -> TypedBody | None:
    """Return a question body that accepts each answer key, but not a formula copied from the question.

    Args:
        keys: At least one. Each is an expression.
        formulas: The TeX that the question shows.

    Returns:
        None if there is no such body.
    """
    expressions = [expression for key in keys if (expression := read_key(key))]
    texts = [format_expression(expression) for expression in expressions]
    copies = _copies(formulas, expressions)
    bodies = [
        body
        for body in _candidates(expressions, texts, has_copies=bool(copies))
        if _is_valid(body) and all(_mark(body, text) == 1 for text in texts)
    ]
    return _best_against_copies(bodies, copies)


def _best_against_copies(bodies: Sequence[TypedBody], copies: Sequence[str]) -> TypedBody | None:
    """Choose the question body that best rejects `copies`, the formulas copied from the question.

    The first body that scores them all as wrong is preferred to one that leaves some for staff to review.
    Returns None if every body accepts a copy.
    """
    marks = [(body, {_mark(body, copy) for copy in copies}) for body in bodies]
    usable = [(body, copy_marks) for body, copy_marks in marks if 1 not in copy_marks]
    for body, copy_marks in usable:
        # A numeric question leaves a copy for review, but tells the student to enter a number, so it is good
        # enough.
        if None not in copy_marks or isinstance(body, Numeric):
            return body
    return usable[0][0] if usable else None


def _copies(formulas: Sequence[str], keys: Sequence[Expression]) -> list[str]:
    """Return the question's formulas that equal an answer key but are written differently, in typed form."""
    copies = []
    for shown in filter(None, map(read_expression, formulas)):
        is_given_number = shown.kind == "number" and len(formulas) > 1
        is_key = any(_symbols(shown) == _symbols(key) for key in keys)
        if not (is_given_number or is_key) and any(matches(key, shown) for key in keys):
            copies.append(format_expression(shown))
    return copies


def _symbols(expression: Expression) -> str:
    """Return an expression's text without brackets, so that `-(1/2)` and `(-1)/2` compare equal."""
    return re.sub("[()]", "", format_expression(expression))


def _candidates(keys: Sequence[Expression], texts: Sequence[str], *, has_copies: bool) -> Iterator[TypedBody]:
    """Yield the numeric and algebraic question bodies that might suit these answer keys, best first."""
    quantities = map(parse_quantity, texts)
    if all(quantity and not quantity.unit for quantity in quantities):
        yield Numeric(tuple(NumericAnswer(text.replace("−", "-")) for text in texts))
    answers = tuple(WeightedAnswer(text, FULL_CREDIT) for text in texts)
    variables = ", ".join(sorted({name for key in keys for name in key.variables}))
    is_product = _is_product_of_sums(keys[0])
    if is_product and has_copies:
        yield Algebraic(answers, variables, "factorised")
    if is_product or not variables:
        yield Algebraic(answers, variables)
    if has_copies and keys[0].kind == "sum" and variables and is_expanded(keys[0]):
        yield Algebraic(answers, variables, "collected", simplified=True)
    yield Algebraic(answers, variables, simplified=True)
    yield Algebraic(answers, variables, "collected")
    yield Algebraic(answers, variables, "factorised")


def _is_product_of_sums(key: Expression) -> bool:
    kinds = [factor.kind for factor in factors(key, "power") if factor.variables or factor.kind == "inverse"]
    return key.kind != "sum" and "sum" in kinds and "inverse" not in kinds


def _is_valid(body: TypedBody) -> bool:
    try:
        body.validate("")
    except InvalidItemError:
        return False
    return True


def _mark(body: TypedBody, typed: str) -> Fraction | None:
    return body.evaluate(Response(0, (typed,))).fraction

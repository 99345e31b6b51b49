"""Writes an equality as TeX from its parsed form, so that the student sees what was really checked."""

from lms_desktop.assessment.algebra.expressions import Expression
from lms_desktop.locales import Locale
from lms_desktop.tutor.checking.notation import Notation, parse_side
from lms_desktop.tutor.checking.reading import Equality, Side, SymbolKind


def typeset(equality: Equality, notation: Notation, locale: Locale) -> str:
    """Return TeX without delimiters or units, or "" if a side could not be read."""
    sides = []
    for side in (equality.left, equality.right):
        signs = "+-" if any(symbol.text == "±" for symbol in side.symbols) else "+"
        values = []
        for sign in signs:
            expression = parse_side(side.with_sign(sign), notation)
            if expression is None or side.is_cut or _may_split_unit(side):
                return ""
            values.append(_tex(expression))
        sides.append(r";\ ".join(values))
    tex = (r" \approx " if equality.is_approximate else " = ").join(sides)
    return tex.replace(".", "{,}") if locale.decimal == "," else tex


def _may_split_unit(side: Side) -> bool:
    """Return whether a variable may really be the rest of a unit, like the m of "880 kg·m/s"."""
    return any(
        number.unit and operator.text in "·⋅*×/" and letter.kind is SymbolKind.VARIABLE
        for number, operator, letter in zip(side.symbols, side.symbols[1:], side.symbols[2:], strict=False)
    )


def _tex(expression: Expression) -> str:
    if not expression.operands:
        return expression.text
    first, *others = expression.operands
    match expression.kind:
        case "sum":
            return " + ".join(_bracketed(term, "sum") for term in expression.operands).replace("+ -", "- ")
        case "negative":
            operand = _bracketed(first, "sum")
            return rf"-\left({operand}\right)" if operand.startswith("-") else f"-{operand}"
        case "product":
            return _product(first, others)
        case "power":
            return f"{_bracketed(first, 'sum', 'negative', 'product', 'power')}^{{{_tex(others[0])}}}"
        case _ if expression.text == "sqrt":
            return rf"\sqrt{{{_tex(first)}}}"
        case _:
            return rf"\operatorname{{{expression.text}}}\left({_tex(first)}\right)"


def _product(first: Expression, others: list[Expression]) -> str:
    """Write factors in order. A divisor goes under the factors since the last multiplication sign."""
    terms = [_tex(first) if others[0].kind == "inverse" else _bracketed(first, "sum")]
    for factor in others:
        if factor.kind == "inverse":
            terms[-1] = rf"\frac{{{terms[-1]}}}{{{_tex(factor.operands[0])}}}"
            continue
        tex = _bracketed(factor, "sum", "negative", "product")
        if tex[0].isdecimal():
            terms.append(tex)
        else:
            terms[-1] += tex
    return r" \times ".join(terms)


def _bracketed(expression: Expression, *kinds: str) -> str:
    tex = _tex(expression)
    return rf"\left({tex}\right)" if expression.kind in kinds else tex

"""Reads the mathematics in OATutor's texts and keys as algebraic expressions."""

import re
from collections import deque
from typing import Final, NamedTuple

from lms_desktop.assessment.algebra.expressions import CONSTANTS, FUNCTIONS, Expression
from lms_desktop.assessment.algebra.parser import UnreadableExpressionError, parse_expression
from lms_desktop.assessment.numbers import LEADING_NAME
from lms_desktop.import_export.courses.oatutor.texts import FIGURE, split_formulas

_MAX_TEX_LENGTH: Final = 500
_SYMBOLS: Final = {r"\times": "*", r"\cdot": "*", r"\div": "/", r"\pi": "π", r"\,": " ", r"\ ": " "}
_FUNCTION: Final = re.compile("|".join(FUNCTIONS))
_OTHER_FUNCTION: Final = re.compile(r"cot|[fg] ?\(|[A-Za-z]\([^()+-]*\)")
"""Matches functions that the parser would misread as products: `cot`, `f(x + 1)` or `P(A)`.

Other names need no pattern, because `read_expression` rejects three or more letters that are not in
alphabetical order.
"""
_MIXED_NUMBER: Final = re.compile(r"(?<![\^\d])\d+ ?\\frac\{\d+\}\{\d+\}")
_GROUPED_NUMBER: Final = re.compile(r"-?\d{1,3}(,\d{3})+(\.\d+)?")
"""Matches a number with commas between its thousands.

Any other comma separates items and is rejected, because the parser would read the point (6,9) as 6.9.
"""
_SEPARATOR: Final = re.compile(r"((?<![^\W_])[^\W\d_]{2,}(?![\w(^])|[:;?\n]|\A[a-z]\) |[.,](?!\d))")
"""Matches what ends a formula within prose: a word, punctuation or a part's label such as "a)"."""


class Wording(NamedTuple):
    """The text of a question, separated into its words and its formulas.

    Attributes:
        words: In lower case.
        formulas: TeX. Authors often split a formula, as in "$$4$$ - $$x$$", so adjacent parts are joined.
    """

    words: tuple[str, ...]
    formulas: tuple[str, ...]


def read_wording(*texts: str) -> Wording:
    """Separate the words of some texts from their mathematics."""
    words = []
    formulas = []
    for text in texts:
        formulas.append("")
        for index, part in enumerate(split_formulas(FIGURE.sub("\n", text))):
            for position, piece in enumerate([part] if index % 2 else _SEPARATOR.split(part)):
                if position % 2 == 0:
                    formulas[-1] += piece
                    continue
                formulas.append("")
                if piece.isalpha():
                    words.append(piece.lower())
    trimmed = (formula.strip(" =") for formula in formulas)
    return Wording(tuple(words), tuple(formula for formula in trimmed if formula not in ("", "a", "A", "I")))


def read_expression(tex: str) -> Expression | None:
    """Read TeX or typed notation, after an optional `y =`. Returns None if it is not one expression.

    Braces only group for the typesetter, so `{xy}^2` is x·y², as students see it.
    """
    tex = re.sub(r"\\(left|right|operatorname)(?![a-z])", "", tex)
    if _GROUPED_NUMBER.fullmatch(tex.strip()):
        tex = tex.replace(",", "")
    if len(tex) > _MAX_TEX_LENGTH or _MIXED_NUMBER.search(tex) or re.search(r"(?<!\\),", tex):
        return None
    try:
        text = _read_until(deque(re.findall(r"\\[a-zA-Z]+|\\?.", tex.strip())), "")
    except IndexError, RecursionError:
        return None
    subject = LEADING_NAME.match(text)
    letters = _FUNCTION.sub(" ", text[subject.end() if subject else 0 :])
    is_prose = any(list(run) != sorted(set(run)) for run in re.findall("[A-Za-z]{3,}", letters))
    if is_prose or _OTHER_FUNCTION.search(re.sub(r"\bpi\b", " ", letters)):
        return None
    names = set(re.findall(r"[A-Za-z](?:_\d+)?", re.sub(r"(?<![a-z])pi\b", " ", letters))) - CONSTANTS.keys()
    try:
        return parse_expression(
            re.sub(r"(?<=[a-zA-Z]) +(?=\d)|(?<=\]) *(?=\d)", "*", text), tuple(sorted(names))
        )
    except UnreadableExpressionError:
        return None


def _read_until(tokens: deque[str], end: str) -> str:
    """Convert TeX to typed notation. Raises `IndexError` if it ends too soon."""
    text = ""
    while (tokens or end) and (token := tokens.popleft()) != end:
        text += _convert(token, tokens)
    return text


def _convert(token: str, tokens: deque[str]) -> str:
    """Convert one TeX token to typed notation, taking its arguments from `tokens`.

    Added brackets are square, so that they are never mistaken for a function call.
    """
    match token:
        case "{":
            return _read_until(tokens, "}")
        case r"\frac" | r"\dfrac" | r"\tfrac":
            return f"[[{_argument(tokens)}]/[{_argument(tokens)}]]"
        case r"\sqrt" if tokens[0] == "[":
            tokens.popleft()
            degree = _read_until(tokens, "]")
            return f"[[{_argument(tokens)}]^[1/[{degree}]]]"
        case r"\sqrt":
            return f" sqrt({_argument(tokens)})"
        case "^" if tokens[0] == "{":
            return f"^[{_argument(tokens)}]"
        case _ if token.removeprefix("\\") in FUNCTIONS:
            return " " + token.removeprefix("\\")
        case _:
            return _SYMBOLS.get(token, token)


def _argument(tokens: deque[str]) -> str:
    return _convert(tokens.popleft(), tokens)

"""Writes school formulas as words for screen readers, in the manner of ETS's ClearSpeak.

Anything longer than one term is closed with words such as "end fraction", so that the wording is unambiguous.
"""

import re
import unicodedata
from typing import Final
from xml.etree.ElementTree import Element

from lms_desktop.i18n import N_, _
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.text.mathml import FormulaError, parse_mathml, split_scripts
from lms_desktop.text.tex_text import ARROWS

_WORDS: Final = {
    symbol: words
    for symbols, words in {
        "+": N_("plus"),
        "-−–": N_("minus"),
        "±": N_("plus or minus"),
        "×·⋅*∗": N_("times"),
        "÷/": N_("divided by"),
        "=": N_("equals"),
        "≠": N_("is not equal to"),
        "<": N_("is less than"),
        ">": N_("is greater than"),
        "≤⩽": N_("is less than or equal to"),
        "≥⩾": N_("is greater than or equal to"),
        "≈≃": N_("is approximately"),
        "≡≅": N_("is congruent to"),
        "∝": N_("is proportional to"),
        "∈": N_("is in"),
        "∉": N_("is not in"),
        "⊂⊆": N_("is a subset of"),
        "∪": N_("union"),
        "∩": N_("intersection"),
        "∅": N_("the empty set"),
        "∥": N_("is parallel to"),
        "⊥⟂": N_("is perpendicular to"),
        "∠": N_("angle"),
        "→⟶": N_("goes to"),
        "⇌⇄⥂⥃": N_("is in equilibrium with"),
        "⇒⟹": N_("implies"),
        "⇔⟺": N_("if and only if"),
        "∞": N_("infinity"),
        "∑": N_("the sum"),
        "∏": N_("the product"),
        "∫": N_("the integral"),
        "√": N_("root"),
        "°": N_("degrees"),
        "′'": N_("prime"),
        "″": N_("double prime"),
        "!": N_("factorial"),
        "%": N_("percent"),
        ":": N_("colon"),
        "…⋯": N_("and so on"),
        "|∣": N_("vertical bar"),
        "(": N_("open bracket"),
        ")": N_("close bracket"),
        "[": N_("open square bracket"),
        "]": N_("close square bracket"),
        "{": N_("open brace"),
        "}": N_("close brace"),
        ("sin",): N_("sine"),
        ("cos",): N_("cosine"),
        ("tan",): N_("tangent"),
        ("ln",): N_("natural log"),
        ("lim",): N_("the limit"),
    }.items()
    for symbol in symbols
}
_ACCENTS: Final = {
    **dict.fromkeys("¯―‾", N_("{term} bar")),
    "→": N_("vector {term}"),
    "^": N_("{term} hat"),
    "˙": N_("{term} dot"),
}
_PROSE_SYMBOL: Final = re.compile(
    r"[<>≤≥≠−×÷±]|(?<![\w)-])-(?=[\d.]|[a-z]\b)"
    r"|(?:(?<=[\d)] )|(?<=\b[a-z] )|(?<=\d[a-z] ))-(?= (?:[\d(]|[a-z]\b))"
)


def speak_tex(tex: str) -> str:
    """Return TeX, with or without dollar signs, as words. Invalid TeX is read symbol by symbol."""
    try:
        return _tidy(_speak(parse_tex(tex if tex.startswith("$") else f"${tex}$")))
    except FormulaError:
        return _tidy(_speak_token(tex))


def speak_mathml(mathml: str) -> str:
    """Return sanitised presentation MathML as words, or "" if it is malformed."""
    try:
        return _tidy(_speak(parse_mathml(mathml)))
    except FormulaError:
        return ""


def speak_prose(text: str) -> str:
    """Spell out the signs in ordinary text that screen readers skip as punctuation, as in "x < -3"."""
    text = text.replace("<=", "≤").replace(">=", "≥")
    return _tidy(_PROSE_SYMBOL.sub(lambda sign: f" {_(_WORDS[sign[0]])} ", text))


def speak_power(exponent: str) -> str:
    """Return the words that follow a base, given its superscript in words."""
    exponent = _tidy(exponent)
    if exponent in ("2", "3"):
        return _("squared") if exponent == "2" else _("cubed")
    if exponent in (_(_WORDS[mark]) for mark in "°′″") or exponent.endswith((_("plus"), _("minus"))):
        return exponent  # also an ion's charge
    text = _("to the power {term},") if _is_term(exponent) else _("to the power {term}, end power,")
    return text.format(term=exponent)


def _speak(element: Element) -> str:  # noqa: C901 - one case per MathML element
    parts = [_tidy(_speak(child)) for child in element]
    symbols = ["".join(child.itertext()).strip() for child in element]
    tag = element.tag
    whole = " ".join(parts)
    match tag, parts:
        case "mfrac", [top, bottom]:
            return _speak_fraction(top, bottom, has_bar=element.get("linethickness") != "0")
        case "msqrt", _parts:
            return _speak_square_root(whole)
        case "mroot", [base, degree]:
            return _speak_root(base, degree)
        case "mover", [base, _accent] if symbols[1] in _ACCENTS:
            return _(_ACCENTS[symbols[1]]).format(term=base)
        case "mover" | "munder" | "munderover", [arrow, *conditions] if symbols[0].startswith(ARROWS):
            return ", ".join(filter(None, [arrow, *reversed(conditions)])) + ","
        case "msubsup", ["", lower, upper]:  # an isotope's numbers
            return ", ".join(filter(None, (upper, lower)))
        case "mmultiscripts", [base, *_scripts]:
            before, after = split_scripts(element)
            terms = [*map(_speak, reversed(before)), base, *map(_speak, after)]
            return ", ".join(filter(None, map(_tidy, terms)))
        case "msubsup" | "munderover", [base, lower, upper] if symbols[0] in ("∑", "∏", "∫"):
            return _("{operator} from {lower} to {upper} of").format(operator=base, lower=lower, upper=upper)
        case "msup" | "mover", [base, upper]:
            return f"{base} {_('degrees') if symbols[1] == '∘' else speak_power(upper)}"
        case "msub" | "munder" | "msubsup" | "munderover", [base, lower, *uppers]:
            return " ".join([_speak_subscript(base, lower), *map(speak_power, uppers)])
        case "mtable", rows:
            return _speak_table(rows)
        case "mtr", cells:
            return ", ".join(filter(None, cells))
        case "mphantom", _parts:
            return ""
    text = element.text or ""
    return speak_prose(text) if tag == "mtext" else f"{_speak_token(text)} {whole}"


def _speak_fraction(top: str, bottom: str, *, has_bar: bool) -> str:
    if not has_bar:
        text = _("{top} choose {bottom}")
    elif _is_term(top) and _is_term(bottom):
        text = _("the fraction {top} over {bottom},")
    else:
        text = _("the fraction with numerator {top}, and denominator {bottom}, end fraction,")
    return text.format(top=top, bottom=bottom)


def _speak_square_root(term: str) -> str:
    text = _("the square root of {term},") if _is_term(term) else _("the square root of {term}, end root,")
    return text.format(term=term)


def _speak_root(term: str, degree: str) -> str:
    if degree == "3":
        return _("the cube root of {term}, end root,").format(term=term)
    return _("root {degree} of {term}, end root,").format(term=term, degree=degree)


def _speak_subscript(base: str, term: str) -> str:
    text = _("{base} sub {term},") if _is_term(term) else _("{base} sub {term}, end sub,")
    return text.format(base=base, term=term)


def _speak_table(rows: list[str]) -> str:
    text = _("row {number}: {term};")
    return " ".join(text.format(number=number, term=row) for number, row in enumerate(rows, 1))


def _speak_token(text: str) -> str:
    words = []
    for token in re.findall(r"[A-Za-z]+|\d*\.?\d+|[^\s\\$&\u2061-\u2064]", text):
        name = unicodedata.name(token[0], "")
        if token in _WORDS:
            words.append(_(_WORDS[token]))
        elif name.startswith("GREEK"):
            words.append(name.removesuffix(" SYMBOL").split()[-1].lower().replace("lamda", "lambda"))
        else:
            words.append(unicodedata.normalize("NFKC", token))  # bold and double-struck letters
    return " ".join(words)


def _is_term(words: str) -> bool:
    return " " not in words.removeprefix(f"{_('minus')} ")


def _tidy(text: str) -> str:
    return re.sub(r"(?<=\d) , (?=\d)", ",", " ".join(text.split())).replace(",,", ",")

"""Writes school formulas as words for screen readers, in the manner of ETS's ClearSpeak.

Anything longer than one term is closed with words such as "end fraction", so that the wording is unambiguous.
A pause alone should never carry meaning. It is easily missed at a high speech rate.

Two libraries do this job. Speech Rule Engine 4.1.5 lacks Arabic and Portuguese, and its ClearSpeak gives "the
root of x + 1" and "the root of x, plus 1" the same words. MathCAT 0.7.6 reads better, but has no wheel and
lacks four of the app's languages. Both misread Unicode powers and decimal commas. Reconsider MathCAT when it
has wheels and those languages, because it would also bring braille.
"""

import re
import unicodedata
from collections.abc import Iterator
from itertools import pairwise
from typing import Final
from xml.etree.ElementTree import Element

from lms_desktop.i18n import N_, _, current_language
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.text.mathml import FormulaError, parse_mathml, split_scripts

_WORDS: Final = {
    symbol: words
    for symbols, words in {
        "+": N_("plus"),
        "-−–": N_("minus"),
        "±": N_("plus or minus"),
        "×*∗": N_("times"),
        "·⋅": N_("dot times"),
        "÷/": N_("divided by"),
        "=": N_("equals"),
        "≠": N_("is not equal to"),
        "<": N_("is less than"),
        ">": N_("is greater than"),
        "≤⩽": N_("is less than or equal to"),
        "≥⩾": N_("is greater than or equal to"),
        "≈": N_("is approximately"),
        "≅": N_("is congruent to"),
        "≡": N_("is identical to"),
        "∝": N_("is proportional to"),
        "∈": N_("is in"),
        "∉": N_("is not in"),
        "⊂": N_("is a subset of"),
        "⊆": N_("is a subset of or equal to"),
        "∪": N_("union"),
        "∩": N_("intersection"),
        "∅": N_("the empty set"),
        "∥": N_("is parallel to"),
        "⊥⟂": N_("is perpendicular to"),
        "∠": N_("angle"),
        "→⟶": N_("goes to"),
        "⇌⇄": N_("is in equilibrium with"),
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
        ",": N_("comma"),
        "$": N_("dollar sign"),
        "_": N_("blank"),
        "□◻☐": N_("empty box"),
        "△": N_("triangle"),
        "Δ∆": N_("delta"),
        "δ": N_("small delta"),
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
_BARS: Final = tuple("¯―‾_")
_DOT: Final = "˙"
_ACCENTS: Final = {
    **dict.fromkeys(_BARS, N_("{term} bar")),
    **dict.fromkeys("→\u20d7", N_("vector {term}")),
    **dict.fromkeys("^ˆ\u0302", N_("{term} hat")),
    **dict.fromkeys("~˜", N_("{term} tilde")),
    _DOT: N_("{term} dot"),
    "¨": N_("{term} double dot"),
}
_LONG_ACCENTS: Final = {
    **dict.fromkeys(_BARS, N_("start bar, {term}, end bar,")),
    **dict.fromkeys("→\u20d7", N_("the vector {term}, end vector,")),
    **dict.fromkeys("⌢⏜⌒", N_("arc {term}, end arc,")),
    "↔": N_("line {term}, end line,"),
}
_UNDERLINED: Final = N_("start underline, {term}, end underline,")
_CROSSED_OUT: Final = N_("crossed out, {term}, end crossing out,")
_ENCLOSURES: Final = {
    **dict.fromkeys(("box", "roundedbox"), N_("start box, {term}, end box,")),
    **dict.fromkeys(("downdiagonalstrike", "horizontalstrike", "verticalstrike"), _CROSSED_OUT),
    **dict.fromkeys(("northeastarrow", "updiagonalarrow", "updiagonalstrike"), _CROSSED_OUT),
    "actuarial": N_("start actuarial angle, {term}, end angle,"),
    "bottom": _UNDERLINED,
    "circle": N_("start circle, {term}, end circle,"),
    "left": N_("vertical bar {term}"),
    "longdiv": N_("long division into {term}, end division,"),
    "right": N_("{term} vertical bar"),
    "top": _LONG_ACCENTS["¯"],
}
_FONTS: Final = {
    "bold": N_("bold {term}"),
    "double-struck": N_("double-struck {term}"),
    "fraktur": N_("fraktur {term}"),
    "script": N_("script {term}"),
}
"""The fonts that change a letter's meaning, as `mathvariant` and Unicode's character names spell them."""
_CASED_SYMBOL: Final = re.compile("[A-Z][a-z]?|(?=.+[A-Z])[A-Za-z]{2,6}")
"""Letters whose capitals carry meaning, as in Mg, mW and AaBb, unlike that of a word such as Area."""
_JOINER: Final = "\N{WORD JOINER}"  # stands for the space in "capital A", which is still a single term
_WRAPPERS: Final = ("mrow", "mstyle", "mpadded")
_SCRIPTS: Final = re.compile("([⁰¹²³⁴-⁹⁺⁻⁼⁽⁾ⁿⁱˣʸᵃᵇᶜᵏᵐᵗ]+)|[₀-₎ₐ-ₜᵢⱼ]+")
_VULGAR_FRACTION: Final = re.compile("[¼-¾⅐-⅞]")
_TOKEN: Final = re.compile(rf"{_SCRIPTS.pattern}|[A-Za-z]+|\.?\d+(?:[.,]\d+)*|[^\s\u200b\u2061-\u2064]")
_PROSE_SYMBOL: Final = re.compile(
    r"[<>≤≥≠−×÷±]|(?<![\w)-])-(?=[\d.]|[a-z]\b)"
    r"|(?:(?<=[\d)] )|(?<=\b[a-z] )|(?<=\d[a-z] ))-(?= (?:[\d(]|[a-z]\b))"
)


def speak_tex(tex: str) -> str:
    """Return TeX, with or without dollar signs, as words. Invalid TeX is read symbol by symbol."""
    try:
        return _speak_formula(parse_tex(tex if tex.startswith("$") else f"${tex}$"))
    except FormulaError:
        return _tidy(_speak_token(re.sub(r"[\\$&]", " ", tex).replace("_", " sub ")))


def speak_mathml(mathml: str) -> str:
    """Return sanitised presentation MathML as words, or "" if it is malformed."""
    try:
        return _speak_formula(parse_mathml(mathml))
    except FormulaError:
        return ""


def speak_prose(text: str) -> str:
    """Spell out the signs in ordinary text that screen readers skip as punctuation, as in "x < -3"."""
    text = text.replace("<=", "≤").replace(">=", "≥")
    text = _PROSE_SYMBOL.sub(lambda sign: f" {_(_WORDS[sign[0]])} ", text)
    return _tidy(_SCRIPTS.sub(lambda scripts: f" {_speak_symbol(scripts[0])} ", text))


def speak_power(exponent: str) -> str:
    """Return the words that follow a base, given its superscript in words."""
    exponent = _tidy(exponent)
    if exponent in ("2", "3"):
        return _("squared") if exponent == "2" else _("cubed")
    if exponent in (_(_WORDS[mark]) for mark in "°′″") or not exponent:
        return exponent
    if exponent.endswith((_("plus"), _("minus"))):  # an ion's charge, or a one-sided limit
        return _("superscript {term},").format(term=exponent)
    text = _("to the power {term},") if _is_term(exponent) else _("to the power {term}, end power,")
    return text.format(term=_nested(exponent))


def speak_subscript(base: str, term: str) -> str:
    """Return the words for a base and its subscript, which are both given in words."""
    term = _tidy(term)
    text = _("{base} sub {term},") if _is_term(term) else _("{base} sub {term}, end sub,")
    return text.format(base=base, term=_nested(term)) if term else base


def _speak_formula(math: Element) -> str:
    """Speak a formula, changing its tree. Capitals are announced, because a voice says AA and aa alike."""
    for phantom in list(math.iter("mphantom")):
        phantom.clear()
    for token in math.iter():
        letters = (token.text or "").lstrip()
        if token.tag in ("mi", "mtext") and _CASED_SYMBOL.fullmatch(letters):
            token.tag = "mtext"
            token.text = " ".join(map(_speak_letter, letters))
    return _speak(math).replace(_JOINER, " ")


def _speak_letter(letter: str) -> str:
    return _("capital {letter}").format(letter=letter).replace(" ", _JOINER) if letter.isupper() else letter


def _speak(element: Element) -> str:
    match element.tag:
        case "mi" | "mn" | "mo" | "ms" | "mtext":
            text = element.text or ""
            is_prose = element.tag == "mtext" and len(text.strip(" \xa0_")) > 1
            words = speak_prose(text) if is_prose else _speak_token(text)
        case "mspace":
            words = _("blank") if element.get("mathbackground") else ""  # a line to write on
        case "msqrt":
            words = _speak_square_root(_speak_row(element))
        case "menclose":
            words = _speak_enclosure(element)
        case "mtable":
            words = _speak_table(element)
        case "mmultiscripts":
            words = _speak_multiscripts(element)
        case "mfrac" | "mroot" | "msub" | "msup" | "msubsup" | "munder" | "mover" | "munderover":
            words = _speak_layout(element)
        case _:
            words = _speak_row(element)
    font = "" if element.tag == "mo" else element.get("mathvariant", "")
    return _with_font(_tidy(words), font)


def _speak_layout(element: Element) -> str:  # noqa: C901 - one case per MathML element
    base_symbol, mark = map(_text, element[:2])
    parts = [_speak(child) for child in element]
    match element.tag, parts:
        case "mfrac", [top, bottom]:
            has_bar = not re.fullmatch("0[a-z]*", element.get("linethickness", ""))
            return _speak_fraction(top or _("blank"), bottom or _("blank"), has_bar=has_bar)
        case "mroot", [base, degree]:
            return _speak_root(base, degree)
        case "mover", [base, _accent] if mark in _LONG_ACCENTS and (" " in base or mark not in _ACCENTS):
            return _(_LONG_ACCENTS[mark]).format(term=base)
        case "mover", [base, _accent] if mark in _ACCENTS:
            return _(_ACCENTS[mark]).format(term=_group(base))
        case "munder", [base, _line] if mark in _BARS:
            return _(_UNDERLINED).format(term=base) if base else _("blank")
        case "msubsup" | "munderover", [base, lower, upper] if base_symbol in ("∑", "∏", "∫"):
            return _("{operator} from {lower} to {upper} of").format(operator=base, lower=lower, upper=upper)
        case "mover", [base, upper]:
            return _speak_stack(element, base, "", upper)
        case "munder" | "munderover", [base, lower, *uppers]:
            return _speak_stack(element, base, lower, "".join(uppers))
        case "msubsup", ["", lower, upper]:
            return _speak_prescripts(lower, upper)
        case "msup", [base, upper]:
            return f"{base} {_('degrees') if mark == '∘' else speak_power(upper)}"
    base, lower, *uppers = parts
    return " ".join([speak_subscript(base, lower), *map(speak_power, uppers)])


def _speak_row(row: Element) -> str:
    """Speak a sequence, with the notations that span several elements, such as 2½ and recurring decimals."""
    items = _join_tokens(list(_flatten(row)))
    words = []
    position = 0
    while position < len(items):
        item = items[position]
        position += 1
        number = _text(item) if item.tag == "mn" else ""
        following = items[position:] if number else []
        if re.fullmatch(r"\d*[.,]\d*", number) and (recurring := _recurring_part(following)):
            digits = "".join(filter(str.isdecimal, "".join(map(_text, recurring))))
            text = _("{number}, with {digits} recurring,")
            words.append(text.format(number=number + digits, digits=" ".join(digits)))
            position += len(recurring)
        elif number.isdecimal() and following and _is_common_fraction(following[0]):
            words.append(_("{number} and {fraction}").format(number=number, fraction=_speak(following[0])))
            position += 1
        else:
            words.append(_speak(item))
    return _tidy(" ".join(words))


def _flatten(row: Element) -> Iterator[Element]:
    """Yield a row's elements without the wrappers that only group them, except TeX's decimal comma `{,}`."""
    for child in row:
        if child.tag in _WRAPPERS and _text(child) != "," and "mathvariant" not in child.attrib:
            yield from _flatten(child)
        else:
            yield child


def _join_tokens(items: list[Element]) -> list[Element]:
    """Join what TeX splits: a number at its decimal comma, a run of Unicode scripts, or of underscores."""
    for previous, item in pairwise(items):
        separator = _text(item)
        if previous.tag == "mn" and (item.tag, separator) in (("mrow", ","), ("mo", ".")):
            item.clear()
            item.tag = "mn"
            item.text = separator
    joined = items[:1]
    for item in items[1:]:
        previous = joined[-1]
        before = previous.text or ""
        after = item.text or ""
        is_number = previous.tag == item.tag == "mn" and not {before[-1:], after}.isdisjoint(".,")
        is_run = _SCRIPTS.fullmatch(before + after) or set(before + after) == {"_"}
        if before and after and (is_number or is_run):
            previous.text = before + after
        else:
            joined.append(item)
    return joined


def _recurring_part(items: list[Element]) -> list[Element]:
    """Return the leading digits that lie under one bar, or that reach from the first dot to the last."""
    length = 0
    for count, item in enumerate(items, 1):
        mark = _text(item[1]) if item.tag == "mover" and _is_integer(item[0]) else ""
        if mark in _BARS and count == 1:
            return [item]
        if mark == _DOT:
            length = count
        elif not (length and _is_integer(item)):
            break
    return items[:length]


def _is_common_fraction(element: Element) -> bool:
    if element.tag == "mfrac":
        return "linethickness" not in element.attrib and all(map(_is_integer, element))
    return bool(_VULGAR_FRACTION.fullmatch(element.text or ""))


def _is_integer(element: Element) -> bool:
    return _text(element).isdecimal() and all(part.tag in ("mn", *_WRAPPERS) for part in element.iter())


def _speak_enclosure(element: Element) -> str:
    words = _speak_row(element)
    if not words:
        return _("blank")
    for text in dict.fromkeys(_ENCLOSURES[notation] for notation in element.attrib["notation"].split()):
        words = _(text).format(term=words)
    return words


def _speak_stack(element: Element, base: str, lower: str, upper: str) -> str:
    is_one_token = len(list(element[0].itertext())) == 1
    words = base if is_one_token else _group(base)
    if upper:
        words = _("{base}, with {term} above,").format(base=words, term=upper)
    if lower:
        words = _("{base}, with {term} below,").format(base=words, term=lower)
    return words


def _speak_prescripts(lower: str, upper: str) -> str:
    """Speak the scripts before a symbol, such as an isotope's numbers."""
    return speak_subscript(_("superscript {term},").format(term=_group(upper)) if upper else "", lower)


def _speak_multiscripts(element: Element) -> str:
    before, after = ([_speak(script) for script in scripts] for scripts in split_scripts(element))
    words = " ".join([*map(_speak_prescripts, before[::2], before[1::2]), _speak(element[0])])
    for lower, upper in zip(after[::2], after[1::2], strict=True):
        words = f"{speak_subscript(words, lower)} {speak_power(upper)}"
    return words


def _speak_fraction(top: str, bottom: str, *, has_bar: bool) -> str:
    if not has_bar:
        return _("{top} choose {bottom}").format(top=_group(top), bottom=_group(bottom))
    if _is_term(top) and _is_term(bottom):
        text = _("the fraction {top} over {bottom},")
    else:
        text = _("the fraction with numerator {top}, and denominator {bottom}, end fraction,")
    return text.format(top=top, bottom=bottom)


def _speak_square_root(term: str) -> str:
    text = _("the square root of {term},") if _is_term(term) else _("the square root of {term}, end root,")
    return text.format(term=_nested(term))


def _speak_root(term: str, degree: str) -> str:
    if degree == "3":
        return _("the cube root of {term}, end root,").format(term=_nested(term))
    return _("root {degree} of {term}, end root,").format(term=_nested(term), degree=degree)


def _speak_table(table: Element) -> str:
    is_aligned = table.get("columnalign") == "right left"  # the columns are two halves of an equation
    separator = " " if is_aligned else f", {_('next column')}, "
    rows = []
    for number, row in enumerate(table, 1):
        cells = [_speak(cell) for cell in row] if row.tag == "mtr" else [_speak(row)]
        rows.append(_("row {number}: {term};").format(number=number, term=separator.join(cells)))
    return _("{rows} end rows,").format(rows=" ".join(rows))


def _speak_token(text: str) -> str:
    return " ".join(_speak_symbol(token[0]) for token in _TOKEN.finditer(re.sub("_+", "_", text)))


def _speak_symbol(symbol: str) -> str:
    """Speak a word, a number, a run of Unicode scripts or one character."""
    plain = unicodedata.normalize("NFKC", symbol)
    if symbol in _WORDS:
        return _(_WORDS[symbol])
    if scripts := _SCRIPTS.fullmatch(symbol):
        return speak_power(_speak_token(plain)) if scripts[1] else speak_subscript("", _speak_token(plain))
    if len(symbol) > 1 or symbol == ".":
        return symbol
    if _VULGAR_FRACTION.fullmatch(symbol):
        top, bottom = plain.split("\N{FRACTION SLASH}")
        return _speak_fraction(top, bottom, has_bar=True)
    name = unicodedata.name(symbol, "").lower()
    if unicodedata.decomposition(symbol).startswith("<font>"):
        return _with_font(_speak_symbol(plain), name)
    if name.startswith("greek"):
        letter = name.removesuffix(" symbol").split()[-1].replace("lamda", "lambda")
        return _("capital {letter}").format(letter=letter) if symbol.isupper() else letter
    # Screen readers skip many signs. Unicode names them all, but only in English.
    is_sign = unicodedata.category(symbol)[0] in "PS"
    return name if is_sign and current_language().startswith("en") else symbol


def _with_font(words: str, font: str) -> str:
    for name, text in _FONTS.items():
        if words and name in font:
            words = _(text).format(term=words)
    return words


def _group(words: str) -> str:
    """Say where something starts and ends, unless it is one word."""
    return _("start group, {term}, end group,").format(term=words) if " " in words else words


def _nested(words: str) -> str:
    """Mark a part that has parts of its own. Otherwise its "end root" could close the last root inside it."""
    return _("the quantity {term}").format(term=words) if re.search("[,،]( |$)", words) else words


def _text(element: Element) -> str:
    return "".join(element.itertext()).strip()


def _is_term(words: str) -> bool:
    return " " not in words.removeprefix(f"{_('minus')} ")


def _tidy(text: str) -> str:
    return re.sub(",+", ",", " ".join(text.split()))

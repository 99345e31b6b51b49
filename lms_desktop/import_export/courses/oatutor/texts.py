r"""Converts OATutor's texts to Markdown.

They are plain text with `$$TeX$$`, `##figure.gif##`, and the two characters `\n` for a line break. The
closing `##` is optional.
"""

import re
import unicodedata
from collections.abc import Callable
from functools import lru_cache
from typing import Final

from lms_desktop.assessment.types.base import InvalidItemError
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.oatutor.files import Variables
from lms_desktop.import_export.courses.parsing import clean_text
from lms_desktop.text.markdown import TEX, escape_markdown, image_markdown
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.text.mathml import FormulaError
from lms_desktop.text.tex_text import replace_tex

FIGURE: Final = re.compile(r"##([^\s#\\]+)(?:##)? *")
VARIABLE: Final = re.compile(r"@\{([^{}]*)\}")
_COMMAND: Final = re.compile(r"\\(?:neq(?![a-z])|(?!n)[a-zA-Z]+)")
r"""Matches a TeX command in prose. Except in `\neq`, `\n` is OATutor's line break and not a command."""
_STRAY_MARKUP: Final = re.compile(r"\*\*|\\[a-zA-Z()\[\]=,]|[\^_]\{")


def fill_variables(text: str, variables: Variables) -> str:
    """Replace each `@{name}` by its first value. Raises `InvalidItemError` if it has none."""

    def first_value(match: re.Match[str]) -> str:
        if not variables.get(match[1]):
            raise InvalidItemError(_("The variable “{name}” has no value.").format(name=match[1][:40]))
        return str(variables[match[1]][0])

    return VARIABLE.sub(first_value, text)


def split_formulas(text: str) -> list[str]:
    """Split a text at `$$` into prose (even indexes) and formulas (odd indexes).

    OATutor's two-character line breaks in the prose become real ones.
    """
    parts = clean_text(text).strip().split("$$")
    parts[::2] = [_COMMAND.sub(_symbol, prose).replace("\\n", "\n") for prose in parts[::2]]
    return parts


def _symbol(command: re.Match[str]) -> str:
    """Return the Unicode symbol, such as α, for a TeX command in prose, or else the command unchanged."""
    text = replace_tex(f"$${command[0]}$$").strip()
    is_symbol = len(text) == 1 and unicodedata.category(text) in ("Ll", "Lu", "Sm")
    return text if is_symbol and not text.isascii() and text != "√" else command[0]


def to_markdown(text: str, add_figure: Callable[[str], str]) -> str:
    """Convert a text whose variables have been filled in.

    Args:
        add_figure: Returns the URL of the figure with this file name.

    Raises:
        InvalidItemError: A formula is broken, or TeX appears outside of one.
    """
    parts = split_formulas(text)
    if len(parts) % 2 == 0:
        raise _broken_formula("$$" + parts[-1] if parts[-1].strip() else parts[-2] + "$$")
    markdown = "".join(
        _formula(part) if index % 2 else _prose(part, add_figure) for index, part in enumerate(parts)
    )
    lines = "\n".join(line.strip() for line in markdown.split("\n"))
    return re.sub(r"\n{3,}", "\n\n", lines).strip()


def _prose(text: str, add_figure: Callable[[str], str]) -> str:
    if stray := _STRAY_MARKUP.search(text):
        raise _broken_formula(text[max(stray.start() - 20, 0) :])
    return "".join(
        f"\n\n{image_markdown(add_figure(part))}\n\n" if index % 2 else _literal(part)
        for index, part in enumerate(FIGURE.split(text))
    )


def _literal(text: str) -> str:
    return escape_markdown(re.sub(r"\n[ \t]+", "\n", text.replace("\\$", "$")))


def _formula(tex: str) -> str:
    tex = " ".join(tex.split())
    if re.fullmatch("_*", tex):  # a gap to fill in
        return escape_markdown(tex)
    markdown = rf"\({tex}\)"
    if not (TEX.fullmatch(markdown) and _is_well_formed(tex)):
        raise _broken_formula(tex)
    return markdown


@lru_cache(maxsize=10_000)
def _is_well_formed(tex: str) -> bool:
    """Return whether a formula is valid TeX, without leftovers of other notations such as `**`."""
    if {"**", "$", "%", "\\"} & set(re.findall(r"\\.|\*\*|.", tex)):
        return False
    try:
        parse_tex(f"${tex}$")
    except FormulaError:
        return False
    return True


def _broken_formula(excerpt: str) -> InvalidItemError:
    return InvalidItemError(_("A formula is broken: “{text}”.").format(text=" ".join(excerpt.split())[:60]))

"""Finds the formulas that cannot be displayed, for the editor and for import reports."""

from collections.abc import Iterator
from typing import Final
from xml.etree.ElementTree import Element

from lms_desktop.documents.preview.content import Formula
from lms_desktop.documents.preview.sanitizer import read_formula
from lms_desktop.i18n import _, ngettext
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.text.mathml import FormulaError, parse_mathml

MAX_NOTES: Final = 5


def parse_formula(formula: Formula) -> Element:
    """Return a formula's MathML, in the form of `normalise_mathml`. Raises `FormulaError`."""
    return parse_mathml(formula.mathml) if formula.mathml else parse_tex(formula.text)


def formula_notes(html: str) -> list[str]:
    """Return the first few `formula_problems`, and then how many more there are."""
    problems = list(formula_problems(html))
    count = len(problems) - MAX_NOTES
    if count <= 0:
        return problems
    rest = ngettext(
        "{count} more formula is shown as text.", "{count} more formulas are shown as text.", count
    )
    return [*problems[:MAX_NOTES], rest.format(count=count)]


def formula_problems(html: str) -> Iterator[str]:
    """Yield a message for each distinct formula in rendered Markdown that is invalid or not supported.

    The formulas are only parsed, not drawn, so characters that no installed font has are not detected.
    """
    if "math" not in html:
        return
    elements = parse_html(html).root.xpath("//math | //span[@class='math']")
    for formula in dict.fromkeys(filter(None, map(read_formula, elements))):
        try:
            parse_formula(formula)
        except FormulaError as error:
            excerpt = " ".join(formula.text.split())[:60]
            yield _("Students will see “{formula}” as text. {problem}").format(formula=excerpt, problem=error)

"""The settings of a numeric question or blank that Moodle XML has no place for.

They go into a `numericsettings` element, which Moodle ignores, so that importing an export restores them.
"""

from lxml import etree
from msgspec.structs import replace

from lms_desktop.assessment.types.numeric import Numeric, NumericUnit
from lms_desktop.import_export.questions.xml_tree import Element, child_text

_TAG = "numericsettings"


def write_numeric_settings(question: Element, body: Numeric, blank: int = 0) -> None:
    """Add a `numericsettings` element with the settings of `body` to a Moodle XML question.

    `blank` is the number of a cloze blank, from 1, or 0 for a numeric question.
    """
    settings = etree.SubElement(question, _TAG, blank=str(blank))
    settings.set("unitpenalty", str(body.unit_penalty))
    settings.set("figurespenalty", str(body.figures_penalty))
    settings.set("form", body.form)
    if body.significant_figures:
        settings.set("figures", str(body.significant_figures))
    if body.is_percentage:
        settings.set("percent", "number")
    elif body.percent_is_hundredths:
        settings.set("percent", "hundredths")
    for answer in body.answers:
        etree.SubElement(settings, "margin").text = answer.tolerance_text
    for unit in body.units:
        etree.SubElement(settings, "spelling", multiplier=unit.multiplier).text = unit.name


def read_numeric_settings(question: Element, body: Numeric, blank: int = 0) -> Numeric:
    """Return `body` with the settings in the question's `numericsettings` element, if it has one.

    Raises `ValueError` or `TypeError` if the element is malformed.
    """
    settings = question.find(f"{_TAG}[@blank='{blank}']")
    if settings is None:
        return body
    answers = tuple(
        answer.with_tolerance(child_text(margin, "."))
        for answer, margin in zip(body.answers, settings.findall("margin"), strict=True)
    )
    units = tuple(
        NumericUnit(child_text(spelling, "."), spelling.get("multiplier", "1"))
        for spelling in settings.findall("spelling")
    )
    figures = settings.get("figures")
    return replace(
        body,
        answers=answers,
        units=units,
        unit_penalty=int(settings.get("unitpenalty")),
        is_percentage=settings.get("percent") == "number",
        percent_is_hundredths=settings.get("percent") == "hundredths",
        significant_figures=None if figures is None else int(figures),
        figures_penalty=int(settings.get("figurespenalty")),
        form=settings.get("form", "any"),
    )

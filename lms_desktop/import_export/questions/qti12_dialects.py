"""Rewrites what particular systems put in QTI 1.2 items as standard QTI, which `qti12` then reads.

A system is recognised by the metadata field in which it declares the question's type.
"""

from typing import Final

from lxml import etree

from lms_desktop.assessment.numbers import format_number, last_place
from lms_desktop.assessment.types.numeric import exact_number, require_unambiguous
from lms_desktop.i18n import N_, _
from lms_desktop.import_export.questions.conversion import unsupported
from lms_desktop.import_export.questions.xml_tree import Element, child_text

_BLACKBOARD_TYPE: Final = "itemmetadata/bbmd_questiontype"
_MANUAL_TYPES: Final = (
    *("Essay", "Short Response", "File Upload", "Presentation Only"),  # Blackboard
    *("Long Answer", "Text Information"),  # Brightspace
    *("TEXT QUESTION", "assTextQuestion", "assFileUpload"),  # ILIAS
    "cc.essay.v0p1",
)
_EITHER_OR: Final = {
    "yes_no.true": N_("Yes"),
    "yes_no.false": N_("No"),
    "true_false.true": N_("True"),
    "true_false.false": N_("False"),
    "agree_disagree.true": N_("Agree"),
    "agree_disagree.false": N_("Disagree"),
    "right_wrong.true": N_("Correct"),
    "right_wrong.false": N_("Incorrect"),
}
_FLOAT_DIGITS: Final = 15


def qti_metadata(element: Element, name: str) -> str:
    path = "string((qtimetadata | itemmetadata/qtimetadata)/*[normalize-space(fieldlabel)=$name]/fieldentry)"
    return str(element.xpath(path, name=name)).strip()


def declared_type(item: Element) -> str:
    """Return the type that Blackboard, Brightspace, ILIAS or Common Cartridge gives an item, or ""."""
    fields = (qti_metadata(item, name) for name in ("cc_profile", "qmd_questiontype", "QUESTIONTYPE"))
    return child_text(item, _BLACKBOARD_TYPE) or next(filter(None, fields), "")


def declares_automatic_marking(item: Element) -> bool:
    """Return whether the metadata say that a computer marks the item. An unknown type counts as such."""
    has_ilias_keywords = qti_metadata(item, "termrelation") in ("any", "all", "one")
    return has_ilias_keywords or declared_type(item) not in ("", *_MANUAL_TYPES)


def standardise_item(item: Element, notes: list[str]) -> None:
    """Rewrite an item in place, and add any change of its scoring to `notes`.

    Raises:
        InvalidItemError: Its type or its way of comparing answers is not supported.
    """
    if kind := child_text(item, _BLACKBOARD_TYPE):
        _standardise_blackboard(item, kind, notes)
    elif kind := qti_metadata(item, "qmd_questiontype"):
        _standardise_brightspace(item, kind, notes)
    for choice in item.xpath("resprocessing//or[count(*) = 2][varequal][and[vargte and varlte]]"):
        _centre_range(choice.find("varequal"), choice.find("and/vargte"), choice.find("and/varlte"))


def _standardise_blackboard(item: Element, kind: str, notes: list[str]) -> None:
    if kind in ("Calculated", "Matching", "Ordering", "Hot Spot"):
        raise unsupported(kind)
    for change in item.findall(".//setvar[@variablename]"):
        change.set("varname", change.get("variablename"))
        if change.get("varname") == "EvaluationType" and child_text(change, ".") != "EXACT":
            raise unsupported(child_text(change, "."))
    if kind == "Either/Or":
        for text in item.findall(".//response_label//mattext"):
            if word := _EITHER_OR.get(child_text(text, ".")):
                text.text = _(word)
    if kind in ("Numeric", "Fill in the Blank"):
        _reward_correct_feedback(item)
    if child_text(item, "itemmetadata/bbmd_partialcredit") == "true" and kind not in _MANUAL_TYPES:
        notes.append(_partial_credit_note())


def _reward_correct_feedback(item: Element) -> None:
    """Give points for Blackboard's typed answers, whose conditions only show the feedback "correct"."""
    for condition in item.xpath(".//respcondition[displayfeedback/@linkrefid = 'correct']"):
        if not condition.xpath("setvar[not(@varname) or @varname = 'SCORE']"):
            etree.SubElement(condition, "setvar").text = "SCORE.max"
        # A key and its range are listed as if a response had to satisfy both.
        for tests in condition.xpath("conditionvar[varequal and vargte and varlte]"):
            choice = etree.SubElement(tests, "or")
            choice.extend(tests.findall("varequal"))
            etree.SubElement(choice, "and").extend(tests.xpath("vargte | varlte"))


def _standardise_brightspace(item: Element, kind: str, notes: list[str]) -> None:
    if kind in ("Arithmetic", "Significant Figures") or item.find(".//response_grp") is not None:
        raise unsupported(kind)
    if kind == "Fill in the Blanks":
        _add_up_blanks(item)
    elif kind == "Multi-Select":
        _replace_counters(item)
        if child_text(item, ".//grading_type", "0") != "0":
            notes.append(_partial_credit_note())


def _add_up_blanks(item: Element) -> None:
    """Sum Brightspace's blanks, whose conditions each name a blank's label and set that blank's share."""
    inputs = {
        label.get("ident"): element.get("ident")
        for element in item.iter("response_str")
        for label in element.iter("response_label")
    }
    seen = set()
    for test in item.findall("resprocessing/respcondition/conditionvar/varequal"):
        name = test.get("respident")
        test.set("respident", inputs.get(name, name))
        text = child_text(test, ".")
        answer = (name, text if test.get("case", "").lower() == "yes" else text.lower())
        for change in test.xpath("../../setvar"):
            change.set("action", "Add")
            if answer in seen:
                change.text = "0"
        seen.add(answer)


def _replace_counters(item: Element) -> None:
    """Replace Brightspace's counting of right and wrong selections with one all-or-nothing condition."""
    tests = item.xpath(".//respcondition[setvar[@varname = 'D2L_Correct'] > 0]/conditionvar/varequal")
    if not tests:
        return
    name = tests[0].get("respident")
    correct = {child_text(test, ".") for test in tests}
    rules = item.find("resprocessing")
    rules.clear()
    condition = etree.SubElement(rules, "respcondition")
    required = etree.SubElement(condition, "conditionvar")
    for option in item.xpath("presentation//response_label/@ident"):
        parent = required if option in correct else etree.SubElement(required, "not")
        etree.SubElement(parent, "varequal", respident=name).text = option
    etree.SubElement(condition, "setvar").text = "1"


def _partial_credit_note() -> str:
    return _("Its partial credit may differ from the original's. Check the credit of each answer.")


def _centre_range(key: Element, lower: Element, upper: Element) -> None:
    """Remove the rounding errors from bounds that an exporter calculated as key ± margin in floats."""
    numbers = [child_text(test, ".") for test in (key, lower, upper)]
    if not all(numbers):
        return
    require_unambiguous(*numbers)
    value, low, high = map(exact_number, numbers)
    error = abs((low + high) / 2 - value)
    if not error or low >= high:
        return
    place = last_place(max(abs(low), abs(high)), _FLOAT_DIGITS)
    margin = round((high - low) / 2 / place) * place
    if error < place < margin:
        lower.text = format_number(value - margin)
        upper.text = format_number(value + margin)

"""The wording around a question and its hints, which the app and the web page share."""

from typing import Final, NamedTuple

from lms_desktop.assessment.items import ItemReview, option_text
from lms_desktop.assessment.prompts import AnswerField, ItemPrompt, Response
from lms_desktop.assessment.readings import localise_key
from lms_desktop.assessment.text import captioned, item_plain_text, literal_text, needs_rich_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.walkthrough import HintProgress, Walkthrough
from lms_desktop.client.grading.points import describe_credit
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.text.tex_text import replace_tex

MAX_DROP_DOWN_CHARS: Final = 60


class Verdict(NamedTuple):
    """The message of the banner below an answer, and its tone. Without text there is no banner."""

    text: str = ""
    tone: str = "accent"


def score_verdict(review: ItemReview, prompt: ItemPrompt) -> Verdict:
    """Describe a final answer, with its points."""
    if review.credit is None and review.solution:
        return Verdict(_("Not marked: this answer cannot be checked automatically."))
    return Verdict(*describe_credit(review, prompt.points))


def retry_verdict(review: ItemReview) -> Verdict:
    """Describe an answer that can be tried again, without its points or the correct answer."""
    if review.credit is None:
        return Verdict(_("This answer cannot be checked. Rewrite it, or show the answer."), "accent")
    if review.credit == FULL_CREDIT:
        return Verdict(_("Correct"), "success")
    if review.credit > 0:
        return Verdict(_("Partly correct. Try again."), "warning")
    return Verdict(_("Incorrect. Try again."), "danger")


def describe_solution(review: ItemReview, prompt: ItemPrompt, locale: Locale) -> str:
    """Return Markdown with the correct answer of each field that lost points."""
    solution = Response(review.item, review.solution)
    text = ""
    for index, (field, value, credit) in enumerate(
        zip(prompt.fields, review.solution, review.parts or (review.credit,), strict=False)
    ):
        if credit == FULL_CREDIT:
            continue
        caption = _("Correct answer")
        if len(prompt.fields) > 1:
            part = item_plain_text(field.label) or _("Blank {number}").format(number=index + 1)
            caption = _("Correct answer ({part})").format(part=part)
        options = [option_text(field, option) for option in solution.chosen(len(field.options), index)]
        written = localise_key(value, field, locale)
        text += captioned(caption, "\n\n".join(options) or literal_text(written))
    return text


def needs_legend(field: AnswerField) -> bool:
    """Return whether a drop-down cannot show a field's options, so that they must be listed beside it."""
    return any(
        needs_rich_text(text) or len(item_plain_text(text)) > MAX_DROP_DOWN_CHARS for text in field.options
    )


def hint_heading(hint: HintProgress) -> str:
    if hint.title:
        return _("Hint {number}: {title}").format(number=hint.number, title=replace_tex(hint.title))
    return _("Hint {number}").format(number=hint.number)


def hint_verdict(hint: HintProgress) -> Verdict:
    """Describe the answer to a sub-question. A student who has given up is not told to try again."""
    if hint.review is None or (hint.is_revealed and hint.review.credit != FULL_CREDIT):
        return Verdict()
    return retry_verdict(hint.review)


def describe_hint_progress(walkthrough: Walkthrough) -> str:
    if not walkthrough.shown[-1].is_done:
        status = _("Hint {number} of {total}. Answer it to go on.")
    elif walkthrough.has_next:
        status = _("Hint {number} of {total}")
    else:
        status = _("That was the last hint.")
    return status.format(number=len(walkthrough.shown), total=walkthrough.total)

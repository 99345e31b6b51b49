"""What the tutor says about checked work. No verdict gives a result or calls the work correct."""

from collections.abc import Mapping, Sequence
from typing import Final

from lms_desktop.errors import Text, join_texts, translatable
from lms_desktop.tutor.checking.findings import StepResult
from lms_desktop.tutor.checking.mistakes import Mistake
from lms_desktop.tutor.checking.steps import CheckedStep

MAX_QUOTE_CHARS: Final = 60

METHOD_NOT_CHECKED: Final = translatable(
    "I cannot tell whether your method, your units or your answer fit the question. Your instructor can."
)
NOTHING_TO_CHECK: Final = translatable(
    "I cannot tell whether this is right. I can only check calculations and algebra that are written with "
    "“=”, step by step. Your instructor can look at anything else."
)
OFF_DURING_ATTEMPT: Final = translatable(
    "I cannot check work while you are taking a graded quiz. Ask again after you submit it."
)
LINES_OMITTED: Final = translatable("Only the first lines are listed. Send the others separately.")
_ALGEBRA_WITHHELD: Final = translatable(
    "I did not check the algebra, because your instructor has limited the tutor's help for now."
)
_MISTAKES: Final[Mapping[Mistake, Text]] = {
    Mistake.ORDER_OF_OPERATIONS: translatable(
        "You may have worked from left to right. Multiply and divide before you add and subtract."
    ),
    Mistake.ADDED_DENOMINATORS: translatable(
        "You may have added or subtracted the denominators. Find a common denominator first."
    ),
    Mistake.PARTLY_DISTRIBUTED: translatable(
        "You may have applied what is outside the brackets to only one of the terms inside."
    ),
    Mistake.POWER_OF_SUM: translatable(
        "You may have raised each term to the power. Write the power as a product and multiply it out."
    ),
    Mistake.POWER_AS_PRODUCT: translatable("You may have multiplied by the exponent."),
    Mistake.SIGN_OF_MOVED_TERM: translatable(
        "You may have moved a term to the other side without changing its sign."
    ),
    Mistake.SIGN: translatable("Check the plus and minus signs."),
    Mistake.OTHER_OPERATION: translatable("You may have used a different operation from the one you need."),
    Mistake.SMALLER_FROM_LARGER: translatable(
        "You may have taken the smaller digit from the larger in each column, instead of regrouping."
    ),
    Mistake.LOST_CARRY: translatable("You may have forgotten to carry."),
    Mistake.POWER_OF_TEN: translatable("Check the decimal point and the number of zeros."),
    Mistake.ONE_GROUP_OFF: translatable("You may have counted one group too many or too few."),
}


def write_verdict(steps: Sequence[CheckedStep], *, names_mistakes: bool = True) -> Text:
    """Point to the first wrong step, or else say what holds and what was not checked."""
    wrong = next((index for index, step in enumerate(steps) if step.result.is_wrong), None)
    if wrong is not None:
        mistake = steps[wrong].mistake
        advice = _MISTAKES[mistake] if mistake is not None and names_mistakes else ""
        return join_texts(_describe_wrong(steps[wrong]), advice, *_describe_unchecked(steps[:wrong]))
    notes = []
    if exact := [step for step in steps if step.result is StepResult.HOLDS]:
        notes.append(_describe_exact(exact))
    if rounded := [step for step in steps if step.result is StepResult.ROUNDED]:
        notes.append(_describe_rounded(rounded))
    notes += _describe_unchecked(steps)
    return join_texts(*notes, METHOD_NOT_CHECKED) if notes else NOTHING_TO_CHECK


def _describe_wrong(step: CheckedStep) -> Text:
    quote = _quote(step)
    match step.result:
        case StepResult.NOT_IDENTICAL:
            return translatable(
                "If {step} is a simplification, it has a mistake: the two sides are not always equal.",
                step=quote,
            )
        case StepResult.NOT_IMPLIED:
            return translatable(
                "I read this line as {step}, which does not follow from the earlier equations.",
                step=quote,
            )
        case StepResult.LOST_ROOT:
            return translatable(
                "{step} loses a solution. That is a mistake unless the question rules it out.", step=quote
            )
    return translatable(
        "I read this line as {step}, which does not follow: the two sides are not equal.", step=quote
    )


def _describe_rounded(steps: Sequence[CheckedStep]) -> Text:
    first = _quote(steps[0])
    if len(steps) == 1:
        return translatable("{step} is not exact: it holds only after rounding.", step=first)
    return translatable(
        "{count} steps are not exact, starting with {step}: they hold only after rounding.",
        count=len(steps),
        step=first,
    )


def _describe_exact(steps: Sequence[CheckedStep]) -> Text:
    is_algebra = any(step.is_algebra for step in steps)
    if len(steps) == 1:
        if is_algebra:
            return translatable("The algebra holds in {step}.", step=_quote(steps[0]))
        return translatable("The arithmetic holds in {step}.", step=_quote(steps[0]))
    if is_algebra:
        return translatable("The algebra holds in {count} steps.", count=len(steps))
    return translatable("The arithmetic holds in {count} steps.", count=len(steps))


def _describe_unchecked(steps: Sequence[CheckedStep]) -> list[Text]:
    notes = []
    unread = [step for step in steps if step.result is StepResult.UNCHECKED]
    if len(unread) == 1:
        notes.append(translatable("I could not check {step}.", step=_quote(unread[0])))
    elif unread:
        first = _quote(unread[0])
        notes.append(
            translatable(
                "I could not check {count} steps, starting with {step}.", count=len(unread), step=first
            )
        )
    positive = next((step for step in steps if step.result is StepResult.POSITIVE_ROOT), None)
    if positive is not None:
        notes.append(
            translatable(
                "{step} leaves out a negative solution. Check whether the question allows one.",
                step=_quote(positive),
            )
        )
    large = next((step for step in steps if step.result is StepResult.TOO_LARGE), None)
    if large is not None:
        notes.append(
            translatable("{step} is too much to check at once. Send it in smaller steps.", step=_quote(large))
        )
    if any(step.result is StepResult.WITHHELD for step in steps):
        notes.append(_ALGEBRA_WITHHELD)
    return notes


def _quote(step: CheckedStep) -> Text:
    text = step.text
    if len(text) > MAX_QUOTE_CHARS:
        text = f"{text[: MAX_QUOTE_CHARS // 2]}…{text[-MAX_QUOTE_CHARS // 2 :]}"
    if step.line == 1:
        return translatable("“{text}”", text=text)
    return translatable("“{text}” (line {line})", text=text, line=step.line)

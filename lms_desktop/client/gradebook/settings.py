"""Saves a course's grading scheme and manual columns."""

import re
import secrets
import time
from collections.abc import Sequence
from datetime import date
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import (
    HUNDRED_PERCENT,
    MAX_HOLIDAYS,
    MAX_LABEL_LENGTH,
    MAX_SCALE_STEPS,
    GradingScheme,
    Holiday,
    LatePolicy,
    ScaleStep,
)
from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.client.courses.scheme import (
    load_default_scheme,
    load_latest_scheme,
    rebase_scheme,
    store_scheme,
)
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.explanation import format_holiday
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.records import load_record, load_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.gradebook.gradebook import CourseScheme, ManualColumn
from lms_desktop.school.tentative import is_tentative

MAX_SKIPPED_DAYS = 180
"""The most consecutive days that a late policy may leave uncounted.

This is longer than any summer break, and shorter than a school year.
"""
_ISO_DATE = r"(\d{4}-\d\d-\d\d)"


class ScalePreset(NamedTuple):
    """A common grading scale as `parse_scale` reads it, and its pass mark in hundredths of a per cent."""

    text: str
    pass_mark: int


SCALE_PRESETS = {
    N_("A to F"): ScalePreset("A 90\nB 80\nC 70\nD 60\nF 0", 6000),
    N_("A to F with plus and minus"): ScalePreset(
        "A 94\nA- 90\nB+ 87\nB 84\nB- 80\nC+ 77\nC 74\nC- 70\nD+ 67\nD 64\nD- 61\nF 0", 6100
    ),
    N_("1 (best) to 6"): ScalePreset("1 92\n2 81\n3 67\n4 50\n5 30\n6 0", 5000),
    N_("Pass or fail"): ScalePreset(N_("Pass 50\nFail 0"), 5000),
}


def fold_scale_label(label: str) -> str:
    """Return the form in which grades on a scale are compared: "4,5" is "4.5", in any digits."""
    return plain_digits(label).replace(",", ".").casefold()


def parse_percent(text: str) -> int:
    """Parse "12,5 %" into hundredths. Blank is 0. Raises InvalidInputError unless it is from 0 to 100."""
    try:
        return parse_points(plain_digits(text).strip().removesuffix("%"), maximum=HUNDRED_PERCENT) or 0
    except InvalidInputError as error:
        raise InvalidInputError(
            _("“{text}” is not a valid percentage.").format(text=text),
            hint=_("Enter a number from 0 to 100."),
        ) from error


def parse_scale(text: str) -> tuple[ScaleStep, ...]:
    """Parse lines such as "B+ 87" into a scale, best grade first.

    Raises:
        InvalidInputError: A line is malformed or repeated, or no grade starts at 0.
    """
    steps: list[ScaleStep] = []
    for line in filter(None, map(str.strip, text.splitlines())):
        match = re.fullmatch(rf"(.{{1,{MAX_LABEL_LENGTH}}}?)\s+([\d.,\u060c\u066b]+)\s*[%\u066a]?", line)
        if match is None:
            raise InvalidInputError(
                _("“{text}” is not a valid line of the grading scale.").format(text=line),
                hint=_("Enter a grade and its lowest percentage, such as B+ 87."),
            )
        new = ScaleStep(match[1], parse_percent(match[2]))
        if any(
            fold_scale_label(new.label) == fold_scale_label(step.label) or new.minimum == step.minimum
            for step in steps
        ):
            raise InvalidInputError(
                _("“{text}” repeats a grade or percentage of the grading scale.").format(text=line)
            )
        steps.append(new)
    if len(steps) > MAX_SCALE_STEPS:
        raise InvalidInputError(_("A grading scale can have at most {n} grades.").format(n=MAX_SCALE_STEPS))
    if steps and all(step.minimum for step in steps):
        raise InvalidInputError(_("The lowest grade of the grading scale must start at 0."))
    return tuple(sorted(steps, key=lambda step: -step.minimum))


def format_scale(scale: Sequence[ScaleStep]) -> str:
    """Format a grading scale as lines such as "B+ 87", which `parse_scale` reads."""
    return "\n".join(f"{step.label} {format_points(step.minimum)}" for step in scale)


def parse_holidays(text: str) -> tuple[Holiday, ...]:
    """Parse lines of one ISO 8601 date, or of a first and a last one, into holidays in date order.

    Raises:
        InvalidInputError: A line is malformed.
    """
    holidays = {_parse_holiday(line.strip()) for line in text.splitlines() if line.strip()}
    return tuple(sorted(holidays, key=lambda holiday: (holiday.first, holiday.last)))


def _parse_holiday(line: str) -> Holiday:
    error = InvalidInputError(
        _("“{text}” is not a valid holiday.").format(text=line),
        hint=_("Enter a date such as 2027-05-01, or a first and a last day such as 2027-12-20 – 2028-01-02."),
    )
    match = re.fullmatch(rf"{_ISO_DATE}(?:[\s/–-]+{_ISO_DATE})?", line)
    if match is None:
        raise error
    try:
        first, last = date.fromisoformat(match[1]), date.fromisoformat(match[2] or match[1])
    except ValueError:
        raise error from None
    if last < first:
        raise error
    return Holiday(first.toordinal(), last.toordinal())


def format_holidays(holidays: Sequence[Holiday]) -> str:
    """Format holidays as one date or date range per line, which `parse_holidays` reads."""
    return "\n".join(map(format_holiday, holidays))


def _check_skipped_days(late: LatePolicy) -> None:
    if (late.skipped_weekdays or late.holidays or late.skips_school_holidays) and not late.zone:
        raise InvalidInputError(_("To skip days, count late days by the school's clock."))
    hint = _("To deduct nothing, set the deduction per day to 0.")
    if len(set(late.skipped_weekdays)) == 7:
        raise InvalidInputError(_("At least one day of the week must count as a late day."), hint=hint)
    if len(late.holidays) > MAX_HOLIDAYS:
        raise InvalidInputError(
            _("There can be at most {n} holidays.").format(n=MAX_HOLIDAYS),
            hint=_("Enter a break as its first and last day, and remove past holidays."),
        )
    for holiday in late.holidays:
        last = min(holiday.first + MAX_SKIPPED_DAYS, date.max.toordinal())
        if all(late.skips(date.fromordinal(day)) for day in range(holiday.first, last + 1)):
            text = _("From {date}, more than {n} days in a row would be skipped. Check the holidays.")
            raise InvalidInputError(
                text.format(date=date.fromordinal(holiday.first), n=MAX_SKIPPED_DAYS), hint=hint
            )


def check_scheme(scheme: GradingScheme) -> None:
    """Raise `InvalidInputError` if a weighted scheme has no weights, or too many days are skipped."""
    _check_skipped_days(scheme.late)
    if scheme.weighted and not any(category.weight for category in scheme.categories):
        raise InvalidInputError(_("Give at least one category a weight above 0."))


async def save_scheme(session: Session, *, course: int, scheme: GradingScheme, replaces: int | None) -> None:
    """Save a grading scheme, which changes students' totals at once.

    The user's edits that wait in the outbox or come from another computer are kept, even if version
    `replaces` does not have them.

    Raises:
        InvalidInputError: See `check_scheme` and `rebase_scheme`, or a colleague has changed the scheme since
            version `replaces`.
    """
    check_scheme(scheme)
    latest, waiting = await load_latest_scheme(session, course)
    if latest != replaces:
        saved = await load_record(session, CourseScheme, course=course)
        if saved and saved.row.item != replaces and saved.row.author != session.person.number:
            raise InvalidInputError(
                _("{name} has just changed the grading scheme.").format(name=saved.row.author_name),
                hint=_("Press Esc to keep your changes, then reopen the form."),
            )
        if saved and (is_tentative(saved.row.position) or saved.row.client_session != session.client_session):
            history = await load_records(session, CourseScheme, course=course, history=True)
            schemes = {record.row.item: record.content.scheme for record in history}
            base = schemes.get(replaces or 0) or await load_default_scheme(session, course)
            scheme = rebase_scheme(base, scheme, waiting)
    await store_scheme(session, course, scheme, latest)


async def save_manual_column(
    session: Session, *, course: int, column: ManualColumn, item: int | None = None, rescale: bool = True
) -> int:
    """Change the manual column `item`, or add one, and return its ID.

    If the points possible change, grades keep their percentages if `rescale` is set, or else their points.
    """
    if item and (saved := await load_record(session, ManualColumn, course=course, slot=item)):
        old = saved.content
        column = replace(
            column, scale=old.scale.rescaled(old.points, column.points) if rescale else old.scale
        )
    item = item or int(time.time() * 1000) << 16 | secrets.randbits(16)  # IDs sort by creation time
    await save_record(session, column, course=course, slot=item)
    return item


async def delete_manual_column(session: Session, *, course: int, item: int) -> None:
    """Remove a manual column from the gradebook. Its grades remain only in the students' histories."""
    if saved := await load_record(session, ManualColumn, course=course, slot=item):
        await save_record(session, replace(saved.content, deleted=True), course=course, slot=item)

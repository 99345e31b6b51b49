"""Tutor settings for a course or an assignment, optionally limited to a time window."""

from lms_desktop.client.errors import InvalidInputError, TutorDisabledError
from lms_desktop.client.formatting import format_deadline
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.tutor.tutor import (
    TutorConfigure,
    TutorMode,
    TutorPolicyRow,
    TutorSettingRow,
    get_tutor_policy,
    list_tutor_settings,
)


async def list_settings(session: Session, *, course: int) -> list[TutorSettingRow]:
    """Return the course's setting, followed by one per assignment, including those never configured."""
    return await session.query(list_tutor_settings, course)


async def get_effective_setting(
    session: Session, *, course: int, assignment: int | None = None
) -> TutorPolicyRow:
    """Return the setting that applies now: the stricter of the course's and the assignment's."""
    now = await session.now_ms()
    (row,) = await session.query(get_tutor_policy, course, assignment or 0, now)
    return row


async def update_setting(
    session: Session,
    *,
    setting: TutorSettingRow,
    mode: TutorMode,
    starts_ms: int | None = None,
    ends_ms: int | None = None,
    per_hour: int | None = None,
    reason: str = "",
) -> WriteResult:
    """Replace a tutor setting.

    Args:
        setting: The revision that the user edited. Its `steps` are carried over.
        starts_ms: The start of the window in Unix milliseconds, or None for now.
        ends_ms: The end of the window, or None for no end.
        per_hour: The limit on questions per student per hour.
        reason: An explanation shown to students.

    Raises:
        InvalidInputError: The window ends before it starts, or has already ended.
        CommandRejectedError: The cluster rejected the command.
    """
    if starts_ms is not None and ends_ms is not None and ends_ms <= starts_ms:
        raise InvalidInputError(
            _("The end time must be after the start time."),
            hint=_("Choose a later end time."),
        )
    if ends_ms is not None and ends_ms <= await session.now_ms():
        raise InvalidInputError(_("The end time is in the past."), hint=_("Choose a later end time."))
    scope = (setting.course, setting.assignment or None, setting.revision)
    command = TutorConfigure(*scope, mode, starts_ms, ends_ms, per_hour, reason.strip(), setting.steps)
    subject = f"“{setting.title}”" if setting.title else _("the course")
    return await session.send(command, label=_("Tutor settings for {about}").format(about=subject))


def build_disabled_error(session: Session, setting: TutorPolicyRow) -> TutorDisabledError:
    """Return the error to raise for a question asked while the tutor is disabled."""
    until = "" if setting.ends is None else format_deadline(setting.ends, session.zone)
    return TutorDisabledError(setting.reason, setting.ends, until)


def describe_restriction(setting: TutorPolicyRow, zone: str) -> str:
    """Return a notice that tells students how the tutor is restricted, or "" if it is fully on."""
    if setting.mode is TutorMode.ON:
        return ""
    is_off = setting.mode is TutorMode.OFF
    if setting.ends is None:
        summary = _("The tutor is turned off.") if is_off else _("The tutor only quotes course materials.")
    else:
        summary = (
            _("The tutor is turned off until {time}.")
            if is_off
            else _("The tutor only quotes course materials until {time}.")
        ).format(time=format_deadline(setting.ends, zone))
    if not setting.reason:
        return summary
    return _("{what} Note from your instructor: {reason}").format(what=summary, reason=setting.reason)

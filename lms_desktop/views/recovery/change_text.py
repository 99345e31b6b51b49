"""The content of a lost or held change, as text."""

from collections.abc import Iterator

from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.recovery.held_changes import HeldChange, HeldValue
from lms_desktop.client.recovery.lost_changes import LostChange
from lms_desktop.client.recovery.unsent_work import UnsentItem
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.attendance.attendance import LessonChange
from lms_desktop.school.tutor.tutor import TutorMode
from lms_desktop.views.tutor.tutor_management import format_tutor_mode

_TEXT_FIELD_LABELS = {
    "title": N_("Title"),
    "name": N_("Name"),
    "username": N_("Username"),
    "code": N_("Code"),
    "description": N_("Description"),
    "text": N_("Text"),
    "safety_message": N_("Text"),
    "file_name": N_("File"),
    "link": N_("Link"),
    "feedback": N_("Feedback"),
    "reason": N_("Reason"),
    "extension_reason": N_("Reason"),
    "exemption_reason": N_("Reason"),
}
_TIME_FIELD_LABELS = {
    "due": N_("Due date"),
    "until": N_("Due date"),
    "at": N_("Scheduled for"),
    "starts": N_("From"),
    "ends": N_("Until"),
}


def describe_unsent(item: UnsentItem, zone: str) -> str:
    """Return what an item is, why it did not arrive, and its content."""
    content = "\n\n".join(format_change_content(change, zone) for change in item.changes)
    return "\n".join(filter(None, (item.what, item.why, item.text, content.strip())))


def format_change_content(change: LostChange, zone: str) -> str:
    """Return what the author entered, one labelled field per line."""
    return "\n".join(
        _("{field}: {value}").format(field=field, value=value) for field, value in _fields(change, zone)
    )


def _fields(change: LostChange, zone: str) -> Iterator[tuple[str, str]]:
    if isinstance(change, HeldChange) and not change.manual_reason:
        yield from ((each.field, _format_values(each)) for each in change.comparison.differences)
        return
    for student in change.students:
        yield _("Student"), student
    for name, value in change.fields():
        if name in _TEXT_FIELD_LABELS and value:
            yield _(_TEXT_FIELD_LABELS[name]), value
        elif name in _TIME_FIELD_LABELS and value:
            yield _(_TIME_FIELD_LABELS[name]), format_datetime(value, zone, now_ms())
        elif name == "points" and value is not None:
            yield _("Points"), format_points(value)
        elif name == "exempt" and value:
            yield _("Status"), _("Exempt")
        elif isinstance(value, TutorMode):
            yield _("Tutor"), format_tutor_mode(value)


def _format_values(difference: HeldValue) -> str:
    return _("{before} → {after}").format(
        before=difference.current or _("None"), after=difference.held or _("None")
    )


def summarize_change(change: LostChange | None) -> str:
    """Return the most important value that a held change would replace, or ""."""
    if not isinstance(change, HeldChange) or not change.comparison.differences:
        return ""
    differences = change.comparison.differences
    if isinstance(change.plaintext, LessonChange):
        return ngettext("{n} student", "{n} students", len(differences)).format(n=len(differences))
    return _format_values(differences[0])

"""What a student is told about the files that they have chosen."""

from collections.abc import Iterator

from lms_desktop.client.courses.file_requirements import (
    format_hints,
    format_requirements,
    is_blank,
    matches_requirements,
)
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.preflight import describe_renames
from lms_desktop.client.formatting import format_size
from lms_desktop.client.submissions import submit as api
from lms_desktop.client.submissions.form_labels import EMPTY_FILE
from lms_desktop.i18n import _, format_integer, ngettext

MAX_REJECTED_SHOWN = 3
_NEUTRAL = ("file", "muted")  # green ticks are for submitted work only


def validation_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield the (icon, tone, text) of each validation result."""
    yield from _size_messages(prepared)
    yield from _requirement_messages(prepared)
    yield from _change_messages(prepared)
    yield from _selection_messages(prepared)
    yield from _problem_messages(prepared)


def removal_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield a warning if the selection leaves out files of the last version."""
    if dropped := prepared.removed:
        names = summarize_names([file.name for file in dropped])
        yield "alert", "warning", _("Removed since your last version: {names}").format(names=names)


def omission_warnings(prepared: api.PreparedSubmission) -> list[str]:
    """Return the messages that say what a selection lacks, or sends under another name."""
    messages = (*_missing_messages(prepared), *removal_messages(prepared), *_unavailable_messages(prepared))
    return [*(text for _icon, _tone, text in messages), *filter(None, [prepared.name_clash])]


def _missing_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    if prepared.missing:
        missing_text = _("Missing: {files}.").format(files=format_requirements(prepared.missing))
        yield "alert", "warning", f"{missing_text} {format_hints(prepared.missing)}".strip()


def _unavailable_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    if prepared.previous_unavailable:
        yield "alert", "warning", _("Your previous files cannot be opened now. Add all your files again.")


def _size_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    if not prepared.files:
        yield "alert", "warning", _("There are no files to submit.")
        return
    count = len(prepared.files)
    size = format_size(prepared.size)
    first = prepared.files[0]
    if count > 1:
        template = ngettext("{n} file, {size}", "{n} files, {size}", count)
        yield *_NEUTRAL, template.format(n=format_integer(count), size=size)
    elif first.pages:
        pages = ngettext("{n} page", "{n} pages", first.pages).format(n=first.pages)
        yield *_NEUTRAL, f"{first.file.name}, {pages}, {size}"
        yield "info", "muted", _("Complete and not password-protected")
    else:
        yield *_NEUTRAL, f"{first.file.name}, {size}"


def _requirement_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    yield from _missing_messages(prepared)
    if prepared.required and not prepared.missing:
        yield *_NEUTRAL, _("All required files are included")
    others = [
        entry.file.name
        for entry in prepared.files
        if not matches_requirements(prepared.required, entry.file.name)
    ]
    if others:
        yield "info", "accent", _("Additional files: {files}").format(files=summarize_names(others))


def _change_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield how the files compare with the starter files and with the last version."""
    unmodified = prepared.unmodified_starter_files
    if unmodified:
        text = _("Unchanged starter files: {files}").format(files=summarize_names(unmodified))
        if len(unmodified) < len(prepared.files):
            yield "info", "accent", text
        else:
            yield "alert", "warning", text
    if prepared.is_unchanged and prepared.is_attachment:
        return  # The typed answer may have changed.
    if prepared.is_unchanged:
        yield "alert", "warning", _("No changes since your last submission")
    elif changed := prepared.changed:
        yield *_NEUTRAL, _("Updated since your last version: {names}").format(names=summarize_names(changed))
    elif prepared.previous_files:
        yield *_NEUTRAL, _("Different from your last version")


def _selection_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield messages about files that were renamed, added, carried over, removed or excluded."""
    if other_names := describe_renames(prepared.files):
        yield "info", "accent", other_names
    if added := {entry.file.name for entry in prepared.files}.intersection(prepared.added):
        yield "info", "accent", _("New in your folder: {names}").format(names=summarize_names(sorted(added)))
    if carried_over := [entry.file.name for entry in prepared.files if entry.is_carried_over]:
        yield (
            "info",
            "accent",
            _("Kept from your last version: {names}").format(names=summarize_names(carried_over)),
        )
    yield from removal_messages(prepared)
    yield from _unavailable_messages(prepared)
    if prepared.excluded:
        names = summarize_names([entry.name for entry in prepared.excluded])
        yield "info", "accent", _("Excluded as generated or ignored: {names}").format(names=names)


def _problem_messages(prepared: api.PreparedSubmission) -> Iterator[tuple[str, str, str]]:
    """Yield one message per kind of warning, then the rejected files."""
    missing = prepared.missing
    warnings: dict[str, list[str]] = {}
    for entry in prepared.files:
        blank = missing and is_blank(entry.file) and matches_requirements(missing, entry.file.name)
        if entry.warning or blank:
            warnings.setdefault(entry.warning or _(EMPTY_FILE), []).append(entry.file.name)
    for warning, names in warnings.items():
        yield (
            "alert",
            "warning",
            warning if len(prepared.files) == 1 else f"{summarize_names(names)}: {warning}",
        )
    for error in prepared.rejected[:MAX_REJECTED_SHOWN]:
        yield "alert", "danger", _("Not included: {problem}").format(problem=error)
    more = len(prepared.rejected) - MAX_REJECTED_SHOWN
    if more > 0:
        yield (
            "alert",
            "danger",
            ngettext("{n} more file not included", "{n} more files not included", more).format(n=more),
        )

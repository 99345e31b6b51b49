"""What a student is told about where their workspace is saved."""

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _


def describe_saving(workspace: Workspace, shown: str) -> str:
    """Return the code editor's short status, while it shows the file named `shown`.

    Only "Saved" means that the work survives this computer.
    """
    if workspace.buffers.errors:
        return _("Not saved")
    if workspace.buffers.is_dirty:
        return _("Saving ...")
    buffer = workspace.buffers.by_name.get(shown)
    if buffer is not None and buffer.is_missing:
        return _("This file was deleted or renamed")
    # Generated files, such as those that .gitignore lists, are never synced.
    is_left_out = buffer is not None and bool(buffer.text) and shown not in workspace.listing.files
    if is_left_out or workspace.is_syncing or workspace.unsynced or workspace.error:
        return _("Saved on this computer")
    return _("Saved")


def describe_staff_view(*, has_files: bool, has_tests: bool) -> str:
    """Return what course staff can see of a student who is working on an assignment."""
    if has_tests:
        return _(
            "Course staff can see that you are here and how many tests you pass, and can collect these "
            "files. They cannot see your screen."
        )
    if has_files:
        return _(
            "Course staff can see that you are here, and can collect these files. "
            "They cannot see your screen."
        )
    return _("Course staff can see that you are here. They cannot see your screen.")


def describe_problems(workspace: Workspace, *, lists_waiting: bool = False) -> str:
    """Return the warnings about a workspace, one per line, or "".

    Args:
        lists_waiting: Also name the files that are merely waiting to be synced.
    """
    lines = [
        f"{name}: {error.message} {error.hint}".strip() for name, error in workspace.buffers.errors.items()
    ]
    lines += dict.fromkeys([workspace.warning, workspace.error])
    if unsynced := workspace.unsynced if lists_waiting else _list_blocked(workspace):
        lines.append(_("Not synced: {names}.").format(names=summarize_names(list(unsynced))))
    if workspace.archive_notice:
        lines.append(workspace.archive_notice)
    elif not workspace.is_complete:
        lines.append(_("Some files are on a computer that is off. Turn it on, then open the folder again."))
    if conflicts := workspace.conflicts:
        text = _("A file was changed in two places. Copy what you need from {names}, then delete it.")
        lines.append(text.format(names=summarize_names(conflicts)))
    for name, buffer in workspace.buffers.by_name.items():
        if buffer.lost_encoding:
            text = _("{name} is now saved as UTF-8, because {encoding} lacks a character that you typed.")
            lines.append(text.format(name=name, encoding=buffer.lost_encoding))
    return "\n".join(filter(None, lines))


def _list_blocked(workspace: Workspace) -> list[str]:
    """Return the files that cannot be synced.

    An upload fails if the student types on meanwhile. That file was readable, and merely waits for the next.
    """
    listing = workspace.listing
    typed = listing.files.keys() & workspace.buffers.by_name.keys()
    return [name for name in listing.problems if name not in typed]

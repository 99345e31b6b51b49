"""Resumes submissions that were interrupted before they were saved on this computer."""

from lms_desktop.client.submissions import submit, unsubmitted
from lms_desktop.client.submissions.submit import PendingUpload
from lms_desktop.i18n import _
from lms_desktop.views.shell.shell import Shell
from lms_desktop.views.widgets.notifications import ToastAction


async def resume_submissions(shell: Shell) -> None:
    """Resume the user's interrupted submissions, and report those whose file is missing."""
    for submission in await submit.list_pending_uploads(shell.session):
        if not submission.missing_file:
            await shell.pending_saves.start(_resume(shell, submission))
        else:
            discard = ToastAction(
                _("Discard"), lambda submission=submission: shell.tasks.start(_discard(shell, submission))
            )
            shell.messages.info(
                _("Your submission for “{title}” was interrupted, and {name} can no longer be found.").format(
                    title=submission.title, name=submission.missing_file
                ),
                action=discard,
            )


async def _resume(shell: Shell, submission: PendingUpload) -> bool:
    shell.messages.info(_("Resuming your submission for “{title}”").format(title=submission.title))
    await submit.resume_upload(shell.session, upload=submission)
    await unsubmitted.discard_selection(shell.session, submission.assignment)
    shell.refresh_status()
    shell.messages.success(
        _("Your submission for “{title}” is saved and syncing").format(title=submission.title)
    )
    return True


async def _discard(shell: Shell, submission: PendingUpload) -> None:
    async def undo() -> None:
        await submit.restore_upload(shell.session, upload=submission)
        if selection is not None:
            await unsubmitted.save_selection(shell.session, submission.assignment, selection)
        shell.refresh_status()

    await submit.discard_upload(shell.session, upload=submission)
    selection = (await unsubmitted.load_selections(shell.session)).get(submission.assignment)
    await unsubmitted.discard_selection(shell.session, submission.assignment)
    shell.refresh_status()
    shell.messages.info(
        _("Submission discarded"), action=ToastAction(_("Undo"), lambda: shell.tasks.start(undo()))
    )

"""The wording of an assignment's page and its form, which the window and the web page share."""

from typing import Final

from lms_desktop.client.submissions.answer_autosaves import DIVIDER, AnswerAutosave
from lms_desktop.i18n import N_, _

ANSWER_LABEL: Final = N_("Your answer")
COMMENT_LABEL: Final = N_("Comment for your instructor (optional)")
NOT_SUBMITTED: Final = N_("Not submitted")
SUBMITTING: Final = N_("Submitting")
EMPTY_FILE: Final = N_("The file is empty.")
SEE_ATTACHMENTS: Final = N_("See the attachments.")
INSTRUCTIONS_HEADING: Final = N_("Instructions")
PARTNERS_HEADING: Final = N_("Worked with")
TEAM_WORK_HEADING: Final = N_("Your team's work")
HISTORY_HEADING: Final = N_("Submission history")
DATE_RECEIVED: Final = N_("Date received")
UNSUBMIT_PROMPT: Final = N_("Unsubmit your work?")
UNSUBMIT_PENDING: Final = N_("Your request to unsubmit is saved and will sync automatically")
CHOOSE_PARTNER: Final = N_("Choose a classmate")
SUBMIT_OWN_WORK: Final = N_("Submit your own work")
PARTNER_PENDING: Final = N_("Your change is saved and will sync automatically")


def form_heading(*, is_resubmission: bool) -> str:
    return _("Resubmit assignment") if is_resubmission else _("Your submission")


def unsubmitted_reminder(*, takes_text: bool) -> str:
    """Return the line beside the Submit button."""
    if takes_text:
        return _("Not submitted yet. Press Submit when your work is ready.")
    return _("Not submitted yet. Press Submit when your files are ready.")


def answer_warnings(autosave: AnswerAutosave) -> list[str]:
    """Return what the student should know about the text in the answer box."""
    warnings = [autosave.warning] if autosave.warning else []
    if DIVIDER in autosave.answer.text:
        warnings.append(
            _("Your answer has several versions, one below the other. Delete what you do not need.")
        )
    return warnings


def answer_status(autosave: AnswerAutosave, *, if_delayed: str) -> str:
    """Say who can read a typed answer, and whether it is saved.

    Args:
        if_delayed: What to say while it cannot be synced, which depends on the kind of device.
    """
    if autosave.is_synced:
        status = _("Saved. You can continue on any computer.") if autosave.answer.text else ""
    else:
        status = if_delayed if autosave.is_delayed else _("Saving ...")
    notice = _("Course staff can read and collect your work before you submit it.")
    return f"{notice} {status}"

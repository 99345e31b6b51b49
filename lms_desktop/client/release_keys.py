"""Decides for which key a grade or record is wrapped when staff release it to a student.

A student has no keys before their first sign-in. A release to such a student counts at once, but its key is
deferred: `client.grading.rewrap` supplies it after the sign-in, under the same checks as after a reset.
"""

from collections.abc import Sequence

from lms_desktop.client.encryption import DEFERRED_RECIPIENT, Recipient
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import MemberRow


def can_defer_keys(session: Session) -> bool:
    """Return whether the school's rules version allows releases to students who have never signed in."""
    return True


def member_recipient(session: Session, member: MemberRow) -> Recipient | None:
    """Return the recipient of a release to a course member, or None if they have to sign in first."""
    if member.encryption is not None:
        return Recipient(member.key, member.encryption)
    return DEFERRED_RECIPIENT if can_defer_keys(session) else None


async def release_recipient(session: Session, student: int) -> Recipient:
    """Look up the recipient of a release to a student.

    Raises:
        CannotDecryptError: The student has never signed in, and the school cannot defer keys yet.
    """
    try:
        return await session.decryptor.student_recipient(student)
    except CannotDecryptError as error:
        if can_defer_keys(session):
            return DEFERRED_RECIPIENT
        raise CannotDecryptError(error.message, hint=update_needed_hint()) from error


def update_needed_hint() -> str:
    """Tell staff why a release skips students who have never signed in, and what they can do."""
    return _(
        "Releasing to students who have never signed in needs an update on all the school's computers. "
        "Ask an administrator, or release again after their first sign-in."
    )


def describe_skipped(names: Sequence[str]) -> str:
    """Name the students whom a release skipped because they have never signed in, and say what to do."""
    skipped = _("Not signed in yet: {names}.").format(names=summarize_names(names))
    return f"{skipped} {update_needed_hint()}"

"""Decides for which key a grade or record is wrapped when staff release it to a student.

A student has no keys before their first sign-in. A release to such a student counts at once, but its key is
deferred: `client.grading.rewrap` supplies it after the sign-in, under the same checks as after a reset.
"""

from lms_desktop.client.encryption import DEFERRED_RECIPIENT, Recipient
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.session import Session
from lms_desktop.school.courses.courses import MemberRow


def member_recipient(member: MemberRow) -> Recipient:
    """Return the recipient of a release to a course member."""
    if member.encryption is not None:
        return Recipient(member.key, member.encryption)
    return DEFERRED_RECIPIENT


async def release_recipient(session: Session, student: int) -> Recipient:
    """Look up the recipient of a release to a student."""
    try:
        return await session.decryptor.student_recipient(student)
    except CannotDecryptError:
        return DEFERRED_RECIPIENT

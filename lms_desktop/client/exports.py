"""Record saved copies of students' data, so that sign-out can delete them from a shared desktop account."""

from pathlib import Path

from lms_desktop.client.concurrency import finish_in_thread
from lms_desktop.client.files.secret_files import remember_secret_file
from lms_desktop.client.session import Role, Session
from lms_desktop.client.student_downloads import remember_downloads


async def remember_export(
    session: Session, *paths: Path, folder: Path | None = None, holds_grades: bool = True
) -> None:
    """Record what the user has just saved. See `remember_secret_file` for `paths` and `folder`.

    Args:
        holds_grades: False for a student's work, receipts and course materials, which are left alone.
    """
    if not paths:
        return
    if session.person.role is not Role.STUDENT:
        await finish_in_thread(remember_secret_file, session.user_data, *paths, folder=folder)
    elif holds_grades:
        await finish_in_thread(remember_downloads, session, *paths, folder=folder)


async def remember_printout(session: Session, file: Path | None, *, holds_grades: bool = True) -> None:
    """Record a document that was printed to a file. None stands for a printer."""
    if file is not None:
        await remember_export(session, file, holds_grades=holds_grades)

"""Record saved copies of students' data, so that staff are offered to delete them at sign-out."""

from pathlib import Path

from lms_desktop.client.concurrency import finish_in_thread
from lms_desktop.client.files.secret_files import remember_secret_file
from lms_desktop.client.session import Role, Session


async def remember_export(session: Session, *paths: Path, folder: Path | None = None) -> None:
    """Record what a member of staff has just saved. See `remember_secret_file` for the arguments.

    A student's files are not recorded, because they may be the only copy of her work.
    """
    if paths and session.person.role is not Role.STUDENT:
        await finish_in_thread(remember_secret_file, session.user_data, *paths, folder=folder)


async def remember_printout(session: Session, file: Path | None) -> None:
    """Record a document that was printed to a file. None stands for a printer."""
    if file is not None:
        await remember_export(session, file)

"""Loads and saves scripts. The web page runs this module too.

A script is one student's confirmed pages of a test on paper, or the fact that they were absent.
"""

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.records import (
    LoadedRecord,
    delete_records,
    load_record,
    load_records,
    read_blob,
    save_record,
)
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.paper.scripts import Script, ScriptPage
from lms_desktop.trust.item_encryption import encrypted_size


async def load_script(
    session: Session, *, course: int, assignment: int, student: int
) -> LoadedRecord[Script] | None:
    """Return a student's script, or None. Raises like `load_records`.

    Staff get the newest version, and the student gets the newest one that was released.
    """
    return await load_record(session, Script, course=course, assignment=assignment, student=student)


async def load_scripts(session: Session, *, course: int, assignment: int) -> dict[int, LoadedRecord[Script]]:
    """Return the scripts that the user may see, by student. See `load_records`."""
    scripts = await load_records(session, Script, course=course, assignment=assignment)
    return {script.row.student: script for script in scripts}


async def read_page_image(session: Session, page: ScriptPage) -> bytes:
    """Return a scanned page as a JPEG, without the rotation that staff chose. Raises like `read_blob`."""
    return await read_blob(session, page.image)


async def save_script(
    session: Session,
    script: Script,
    *,
    course: int,
    assignment: int,
    student: int,
    replaces: int | None = None,
) -> WriteResult:
    """Save a version of a script, which its student cannot read until it is released. See `save_record`."""
    return await save_record(
        session,
        script,
        course=course,
        assignment=assignment,
        student=student,
        replaces=replaces,
        linked_blobs={page.image.manifest: encrypted_size(page.image.size) for page in script.pages},
        parts=tuple(page.id for page in script.pages),
    )


async def set_absent(
    session: Session, *, course: int, assignment: int, student: int, is_absent: bool
) -> None:
    """Record that a student did not take the test, or undo that.

    Raises:
        InvalidInputError: They have a script with pages.
        CommandRejectedError: The user does not teach them.
    """
    current = await load_script(session, course=course, assignment=assignment, student=student)
    if is_absent == (current is not None and current.content.is_absent):
        return
    if current is None:
        absence = Script(is_absent=True)
        await save_script(session, absence, course=course, assignment=assignment, student=student)
    elif is_absent:
        raise InvalidInputError(
            _("This student has scanned pages."), hint=_("Move or discard the pages first.")
        )
    else:
        await delete_records(session, [current.row])

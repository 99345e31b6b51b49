"""The scripts that have been returned to the signed-in student. The web page runs this module too."""

from lms_desktop.client.paper.scripts import load_script
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.paper.returned import UnreadScriptRow, list_unread_scripts
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.records import RecordSeen


async def load_own_script(session: Session, *, course: int, assignment: int) -> Script | None:
    """Return the signed-in student's scanned test as last released, or None. Raises like `load_records`."""
    script = await load_script(session, course=course, assignment=assignment, student=session.person.number)
    return None if script is None else script.content


async def list_new_scripts(session: Session) -> list[UnreadScriptRow]:
    """Return the scripts that the student has not opened on any computer."""
    return await session.query(list_unread_scripts, session.person.number)


async def mark_script_seen(session: Session, *, assignment: int) -> None:
    """Clear the notification of an assignment's script. Without a quorum, it stays."""
    for row in await list_new_scripts(session):
        if row.assignment == assignment and (await session.status()).quorum:
            await session.send(RecordSeen(row.item), label=_("Script marked as read"), wait_s=0)


def describe_return(row: UnreadScriptRow) -> str:
    """Return the title of a script's notification."""
    if row.is_corrected:
        return _("Your script was updated: “{title}”").format(title=row.title)
    return _("Your script was returned: “{title}”").format(title=row.title)


def describe_script(script: Script) -> str:
    """Say how many pages a script has, or that its student was absent."""
    if script.is_absent:
        return _("You were marked absent from this test. If that is wrong, tell your instructor.")
    count = len(script.pages)
    return ngettext("{n} scanned page", "{n} scanned pages", count).format(n=count)


def describe_missing_pages(script: Script) -> str:
    """Name the printed pages that were not scanned, or return an empty string."""
    if not script.missing:
        return ""
    text = ngettext(
        "Page {pages} of your copy was not scanned. If you wrote on it, tell your instructor.",
        "Pages {pages} of your copy were not scanned. If you wrote on them, tell your instructor.",
        len(script.missing),
    )
    return text.format(pages=", ".join(map(str, script.missing)))

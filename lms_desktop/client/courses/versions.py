"""Versions of what staff change together: shown, opened, and changed so that no change is dropped unsaid."""

import hashlib
from collections.abc import AsyncIterator, Callable, Sequence
from typing import TypeVar

from msgspec.structs import replace

from lms_desktop.client.errors import ContentErased, Overtaken
from lms_desktop.client.files.file_names import portable
from lms_desktop.client.files.files import StoredFiles, WorkFile
from lms_desktop.client.session import Sent, Session
from lms_desktop.school.announcements import Announcement
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from lms_desktop.school.schema import EMPTIED_HASH, Command
from lms_desktop.school.sections import Section
from lms_desktop.school.versions import OvertakenRow, RevisionRow
from lms_desktop.translation import _

C = TypeVar("C", Announcement, Assignment, Course, Material, Section)


async def versions(session: Session, content: type[C], thing: int) -> list[RevisionRow[C]]:
    """The versions of a thing with such a content, the newest first."""
    return await session.query(RevisionRow[content], "revisions", thing)  # type: ignore[valid-type]


async def send_edit(
    session: Session, edit: Callable[[int, C], Command], thing: int, seen: int, content: C
) -> Sent:
    """Change a thing from the version that the person saw; `edit` is the command that puts a content in a
    version's place.

    Nobody conflicts with themselves: where this session made a newer version from the same, decided or
    waiting, only what the person now changed is changed in that. Raises Overtaken where a colleague's counts
    instead; sent once more, the edit changes the colleague's.
    """
    undecided = await session.undecided()
    known = {row.revision: row.content for row in await versions(session, type(content), thing)}
    replaces, newer = session.edits.get(seen, (seen, content))
    if replaces not in undecided and replaces not in known:
        replaces, newer = seen, content
    before = known.get(seen)
    changed = {name: getattr(content, name) for name in content.__struct_fields__}
    if before is not None:
        changed = {name: value for name, value in changed.items() if value != getattr(before, name)}
    content = replace(newer, **changed)
    sent = await session.send(
        edit(replaces, content), label=_("Changes to “{title}”").format(title=content.title)
    )
    session.edits[seen] = sent.made, content
    instead = (await overtaken(session, (sent,))).get(sent.made)
    if instead is not None:
        for row in await versions(session, type(content), thing):
            if row.revision == instead.counts:
                session.edits[seen] = row.revision, row.content
        raise Overtaken(instead.by)
    return sent


async def overtaken(session: Session, sent: Sequence[Sent]) -> dict[int, OvertakenRow]:
    """Which of these the class has accepted without their counting, by what they made."""
    made = {one.made for one in sent if not one.waiting}
    rows = await session.query(OvertakenRow, "overtaken", session.person.number, 0) if made else []
    return {row.made: row for row in rows if row.made in made}


class WrittenPage(StoredFiles):
    """A page that was written in the app, as the file that it is like."""

    def __init__(self, session: Session, material: Material) -> None:
        self._data = material.text.encode()
        name = f"{portable(material.title, fallback='page')}.md"
        file = WorkFile(name, len(self._data), hashlib.sha256(self._data).digest())
        super().__init__(session.link, EMPTIED_HASH, None, (file,))

    async def pieces(self, file: WorkFile) -> AsyncIterator[bytes]:
        """The whole page."""
        yield self._data


def stored(session: Session, content: Assignment | Material) -> StoredFiles:
    """What there is to read of a material, an assignment or one of its versions: none for a link. Raises
    ContentErased."""
    if isinstance(content, Material):
        if content.text:
            return WrittenPage(session, content)
        if not content.files and not content.link:
            raise ContentErased
    files = content.files
    if files is None:
        return StoredFiles(session.link, EMPTIED_HASH, None, ())
    return StoredFiles(session.link, files.manifest, None, files.files, files.empty_folders)

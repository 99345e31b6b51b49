"""Reads a student's archive as someone without the app would."""

import json
import zipfile
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from lxml import html

from lms_desktop.client.personal_data.export import export_student_data
from lms_desktop.client.session import Session


@dataclass
class OpenedArchive:
    """The page's text, every member by path, and what the archive says is missing."""

    text: str
    files: dict[str, bytes]
    omissions: list[str]

    def __contains__(self, text: str) -> bool:
        return text in self.text or any(text.encode() in data for data in self.files.values())


def open_archive(path: Path) -> OpenedArchive:
    """Read an archive, and check that its page links to exactly the files that it has."""
    with zipfile.ZipFile(path) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
        assert len(files) == len(archive.namelist())
    page = html.fromstring(files["index.html"].decode())
    links = {
        unquote(link)
        for _node, _name, link, _at in page.iterlinks()
        if not link.startswith(("#", "https://"))
    }
    assert links == files.keys() - {"index.html", "data.json"}
    assert page.find(".//script") is None
    return OpenedArchive(page.text_content(), files, json.loads(files["data.json"])["omissions"])


async def export_archive(user: Session, student: int, folder: Path) -> OpenedArchive:
    """Export and read an archive."""
    path = folder / f"{user.person.username}-{student}.zip"
    omissions = await export_student_data(user, student=student, destination=path, course_content=True)
    archive = open_archive(path)
    assert omissions == archive.omissions
    assert all(omission in archive.text for omission in omissions)
    return archive

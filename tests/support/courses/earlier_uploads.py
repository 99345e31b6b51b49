"""Stores files as release 0.6.0 did, which left some kinds of hidden content in the students' copy."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from unittest.mock import AsyncMock, patch

from lms_desktop.client.courses import drafts
from lms_desktop.client.session import Session
from lms_desktop.school.courses.materials import Material
from tests.documents import office_files


async def upload_half_cleaned(
    save: Callable[..., Awaitable[object]], teacher: Session, course_id: int, title: str, folder: Path
) -> tuple[bytes, bytes]:
    """Save a deck with `publish` or `save_draft`. Return it, and the item's copy, which lacks only notes."""
    uploaded = office_files.pptx()
    parts = office_files.unzipped(uploaded)
    del parts["ppt/notesSlides/notesSlide1.xml"], parts["ppt/slides/_rels/slide1.xml.rels"]
    half_cleaned = office_files.zipped(parts)
    files = []
    for name, data in {"uploaded": uploaded, "half cleaned": half_cleaned}.items():
        (folder / name).mkdir()
        (folder / name / "deck.pptx").write_bytes(data)
        files += await drafts.validate_files([folder / name / "deck.pptx"])
    with patch.object(drafts, "write_clean_copy", AsyncMock(return_value=files[1])):
        await save(teacher, course=course_id, content=Material(title), files=files[:1])
    return uploaded, half_cleaned


async def read_drafts(teacher: Session, course_id: int) -> list[bytes]:
    """Return the first file of each draft."""
    stored = [
        drafts.get_draft_files(teacher, each) for each in await drafts.list_drafts(teacher, course=course_id)
    ]
    return [await files.read(files.files[0]) for files in stored]

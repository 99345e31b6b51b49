"""Gives students scripts through the client API."""

import secrets
from collections.abc import Sequence
from io import BytesIO
from random import Random

from PIL import Image, ImageDraw, ImageFont

from lms_desktop.assessment.paper.layout import PrintedPage
from lms_desktop.assessment.paper.readings import PageProblem, PageReading
from lms_desktop.client.paper.scripts import load_script, save_script
from lms_desktop.client.records import upload_blob
from lms_desktop.client.session import Session
from lms_desktop.school.paper.scripts import Script, ScriptPage

NO_CODE = PageReading(None, PageProblem.NO_CODE)


def page_jpeg(seed: int = 0) -> bytes:
    """Return a small portrait page of grey blocks that differs for each seed."""
    blocks = Image.frombytes("L", (6, 8), Random(seed).randbytes(48))
    blocks.resize((420, 594), Image.Resampling.NEAREST).save(file := BytesIO(), "JPEG")
    return file.getvalue()


def written_page_jpeg(text: str) -> bytes:
    """Return an A4 page with a student's answers, for screenshots."""
    page = Image.new("L", (1240, 1754), 250)
    ImageDraw.Draw(page).text((120, 160), text, 60, ImageFont.load_default(40), spacing=24)
    page.save(file := BytesIO(), "JPEG")
    return file.getvalue()


async def upload_page(
    staff: Session, jpeg: bytes, reading: PageReading = NO_CODE, printed: PrintedPage | None = None
) -> ScriptPage:
    """Store an image, and return a page for `give_script`."""
    return ScriptPage(secrets.randbits(62) + 1, await upload_blob(staff, jpeg), reading, printed=printed)


async def give_script(
    staff: Session,
    *,
    course: int,
    assignment: int,
    student: int,
    pages: Sequence[bytes | ScriptPage] = (),
    seed: bytes = b"",
    questions: bytes = b"",
) -> Script:
    """Save a new version of a script, without the pile. `pages` are JPEGs or pages; the default is two."""
    pages = pages or [page_jpeg(2 * student), page_jpeg(2 * student + 1)]
    stored = [page if isinstance(page, ScriptPage) else await upload_page(staff, page) for page in pages]
    script = Script(pages=tuple(stored), seed=seed, questions=questions)
    current = await load_script(staff, course=course, assignment=assignment, student=student)
    replaces = None if current is None else current.row.item
    await save_script(staff, script, course=course, assignment=assignment, student=student, replaces=replaces)
    return script

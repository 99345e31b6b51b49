"""What a student does in the app at school, between her visits to the web page."""

from pathlib import Path

from lms_desktop.client.session import Session
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.text.prose import ANSWER_FILE_NAME
from tests.e2e.lab import submit_file
from tests.support.polling import eventually


async def at_school(student: Session, work: int, text: str | None = None) -> str:
    """Open the answer in the app, replace it if `text` is given, and return it."""
    autosave = AnswerAutosave(student, work)
    await autosave.load()
    if text is not None:
        autosave.edit(text)
        await autosave.sync(wait_s=10)
    autosave.stop()
    return autosave.answer.text


async def wait_until_at_school(student: Session, work: int, text: str) -> None:
    async def is_there() -> bool:
        return await at_school(student, work) == text

    await eventually(is_there, f"the school has {text!r}")


async def read_version(student: Session, work: int, number: int) -> tuple[dict[str, bytes], str]:
    """Wait until the newest version has this number, and return its files and comment."""

    async def find():
        rows = await student.query(list_submission_versions, work, student.person.number, ())
        return len(rows) == number and max(rows, key=lambda row: row.number)

    version = await open_own_submission(student, version=await eventually(find, f"version {number}"))
    return {file.name: await version.read(file) for file in version.files}, version.note


async def submit_at_school(student: Session, work: int, text: str, folder: Path) -> None:
    """Submit a typed answer, and delete its autosave as the app does."""
    await at_school(student, work, text)
    path = folder / ANSWER_FILE_NAME
    path.write_text(text, "utf-8")
    await submit_file(student, work, path)
    await at_school(student, work, "")

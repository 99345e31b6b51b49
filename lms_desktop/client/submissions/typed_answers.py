"""Typed answers, which are submitted as a UTF-8 text file and so get receipts and versions like any file."""

import asyncio
from dataclasses import replace
from pathlib import Path

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.errors import FileWriteError, InvalidInputError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.files.preflight import inspect_file
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.submit import (
    PreparedSubmission,
    attach_to_answer,
    attachment_names,
    open_own_submission,
    prepare_submission,
)
from lms_desktop.i18n import _, format_integer
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.text.encoding import decode_bytes
from lms_desktop.text.prose import ANSWER_FILE_NAME, MAX_ANSWER_CHARS

SAMPLE_PDF_NAME = "work.pdf"  # Used to test whether the assignment accepts a generated PDF.


def needs_pdf(content: Assignment) -> bool:
    """Return whether a typed answer meets the assignment's required files only as a PDF."""
    required = content.required_files
    return not matches_requirements(required, ANSWER_FILE_NAME) and matches_requirements(
        required, SAMPLE_PDF_NAME
    )


def accepts_typed_answer(content: Assignment) -> bool:
    """Return whether a typed answer can be one of the assignment's required files, if it has any."""
    return matches_requirements(content.required_files, ANSWER_FILE_NAME) or needs_pdf(content)


def check_answer(text: str, *, accepts_files: bool = False) -> None:
    """Raise `InvalidInputError` if an answer is blank or too long. `accepts_files` changes the advice."""
    if not text.strip():
        raise InvalidInputError(
            _("Type your answer or add a file first.") if accepts_files else _("Type your answer first.")
        )
    if len(text) > MAX_ANSWER_CHARS:
        raise InvalidInputError(
            _("Shorten your answer to {limit} characters.").format(limit=format_integer(MAX_ANSWER_CHARS))
        )


async def prepare_typed_answer(
    session: Session, *, assignment: int, text: str, folder: Path
) -> PreparedSubmission:
    """Write an answer into the temporary `folder`, ready for `submit_files`.

    Raises:
        InvalidInputError: It is blank, too long, or the same as the current submission.
        FileWriteError: The folder cannot be written.
    """
    check_answer(text)
    path = await _write_answer(text, folder)
    return _require_changed(await prepare_submission(session, assignment=assignment, paths=[path]))


async def prepare_answer_with_files(
    session: Session, *, text: str, attached: PreparedSubmission, folder: Path
) -> PreparedSubmission:
    """Like `prepare_typed_answer`, with attached files. Either the text or the files may be missing.

    An attached answer.txt keeps its name, which a program may rely on, unless a typed answer needs that.
    """
    names = [entry.file.name for entry in attached.files]
    renamed = next(
        (pair for pair in zip(names, attachment_names(names), strict=True) if len(set(pair)) > 1), None
    )
    answer = None
    notice = ""
    if renamed and text.strip() and await _repeats_last_version(session, text, attached, renamed[1]):
        if attached.previous_answer not in [entry.file for entry in attached.files]:
            notice = _("Your file {name} replaces the answer of your last version.").format(name=renamed[0])
    elif text.strip() or not attached.size:
        check_answer(text, accepts_files=True)
        answer = await inspect_file(await _write_answer(text, folder))
        notice = describe_renaming(names)
    return _require_changed(replace(await attach_to_answer(session, attached, answer), name_clash=notice))


def describe_renaming(names: list[str]) -> str:
    """Say which of these attached files gets another name beside a typed answer, or return ""."""
    for name, other in zip(names, attachment_names(names), strict=True):
        if name != other:
            template = _("Your file {name} is sent as {other}, because your typed answer takes that name.")
            return template.format(name=name, other=other)
    return ""


async def _repeats_last_version(
    session: Session, text: str, attached: PreparedSubmission, numbered: str
) -> bool:
    """Return whether the answer box only shows the last version's answer.txt, which may have been a file.

    Nothing says so if it was collected, or submitted while the assignment took only files. It was typed for
    certain if that version also has a file with the `numbered` name.
    """
    if attached.previous is None or any(file.name == numbered for file in attached.previous_files):
        return False
    return text.split() == (await load_typed_answer(session, attached.previous)).split()


async def _write_answer(text: str, folder: Path) -> Path:
    path = folder / ANSWER_FILE_NAME
    try:
        await asyncio.to_thread(path.write_bytes, text.encode(errors="replace"))
    except OSError as error:
        raise FileWriteError(
            _("Your answer could not be saved."), hint=_("Free some disk space and try again.")
        ) from error
    return path


def _require_changed(prepared: PreparedSubmission) -> PreparedSubmission:
    if prepared.is_unchanged:
        raise InvalidInputError(_("No changes since your last submission"))
    return prepared


async def load_typed_answer(session: Session, version: SubmissionRow) -> str:
    """Return the text of one of the student's submissions, or "" if it was not typed."""
    submission = await open_own_submission(session, version=version)
    return "" if submission.is_answer_attached else await read_typed_answer(submission)


async def read_typed_answer(submission: StoredFiles) -> str:
    """Return the typed answer among a submission's files, or ""."""
    for file in submission.files:
        if file.name == ANSWER_FILE_NAME:
            data = await submission.read(file)
            try:
                return data.decode()
            except UnicodeDecodeError:  # It was written in another program, and uploaded under this name.
                return await asyncio.to_thread(decode_bytes, data)
    return ""

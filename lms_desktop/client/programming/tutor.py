"""Turns a failed test or a traceback into a question for the tutor."""

from lms_desktop.assessment.code_tests import CaseKind
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.tutor import question_autosave_names
from lms_desktop.i18n import _
from lms_desktop.sandbox.autograder import CaseResult, CaseStatus
from lms_desktop.text.encoding import decode_text
from lms_desktop.text.tracebacks import find_traceback
from lms_desktop.trust.tutor_messages import MAX_ATTACHED_TEXT_LENGTH


async def prepare_question(
    session: Session, result: CaseResult, source: bytes, *, course: int, assignment: int
) -> None:
    """Attach a failure and the program to the student's unsent question. Nothing is sent.

    They replace an earlier failure, and follow anything else that the student has attached.
    """
    parts = []
    if result.case.kind is CaseKind.OUTPUT:
        texts = {
            _("Input"): result.case.text,
            _("Expected output"): result.case.expected,
            _("Actual output"): result.output,
        }
        parts = [f"{title}:\n{text.rstrip()[:400]}" for title, text in texts.items()]
    message = result.message[-1_200:]
    # The tutor recognises a failure by the name of its exception.
    if result.status is CaseStatus.TIMEOUT:
        message = f"TimeoutError: {result.title[:200]}"
    elif result.status is CaseStatus.FAILED and find_traceback(message) is None:
        message = f"{message}\nAssertionError: {result.title[:200]}".strip()
    text = _("Why does my program fail the test “{name}”?").format(name=result.title[:200])
    await _attach(session, text, [*parts, message], source, question_autosave_names(course, assignment))


async def prepare_error_question(
    session: Session, traceback: str, source: bytes, *, course: int, assignment: int
) -> None:
    """Like `prepare_question`, for a run that ended with an error."""
    text = _("Why does my program stop with this error?")
    await _attach(session, text, [traceback[-1_200:]], source, question_autosave_names(course, assignment))


async def _attach(
    session: Session, text: str, parts: list[str], source: bytes, names: tuple[str, str]
) -> None:
    failure = "\n\n".join(["", *parts])
    question, attachment = names
    saved = await session.local_autosaves.load(attachment, SavedText)
    own_work = saved.text if saved and find_traceback(saved.text) is None else ""
    work = f"{own_work}\n\n{decode_text(source) or ''}"
    attached = work[: max(len(own_work), MAX_ATTACHED_TEXT_LENGTH - len(failure))] + failure
    await session.local_autosaves.save(attachment, SavedText(attached[:MAX_ATTACHED_TEXT_LENGTH].strip()))
    if await session.local_autosaves.load(question, SavedText) is None:
        await session.local_autosaves.save(question, SavedText(text))

"""Turns a failed test or a traceback into a question for the tutor."""

from typing import NamedTuple

from lms_desktop.assessment.code_tests import CaseKind
from lms_desktop.i18n import _
from lms_desktop.sandbox.autograder import CaseResult, CaseStatus
from lms_desktop.text.encoding import decode_text
from lms_desktop.text.tracebacks import find_traceback
from lms_desktop.trust.tutor_messages import MAX_ATTACHED_TEXT_LENGTH


class ProgramQuestion(NamedTuple):
    """A question, with the program and its failure as the attachment."""

    text: str
    attached_text: str


def question_about_test(result: CaseResult, source: bytes) -> ProgramQuestion:
    """Return the question of a student whose program has failed a test."""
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
    return ProgramQuestion(text, _attach(source, [*parts, message]))


def question_about_error(traceback: str, source: bytes) -> ProgramQuestion:
    """Return the question of a student whose program has stopped with an error."""
    text = _("Why does my program stop with this error?")
    return ProgramQuestion(text, _attach(source, [traceback[-1_200:]]))


def _attach(source: bytes, parts: list[str]) -> str:
    """Shorten the program rather than the failure."""
    failure = "\n\n".join(["", *parts])
    program = (decode_text(source) or "")[: max(0, MAX_ATTACHED_TEXT_LENGTH - len(failure))]
    return (program + failure)[:MAX_ATTACHED_TEXT_LENGTH].strip()

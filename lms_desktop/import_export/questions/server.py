"""The `readquestions` subprocess, which reads one question file within limits of time and memory."""

from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Final, Literal

from msgspec import Struct, msgpack

from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _, set_language
from lms_desktop.import_export.questions.conversion import ConvertedItem
from lms_desktop.import_export.questions.reader import (
    MAX_IMPORT_BYTES,
    is_typed_file,
    read_questions,
    read_typed_file,
)
from lms_desktop.system.pipe_server import serve_requests

_BATCH_SIZE: Final = 50  # questions between progress reports

QuestionStep = Literal["classify", "typed", "next"]


class QuestionRequest(Struct):
    """Asks whether the file is a typed test, for that test's text, or for the file's next questions."""

    language: str
    step: QuestionStep


class QuestionResponse(Struct):
    """The result of one step. `text`, `images` and `notes` are those of a `TypedSource`.

    Attributes:
        error: If set, it says why the file cannot be read, and `hint` what to do.
        questions: Empty once all have been sent.
    """

    error: str = ""
    hint: str = ""
    is_typed: bool = False
    text: str = ""
    images: dict[str, bytes] = {}
    notes: list[str] = []
    questions: list[ConvertedItem] = []


class _QuestionServer:
    def __init__(self, path: Path) -> None:
        self._path = path
        self._questions: Iterator[ConvertedItem] | None = None

    def respond(self, data: bytes) -> bytes:
        request = msgpack.decode(data, type=QuestionRequest)
        set_language(request.language)
        try:
            response = self._handle(request.step)
        except UserFacingError as error:
            response = QuestionResponse(error.message, error.hint)
        except OSError as error:
            response = QuestionResponse(_("The file cannot be read."), error.strerror or "")
        return msgpack.encode(response)

    def _handle(self, step: QuestionStep) -> QuestionResponse:
        if step == "classify":
            return QuestionResponse(is_typed=is_typed_file(self._read()))
        if step == "typed":
            source = read_typed_file(self._read())
            if source is None:
                return QuestionResponse()
            return QuestionResponse(is_typed=True, text=source.text, images=source.images, notes=source.notes)
        if self._questions is None:
            self._questions = read_questions(self._read())
        return QuestionResponse(questions=list(islice(self._questions, _BATCH_SIZE)))

    def _read(self) -> bytes:
        with self._path.open("rb") as file:
            return file.read(min(self._path.stat().st_size, MAX_IMPORT_BYTES))


def main(path: str) -> int:
    """Answer each `QuestionRequest` with a `QuestionResponse`. The app has checked the file's size."""
    serve_requests(_QuestionServer(Path(path)).respond)
    return 0

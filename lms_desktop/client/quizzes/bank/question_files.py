"""Reads a question file in a limited subprocess, so that a large or damaged one cannot exhaust the app."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from msgspec import DecodeError, msgpack

from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.preflight import require_size_limit
from lms_desktop.i18n import _, current_language
from lms_desktop.import_export.questions.reader import MAX_IMPORT_BYTES
from lms_desktop.import_export.questions.server import QuestionRequest, QuestionResponse, QuestionStep
from lms_desktop.system.limited_process import LimitedProcess, ResourceLimitError, ResourceLimits

READ_LIMITS: Final = ResourceLimits(seconds=300.0, memory=3 << 30)
"""Parsing XML takes about six times the file's size."""


@asynccontextmanager
async def open_question_file(
    path: Path,
) -> AsyncIterator[Callable[[QuestionStep], Awaitable[QuestionResponse]]]:
    """Yield a function that runs one step on a file. Leaving the block, as by cancelling, stops the reading.

    Raises:
        InvalidFileError: The file is unreadable, or exceeds a limit of size, time or memory.
        InvalidInputError: Its content cannot be used.
    """
    await asyncio.to_thread(require_size_limit, path, MAX_IMPORT_BYTES)
    process = await asyncio.to_thread(
        lambda: LimitedProcess("readquestions", READ_LIMITS, str(path.absolute()))
    )
    language = current_language()

    def call(step: QuestionStep) -> QuestionResponse:
        reply = process.call(msgpack.encode(QuestionRequest(language, step)))
        response = msgpack.decode(reply, type=QuestionResponse)
        if response.error:
            raise InvalidInputError(f"{response.error.rstrip('.')}.", hint=response.hint)
        return response

    try:
        yield lambda step: asyncio.to_thread(call, step)
    except (ResourceLimitError, DecodeError) as error:
        raise InvalidFileError(
            _("The file is damaged, or takes too much time or memory to read."),
            location=path.name,
            hint=_("Export fewer questions at a time."),
        ) from error
    finally:
        process.close()

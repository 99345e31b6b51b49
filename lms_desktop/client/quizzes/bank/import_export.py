"""Imports and exports question files off the event loop."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.errors import as_input_error
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.quizzes.bank.question_files import open_question_file
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import ConvertedItem, content_key, require_question_limit
from lms_desktop.import_export.questions.moodle_export import MoodleExport

_STEP: Final = 50  # questions between progress reports and chances to cancel


async def read_question_file(
    path: Path,
    existing: Iterable[QuizItem],
    on_progress: Callable[[int], None] = lambda _count: None,
    *,
    edited: Iterable[QuizItem] = (),
) -> list[ConvertedItem]:
    """Convert a file without storing anything.

    Questions without a category get the file's name. Those that are in `existing` are listed as skipped, so
    that a corrected file can be imported again. So are those in `edited`, the earlier versions of the bank's
    questions, so that the file does not bring back a key that was corrected in the bank.

    Raises:
        InvalidFileError: The file is unreadable or too large.
        InvalidInputError: It has no questions, or too many.
    """
    known = await asyncio.to_thread(frozenset, map(content_key, list(existing)))
    outdated = await asyncio.to_thread(frozenset, map(content_key, list(edited)))
    results: list[ConvertedItem] = []
    async with open_question_file(path) as read:
        while step := (await read("next")).questions:
            for result in step:
                item = result.item
                if item and content_key(item) in known:
                    result = result._replace(item=None, notes=(_("It is already in the bank."),))
                elif item and content_key(item) in outdated:
                    note = _("It is already in the bank, and has been edited there.")
                    result = result._replace(item=None, notes=(note,))
                elif item and not item.category:
                    result = result._replace(item=replace(item, category=path.stem.strip()))
                results.append(result)
            with as_input_error():
                require_question_limit(len(results))
            on_progress(len(results))
    return results


async def export_questions(
    path: Path, items: Sequence[QuizItem], on_progress: Callable[[int], None] = lambda _count: None
) -> list[ConvertedItem]:
    """Write Moodle XML and return the questions that differ in it. Cancelling writes nothing.

    Raises:
        FileWriteError: The file cannot be written.
    """
    export = MoodleExport()
    for start in range(0, len(items), _STEP):
        on_progress(start)
        await asyncio.to_thread(export.add, items[start : start + _STEP])
    await asyncio.to_thread(lambda: write_file(path, export.to_bytes()))
    return export.report

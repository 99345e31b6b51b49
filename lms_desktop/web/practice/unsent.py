"""The results that a device keeps until the school has committed them.

A first try is stored together with the round that it changes. To be sent, tries are replaced atomically by
batches, which never change. See `sending`.
"""

import contextlib
from typing import Final

from lms_desktop.assessment.prompts import Response
from lms_desktop.school.quizzes.practice_results import PracticeResult, PracticeResults
from lms_desktop.web.practice_folder import UNSENT, PracticeFolder
from lms_desktop.wire import Record, WireError, decode

TRIES: Final = f"{UNSENT}try/"
BATCHES: Final = f"{UNSENT}batch/"


class UnsentTry(Record):
    """The first try at one question. `response` is kept, but never sent, in case the key is corrected."""

    SINCE = 4

    course: int
    results: tuple[PracticeResult, ...]
    response: Response


class UnsentBatch(Record):
    SINCE = 4

    course: int
    content: PracticeResults


async def load_unsent[R: Record](folder: PracticeFolder, prefix: str, kind: type[R]) -> dict[str, R]:
    """Return the `TRIES` or `BATCHES` by name."""
    records = {}
    for name in await folder.names(prefix):
        raw = await folder.read(name) or b""
        with contextlib.suppress(WireError):  # Another tab has just sent it.
            records[name] = decode(kind, raw, limit=len(raw))
    return records


async def list_unsent_results(folder: PracticeFolder, course: int) -> list[PracticeResult]:
    results: list[PracticeResult] = []
    for first_try in (await load_unsent(folder, TRIES, UnsentTry)).values():
        if first_try.course == course:
            results += first_try.results
    for batch in (await load_unsent(folder, BATCHES, UnsentBatch)).values():
        if batch.course == course:
            results += batch.content.results
    return results

"""Decides which passages an idle host reads ahead, and when (see `llm.saved_slots`).

The disk holds a few hundred passages, which is less than one textbook. Pages that students have just asked
about therefore come first. Then the courses take turns, each starting with its newest material.
"""

import asyncio
import os
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, groupby, islice, zip_longest
from operator import attrgetter
from typing import Final

import psutil

from lms_desktop.protocol.tutor import Document, HostUsage
from lms_desktop.system.process_timer import find_descendants, process_cpu_seconds, system_cpu_seconds
from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import Passage
from lms_desktop.tutor.llm.backend import Backend, BackendError
from lms_desktop.tutor.llm.saved_slots import PageId, SavedSlots, digest
from lms_desktop.tutor.retrieval.search import list_quotes

MAX_PASSAGES_PER_COURSE: Final = 500  # more than fit on the disk
MAX_ASKED_PAGES: Final = 20
QUIET_S: Final = 10.0
"""How long after a question reading ahead resumes, because a follow-up is likely."""
POLL_INTERVAL_S: Final = 5.0
RETRY_DELAY_S: Final = 300.0
"""How long to wait after a passage could not be saved, as on a full disk."""
MAX_OTHER_CORES: Final = 0.5
"""A computer is in use if other programs keep more than this many cores busy."""
_CPU_SAMPLE_S: Final = 2.0

_page_id: Callable[[Passage | QuotedPassage], PageId] = attrgetter("document", "file", "page")


class UsageMonitor:
    """Tells whether someone may be using this computer, or it runs on a battery."""

    def __init__(self) -> None:
        self._sampled_at = time.monotonic()
        self._other_cpu_s = self._read_other_cpu_s()
        self._is_busy = True

    def is_in_use(self) -> bool:
        elapsed_s = time.monotonic() - self._sampled_at
        if elapsed_s >= _CPU_SAMPLE_S:
            other_cpu_s = self._read_other_cpu_s()
            self._is_busy = other_cpu_s - self._other_cpu_s > MAX_OTHER_CORES * elapsed_s
            self._other_cpu_s = other_cpu_s
            self._sampled_at += elapsed_s
        return self._is_busy or bool(psutil.users()) or _is_on_battery()

    def _read_other_cpu_s(self) -> float:
        """Return the CPU time of all but the worker's subprocesses. The worker's own indexing counts."""
        own_s = sum(process_cpu_seconds(child.pid) for child in find_descendants(os.getpid()))
        return system_cpu_seconds() - own_s


def _is_on_battery() -> bool:
    try:
        battery = psutil.sensors_battery()
    except OSError, ValueError:  # no power supply information, as in some containers
        return False
    return battery is not None and battery.power_plugged is False


class ReadAhead:
    """Keeps the saved slots in step with the courses. Other threads may call everything but `run`."""

    def __init__(self, saved: SavedSlots, is_computer_in_use: Callable[[], bool]) -> None:
        self.saved: Final = saved
        self._is_computer_in_use = is_computer_in_use
        self.usage = HostUsage(True, ())
        """The node's latest report."""
        self._quotes: dict[int, Sequence[QuotedPassage]] = {}  # by course, newest material first
        self._asked_pages: deque[PageId] = deque(maxlen=MAX_ASKED_PAGES)
        self._asked_at = -QUIET_S
        self._failed: set[str] = set()  # digests of passages

    def set_course(self, course: int, documents: Sequence[Document], passages: Sequence[Passage]) -> None:
        """Follow a new snapshot of a course, and delete the slots of pages that have changed or gone.

        Args:
            documents: Newest first. Assignments are never answered from, and a class answer has a student's
                words, so both are left out.
        """
        materials = (each.document for each in documents if each.kind not in ("assignment", "class_answer"))
        ranks = {document: rank for rank, document in enumerate(materials)}
        passages = sorted(
            (passage for passage in passages if passage.document in ranks),
            key=lambda passage: (ranks[passage.document], _page_id(passage)),
        )
        pages = {
            page_id: digest(repr((page_id, [passage.text for passage in own])))
            for page_id, own in groupby(passages, _page_id)
        }
        self.saved.set_pages(course, pages)
        quotes = islice(chain.from_iterable(map(list_quotes, passages)), MAX_PASSAGES_PER_COURSE)
        self._quotes = {**self._quotes, course: tuple(quotes)}

    def note_question(self, sources: Sequence[QuotedPassage]) -> None:
        """Pause for a question, and prefer its page afterwards."""
        self._asked_at = time.monotonic()
        self._asked_pages.extend(map(_page_id, sources[:1]))

    def plan(self) -> Iterator[QuotedPassage]:
        """Yield the passages, the most useful first."""
        quotes = self._quotes
        turns = zip_longest(*(quotes.get(course, ()) for course in self.usage.courses))
        asked = set(self._asked_pages)
        return iter(sorted(filter(None, chain(*turns)), key=lambda quote: _page_id(quote) not in asked))

    async def run(self, backend: Backend, is_answering: Callable[[], bool]) -> None:
        """Read ahead whenever the computer is idle, until cancelled."""

        def is_idle() -> bool:
            if is_answering():
                self._asked_at = time.monotonic()
            is_quiet = time.monotonic() - self._asked_at > QUIET_S
            return is_quiet and not self.usage.is_in_use and not self._is_computer_in_use()

        while True:
            source = await asyncio.to_thread(self._choose_next) if is_idle() else None
            if source is None:
                await asyncio.sleep(POLL_INTERVAL_S)
                continue
            is_finished = True
            with suppress(BackendError):
                is_finished = await backend.read_ahead(source, is_idle)
            if is_finished and not self.saved.has(source):
                self._failed.add(digest(source.quote))
                await asyncio.sleep(RETRY_DELAY_S)

    def _choose_next(self) -> QuotedPassage | None:
        """Return the most useful passage that is not saved, if there is room for it."""
        preferred: set[str] = set()
        for source in self.plan():
            key = digest(source.quote)
            if not self.saved.has(source) and key not in self._failed:
                return source if self.saved.make_room(source, preferred) else None
            preferred.add(key)
        self._failed.clear()  # their turn comes again after all the others
        return None

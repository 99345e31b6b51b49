"""Reads and changes a course's question bank.

The bank is stored as encrypted batches of question revisions. The newest revision of each question wins.
"""

import asyncio
import secrets
from collections import Counter
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from itertools import accumulate
from typing import Final, NamedTuple

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import MAX_BANK_ITEMS
from lms_desktop.client.errors import ClientError, InvalidInputError, as_update_required
from lms_desktop.client.records import delete_records, load_records, read_blob, save_record, upload_blob
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _, format_integer
from lms_desktop.import_export.questions.conversion import content_key
from lms_desktop.locales import NO_LOCALE
from lms_desktop.school.courses.courses import get_course
from lms_desktop.school.quizzes.bank import MAX_INLINE_BYTES, BankBatch, BankRevision, BankRevisions
from lms_desktop.school.records import RecordRow
from lms_desktop.school.tentative import is_tentative
from lms_desktop.text.folding import fold_text
from lms_desktop.wire import decode, encode

MAX_BANK_BYTES: Final = 200_000_000
"""The limit on the total size of a bank's current questions and images, which the app holds in memory."""


class BankQuestion(NamedTuple):
    """A question with what lists need, computed once. `size` is in bytes."""

    question: int
    item: QuizItem
    title: str
    search_text: str
    size: int


class _LoadedBatch(NamedTuple):
    row: RecordRow
    revisions: BankRevisions


def random_id() -> int:
    return secrets.randbits(62) + 1


async def read_batch(session: Session, batch: BankBatch) -> BankRevisions:
    """Return a batch's revisions. Raises `ClientError` if its blob is unavailable."""
    data = await read_blob(session, batch.blob) if batch.blob else batch.inline
    with as_update_required():
        revisions: BankRevisions = decode(BankRevisions, data, limit=2 * MAX_BANK_BYTES)
    return revisions


class ItemBank:
    """One course's questions, decrypted. `load` fetches only the batches that are new.

    Attributes:
        questions: The current questions by ID, oldest first.
        waiting: The IDs of the questions that the user has changed, and that have yet to sync.
        locale: The course's, as of the last `load`.
    """

    def __init__(self, session: Session, course: int) -> None:
        self.session = session
        self.course = course
        self.locale = NO_LOCALE
        self.questions: dict[int, BankQuestion] = {}
        self.waiting: set[int] = set()
        self._batches: dict[int, _LoadedBatch] = {}
        self._latest: dict[int, BankRevision] = {}
        self._lock = asyncio.Lock()

    @property
    def items(self) -> dict[int, QuizItem]:
        return {key: question.item for key, question in self.questions.items()}

    @property
    def earlier_versions(self) -> list[tuple[int, QuizItem]]:
        """The (ID, content) of edited questions as they were first added, and possibly since."""
        return [
            (old.question, old.item)
            for batch in self._batches.values()
            for old in batch.revisions
            if old.item and old.question in self.questions and old is not self._latest[old.question]
        ]

    @property
    def categories(self) -> list[str]:
        """Every category in use and its parents, sorted."""
        paths = {question.item.category for question in self.questions.values()} - {""}
        return sorted({parent for path in paths for parent in accumulate(path.split("/"), "{}/{}".format)})

    async def load(self) -> None:
        """Bring `questions` up to date. Raises `ClientError` if a batch is unavailable."""
        async with self._lock:
            for row in await self.session.query(get_course, self.course, self.session.person.number):
                self.locale = row.locale
            batches = {}
            for record in await load_records(self.session, BankBatch, course=self.course):
                cached = self._batches.get(record.row.slot)
                batches[record.row.slot] = _LoadedBatch(
                    record.row, cached.revisions if cached else await read_batch(self.session, record.content)
                )
            if batches.keys() != self._batches.keys():
                self._latest, self.questions = await asyncio.to_thread(self._merge, batches)
            self._batches = batches
            tentative = (batch for batch in batches.values() if is_tentative(batch.row.position))
            self.waiting = {revision.question for batch in tentative for revision in batch.revisions}

    def _merge(
        self, batches: dict[int, _LoadedBatch]
    ) -> tuple[dict[int, BankRevision], dict[int, BankQuestion]]:
        revisions = (revision for slot in sorted(batches) for revision in batches[slot].revisions)
        latest = {
            revision.question: revision
            for revision in sorted(revisions, key=lambda revision: (revision.question, revision.version))
        }
        questions = {}
        for key, revision in latest.items():
            if (item := revision.item) is not None:
                questions[key] = (
                    self.questions[key]
                    if self._latest.get(key) is revision
                    else BankQuestion(
                        key,
                        item,
                        item.title,
                        fold_text(" ".join((item.name, item.category, item.text, *item.skills))),
                        len(encode(item)),
                    )
                )
        return latest, questions

    async def add(self, items: Sequence[QuizItem]) -> tuple[list[int], WriteResult]:
        """Add valid questions, all or none, and return their IDs. Raises like `change`."""
        first = (await self.session.now_ms() << 20) + secrets.randbits(19)  # IDs sort by creation time
        added = dict(enumerate(items, first))
        return list(added), await self.change(added)

    async def change(self, items: Mapping[int, QuizItem | None]) -> WriteResult:
        """Replace questions by ID in one command. None deletes a question.

        Raises:
            InvalidInputError: The bank would be too large.
            CommandRejectedError: The user is not an instructor of the course.
        """
        await self.load()
        now = await self.session.now_ms()
        revisions = [
            BankRevision(key, max(now, self._latest[key].version + 1) if key in self._latest else now, item)
            for key, item in items.items()
        ]
        await self.session.require_supported(revisions)
        data = await asyncio.to_thread(encode, revisions)
        if len(items) > MAX_BANK_ITEMS or any(items.values()):
            self.require_room(len(items), len(data), replacing=items)
        batch = (
            BankBatch(data)
            if len(data) <= MAX_INLINE_BYTES
            else BankBatch(blob=await upload_blob(self.session, data=data))
        )
        result = await save_record(self.session, batch, course=self.course, slot=random_id())
        with suppress(ClientError):  # the change is saved, and the next one tidies up
            await self.load()
            if not result.is_pending:
                await self._delete_superseded()
        return result

    def require_room(self, count: int, size: int = 0, replacing: Container[int] = ()) -> None:
        """Raise `InvalidInputError` unless `count` more questions, of `size` bytes in all, would fit."""
        kept = [question.size for key, question in self.questions.items() if key not in replacing]
        if len(kept) + count > MAX_BANK_ITEMS or sum(kept) + size > MAX_BANK_BYTES:
            raise InvalidInputError(
                _("A question bank holds up to {count} questions and {size} MB.").format(
                    count=format_integer(MAX_BANK_ITEMS), size=MAX_BANK_BYTES // 1_000_000
                ),
                hint=_("Delete questions that you no longer need, or import fewer."),
            )

    async def _delete_superseded(self) -> None:
        """Delete the stored batches in which every revision has been replaced by a newer one.

        A revision that deletes a question is kept for as long as an older revision of that question exists.
        So is the first revision of an edited question, by which a repeated import recognises it.
        """
        if self.waiting:
            return  # The newer revision may yet be rejected.
        versions = Counter(
            revision.question for batch in self._batches.values() for revision in batch.revisions
        )
        revisions = (revision for batch in self._batches.values() for revision in batch.revisions)
        newest_first = sorted(revisions, key=lambda revision: revision.version, reverse=True)
        originals = {revision.question: revision for revision in newest_first}

        def is_needed(revision: BankRevision) -> bool:
            latest = self._latest[revision.question]
            if revision is latest:
                return revision.item is not None or versions[revision.question] > 1
            if revision is not originals[revision.question] or revision.item is None or latest.item is None:
                return False
            return content_key(revision.item) != content_key(latest.item)

        rows = [batch.row for batch in self._batches.values() if not any(map(is_needed, batch.revisions))]
        if rows:
            await delete_records(self.session, rows)

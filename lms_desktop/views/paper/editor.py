"""Saves and undoes the user's changes to a pile: the scanned pages of one assignment."""

import asyncio
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial

from PySide6.QtCore import QObject, Signal

from lms_desktop.assessment.paper.layout import PageCode
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.pile import Pile
from lms_desktop.client.paper.review import PileReview, load_review
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.paper.page_groups import student_names
from lms_desktop.views.screen.page import PageContext

MAX_UNDO_STEPS = 30
MAX_NAMES_SHOWN = 3

PileChange = Callable[[Session, Pile], Awaitable[Pile]]


class PileEditor(QObject):
    """Saves changes to the scanned pages in the background, in order.

    The user therefore never waits on a slow network. Queued changes continue after the screen closes.

    Attributes:
        waiting: The number of queued changes to each scanned page, by page ID.
    """

    changed = Signal()
    restored = Signal(object)
    """Emitted with the IDs of the pages whose change was undone."""

    def __init__(self, context: PageContext, assignment: int) -> None:
        super().__init__()
        self._context = context
        self._assignment = assignment
        self._review: PileReview | None = None
        self._lock = asyncio.Lock()
        self._undo_steps: deque[tuple[PileChange, Collection[int]]] = deque(maxlen=MAX_UNDO_STEPS)
        self.waiting: Counter[int] = Counter()

    @property
    def review(self) -> PileReview:
        """The pile and its problems, as last loaded. Read it only after `load` has succeeded."""
        assert self._review is not None
        return self._review

    @property
    def can_undo(self) -> bool:
        return bool(self._undo_steps)

    async def load(self) -> None:
        async with self._lock:
            previous = self._review.pile if self._review else None
            session = self._context.session
            self._review = await load_review(session, assignment=self._assignment, previous=previous)
        self.changed.emit()

    def edit_pages(self, pages: Collection[int], change: PileChange, message: str = "") -> asyncio.Task[None]:
        """Queue a change to the owner, order or use of `pages`, and show `message` once it has committed."""
        self.waiting.update(pages)
        task: asyncio.Task[None] = self._context.run_in_background(self._edit_pages(pages, change, message))
        return task

    def discard(self, pages: Sequence[int]) -> None:
        text = ngettext("{n} page discarded", "{n} pages discarded", len(pages)).format(n=len(pages))
        self.edit_pages(pages, partial(arranging.discard_pages, pages=pages), text)

    def accept_missing(self, missing: Mapping[int, PageCode]) -> None:
        change = partial(arranging.accept_missing, missing=missing)
        undo = partial(change, is_accepted=False)
        count = len(missing)
        text = ngettext("{n} page accepted as missing", "{n} pages accepted as missing", count)
        self._context.run_in_background(self._edit(change, undo, text.format(n=count)))

    def mark_absent(self, students: Sequence[int], *, is_absent: bool = True) -> None:
        change = partial(_mark_absent, students=students, is_absent=is_absent)
        undo = partial(change, is_absent=not is_absent)
        count = len(students)
        text = ngettext("{n} student marked absent", "{n} students marked absent", count).format(n=count)
        self._context.run_in_background(self._edit(change, undo, text if is_absent else _("Absence removed")))

    async def confirm(self) -> None:
        """Confirm the scripts that are ready, after the queued changes."""
        async with self._lock:
            count = len(self.review.ready)
            text = ngettext("{n} script confirmed", "{n} scripts confirmed", count).format(n=count)
            try:
                await self._apply(arranging.confirm_scripts, text)
            finally:
                self.changed.emit()

    async def delete(self, pages: Sequence[int]) -> None:
        """Delete discarded pages, after the queued changes. Only Removed items brings them back."""
        text = ngettext("{n} page deleted", "{n} pages deleted", len(pages)).format(n=len(pages))
        async with self._lock:
            await self._apply(partial(arranging.delete_pages, pages=pages), text)
            steps = [step for step in self._undo_steps if set(pages).isdisjoint(step[1])]
            self._undo_steps = deque(steps, maxlen=MAX_UNDO_STEPS)
        self.changed.emit()

    def undo(self) -> None:
        """Undo the last change, even if it is still queued."""
        self._context.run_in_background(self._undo())

    async def _edit_pages(self, pages: Collection[int], change: PileChange, message: str) -> None:
        try:
            async with self._lock:
                before = arranging.placements_of(self.review.pile, pages)
                if len(before) < len(set(pages)):
                    raise InvalidInputError(
                        _("Some of these pages no longer exist."), hint=_("Select the pages again.")
                    )
                await self._apply(change, message)
                after = arranging.placements_of(self.review.pile, pages)
                self._undo_steps.append((partial(arranging.revert_pages, before=before, after=after), pages))
        finally:
            self.waiting -= Counter(pages)
            self.changed.emit()

    async def _edit(self, change: PileChange, undo: PileChange, message: str) -> None:
        async with self._lock:
            await self._apply(change, message)
            self._undo_steps.append((undo, ()))
        self.changed.emit()

    async def _undo(self) -> None:
        async with self._lock:
            if not self._undo_steps:
                return
            step = self._undo_steps.pop()
            change, pages = step
            try:
                await self._apply(change, _("Change undone"))
            except arranging.PagesChangedError:
                raise
            except BaseException:
                self._undo_steps.append(step)
                raise
            finally:
                self.changed.emit()
        self.restored.emit(pages)

    async def _apply(self, change: PileChange, message: str) -> None:
        before = self.review
        after = replace(before, pile=await change(self._context.session, before.pile))
        self._review = after
        if names := _changed_after_release(before, after):
            shown = ", ".join(names[:MAX_NAMES_SHOWN]) + (" …" if len(names) > MAX_NAMES_SHOWN else "")
            self._context.messages.warning(
                _("A script changed after its grade was released: {names}.").format(names=shown),
                hint=_("Check the grade and release it again, so that the student sees the change."),
            )
        elif message:
            self._context.messages.success(message)


async def _mark_absent(session: Session, pile: Pile, *, students: Sequence[int], is_absent: bool) -> Pile:
    return await arranging.mark_absent(session, pile, *students, is_absent=is_absent)


def _changed_after_release(before: PileReview, after: PileReview) -> list[str]:
    """Return the names of the students who have a released grade, and whose script has changed."""
    names = []
    for student, name in student_names(after).items():
        old = before.pile.students.get(student)
        new = after.pile.students[student]
        if (
            student in after.released
            and old
            and (old.proposed, old.confirmed) != (new.proposed, new.confirmed)
        ):
            names.append(name)
    return names

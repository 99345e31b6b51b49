"""What is typed about students until the class has it: on this computer at each key, then in the ledger.

A draft goes to the ledger when the person leaves the student, and when they pause: once a pause, however much
was typed, and not while an earlier one is still on its way or nobody is there to take it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from msgspec.structs import replace
from PySide6.QtCore import QTimer

from lms_desktop.client.grading import grading as api
from lms_desktop.client.grading.drafts import keep_draft
from lms_desktop.client.grading.grading import Clash, StudentRow, clash
from lms_desktop.client.sealed import GradeContent
from lms_desktop.translation import _
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.messages import Messages

MAX_UNDO = 200


@dataclass(frozen=True, slots=True)
class DraftStep:
    """What a student's grade said before somebody here changed it."""

    student: int
    before: GradeContent


class GradeDrafts:
    """The drafts of one assignment. `on_pause()` is asked to put down what is typed; `on_saved(row, clash)`
    hears that a draft is with the class (or waits in this machine's outbox), and what a colleague wrote at
    the same time: it answers whether the person sees that. After `close` neither is called, but what is under
    way goes on: it outlives the screen."""

    def __init__(
        self,
        context: Context,
        assignment: int,
        on_pause: Callable[[], None],
        on_saved: Callable[[StudentRow, Clash | None], bool],
    ) -> None:
        self._context = context
        self._assignment = assignment
        self._on_pause = on_pause
        self._on_saved = on_saved
        self._closed = False
        self._unkept: dict[int, tuple[GradeContent, int | None]] = {}  # with the grade that they saw
        self._typed: dict[int, GradeContent] = {}
        self._answered: dict[int, GradeContent] = {}
        self._saving = 0
        self.sent = 0  # how many drafts had their answer: a list asked for before the last is out of date
        self._steps: deque[DraftStep] = deque(maxlen=MAX_UNDO)
        self._pause = QTimer(singleShot=True, interval=context.intervals.grade_autosave_ms)
        self._pause.timeout.connect(lambda: self._context.later(self._paused()))

    @property
    def kept(self) -> bool:
        """True once all that was typed is on this computer's disk."""
        return not self._unkept

    @property
    def saving(self) -> bool:
        """True while a draft is on its way to the class."""
        return self._saving > 0

    def typed(self, row: StudentRow, content: GradeContent) -> None:
        """Keep what the form says now; the pause begins anew."""
        waiting = bool(self._unkept)
        self._unkept[row.student] = content, row.grade
        self._typed[row.student] = content
        if not waiting:
            self._context.later(self._keep())
        self._pause.start()

    def newest(self, row: StudentRow) -> StudentRow:
        """The row with what was typed here and is not in the room's list yet."""
        content = self._typed.get(row.student)
        if content is None or (row.value is not None and content_of(row) == content):
            return row
        return replace(row, local=content)

    def seen(self, rows: tuple[StudentRow, ...], *, older: bool) -> None:
        """The list was loaded: what it shows need not be remembered here, nor, unless it is `older` than the
        answer, what the class has kept beside a colleague's."""
        for row in rows:
            known = (content_of(row), None if older else self._answered.get(row.student))
            if self._typed.get(row.student) in known:
                self._typed.pop(row.student, None)
        if not older:
            self._answered.clear()

    def put_down(self, row: StudentRow, content: GradeContent, *, undoing: bool = False) -> None:
        """Send a student's draft on; what the class had before can be had back, unless this is an undoing."""
        self._pause.stop()
        before = content_of(row, written=True)
        if before != content and not undoing:
            self._steps.append(DraftStep(row.student, before))
        self._context.later(self.save(row, content))

    async def save(self, row: StudentRow, content: GradeContent) -> None:
        """Write the draft into the ledger. Raises BadInput, Refused, NodeUnreachable."""
        self._saving += 1
        try:
            await api.save_draft(
                self._context.session,
                assignment=self._assignment,
                row=row,
                points=content.points,
                feedback=content.feedback,
                returned=content.returned,
            )
            self._answered[row.student] = content
        finally:
            self._saving -= 1
            self.sent += 1
        found = await clash(self._context.session, assignment=self._assignment, student=row.student)
        seen = not self._closed and self._on_saved(row, found)
        if found is not None and not seen:
            tell_clash(self._context.messages, found, row)

    def close(self) -> None:
        """The screen goes: nobody is to be told any more."""
        self._closed = True
        self._pause.stop()

    def undo(self) -> DraftStep | None:
        """The last change of a grade in this room, taken off the pile; None where there is none."""
        return self._steps.pop() if self._steps else None

    async def _keep(self) -> None:
        """Keep what was typed, sealed on this computer; one write at a time, so that the last one stays."""
        while self._unkept:
            student, typed = next(iter(self._unkept.items()))
            content, seen = typed
            await keep_draft(
                self._context.session,
                assignment=self._assignment,
                student=student,
                content=content,
                seen=seen,
            )
            if self._unkept.get(student) == typed:
                del self._unkept[student]

    async def _paused(self) -> None:
        taken = self.kept and not self.saving and (await self._context.session.status()).quorum
        if self._closed:
            return
        if taken:
            self._on_pause()
        else:
            self._pause.start()  # look again after another pause


def tell_clash(messages: Messages, found: Clash, row: StudentRow) -> None:
    """Say that what the person wrote about a student lies beside, where the form does not show it."""
    text = _("{colleague} graded {student} at the same time").format(colleague=found.by, student=row.name)
    hint = _("Both grades are kept. Theirs counts until you choose: open the student to do so.")
    messages.warning(text, hint=hint)


def content_of(row: StudentRow, *, written: bool = False) -> GradeContent:
    """What a student's grade says; `written`: as the class has it, without a newer draft here."""
    return (row.written if written else row.value) or GradeContent()

"""Load what a lesson shows now. It is rebuilt from the ledger, so anyone can continue on any computer."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated, Final

from lms_desktop.assessment.items import AnyBody, option_letter, option_text
from lms_desktop.assessment.prompts import PARTS, AnswerField, ItemImage, Response
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.plan import Plan, PlanItem, load_published_plan
from lms_desktop.client.records import open_records, read_blob
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.plan_items import ItemKind
from lms_desktop.school.lessons import (
    LessonPoll,
    PollState,
    ShownItem,
    list_lesson_steps,
    list_own_lesson_steps,
)
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import RecordRow
from lms_desktop.wire import decode

BAR_NAME: Final = N_("Lesson")
SHOWN_ITEM_CAPTION: Final = N_("Now in class")
POLL_LIFETIME_MS: Final = 3_600_000
ITEM_LIFETIME_MS: Final = 2 * 3_600_000
"""How long a step stays up if the teacher neither replaces it nor ends the lesson."""
MAX_IMAGES_BYTES: Final = 20_000_000
STEP_CHANGES: Final = (
    Changes.LESSON | Changes.ATTENDANCE | Changes.COURSES | Changes.MATERIALS | Changes.ASSIGNMENTS
)
"""Whatever can change a step: End lesson counts as attendance, and an item can be renamed or unpublished."""

PollImages = Annotated[tuple[ItemImage, ...], PARTS]


@dataclass(frozen=True, slots=True)
class Poll:
    """A course's `LessonPoll` with its ID. `saved_at` is when the leader took this version (Unix ms)."""

    course: int
    id: int
    content: LessonPoll
    saved_at: int = 0

    @property
    def field(self) -> AnswerField:
        return self.content.prompt.fields[0]

    @property
    def is_open(self) -> bool:
        return self.content.state is PollState.OPEN

    @property
    def is_revealed(self) -> bool:
        return self.content.state is PollState.REVEALED

    @property
    def ends_round(self) -> bool:
        """Whether the screens show the result of its round, in place of the question."""
        return self.content.round is not None and self.content.round.is_over

    @property
    def takes_several(self) -> bool:
        return self.field.kind == MultipleChoice.kind()

    @property
    def takes_number(self) -> bool:
        return self.field.kind == Numeric.kind()

    @property
    def options(self) -> list[str]:
        """The Markdown of each option. Those of a spoken question are empty."""
        return [option_text(self.field, index) for index in range(len(self.field.options))]

    @property
    def text(self) -> str:
        """The question's Markdown, or a stand-in for a question that was spoken."""
        return self.content.prompt.text or _("Answer the question that you heard.")

    @property
    def heading(self) -> str:
        place = self.content.round
        if place is None:
            return _("Your instructor asks again") if self.content.repeats else _("Your instructor asks")
        if place.is_over:
            return _("The round is over")
        text = (
            _("Question {number} of {count}, again")
            if self.content.repeats
            else _("Question {number} of {count}")
        )
        return text.format(number=place.number, count=place.length)

    @property
    def placeholder(self) -> str:
        return _("Type a number") if self.takes_number else _("Type your answer")

    def describe(self, response: Response) -> str:
        """Return an answer in brief: the letters of its options, or what was typed."""
        if not self.field.options:
            return " ".join(response.value().split())
        return ", ".join(map(option_letter, response.chosen(len(self.field.options))))

    def describe_key(self, key: AnyBody) -> str:
        """Return the right answer as `describe` would."""
        if self.field.options:
            return ", ".join(map(option_letter, key.correct_options(0)))
        return key.solution()[0]


async def open_polls(session: Session, rows: Sequence[RecordRow]) -> list[Poll]:
    """Decrypt the rows of polls. Raises like `open_records`."""
    records = await open_records(session, LessonPoll, rows)
    return [Poll(each.row.course, each.row.slot, each.content, each.row.timestamp) for each in records]


@dataclass(frozen=True, slots=True)
class LessonStep:
    """What one course's students see now.

    Attributes:
        plan: The published plan. It is loaded only if an item is shown.
        expires_at: When part of the step disappears by itself (Unix ms), or None if it is empty.
        last_work: The ID of the assignment or quiz that is shown or was shown last, or 0.
    """

    poll: Poll | None = None
    item: PlanItem | None = None
    plan: Plan | None = None
    expires_at: int | None = None
    last_work: int = 0

    @property
    def course(self) -> int | None:
        """The ID of the course that has the lesson, or None if the step is empty."""
        if self.poll is not None:
            return self.poll.course
        return self.plan.course.course if self.plan is not None and self.item is not None else None


async def load_step(session: Session, course: int) -> LessonStep:
    """Load a course's step for its staff."""
    now = await session.now_ms()
    rows = await session.query(list_lesson_steps, course, now - ITEM_LIFETIME_MS)
    return await _open_step(session, rows, now)


async def load_own_step(session: Session) -> LessonStep:
    """Load the step of the student's course in which a teacher acted last."""
    now = await session.now_ms()
    rows = await session.query(list_own_lesson_steps, session.person.number, max(0, now - ITEM_LIFETIME_MS))
    newest_first = sorted(rows, key=lambda row: -row.position)
    for course in dict.fromkeys(row.course for row in newest_first):
        step = await _open_step(session, [row for row in rows if row.course == course], now)
        if step.expires_at is not None:
            return step
    return LessonStep()


async def _open_step(session: Session, rows: Sequence[RecordRow], now: int) -> LessonStep:
    poll = None
    item = None
    plan = None
    last_work = 0
    expiries = []
    for latest in await open_polls(session, [row for row in rows if row.type == LessonPoll.TYPE]):
        expires_at = min(latest.content.asked_at, latest.saved_at) + POLL_LIFETIME_MS
        if now < expires_at and latest.content.state is not PollState.CLOSED:
            poll = latest
            expiries.append(expires_at)
    for shown in await open_records(session, ShownItem, [row for row in rows if row.type == ShownItem.TYPE]):
        expires_at = min(shown.content.shown_at, shown.row.timestamp) + ITEM_LIFETIME_MS
        last_work = shown.content.earlier_work
        if now < expires_at and shown.content.plan_id:
            # The title comes from the reader's own plan, which omits work that is not assigned to them.
            plan = await load_published_plan(session, await get_course(session, shown.row.course))
            if (item := plan.find(shown.content.plan_id)) is not None:
                expiries.append(expires_at)
    if item is not None and item.kind in (ItemKind.ASSIGNMENT, ItemKind.QUIZ):
        last_work = item.record
    return LessonStep(poll, item, plan, min(expiries, default=None), last_work)


async def load_images(session: Session, poll: Poll) -> tuple[ItemImage, ...]:
    """Return the images of a poll's question and options. Raises `ClientError` if they are unavailable."""
    if poll.content.blob is None:
        return ()
    images: PollImages = decode(
        PollImages, await read_blob(session, poll.content.blob), limit=MAX_IMAGES_BYTES
    )
    return images

"""Finds the questions that a practice quiz shares with the graded quizzes of its course.

Publishing a practice quiz gives students' computers the key of every question that it can draw, and nothing
can take that back. Each publication of a quiz is therefore compared with the quizzes of the other kind. By
default, shared questions are left out of practice while there is time, and after that out of the graded quiz.
Hiding them from published practice would tell students which they are. A poll whose key was revealed in a
lesson counts as published practice.

A published or scheduled quiz has its own copy of its questions, which is compared instead of today's bank.
"""

import asyncio
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import QuizKey, QuizPlan, plan_questions
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.publishing import load_draft_questions, load_quiz, load_staff_questions
from lms_desktop.client.records import load_records, save_record
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.plan_items import ItemKind
from lms_desktop.school.lessons import LessonPoll
from lms_desktop.school.quizzes.bank import MAX_REVEALED_IDS, RevealedQuestions
from lms_desktop.school.schema import ERASED_HASH

_MAX_NAMED = 10
"""The most questions that a message names for one quiz."""


@dataclass
class QuizQuestions:
    """The questions that one version of a quiz can ask: its draft, or the copy that was made for students.

    Attributes:
        quiz: Its entry in the plan, or None if only `RevealedQuestions`, polls or the outbox have it.
        is_delivered: Students' computers have received this version.
        is_scheduled: They will receive it at `quiz.scheduled_at`.
        ids: The questions' IDs in the bank.
        is_readable: False if the questions are not available on this computer.
        is_from_lessons: These are the course's revealed polls, and not a quiz.
    """

    title: str
    quiz: PlanItem | None
    is_practice: bool
    is_delivered: bool = False
    is_scheduled: bool = False
    ids: frozenset[int] = frozenset()
    items: tuple[QuizItem, ...] = ()
    is_readable: bool = True
    is_from_lessons: bool = False

    def is_draft_of(self, plan_id: int) -> bool:
        """Return whether it belongs to this entry of the plan, and the entry is not published."""
        return self.quiz is not None and self.quiz.plan_id == plan_id and not self.quiz.record

    @property
    def is_revealed(self) -> bool:
        """Whether students have the answer key."""
        return self.is_practice and self.is_delivered

    def asks(self, question_id: int | None, item: QuizItem) -> bool:
        """Return whether it has this question, an earlier version of it, or a copy with the same wording."""
        return bool(item.body.fields()) and (question_id in self.ids or wording(item) in self._wordings)

    @cached_property
    def _wordings(self) -> set[tuple[str, ...]]:
        return set(map(wording, self.items))


def wording(item: QuizItem) -> tuple[str, ...]:
    """Return what a question asks, in a form that is equal for its copies, however they are shuffled."""
    parts = (text for answer in item.body.fields() for text in (answer.label, *answer.options))
    return (" ".join(item.text.split()), *sorted(parts))


@dataclass(frozen=True)
class SharedQuestions:
    """The `questions`, by ID in the bank, that a quiz shares with an `other` of the opposite kind."""

    other: QuizQuestions
    questions: Mapping[int, QuizItem]

    @property
    def can_leave_out(self) -> bool:
        """Whether there is still time to keep them out of practice."""
        return bool(self.questions) and not self.other.is_revealed

    def describe(self, *, as_list: bool = False) -> str:
        """Name the other quiz and the questions, in one line or with a line for each question."""
        if not self.other.is_readable:
            text = _("“{title}” is not available on this computer, so its questions were not compared.")
            return text.format(title=self.other.title)
        if self.other.is_from_lessons:
            text = _("A lesson has already revealed the answers to:")
        elif self.other.is_revealed:
            text = _("The practice quiz “{title}” has already revealed the answers to:")
        elif self.other.is_practice:
            text = _("The scheduled practice quiz “{title}” would reveal the answers to:")
        else:
            text = _("The graded quiz “{title}” can also ask:")
        heading = text.format(title=self.other.title)
        items = list(self.questions.values())
        names = [f"“{item.title}”" for item in items[:_MAX_NAMED]]
        if len(items) > _MAX_NAMED:
            names[-1] = _("{name} and {n} more").format(name=names[-1], n=len(items) - _MAX_NAMED)
        if as_list:
            return "\n".join([heading, *(f"•  {name}" for name in names)])
        return " ".join([heading, ", ".join(names) + "."])


@dataclass
class SharingReview:
    """Decides about shared questions where nobody can be asked, and collects `notes` for a report."""

    notes: list[str] = field(default_factory=list)

    async def should_protect(self, shared: list[SharedQuestions]) -> bool:
        """Return whether to leave the questions out. It is called before anything is written."""
        self.notes += [each.describe() for each in shared]
        return True


async def find_shared_questions(bank: ItemBank, plan_id: int, plan: QuizPlan) -> list[SharedQuestions]:
    """Compare a quiz that is about to be published with its course's others. `bank` must be loaded.

    A quiz that could not be compared is listed without questions.
    """

    def is_relevant(other: QuizQuestions) -> bool:
        is_same_quiz = other.is_draft_of(plan_id)
        if plan.settings.practice:
            return not other.is_practice and not is_same_quiz
        # A practice draft is compared when its own turn comes.
        return other.is_revealed or (other.is_practice and other.is_scheduled and not is_same_quiz)

    others = await load_quiz_questions(bank, is_relevant)
    if not plan.settings.practice:
        others.append(await _load_revealed_polls(bank))
    return await asyncio.to_thread(_compare, plan_questions(plan, bank.items), others)


async def _load_revealed_polls(bank: ItemBank) -> QuizQuestions:
    records = await load_records(bank.session, LessonPoll, course=bank.course, skip_locked=True)
    polls = [record.content for record in records]
    items = tuple(QuizItem(poll.prompt.text, poll.key) for poll in polls if poll.key is not None)
    wordings = set(map(wording, items))
    # A poll's text ends with its question's attribution.
    ids = frozenset(
        key
        for key, item in bank.items.items()
        if item.attribution and wording(item.with_attribution_in_text()) in wordings
    )
    return QuizQuestions(
        "", None, is_practice=True, is_delivered=True, ids=ids, items=items, is_from_lessons=True
    )


async def find_graded_questions(bank: ItemBank) -> dict[int, str]:
    """Return, by ID in the bank, the title of a graded quiz that can ask the question. `bank` must be loaded.

    Drafts count, and so do finished quizzes, which an absent student may yet take. A quiz that is not
    available on this computer could ask any question.
    """
    quizzes = await load_quiz_questions(bank, lambda quiz: not quiz.is_practice)
    items = bank.items
    return await asyncio.to_thread(
        lambda: {
            key: shared.other.title
            for shared in _compare(items, quizzes)
            for key in (shared.questions if shared.other.is_readable else items)
        }
    )


def _compare(questions: Mapping[int, QuizItem], others: list[QuizQuestions]) -> list[SharedQuestions]:
    shared: list[SharedQuestions] = []
    for other in others:
        common = {key: item for key, item in questions.items() if other.asks(key, item)}
        is_repeat = other.is_revealed and any(
            each.other.is_revealed and (each.other.title, each.questions) == (other.title, common)
            for each in shared
        )
        if (common and not is_repeat) or not other.is_readable:
            shared.append(SharedQuestions(other, common))
    return shared


async def load_quiz_questions(
    bank: ItemBank, is_wanted: Callable[[QuizQuestions], bool]
) -> list[QuizQuestions]:
    """Return the questions of a course's quizzes, including archived ones. `bank` must be loaded.

    Args:
        is_wanted: Chooses among the quizzes before their questions are downloaded.
    """
    plan = await load_plan(bank.session, bank.course)
    assignments = await bank.session.query(list_assignments, bank.course)
    practice_ids = {row.assignment for row in assignments if row.quiz and row.quiz.practice}
    wanted: list[QuizQuestions] = []
    for quiz in plan.items:
        if quiz.kind is ItemKind.QUIZ:
            wanted += filter(is_wanted, _list_versions(quiz, practice_ids))
    for version in wanted:
        try:
            version.ids, version.items = await _read_questions(bank, version)
        except CannotDecryptError, NodeRequestError:
            version.is_readable = False
    return [*wanted, *filter(is_wanted, await _list_practice_outside_plan(bank))]


async def _list_practice_outside_plan(bank: ItemBank) -> list[QuizQuestions]:
    """Return the practice quizzes that were unpublished."""
    bank_items = bank.items

    def revealed(title: str, ids: Collection[int]) -> QuizQuestions:
        items = tuple(bank_items[key] for key in ids if key in bank_items)
        return QuizQuestions(
            title, None, is_practice=True, is_delivered=True, ids=frozenset(ids), items=items
        )

    records = await load_records(bank.session, RevealedQuestions, course=bank.course)
    return [revealed(record.content.title, record.content.questions) for record in records]


async def remember_revealed(bank: ItemBank, title: str, question_ids: Collection[int]) -> None:
    """Record the questions of a practice quiz that is being unpublished, before they can be changed."""
    ids = sorted(question_ids)
    for start in range(0, len(ids), MAX_REVEALED_IDS):
        content = RevealedQuestions(title, tuple(ids[start : start + MAX_REVEALED_IDS]))
        await save_record(bank.session, content, course=bank.course, slot=random_id())


def _list_versions(quiz: PlanItem, practice_ids: Collection[int]) -> list[QuizQuestions]:
    if quiz.quiz_draft is None:
        return [QuizQuestions(quiz.title, quiz, quiz.record in practice_ids, is_delivered=True)]
    draft = quiz.quiz_draft.content
    stored = quiz.draft.payload.quiz if isinstance(quiz.draft, Draft) else None
    if stored and quiz.scheduled_at is not None:
        versions = [QuizQuestions(quiz.title, quiz, stored.settings.practice, is_scheduled=True)]
    else:
        versions = [QuizQuestions(quiz.title, quiz, draft.plan.settings.practice)]
    if stored and stored.settings.practice and draft.was_readable:  # Unpublishing does not take the key back.
        versions.append(QuizQuestions(quiz.title, quiz, is_practice=True, is_delivered=True))
    return versions


async def _read_questions(
    bank: ItemBank, version: QuizQuestions
) -> tuple[frozenset[int], tuple[QuizItem, ...]]:
    quiz = version.quiz
    assert quiz is not None
    if quiz.quiz_draft and not (version.is_delivered or version.is_scheduled):
        questions = plan_questions(quiz.quiz_draft.content.plan, bank.items)
        return frozenset(questions), tuple(questions.values())
    key = await load_stored_key(bank, quiz)
    return (frozenset(), ()) if key is None else (frozenset(key.sources), key.items)


async def load_stored_key(bank: ItemBank, quiz: PlanItem) -> QuizKey | None:
    """Return a scheduled or published quiz's own copy of its questions, or None if that has been erased.

    Raises `CannotDecryptError` or `NodeRequestError` if it is not available on this computer.
    """
    if isinstance(quiz.draft, Draft):
        stored = await load_draft_questions(bank.session, quiz.draft)
    else:
        published = await load_quiz(bank.session, quiz.record)
        if published.manifest == ERASED_HASH:
            return None
        stored = await load_staff_questions(bank.session, published)
    if stored is None or stored.answer_key is None:
        raise CannotDecryptError(_("The answer key is not available."))
    return stored.answer_key

"""Builds the `QuizPlan` of each imported quiz, and one question bank in which duplicates are merged."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from lms_desktop.assessment.quiz import (
    MAX_ATTEMPTS,
    MAX_MINUTES,
    MAX_QUESTIONS,
    FixedQuestion,
    QuizSettings,
    RandomDraw,
    plan_slots,
)
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.entries import SourceItem, reporting_errors
from lms_desktop.import_export.courses.model import CourseQuestion
from lms_desktop.import_export.courses.parsing import clean_title
from lms_desktop.import_export.questions.conversion import ConvertedItem, content_key


def plan_quizzes(
    entries: Sequence[SourceItem], converted: Sequence[ConvertedItem]
) -> tuple[CourseQuestion, ...]:
    """Set the plan of each quiz among `entries` from its question groups, and return the question bank.

    The plans refer to questions by their index in the result.
    """
    planner = _QuizPlanner(entries, converted)
    pools: dict[SourceItem, set[int]] = {}
    for entry in entries:
        if entry.quiz and not entry.is_skipped:
            with reporting_errors(entry.skip):
                pools[entry] = planner.plan(entry)
    secret = {entry: pool for entry, pool in pools.items() if entry.draft_reason}
    for entry, pool in pools.items():
        assert entry.quiz is not None
        is_shared = any(other is not entry and pool & questions for other, questions in secret.items())
        if (
            is_shared and entry.quiz.plan.settings.practice
        ):  # Publishing it gives students' computers its key.
            entry.keep_for_staff(_("Staff only: it would reveal answers to a graded or hidden quiz."))
    return tuple(planner.questions)


def _settings_within_limits(entry: SourceItem, settings: QuizSettings) -> QuizSettings:
    entry.note_dropped({_("time limit"): settings.minutes > MAX_MINUTES})
    return replace(
        settings,
        attempts=settings.attempts if 0 < settings.attempts < MAX_ATTEMPTS else MAX_ATTEMPTS,
        minutes=settings.minutes if settings.minutes <= MAX_MINUTES else 0,
    )


def _fixed_questions(entry: SourceItem) -> list[int]:
    return [index for group in entry.groups if group.count is None for index in group.questions]


def _within_limit(
    entry: SourceItem, slots: list[FixedQuestion | RandomDraw]
) -> Iterator[FixedQuestion | RandomDraw]:
    room = MAX_QUESTIONS
    for slot in slots:
        if room > 0:
            yield replace(slot, count=min(slot.count, room)) if isinstance(slot, RandomDraw) else slot
        room -= slot.count if isinstance(slot, RandomDraw) else 1
    if room < 0:
        entry.notes.append(
            _("It keeps its first {count} questions. The others are in the bank.").format(count=MAX_QUESTIONS)
        )


class _QuizPlanner:
    def __init__(self, entries: Sequence[SourceItem], converted: Sequence[ConvertedItem]) -> None:
        self.questions: list[CourseQuestion] = []
        self._converted = converted
        self._ids: dict[int, int] = {}  # from an index of `converted` to one of `questions`
        first: dict[bytes, int] = {}
        quizzes: dict[int, set[SourceItem]] = defaultdict(set)  # that ask each question
        for entry in entries:
            for index in _fixed_questions(entry):
                quizzes[index].add(entry)
        for index, question in enumerate(converted):
            if question.item is not None:
                twin = first.setdefault(content_key(question.item), index)
                if twin != index and not quizzes[twin] & quizzes[index]:  # One quiz may ask "Why?" twice.
                    self._ids[index] = self._ids[twin]
                    quizzes[twin] |= quizzes[index]
                    continue
                self._ids[index] = len(self.questions)
            title = question.item.title if question.item else question.source
            self.questions.append(CourseQuestion(title, question.item, question.notes))
        self._bank = {key: question.item for key, question in enumerate(self.questions) if question.item}

    def plan(self, entry: SourceItem) -> set[int]:
        """Set the `QuizPlan` of a quiz entry, and return the bank IDs of all questions that it can show."""
        assert entry.quiz is not None
        settings = _settings_within_limits(entry, entry.quiz.plan.settings)
        entries = tuple(_within_limit(entry, self._entries(entry)))
        plan = replace(entry.quiz.plan, entries=entries, settings=settings)
        if not plan.entries:
            entry.skip(_("It has no questions that can be imported."))
            return set()
        slots = plan_slots(plan, self._bank)
        if not any(slot.points for slot in slots):
            entry.notes.append(_("Its questions had no points, so each is worth 1 point."))
            plan = replace(plan, entries=tuple(replace(slot, points=100) for slot in plan.entries))
            slots = plan_slots(plan, self._bank)
        pool = {question for slot in slots for question in slot.pool}
        self._note_left_out(entry, asked=sum(slot.count for slot in slots))
        changed = sum(bool(self.questions[question].notes) for question in pool)
        if changed:
            entry.notes.append(_("Questions with changes: {count}.").format(count=changed))
        if not (settings.practice and settings.show_answers):
            entry.keep_as_draft(_("Draft: check this quiz, then publish it."))
        is_scaled = entry.quiz.points != sum(slot.count * slot.points for slot in slots)
        entry.quiz = replace(entry.quiz, plan=plan, points=entry.quiz.points if is_scaled else 0)
        return pool

    def _note_left_out(self, entry: SourceItem, asked: int) -> None:
        wanted = sum(
            (len(group.questions) or 1) if group.count is None else group.count for group in entry.groups
        )
        unusable = {index for group in entry.groups for index in group.questions} - self._ids.keys()
        count = max(min(wanted, MAX_QUESTIONS) - asked, len(unusable))
        if count:
            note = _("Questions left out as missing, repeated or unsupported: {count}.")
            entry.notes.append(note.format(count=count))

    def _entries(self, entry: SourceItem) -> list[FixedQuestion | RandomDraw]:
        fixed = {self._ids.get(index) for index in _fixed_questions(entry)}
        unused = set(fixed)
        entries: list[FixedQuestion | RandomDraw] = []
        for group in entry.groups:
            points = {
                self._ids[index]: item.points if group.points is None else group.points
                for index in group.questions
                if (item := self._converted[index].item)
            }
            if group.count is None:
                entries += [
                    FixedQuestion(key, None if value == self._bank[key].points else value)
                    for key, value in points.items()
                    if key in unused
                ]
                unused -= points.keys()
                continue
            pool = tuple(key for key in points if key not in fixed and self._bank[key].body.fields())
            draws = (draw for draw in entries if isinstance(draw, RandomDraw))
            taken = sum(min(draw.count, len(set(draw.items) & set(pool))) for draw in draws)
            count = min(group.count, len(pool) - taken)
            if group.questions and count < group.count:
                entry.hold_for_changed_draw()
            if count > 0:
                entries.append(
                    RandomDraw(clean_title(group.title or entry.title), count, points[pool[0]], pool)
                )
        return entries

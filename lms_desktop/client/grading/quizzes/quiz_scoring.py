"""Scores submitted quiz attempts and scanned tests (scripts) as draft grades, in a staff member's app.

Scores are derived from the responses, the current answer key and the marks that graders gave to single
responses, so scoring can be interrupted and repeated. A grade holds the score as its only rubric criterion.
Points that a grader adds by hand are then an adjustment, which survives regrading.

A new release of the app may score an answer differently. The app therefore recomputes each saved score when
it first sees it. If the result is the same, the score follows later edits of the key and marks. Otherwise the
saved score is kept, apart from graders' marks, until staff accept the new score in a preview.
"""

import asyncio
import contextlib
import hashlib
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple, Self

from msgspec import structs

from lms_desktop.assessment.attempt_scores import (
    ResponseMark,
    ResponseResult,
    ScoredResponse,
    attempt_total,
    counted_attempt,
    score_response,
)
from lms_desktop.assessment.grading_scheme import LatePolicy
from lms_desktop.assessment.item_analysis import ItemStatistics, analyse_items
from lms_desktop.assessment.items import ItemReview
from lms_desktop.assessment.paper.responses import BubbleDecision
from lms_desktop.assessment.prompts import MAX_PARTS, Response
from lms_desktop.assessment.quiz import QuizKey, QuizSettings
from lms_desktop.assessment.rubrics import (
    AttemptScore,
    AttemptScores,
    Criterion,
    CriterionKind,
    Rubric,
    RubricSelection,
    set_score,
)
from lms_desktop.client.courses.granted_time import load_granted_time
from lms_desktop.client.courses.scheme import load_late_policy
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidInputError,
    NodeRequestError,
    UpdateRequiredError,
)
from lms_desktop.client.grading.grade_drafts import update_grade_drafts
from lms_desktop.client.grading.grading_list import GradingList, GradingRow, load_grading_list
from lms_desktop.client.grading.quizzes.mark_versions import save_over
from lms_desktop.client.grading.quizzes.quiz_end import update_answer_hold
from lms_desktop.client.grading.quizzes.response_sources import (
    AttemptSource,
    QuizScripts,
    ResponseSource,
    ScriptAnswerStore,
    ScriptSource,
    UnscoredReason,
)
from lms_desktop.client.grading.quizzes.saved_scores import (
    AddedAnswers,
    SavedScore,
    ScoreCheck,
    StoredResults,
    find_saved_scores,
    find_saved_script_score,
    list_added_answers,
    saved_attempts,
)
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.grading.scripts.script_status import page_digest
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.quizzes.collecting import AttemptHistory, collect_attempts, load_attempt_histories
from lms_desktop.client.quizzes.publishing import QuestionSet, load_quiz, load_staff_questions
from lms_desktop.client.quizzes.release_state import load_release_state
from lms_desktop.client.quizzes.review import encode_script_review, read_review, review_record
from lms_desktop.client.records import LoadedRecord, load_records, save_record, save_student_records
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.school.lateness import NO_GRANTED_TIME, GrantedTime, count_late_days
from lms_desktop.school.paper.decisions import ScriptDecision
from lms_desktop.school.quizzes.quiz_records import QuizAnswerKey, QuizMark, QuizReleaseState, QuizReview
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.school.records import RecordAddress

_CRITERION: Final = 1
_MAX_SINGLE_READS: Final = 8
_BATCH_STUDENTS: Final = 100
_BATCH_BYTES: Final = 4_000_000
_MarkAddress = tuple[int, int, int]


@dataclass(frozen=True, slots=True)
class ScoredAttempt:
    """The scored responses of a quiz attempt or a test on paper, in the order that the student saw them.

    Attributes:
        rivals: The other attempts that could count under another due date or late policy.
        is_kept: It has saved points or released answers that scoring it again would not give.
        kept_total: The saved total, if the saved points of its responses are not known.
        mark_versions: The ID of each grader's mark that it was scored with, by `Response.item`.
    """

    source: ResponseSource
    responses: tuple[ScoredResponse, ...]
    rivals: AttemptScores = ()
    is_kept: bool = False
    kept_total: int | None = None
    mark_versions: Mapping[int, int] = field(default_factory=dict, compare=False)

    @property
    def score(self) -> AttemptScore:
        """The total, with the time that decides its late deduction."""
        return AttemptScore(self.source.penalty_time, self.total)

    @property
    def total(self) -> int | None:
        """Hundredths earned, or None while a response is ungraded."""
        return attempt_total(self.responses) if self.kept_total is None else self.kept_total

    @property
    def graded_total(self) -> int:
        """Hundredths earned so far."""
        if self.kept_total is not None:
            return self.kept_total
        return max(0, sum(scored.points or 0 for scored in self.responses))

    @property
    def reviewed_responses(self) -> tuple[ScoredResponse, ...]:
        """The scored responses to show to the student.

        If only a total was kept from an earlier release of the app, the responses' points are left out,
        because they would not add up to it.
        """
        if self.kept_total is None:
            return self.responses
        return tuple(map(_without_points, self.responses))


def _without_points(scored: ScoredResponse) -> ScoredResponse:
    review = ItemReview(scored.prompt.item, None, None)
    return replace(scored, result=structs.replace(scored.result, review=review))


@dataclass(frozen=True, slots=True, repr=False)
class QuizResults:
    """A quiz's answer key, responses and graders' marks, from which scores are calculated.

    Call the methods that cover the whole class in a worker thread.

    Attributes:
        histories: The submitted attempts by student, oldest first, without those that a reopening replaced.
        scripts: The scanned tests of a quiz on paper. Such a quiz has no `histories`.
        marks: Graders' marks for single responses, by (student, item, slot).
        mark_versions: The ID of each of `marks`.
        kept: The saved scores that this build does not reproduce, by the `id` of their source.
    """

    quiz: QuizRow
    question_set: QuestionSet
    key: QuizKey
    grading_list: GradingList
    histories: Mapping[int, list[AttemptHistory]]
    marks: Mapping[_MarkAddress, ResponseMark]
    late: LatePolicy
    scripts: QuizScripts = field(default_factory=QuizScripts, kw_only=True)
    granted: Mapping[tuple[int, int], GrantedTime] = field(default_factory=dict, kw_only=True)
    mark_versions: Mapping[_MarkAddress, int] = field(default_factory=dict, kw_only=True)
    kept: Mapping[int, SavedScore] = field(default_factory=dict, kw_only=True)
    release: QuizReleaseState = field(default_factory=QuizReleaseState, kw_only=True)
    _scored: dict[tuple[Response, int, ResponseMark, bool], ScoredResponse] = field(
        default_factory=dict, init=False, compare=False
    )

    @property
    def students(self) -> Collection[int]:
        """The IDs of the students who have submitted an attempt, or have a script that can be scored."""
        return self.scripts.sources.keys() if self.quiz.kind.has_scripts else self.histories.keys()

    def sources(self, student: int) -> list[ResponseSource]:
        """Return a student's script, or the submitted versions of their readable attempts, oldest first."""
        if script := self.scripts.sources.get(student):
            return [script]
        histories = self.histories.get(student, ())
        return [AttemptSource(history, history.submitted) for history in histories if history.submitted]

    def script_digest(self, student: int) -> int:
        """Return the `page_digest` of the script that a student is scored on, or 0."""
        source = self.scripts.sources.get(student)
        return 0 if source is None else page_digest(source.script)

    def added_answers(self, student: int) -> AddedAnswers:
        """Return the answers that fill blanks in a student's attempts."""
        return list_added_answers(self.histories.get(student, ()))

    def has_unreadable_attempt(self, student: int) -> bool:
        """Return whether `sources` leaves out an attempt that a student submitted."""
        return any(history.submitted is None for history in self.histories.get(student, ()))

    def mark(self, source: ResponseSource, response: Response) -> ResponseMark:
        """Return a response's mark, which is empty if no grader has set one."""
        return self.marks.get(_mark_address(source, response), ResponseMark())

    def earlier_mark(self, source: ResponseSource, response: Response) -> ResponseMark | None:
        """Return a grader's latest mark for the student's other responses to the same question, or None.

        The result is None if this response has a mark itself. A rescan, for example, leaves it without one.
        """
        address = _mark_address(source, response)
        if address in self.marks:
            return None
        return next(
            (mark for other, mark in reversed([*self.marks.items()]) if other[:2] == address[:2]), None
        )

    def score(self, source: ResponseSource) -> ScoredAttempt:
        """Score an attempt or script. Saved points that this release of the app would not give are kept."""
        attempt = self._compute(source)
        saved = self.kept.get(source.id)
        return attempt if saved is None else self._restore(attempt, saved)

    def _restore(self, attempt: ScoredAttempt, saved: SavedScore) -> ScoredAttempt:
        if attempt.source.submission == saved.submission and saved.total not in (None, attempt.total):
            return replace(attempt, is_kept=True, kept_total=saved.total)
        source = attempt.source
        if saved.responses and isinstance(source, AttemptSource) and source.submission == saved.submission:
            attempt = replace(self._compute(replace(source, kept=saved.responses)), is_kept=True)
        responses = tuple(
            saved.restore(scored) if self.mark(attempt.source, scored.response).points is None else scored
            for scored in attempt.responses
        )
        return replace(
            attempt, responses=responses, is_kept=attempt.is_kept or responses != attempt.responses
        )

    def differing(self, student: int, saved: Mapping[int, SavedScore]) -> dict[int, SavedScore]:
        """Return those of a student's saved scores that this build does not reproduce."""
        return {
            source.id: saved[source.id]
            for source in self.sources(student)
            if source.id in saved and self._restore(self._compute(source), saved[source.id]).is_kept
        }

    def kept_attempts(self, rows: Iterable[GradingRow]) -> list[ScoredAttempt]:
        """Return these students' attempts that would score differently now."""
        sources = (source for row in rows for source in self.sources(row.student))
        attempts = (self.score(source) for source in sources if source.id in self.kept)
        return [attempt for attempt in attempts if attempt.is_kept]

    @property
    def active_rows(self) -> list[GradingRow]:
        """The rows of the active students who have an attempt or script to score."""
        return [row for row in self.grading_list.rows if row.student in self.students and not row.is_inactive]

    def _compute(self, source: ResponseSource) -> ScoredAttempt:
        scored = []
        versions = {}
        for prompt, response, origin in source.responses(self.question_set):
            address = _mark_address(source, response)
            mark = self.marks.get(address, ResponseMark())
            if address in self.mark_versions:
                versions[response.item] = self.mark_versions[address]
            is_known = origin is None or origin.is_known
            inputs = response, prompt.points, mark, is_known
            same = self._scored.get(inputs)  # Many students give the same answer.
            if same is None:
                item = self.key.items[prompt.item]
                is_withdrawn = prompt.item in self.quiz.withdrawn
                same = score_response(
                    item, prompt, response, mark, is_withdrawn=is_withdrawn, is_known=is_known
                )
                self._scored[inputs] = same
            scored.append(
                ScoredResponse(prompt, same.response, same.result, same.is_manual, same.review_reason, origin)
            )
        return ScoredAttempt(source, tuple(scored), mark_versions=versions)

    def counted(self, student: int) -> ScoredAttempt | None:
        """Return the attempt that gives a student's grade, or None if they have none or one is unreadable."""
        attempts = [self.score(source) for source in self.sources(student)]
        if not attempts or self.has_unreadable_attempt(student):
            return None
        if len(attempts) == 1:
            return attempts[0]
        row = next(row for row in self.grading_list.rows if row.student == student)
        totals = [self._after_deduction(row, attempt.score) for attempt in attempts]
        best = attempts.pop(counted_attempt(totals, self.quiz.settings))
        if self.quiz.settings.counted_attempt == "latest":
            return best
        return replace(best, rivals=tuple(attempt.score for attempt in attempts))

    def _after_deduction(self, row: GradingRow, score: AttemptScore) -> int | None:
        if score.points is None:
            return None
        points = min(row.scale.apply(score.points), row.points)
        granted = self.granted.get((row.assignment, row.student), NO_GRANTED_TIME)
        days = count_late_days(self.late, row.enforced_due, score.submitted, granted)
        return points - self.late.penalty(points, row.points, days)

    def grade_for(self, row: GradingRow) -> GradeContent | None:
        """Return the draft that scoring would give. It has no total while a response is ungraded."""
        if (attempt := self.counted(row.student)) is None:
            return None
        return _grade_with(row, (attempt.score, *attempt.rivals), grader=0)

    def all_counted(self) -> dict[int, ScoredAttempt]:
        """Return each student's counted attempt."""
        return {student: attempt for student in self.students if (attempt := self.counted(student))}

    def analyse(self) -> dict[int, ItemStatistics]:
        """Return statistics for each question, by item index.

        Only first attempts and scripts are used, because a student's later attempts are not independent.
        """
        first = [histories[0] for histories in self.histories.values() if histories]
        sources: list[ResponseSource] = [*self.scripts.sources.values()]
        sources += (AttemptSource(history, history.submitted) for history in first if history.submitted)
        return analyse_items([self.score(source).responses for source in sources])

    def encode_review(self, attempt: ScoredAttempt) -> bytes:
        """Return the plaintext of the `QuizReview` that shows an attempt to its student."""
        show_answers = self.quiz.shows_answers(attempt.source.student) and not self.release.holds_answers
        return attempt.source.encode_review(self.key, attempt.reviewed_responses, show_answers=show_answers)

    def regraded(self) -> Self:
        """Return the results with every score recomputed, as after `QuizScorer.accept_new_scores`."""
        return replace(self, kept={})

    def with_locale(self, locale: Locale) -> Self:
        """Return the results with the numbers reread in `locale`, wherever that changes an answer's credit.

        `QuizScorer.accept_rereading` saves them. Answers that were graded by hand keep their points.
        """
        if not locale.tag or not self.quiz.kind.has_attempts or self.quiz.settings.practice:
            return self
        marks = {}
        for source in (source for row in self.active_rows for source in self.sources(row.student)):
            for scored in self._compute(source).responses:
                mark = self.mark(source, scored.response)
                is_automatic = mark.points is None and not scored.result.is_withdrawn
                if is_automatic and self._depends_on(locale, scored.response):
                    marks[_mark_address(source, scored.response)] = structs.replace(mark, locale=locale.tag)
        return replace(self, marks={**self.marks, **marks}) if marks else self

    def _depends_on(self, locale: Locale, response: Response) -> bool:
        if response.locale == locale.tag or all(map(str.isdecimal, response.values)):
            return False
        body = self.key.items[response.item].body
        reread = structs.replace(response, locale=locale.tag)
        return body.evaluate(reread).fraction != body.evaluate(response).fraction

    def count_outdated(self) -> int:
        """Return how many attempts this build or the course's current locale would score differently."""
        outdated = {attempt.source.id for attempt in self.kept_attempts(self.active_rows)}
        reread = self.with_locale(self.quiz.locale)
        if reread is not self:
            sources = (source for row in self.active_rows for source in self.sources(row.student))
            outdated |= {
                source.id
                for source in sources
                if _points(self.score(source)) != _points(reread.score(source))
            }
        return len(outdated)

    def with_key(self, key: QuizKey) -> Self:
        """Return the results that regrading with a corrected key would give."""
        return replace(self.regraded(), key=key)

    def with_settings(self, settings: QuizSettings) -> Self:
        """Return the results that other settings would give."""
        return replace(self, quiz=structs.replace(self.quiz, settings=settings))

    def with_withdrawn(self, item: int, withdrawn: bool) -> Self:
        """Return the results that withdrawing or reinstating a question would give."""
        items = {*self.quiz.withdrawn, item} if withdrawn else set(self.quiz.withdrawn) - {item}
        return replace(self, quiz=structs.replace(self.quiz, withdrawn=tuple(items)))


def _points(attempt: ScoredAttempt) -> list[int | None]:
    return [scored.points for scored in attempt.responses]


def _mark_address(source: ResponseSource, response: Response) -> _MarkAddress:
    return source.student, response.item, source.mark_slot(response)


def _grade_with(row: GradingRow, attempts: AttemptScores, grader: int) -> GradeContent:
    """Return a student's grade with the score of `attempts[0]`, the attempt that counts.

    If `attempts` is empty, the score and any manual adjustment are removed, but the feedback stays.
    """
    grade = row.latest_grade or GradeContent()
    is_zero_for_absence = row.kind.has_scripts and grade.points == 0 and not saved_attempts(row)
    if row.has_stale_zero or is_zero_for_absence:  # it must not become the score of work that awaits review
        grade = structs.replace(grade, points=None)
    criterion = Criterion(
        _CRITERION, _("Quiz questions"), CriterionKind.POINTS, row.scale.unapply(row.points)
    )
    selection = RubricSelection((), attempts[0].points) if attempts else None
    scores = set_score(grade.scores, _CRITERION, grader, selection)
    grade = rescore_grade(grade, row.points, Rubric((criterion,), row.scale), scores)
    assert grade.rubric is not None
    adjustment = grade.rubric.adjustment if attempts else 0
    return structs.replace(
        grade, rubric=structs.replace(grade.rubric, attempts=attempts, adjustment=adjustment)
    )


def _has_scores(row: GradingRow, attempts: AttemptScores) -> bool:
    saved = row.saved_grade.rubric if row.saved_grade else None
    if saved is None or row.is_outdated or saved.attempts != attempts:
        return False
    current = _grade_with(row, attempts, grader=0).rubric
    return current is not None and current.total == saved.total


class _NewScore(NamedTuple):
    submission: int | None
    attempts: AttemptScores
    review: bytes
    digest: bytes
    results: tuple[ResponseResult, ...]
    is_kept: bool
    only_adds_answers: bool = False
    """The correct answers were held back, and nothing else differs from the stored results."""


class SharedScoringState:
    """What all the `QuizScorer` objects of one session share.

    Attributes:
        locks: By assignment ID. They stop two pages from scoring the same quiz at once.
        checks: The latest check of each saved quiz grade that was loaded, by (assignment ID, student ID).
    """

    def __init__(self) -> None:
        self.locks: defaultdict[int, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.checks: dict[tuple[int, int], ScoreCheck] = {}
        self._is_watching = False

    def clear_on_lock(self, session: Session) -> None:
        """Make locking forget `checks`, which hold decrypted scores."""
        if not self._is_watching:
            self._is_watching = True
            session.on_lock(self.checks.clear)


class QuizScorer:
    """Loads and scores one quiz for `students`, or all whom the user teaches. It caches key and answers."""

    def __init__(
        self,
        session: Session,
        assignment: int,
        former: tuple[int, ...] = (),
        students: Collection[int] | None = None,
    ) -> None:
        self._session = session
        self._assignment = assignment
        self._former = former
        self._students = students
        self._results: QuizResults | None = None
        self._key_versions: list[int] = []
        self._checked_students: set[int] = set()
        self._sent_forks: set[bytes] = set()
        self._scripts = ScriptAnswerStore(session)
        self._load_lock = asyncio.Lock()
        shared = session.feature_state(SharedScoringState)
        shared.clear_on_lock(session)
        self._score_lock = shared.locks[assignment]
        self._score_checks = shared.checks

    async def load(self, *, reread: bool = False) -> QuizResults:
        """Return the current results. Raises like `load_staff_questions`.

        Args:
            reread: Also look for autosaves that have turned up since their attempt was read.
        """
        async with self._load_lock:
            session = self._session
            last = self._results
            quiz = await load_quiz(session, self._assignment)
            keys = await load_records(
                session, QuizAnswerKey, course=quiz.course, assignment=quiz.assignment, slot=quiz.key_slot
            )
            versions = [record.row.item for record in keys]
            question_set = (
                last.question_set
                if last and versions == self._key_versions and quiz.settings == last.quiz.settings
                else await load_staff_questions(session, quiz)
            )
            assert question_set.answer_key is not None
            grading_list = await load_grading_list(
                session,
                assignment=quiz.assignment,
                previous=last.grading_list if last else None,
                former=self._former,
                students=self._students,
            )
            histories = await self._load_histories(quiz, grading_list, None if reread else last)
            scripts = QuizScripts()
            if quiz.kind.has_scripts:
                students = {row.student for row in grading_list.rows}
                scripts = await self._scripts.load(quiz, question_set, students)
            marks = await self._load_marks(quiz)
            results = QuizResults(
                quiz,
                question_set,
                question_set.answer_key,
                grading_list,
                histories,
                {address: record.content.mark for address, record in marks.items()},
                await load_late_policy(session, quiz.course),
                scripts=scripts,
                mark_versions={address: record.row.item for address, record in marks.items()},
                granted=await load_granted_time(session, [quiz.assignment], histories.keys()),
                release=await load_release_state(session, quiz),
            )
            kept = await self._load_kept_scores(results, versions)
            self._results = replace(results, kept=kept) if kept else results
            self._key_versions = versions
            return self._results

    async def load_student(self, student: int) -> QuizResults:
        """Like `load`, but for one student, so that its cost does not grow with the class."""
        former = (student,) if student in self._former else ()
        own = QuizScorer(self._session, self._assignment, former, [student])
        async with self._load_lock:
            own._results = self._results
            own._key_versions = self._key_versions
            own._checked_students = self._checked_students
            return await own.load()

    async def _load_kept_scores(self, results: QuizResults, key_versions: list[int]) -> dict[int, SavedScore]:
        inputs = _hash_inputs(results, key_versions)
        kept: dict[int, SavedScore] = {}
        unchecked = []
        for row in results.grading_list.rows:
            if row.student not in results.students or not saved_attempts(row):
                continue
            check = self._score_checks.get((self._assignment, row.student))
            if check is None or not check.applies_to(row, results.added_answers(row.student)):
                unchecked.append(row)
            elif check.inputs != inputs[row.student] or row.student in self._checked_students:
                kept |= check.kept
            else:
                unchecked.append(row)
        saved, incomplete = await self._load_saved_scores(results, unchecked)
        differing = await asyncio.to_thread(
            lambda: [results.differing(row.student, saved[row.student]) for row in unchecked]
        )
        for row, scores in zip(unchecked, differing, strict=True):
            kept |= scores
            if row.student not in incomplete:
                grade = row.grade if scores else None
                added = results.added_answers(row.student)
                self._remember(
                    row.student, ScoreCheck(saved_attempts(row), inputs[row.student], added, scores, grade)
                )
        return kept

    async def _load_saved_scores(
        self, results: QuizResults, rows: Sequence[GradingRow]
    ) -> tuple[dict[int, dict[int, SavedScore]], set[int]]:
        """Return the scores by student and attempt, and the students whose work is not all available yet."""
        if not rows:
            return {}, set()
        reviews = await self._load_reviews(results.quiz, rows[0].student if len(rows) == 1 else None)
        saved = await asyncio.to_thread(_recompute_saved_scores, results, rows, reviews)
        incomplete = set()
        for row in rows:
            if results.has_unreadable_attempt(row.student):
                incomplete.add(row.student)
            if row.student in saved:
                continue
            try:
                review = (
                    await read_review(self._session, reviews[row.student]) if row.student in reviews else None
                )
            except UpdateRequiredError:
                raise
            except CannotDecryptError, NodeRequestError:  # The totals in the grade are still kept.
                review = None
                incomplete.add(row.student)
            if review is None:
                saved[row.student] = _find_saved(results, row, None, None)
            else:
                saved[row.student] = _find_saved(results, row, review.attempt, review.responses)
        return saved, incomplete

    async def _load_reviews(self, quiz: QuizRow, student: int | None = None) -> dict[int, QuizReview]:
        records = await load_records(
            self._session,
            QuizReview,
            course=quiz.course,
            assignment=quiz.assignment,
            student=student,
            skip_locked=True,
        )
        return {record.row.student: record.content for record in records}

    def _remember(self, student: int, check: ScoreCheck) -> None:
        self._score_checks[self._assignment, student] = check
        self._checked_students.add(student)

    async def accept_new_scores(self, previewed: QuizResults) -> None:
        """Allow the next `score` to replace the saved scores that this release calculates differently.

        Call it only after staff have seen the changes in `previewed`.
        """
        async with self._load_lock:
            for row in previewed.active_rows:
                if any(source.id in previewed.kept for source in previewed.sources(row.student)):
                    added = previewed.added_answers(row.student)
                    self._remember(row.student, ScoreCheck(saved_attempts(row), inputs=None, added=added))

    async def _load_histories(
        self, quiz: QuizRow, grading_list: GradingList, last: QuizResults | None
    ) -> dict[int, list[AttemptHistory]]:
        seen = {row.student: row.versions for row in last.grading_list.rows} if last else {}
        histories: dict[int, list[AttemptHistory]] = {}
        for row in grading_list.rows:
            if row.has_submitted:
                known = last.histories[row.student] if last and seen.get(row.student) == row.versions else []
                histories[row.student] = [] if any(history.error for history in known) else known
        stale = {student for student, known in histories.items() if not known}
        for student in stale if len(stale) <= _MAX_SINGLE_READS else {0, *stale.intersection(self._former)}:
            wanted = {student} if student else stale.difference(self._former)
            for history in await load_attempt_histories(self._session, quiz, student):
                if history.row.student in wanted and history.row.submission is not None:
                    _append_attempt(histories[history.row.student], history)
        return histories

    async def _load_marks(self, quiz: QuizRow) -> dict[_MarkAddress, LoadedRecord[QuizMark]]:
        only = next(iter(self._students)) if self._students and len(self._students) == 1 else None
        records = await load_records(
            self._session,
            QuizMark,
            course=quiz.course,
            assignment=quiz.assignment,
            student=only,
            skip_locked=True,
        )
        return {(record.row.student, record.content.item, record.row.slot): record for record in records}

    async def save_mark(self, attempt: ScoredAttempt, response: Response, mark: ResponseMark) -> WriteResult:
        """Queue a grader's mark for one response. The next `score` includes it in the grade.

        Pass the attempt that the grader saw. A colleague's mark that it lacks becomes a conflict.
        """
        shown = attempt.mark_versions.get(response.item)
        return await self._save_mark(_mark_address(attempt.source, response), mark, shown)

    async def accept_rereading(self, before: QuizResults, after: QuizResults) -> None:
        """Save the marks that make typed numbers count in a new locale, once staff have seen a preview.

        `after` is the result of `before.with_locale`.
        """
        current = await self._load_marks(before.quiz)  # A colleague may have graded during the preview.
        for address, mark in after.marks.items():
            if mark == before.marks.get(address):
                continue
            if record := current.get(address):
                reread = structs.replace(record.content.mark, locale=mark.locale)
                await self._save_mark(address, reread, record.row.item)
            else:
                await self._save_mark(address, mark, None)

    async def _save_mark(self, address: _MarkAddress, mark: ResponseMark, shown: int | None) -> WriteResult:
        student, item, slot = address
        record = RecordAddress((await self._quiz()).course, self._assignment, student, slot)
        return await save_over(self._session, QuizMark(item, mark), record, shown)

    async def save_decision(self, attempt: ScoredAttempt, decision: BubbleDecision) -> WriteResult:
        """Like `save_mark`, for a decision about which bubbles of a script's answer field are filled in."""
        script = attempt.source
        assert isinstance(script, ScriptSource)
        slot = decision.item * MAX_PARTS + decision.field
        record = RecordAddress((await self._quiz()).course, self._assignment, script.student, slot)
        return await save_over(self._session, ScriptDecision(decision), record, script.versions.get(slot))

    async def _quiz(self) -> QuizRow:
        return self._results.quiz if self._results else await load_quiz(self._session, self._assignment)

    async def score(
        self, on_progress: Callable[[int, int], None] = lambda done, total: None, *, reread: bool = False
    ) -> bool:
        """Score the quiz, and save the draft grades and per-question results that are out of date.

        Versions of an attempt that diverged on different computers are first collected as submissions.

        Returns:
            False if it stopped for lack of a quorum. Call it again later. On paper, that matters only if
            something is out of date, because no attempt can arrive.
        """
        async with self._score_lock:
            session = self._session
            results = await self.load(reread=reread)
            quiz = results.quiz
            rows = [row for row in results.grading_list.rows if row.has_submitted or quiz.kind.has_scripts]
            is_archived = results.grading_list.row.archived or results.grading_list.course.archived
            if quiz.settings.practice or is_archived or not rows:
                return True
            if not (await session.status()).quorum:
                return quiz.kind.has_scripts and await self._is_up_to_date(results, rows)
            await self._commit_forks(
                quiz, [history for row in rows for history in results.histories.get(row.student, ())]
            )
            sees_everyone = results.grading_list.course.is_staff and self._students is None
            release = await update_answer_hold(
                session, quiz, results.grading_list, sees_everyone=sees_everyone
            )
            if release is None:
                return False
            digests = await self._load_digests(quiz)
            # A colleague may just have returned an attempt. Its review must not get the key back.
            results = replace(results, quiz=await load_quiz(session, quiz.assignment), release=release)
            remaining = deque(rows)
            while changed := await asyncio.to_thread(_next_batch, results, remaining, digests):
                on_progress(len(rows) - len(remaining) - len(changed), len(rows))
                if not await self._store(results, changed, digests):
                    return False
            return True

    async def _is_up_to_date(self, results: QuizResults, rows: Sequence[GradingRow]) -> bool:
        digests = await self._load_digests(results.quiz)
        return not await asyncio.to_thread(_next_batch, results, deque(rows), digests)

    async def _load_digests(self, quiz: QuizRow) -> dict[int, bytes]:
        return {student: review.digest for student, review in (await self._load_reviews(quiz)).items()}

    async def finish(self, on_progress: Callable[[int, int], None] = lambda done, total: None) -> None:
        """Bring every draft up to date before a release. Raises `NodeRequestError` without a quorum."""
        if not await self.score(on_progress, reread=True):
            raise NodeRequestError(
                "no_quorum",
                _("Not enough computers are online to score the quiz."),
                hint=_("Try again when they are back."),
            )

    async def _commit_forks(self, quiz: QuizRow, histories: list[AttemptHistory]) -> None:
        """Collect the diverged versions of attempts that exist only as autosaves, as submissions.

        Each is tried once, so that a rejection, for example by a quota, does not hold up scoring the class.
        """
        for history in (part for last in histories for part in (*last.replaced, last)):
            forks = {version.save.value.signature for version in history.versions if version.is_collectable}
            if history.error is None and not forks <= self._sent_forks:
                with contextlib.suppress(CommandRejectedError, InvalidInputError):
                    await collect_attempts(self._session, quiz, [history])
                self._sent_forks |= forks

    async def _store(
        self, results: QuizResults, scores: Mapping[int, _NewScore], digests: Mapping[int, bytes]
    ) -> bool:
        """Save students' per-question results and draft grades. Return False if they have not committed.

        A new draft is saved even if the total is the same, so that the changed results can be released.
        Correct answers that were held back need neither: they join the results that a student already has.
        """
        session = self._session
        quiz = results.quiz
        await session.require_supported([score.results for score in scores.values()])
        reviews = {
            student: await review_record(session, score.review, score.digest, results.script_digest(student))
            for student, score in scores.items()
            if score.digest != digests.get(student)
        }
        regraded = {student for student, score in scores.items() if not score.only_adds_answers}
        up_to_date = {
            row.student for row in results.active_rows if row.released and not row.has_unreleased_changes
        }
        if not await _save_reviews(session, quiz, reviews, released=up_to_date - regraded):
            return False
        if not regraded:
            return True

        updated: dict[int, AttemptScores] = {}

        def update(row: GradingRow) -> GradeContent | None:
            score = scores[row.student]
            if row.submission != score.submission or row.decryption_error:
                return None
            if not (score.attempts or saved_attempts(row)):
                return None
            if score.attempts and not score.is_kept:
                updated[row.student] = score.attempts
            return _grade_with(row, score.attempts, session.person.number)

        is_saved = await update_grade_drafts(session, results.grading_list, regraded, update)
        inputs = _hash_inputs(results, self._key_versions)
        for student, attempts in updated.items():
            self._remember(student, ScoreCheck(attempts, inputs[student], results.added_answers(student)))
        return is_saved


async def _save_reviews(
    session: Session, quiz: QuizRow, reviews: Mapping[int, QuizReview], released: Collection[int]
) -> bool:
    """Save results by student, and let those in `released` read theirs. Return False without a quorum."""
    drafts = {}
    for student, review in reviews.items():
        if student not in released:
            drafts[student] = review
            continue
        sent = await save_record(
            session, review, course=quiz.course, assignment=quiz.assignment, student=student, release=True
        )
        if sent.is_pending:
            return False
    return await save_student_records(session, drafts, course=quiz.course, assignment=quiz.assignment)


def _hash_inputs(results: QuizResults, key_versions: Sequence[int]) -> dict[int, int]:
    """Return a hash of everything that each student's scores are computed from."""
    marks: dict[int, set[object]] = {}
    for (student, item, slot), mark in results.marks.items():
        marks.setdefault(student, set()).add((item, slot, mark))
    key = tuple(key_versions), frozenset(results.quiz.withdrawn)
    answers: dict[int, object] = {
        student: tuple(history.row.submission for history in histories)
        for student, histories in results.histories.items()
    }
    for student, source in results.scripts.sources.items():
        answers[student] = source.script, frozenset(source.decisions)
    return {student: hash((key, frozenset(marks.get(student, ())), answers[student])) for student in answers}


def _find_saved(
    results: QuizResults, row: GradingRow, reviewed: int | None, stored: StoredResults | None
) -> dict[int, SavedScore]:
    if results.quiz.kind.has_scripts:
        return find_saved_script_score(row, stored)
    return find_saved_scores(row, results.histories[row.student], reviewed, stored or ())


def _recompute_saved_scores(
    results: QuizResults, rows: Sequence[GradingRow], reviews: Mapping[int, QuizReview]
) -> dict[int, dict[int, SavedScore]]:
    """Return the saved scores that can be established without downloading the stored results.

    If a student's recomputed results have the stored hash, they are the saved results. Others are left out.
    """
    saved = {}
    for row in rows:
        attempt = results.counted(row.student)
        review = reviews.get(row.student)
        if attempt and review and hashlib.sha256(results.encode_review(attempt)).digest() == review.digest:
            source = attempt.source
            reviewed = None if isinstance(source, ScriptSource) else source.history.row.attempt
            stored = [(scored.response, scored.origin, scored.result) for scored in attempt.responses]
            saved[row.student] = _find_saved(results, row, reviewed, stored)
    return saved


def _append_attempt(histories: list[AttemptHistory], history: AttemptHistory) -> None:
    if history.row.reopenings and histories:
        earlier = histories.pop()
        history = replace(history, replaced=(*earlier.replaced, earlier))
    histories.append(history)


def _next_batch(
    results: QuizResults, remaining: deque[GradingRow], digests: Mapping[int, bytes]
) -> dict[int, _NewScore]:
    """Consume rows until a batch is full, and return the scores that are not stored yet, by student."""
    batch: dict[int, _NewScore] = {}
    size = 0
    while remaining and len(batch) < _BATCH_STUDENTS and size < _BATCH_BYTES:
        row = remaining.popleft()
        if row.decryption_error:
            continue  # Its saved scores are unknown, and a new review would replace them.
        find_score = _new_score if row.student in results.students else _cleared_score
        if score := find_score(results, row, digests.get(row.student)):
            batch[row.student] = score
            size += len(score.review)
    return batch


def _new_score(results: QuizResults, row: GradingRow, stored_digest: bytes | None) -> _NewScore | None:
    attempt = results.counted(row.student)
    if attempt is None or (attempt.total is None and row.saved_grade is None):
        return None  # Without a draft, it stays in the queue of work to grade.
    attempts = (attempt.score, *attempt.rivals)
    kept = results.kept_attempts([row])
    reviewed = attempt
    if attempt.total is None:  # A kept attempt may count again, and only its review has its points.
        reviewed = next((other for other in kept if other.kept_total is None), attempt)
    review = results.encode_review(reviewed)
    digest = hashlib.sha256(review).digest()
    if digest == stored_digest and _has_scores(row, attempts):
        return None
    stored = tuple(scored.result for scored in reviewed.responses)
    only_adds_answers = (
        results.release.answers == "shown"
        and stored_digest == _digest_without_answers(results, reviewed)
        and _has_scores(row, attempts)
    )
    return _NewScore(row.submission, attempts, review, digest, stored, bool(kept), only_adds_answers)


def _digest_without_answers(results: QuizResults, attempt: ScoredAttempt) -> bytes:
    review = attempt.source.encode_review(results.key, attempt.reviewed_responses, show_answers=False)
    return hashlib.sha256(review).digest()


def _cleared_score(results: QuizResults, row: GradingRow, stored_digest: bytes | None) -> _NewScore | None:
    """Return an empty score for a student whose script is gone, or None if nothing should be cleared.

    The old score and results must go, because they may have come from another student's pages.
    """
    if results.scripts.unscored.get(row.student) is UnscoredReason.LOCKED:
        return None
    review = encode_script_review(results.key, (), (), show_answers=False)
    digest = hashlib.sha256(review).digest()
    if stored_digest in (None, digest) and not saved_attempts(row):
        return None
    return _NewScore(None, (), review, digest, (), is_kept=False)

"""Turns submitted quiz attempts into draft grades, in a staff member's app.

Scores are always derived from the signed answers, the current key and the graders' marks, so scoring can be
interrupted and repeated. A grade holds the score as its only criterion: points that a grader adds by hand
are then an adjustment, which survives regrading.
"""

import asyncio
import contextlib
import hashlib
from collections import deque
from collections.abc import Callable, Collection, Mapping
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
from lms_desktop.assessment.prompts import Response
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
from lms_desktop.client.courses.scheme import load_scheme
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.grading.grades import (
    GradingRoster,
    GradingRow,
    load_grading_roster,
    update_grade_drafts,
)
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.quizzes.collecting import (
    AttemptHistory,
    AttemptVersion,
    collect_attempts,
    load_attempt_histories,
)
from lms_desktop.client.quizzes.publishing import QuizPaper, load_quiz, load_staff_paper
from lms_desktop.client.quizzes.review import encode_review, review_record
from lms_desktop.client.records import load_records, save_record, save_student_records
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.lateness import NO_GRANTED_TIME, GrantedTime, count_late_days
from lms_desktop.school.quizzes.quiz_records import QuizAnswerKey, QuizMark, QuizReview
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.trust.primitives import domain_tag, keyed_hash
from lms_desktop.wire import encode

_CRITERION: Final = 1
_MARK_TAG: Final = domain_tag("quiz-mark")
_MAX_SINGLE_READS: Final = 8
_BATCH_STUDENTS: Final = 100
_BATCH_BYTES: Final = 4_000_000
_MarkAddress = tuple[int, int, int]


@dataclass(frozen=True, slots=True)
class ScoredAttempt:
    """One version of an attempt, with its questions in the order that the student saw.

    `rivals` are the other attempts that could count under another due date or late policy.
    """

    history: AttemptHistory
    version: AttemptVersion
    responses: tuple[ScoredResponse, ...]
    rivals: AttemptScores = ()

    @property
    def score(self) -> AttemptScore:
        """The total, with the time that decides its late deduction. Reopening does not change that."""
        first = self.history.replaced[0].submitted if self.history.replaced else None
        submission = (first or self.version).submission
        return AttemptScore(submission.penalty_time if submission else None, self.total)

    @property
    def total(self) -> int | None:
        """Hundredths earned, or None while a response is ungraded."""
        return attempt_total(self.responses)

    @property
    def graded_total(self) -> int:
        """Hundredths earned so far."""
        return max(0, sum(scored.points or 0 for scored in self.responses))


@dataclass(frozen=True, slots=True, repr=False)
class QuizResults:
    """Everything that scores depend on. Call the methods that cover the whole class in a thread.

    Attributes:
        histories: The submitted attempts by student, oldest first, without those that a reopening replaced.
        marks: By (student, item, slot).
    """

    quiz: QuizRow
    paper: QuizPaper
    key: QuizKey
    roster: GradingRoster
    histories: Mapping[int, list[AttemptHistory]]
    marks: Mapping[_MarkAddress, ResponseMark]
    late: LatePolicy
    granted: Mapping[tuple[int, int], GrantedTime] = field(default_factory=dict, kw_only=True)
    _scored: dict[tuple[Response, int, ResponseMark], ScoredResponse] = field(
        default_factory=dict, init=False, compare=False
    )

    def mark(self, version: AttemptVersion, response: Response) -> ResponseMark:
        """Return a response's mark, which is empty if no grader has set one."""
        return self.marks.get(_mark_address(version, response), ResponseMark())

    def score(self, history: AttemptHistory, version: AttemptVersion) -> ScoredAttempt:
        """Score one version of an attempt."""
        given, scored = {response.item: response for response in version.save.answers.responses}, []
        for prompt in history.prompts(self.paper):
            response = given.get(prompt.item, Response(prompt.item))
            item, mark = self.key.items[prompt.item], self.mark(version, response)
            known = self._scored.get((response, prompt.points, mark))  # Many students give the same answer.
            if known is None:
                known = score_response(
                    item, prompt, response, mark, is_withdrawn=prompt.item in self.quiz.withdrawn
                )
                self._scored[response, prompt.points, mark] = known
            scored.append(
                ScoredResponse(prompt, response, known.result, known.is_manual, known.review_reason)
            )
        return ScoredAttempt(history, version, tuple(scored))

    def counted(self, student: int) -> ScoredAttempt | None:
        """Return the attempt that gives a student's grade, or None if they have none or one is unreadable."""
        histories = self.histories.get(student, [])
        attempts = [self.score(history, history.submitted) for history in histories if history.submitted]
        if not attempts or len(attempts) < len(histories):
            return None
        if len(attempts) == 1:
            return attempts[0]
        row = next(row for row in self.roster.rows if row.student == student)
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
        """Return the draft that scoring would give a student, counting ungraded responses as 0."""
        if (attempt := self.counted(row.student)) is None:
            return None
        return _grade_with(
            row, (structs.replace(attempt.score, points=attempt.graded_total), *attempt.rivals), grader=0
        )

    def all_counted(self) -> dict[int, ScoredAttempt]:
        """Return each student's counted attempt."""
        return {student: attempt for student in self.histories if (attempt := self.counted(student))}

    def analyse(self) -> dict[int, ItemStatistics]:
        """Analyse first attempts, because later ones are not independent of them."""
        first = [histories[0] for histories in self.histories.values() if histories]
        return analyse_items(
            [self.score(history, history.submitted).responses for history in first if history.submitted]
        )

    def with_key(self, key: QuizKey) -> Self:
        """Return the results that a corrected key would give."""
        return replace(self, key=key)

    def with_settings(self, settings: QuizSettings) -> Self:
        """Return the results that other settings would give."""
        return replace(self, quiz=structs.replace(self.quiz, settings=settings))

    def with_withdrawn(self, item: int, withdrawn: bool) -> Self:
        """Return the results that withdrawing or reinstating a question would give."""
        items = {*self.quiz.withdrawn, item} if withdrawn else set(self.quiz.withdrawn) - {item}
        return replace(self, quiz=structs.replace(self.quiz, withdrawn=tuple(items)))


def _mark_address(version: AttemptVersion, response: Response) -> _MarkAddress:
    """A mark follows its response into other versions of the attempt, and never applies to another text."""
    slot = int.from_bytes(keyed_hash(version.save.key, _MARK_TAG, encode(response))[:6])
    return version.save.value.author, response.item, slot


def _grade_with(row: GradingRow, attempts: AttemptScores, grader: int) -> GradeContent:
    grade = row.latest_grade or GradeContent()
    if row.has_stale_zero:  # it must not become the score of an attempt that awaits review
        grade = structs.replace(grade, points=None)
    criterion = Criterion(
        _CRITERION, _("Quiz questions"), CriterionKind.POINTS, row.scale.unapply(row.points)
    )
    scores = set_score(grade.scores, _CRITERION, grader, RubricSelection((), attempts[0].points))
    grade = rescore_grade(grade, row.points, Rubric((criterion,), row.scale), scores)
    assert grade.rubric is not None
    return structs.replace(grade, rubric=structs.replace(grade.rubric, attempts=attempts))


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


class QuizScorer:
    """Loads and scores one quiz for `students`, or all whom the user teaches. It caches key and answers."""

    def __init__(
        self,
        session: Session,
        assignment: int,
        former: tuple[int, ...] = (),
        students: Collection[int] | None = None,
    ) -> None:
        self._session, self._assignment = session, assignment
        self._former, self._students = former, students
        self._results: QuizResults | None = None
        self._key_versions: list[int] = []
        self._sent_forks: set[bytes] = set()
        self._queued_marks: dict[_MarkAddress, tuple[int, ResponseMark]] = {}
        self._load_lock = asyncio.Lock()
        self._score_lock = session.grade_locks[assignment, 0]  # shared by all scorers of this quiz

    async def load(self, *, reread: bool = False) -> QuizResults:
        """Return the current results. Raises like `load_staff_paper`.

        Args:
            reread: Also look for autosaves that have turned up since their attempt was read.
        """
        async with self._load_lock:
            session, last = self._session, self._results
            quiz = await load_quiz(session, self._assignment)
            keys = await load_records(session, QuizAnswerKey, course=quiz.course, assignment=quiz.assignment)
            versions = [record.row.item for record in keys]
            paper = (
                last.paper
                if last and versions == self._key_versions and quiz.settings == last.quiz.settings
                else await load_staff_paper(session, quiz)
            )
            assert paper.answer_key is not None
            roster = await load_grading_roster(
                session,
                assignment=quiz.assignment,
                previous=last.roster if last else None,
                former=self._former,
                students=self._students,
            )
            histories = await self._load_histories(quiz, roster, None if reread else last)
            self._results = QuizResults(
                quiz,
                paper,
                paper.answer_key,
                roster,
                histories,
                await self._load_marks(quiz),
                (await load_scheme(session, quiz.course)).late,
                granted=await load_granted_time(session, [quiz.assignment], histories.keys()),
            )
            self._key_versions = versions
            return self._results

    async def _load_histories(
        self, quiz: QuizRow, roster: GradingRoster, last: QuizResults | None
    ) -> dict[int, list[AttemptHistory]]:
        seen = {row.student: row.versions for row in last.roster.rows} if last else {}
        histories: dict[int, list[AttemptHistory]] = {}
        for row in roster.rows:
            if row.versions:
                known = last.histories[row.student] if last and seen.get(row.student) == row.versions else []
                histories[row.student] = [] if any(history.error for history in known) else known
        stale = {student for student, known in histories.items() if not known}
        for student in stale if len(stale) <= _MAX_SINGLE_READS else {0, *stale.intersection(self._former)}:
            wanted = {student} if student else stale.difference(self._former)
            for history in await load_attempt_histories(self._session, quiz, student):
                if history.row.student in wanted and history.row.submission is not None:
                    _append_attempt(histories[history.row.student], history)
        return histories

    async def _load_marks(self, quiz: QuizRow) -> dict[_MarkAddress, ResponseMark]:
        uncommitted = await self._session.uncommitted_ids()
        records = await load_records(
            self._session, QuizMark, course=quiz.course, assignment=quiz.assignment, skip_locked=True
        )
        marks = {
            (record.row.student, record.content.item, record.row.slot): record.content.mark
            for record in records
        }
        return marks | {
            address: mark for address, (sent, mark) in self._queued_marks.items() if sent in uncommitted
        }

    async def save_mark(self, attempt: ScoredAttempt, response: Response, mark: ResponseMark) -> WriteResult:
        """Queue a mark. The next `score` includes it in the grade."""
        student, item, slot = _mark_address(attempt.version, response)
        sent = await save_record(
            self._session,
            QuizMark(item, mark),
            course=attempt.history.row.course,
            assignment=self._assignment,
            student=student,
            slot=slot,
            wait_s=0,
        )
        self._queued_marks[student, item, slot] = sent.record_id, mark
        return sent

    async def score(
        self, on_progress: Callable[[int, int], None] = lambda done, total: None, *, reread: bool = False
    ) -> bool:
        """Commit forked versions, and save the draft grades and reviews that are out of date.

        Returns:
            False if it stopped for lack of a quorum. Call it again later.
        """
        async with self._score_lock:
            session, results = self._session, await self.load(reread=reread)
            quiz = results.quiz
            rows = [row for row in results.roster.rows if row.versions]
            is_archived = results.roster.row.archived or results.roster.course.archived
            if quiz.settings.practice or is_archived or not rows:
                return True
            if not (await session.status()).quorum:
                return False
            await self._commit_forks(
                quiz, [history for row in rows for history in results.histories[row.student]]
            )
            reviews = await load_records(
                session, QuizReview, course=quiz.course, assignment=quiz.assignment, skip_locked=True
            )
            digests = {record.row.student: record.content.digest for record in reviews}
            # A colleague may just have returned an attempt. Its review must not get the key back.
            results = replace(results, quiz=await load_quiz(session, quiz.assignment))
            remaining = deque(rows)
            while changed := await asyncio.to_thread(_next_batch, results, remaining, digests):
                on_progress(len(rows) - len(remaining) - len(changed), len(rows))
                if not await self._store(results, changed, digests):
                    return False
            return True

    async def _commit_forks(self, quiz: QuizRow, histories: list[AttemptHistory]) -> None:
        """Try each fork once. One that is rejected, for example by a quota, must not hold back the class."""
        for history in histories:
            forks = {version.save.value.signature for version in history.versions if not version.submission}
            if history.error is None and not forks <= self._sent_forks:
                with contextlib.suppress(CommandRejectedError, InvalidInputError):
                    await collect_attempts(self._session, quiz, [history])
                self._sent_forks |= forks

    async def _store(
        self, results: QuizResults, scores: Mapping[int, _NewScore], digests: Mapping[int, bytes]
    ) -> bool:
        """Save a new draft even if the total is the same, so that a changed review can be released."""
        session, quiz = self._session, results.quiz
        await session.require_supported([score.results for score in scores.values()])
        reviews = {
            student: await review_record(session, score.review, score.digest)
            for student, score in scores.items()
            if score.digest != digests.get(student)
        }
        if not await save_student_records(session, reviews, course=quiz.course, assignment=quiz.assignment):
            return False

        def update(row: GradingRow) -> GradeContent | None:
            score = scores[row.student]
            if row.submission != score.submission or row.decryption_error:
                return None
            return _grade_with(row, score.attempts, session.person.number)

        return await update_grade_drafts(session, results.roster, scores.keys(), update)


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
        attempt = results.counted(row.student)
        if attempt is None or (attempt.total is None and row.saved_grade is None):
            continue  # Without a draft, it stays in the queue of work to grade.
        history, attempts = attempt.history, (attempt.score, *attempt.rivals)
        review = encode_review(
            results.key,
            history.row.attempt,
            history.number,
            attempt.responses,
            show_answers=results.quiz.shows_answers(row.student),
        )
        digest = hashlib.sha256(review).digest()
        if digest != digests.get(row.student) or not _has_scores(row, attempts):
            batch[row.student] = _NewScore(
                row.submission, attempts, review, digest, tuple(scored.result for scored in attempt.responses)
            )
            size += len(review)
    return batch

"""Staff's view of every version of an attempt, and collecting the answers that no student submitted."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain
from typing import Final

from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.client.errors import CannotDecryptError, ClientError, NodeRequestError
from lms_desktop.client.quizzes.autosaves import RETENTION_S, SignedAnswers, distinct_saves, read_autosaves
from lms_desktop.client.quizzes.merging import disagree, merge_responses
from lms_desktop.client.quizzes.proctoring import GRACE_MS, load_taught_attempts
from lms_desktop.client.quizzes.publishing import QuestionSet
from lms_desktop.client.quizzes.submitting import (
    list_queued_attempts,
    match_autosaves,
    read_submitted_answers,
    submit_answers,
)
from lms_desktop.client.quizzes.timing import cluster_time, load_extra_time
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.quizzes.quizzes import AttemptRow, QuizRow
from lms_desktop.school.submissions.submissions import SubmissionRow, list_assignment_submissions

MAX_CONCURRENT_READS: Final = 8
MAX_COLLECTED_VERSIONS: Final = 8


@dataclass(frozen=True, slots=True)
class AttemptVersion:
    """One version of an attempt's answers: a submission or an autosave.

    `save.answers.time` is when the student's computer says that the answers last changed.

    Attributes:
        submission: None if it is only an autosave so far.
        received: When another computer is known to have had it, in cluster time.
        is_late: It was received after the deadline, or it `is_displaced`. Screens then show both times.
        is_displaced: The autosave arrived in time, but was not submitted in time and disagrees with the last
            to arrive. It counts as late, because a modified app could otherwise choose among its saves after
            the deadline.
    """

    save: SignedAnswers
    submission: SubmissionRow | None
    received: int
    is_late: bool
    is_displaced: bool = False

    @property
    def is_collectable(self) -> bool:
        """Whether this version is an unsubmitted autosave that may be collected without staff choosing it."""
        return self.submission is None and not self.save.is_quarantined

    @property
    def can_fill_blanks(self) -> bool:
        """Whether its answers count for the questions that the version which counts never answered."""
        is_rejected = self.submission is not None and self.submission.is_rejected
        return not (self.is_late or is_rejected or self.save.is_quarantined)


@dataclass(frozen=True, slots=True)
class AttemptHistory:
    """An attempt with all its distinct versions.

    Attributes:
        versions: The one that counts comes first; while the attempt is open, the newest autosave. Any others
            come from a second computer or arrived later. `responses` adds them up.
        error: Why a submission whose answers may count could not be read, or None.
        is_start_missing: A disaster recovery lost its start, so its time limit cannot be checked.
        handed_in_at: When the student's own submission ended it (Unix ms). None if staff collected it first.
        replaced: The submitted attempts that it continues after reopenings, oldest first. Set by scoring.
    """

    row: AttemptRow
    deadline: int | None
    versions: tuple[AttemptVersion, ...]
    error: ClientError | None
    is_start_missing: bool
    handed_in_at: int | None = None
    replaced: tuple[AttemptHistory, ...] = ()

    @property
    def submitted(self) -> AttemptVersion | None:
        """The version to score, or None if the attempt is open or unreadable."""
        return self.versions[0] if self.row.submission is not None and self.error is None else None

    @property
    def number(self) -> int:
        """The attempt number from which the student's questions were drawn.

        If a disaster recovery lost the attempt's start, the ledger's number may be wrong. The number in the
        student's own save is then used, if it is plausible.
        """
        claimed = self.versions[0].save.answers.number if self.is_start_missing and self.versions else 0
        return claimed if 1 <= claimed <= max(self.row.quiz.attempts, self.row.number) else self.row.number

    @property
    def first_attempt(self) -> int:
        """The attempt's ID before any reopening."""
        return (self.replaced[0] if self.replaced else self).row.attempt

    @property
    def has_late_answers(self) -> bool:
        return any(version.is_late for version in self.versions)

    @property
    def needs_choice(self) -> bool:
        """Whether staff should choose a version, because another has an answer that does not count.

        Answers that merely came too late to fill a blank are left to `has_late_answers`.
        """
        if len(self.versions) < 2:
            return False
        leading, *others = self.versions
        counted = self.responses(leading)
        items = {response.item for response in counted}
        for other in others:
            if leading.save.covers(other.save):
                continue
            responses = other.save.answers.responses
            has_more = any(response.is_answered and response.item not in items for response in responses)
            if disagree(counted, responses) or (has_more and not other.is_late):
                return True
        return False

    @property
    def awaits_choice(self) -> bool:
        """Whether it `needs_choice`, and staff have not chosen a version since the last one arrived."""
        if not self.needs_choice:
            return False
        leading, *others = self.versions
        chosen = leading.submission
        if chosen is None or not chosen.is_collected or chosen.replaces is None:  # See `choose_version`.
            return True
        return any(other.received > chosen.timestamp for other in others)

    def responses(self, version: AttemptVersion) -> tuple[Response, ...]:
        """Return the answers that are scored if this version counts: its own, then those that fill blanks."""
        others = [other for part in self.replaced for other in part.versions]
        others += [other for other in self.versions if not self._is_changed_after_hand_in(other)]
        forks = [other.save for other in others if other is not version and other.can_fill_blanks]
        return merge_responses(version.save, forks)

    def _is_changed_after_hand_in(self, version: AttemptVersion) -> bool:
        """Return whether she went on answering on another computer after she had submitted the attempt.

        Without a time limit that could be days later, so staff decide. Either time can show that she did not.
        """
        changed_at = min(version.save.answers.time, version.received)
        return self.handed_in_at is not None and changed_at > self.handed_in_at

    def added_responses(self, version: AttemptVersion) -> list[Response]:
        """Return those of `responses` that come from other versions."""
        own = {response.item for response in version.save.answers.responses}
        return [each for each in self.responses(version) if each.is_answered and each.item not in own]

    def penalty_time(self, version: AttemptVersion | None) -> int | None:
        """Return the time that decides a version's late deduction.

        Reopening does not change it, and neither does choosing the answers from her other computer.
        """
        if self.replaced and (first := self.replaced[0]).submitted:
            return first.penalty_time(first.submitted)
        if version is None or version.submission is None:
            return None
        return version.submission.penalty_time or self.handed_in_at

    def prompts(self, question_set: QuestionSet) -> tuple[ItemPrompt, ...]:
        """Return the questions that the student saw."""
        return question_set.draw(self.row.student, self.number)


async def load_attempt_histories(
    session: Session,
    quiz: QuizRow,
    student: int = 0,
    on_progress: Callable[[int, int], None] = lambda done, total: None,
    grace_ms: int = GRACE_MS,
) -> list[AttemptHistory]:
    """Read the attempts of one student, or of all whom the user teaches. One bad attempt stops no other."""
    taught = await load_taught_attempts(session, quiz, student)
    now = await cluster_time(session)
    saves = await read_autosaves(session, quiz, taught.access)
    extra = await load_extra_time(session, quiz.course)
    submissions = defaultdict(list)
    for submission in await session.query(list_assignment_submissions, quiz.assignment):
        submissions[submission.student, submission.attempt].append(submission)  # A rejected one can name any.
    matched = await match_autosaves(session, list(chain(*submissions.values())), saves)

    async def load(row: AttemptRow) -> AttemptHistory:
        deadline = row.deadline(extra.get(row.student, 0))
        cutoff = None if deadline is None else deadline + grace_ms
        submitted = submissions[row.student, row.attempt]
        autosaved = [*saves.get(row.attempt, []), *taught.lost_saves(row, saves)]
        versions = _VersionList(row, submitted, autosaved, cutoff, now)
        error = await versions.add_submissions(session, matched)
        versions.add_autosaves()
        await versions.add_rejected(session)
        accepted = (sent for sent in submitted if not sent.is_rejected)
        first = min(accepted, key=lambda sent: sent.position, default=None)
        return AttemptHistory(
            row,
            deadline,
            tuple(versions.items),
            error,
            is_start_missing=row.attempt not in taught.started,
            handed_in_at=None if first is None else first.penalty_time,
        )

    histories: list[AttemptHistory] = []
    for start in range(0, len(taught.rows), MAX_CONCURRENT_READS):
        on_progress(start, len(taught.rows))
        histories += await asyncio.gather(*map(load, taught.rows[start : start + MAX_CONCURRENT_READS]))
    return histories


class _VersionList:
    """Collects the distinct versions of one attempt, and judges which are late.

    Args:
        cutoff: The deadline with its grace period, in cluster time, or None.
    """

    def __init__(
        self,
        row: AttemptRow,
        submissions: Sequence[SubmissionRow],
        autosaved: Sequence[SignedAnswers],
        cutoff: int | None,
        now: int,
    ) -> None:
        self.items: list[AttemptVersion] = []
        self._attempt = row.attempt
        self._counted = row.submission
        self._submissions = [sent for sent in submissions if not sent.is_rejected]
        self._rejected = [sent for sent in submissions if sent.is_rejected]
        self._autosaved = autosaved
        self._cutoff = cutoff
        self._now = now
        # Unless the log had the result in time, a modified app could pick any of its saves afterwards.
        self._is_undecided = self._is_after_cutoff(
            min([now, *(sent.timestamp for sent in self._submissions)])
        )
        self._last = _last_save(autosaved, cutoff, now) if cutoff is not None and self._is_undecided else None
        is_retained = now < row.started + RETENTION_S * 1000
        self._has_evidence = is_retained or any(save.age_ms is not None for save in autosaved)

    async def add_submissions(
        self, session: Session, matched: Mapping[int, SignedAnswers]
    ) -> ClientError | None:
        """Add the submissions, starting with the one that counts. Return why one is unreadable.

        Another one that is damaged is skipped. One that is only unreachable may have answers that count.
        """
        error = None
        for submission in sorted(self._submissions, key=lambda other: other.submission != self._counted):
            try:
                save = matched.get(submission.submission) or await read_submitted_answers(session, submission)
            except (CannotDecryptError, NodeRequestError) as failure:
                if submission.submission == self._counted or isinstance(failure, NodeRequestError):
                    error = error or failure
                continue
            if self._is_new(save):
                self._add(save, submission)
        return error

    def add_autosaves(self) -> None:
        """Add the autosaves that differ from the versions so far. Those of a lost start come last."""
        own = [save for save in self._autosaved if save.value.attempt == self._attempt]
        for saves in (own, self._autosaved):
            for save in distinct_saves(saves, [version.save for version in self.items]):
                self._add(save, None)
        if self._last and self._is_new(self._last):
            self._add(self._last, None)

    async def add_rejected(self, session: Session) -> None:
        """Add the rejected submissions. They come last, so that they do not count or delay collecting."""
        for submission in self._rejected:
            with suppress(CannotDecryptError, NodeRequestError):
                save = await read_submitted_answers(session, submission)
                if self._is_new(save):
                    self._add(save, submission)

    def _is_new(self, save: SignedAnswers) -> bool:
        return all(version.save.answers.responses != save.answers.responses for version in self.items)

    def _is_after_cutoff(self, time: int) -> bool:
        return self._cutoff is not None and time > self._cutoff

    def _add(self, save: SignedAnswers, submission: SubmissionRow | None) -> None:
        received = _first_received(save, submission, self._autosaved, self._now)
        is_late = self._is_after_cutoff(received)
        is_displaced = not is_late and self._is_displaced(save, submission)
        self.items.append(AttemptVersion(save, submission, received, is_late or is_displaced, is_displaced))

    def _is_displaced(self, save: SignedAnswers, submission: SubmissionRow | None) -> bool:
        last = self._last
        agrees_with_last = last is not None and not disagree(last.answers.responses, save.answers.responses)
        if agrees_with_last or not self._is_undecided:
            return False
        if submission is not None and submission.is_collected:  # Staff recorded their finding.
            return self._is_after_cutoff(submission.queued_at)
        return self._has_evidence


def _last_save(autosaved: Sequence[SignedAnswers], cutoff: int, now: int) -> SignedAnswers | None:
    """Return the last save that arrived by `cutoff`, or None if there is none or it was overwritten since.

    Only the storage nodes' observations count, because the student's app chooses versions and ancestors.
    Checkpoints say nothing about later saves, so they stand in only if the storage nodes have no autosave.
    """
    arrivals = [(now - save.age_ms, save) for save in autosaved if save.age_ms is not None] or [
        (save.checkpointed, save) for save in autosaved if save.checkpointed is not None
    ]
    for time, save in sorted(arrivals, key=lambda arrival: -arrival[0]):
        if time <= cutoff and (save.followed_age_ms is None or now - save.followed_age_ms > cutoff):
            return save
    return None


def _first_received(
    save: SignedAnswers, submission: SubmissionRow | None, autosaved: Sequence[SignedAnswers], now: int
) -> int:
    copies = [other for other in autosaved if other.answers.responses == save.answers.responses]
    times = [now - other.age_ms for other in copies if other.age_ms is not None]
    times += [other.checkpointed for other in copies if other.checkpointed is not None]
    if submission is not None and submission.is_collected:
        times.append(submission.queued_at)
    elif submission is not None:
        times.append(min(submission.timestamp, submission.earliest_attestation or submission.timestamp))
    return min(times, default=now)


async def collect_attempts(
    session: Session, quiz: QuizRow, attempts: Sequence[AttemptHistory]
) -> list[OutboxItem]:
    """Commit the versions of these attempts that are only autosaves, labelled as collected.

    An open attempt ends with its newest version. Other versions are kept beside the one that counts, so pass
    submitted attempts too. An attempt without any reachable autosave stays open.

    Returns:
        The outbox items. Those that are not settled are waiting for a quorum.
    """
    queued = await list_queued_attempts(session)
    items = []
    for attempt in attempts:
        if attempt.row.attempt in queued or attempt.error is not None:
            continue
        versions = [
            version for version in attempt.versions[:MAX_COLLECTED_VERSIONS] if version.is_collectable
        ]
        for version in versions:
            items.append(await _collect(session, quiz, attempt, version))
            if len(versions) > 1 and not (await _wait(session, items[-1])).state.is_settled:
                break  # The first to commit counts, so the others must not overtake it.
    for position, item in enumerate(items):
        items[position] = await _wait(session, item)
        if not items[position].state.is_settled:
            break
    return items


async def choose_version(
    session: Session, quiz: QuizRow, attempt: AttemptHistory, version: AttemptVersion
) -> OutboxItem:
    """Make another version of an attempt the one that counts. The previous one is kept."""
    return await _wait(session, await _collect(session, quiz, attempt, version, attempt.row.submission))


async def _collect(
    session: Session,
    quiz: QuizRow,
    attempt: AttemptHistory,
    version: AttemptVersion,
    replaces: int | None = None,
) -> OutboxItem:
    """Queue a version of an attempt as a collected submission, with the time at which it was received.

    A displaced version (see `AttemptVersion`) gets the current time instead. It then still counts as late
    once the autosaves that show its displacement have expired.
    """
    received = await cluster_time(session) if version.is_displaced else version.received
    return await submit_answers(
        session, quiz, version.save, replaces=replaces, received=received, attempt=attempt.row.attempt
    )


async def _wait(session: Session, item: OutboxItem) -> OutboxItem:
    return await session.wait_for_outcome(item, item.label)

"""Loads the grading list: one row per student, with their submissions and decrypted grades.

Start at `load_grading_list`. The functions that save and release grades take its `GradingRow`, which
records what the grader saw.

A student can submit several times, and each submission is called a version. A grade refers to one of them,
"the version that counts", and keeps referring to it until staff choose another. There are two exceptions. A
quiz's settings decide which attempt counts. And if work arrives after a zero for missing work, that work
becomes the version to grade.

For a test on paper, the work is a script: the student's scanned pages. A grade stores a digest of the
script that the grader saw, so that staff can be warned if its pages change later.
"""

import asyncio
import dataclasses
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from msgspec.structs import asdict, replace

from lms_desktop.assessment.rubrics import Rubric, Scores
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses.course import get_assignment, get_course
from lms_desktop.client.courses.file_requirements import find_missing_files
from lms_desktop.client.courses.granted_time import excuse_granted_time
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.errors import CannotDecryptError, NodeRequestError
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.generated_files import classify_paths
from lms_desktop.client.grading.automatic_scores import GivenScores, find_outdated_scores
from lms_desktop.client.grading.grade_autosaves import (
    SavedGradeForm,
    find_grade_forms,
    load_grade_form_if_newer,
)
from lms_desktop.client.grading.grade_revisions import grade_or_blank
from lms_desktop.client.grading.regrade_requests import Regrades, load_regrades
from lms_desktop.client.grading.rubric_scores import load_concurrent_scores, load_rubric, rescore_grade
from lms_desktop.client.grading.scripts.script_status import ScriptStatus, load_script_statuses
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.grading.version_doubts import VersionDoubt, find_version_doubt
from lms_desktop.client.keys.encryption import SUBMISSION, GradeContent, SubmissionContent
from lms_desktop.client.session import Session
from lms_desktop.client.statuses import awaits_marks, grade_result
from lms_desktop.client.submissions.decryption import DecryptedSubmission, load_file_list
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow, RequiredFile
from lms_desktop.school.courses.courses import CourseRow, list_members
from lms_desktop.school.gradebook.gradebook import list_submission_times
from lms_desktop.school.grading.grades import GradeRow, list_grades_by_id
from lms_desktop.school.queries import IdFilter
from lms_desktop.school.records import list_unreleased_attachments
from lms_desktop.school.submissions.partners import PartnerRow, list_partners
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, list_assignment_statuses
from lms_desktop.school.submissions.submissions import SubmissionRow, list_assignment_submissions
from lms_desktop.school.submissions.work_status import GradeResult, WorkFacts
from lms_desktop.school.years import CourseScope


class GradingRow(SubmissionStatusRow, kw_only=True):
    """One student's status, submissions and decrypted grades for an assignment.

    Attributes:
        submission: The ID of the version that counts, which is the one that a saved grade will refer to.
            The student may have submitted a newer one; see `current_version`.
        versions: The student's submissions, newest first.
        saved_grade: The latest saved grade, draft or released, scored with the current rubric.
        decryption_error: Why `saved_grade` cannot be decrypted, or empty.
        other_grader_row: The row of `saved_grade`, if another grader wrote it.
        autosaved: A newer draft that exists only on this computer.
        released_grade: The grade that the student sees.
        has_signed_in: Whether the student has ever signed in.
        missing_files: Required files that the submission lacks.
        is_rescored: A rubric edit or another grader's scores changed `saved_grade` as it was loaded, and
            `save_rescored_drafts` has not yet written the result to the ledger.
        released_submission: The version that `released_grade` is for.
        declined_submission: See `VersionChoice.declined`.
        saved_choice: The version that `saved_grade` is for. If there is no grade, the current version.
        has_stale_zero: The grade is a zero for missing work, which has since arrived.
        first_post: For a discussion, the ID of the student's first post. It stands in for a submission, and
            `versions` is empty.
        script: For a test on paper, the student's scanned pages. `versions` is empty.
        partners: The pairs in which the student is the submitter or the partner.
        shared_submission: For a confirmed partner, the ID of the classmate's current submission.
        shared_times: The (ID, penalty time) of classmates' submissions that the student's grades may be for.
        has_copied_grade: `saved_grade` is an unedited copy of the submitter's grade.
        has_former_copy: The student has left the team from which it was copied. It was released before that.
        graded_at: When `saved_grade` was committed (Unix ms), or 0.
        is_release_unfinished: The grade was released without the annotations or quiz results that it had.
        is_waiting: `saved_grade` is the user's, and has yet to sync.
        outdated_scores: The automatic scores whose tests have since changed, apart from released ones.
    """

    versions: tuple[SubmissionRow, ...]
    saved_grade: GradeContent | None
    decryption_error: str
    other_grader_row: GradeRow | None
    autosaved: GradeContent | None
    released_grade: GradeContent | None
    has_signed_in: bool
    missing_files: tuple[RequiredFile, ...]
    is_rescored: bool = False
    has_regrade_request: bool = False
    has_rubric: bool = False
    released_submission: int | None = None
    declined_submission: int | None = None
    saved_choice: VersionChoice = VersionChoice()
    has_stale_zero: bool = False
    first_post: int | None = None
    script: ScriptStatus = ScriptStatus()
    partners: tuple[PartnerRow, ...] = ()
    shared_submission: int | None = None
    shared_times: tuple[tuple[int, int], ...] = ()
    has_copied_grade: bool = False
    has_former_copy: bool = False
    graded_at: int = 0
    is_release_unfinished: bool = False
    is_waiting: bool = False
    outdated_scores: Scores = ()

    def facts(self, now: int) -> WorkFacts:
        """Add what the grader knows: the decrypted grades and script, and any autosave on this computer."""
        is_changed = self.has_unreleased_changes or self.has_autosave
        draft = grade_result(self.latest_grade) if is_changed else GradeResult.NONE
        if self.decryption_error and not self.has_autosave:
            draft = GradeResult.UNREADABLE
        scores = self.latest_grade.scores if self.latest_grade and is_changed else ()
        facts = super().facts(now)
        return facts._replace(
            is_submitted=self.current_submission is not None,
            needs_grading=self.is_outdated or self.has_stale_zero,
            has_script_change=self.is_script_changed,
            released=grade_result(self.released_grade),
            draft=draft,
            has_rubric_scores=any(score.selection for score in scores),
        )

    @property
    def has_script(self) -> bool:
        """Whether the student has a confirmed script with pages, even if this user cannot decrypt them."""
        return bool(self.script.content.pages or self.script.error)

    @property
    def is_script_changed_since_grading(self) -> bool:
        """Whether the student's scanned pages have changed since the draft grade was entered.

        If the grade was entered before any page was scanned, the grader is assumed to have read the paper
        itself, so scanning it later is no change. A zero is the exception, because it may have been given
        for an absence.
        """
        grade = self.saved_grade
        if grade is None or grade.is_blank or not self.has_draft_grade or self.script.error:
            return False
        if not self.script.saved_digest:
            return self.has_script and grade.points == 0
        return self.script.saved_digest != self.script.digest

    @property
    def is_script_changed_since_release(self) -> bool:
        """Whether the grade is released, and the student does not see the script as it is now."""
        return self.released_at is not None and self.script.differs_from_release(self.released_at)

    @property
    def is_script_changed(self) -> bool:
        """Whether the scanned pages changed after grading or release, so staff must check them again."""
        return self.is_script_changed_since_grading or self.is_script_changed_since_release

    @property
    def current_version(self) -> SubmissionRow | None:
        """The student's latest submission, unless they have unsubmitted it."""
        return next((version for version in self.versions if version.is_current), None)

    @property
    def current_submission(self) -> int | None:
        """The ID of `current_version`, or else `first_post` or `shared_submission`."""
        version = self.current_version
        return (self.first_post or self.shared_submission) if version is None else version.submission

    @property
    def counted_version(self) -> SubmissionRow | None:
        """The version that counts, or None if the grade is for no submission."""
        return self.find_version(self.submission)

    @property
    def version_to_grade(self) -> SubmissionRow | None:
        """The version that counts, unless a newer one awaits grading."""
        return self.current_version if self.is_outdated else self.counted_version

    @property
    def version_doubt(self) -> VersionDoubt | None:
        """Why staff should check which version counts, until they have chosen one."""
        if self.exempt or self.declined_submission == self.current_submission:
            return None
        return find_version_doubt(self.versions, self.released_submission)

    def awaits_version_choice(self, submitter: GradingRow) -> bool:
        """Return whether a first grade for the current version must wait until staff confirm the version.

        That is so if the student made another one last, or could lose points through a late sync.

        Args:
            submitter: The student who has the versions, which is this one unless the work is a team's.
        """
        doubt = submitter.version_doubt
        if doubt is None or not doubt.is_serious or self.submission != doubt.current.submission:
            return False
        return self.submission not in (self.released_submission, submitter.released_submission)

    def has_outdated_score(self, grade: GradeContent) -> bool:
        """Return whether the points of `grade` include an automatic score that autograding must replace."""
        has_total = grade.rubric is not None and grade.rubric.points is not None
        return self.has_rubric and has_total and any(score in self.outdated_scores for score in grade.scores)

    @property
    def has_released_automatic_score(self) -> bool:
        """Whether the student sees a score from the autograder. It stays when the tests change."""
        scores = self.released_grade.scores if self.released_grade else ()
        return any(score.selection and score.selection.automatic for score in scores)

    @property
    def has_score_of_deleted_tests(self) -> bool:
        """Whether the draft's points come from earlier tests, and no rubric is left to replace them in."""
        assessment = self.saved_grade.rubric if self.saved_grade else None
        is_untouched = assessment is not None and assessment.points is not None and not assessment.adjustment
        return bool(self.outdated_scores) and is_untouched and not self.has_rubric

    def find_version(self, submission: int | None) -> SubmissionRow | None:
        """Return the version with this ID, if there is one."""
        return next((version for version in self.versions if version.submission == submission), None)

    def penalty_time(self, submission: int | None) -> int | None:
        """Return the time (Unix ms) at which a version counts as submitted when its late penalty is computed.

        `submission` is the ID of a version, a shared submission or a first post. Any other ID gives None.
        """
        if (version := self.find_version(submission)) is not None:
            return version.penalty_time
        if submission is not None and submission == self.first_post:
            return self.submitted
        return dict(self.shared_times).get(submission or 0)

    @property
    def has_unconfirmed_partner(self) -> bool:
        """Whether the student has named a partner on whom staff have yet to decide."""
        return any(pair.submitter == self.student and not pair.is_confirmed for pair in self.partners)

    @property
    def accepts_copied_grade(self) -> bool:
        """Whether a copy of the submitter's grade would overwrite nothing that staff gave this partner.

        A copy may replace an earlier copy, or a zero or reminder for missing work that was entered before
        the confirmation. It never replaces feedback that the student has yet to receive.
        """
        if self.has_autosave or self.decryption_error:
            return False
        grade = self.saved_grade
        if grade is None or self.has_copied_grade:
            return True
        is_for_missing_work = self.saved_choice == VersionChoice() and not (grade.points or grade.scores)
        has_new_feedback = self.has_unreleased_changes and not replace(grade, points=None).is_blank
        is_confirmed_since = any(
            self.graded_at <= (pair.accepted_at or 0)
            for pair in self.partners
            if pair.partner == self.student
        )
        return is_for_missing_work and is_confirmed_since and not has_new_feedback

    def choice_for(self, grade: GradeContent) -> VersionChoice:
        """Return the version that `grade` will refer to when it is saved.

        If work arrives after a zero for missing work, the zero still refers to no submission until the
        grader changes the points or scores the rubric. Editing only the feedback therefore does not turn it
        into a zero for the new work.
        """
        has_total = grade.rubric is not None and grade.rubric.points is not None
        is_scored = has_total and grade.scores != (self.latest_grade or grade).scores
        if self.has_stale_zero and grade.points == 0 and not is_scored:
            return VersionChoice()
        return VersionChoice(self.submission, self.declined_submission)

    def with_choice(self, choice: VersionChoice) -> GradingRow:
        """Return a copy of this row whose grades are saved for another version."""
        return replace(
            self, submission=choice.submission, declined_submission=choice.declined, has_stale_zero=False
        )

    @property
    def latest_grade(self) -> GradeContent | None:
        """The local autosave if there is one, otherwise the saved grade."""
        return self.autosaved or self.saved_grade

    @property
    def has_autosave(self) -> bool:
        """Whether there is a draft that has not been committed."""
        return self.autosaved is not None

    @property
    def has_unreleased_changes(self) -> bool:
        """Whether the saved grade, or the work that it refers to, differs from what the student sees."""
        if self.is_script_changed_since_release or self.is_release_unfinished:
            return True
        saved = self.saved_grade, self.saved_choice.submission
        return self.saved_grade is not None and saved != (self.released_grade, self.released_submission)

    @property
    def is_partly_graded(self) -> bool:
        """Whether the latest grade is blank, lacks some marks or rubric scores, or has disputed ones."""
        grade = self.latest_grade
        if grade is None:
            return False
        return grade.is_blank or awaits_marks(grade) or bool(rubric_withhold_reason(self, grade))

    @property
    def has_submitted(self) -> bool:
        """Whether any version is neither held nor rejected, even one that the student unsubmitted."""
        return any(version.can_count for version in self.versions)

    @property
    def over_maximum(self) -> bool:
        """Whether the saved score exceeds the maximum, which the author's app should have prevented."""
        return self.saved_grade is not None and (self.saved_grade.points or 0) > self.points

    @property
    def is_outdated(self) -> bool:
        """Whether the student has submitted a newer version than the one that was graded.

        This is false once staff have chosen not to count the newer version.
        """
        graded = self.saved_grade is not None and not self.exempt
        return graded and self.current_submission not in (None, self.graded_submission)

    def for_version(self, number: int | None) -> tuple[GradingRow, str]:
        """Return a row for grading version `number`. With None, the grade is for no submission.

        Returns:
            The row, and a warning if the student has submitted a newer version (otherwise empty).

        Raises:
            KeyError: There is no such version, or it is held or rejected.
        """
        by_number = {version.number: version for version in self.versions if version.can_count}
        version = None if number is None else by_number[number]
        row = self
        if version != self.counted_version:
            row = self.with_choice(VersionChoice(None if version is None else version.submission))
        newest = self.current_version
        if newest is None or (version is not None and newest.number <= version.number):
            return row, ""
        if version is None:
            return row, _("Version {newest} has since been submitted.").format(newest=newest.number)
        note = _("Applies to version {n}; version {newest} has since been submitted.")
        return row, note.format(n=version.number, newest=newest.number)


@dataclass(frozen=True, slots=True)
class GradingList:
    """An assignment with a grading row for each student.

    Attributes:
        files: File lists by submission ID, for submissions that are or have been current.
        generated: The names of tool-generated files, by submission ID.
        hidden_names: For anonymous grading, the normalised words of all students' names and usernames.
            Empty until `rubrics.hide_names` fills it.
    """

    row: AssignmentRow
    course: CourseRow
    rows: tuple[GradingRow, ...]
    files: Mapping[int, tuple[FileEntry, ...]]
    generated: Mapping[int, Collection[str]] = field(default_factory=dict)
    rubric: Rubric | None = None
    regrades: Regrades = field(default_factory=Regrades)
    hidden_names: frozenset[str] = frozenset()


async def load_grading_list(
    session: Session,
    *,
    assignment: int,
    previous: GradingList | None = None,
    students: Collection[int] | None = None,
    former: Collection[int] = (),
) -> GradingList:
    """Load and decrypt each student's submissions and grade for an assignment.

    Args:
        previous: An earlier result. Its file lists are reused, so that they are not decrypted again.
        students: If given, only these students get a row.
        former: These students get a row even if they have left the course.

    Raises:
        InvalidInputError: The assignment does not exist.
        CannotDecryptError: The user lacks the course's keys.
    """
    row = await get_assignment(session, assignment)
    course = await get_course(session, row.course)
    only = None if students is None else tuple(students)
    statuses, versions = await _load_work(session, assignment, only, tuple(former))
    grades = await _load_stored_grades(session, row, statuses)
    members = await session.query(list_members, row.course, only, former=True)
    uncommitted = await session.uncommitted_ids()
    files = await _load_submitted_files(session, row, statuses, versions, previous)
    rubric = await load_rubric(session, course=row.course, assignment=assignment)
    concurrent = await load_concurrent_scores(session, [assignment], (status.student for status in statuses))
    regrades = await load_regrades(session, course=row.course, assignment=assignment)
    builder = _RowBuilder(
        assignment=row,
        grader=session.person.number,
        versions=versions,
        grades=grades,
        autosaves=await _load_autosaves(session, assignment, statuses),
        waiting=uncommitted,
        signed_in={member.person for member in members if member.key},
        missing_files=files.missing,
        rubric=rubric,
        concurrent_scores=concurrent,
        regrades=regrades,
        partners=await session.query(list_partners, assignment, 0),
        shared_times=await _load_shared_times(session, statuses, versions, grades),
        scripts=await load_script_statuses(session, row, {status.student for status in statuses}),
        # The rest of a release may still be in the outbox.
        unfinished_releases=set() if uncommitted else await _find_unfinished_releases(session, row, statuses),
    )
    rows = tuple(map(builder.build, statuses))
    unreleased = {each.student: _unreleased_scores(each, rubric) for each in rows}
    if outdated := await find_outdated_scores(session, row, unreleased):
        rows = tuple(replace(each, outdated_scores=outdated.get(each.student, ())) for each in rows)
    return GradingList(row, course, rows, files.lists, files.generated, rubric, regrades)


def _unreleased_scores(row: GradingRow, rubric: Rubric | None) -> GivenScores:
    """Return the scores that the student has yet to see. A grade outlasts the removal of its rubric."""
    assessment = row.saved_grade.rubric if row.saved_grade else None
    submission = row.saved_choice.submission
    if assessment is None:
        return GivenScores((), Rubric(), submission)
    released = (
        row.released_grade.scores if row.released_grade and row.released_submission == submission else ()
    )
    scores = tuple(score for score in assessment.scores if score not in released)
    return GivenScores(scores, rubric or assessment.rubric, submission)


async def _find_unfinished_releases(
    session: Session, assignment: AssignmentRow, statuses: Sequence[SubmissionStatusRow]
) -> set[int]:
    """Return the students who lack records that should have been released with their grade.

    Those records follow the grade in other commands, which can be rejected or lost. For a test on paper,
    `ScriptStatus.differs_from_release` notices that instead.
    """
    released_at = {status.student: status.released_at for status in statuses if status.released_at}
    if not released_at or assignment.content.kind.has_scripts:
        return set()
    rows = await session.query(list_unreleased_attachments, assignment.course, assignment.assignment)
    return {row.student for row in rows if row.timestamp < released_at.get(row.student, 0)}


async def _load_work(
    session: Session, assignment: int, only: IdFilter, former: tuple[int, ...]
) -> tuple[Sequence[SubmissionStatusRow], dict[int, list[SubmissionRow]]]:
    """Return the students' statuses, and their submissions by student."""
    accommodations = await load_accommodations(session, CourseScope(course_of=assignment))
    statuses = await session.query(
        list_assignment_statuses, assignment, session.person.number, accommodations, only, former
    )
    statuses = await excuse_granted_time(session, statuses)
    submissions = await session.query(list_assignment_submissions, assignment, accommodations, only)
    versions: dict[int, list[SubmissionRow]] = {}
    for version in await excuse_granted_time(session, submissions):
        versions.setdefault(version.student, []).append(version)
    return statuses, versions


@dataclass(frozen=True, slots=True)
class _StoredGrades:
    """The students' latest and released grades. Each dictionary is keyed by grade ID.

    `contents` are converted to the point scale `scale`. A grade that cannot be decrypted has blank content,
    and its reason is in `errors`.
    """

    rows: dict[int, GradeRow]
    contents: dict[int, GradeContent]
    errors: dict[int, str]
    scale: PointScale
    script_digests: dict[int, int]


async def _load_stored_grades(
    session: Session, assignment: AssignmentRow, statuses: Sequence[SubmissionStatusRow]
) -> _StoredGrades:
    # By ID, because a grade may have been replaced since the statuses were read.
    named = {grade for status in statuses for grade in (status.latest, status.released) if grade}
    rows = {row.grade: row for row in await session.query(list_grades_by_id, tuple(named))}
    decrypted = await session.decryptor.decrypt_all_as_staff(list(rows.values()), GradeContent)
    scale = statuses[0].scale if statuses else assignment.content.scale
    contents = {}
    errors = {}
    script_digests = {}
    for grade, result in zip(rows, decrypted, strict=True):
        script_digests[grade] = grade_or_blank(result).script
        contents[grade] = grade_or_blank(result).at_scale(scale)
        if isinstance(result, CannotDecryptError):
            errors[grade] = str(result)
    return _StoredGrades(rows, contents, errors, scale, script_digests)


async def _load_shared_times(
    session: Session,
    statuses: Sequence[SubmissionStatusRow],
    versions: Mapping[int, Sequence[SubmissionRow]],
    grades: _StoredGrades,
) -> dict[int, tuple[tuple[int, int], ...]]:
    """Return `GradingRow.shared_times` by student."""
    shared: dict[int, set[int]] = {}
    for status in statuses:
        graded = [grades.rows[grade].submission for grade in (status.latest, status.released) if grade]
        own = {version.submission for version in versions.get(status.student, ())}
        others = set(filter(None, (status.submission, *graded))) - own
        if others and status.kind.has_versions:
            shared[status.student] = others
    if not shared:
        return {}
    times = await session.query(list_submission_times, tuple(set().union(*shared.values())))
    return {
        student: tuple((row.submission, row.submitted) for row in times if row.submission in submissions)
        for student, submissions in shared.items()
    }


@dataclass(frozen=True, slots=True)
class _SubmittedFiles:
    """The files of submissions. Each dictionary is keyed by submission ID.

    `lists` has all the files, `generated` the names of those that a tool such as a compiler produced, and
    `missing` the required files that the submission lacks.
    """

    lists: dict[int, tuple[FileEntry, ...]]
    generated: dict[int, Collection[str]]
    missing: dict[int, tuple[RequiredFile, ...]]


async def _load_submitted_files(
    session: Session,
    assignment: AssignmentRow,
    statuses: Sequence[SubmissionStatusRow],
    versions: Mapping[int, Sequence[SubmissionRow]],
    previous: GradingList | None,
) -> _SubmittedFiles:
    """Load the file lists of the current submissions, reusing those that `previous` already has."""
    lists = dict(previous.files) if previous is not None else {}
    generated = dict(previous.generated) if previous is not None else {}
    current = {status.submission for status in statuses}
    new = current - lists.keys()
    unlisted = [version for history in versions.values() for version in history if version.submission in new]
    lists |= await load_file_lists(session, unlisted)
    required = assignment.content.required_files

    def find_missing() -> dict[int, tuple[RequiredFile, ...]]:
        return {key: find_missing_files(required, files) for key, files in lists.items() if key in current}

    def find_generated() -> dict[int, Collection[str]]:
        return {
            key: classify_paths(file.name for file in files) for key, files in lists.items() if key in new
        }

    missing = await asyncio.to_thread(find_missing)
    generated |= await asyncio.to_thread(find_generated)
    return _SubmittedFiles(lists, generated, missing)


async def _load_autosaves(
    session: Session, assignment: int, statuses: Sequence[SubmissionStatusRow]
) -> dict[int, SavedGradeForm | None]:
    """Return, by student, the forms on this computer that are newer than the saved grade."""
    students = await find_grade_forms(session, assignment, [status.student for status in statuses])
    return {
        status.student: await load_grade_form_if_newer(
            session, assignment=assignment, student=status.student, grade=status.grade
        )
        for status in statuses
        if status.student in students
    }


@dataclass(frozen=True, slots=True)
class _RowBuilder:
    """Combines what `load_grading_list` has loaded into one row per student."""

    assignment: AssignmentRow
    grader: int
    versions: Mapping[int, Sequence[SubmissionRow]]
    grades: _StoredGrades
    autosaves: Mapping[int, SavedGradeForm | None]
    signed_in: set[int]
    missing_files: Mapping[int, tuple[RequiredFile, ...]]
    rubric: Rubric | None
    concurrent_scores: Mapping[tuple[int, int], Scores]
    regrades: Regrades
    scripts: Mapping[int, ScriptStatus]
    partners: Sequence[PartnerRow]
    shared_times: Mapping[int, tuple[tuple[int, int], ...]]
    unfinished_releases: set[int]
    waiting: frozenset[int]

    def build(self, status: SubmissionStatusRow) -> GradingRow:
        grades = self.grades
        grade = grades.rows.get(status.latest or 0)
        stored = grades.contents.get(status.latest or 0)
        concurrent = self.concurrent_scores.get((self.assignment.assignment, status.student), ())
        saved = stored and rescore_grade(stored, status.points, self.rubric, concurrent)
        saved_choice = _saved_choice(status, grade, self.versions.get(status.student, ()))
        autosaved, choice = self._read_autosave(status, saved, saved_choice)
        row = GradingRow(
            **asdict(status),
            versions=tuple(self.versions.get(status.student, ())),
            saved_grade=saved,
            decryption_error=grades.errors.get(status.latest or 0, ""),
            other_grader_row=None if grade is None or grade.author == self.grader else grade,
            autosaved=autosaved,
            released_grade=grades.contents.get(status.released or 0),
            has_signed_in=status.student in self.signed_in,
            missing_files=self.missing_files.get(status.submission or 0, ()),
            is_rescored=saved != stored and status.latest not in grades.errors,
            has_rubric=self.rubric is not None,
            released_submission=grades.rows[status.released].submission if status.released else None,
            has_regrade_request=bool(self.regrades.open_threads(status.student)),
            saved_choice=saved_choice,
            first_post=status.submission if status.kind.has_posts else None,
            script=self._script_status(status),
            partners=tuple(
                pair for pair in self.partners if status.student in (pair.submitter, pair.partner)
            ),
            shared_submission=status.submission if status.is_shared else None,
            shared_times=self.shared_times.get(status.student, ()),
            has_copied_grade=grade is not None and grade.is_copy,
            has_former_copy=grade is not None and grade.is_former_copy,
            graded_at=0 if grade is None else grade.timestamp,
            is_release_unfinished=status.student in self.unfinished_releases,
            is_waiting=status.latest in self.waiting,
        )
        return _with_counted_version(row, choice, is_quiz=self.assignment.quiz is not None)

    def _script_status(self, status: SubmissionStatusRow) -> ScriptStatus:
        if status.student not in self.scripts:
            return ScriptStatus()
        return replace(
            self.scripts[status.student],
            saved_digest=self.grades.script_digests.get(status.latest or 0, 0),
            released_digest=self.grades.script_digests.get(status.released or 0, 0),
        )

    def _read_autosave(
        self, status: SubmissionStatusRow, saved: GradeContent | None, saved_choice: VersionChoice
    ) -> tuple[GradeContent | None, VersionChoice]:
        """Return the student's locally autosaved grade, and the version that their latest grade refers to.

        The grade is None if there is no autosave, or if it does not differ from the saved grade.
        """
        form = self.autosaves.get(status.student)
        if form is None:
            return None, saved_choice
        content = form.content.at_scale(self.grades.scale)
        autosaved = rescore_grade(content, status.points, self.rubric, saved.scores if saved else ())
        choice = form.choice or saved_choice
        is_saved = autosaved == saved and choice == saved_choice
        return (None if is_saved else autosaved), choice


def _saved_choice(
    status: SubmissionStatusRow, grade: GradeRow | None, versions: Sequence[SubmissionRow]
) -> VersionChoice:
    if grade is None:
        return VersionChoice(status.submission)
    # Staff must choose again if a concurrent version has arrived since, even one that did not become current.
    has_new_rival = any(
        version.conflicting and version.can_count and not version.is_collected
        for version in versions
        if version.position > grade.position
    )
    return VersionChoice(grade.submission, None if has_new_rival else grade.declined)


def _with_counted_version(row: GradingRow, choice: VersionChoice, *, is_quiz: bool) -> GradingRow:
    """Return a copy of `row` whose `submission` is the version that counts.

    That is normally `choice`, the version that the latest grade refers to. The row keeps the current
    submission for a quiz, and if a zero or a grade without points was entered before any work arrived.
    """

    def predates_work(choice: VersionChoice) -> bool:
        return choice == VersionChoice() and row.submission is not None

    has_stale_zero = any(
        grade is not None and grade.points == 0 and predates_work(grade_choice)
        for grade, grade_choice in ((row.saved_grade, row.saved_choice), (row.latest_grade, choice))
    )
    has_points = bool(row.decryption_error or (row.latest_grade and row.latest_grade.points))
    if is_quiz or (predates_work(choice) and not has_points):
        return replace(row, has_stale_zero=has_stale_zero)
    return replace(row.with_choice(choice), has_stale_zero=has_stale_zero)


def choose_version(row: GradingRow, submission: int | None) -> GradingRow:
    """Return a copy of `row` whose next saved grade makes `submission` the version that counts.

    With None, the grade is for no submission. Choosing an earlier version also marks the current one as
    declined, so that it no longer needs grading. Any choice settles `GradingRow.version_doubt`, and one for a
    member of a team sets her apart from what staff have chosen for it so far.
    """
    has_doubt = find_version_doubt(row.versions, row.released_submission) is not None
    is_decision = has_doubt or row.is_shared or submission != row.current_submission
    return row.with_choice(VersionChoice(submission, row.current_submission if is_decision else None))


async def reload_grading_rows(
    session: Session, grading_list: GradingList, students: Collection[int]
) -> GradingList:
    """Return a copy of the list in which the rows of `students` are loaded again.

    If one of them has joined or left the list, every row is loaded again.
    """
    assignment = grading_list.row.assignment
    rows = {row.student: row for row in grading_list.rows}
    fresh = await load_grading_list(
        session, assignment=assignment, previous=grading_list, students=students, former=rows
    )
    changed = {row.student: row for row in fresh.rows}
    if changed.keys() != rows.keys() & students:
        return await load_grading_list(session, assignment=assignment, previous=fresh, former=rows)
    return dataclasses.replace(fresh, rows=tuple((rows | changed).values()))


async def load_file_lists(
    session: Session, submissions: Sequence[SubmissionRow], *, timeout_s: float | None = 10.0
) -> dict[int, tuple[FileEntry, ...]]:
    """Return file lists by submission, without those that cannot be decrypted or fetched in time."""
    decrypted = await session.decryptor.decrypt_all_as_staff(submissions, SubmissionContent)
    readable_rows = [
        (row, details)
        for row, details in zip(submissions, decrypted, strict=True)
        if isinstance(details, SubmissionContent)
    ]
    files = {row.submission: details.files for row, details in readable_rows if details.file_list is None}

    async def fetch(row: SubmissionRow) -> None:
        with suppress(CannotDecryptError, NodeRequestError):
            files[row.submission] = (await open_submission(session, version=row)).files

    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await run_concurrently(
                [row for row, details in readable_rows if details.file_list], fetch, limit=4
            )
    return files


async def open_submission(session: Session, *, version: SubmissionRow) -> DecryptedSubmission:
    """Open a student's submission with the course's staff key, to read its files.

    Raises:
        CannotDecryptError: The submission cannot be decrypted or verified.
        NodeRequestError: Its file list is in a blob that cannot be fetched.
    """
    item_key = await session.decryptor.item_key_as_staff(version, SUBMISSION)
    details = await session.decryptor.decrypt_as_staff(version, SubmissionContent)
    return DecryptedSubmission(
        session, version, item_key, await load_file_list(session, version, item_key, details)
    )


def would_remove_points(row: GradingRow, grade: GradeContent) -> bool:
    """Return whether releasing a partly graded quiz would take away points that the student already sees.

    Such a grade has feedback but no points. It may be released only if no points were released before.
    """
    return awaits_marks(grade) and row.released_grade is not None and row.released_grade.points is not None


def rubric_withhold_reason(row: GradingRow, grade: GradeContent) -> str:
    """Return why a grade's rubric scores prevent its release, or an empty string if they do not."""
    if not row.has_rubric:  # After a rubric is removed, nobody can complete or settle its scores.
        return ""
    if grade.rubric is not None and grade.rubric.is_disputed:
        return _("graders disagree")
    if grade.points is None and any(score.selection for score in grade.scores):
        return _("rubric incomplete")
    return ""

"""Grading an assignment: load submissions, save drafts, release and regrade.

When two graders edit the same grade concurrently, both grades are kept until the conflict is resolved.
Of one grader's own edits, the last wins.

A grade stays with the version that it was given for until staff choose another. The exceptions are quizzes,
whose settings decide which attempt counts, and a zero for missing work, which gives way to the work.

On paper, a grade records which pages it was given for, and is released with the script that the grader saw.
"""

import asyncio
import dataclasses
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Annotated

from msgspec.structs import asdict, replace

from lms_desktop.assessment.rubrics import Rubric, RubricAssessment, Scores
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses.course import get_assignment, get_course
from lms_desktop.client.courses.file_requirements import find_missing_files
from lms_desktop.client.courses.granted_time import excuse_granted_time
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.encryption import (
    GRADE,
    SUBMISSION,
    FeedbackFiles,
    GradeContent,
    Recipient,
    SubmissionContent,
    encrypt_item,
    encryption_context,
)
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidInputError,
    NodeRequestError,
)
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.generated_files import classify_paths
from lms_desktop.client.grading.grade_autosaves import (
    SavedGradeForm,
    discard_grade_form,
    find_grade_forms,
    load_grade_form,
    load_grade_form_if_newer,
    save_grade_form,
)
from lms_desktop.client.grading.grade_revisions import (
    GradeConflict,
    decrypt_grades,
    grade_or_blank,
    load_grade_conflicts,
)
from lms_desktop.client.grading.points import check_points, format_points
from lms_desktop.client.grading.regrade_requests import Regrades, load_regrades
from lms_desktop.client.grading.rubric_scores import (
    load_concurrent_scores,
    load_rubric,
    rescore_grade,
)
from lms_desktop.client.grading.script_release import (
    ScriptRelease,
    find_stray_annotations,
    release_scripts,
    require_current_scripts,
)
from lms_desktop.client.grading.script_status import (
    ScriptStatus,
    count_unassigned_pages,
    load_script_statuses,
)
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.records import release_with_grades
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.client.submissions.decryption import DecryptedSubmission, load_file_list
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.local import ItemState
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import AssignmentRow, GradingType, RequiredFile
from lms_desktop.school.courses.courses import CourseRow, MemberRow, list_members
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading.grades import (
    GradeCorrect,
    GradeDraft,
    GradeRelease,
    GradeRow,
    GradeWrappedKey,
    list_assignment_grades,
    list_grade_history,
    list_grades_by_id,
    list_released_grade_history,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import IdFilter
from lms_desktop.school.submissions.submission_status import (
    SubmissionStatusRow,
    list_assignment_statuses,
    list_gradebook_statuses,
)
from lms_desktop.school.submissions.submissions import SubmissionRow, list_assignment_submissions
from lms_desktop.trust.item_encryption import EncryptionContext, generate_item_key, wrap_item_key
from lms_desktop.wire import Since


class GradingRow(SubmissionStatusRow, kw_only=True):
    """One student's status, submissions and decrypted grades for an assignment.

    Attributes:
        submission: The version that counts, for which grades are saved. `current_version` may be newer.
        versions: The student's submissions, newest first.
        saved_grade: The latest committed grade, draft or released, scored with the current rubric.
        decryption_error: Why `saved_grade` cannot be decrypted, or empty.
        other_grader_row: The row of `saved_grade`, if another grader wrote it.
        autosaved: A newer draft that exists only on this computer.
        released_grade: The grade that the student sees.
        has_signed_in: Until then the student has no key, so no grade can be released.
        missing_files: Required files that the submission lacks.
        is_rescored: `saved_grade` differs from the stored grade until `save_rescored_drafts` has run.
        released_submission: The version that `released_grade` is for.
        declined_submission: A version after `submission` that staff chose not to count.
        saved_choice: The version that `saved_grade` is for. Without a grade, it is the current one.
        has_stale_zero: The grade is a zero for missing work, which has since arrived.
        first_post: In a discussion, which has no `versions`, the ID of the post that is the student's work.
        script: On paper, which has no `versions` either, the student's work.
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
    declined_submission: Annotated[int | None, Since(2)] = None
    saved_choice: Annotated[VersionChoice, Since(2)] = VersionChoice()
    has_stale_zero: Annotated[bool, Since(2)] = False
    first_post: Annotated[int | None, Since(2)] = None
    script: Annotated[ScriptStatus, Since(2)] = ScriptStatus()

    @property
    def has_script(self) -> bool:
        """Whether the student has confirmed pages, even if the user cannot decrypt them."""
        return bool(self.script.content.pages or self.script.error)

    @property
    def is_script_changed_since_grading(self) -> bool:
        """Whether the draft grade was given for other pages.

        Points entered before any page was scanned are for the paper itself. A zero may be for an absence.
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
        """Whether staff must check the script again."""
        return self.is_script_changed_since_grading or self.is_script_changed_since_release

    @property
    def current_version(self) -> SubmissionRow | None:
        """The student's latest submission, unless they have unsubmitted it."""
        return next((version for version in self.versions if version.is_current), None)

    @property
    def current_submission(self) -> int | None:
        """The ID of `current_version`, or `first_post`."""
        version = self.current_version
        return self.first_post if version is None else version.submission

    @property
    def counted_version(self) -> SubmissionRow | None:
        """The version that counts, or None if the grade is for no submission."""
        return self.find_version(self.submission)

    @property
    def version_to_grade(self) -> SubmissionRow | None:
        """The version that counts, unless a newer one awaits grading."""
        return self.current_version if self.is_outdated else self.counted_version

    def find_version(self, submission: int | None) -> SubmissionRow | None:
        """Return the version with this ID, if there is one."""
        return next((version for version in self.versions if version.submission == submission), None)

    def penalty_time(self, submission: int | None) -> int | None:
        """Return the time (Unix ms) for the late penalty of a grade for this version or first post."""
        if (version := self.find_version(submission)) is not None:
            return version.penalty_time
        return self.submitted if submission is not None and submission == self.first_post else None

    def choice_for(self, grade: GradeContent) -> VersionChoice:
        """Return the version for which `grade` is saved. A stale zero moves only once the work is scored."""
        has_total = grade.rubric is not None and grade.rubric.points is not None
        is_scored = has_total and grade.scores != (self.latest_grade or grade).scores
        if self.has_stale_zero and grade.points == 0 and not is_scored:
            return VersionChoice()
        return VersionChoice(self.submission, self.declined_submission)

    def with_choice(self, choice: VersionChoice) -> "GradingRow":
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
        """Whether the saved grade differs from what the student sees, or is for other work."""
        if self.is_script_changed_since_release:
            return True
        saved = self.saved_grade, self.saved_choice.submission
        return self.saved_grade is not None and saved != (self.released_grade, self.released_submission)

    @property
    def is_partly_graded(self) -> bool:
        """Whether the latest grade is blank, lacks some marks or rubric scores, or has disputed ones."""
        grade = self.latest_grade
        if grade is None:
            return False
        return grade.is_blank or awaits_marks(grade) or bool(_rubric_withhold_reason(self, grade))

    @property
    def has_submitted(self) -> bool:
        """Whether any version can count, even one that was unsubmitted."""
        return any(version.can_count for version in self.versions)

    @property
    def over_maximum(self) -> bool:
        """Whether the saved score exceeds the maximum, which the author's app should have prevented."""
        return self.saved_grade is not None and (self.saved_grade.points or 0) > self.points

    @property
    def is_outdated(self) -> bool:
        """Whether the saved grade predates the current version, which staff have not declined."""
        graded = self.saved_grade is not None and not self.exempt
        return graded and self.current_submission not in (None, self.graded_submission)

    def for_version(self, number: int | None) -> tuple["GradingRow", str]:
        """Return a row that grades version `number`, or no submission if it is None.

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
        hidden_names: After `hide_names`, the normalised words of all names and usernames.
    """

    row: AssignmentRow
    course: CourseRow
    rows: tuple[GradingRow, ...]
    files: Mapping[int, tuple[FileEntry, ...]]
    generated: Mapping[int, Collection[str]] = field(default_factory=dict)
    rubric: Rubric | None = None
    regrades: Regrades = field(default_factory=Regrades)
    hidden_names: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class ReleaseLine:
    """One student in a release preview. `reason` says why the grade is withheld, or gives a warning."""

    row: GradingRow
    will_release: bool
    reason: str
    has_conflict: bool = False

    @property
    def needs_check(self) -> bool:
        """Whether staff must select it themselves, because the script has changed or is about to."""
        return self.will_release and (self.row.is_script_changed or self.row.script.unconfirmed_pages > 0)


@dataclass(frozen=True, slots=True)
class ReleasePreview:
    """The grades that a release would publish or withhold.

    Attributes:
        shows_answers_early: Results include a quiz's answer key, and some students can still take it.
        unassigned_pages: How many scanned pages have no student yet.
    """

    assignment: int
    lines: tuple[ReleaseLine, ...]
    shows_answers_early: bool = False
    unassigned_pages: int = 0

    def only_for(self, students: Collection[int]) -> "ReleasePreview":
        """Return a preview that withholds everyone else's grade, and all that is released with it."""
        lines = tuple(
            dataclasses.replace(line, will_release=line.will_release and line.row.student in students)
            for line in self.lines
        )
        return dataclasses.replace(self, lines=lines)

    @property
    def release_count(self) -> int:
        """The number of grades that will be released."""
        return sum(line.will_release for line in self.lines)

    @property
    def withheld_count(self) -> int:
        """The number of students who will not receive a new grade."""
        return len(self.lines) - self.release_count

    @property
    def outdated_count(self) -> int:
        """The number of grades to be released that are not for the student's current version."""
        return sum(line.will_release and line.row.is_outdated for line in self.lines)

    @property
    def stale_zero_count(self) -> int:
        """The number of zeros that are withheld because the work has arrived."""
        return sum(line.row.has_stale_zero and line.row.has_unreleased_changes for line in self.lines)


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
        previous: An earlier result, whose file lists are reused.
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
    members = await _members_with_keys(session, row.course, only)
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
        autosaves=await _load_autosaves(session, assignment, statuses, uncommitted),
        signed_in={member.person for member in members},
        missing_files=files.missing,
        rubric=rubric,
        concurrent_scores=concurrent,
        regrades=regrades,
        scripts=await load_script_statuses(session, row, {status.student for status in statuses}),
    )
    rows = tuple(map(builder.build, statuses))
    return GradingList(row, course, rows, files.lists, files.generated, rubric, regrades)


async def _load_work(
    session: Session, assignment: int, only: IdFilter, former: tuple[int, ...]
) -> tuple[Sequence[SubmissionStatusRow], dict[int, list[SubmissionRow]]]:
    """Return the students' statuses, and their submissions by student."""
    accommodations = await load_accommodations(session)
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
    """The latest and released grades by ID. `contents` are at `scale`, and blank if there is an error."""

    rows: dict[int, GradeRow]
    contents: dict[int, GradeContent]
    errors: dict[int, str]
    scale: PointScale
    script_digests: dict[int, int]


async def _load_stored_grades(
    session: Session, assignment: AssignmentRow, statuses: Sequence[SubmissionStatusRow]
) -> _StoredGrades:
    # By ID, because a grade may have been replaced since the statuses were read.
    named = {grade for status in statuses for grade in (status.grade, status.released) if grade}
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


@dataclass(frozen=True, slots=True)
class _SubmittedFiles:
    """By submission ID: its files, the generated ones among them, and the required ones that it lacks."""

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
    """Add the current submissions to those that `previous` has."""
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
    session: Session, assignment: int, statuses: Sequence[SubmissionStatusRow], uncommitted: frozenset[int]
) -> dict[int, SavedGradeForm | None]:
    """Return, by student, the forms on this computer that are newer than the saved grade."""
    students = await find_grade_forms(session, assignment, [status.student for status in statuses])
    return {
        status.student: await load_grade_form_if_newer(
            session,
            assignment=assignment,
            student=status.student,
            grade=status.grade,
            uncommitted=uncommitted,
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

    def build(self, status: SubmissionStatusRow) -> GradingRow:
        grades = self.grades
        grade = grades.rows.get(status.grade or 0)
        stored = grades.contents.get(status.grade or 0)
        concurrent = self.concurrent_scores.get((self.assignment.assignment, status.student), ())
        saved = stored and rescore_grade(stored, status.points, self.rubric, concurrent)
        saved_choice = _saved_choice(status, grade)
        autosaved, choice = self._read_autosave(status, saved, saved_choice)
        row = GradingRow(
            **asdict(status),
            versions=tuple(self.versions.get(status.student, ())),
            saved_grade=saved,
            decryption_error=grades.errors.get(status.grade or 0, ""),
            other_grader_row=None if grade is None or grade.author == self.grader else grade,
            autosaved=autosaved,
            released_grade=grades.contents.get(status.released or 0),
            has_signed_in=status.student in self.signed_in,
            missing_files=self.missing_files.get(status.submission or 0, ()),
            is_rescored=saved != stored and status.grade not in grades.errors,
            has_rubric=self.rubric is not None,
            released_submission=grades.rows[status.released].submission if status.released else None,
            has_regrade_request=bool(self.regrades.open_threads(status.student)),
            saved_choice=saved_choice,
            first_post=status.submission if status.is_topic else None,
            script=self._script_status(status),
        )
        return _with_counted_version(row, choice, is_quiz=self.assignment.quiz is not None)

    def _script_status(self, status: SubmissionStatusRow) -> ScriptStatus:
        if status.student not in self.scripts:
            return ScriptStatus()
        return replace(
            self.scripts[status.student],
            saved_digest=self.grades.script_digests.get(status.grade or 0, 0),
            released_digest=self.grades.script_digests.get(status.released or 0, 0),
        )

    def _read_autosave(
        self, status: SubmissionStatusRow, saved: GradeContent | None, saved_choice: VersionChoice
    ) -> tuple[GradeContent | None, VersionChoice]:
        """Return the autosaved grade unless it equals the saved one, and the version of the latest grade."""
        form = self.autosaves.get(status.student)
        if form is None:
            return None, saved_choice
        content = form.content.at_scale(self.grades.scale)
        autosaved = rescore_grade(content, status.points, self.rubric, saved.scores if saved else ())
        choice = form.choice or saved_choice
        is_saved = autosaved == saved and choice == saved_choice
        return (None if is_saved else autosaved), choice


def _saved_choice(status: SubmissionStatusRow, grade: GradeRow | None) -> VersionChoice:
    if grade is None:
        return VersionChoice(status.submission)
    declined = None if status.graded_submission == grade.submission else status.graded_submission
    return VersionChoice(grade.submission, declined)


def _with_counted_version(row: GradingRow, choice: VersionChoice, *, is_quiz: bool) -> GradingRow:
    """Point a row at the version that counts, given the `choice` of its latest grade."""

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


def choose_version(session: Session, row: GradingRow, submission: int | None) -> GradingRow:
    """Return a row with which saving a grade makes another version count, or no submission if it is None.

    Choosing an earlier version declines the current one. In a school on rules version 1, that still appears
    as ungraded.
    """
    is_declined = submission != row.current_submission and session.supports(VersionChoice)
    return row.with_choice(VersionChoice(submission, row.current_submission if is_declined else None))


async def reload_grading_rows(
    session: Session, grading_list: GradingList, students: Collection[int]
) -> GradingList:
    """Return the list with fresh rows for `students`. Reload it all if one of them has joined or left."""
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


async def save_grade_draft(
    session: Session,
    *,
    assignment: int,
    row: GradingRow,
    points: int | None,
    feedback: str,
    returned: FeedbackFiles | None = None,
    rubric: RubricAssessment | None = None,
) -> WriteResult | None:
    """Write a draft grade to the ledger, encrypted to the course staff.

    Args:
        points: The score in hundredths of a point, or None.
        returned: Files to return with the grade.
        rubric: The rubric scores; by default those in `row`. Other points become an adjustment to them.

    Returns:
        The sent command, or None if the same grade is already saved for the same version.

    Raises:
        InvalidInputError: The score is out of range or the feedback is too long.
    """
    content = GradeContent(points, feedback, returned, rubric=rubric)
    return await save_grade_content(session, assignment=assignment, row=row, content=content)


async def save_grade_content(
    session: Session, *, assignment: int, row: GradingRow, content: GradeContent
) -> WriteResult | None:
    """Like `save_grade_draft`, for a whole grade."""
    async with _grade_lock(session, assignment, row) as autosaved:
        replaces = await _grade_to_replace(session, assignment, row)
        content = await _keep_scores(session, row, content)
        is_same = (row.saved_grade or GradeContent()) == content and replaces == row.grade
        if is_same and (last_sent := session.last_writes.get((GRADE, assignment, row.student))):
            is_same = last_sent not in await session.uncommitted_ids()
        is_other_work = row.choice_for(content) != row.saved_choice or row.is_script_changed_since_grading
        if not is_same or is_other_work or row.decryption_error:
            return await _send_draft(session, row, content, replaces, autosaved)
        autosaved = await load_grade_form(session, assignment=assignment, student=row.student)
        if autosaved is not None and autosaved.content.at_scale(row.scale) == content:
            await discard_grade_form(session, assignment=assignment, student=row.student)
        return None


async def update_grade_drafts(
    session: Session,
    grading_list: GradingList,
    students: Collection[int],
    update: Callable[[GradingRow], GradeContent | None],
) -> bool:
    """Save many students' drafts in one batch. Raises like `save_grade_draft`.

    Args:
        update: Returns the new grade, or None to keep the old one. It gets a freshly loaded row, because a
            grader may have typed feedback since `grading_list` was loaded.

    Returns:
        False if some are waiting for a quorum.
    """
    assignment = grading_list.row.assignment
    async with AsyncExitStack() as locks:
        for student in sorted(students):
            await locks.enter_async_context(session.grade_locks[assignment, student])
        local_drafts = {
            student: await load_grade_form(session, assignment=assignment, student=student)
            for student in await find_grade_forms(session, assignment, students)
        }
        uncommitted = await session.uncommitted_ids()
        grading_list = await load_grading_list(
            session, assignment=assignment, previous=grading_list, students=students, former=students
        )
        staff = await session.decryptor.staff_recipients(grading_list.row.course, list(students))
        changed = [(row, content) for row in grading_list.rows if (content := update(row))]
        writes = []
        for row, content in changed:
            _check_grade(grading_list.row, row, content)
            last_sent = session.last_writes.get((GRADE, assignment, row.student))
            replaces = last_sent if last_sent in uncommitted else row.grade
            if row.decryption_error:
                await session.decryptor.require_current_app()
            graded = _with_graded_script(row) if _needs_script_check(row, content) else row
            writes.append(_draft_write(graded, content, replaces, staff[row.student]))
        batch = await send_all(session, writes)
        for (row, content), sent in zip(changed, batch.sent, strict=True):
            if sent.item.state is ItemState.REJECTED:
                continue
            session.last_writes[GRADE, assignment, row.student] = sent.record_id
            if sent.is_pending or row.student in local_drafts:
                await _record_sent_grade(
                    session, assignment, row, content, sent, local_drafts.get(row.student)
                )
    batch.raise_if_rejected()
    return not batch.pending_count


def _needs_script_check(row: GradingRow, content: GradeContent) -> bool:
    """Return whether a rescored grade keeps something that a grader entered for an earlier script."""
    is_adjusted = content.rubric is not None and content.rubric.adjustment != 0
    return bool(row.script.saved_digest and (content.feedback.strip() or content.returned or is_adjusted))


def _with_graded_script(row: GradingRow) -> GradingRow:
    """Return a row whose grades are saved for the script that was last graded, so a change stays visible."""
    return replace(row, script=replace(row.script, digest=row.script.saved_digest))


async def _keep_scores(session: Session, row: GradingRow, content: GradeContent) -> GradeContent:
    """Merge the stored rubric scores into a grade that is about to replace them."""
    assessment = content.rubric or (row.latest_grade or content).rubric
    if assessment is None:
        return content
    check_points(content.points, row.points)
    history = await session.query(list_grade_history, row.assignment, row.student)
    current = await decrypt_grades(session, [grade for grade in history if not grade.conflicting][:1])
    stored = current[0] if current else GradeContent()
    merged = rescore_grade(replace(content, rubric=assessment), row.points, scores=stored.scores)
    if merged.rubric and stored.rubric and merged.scores == stored.scores:
        # A quiz may have been scored again since the form was filled in.
        return replace(merged, rubric=replace(merged.rubric, attempts=stored.rubric.attempts))
    return merged


async def save_rescored_drafts(
    session: Session,
    *,
    assignment: int,
    former: Collection[int] = (),
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> GradingList:
    """Store the grades that a rubric edit or a merge has changed, as drafts, and return the new grading list.

    Safe to interrupt and to repeat, because grading_lists are rescored whenever they are loaded.
    """
    grading_list = await load_grading_list(session, assignment=assignment, former=former)
    rescored = [(row, row.saved_grade) for row in grading_list.rows if row.is_rescored and row.saved_grade]
    if not rescored or not (await session.status()).quorum:
        return grading_list
    for done, (row, content) in enumerate(rescored):
        on_progress(done, len(rescored))
        async with session.grade_locks[assignment, row.student]:
            if await _grade_to_replace(session, assignment, row) == row.grade:
                graded = _with_graded_script(row.with_choice(row.saved_choice))
                await _send_draft(session, graded, content, row.grade, None, automatic=True)
    return await load_grading_list(session, assignment=assignment, previous=grading_list, former=former)


@asynccontextmanager
async def _grade_lock(
    session: Session, assignment: int, row: GradingRow
) -> AsyncIterator[SavedGradeForm | None]:
    """Serialise writes to one student's grade, because each refers to its predecessor.

    Yields the local autosave as it was before waiting for the lock. Anything typed after that is newer.
    """
    autosaved = asyncio.ensure_future(load_grade_form(session, assignment=assignment, student=row.student))
    async with session.grade_locks[assignment, row.student]:
        yield await autosaved


async def _send_draft(
    session: Session,
    row: GradingRow,
    content: GradeContent,
    replaces: int | None,
    autosaved: SavedGradeForm | None,
    item_key: bytes | None = None,
    *,
    automatic: bool = False,
) -> WriteResult:
    """Send a draft that supersedes the grade `replaces`. The caller must hold `_grade_lock`."""
    _course, staff = await _validate_grade(session, row.assignment, row, content)
    edited_at = None if automatic else await session.edit_time()
    write = _draft_write(row, content, replaces, staff, item_key, edited_at)
    sent = await session.send(write.command, label=write.label)
    await _record_sent_grade(session, row.assignment, row, content, sent, autosaved)
    return sent


def _as_stored(row: GradingRow, content: GradeContent) -> GradeContent:
    return replace(content, scale=row.scale, script=row.script.digest)


def _draft_write(
    row: GradingRow,
    content: GradeContent,
    replaces: int | None,
    staff: Recipient,
    item_key: bytes | None = None,
    edited_at: int | None = None,
) -> BatchWrite:
    def build(command_id: CommandRef) -> GradeDraft:
        context = command_id.context(GRADE, row.course, row.assignment)
        item = encrypt_item(_as_stored(row, content), context, staff=staff, student=None, item_key=item_key)
        choice = row.choice_for(content)
        return GradeDraft(
            row.assignment, row.student, replaces, choice.submission, item, edited_at, choice.declined
        )

    return BatchWrite(build, _("Draft grade for {name}").format(name=row.name), row.name)


async def preview_release(
    session: Session, *, assignment: int, former: Collection[int] = ()
) -> ReleasePreview:
    """Finish any rescoring, then report which drafts would be released now, and why the others would not."""
    lines = []
    uncommitted = await session.uncommitted_ids()
    grading_list = await save_rescored_drafts(session, assignment=assignment, former=former)
    conflicts = {
        lost.student: _("conflict: {name} entered {points}").format(
            name=lost.author_name, points=format_points(conflict.mine.points)
        )
        for lost, conflict in await load_grade_conflicts(session, assignment)
    }
    is_online = (await session.status()).quorum
    scripts = {row.student: row.script for row in grading_list.rows}
    strays = await find_stray_annotations(session, grading_list.row, scripts)
    for row in grading_list.rows:
        reason = _withhold_reason(row)
        if not (reason or is_online) and _is_zero_for_missing_work(row, row.saved_grade):
            reason = _("offline: work may have arrived")
        if session.last_writes.get((GRADE, assignment, row.student)) in uncommitted - {row.grade}:
            reason = _("has not synced yet")
        will_release = not reason
        if row.student in conflicts:
            reason = " · ".join(filter(None, (conflicts[row.student], reason)))
        elif will_release and row.is_on_paper:
            reason = " · ".join(_script_warnings(row, has_strays=row.student in strays))
        elif will_release:
            reason = _release_warning(row)
        lines.append(ReleaseLine(row, will_release, reason, row.student in conflicts))
    return ReleasePreview(
        assignment,
        tuple(lines),
        _shows_answers_early(grading_list, await session.now_ms()),
        await count_unassigned_pages(session, grading_list.row),
    )


def _shows_answers_early(grading_list: GradingList, now: int) -> bool:
    quiz = grading_list.row.quiz
    if quiz is None or not quiz.show_answers:
        return False
    if grading_list.row.content.is_on_paper:
        return any(map(_may_sit_later, grading_list.rows))
    return any(
        len({version.attempt for version in row.versions}) < quiz.attempts
        for row in grading_list.rows
        if not (row.exempt or row.availability.has_closed(now))
    )


def _may_sit_later(row: GradingRow) -> bool:
    has_points = row.saved_grade is not None and row.saved_grade.points is not None
    return not (row.has_script or row.script.unconfirmed_pages or has_points or row.exempt or row.is_inactive)


def _release_warning(row: GradingRow) -> str:
    if row.saved_grade is not None and awaits_marks(row.saved_grade):
        return _("answers to grade")
    if row.held is not None:
        return _("Rejected") if row.is_held_rejected else _("After closing")
    if row.current_submission is None and row.expects_work:
        return _("not posted") if row.is_topic else _("not submitted")
    if row.is_outdated:
        return _("posts not graded") if row.is_topic else _("newer version not graded")
    if row.saved_grade is not None and row.saved_grade.returned is not None:
        return _("with returned files")
    return ""


def _script_warnings(row: GradingRow, *, has_strays: bool) -> list[str]:
    script = row.script
    warnings = []
    if row.is_script_changed:
        warnings.append(_("script changed"))
    if script.unconfirmed_pages:
        warnings.append(_("pages not confirmed"))
    elif not row.has_script:
        warnings.append(_("absent") if script.content.is_absent else _("no script"))
    if script.content.missing:
        warnings.append(_("pages missing"))
    if has_strays:
        warnings.append(_("annotations on removed pages"))
    return [*warnings, *filter(None, [_release_warning(row)])]


async def release_grades(session: Session, *, preview: ReleasePreview) -> tuple[WriteResult, ...]:
    """Release exactly the previewed grades, by wrapping each grade's key for its student.

    Returns:
        One sent command per batch, and per unchanged grade that is released again with a changed script.

    Raises:
        InvalidInputError: The preview has no grade to release, or a script has changed since.
        CommandRejectedError: Since the preview, a grade was replaced or work arrived for a zero.
    """
    await session.decryptor.require_current_app()
    students = [line.row for line in preview.lines if line.will_release]
    if not students:
        raise InvalidInputError(_("There are no grades to release."), hint=_("Enter a grade first."))
    assignment = await get_assignment(session, preview.assignment)
    if assignment.content.is_on_paper:
        await require_current_scripts(session, assignment, [_script_release(row) for row in students])
    drafts = [row for row in students if row.has_draft_grade]
    wrapped_keys = await _wrap_grade_keys(session, assignment, drafts)
    sent = []
    for start in range(0, len(drafts), limits.MAX_GRADES_PER_COMMAND):
        batch = slice(start, start + limits.MAX_GRADES_PER_COMMAND)
        count = len(drafts[batch])
        label = ngettext("Release of {n} grade for “{title}”", "Release of {n} grades for “{title}”", count)
        label = label.format(n=count, title=assignment.content.title)
        sent.append(await session.send(GradeRelease(preview.assignment, wrapped_keys[batch]), label=label))
        await _release_attached(session, assignment, drafts[batch])
    for row in students:
        if not row.has_draft_grade:
            sent.append(await _release_again(session, row))
    return tuple(sent)


async def _wrap_grade_keys(
    session: Session, assignment: AssignmentRow, students: Sequence[GradingRow]
) -> tuple[GradeWrappedKey, ...]:
    rows = await session.query(list_assignment_grades, assignment.assignment)
    grades = {row.grade: row for row in rows}
    members = {row.person: row for row in await _members_with_keys(session, assignment.course)}
    arrived = await _find_arrivals(session, assignment.assignment, students)
    wrapped_keys = []
    for student in students:
        grade = grades.get(student.grade or 0)
        member = members.get(student.student)
        if grade is None or member is None or member.encryption is None or student.student in arrived:
            raise CommandRejectedError(
                Outcome.NOT_CURRENT, Outcome.NOT_CURRENT.message, location=student.name
            )
        item_key = await session.decryptor.item_key_as_staff(grade, GRADE)
        wrapped_key = wrap_item_key(item_key, member.encryption, encryption_context(grade, GRADE))
        wrapped_keys.append(GradeWrappedKey(grade.grade, WrappedKey(member.key, wrapped_key)))
    return tuple(wrapped_keys)


async def _release_attached(session: Session, assignment: AssignmentRow, rows: Sequence[GradingRow]) -> None:
    """Release the scripts, annotations and quiz results that go with each row's `grade`."""
    if assignment.content.is_on_paper:
        await release_scripts(session, assignment, [_script_release(row) for row in rows])
    else:
        students = {row.student for row in rows}
        await release_with_grades(
            session, course=assignment.course, assignment=assignment.assignment, students=students
        )


def _script_release(row: GradingRow) -> ScriptRelease:
    return ScriptRelease(row.student, row.name, row.script, row.grade or 0)


async def _release_again(session: Session, row: GradingRow) -> WriteResult:
    """Release an unchanged grade as a new revision, so that its student is told of the changed script."""
    grade = row.saved_grade
    if grade is None or await _grade_to_replace(session, row.assignment, row) != row.grade:
        raise CommandRejectedError(Outcome.NOT_CURRENT, Outcome.NOT_CURRENT.message, location=row.name)
    return await regrade(
        session,
        assignment=row.assignment,
        row=row,
        points=grade.points,
        feedback=grade.feedback,
        returned=grade.returned,
        rubric=grade.rubric,
    )


async def _find_arrivals(session: Session, assignment: int, rows: Sequence[GradingRow]) -> set[int]:
    """Return the students who have a zero for missing work in `rows`, and have submitted since."""
    zeros = tuple(row.student for row in rows if _is_zero_for_missing_work(row, row.saved_grade))
    statuses = await session.query(list_gradebook_statuses, zeros, (assignment,), (), False) if zeros else []
    return {status.student for status in statuses if status.submission is not None}


def _is_zero_for_missing_work(row: GradingRow, grade: GradeContent | None) -> bool:
    return grade is not None and grade.points == 0 and row.current_submission is None and row.expects_work


async def regrade(
    session: Session,
    *,
    assignment: int,
    row: GradingRow,
    points: int | None,
    feedback: str,
    returned: FeedbackFiles | None = None,
    rubric: RubricAssessment | None = None,
) -> WriteResult:
    """Replace a released grade. The student sees it immediately, and the old grade stays in the history.

    Args:
        points: The score in hundredths of a point, or None for feedback alone.
        returned: Files to return with the grade.
        rubric: The rubric scores; by default those in `row`. Other points become an adjustment to them.

    Raises:
        InvalidInputError: There is no grade to replace, the score or feedback is invalid, or it is a zero for
            work that has or may have arrived. Or the script is no longer the one in `row`.
    """
    record = await get_assignment(session, assignment)
    if record.content.is_on_paper:
        await require_current_scripts(session, record, [_script_release(row)])
    async with _grade_lock(session, assignment, row) as autosaved:
        sent = await _send_regrade(
            session, assignment, row, GradeContent(points, feedback, returned, rubric=rubric), autosaved
        )
        grade = session.last_writes[GRADE, assignment, row.student]
    await _release_attached(session, record, [replace(row, grade=grade)])
    return sent


async def _send_regrade(
    session: Session,
    assignment: int,
    row: GradingRow,
    content: GradeContent,
    autosaved: SavedGradeForm | None,
) -> WriteResult:
    content = await _keep_scores(session, row, content)
    if _rubric_withhold_reason(row, content):
        raise InvalidInputError(
            _("The rubric is incomplete."), location=row.name, hint=_("Grade every criterion first.")
        )
    if _would_remove_points(row, content):
        raise InvalidInputError(
            _("Some answers are not graded yet."), location=row.name, hint=_("Enter their points first.")
        )
    await _check_zero(session, row, content)
    course, staff = await _validate_grade(session, assignment, row, content)
    replaces = await _grade_to_replace(session, assignment, row)
    if replaces is None:
        raise InvalidInputError(
            _("This student has no grade to update."), location=row.name, hint=_("Enter a grade first.")
        )
    student = await session.decryptor.student_recipient(row.student)
    label = _("Updated grade for {name}").format(name=row.name)
    released = await session.query(list_released_grade_history, assignment, row.student)
    if released and all(grade.grade != replaces for grade in released):
        # Only a released grade can be corrected. The latest one is a draft, so replace and release that.
        item_key = generate_item_key()
        draft = await _send_draft(session, row, content, replaces, autosaved, item_key)
        command_id = (draft.item.author, draft.item.client_session, draft.item.seq)
        wrapped_key = wrap_item_key(
            item_key, student.public, EncryptionContext(GRADE, course, assignment, *command_id)
        )
        wrapped_keys = (GradeWrappedKey(draft.record_id, WrappedKey(student.key, wrapped_key)),)
        return await session.send(GradeRelease(assignment, wrapped_keys), label=label)
    edited_at = await session.edit_time()
    choice = row.choice_for(content)
    sent = await session.send(
        lambda command_id: GradeCorrect(
            assignment,
            row.student,
            replaces,
            choice.submission,
            encrypt_item(
                _as_stored(row, content),
                command_id.context(GRADE, course, assignment),
                staff=staff,
                student=student,
            ),
            edited_at,
            choice.declined,
        ),
        label=label,
    )
    await _record_sent_grade(session, assignment, row, content, sent, autosaved)
    return sent


async def _check_zero(session: Session, row: GradingRow, content: GradeContent) -> None:
    """Refuse to replace a released grade with a zero for missing work, unless it is known to be missing."""
    if content.points != 0 or (row.released_grade or content).points == 0:
        return
    if row.has_stale_zero and row.choice_for(content).submission is None:
        raise InvalidInputError(
            _("Work has arrived since this zero was entered."),
            location=row.name,
            hint=_("Grade the work, or keep the zero."),
        )
    if row.current_submission is None and not row.has_script and not (await session.status()).quorum:
        raise InvalidInputError(
            _("A zero for missing work cannot be released offline, because the work may have arrived."),
            location=row.name,
            hint=_("Update the grade when the school network is available."),
        )


async def _validate_grade(
    session: Session, assignment: int, row: GradingRow, content: GradeContent
) -> tuple[int, Recipient]:
    """Validate a grade, and return the course ID and the staff key to encrypt it to."""
    record = await get_assignment(session, assignment)
    _check_grade(record, row, content)
    if row.decryption_error:
        await session.decryptor.require_current_app()
    return record.course, await session.decryptor.staff_recipient(record.course, row.student)


def _check_grade(record: AssignmentRow, row: GradingRow, content: GradeContent) -> None:
    points = replace(content, scale=row.scale).at_scale(record.content.scale).points
    check_points(points, record.content.points)
    if record.content.grading is GradingType.COMPLETION and points not in (None, 0, record.content.points):
        raise InvalidInputError(
            _("This assignment is graded as complete or incomplete."),
            location=row.name,
            hint=_("Enter full points or 0."),
        )
    if len(content.feedback) > limits.MAX_TEXT_LENGTH:
        raise InvalidInputError(
            _("The feedback is longer than {limit} characters.").format(limit=limits.MAX_TEXT_LENGTH),
            location=_("feedback"),
            hint=_("Shorten it. Your text is kept on this computer."),
        )


async def _grade_to_replace(session: Session, assignment: int, row: GradingRow) -> int | None:
    """Return the grade that the user saw, or their own newer one, so they never conflict with themselves."""
    last_sent = session.last_writes.get((GRADE, assignment, row.student))
    if last_sent is not None and last_sent in await session.uncommitted_ids(ordered=True):
        return last_sent
    history = await session.query(list_grade_history, assignment, row.student)
    current = next((grade for grade in history if not grade.conflicting), None)
    if current is not None and current.author == session.person.number:
        return current.grade
    return row.grade


async def _record_sent_grade(
    session: Session,
    assignment: int,
    row: GradingRow,
    content: GradeContent,
    sent: WriteResult,
    autosaved: SavedGradeForm | None,
) -> None:
    """Update the local autosave after a grade was sent.

    The draft is deleted unless the user has typed more since `autosaved`, or the command is still
    uncommitted and the draft is the only copy to display.
    """
    current_draft = await load_grade_form(session, assignment=assignment, student=row.student)
    unchanged = _typed_part(current_draft) == _typed_part(autosaved)
    session.last_writes[GRADE, assignment, row.student] = sent.record_id
    if unchanged and sent.is_pending:
        await save_grade_form(
            session,
            assignment=assignment,
            student=row.student,
            content=replace(content, scale=row.scale),
            base_grade=row.grade,
            choice=row.choice_for(content),
        )
    elif unchanged:
        await discard_grade_form(session, assignment=assignment, student=row.student)


def _typed_part(draft: SavedGradeForm | None) -> object:
    return None if draft is None else (draft.content, draft.choice)


def _withhold_reason(row: GradingRow) -> str:  # noqa: C901  # a flat list of reasons, in order of precedence
    """Return why a grade cannot be released, or an empty string if it can."""
    if row.saved_grade is None:
        return _("absent") if row.script.content.is_absent else _("no grade yet")
    if row.decryption_error or row.script.error:
        return _("cannot be opened")
    if not row.has_unreleased_changes:
        return _("already released")
    if row.has_stale_zero or (row.is_script_changed_since_grading and not row.script.saved_digest):
        return _("zero, but work has arrived")
    if reason := _rubric_withhold_reason(row, row.saved_grade):
        return reason
    if _would_remove_points(row, row.saved_grade):
        return _("answers to grade")
    if row.is_rescored:
        return _("rescoring has not synced yet")
    if row.saved_grade.is_blank:
        return _("no grade yet")
    if row.over_maximum:
        return _("points above the maximum")
    if row.exempt:
        return _("exempt")
    if not row.has_signed_in:
        return _("has not signed in yet")
    return ""


def awaits_marks(grade: GradeContent) -> bool:
    """Return whether a quiz grade has no points because staff must still grade an answer."""
    attempts = grade.rubric.attempts if grade.rubric else ()
    return grade.points is None and any(attempt.points is None for attempt in attempts)


def _would_remove_points(row: GradingRow, grade: GradeContent) -> bool:
    """Feedback alone may be released for a partly graded quiz, but not in place of points."""
    return awaits_marks(grade) and row.released_grade is not None and row.released_grade.points is not None


def _rubric_withhold_reason(row: GradingRow, grade: GradeContent) -> str:
    if not row.has_rubric:  # once it is removed, nobody can settle or complete its scores
        return ""
    if grade.rubric is not None and grade.rubric.is_disputed:
        return _("graders disagree")
    if grade.points is None and any(score.selection for score in grade.scores):
        return _("rubric incomplete")
    return ""


async def _members_with_keys(session: Session, course: int, only: IdFilter = None) -> list[MemberRow]:
    members = await session.query(list_members, course, only, former=True)
    return [member for member in members if member.encryption is not None]


async def resolve_grade_conflict(
    session: Session, *, assignment: int, row: GradingRow, conflict: GradeConflict, keep_mine: bool
) -> WriteResult:
    """Resolve a conflict by saving the chosen grade as a new draft that replaces the current one."""
    content = conflict.mine if keep_mine else conflict.theirs
    submission = conflict.my_submission if keep_mine else conflict.their_submission
    is_saved_version = submission == row.saved_choice.submission
    row = row.with_choice(row.saved_choice if is_saved_version else VersionChoice(submission))
    async with _grade_lock(session, assignment, row) as autosaved:
        replaces = await _grade_to_replace(session, assignment, replace(row, grade=conflict.current))
        return await _send_draft(session, row, content, replaces, autosaved)

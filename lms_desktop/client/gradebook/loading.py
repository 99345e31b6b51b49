"""Loads a gradebook a few students at a time, so that the visible rows can come first.

Staff and students run the same code on the same released grades, so they see the same total.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, Self

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.assessment.rubrics import Scores
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.assessment.term_totals import IssuedTotal
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.file_requirements import find_missing_files
from lms_desktop.client.courses.granted_time import load_granted_time
from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.courses.scheme import load_default_scheme
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.courses.years import holidays_of, load_course_years, terms_of
from lms_desktop.client.errors import CannotDecryptError, ContentErasedError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.gradebook.book import (
    MAX_OVERRIDE,
    Gradebook,
    GradebookCell,
    GradebookLine,
    GradeItem,
    GradeMark,
    calculate_line,
)
from lms_desktop.client.gradebook.issued_totals import load_issued_totals
from lms_desktop.client.gradebook.terms import select_course_terms
from lms_desktop.client.grading.grading_list import load_file_lists
from lms_desktop.client.grading.rubric_scores import load_concurrent_scores, rescore_grade, rubric_at_scale
from lms_desktop.client.keys.encryption import C, GradeContent
from lms_desktop.client.records import LoadedRecord, load_records
from lms_desktop.client.session import Role, Session
from lms_desktop.client.statuses import grade_result
from lms_desktop.client.submissions.scores import Score, load_submission_times
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow, RequiredFile, list_assignments
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.courses.overrides import Accommodations
from lms_desktop.school.deadlines import has_passed, to_local
from lms_desktop.school.encrypted_items import EncryptedRow
from lms_desktop.school.gradebook.gradebook import (
    FINAL_OVERRIDE,
    MANUAL_GRADE_TYPES,
    CourseScheme,
    ManualColumn,
    ManualGrade,
    list_gradebook_students,
    list_manual_grades,
    list_read_counts,
)
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.grading.grades import GradeRow, list_grades_by_id
from lms_desktop.school.grading.rubrics import AssignmentRubric
from lms_desktop.school.lateness import NO_GRANTED_TIME, GrantedTime
from lms_desktop.school.records import RecordRow
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, list_gradebook_statuses
from lms_desktop.school.submissions.submissions import list_submissions_by_id
from lms_desktop.school.years import CourseScope, SchoolYear

BATCH_CELLS = 600
MAX_CACHED_MARKS = 250_000
_EMPTY_CELL = GradebookCell()

Cells = dict[tuple[int, int], GradebookCell]
"""Cells by (student, item ID)."""


class _Scoring(NamedTuple):
    """The inputs, besides the grade itself, from which the score of an assignment's grade is calculated.

    `rubric` is the record ID of the rubric with which to recalculate the points, or 0 to keep them.
    """

    scale: PointScale
    submitted: int | None
    maximum: int
    rubric: int
    concurrent: Scores


class _Marks(NamedTuple):
    """A grade as it is stored, and its score as the grading page shows it."""

    stored: GradeMark
    rescored: Score | None = None
    content_hash: int = 0


MarkCache = dict[tuple[int, bytes, _Scoring | None], _Marks]
"""Decrypted grades by (record ID, key commitment, scoring). An erasure changes the commitment."""


class CourseSetup(NamedTuple):
    """The rows from which a gradebook's columns, scheme and terms are built.

    Attributes:
        saved_schemes: The course's current scheme, or nothing if it has the default.
        years: The course's own years.
    """

    course: CourseRow
    saved_schemes: Sequence[LoadedRecord[CourseScheme]]
    default_scheme: GradingScheme
    assignments: Sequence[AssignmentRow]
    manual_columns: Sequence[LoadedRecord[ManualColumn]]
    years: Sequence[SchoolYear]
    school_terms: Sequence[SchoolTerm]


class LineRows(NamedTuple):
    """The rows from which some students' lines are calculated. The first four may cover other courses too.

    Attributes:
        grades: By ID. They include the latest and the released grade of every status.
        submission_times: See `load_submission_times`.
        granted: See `load_granted_time`.
        issued_totals: By student.
        now: Cluster time, in Unix ms.
    """

    statuses: Sequence[SubmissionStatusRow]
    grades: Mapping[int, GradeRow]
    submission_times: Mapping[int, int]
    granted: Mapping[tuple[int, int], GrantedTime]
    manual_grades: Sequence[RecordRow]
    issued_totals: Mapping[int, Sequence[IssuedTotal]]
    now: int


def build_gradebook(
    setup: CourseSetup,
    lines: tuple[GradebookLine, ...],
    zone: str,
    *,
    complete: bool = False,
    ungraded: bool = False,
) -> Gradebook:
    """Return a gradebook whose lines have no cells yet. See `GradebookLoader.open` for the options."""
    saved = setup.saved_schemes
    scheme = saved[0].content.scheme if saved else setup.default_scheme
    columns = [
        GradeItem(
            row.content.title,
            row.content.points,
            scheme.rule_for(row.stable_id),
            row,
            row.content.scale,
            row.archived,
        )
        for row in setup.assignments
    ]
    columns += [
        GradeItem(
            record.content.title,
            record.content.points,
            scheme.rule_for(record.row.slot),
            scale=record.content.scale,
            archived=record.content.deleted,
        )
        for record in sorted(setup.manual_columns, key=lambda record: record.row.slot)
    ]
    columns = [item for item in columns if complete or item.is_visible or (ungraded and item.expects_work)]
    if setup.years:
        terms = tuple(term for year in setup.years for term in terms_of(year, setup.school_terms))
    else:
        today = None if setup.course.archived else to_local(now_ms(), zone).date()
        terms = select_course_terms(setup.school_terms, columns, scheme, today=today)
    columns.append(GradeItem(_("Final override"), MAX_OVERRIDE, GradeItemRule(FINAL_OVERRIDE, None)))
    return Gradebook(
        setup.course,
        scheme,
        saved[0].row.item if saved else None,
        tuple(columns),
        lines,
        False,
        terms,
        holidays=holidays_of(setup.years),
    )


class GradebookLoader:
    """Loads the lines of one gradebook. Open a new one when its columns, scheme or students change.

    Attributes:
        book: The gradebook, with a line for each student but no cells.
        due_dates: The effective due dates of the unsubmitted work seen so far, in Unix ms.
    """

    def __init__(
        self,
        session: Session,
        book: Gradebook,
        accommodations: Accommodations,
        marks: MarkCache,
        rubrics: Sequence[LoadedRecord[AssignmentRubric]],
        *,
        complete: bool,
    ) -> None:
        self.book = book
        self.due_dates: set[int] = set()
        self._session = session
        self._as_student = session.person.role is Role.STUDENT
        self._accommodations = accommodations
        self._marks = marks
        self._rubric_ids = {record.row.assignment: record.row.item for record in rubrics}  # by stable ID
        self._rubrics = {record.row.item: record.content for record in rubrics}
        self._complete = complete

    @classmethod
    async def open(  # noqa: PLR0913
        cls,
        session: Session,
        course: int,
        *,
        student: int = 0,
        include_drafts: bool = False,
        former: bool = False,
        previous: Self | None = None,
        complete: bool = False,
        ungraded: bool = False,
    ) -> Self:
        """Load a course's columns, scheme and grading list.

        Args:
            student: If not 0, the only student to list. Students always get only themselves.
            former: Also list the students who have left the course.
            previous: An earlier loader, whose decrypted grades are reused.
            complete: Also load what counts only under other settings: hidden columns and submission times.
            ungraded: Also load the hidden columns of ungraded work that students must submit.

        Raises:
            InvalidInputError: The course does not exist.
        """
        viewer = session.person.number
        await session.wait_for_keys()
        is_student = session.person.role is Role.STUDENT
        course_row, saved, default_scheme, accommodations, school_terms = await asyncio.gather(
            get_course(session, course),
            load_records(session, CourseScheme, course=course),
            load_default_scheme(session, course),
            load_accommodations(session, CourseScope(course=course)),
            load_terms(session),
        )
        assignments, manual, grading_list, years = await asyncio.gather(
            session.query(list_assignments, course),
            load_records(session, ManualColumn, course=course),
            session.query(list_gradebook_students, course, viewer, viewer if is_student else student, former),
            load_course_years(session, course_row),
        )
        setup = CourseSetup(course_row, saved, default_scheme, assignments, manual, years, school_terms)
        lines = tuple(
            GradebookLine(row.student, row.name, row.username, former=row.former) for row in grading_list
        )
        book = build_gradebook(setup, lines, session.zone, complete=complete, ungraded=ungraded)
        book = replace(book, include_drafts=include_drafts)
        marks = previous._marks if previous and len(previous._marks) < MAX_CACHED_MARKS else {}
        rubrics = (
            []
            if is_student
            else await load_records(session, AssignmentRubric, course=course, published_only=True)
        )
        return cls(session, book, accommodations, marks, rubrics, complete=complete)

    @property
    def batch_size(self) -> int:
        """How many lines to load at once to keep the event loop responsive."""
        return max(1, BATCH_CELLS // len(self.book.columns))

    async def load_lines(
        self, lines: Sequence[GradebookLine], *, columns: int | None = None
    ) -> list[GradebookLine]:
        """Return up-to-date copies of `lines`. A grade that cannot be decrypted is marked unreadable.

        Args:
            columns: Load only this many leading columns, and skip totals and the check for missing files.
        """
        students = tuple(line.student for line in lines)
        if columns is not None:
            rows = await self._load_rows(students, self.book.columns[:columns])
            loaded = await self.calculate_lines(lines, rows, columns=columns)
            return [line._replace(total=None) for line in loaded]
        rows, counts = await asyncio.gather(
            self._load_rows(students, self.book.columns),
            self._session.query(list_read_counts, self.book.course.course, students),
        )
        loaded = await self.calculate_lines(lines, rows)
        read = {row.student: row.read for row in counts}
        return [line._replace(read=read.get(line.student, 0)) for line in loaded]

    async def calculate_lines(
        self, lines: Sequence[GradebookLine], rows: LineRows, *, columns: int | None = None
    ) -> list[GradebookLine]:
        """Like `load_lines`, from rows that are already loaded, and without counting the materials read."""
        items = self.book.columns[:columns]
        check_files = columns is None and not self._complete
        cells = await self._build_assignment_cells(rows, items, check_files=check_files)
        cells |= await self._build_manual_cells(rows.manual_grades)
        loaded = [
            line._replace(cells=tuple(cells.get((line.student, item.id), _EMPTY_CELL) for item in items))
            for line in lines
        ]
        if self.book.terms:
            issued = rows.issued_totals
            loaded = [line._replace(issued_totals=tuple(issued.get(line.student, ()))) for line in loaded]
        return [calculate_line(self.book, line, rows.now) for line in loaded]

    async def load_all(self) -> Gradebook:
        """Return `book` with all its cells and totals."""
        lines: list[GradebookLine] = []
        while batch := self.book.lines[len(lines) : len(lines) + self.batch_size]:
            lines += await self.load_lines(batch)
        return replace(self.book, lines=tuple(lines))

    @property
    def _needs_submission_times(self) -> bool:
        return self._complete or bool(self.book.scheme.late.per_day)

    async def _load_rows(self, students: tuple[int, ...], items: Sequence[GradeItem]) -> LineRows:
        session = self._session
        course_id = self.book.course.course
        assignments = _assignments_of(items)
        accommodations = tuple(entry for entry in self._accommodations if entry.student in students)
        statuses, granted, manual_grades, now = await asyncio.gather(
            session.query(
                list_gradebook_statuses, students, tuple(assignments), accommodations, self._as_student
            ),
            self._load_granted_time(students, assignments),
            self._load_manual_grades(students, items),
            session.now_ms(),
        )
        ids = _grade_ids(statuses)
        grades = await session.query(list_grades_by_id, tuple(ids)) if ids else []
        return LineRows(
            statuses=statuses,
            grades={row.grade: row for row in grades},
            submission_times=(
                await load_submission_times(session, grades) if self._needs_submission_times else {}
            ),
            granted=granted,
            manual_grades=manual_grades,
            issued_totals=await load_issued_totals(session, course_id, students) if self.book.terms else {},
            now=now,
        )

    async def _build_assignment_cells(
        self, rows: LineRows, items: Sequence[GradeItem], *, check_files: bool
    ) -> Cells:
        assignments = _assignments_of(items)
        statuses = [status for status in rows.statuses if status.assignment in assignments]
        grades = {grade: rows.grades[grade] for grade in _grade_ids(statuses)}
        marks = await self._decrypt(
            grades, GradeContent, await self._load_scoring(statuses, assignments, rows)
        )
        files = await self._find_missing_files(statuses, assignments) if check_files else {}
        self.due_dates.update(
            status.due for status in statuses if status.submission is None and status.expects_work
        )

        def mark_of(grade: int | None, status: SubmissionStatusRow, *, rescored: bool = False) -> GradeMark:
            if grade is None:
                return GradeMark(exempt=status.exempt)
            stored = marks[grade].stored
            score = marks[grade].rescored if rescored else stored.score
            return GradeMark(
                exempt=status.exempt, unreadable=stored.unreadable, score=score, unscored=stored.unscored
            )

        def granted_to(status: SubmissionStatusRow) -> GrantedTime:
            return rows.granted.get((status.assignment, status.student), NO_GRANTED_TIME)

        def is_late(status: SubmissionStatusRow) -> bool:
            if status.submitted is None or not self.book.scheme.late.excuses_granted_time:
                return status.is_late
            return status.is_late and has_passed(
                status.due, granted_to(status).counted_time(status.submitted)
            )

        def is_draft(status: SubmissionStatusRow) -> bool:
            if status.grade is None or status.released is None:
                return status.has_draft_grade
            if grades[status.grade].submission != grades[status.released].submission:
                return True
            latest = marks[status.grade]
            released = marks[status.released]
            return latest.rescored != latest.stored.score or latest.content_hash != released.content_hash

        return {
            (status.student, assignments[status.assignment].stable_id): GradebookCell(
                latest=mark_of(status.grade, status, rescored=True),
                released=mark_of(status.released, status),
                record=status.grade,
                is_draft=is_draft(status),
                submitted=status.submission is not None,
                needs_grading=status.needs_grading,
                late=is_late(status),
                is_held=status.held is not None,
                is_held_rejected=status.is_held_rejected,
                released_at=status.released_at,
                script_state=status.script_state,
                has_script_change=status.has_script_change,
                is_returned=status.needs_resubmission,
                granted=granted_to(status),
                extended=status.extended,
                absences=status.absences,
                missing_files=files.get(status.submission or 0, ()),
            )
            for status in statuses
        }

    async def _load_granted_time(
        self, students: tuple[int, ...], assignments: Mapping[int, AssignmentRow]
    ) -> dict[tuple[int, int], GrantedTime]:
        if not (self._complete or self.book.scheme.late.excuses_granted_time):
            return {}
        quizzes = [number for number, row in assignments.items() if row.quiz is not None]
        return await load_granted_time(self._session, quizzes, students, late_only=not self._complete)

    async def _load_scoring(
        self,
        statuses: Sequence[SubmissionStatusRow],
        assignments: Mapping[int, AssignmentRow],
        rows: LineRows,
    ) -> dict[int, _Scoring]:
        """Return the scoring inputs of each latest or released grade, by grade ID.

        Only a latest grade gets a rubric to rescore with. Its stored points may predate an edit of the
        rubric, or a merge with another grader's scores.
        """
        rubrics = {
            key: rubric for key, row in assignments.items() if (rubric := self._rubric_ids.get(row.stable_id))
        }
        students = {status.student for status in statuses}
        scores = await load_concurrent_scores(self._session, rubrics, students) if rubrics else {}
        times = rows.submission_times if self._needs_submission_times else {}
        return {
            grade: _Scoring(
                status.scale,
                times.get(rows.grades[grade].submission or 0),
                status.points,
                rubrics.get(status.assignment, 0) if grade == status.grade else 0,
                scores.get((status.assignment, status.student), ()),
            )
            for status in statuses
            for grade in {status.grade, status.released}
            if grade
        }

    async def _load_manual_grades(
        self, students: tuple[int, ...], items: Sequence[GradeItem]
    ) -> list[RecordRow]:
        if items[-1].assignment is not None:  # manual columns come last
            return []
        return await self._session.query(list_manual_grades, self.book.course.course, students)

    async def _build_manual_cells(self, rows: Sequence[RecordRow]) -> Cells:
        latest = {(row.student, row.slot): row for row in rows if row.is_released or not self._as_student}
        released = {(row.student, row.slot): row for row in rows if row.is_released}
        needed = (*latest.values(), *released.values())
        marks = {}
        for kind in MANUAL_GRADE_TYPES.values():
            marks.update(
                await self._decrypt({row.item: row for row in needed if row.type == kind.TYPE}, kind, {})
            )
        return {
            key: GradebookCell(
                marks[row.item].stored,
                marks[released[key].item].stored if key in released else GradeMark(),
                row.item,
                not row.is_released,
                has_conflict=row.conflicting and not row.is_released,
                released_at=released[key].released_at if key in released else None,
            )
            for key, row in latest.items()
        }

    async def _decrypt(
        self, rows: Mapping[int, EncryptedRow], kind: type[C], scoring: Mapping[int, _Scoring]
    ) -> dict[int, _Marks]:
        keys = {number: (number, row.commitment, scoring.get(number)) for number, row in rows.items()}
        new = {key: rows[number] for number, key in keys.items() if key not in self._marks}
        decryptor = self._session.decryptor
        encrypted = list(new.values())
        results: list[C | CannotDecryptError] = []
        if new and self._as_student:
            results = await asyncio.to_thread(decryptor.decrypt_all_as_student, encrypted, kind)
        elif new:
            results = await decryptor.decrypt_all_as_staff(encrypted, kind)
        for key, result in zip(new, results, strict=True):
            match result:
                case GradeContent():
                    self._marks[key] = self._score(result, scoring[key[0]])
                case ManualGrade():
                    self._marks[key] = _Marks(manual_mark(result))
                case ContentErasedError():
                    self._marks[key] = _Marks(GradeMark())
        unreadable = _Marks(GradeMark(unreadable=True))  # not cached: the key may arrive later
        return {number: self._marks.get(key, unreadable) for number, key in keys.items()}

    def _score(self, stored: GradeContent, scoring: _Scoring) -> _Marks:
        score = rescored = Score.of(stored, stored.scale, scoring.submitted)
        grade = stored.at_scale(scoring.scale)
        if scoring.rubric:
            rubric = rubric_at_scale(self._rubrics[scoring.rubric], scoring.scale)
            current = rescore_grade(grade, scoring.maximum, rubric, scoring.concurrent)
            if current.points != grade.points:
                rescored = Score.of(current, scoring.scale, scoring.submitted)
        mark = GradeMark(unscored=grade_result(stored)) if score is None else GradeMark(score=score)
        return _Marks(mark, rescored, hash(grade))

    async def _find_missing_files(
        self, statuses: Sequence[SubmissionStatusRow], assignments: Mapping[int, AssignmentRow]
    ) -> dict[int, tuple[RequiredFile, ...]]:
        """Return the required files that each submission awaiting a grade lacks."""
        required = {
            status.submission: files
            for status in statuses
            if status.submission
            and status.needs_grading
            and (files := assignments[status.assignment].content.required_files)
        }
        if self._as_student or not required:
            return {}
        rows = await self._session.query(list_submissions_by_id, tuple(required))
        lists = await load_file_lists(self._session, rows)
        return {number: find_missing_files(required[number], files) for number, files in lists.items()}


def _assignments_of(items: Sequence[GradeItem]) -> dict[int, AssignmentRow]:
    return {item.assignment.assignment: item.assignment for item in items if item.assignment}


def _grade_ids(statuses: Sequence[SubmissionStatusRow]) -> set[int]:
    return {grade for status in statuses for grade in (status.grade, status.released) if grade}


def manual_mark(grade: ManualGrade) -> GradeMark:
    """Convert a stored grade of a manual column to the `GradeMark` that `calculate_line` uses."""
    return GradeMark(
        exempt=grade.exempt, score=None if grade.points is None else Score(grade.points, grade.scale)
    )


async def load_gradebook(
    session: Session, *, course: int, student: int = 0, include_drafts: bool = False, former: bool = False
) -> Gradebook:
    """Load a gradebook with all its cells and totals. See `GradebookLoader.open`."""
    loader = await GradebookLoader.open(
        session, course, student=student, include_drafts=include_drafts, former=former
    )
    return await loader.load_all()

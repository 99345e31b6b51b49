"""The life of a demo assignment: it is published, submitted over some days, graded and released."""

import hashlib
import random
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from lms_desktop.assessment.rubrics import Rubric, RubricSelection, Scores, set_score
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.extensions import set_exemption
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.grading.grade_drafts import update_grade_drafts
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.submissions.submit import submit_contents
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S
from lms_desktop.demo.school import ZONE, sample_courses
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import MINUTE

DUE_AT: Final = "17:00"
_SUBMISSION_TIMES: Final = ((-2, "15:40"), (-1, "11:25"), (-1, "19:50"), (0, "10:15"), (0, "16:35"))
"""When students submit, as (school days relative to the due date, time of day).

Students who share a time submit concurrently, which makes the demo start faster.
"""
_MISSING_FEEDBACK: Final = "I have not received this. Come and see me if you are stuck."


@dataclass(frozen=True, slots=True)
class StudentWork:
    """A student's file, and the grade that it deserves.

    Attributes:
        points: In hundredths. None if the grade comes from `selections`.
        selections: One for each criterion of the assignment's rubric.
    """

    name: str
    data: bytes
    feedback: str
    points: int | None = None
    selections: Sequence[RubricSelection] = ()


@dataclass(frozen=True, slots=True)
class Homework:
    """What the class hands in for an assignment. Students are named by username.

    Attributes:
        write: Returns a student's work.
        late: By how many days these students miss the due date.
        missing: They submit nothing.
        exempt: The reasons why these students need not hand anything in.
    """

    title: str
    due_day: int
    write: Callable[[str], StudentWork]
    late: Mapping[str, int] = field(default_factory=dict)
    missing: Collection[str] = ()
    exempt: Mapping[str, str] = field(default_factory=dict)

    @property
    def due(self) -> int:
        """The due date in Unix milliseconds."""
        return school_time(self.due_day, DUE_AT)


async def check_sample_files() -> dict[str, CheckedFile]:
    """Validate the PDFs of `sample_courses`, by name. One pass needs only one subprocess."""
    samples = [
        sample for course in sample_courses() for sample in (*course["materials"], *course["assignments"])
    ]
    checked = await drafts.validate_files([resource("courses", sample["file"]) for sample in samples])
    return {entry.file.name: entry for entry in checked}


async def publish_assignment(classroom: Classroom, content: Assignment, *files: CheckedFile) -> int:
    """Append an assignment to the plan, and return its ID, which `classroom.assignments` also gets."""
    sent = await drafts.publish(classroom.instructor, course=classroom.course, content=content, files=files)
    classroom.assignments[content.title] = sent.record_id
    return sent.record_id


async def publish_worksheet(classroom: Classroom, sample: Mapping[str, Any], due: int) -> int:
    """Publish an assignment of `sample_courses` with its PDF, and return its ID."""
    content = Assignment(sample["title"], sample["text"], None, due, ZONE, sample["points"] * 100)
    return await publish_assignment(classroom, content, classroom.files[sample["file"]])


async def publish_reading(classroom: Classroom, sample: Mapping[str, Any]) -> None:
    """Publish a material of `sample_courses`."""
    files = [classroom.files[sample["file"]]]
    await drafts.publish(
        classroom.instructor, course=classroom.course, content=Material(sample["title"]), files=files
    )


def schedule_submissions(timeline: Timeline, classroom: Classroom, homework: Homework) -> None:
    """Schedule the exemptions, and each student's submission."""
    for username, reason in homework.exempt.items():
        timeline.at(
            school_time(homework.due_day - 1, "09:30"), _exempt, classroom, homework, username, reason
        )
    for username, days in homework.late.items():
        timeline.at(
            school_time(homework.due_day + days, "08:20"), submit_homework, classroom, homework, [username]
        )
    others = {*homework.late, *homework.missing, *homework.exempt}
    punctual = [username for username in classroom.students if username not in others]
    chance = random.Random(homework.title)
    chance.shuffle(punctual)
    for index, (day, clock) in enumerate(_SUBMISSION_TIMES):
        time_ms = school_time(homework.due_day + day, clock) + chance.randrange(20) * MINUTE
        timeline.at(time_ms, submit_homework, classroom, homework, punctual[index :: len(_SUBMISSION_TIMES)])


async def _exempt(classroom: Classroom, homework: Homework, username: str, reason: str) -> None:
    await set_exemption(
        classroom.instructor,
        assignment=classroom.assignments[homework.title],
        students=[classroom.students[username].person.number],
        exempt=True,
        reason=reason,
    )


async def submit_homework(classroom: Classroom, homework: Homework, usernames: Sequence[str]) -> None:
    """Submit these students' work, and wait until it is accepted."""
    assignment = classroom.assignments[homework.title]

    async def submit(username: str) -> None:
        student = classroom.students[username]
        work = homework.write(username)
        file = FileEntry(work.name, len(work.data), hashlib.sha256(work.data).digest())
        item = await submit_contents(
            student,
            assignment,
            student.person.number,
            [(file, work.data)],
            saved_at=await student.now_ms(),
            replaces=None,
        )
        await student.wait_for_outcome(item, item.label, wait_s=DEMO_TIMEOUT_S)

    await run_concurrently(usernames, submit, limit=len(usernames))


async def save_grades(classroom: Classroom, homework: Homework, usernames: Collection[str]) -> None:
    """Save draft grades for these students. Missing work gets a zero."""
    instructor = classroom.instructor
    usernames_by_id = {classroom.students[username].person.number: username for username in usernames}
    grading_list = await load_grading_list(instructor, assignment=classroom.assignments[homework.title])

    def grade(row: GradingRow) -> GradeContent | None:
        if row.exempt:
            return None
        if not row.versions:
            return GradeContent(0, _MISSING_FEEDBACK)
        work = homework.write(usernames_by_id[row.student])
        if grading_list.rubric is None:
            return GradeContent(work.points, work.feedback)
        scores = _score(grading_list.rubric, instructor.person.number, work.selections)
        scored = rescore_grade(GradeContent(), row.points, grading_list.rubric, scores)
        return GradeContent(scored.points, work.feedback, rubric=scored.rubric)

    await update_grade_drafts(instructor, grading_list, usernames_by_id, grade)


def _score(rubric: Rubric, grader: int, selections: Sequence[RubricSelection]) -> Scores:
    scores: Scores = ()
    for criterion, selection in zip(rubric.criteria, selections, strict=True):
        scores = set_score(scores, criterion.id, grader, selection)
    return scores


async def release(classroom: Classroom, title: str) -> None:
    """Release an assignment's draft grades."""
    preview = await preview_release(classroom.instructor, assignment=classroom.assignments[title])
    await release_grades(classroom.instructor, preview=preview)

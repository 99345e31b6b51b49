"""Step 6: hidden drafts, a previewed release, and a regrade with its history."""

from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.grade_autosaves import save_grade_form
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grade_revisions import load_grade_history
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list, open_submission
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.release.regrading import regrade
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.overview import dashboard
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.student_assignment import (
    ReleasedGrade,
    load_assignment_details,
    mark_grade_seen,
)
from lms_desktop.demo.cluster import poll_until
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading.grades import GradeRelease, GradeRow, GradeWrappedKey, list_grade_history
from lms_desktop.school.outcomes import Outcome
from tests.e2e.lab import read_single_file
from tests.e2e.scenario.setup_steps import POINTS
from tests.e2e.scenario.state import ScenarioError, ScenarioState, expect
from tests.e2e.scenario.submission_steps import MIA, YUSUF, ZOFIA

GRADES = {
    MIA: (1850, "A clear trace; say in question 2 why the loop ends."),
    YUSUF: (1225, "Your list is not sorted, so question 3 shows the fault without meaning to."),
    ZOFIA: (0, "Nothing was submitted."),
}
REGRADED = (1425, "On a second reading, question 3 is right.")


async def grade(scenario: ScenarioState) -> None:
    """The instructor grades, releases and regrades on a student's machine."""
    machine = scenario.machines["C"]
    scenario.sessions.pop(MIA).sign_out()
    instructor = await scenario.sign_in(INSTRUCTOR.username, machine)
    grading_list = await load_grading_list(instructor, assignment=scenario.assignment)
    rows = {row.username: row for row in grading_list.rows}
    submitters = {username for username, row in rows.items() if row.versions}
    expect(set(rows) == set(GRADES), "The grading grading_list does not list the three students.")
    expect(submitters == {MIA, YUSUF}, f"Unexpected submitters: {sorted(submitters)}.")
    for username in (MIA, YUSUF):
        submission = await open_submission(instructor, version=rows[username].versions[0])
        expect(
            await read_single_file(submission) == scenario.submitted_files[username].read_bytes(),
            "The decrypted file differs from the submitted file.",
        )
    await _check_maximum_enforced(instructor, scenario.assignment, rows[MIA])
    await _draft(instructor, scenario.assignment, rows)

    students = {
        username: await scenario.sign_in(username, scenario.machines[name])
        for username, name in ((MIA, "B"), (YUSUF, "A"), (ZOFIA, "A"))
    }
    for student in students.values():
        await _check_draft_hidden(student, scenario.assignment)
    await _student_cannot_release(students[ZOFIA], scenario.assignment, instructor)

    preview = await preview_release(instructor, assignment=scenario.assignment)
    expect(
        preview.release_count == len(preview.lines) == 3,
        "The preview does not release three grades.",
    )
    previewed = [(line.row.name, line.row.saved_grade) for line in preview.lines]
    shown = {name: (content.points, content.feedback) for name, content in previewed if content is not None}
    expect(
        shown == {rows[username].name: GRADES[username] for username in rows},
        "The preview shows other grades.",
    )
    await release_grades(instructor, preview=preview)
    for username, student in students.items():
        await _check_grade_visible(student, scenario.assignment, *GRADES[username])
    await _check_progress(students[MIA], students[ZOFIA])
    await _regrade(instructor, students[YUSUF], scenario.assignment)


async def _check_maximum_enforced(instructor: Session, assignment: int, row: GradingRow) -> None:
    try:
        await save_grade_draft(
            instructor, assignment=assignment, row=row, points=POINTS + 1, feedback="Too good."
        )
    except InvalidInputError:
        return
    raise ScenarioError("A score above the maximum was accepted.")


async def _draft(instructor: Session, assignment: int, rows: dict[str, GradingRow]) -> None:
    for username, (points, feedback) in GRADES.items():
        row = rows[username]
        typed = GradeContent(None, feedback[:10])
        await save_grade_form(
            instructor, assignment=assignment, student=row.student, content=typed, base_grade=row.grade
        )
        local = (await _row(instructor, assignment, username)).latest_grade
        expect(local is not None and local.feedback == feedback[:10], "A typed draft was not kept.")
        await save_grade_draft(instructor, assignment=assignment, row=row, points=points, feedback=feedback)

        async def saved(username: str = username) -> bool:
            now = await _row(instructor, assignment, username)
            return now.has_draft_grade and not now.has_autosave

        await poll_until(saved, "A draft was not saved.")  # An election may still be in progress.


async def _row(instructor: Session, assignment: int, username: str) -> GradingRow:
    grading_list = await load_grading_list(instructor, assignment=assignment)
    return next(row for row in grading_list.rows if row.username == username)


async def _check_draft_hidden(student: Session, assignment: int) -> None:
    name = student.person.name

    async def written() -> list[GradeRow]:
        return await student.query(list_grade_history, assignment, student.person.number)

    drafts = await poll_until(written, f"The draft for {name} did not reach their machine.")
    encrypted = all(draft.student_wrapped_key is None for draft in drafts)
    expect(encrypted, f"The draft's key is already wrapped for {name}.")
    page = await load_assignment_details(student, assignment=assignment)
    lines = await load_own_grades(student)
    home = await dashboard.load_student_overview(student)
    hidden = page.grade is None and lines[0].content.points is None and not home.feedback
    expect(hidden, f"{name} sees a draft.")


async def _student_cannot_release(student: Session, assignment: int, instructor: Session) -> None:
    """Check that replicas reject a release sent by a student's modified app."""
    row = await _row(instructor, assignment, ZOFIA)
    assert row.grade is not None
    command = GradeRelease(assignment, (GradeWrappedKey(row.grade, WrappedKey(1, bytes(112))),))
    try:
        await student.send(command, label="Forged release")
    except CommandRejectedError as error:
        expect(
            error.code == Outcome.NOT_STAFF, f"A student's release was rejected for the wrong reason: {error}"
        )
        return
    raise ScenarioError("A student's session released a grade.")


async def _check_grade_visible(student: Session, assignment: int, points: int, feedback: str) -> None:
    async def released() -> ReleasedGrade | None:
        page = await load_assignment_details(student, assignment=assignment)
        return page.grade if page.grade is not None and page.grade.content.points == points else None

    name = student.person.name
    visible = await poll_until(released, f"{name} does not see the released grade.")
    expect(visible.content.feedback == feedback, f"{name} sees the wrong feedback.")
    expect((await dashboard.load_student_overview(student)).unread == 1, f"{name} has no unread badge.")
    await mark_grade_seen(student, assignment=assignment)

    async def read() -> bool:
        return (await dashboard.load_student_overview(student)).unread == 0

    await poll_until(read, f"The unread badge of {name} was not cleared.")


async def _check_progress(mia: Session, zofia: Session) -> None:
    for student, submitted, read in ((mia, 1, 1), (zofia, 0, 0)):
        progress = (await dashboard.load_student_overview(student)).progress[0]
        counts = (progress.submitted, progress.read, progress.graded)
        expect(counts == (submitted, read, 1), f"The progress of {student.person.name} is wrong: {counts}.")


async def _regrade(instructor: Session, student: Session, assignment: int) -> None:
    row = await _row(instructor, assignment, YUSUF)
    points, feedback = REGRADED
    await regrade(instructor, assignment=assignment, row=row, points=points, feedback=feedback)
    await _check_grade_visible(student, assignment, points, feedback)
    for session, earlier in ((instructor, GRADES[YUSUF]), (student, (GRADES[YUSUF][0], ""))):
        entries = await load_grade_history(session, assignment=assignment, student=student.person.number)
        values = [(entry.value.points, entry.value.feedback) for entry in entries]
        expect(values == [REGRADED, earlier], "The history does not keep both values.")
    book = await load_gradebook(instructor, course=(await _course(instructor, assignment)))
    totals = {line.username: line.total.earned for line in book.lines if line.total}
    expected = {MIA: GRADES[MIA][0], YUSUF: points, ZOFIA: GRADES[ZOFIA][0]}
    expect(totals == expected, f"The gradebook's totals are wrong: {totals}.")


async def _course(instructor: Session, assignment: int) -> int:
    return (await load_grading_list(instructor, assignment=assignment)).row.course

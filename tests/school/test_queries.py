"""The queries behind each page, run against a populated school."""

import typing

import pytest

from lms_desktop.school import deadlines
from lms_desktop.school.audit.audit import AuditFilter
from lms_desktop.school.courses import assignments, courses, materials
from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.school.courses.courses import CourseArchive, CourseUnenrol
from lms_desktop.school.courses.materials import Material, MaterialEdit
from lms_desktop.school.courses.overrides import Accommodation
from lms_desktop.school.deadlines import DeadlineSource, DueBucket, Timing, due_bucket
from lms_desktop.school.discussions.listing import PostFilter
from lms_desktop.school.grading import grades
from lms_desktop.school.grading.grades import GradeCorrect
from lms_desktop.school.machines import machines
from lms_desktop.school.people import people
from lms_desktop.school.people.people import PersonInvite, Role
from lms_desktop.school.queries import QUERIES, IdFilter
from lms_desktop.school.submissions import submission_status, submissions
from lms_desktop.school.years import CURRENT_COURSES, CourseScope
from lms_desktop.wire import decode, encode
from tests.school.populated_school import CONVERSATION, PopulatedSchool
from tests.school.world import (
    ADMIN,
    DAY,
    MACHINE_A,
    START,
    ZONE,
    World,
    fake_encrypted_item,
    make_file_set,
    seed,
)


@pytest.fixture
def school() -> PopulatedSchool:
    return PopulatedSchool()


def test_due_list_is_grouped_by_date_and_omits_submitted_work(school: PopulatedSchool) -> None:
    rows = submission_status.list_outstanding_assignments(school.world.db, school.ann, START)
    assert [
        (row.title, row.course_title, deadlines.format_time_left(row.due, START, ZONE)) for row in rows
    ] == [
        ("Old", "History", "1 day overdue"),
        ("Quiz", "History", "8 hours left"),
        ("Drawing", "Art", "1 day left"),
        ("Project", "History", "20 days left"),
    ]
    groups = [DueBucket.OVERDUE, DueBucket.TODAY, DueBucket.THIS_WEEK, DueBucket.UPCOMING]
    assert [due_bucket(row.due, START, ZONE) for row in rows] == groups
    assert "Essay" in [
        row.title for row in submission_status.list_outstanding_assignments(school.world.db, school.bo, START)
    ]
    assert submission_status.list_outstanding_assignments(school.world.db, school.outsider, START) == []


def test_due_list_applies_extensions_and_omits_archived_items(school: PopulatedSchool) -> None:
    world = school.world
    world.accept(school.instructor, AssignmentArchive(school.soon, True))
    world.accept(school.other_instructor, CourseArchive(school.art, True))
    extended = Accommodation(school.old, school.ann, START + 2 * DAY, False)
    rows = submission_status.list_outstanding_assignments(world.db, school.ann, START, (extended,))
    assert [(row.title, row.reason, deadlines.format_time_left(row.due, START, ZONE)) for row in rows] == [
        ("Old", DeadlineSource.EXTENSION, "2 days left"),
        ("Project", DeadlineSource.ASSIGNMENT, "20 days left"),
    ]
    assert (
        submission_status.list_outstanding_assignments(world.db, school.bo, START, (extended,))[0].reason
        == DeadlineSource.ASSIGNMENT
    )


def test_unenrolled_student_keeps_past_work_but_cannot_submit(school: PopulatedSchool) -> None:
    world, db = school.world, school.world.db
    world.accept(school.instructor, CourseUnenrol(school.course, (school.ann,)))
    rows = {row.title: row for row in submission_status.list_student_statuses(db, school.ann)}
    assert sorted(rows) == ["Drawing", "Essay"], "unsubmitted assignments should be hidden"
    essay = rows["Essay"]
    assert (essay.course_title, essay.submission, essay.released) == (
        "History",
        school.ann_submission,
        school.graded,
    )
    assert essay.is_inactive
    assert not essay.accepts_submissions(START)
    assert submission_status.get_student_status(db, school.assignment, school.ann) == [essay]
    assert [
        row.name
        for row in submission_status.list_assignment_statuses(db, school.assignment, school.instructor)
    ] == ["Bo Chan"]


def test_archived_course_accepts_no_submissions(school: PopulatedSchool) -> None:
    world = school.world
    (before,) = submission_status.get_student_status(world.db, school.drawing, school.ann)
    world.accept(school.other_instructor, CourseArchive(school.art, True))
    (after,) = submission_status.get_student_status(world.db, school.drawing, school.ann)
    assert (before.accepts_submissions(START), after.accepts_submissions(START)) == (True, False)


def test_material_is_new_until_its_current_revision_is_read(school: PopulatedSchool) -> None:
    db = school.world.db
    assert [row.content.title for row in materials.list_unread_materials(db, school.ann)] == ["Map"]
    school.world.accept(
        school.instructor, MaterialEdit(school.notes, school.notes, Material("Notes 2", make_file_set()))
    )
    assert [(row.content.title, row.read) for row in materials.list_unread_materials(db, school.ann)] == [
        ("Notes 2", school.notes),
        ("Map", None),
    ]


def test_progress_counts_read_submitted_and_graded_items(school: PopulatedSchool) -> None:
    db = school.world.db
    (row, other) = submission_status.list_course_progress(db, school.course, school.instructor)
    assert (row.name, row.materials, row.read, row.assignments, row.submitted, row.graded) == (
        "Ann Lee",
        2,
        1,
        4,
        1,
        1,
    )
    assert (other.name, other.read, other.submitted, other.graded) == ("Bo Chan", 0, 1, 0)
    progress = submission_status.list_student_progress(db, school.ann)
    assert [(course_row.title, course_row.graded) for course_row in progress] == [("Art", 0), ("History", 1)]


def test_grading_queue_counts_students_by_status(school: PopulatedSchool) -> None:
    rows = {
        row.title: row for row in submission_status.list_grading_summaries(school.world.db, school.instructor)
    }
    essay = rows["Essay"]
    assert (essay.enrolled, essay.submitted, essay.to_grade, essay.drafts, essay.released) == (2, 1, 0, 0, 1)
    assert (rows["Quiz"].to_grade, rows["Old"].drafts) == (1, 1)
    assert list(rows) == ["Old", "Quiz", "Essay", "Project"]
    assert submission_status.list_grading_summaries(school.world.db, school.ann) == []


def test_resubmission_needs_grading_again(school: PopulatedSchool) -> None:
    world = school.world
    world.accept(school.ann, world.make_submission(school.assignment, school.ann_submission))
    rows = {row.title: row for row in submission_status.list_grading_summaries(world.db, school.instructor)}
    assert rows["Essay"].to_grade == 1


def test_missing_lists_only_overdue_students_without_a_submission(school: PopulatedSchool) -> None:
    def missing(now: int) -> list[tuple[str, str]]:
        rows = submission_status.list_missing_submissions(school.world.db, school.instructor, now)
        return [(row.title, row.name) for row in rows]

    assert missing(START) == [("Old", "Bo Chan")]
    assert missing(START + 5 * DAY) == [("Old", "Bo Chan"), ("Quiz", "Ann Lee"), ("Essay", "Bo Chan")]


def test_missing_list_drops_the_oldest_assignments_at_its_limit(
    school: PopulatedSchool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Current assignments matter most on the dashboard."""
    monkeypatch.setattr(submission_status, "MAX_MISSING_ROWS", 2)
    now = START + 5 * DAY
    rows = submission_status.list_missing_submissions(school.world.db, school.instructor, now)
    assert [(row.title, row.name) for row in rows] == [("Quiz", "Ann Lee"), ("Essay", "Bo Chan")]
    world = school.world
    both = world.add_assignment(school.instructor, school.course, "Both", START + 4 * DAY)
    rows = submission_status.list_missing_submissions(world.db, school.instructor, now)
    assert {row.assignment for row in rows} == {both}, "an assignment must not be listed partially"


def test_assignment_statuses_cover_every_student(school: PopulatedSchool) -> None:
    rows = submission_status.list_assignment_statuses(school.world.db, school.assignment, school.instructor)
    assert [(row.name, row.submission, row.timing, row.released) for row in rows] == [
        ("Ann Lee", school.ann_submission, Timing.ON_TIME, school.graded),
        ("Bo Chan", None, None, None),
    ]


def test_gradebook_queries_return_drafts_and_latest_grades(school: PopulatedSchool) -> None:
    db = school.world.db
    old, essay = (
        submission_status.list_assignment_statuses(db, assignment, school.instructor)
        for assignment in (school.old, school.assignment)
    )
    assert [(row.name, row.has_draft_grade) for row in old] == [("Ann Lee", True), ("Bo Chan", False)]
    assert [(row.name, row.has_draft_grade) for row in essay] == [("Ann Lee", False), ("Bo Chan", False)]
    (written,) = grades.list_assignment_grades(db, school.old)
    assert (written.grade, written.author_name) == (school.drafted, "Tess Teacher")
    assert [row.grade for row in grades.list_assignment_grades(db, school.assignment)] == [school.graded]
    correction = GradeCorrect(
        school.assignment, school.ann, school.graded, None, fake_encrypted_item(student=1)
    )
    corrected = school.world.accept(school.instructor, correction)
    assert [row.grade for row in grades.list_assignment_grades(db, school.assignment)] == [corrected]


def test_assignment_submissions_are_listed_by_student(school: PopulatedSchool) -> None:
    rows = submissions.list_assignment_submissions(school.world.db, school.assignment)
    assert [(row.student, row.submission) for row in rows] == [(school.ann, school.ann_submission)]
    (row,) = rows
    assert (row.course, row.assignment, row.author, row.seq) == (
        school.course,
        school.assignment,
        school.ann,
        0,
    )


def test_people_are_sorted_by_name_with_pending_invitations(school: PopulatedSchool) -> None:
    world = school.world
    new, invitation = world.invite("Ben New", "ben", Role.STUDENT)
    rows = people.list_people(world.db)
    assert [row.name for row in rows] == sorted(row.name for row in rows)
    row = next(row for row in rows if row.person == new)
    assert (row.key, row.invitation) == (0, invitation)
    world.accept(ADMIN, PersonInvite(new, seed("again")))
    (pending,) = people.get_invitation(world.db, seed("again"))
    assert (pending.person, pending.state, pending.invitation > invitation) == (new, 0, True)


def test_manifest_and_storage_node_queries(school: PopulatedSchool) -> None:
    world = school.world
    manifests = materials.material_manifests(world.db)
    assert manifests == [make_file_set("Notes.pdf").manifest, make_file_set("Map.pdf").manifest]
    encrypted_files = submissions.encrypted_blob_manifests(world.db)
    assert len(encrypted_files) == 2
    assert submissions.encrypted_blob_manifests(world.db, encrypted_files[0][1]) == encrypted_files[1:]
    assert machines.storage_node_ids(world.db) == [MACHINE_A]


def test_audit_log_describes_events_newest_first(school: PopulatedSchool) -> None:
    rows = school.world.audit(1_000)
    messages = [row.message for row in rows]
    assert messages[0] == "Bo Chan submitted version 1 of “Quiz” in “History”."
    assert "Tess Teacher released 1 grade for “Essay” in “History”." in messages
    assert "Ada Admin added Ann Lee with the username ann." in messages
    assert "The invitation for Ann Lee was accepted by Ann Lee." in messages
    assert "Tess Teacher saved a draft grade for Ann Lee on “Old” in “History”." in messages
    assert "Tess Teacher enrolled 2 students in “History”." in messages
    assert not any("read" in message for message in messages)
    assert [row.position for row in rows] == sorted((row.position for row in rows), reverse=True)
    older = school.world.audit(2, before=rows[2].position)
    assert older == rows[3:5]


def test_audit_log_shows_names_verbatim(world: World) -> None:
    world.invite("<b>Bobby</b> {0}", "bobby", Role.STUDENT)
    (row,) = world.audit(1)
    assert row.message == "Ada Admin added <b>Bobby</b> {0} with the username bobby."


_EXAMPLES = {
    IdFilter: None,
    CourseScope: CURRENT_COURSES,
    int: 1,
    int | None: 1,
    bool: False,
    str: "ann",
    bytes: bytes(32),
    AuditFilter: AuditFilter(),
    PostFilter: PostFilter.ALL,
}


@pytest.mark.parametrize("name", sorted(QUERIES))
def test_query_rows_have_the_declared_type_and_round_trip(school: PopulatedSchool, name: str) -> None:
    query = QUERIES[name]
    candidates = (
        school.assignment,
        school.course,
        school.notes,
        school.ann_submission,
        school.ann,
        school.bo,
        school.instructor,
        school.answered_thread,
        CONVERSATION,
    )
    rows = [
        row
        for candidate in candidates
        for row in query.run(
            school.world.db,
            *[
                candidate if index == 0 and kind is type(candidate) else _EXAMPLES.get(kind, ())
                for index, kind in enumerate(query.arguments)
            ],
        )
    ]
    for row in rows:
        assert type(row) is (typing.get_origin(query.row) or query.row)
        assert decode(query.row, encode(row)) == row


def test_assignments_sort_by_due_date_and_courses_by_title(school: PopulatedSchool) -> None:
    titles = [row.content.title for row in assignments.list_assignments(school.world.db, school.course)]
    assert titles == ["Old", "Quiz", "Essay", "Project"]
    assert [row.content.title for row in courses.list_courses(school.world.db, school.ann)] == [
        "Art",
        "History",
    ]

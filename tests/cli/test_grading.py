"""`grading download` and `grading import`, against a real node."""

import asyncio
import time
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.client.courses import course, extensions
from lms_desktop.client.grading.feedback.annotation_store import AnnotationEdit, AnnotationStore
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.offline.grader_import import ScoreOptions, import_scores, plan_scores
from lms_desktop.client.grading.partners import update_team
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.partners import name_partner
from lms_desktop.school.deadlines import NO_DUE_DATE
from tests.e2e.lab import COURSE, DAY_MS, Classroom
from tests.support.grades.graders import hand_in, seen_by, write_results
from tests.support.people.staff import add_assistant, add_colleague, save_group
from tests.support.shell import Shell, read_csv

RESULTS = Path("results")
TESTS = [
    {"name": name, "score": 2, "max_score": 5, "visibility": name}
    for name in ("visible", "after_due_date", "after_published", "hidden")
]


def grading(shell: Shell, action: str, *more: str, user: str = "instructor", status: int = 0) -> Any:
    line = f"grading {action} {COURSE.code} {shell.room.assignment}"
    output = shell.run(line, *more, user=user, status=status)
    return output["result"] if status == 9 else output


def states(shell: Shell, *more: str, path: str = "results", **options: Any) -> dict[str, str]:
    result = grading(shell, "import", path, *more, **options)
    return {line["username"]: line["state"] for line in result["students"]}


def rows(room: Classroom) -> dict[str, GradingRow]:
    loaded = asyncio.run(load_grading_list(room.instructor, assignment=room.assignment))
    return {row.username: row for row in loaded.rows}


def drafts(room: Classroom) -> dict[str, int | None]:
    return {name: row.saved_grade.points for name, row in rows(room).items() if row.saved_grade}


def mark(
    room: Classroom, row: GradingRow, points: int | None, text: str = "", by: Session | None = None
) -> None:
    staff = by or room.instructor
    asyncio.run(save_grade_draft(staff, assignment=room.assignment, row=row, points=points, feedback=text))


def edit(room: Classroom, *, rescale: bool = False, **fields: Any) -> None:
    row = asyncio.run(course.get_assignment(room.instructor, room.assignment))
    content = replace(row.content, **fields)
    asyncio.run(
        course.edit_assignment(
            room.instructor,
            assignment=row.assignment,
            replaces=row.revision,
            content=content,
            rescale=rescale,
        )
    )


def scored(score: int) -> dict[str, Any]:
    """Return results whose one test is worth the assignment's points."""
    return {"tests": [{"score": score, "max_score": 20}]}


def score_everyone(room: Classroom, score: int = 7) -> None:
    for student in room.students:
        hand_in(room, student)
        write_results(RESULTS, student.person.username, 1, scored(score))


def test_a_csv_file_returns_scores_for_the_downloaded_versions(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    hand_in(room, mia, "coins.c", "first")
    title = asyncio.run(course.get_assignment(room.instructor, room.assignment)).content.title
    folder = Path(shell.run("grading download", COURSE.code, title, "work", user="instructor")["folder"])
    assert [(folder / row["file"]).read_text() for row in read_csv(folder / "index.csv") if row["file"]] == [
        "first"
    ]
    assert grading(shell, "download", "work")["written"] == 0
    hand_in(room, mia, "coins.c", "second")
    hand_in(room, yusuf, "../x", "escapes")
    result = grading(shell, "download", "work", status=9)
    assert [(each["username"], each["version"]) for each in result["submissions"]] == [("mia", 2)]
    assert "../x" in result["problems"][0]["message"]
    assert result["written"] == 2
    assert not (folder / "x").exists()
    grading(shell, "import", str(folder), status=3)

    scores = Path("scores.csv")
    scores.write_text("username,seconds\nmia,7\nyusuf,8\n")
    grading(shell, "import", "scores.csv", status=3)
    for text in (
        "username,points\nmia,7",
        "username,version,points\nmia,1,7",
        "username,version,points\nmia,2,",
    ):
        scores.write_text(text)
        assert states(shell, path="scores.csv", status=9) == {"mia": "rejected"}
    scores.write_text("username,version,points,feedback\nmia,2,7,[a](http://example.com)\nyusuf,1,21,\n")
    assert states(shell, "--dry-run", path="scores.csv", status=9) == {"mia": "saved", "yusuf": "rejected"}
    assert drafts(room) == {}
    states(shell, path="scores.csv", status=9)
    assert drafts(room) == {"mia": 700}
    row = rows(room)["mia"]
    assert row.saved_grade is not None
    assert "](" not in row.saved_grade.feedback
    assert not row.is_outdated
    assert seen_by(room, mia) is None


def test_a_csv_row_needs_exactly_one_students_username(shell: Shell) -> None:
    score_everyone(shell.room)
    scores = Path("scores.csv")
    scores.write_text("username,version,points\nmia.larsen,1,3\nyusuf,1,8\n")  # a namesake who has left
    assert states(shell, path="scores.csv", status=9) == {"mia.larsen": "rejected", "yusuf": "saved"}
    scores.write_text("username,version,points\nmia,1,7,5\nyusuf,1,1\nYusuf,1,2\n")
    assert states(shell, path="scores.csv", status=9) == {"mia": "rejected", "yusuf": "rejected"}
    assert drafts(shell.room) == {"yusuf": 800}


def test_bad_results_leave_only_that_student_ungraded(shell: Shell) -> None:
    room = shell.room
    score_everyone(room)
    for results in ("", "{", {"score": 20.01}, {"score": -1}):
        write_results(RESULTS, "yusuf", 1, results)
        assert states(shell, status=9)["yusuf"] == "rejected"
    write_results(RESULTS, "yusuf", 1, scored(5))
    hand_in(room, room.students[1], text="resubmitted during the run")
    assert states(shell, status=9)["yusuf"] == "rejected"
    assert drafts(room) == {"mia": 700}

    write_results(RESULTS, "yusuf", 2, scored(5))
    write_results(RESULTS, "mia", 1, scored(8))
    asyncio.run(course.unenrol(room.instructor, course=room.course, student=room.students[0].person.number))
    assert states(shell, status=9) == {"mia": "rejected", "yusuf": "saved"}


def test_a_persons_grade_is_neither_replaced_nor_released(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    score_everyone(room)
    mark(room, rows(room)["yusuf"], 700)  # the same account, and the same content as the import's
    assert states(shell) == {"mia": "saved", "yusuf": "kept"}
    assert states(shell, "--release") == {"mia": "unchanged", "yusuf": "kept"}
    assert [seen_by(room, each) is not None for each in (mia, yusuf)] == [True, False]
    shell.run_without_writes(
        f"grading import {COURSE.code} {room.assignment} results --release", user="instructor"
    )

    hand_in(room, mia, text="better")
    write_results(RESULTS, "mia", 2, scored(9))
    mark(room, rows(room)["yusuf"], None)
    assert states(shell) == {"mia": "saved", "yusuf": "saved"}
    mark(room, rows(room)["mia"], 900, "Checked")
    hand_in(room, mia, text="best")
    write_results(RESULTS, "mia", 3, scored(20))
    assert states(shell, "--release")["mia"] == "kept"
    assert drafts(room) == {"mia": 900, "yusuf": 700}


def test_a_grade_that_is_entered_during_the_import_wins(shell: Shell) -> None:
    room = shell.room
    score_everyone(room)
    staff = room.instructor
    lines = asyncio.run(plan_scores(staff, assignment=room.assignment, path=RESULTS, options=ScoreOptions()))
    mark(room, rows(room)["mia"], 300)
    lines = asyncio.run(import_scores(staff, assignment=room.assignment, lines=lines, release=True))
    assert [(line.state.value, line.is_released) for line in lines] == [("kept", False), ("saved", True)]
    assert drafts(room) == {"mia": 300, "yusuf": 700}
    assert seen_by(room, room.students[0]) is None


def test_a_release_leaves_a_persons_annotations_and_conflicts_to_staff(shell: Shell) -> None:
    room = shell.room
    score_everyone(room)
    colleague = asyncio.run(add_colleague(room))
    mia, yusuf = rows(room).values()
    states(shell)
    mark(room, yusuf, 300, by=colleague)  # She had not seen the imported grade.

    async def annotate() -> None:
        store = AnnotationStore(room.instructor, room.assignment)
        note = Annotation(
            1, mia.versions[0].submission, ("main.c",), "Omar", AnnotationKind.COMMENT, text="Hm"
        )
        store.edit(AnnotationEdit(mia.student, note))
        await store.send()

    asyncio.run(annotate())
    write_results(RESULTS, "yusuf", 1, scored(8))
    assert states(shell, "--release", status=9) == {"mia": "unchanged", "yusuf": "kept"}
    assert [seen_by(room, student) for student in room.students] == [None, None]


def test_the_grade_that_a_former_partner_gets_back_is_still_a_persons(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    edit(room, allows_partners=True)
    mark(room, rows(room)["yusuf"], 0)
    asyncio.run(release_all(room))
    hand_in(room, mia)
    asyncio.run(name_partner(mia, assignment=room.assignment, student=yusuf.person.number))
    asyncio.run(update_team(room.instructor, rows(room)["mia"], add=[yusuf.person.number]))
    write_results(RESULTS, "mia", 1, scored(7))
    states(shell)
    assert drafts(room) == {"mia": 700, "yusuf": 700}
    asyncio.run(update_team(room.instructor, rows(room)["mia"], remove=[yusuf.person.number]))
    hand_in(room, yusuf)
    write_results(RESULTS, "yusuf", 1, scored(9))
    assert states(shell)["yusuf"] == "kept"


async def release_all(room: Classroom) -> None:
    preview = await preview_release(room.instructor, assignment=room.assignment)
    await release_grades(room.instructor, preview=preview)


def test_results_and_totals_appear_when_their_visibility_allows(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students

    def view(student: Session, *flags: str) -> tuple[int | None, list[object]]:
        states(shell, "--release", *flags)
        grade = seen_by(room, student)
        assert grade is not None
        return grade.points, [test["name"] for test in TESTS if f"| {test['name']} |" in grade.feedback]

    for student in room.students:
        hand_in(room, student)
        write_results(RESULTS, student.person.username, 1, {"tests": TESTS})
    assert view(mia) == (None, ["visible"])
    assert drafts(room) == {"mia": 800, "yusuf": 800}
    shell.run_without_writes(
        f"grading import {COURSE.code} {room.assignment} results --release", user="instructor"
    )

    now = int(time.time() * 1000)
    edit(room, due=now - 2 * DAY_MS, closes=now + DAY_MS)
    assert view(mia) == (None, ["visible"])
    edit(room, closes=now - DAY_MS)
    extended = [yusuf.person.number]
    asyncio.run(
        extensions.grant_extension(
            room.instructor, assignment=room.assignment, students=extended, due_ms=now + DAY_MS, reason=""
        )
    )
    assert view(mia) == (800, ["visible", "after_due_date"])
    assert view(yusuf) == (None, ["visible"])
    assert view(mia, "--published") == (800, ["visible", "after_due_date", "after_published"])


def test_scores_out_of_more_than_the_assignments_points_need_a_scale(shell: Shell) -> None:
    room = shell.room
    for student in room.students:
        hand_in(room, student)
    write_results(RESULTS, "mia", 1, {"tests": [{"score": 8, "max_score": 40}]})
    write_results(RESULTS, "yusuf", 1, {"score": 30})
    mia, yusuf = grading(shell, "import", "results", status=9)["students"]
    assert drafts(room) == {}, "8 of 40 is not 8 of 20"
    assert "worth 40 points" in mia["message"]
    assert "--out-of" in yusuf["message"]
    states(shell, "--out-of", "40")
    assert drafts(room) == {"mia": 400, "yusuf": 1500}


def test_a_total_that_adds_up_the_tests_has_their_scale(shell: Shell) -> None:
    room = shell.room
    score_everyone(room)
    tests = [{"score": 0.1, "max_score": 50}, {"score": 0.2, "max_score": 50}]
    write_results(RESULTS, "mia", 1, {"score": 0.1 + 0.2, "tests": tests})  # as gradescope-utils writes it
    write_results(RESULTS, "yusuf", 1, {"score": 0.06, "tests": tests})  # The grader has scaled this one.
    assert states(shell, status=9) == {"mia": "rejected", "yusuf": "rejected"}
    write_results(RESULTS, "mia", 1, {"score": 0, "tests": [{"score": 0, "max_score": 100}]})
    assert states(shell, status=9) == {"mia": "saved", "yusuf": "rejected"}
    states(shell, "--out-of", "20")
    assert drafts(room) == {"mia": 0, "yusuf": 6}


def test_a_total_that_a_student_has_seen_is_not_hidden_again(shell: Shell) -> None:
    room = shell.room
    mia = room.students[0]

    def shown_points(*flags: str) -> int | None:
        states(shell, "--release", *flags)
        grade = seen_by(room, mia)
        assert grade is not None
        return grade.points

    hand_in(room, mia)
    write_results(RESULTS, "mia", 1, {"tests": TESTS})
    now = int(time.time() * 1000)
    edit(room, due=now - DAY_MS)
    assert shown_points() == 800
    edit(room, due=now + DAY_MS)
    assert shown_points() == 800

    hand_in(room, mia, text="Does this change a hidden test's result?")
    write_results(RESULTS, "mia", 2, {"tests": TESTS})
    assert shown_points() is None
    assert shown_points("--published") == 800
    assert shown_points() == 800


def test_a_partner_who_is_confirmed_later_is_released_the_same_grade(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    edit(room, allows_partners=True)
    hand_in(room, mia)
    asyncio.run(name_partner(mia, assignment=room.assignment, student=yusuf.person.number))
    write_results(RESULTS, "mia", 1, {"tests": TESTS})
    states(shell, "--release")
    asyncio.run(update_team(room.instructor, rows(room)["mia"], add=[yusuf.person.number]))
    states(shell, "--release")
    assert seen_by(room, yusuf) is None, "His draft has the total, which is still hidden."

    asyncio.run(update_team(room.instructor, rows(room)["mia"], remove=[yusuf.person.number]))
    states(shell, "--release", "--published")
    asyncio.run(update_team(room.instructor, rows(room)["mia"], add=[yusuf.person.number]))
    states(shell, "--release", "--published")
    assert seen_by(room, yusuf) == seen_by(room, mia)
    shell.run_without_writes(
        f"grading import {COURSE.code} {room.assignment} results --release --published", user="instructor"
    )


def test_a_course_can_be_named_by_its_title(shell: Shell) -> None:
    room = shell.room
    download = ("grading download", COURSE.title.upper(), str(room.assignment), "work")
    assert shell.run(*download, user="instructor")["assignment"] == room.assignment
    shell.run("course create OTHER", COURSE.title, user="instructor")
    assert "Several courses" in shell.run(*download, user="instructor", status=3)["error"]["message"]


def test_without_a_due_date_the_closing_date_reveals_results(shell: Shell) -> None:
    room = shell.room
    mia = room.students[0]
    hand_in(room, mia)
    write_results(RESULTS, "mia", 1, {"tests": TESTS})
    for closes, points in ((None, None), (int(time.time() * 1000) - DAY_MS, 800)):
        edit(room, due=NO_DUE_DATE, closes=closes)
        states(shell, "--release")
        grade = seen_by(room, mia)
        assert grade is not None
        assert grade.points == points


def test_a_repeated_import_does_not_undo_a_rescaling(shell: Shell) -> None:
    score_everyone(shell.room)
    states(shell)
    edit(shell.room, points=1000, rescale=True)
    grading(shell, "import", "results", status=3)
    assert set(states(shell, "--out-of", "20").values()) == {"unchanged"}
    assert drafts(shell.room) == {"mia": 350, "yusuf": 350}


def test_an_assistant_reaches_only_their_group(shell: Shell) -> None:
    room = shell.room
    score_everyone(room)
    assistant = asyncio.run(add_assistant(room))
    asyncio.run(save_group(room, room.instructor, room.students[:1], [assistant]))
    shell.save_credentials("assistant", assistant)
    result = grading(shell, "download", "work", user="assistant")
    assert [each["username"] for each in result["submissions"]] == ["mia"]
    assert "yusuf" not in Path(result["folder"], "index.csv").read_text("utf-8")
    assert states(shell, "--release", user="assistant", status=9) == {"mia": "saved", "yusuf": "rejected"}
    assert drafts(room) == {"mia": 700}
    for user in ("student", "admin"):
        grading(shell, "download", "other", user=user, status=5)
        grading(shell, "import", "results", user=user, status=5)


def test_a_changed_file_is_not_listed_as_the_submission(shell):
    room = shell.room
    for student in room.students:
        hand_in(room, student, "main.c", "int main(void) { return 0; }")
    grading(shell, "download", "work")
    (path,) = Path("work").glob("*/*mia*/main.c")
    path.write_text("int main")

    result = grading(shell, "download", "work", status=9)

    assert [each["username"] for each in result["submissions"]] == ["yusuf"]
    (problem,) = result["problems"]
    assert (problem["name"], "main.c" in problem["message"]) == ("Mia Larsen", True)
    assert path.read_text() == "int main"

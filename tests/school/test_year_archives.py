"""Which of a finished year's files may be freed, and which a node then deletes."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.client.machines.year_archives import list_year_files
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.freed_files import FreedFileSweeper
from lms_desktop.school.courses.assignments import AssignmentPublish
from lms_desktop.school.courses.courses import CourseArchive
from lms_desktop.school.courses.images import ImageUpload
from lms_desktop.school.gradebook.calendar import CalendarSave, CourseSetYears, YearFinish
from lms_desktop.school.grading.grades import GradeDraft, GradeFile
from lms_desktop.school.grading.regrade_requests import RegradeReply, RegradeRequest, RegradeWindowSet
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.placements import SCANNED_PAGE
from lms_desktop.school.records import OwnRecordSave, RecordSave, linked_blob_sizes
from lms_desktop.school.schema import AttachedBlob
from lms_desktop.school.submissions.partners import PartnerDecide, PartnerName
from lms_desktop.school.submissions.submissions import Submission, encrypted_blob_sizes
from lms_desktop.school.workspaces.workspaces import WorkspaceCheckpoint
from lms_desktop.school.year_archives import YearFilesAttach, YearFilesFree, file_fingerprint
from lms_desktop.school.year_files import get_course_space
from lms_desktop.school.years import SchoolYear, utc_day
from lms_desktop.trust.manifest import Manifest, chunk_hash
from tests.school.sample_assignments import ESSAY, PAPER
from tests.school.world import ADMIN, DAY, Classroom, fake_encrypted_item
from tests.support.async_tests import async_test

YEAR = 1
NEXT_YEAR = 2


class School:
    """A course of `YEAR` and a blob store. It also stands in for a session and for a node's blob policy."""

    def __init__(self, room: Classroom, store: BlobStore) -> None:
        self.room = room
        self.world = room.world
        self.store = store
        self.names: dict[bytes, str] = {}
        self.undelivered: set[bytes] = set()
        self.is_behind = False
        self.has_waited = True
        self.sweeper = FreedFileSweeper(
            self.world.db, store, self, lambda: self.undelivered, lambda: None, lambda: self.has_waited
        )
        today = utc_day(self.world.now)
        year = SchoolYear(YEAR, "This", today - 150, today + 150)
        following = SchoolYear(NEXT_YEAR, "Next", today + 200, today + 500)
        self.world.accept(ADMIN, CalendarSave((year, following), default_year=YEAR))

    async def query(self, run: Callable[..., Any], *arguments: object) -> Any:
        return run(self.world.db, *arguments)

    def is_settled(self) -> bool:
        return not self.is_behind

    def referenced(self) -> set[bytes]:
        return set(self.names)

    def file(self, name: str, content: str = "") -> bytes:
        data = (content or name).encode()
        self.store.put_chunk(chunk_hash(data), data)
        manifest = self.store.put_manifest(Manifest(len(data), len(name), (chunk_hash(data),)).encode())
        self.names[manifest] = name
        return manifest

    def submission(self, name: str, assignment: int = 0) -> Submission:
        command = self.world.make_submission(assignment or self.room.assignment)
        return replace(command, manifest=self.file(name), size=1_000)

    def scan(self) -> int:
        paper = self.world.accept(self.room.instructor, AssignmentPublish(self.room.course, PAPER))
        command = RecordSave(SCANNED_PAGE, self.room.course, paper, None, 1, None, fake_encrypted_item())
        self.world.accept(self.room.instructor, self.with_files(command, "scan", "thumbnail"))
        return paper

    def with_files(self, command: RecordSave, own: str, linked: str) -> RecordSave:
        blob = AttachedBlob(self.file(own), 10)
        return replace(command, blob=blob, linked_blobs=(self.file(linked),), linked_bytes=100)

    def dispute(self, student: int, assignment: int, *, is_answered: bool = False) -> None:
        world = self.world
        staff = self.room.instructor
        world.accept(staff, RegradeWindowSet(assignment, world.now + DAY))
        world.release_grades(staff, assignment, world.draft_grade(staff, assignment, student))
        fields = (self.room.course, assignment, student, 1, None, fake_encrypted_item(student=1))
        world.accept(student, OwnRecordSave(RegradeRequest.TYPE, *fields))
        if is_answered:
            world.accept(staff, RecordSave(RegradeReply.TYPE, *fields))

    def list_everything(self, year_id: int = YEAR) -> YearFilesFree:
        """Finish the year, and list every file, as a modified or outdated app might."""
        self.world.accept(ADMIN, YearFinish(year_id))
        command = YearFilesFree(year_id, tuple(map(file_fingerprint, self.names)))
        self.world.accept(ADMIN, command)
        return command

    def free_everything(self, year_id: int = YEAR) -> YearFilesFree:
        command = self.list_everything(year_id)
        self.world.pass_wait()
        return command

    async def sweep(self) -> set[str]:
        """Return the names of the files that remain."""
        await self.sweeper.sweep()
        return {self.names[file] for file in self.store.complete_blobs(self.names)}

    async def assert_only_these_stay(self, *names: str) -> None:
        """Check the app's choice, and then the node's independent one."""
        self.world.accept(ADMIN, YearFinish(YEAR))
        session: Any = self
        archivable = (await list_year_files(session, YEAR)).archivable
        assert {name for file, name in self.names.items() if file not in archivable} == set(names)
        self.free_everything()
        assert await self.sweep() == set(names)


@pytest.fixture
def school(classroom: Classroom, tmp_path: Path) -> Iterator[School]:
    with closing(BlobStore(tmp_path)) as store:
        yield School(classroom, store)


@async_test
async def test_work_is_freed_and_no_longer_required_until_it_is_attached(school: School) -> None:
    room = school.room
    world = school.world
    world.accept(room.ann, school.submission("essay"))
    world.accept(room.instructor, GradeFile(room.assignment, room.ann, school.file("returned"), 10_000))
    school.scan()
    content = fake_encrypted_item(student=1)
    save = OwnRecordSave(WorkspaceCheckpoint.TYPE, room.course, room.assignment, room.ann, 0, None, content)
    for name in ("first checkpoint", "second checkpoint"):
        world.accept(room.ann, school.with_files(save, name, "main.py"))
    required = encrypted_blob_sizes(world.db, 0), linked_blob_sizes(world.db, 0)

    await school.assert_only_these_stay()
    assert school.store.used_bytes == 0
    assert get_course_space(world.db, room.course)[0].freed_bytes == 11_230
    assert not encrypted_blob_sizes(world.db, 0)
    assert not linked_blob_sizes(world.db, 0)
    world.accept(ADMIN, YearFilesAttach(YEAR, school.free_everything().files))
    assert (encrypted_blob_sizes(world.db, 0), linked_blob_sizes(world.db, 0)) == required


@async_test
async def test_disputed_work_stays_with_a_partners_submission_and_the_tests_scans(school: School) -> None:
    room = school.room
    world = school.world
    world.accept(room.ann, school.submission("disputed"))
    world.accept(room.bo, school.submission("settled"))
    school.dispute(room.ann, room.assignment)
    school.dispute(room.bo, room.assignment, is_answered=True)
    school.dispute(room.bo, school.scan())
    content = replace(ESSAY, allows_partners=True)
    poster = world.accept(room.instructor, AssignmentPublish(room.course, content))
    work = world.accept(room.ann, school.submission("shared", poster))
    world.accept(room.ann, PartnerName(poster, room.bo))
    world.accept(room.instructor, PartnerDecide(poster, work, room.bo))
    school.dispute(room.bo, poster)
    await school.assert_only_these_stay("disputed", "scan", "thumbnail", "shared")


@async_test
async def test_held_work_and_work_with_a_held_grade_stay(school: School) -> None:
    room = school.room
    world = school.world
    work = world.accept(room.ann, school.submission("graded offline"))
    world.accept(ADMIN, YearFinish(YEAR))
    world.reject_and_record(room.bo, school.submission("held"))
    grade = GradeDraft(room.assignment, room.ann, None, work, fake_encrypted_item())
    world.reject_and_record(room.instructor, grade)
    await school.assert_only_these_stay("graded offline", "held")


@async_test
async def test_course_content_and_files_that_another_year_uses_stay(school: School) -> None:
    room = school.room
    world = school.world
    key = RecordSave("quiz-answer-key", room.course, room.assignment, None, 0, None, fake_encrypted_item())
    world.accept(room.instructor, school.with_files(key, "answer key", "its link"))
    world.accept(room.instructor, ImageUpload(room.course, school.file("image"), 100))
    world.accept(room.ann, school.submission("image"))
    world.accept(room.bo, school.submission("reused"))
    continuing = world.add_course(room.instructor, room.ann, room.bo)
    world.accept(ADMIN, CourseSetYears(continuing, (YEAR, NEXT_YEAR)))
    project = world.add_assignment(room.instructor, continuing)
    world.accept(room.ann, school.submission("project", project))
    world.accept(room.bo, school.submission("reused", project))
    world.accept(ADMIN, CourseArchive(continuing, True))
    impostor = school.file("names the project's chunk", content="project")
    world.accept(room.instructor, GradeFile(room.assignment, room.ann, impostor, 7))
    await school.assert_only_these_stay("answer key", "its link", "image", "reused", "project")


@async_test
async def test_a_node_keeps_files_while_it_is_behind_or_delivering_or_attaching_them(school: School) -> None:
    school.scan()
    school.world.accept(school.room.ann, school.submission("essay"))
    school.free_everything()
    school.undelivered.add(school.file("essay"))
    await school.sweeper.spare(school.file("scan"))
    school.is_behind = True
    assert await school.sweep() == {"essay", "scan", "thumbnail"}
    school.is_behind = False
    assert await school.sweep() == {"essay", "scan"}


@async_test
async def test_a_reopened_year_can_be_neither_freed_nor_deleted(school: School) -> None:
    school.scan()
    command = school.free_everything()
    school.world.accept(ADMIN, YearFinish(YEAR, finished=False))
    assert await school.sweep() == {"scan", "thumbnail"}
    assert school.world.reject(ADMIN, command) is Outcome.YEAR_NOT_FINISHED
    assert school.world.reject(ADMIN, CalendarSave(removed=(YEAR, NEXT_YEAR))) is Outcome.YEAR_HAS_ARCHIVE


@async_test
async def test_files_stay_until_the_wait_has_ended_and_this_node_has_counted_it(school: School) -> None:
    school.scan()
    school.list_everything()
    assert await school.sweep() == {"scan", "thumbnail"}
    assert encrypted_blob_sizes(school.world.db, 0)
    school.world.pass_wait()
    school.has_waited = False
    assert await school.sweep() == {"scan", "thumbnail"}
    school.has_waited = True
    assert not await school.sweep()


@async_test
async def test_a_listing_under_another_year_never_counts_even_if_the_course_moves_there(
    school: School,
) -> None:
    world = school.world
    school.scan()
    world.accept(ADMIN, CourseArchive(school.room.course, True))
    school.free_everything(NEXT_YEAR)
    world.accept(ADMIN, CourseArchive(school.room.course, False))
    world.accept(ADMIN, YearFinish(NEXT_YEAR, finished=False))
    world.accept(ADMIN, CourseSetYears(school.room.course, (NEXT_YEAR,)))
    world.accept(ADMIN, YearFinish(NEXT_YEAR))
    assert await school.sweep() == {"scan", "thumbnail"}
    assert encrypted_blob_sizes(world.db, 0)
    assert linked_blob_sizes(world.db, 0)
    session: Any = school
    assert len((await list_year_files(session, NEXT_YEAR)).archivable) == 2


@async_test
async def test_finishing_a_reopened_year_deletes_nothing_without_a_new_wait(school: School) -> None:
    school.scan()
    school.free_everything()
    school.world.accept(ADMIN, YearFinish(YEAR, finished=False))
    school.world.accept(ADMIN, YearFinish(YEAR))
    assert await school.sweep() == {"scan", "thumbnail"}
    school.free_everything()
    assert not await school.sweep()


@async_test
async def test_a_listing_covers_neither_later_work_nor_a_reopened_course(school: School) -> None:
    world = school.world
    resit = school.submission("resit")
    school.free_everything()
    world.accept(ADMIN, CourseArchive(school.room.course, False))
    world.accept(school.room.ann, resit)
    school.free_everything()
    world.accept(ADMIN, CourseArchive(school.room.course, True))
    assert await school.sweep() == {"resit"}
    files = school.free_everything().files
    world.accept(ADMIN, YearFilesAttach(NEXT_YEAR, files))
    assert not await school.sweep()


@async_test
async def test_each_listing_keeps_its_own_courses(school: School) -> None:
    world = school.world
    school.scan()
    school.free_everything(NEXT_YEAR)
    world.accept(ADMIN, YearFinish(YEAR))
    world.accept(ADMIN, YearFilesFree(YEAR, (file_fingerprint(school.file("scan")),)))
    world.pass_wait()
    school.list_everything(NEXT_YEAR)
    world.accept(ADMIN, YearFinish(NEXT_YEAR, finished=False))
    assert await school.sweep() == {"thumbnail"}


@async_test
async def test_a_course_that_is_unarchived_during_the_wait_keeps_its_files(school: School) -> None:
    school.scan()
    school.world.add_course(school.room.instructor)
    school.list_everything()
    school.world.accept(ADMIN, CourseArchive(school.room.course, False))
    school.world.pass_wait()
    assert await school.sweep() == {"scan", "thumbnail"}

"""Update a school that the last release created, with its real nodes and apps from Git's history."""

import asyncio
import json
import shutil
import subprocess
from collections.abc import AsyncIterator, Collection, Iterator, Sequence
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest

from lms_desktop import __version__
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.machines.file_verification import UnverifiedFilesError, require_files_elsewhere
from lms_desktop.client.machines.machines import MachinesOverview, load_overview, remove_machine
from lms_desktop.client.machines.updates import load_update_progress, upgrade_rules_version
from lms_desktop.client.quizzes.collecting import load_attempt_histories
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.content.rubric import SAMPLE_RUBRIC
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes, release_ports, reserve_ports
from lms_desktop.demo.school import DemoPerson, DemoSchool, wait_for_voters
from lms_desktop.protocol.local import ItemState
from lms_desktop.resources import resource
from lms_desktop.school.revisions import list_revisions
from lms_desktop.system.subprocesses import subprocess_command
from lms_desktop.wire import RULES_VERSION
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.machines.damage import delete_chunks, read_chunks, submit_large_file, zero_chunks
from tests.support.machines.guest_machines import wipe
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import texts
from tests.support.recovery.backups import restore_latest
from tests.upgrade.lab import TOTAL, Writes, wait_until_held_back_by, wait_until_in_step, wait_until_outdated
from tests.upgrade.lesson_apps import (
    GUEST_FILE,
    CreatedSchool,
    GradedWork,
    LessonApps,
    UserLogin,
    open_released_apps,
)
from tests.upgrade.next_release import Release
from tests.upgrade.previous_release import OLD_VERSION, unpack_release

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

STORAGE_NAMES: Final = ("A", "B", "C")
NEW_NODE: Final = tuple(subprocess_command("node"))


class OldSchool(NamedTuple):
    """A stopped school of the last release, of which each test starts a copy."""

    release: Release
    folder: Path
    ports: dict[str, tuple[int, int]]
    created: CreatedSchool


@pytest.fixture(scope="module")
def old_school(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OldSchool]:
    async def create() -> CreatedSchool:
        async with open_released_apps(release) as old:
            assert await old.version() == OLD_VERSION != __version__
            return await old.create_school(folder, ports)

    release = unpack_release(tmp_path_factory.mktemp("release"))
    folder = tmp_path_factory.mktemp("school")
    reserved = reserve_ports(2 * len(STORAGE_NAMES))
    pairs = zip(reserved[::2], reserved[1::2], strict=True)
    ports = dict(zip(STORAGE_NAMES, pairs, strict=True))
    yield OldSchool(release, folder, ports, asyncio.run(create()))
    release_ports(*reserved)


@dataclass
class Lesson:
    """A running copy of the old school, the apps of both releases, and Zofia's work so far."""

    room: Classroom
    release: Release
    old: LessonApps
    new: LessonApps
    work: dict[int, GradedWork] = field(default_factory=dict)

    def login(self, username: str, node: DemoNode) -> UserLogin:
        return UserLogin(node.folder, username, self.room.passphrase(username))

    async def add_computer(
        self, name: str, command: tuple[str, ...], file: str = PROVISIONING_FILE
    ) -> DemoNode:
        """Let a computer join with one of the old release's provisioning files."""
        school = self.room.school
        (node,) = create_demo_nodes(school.folder, (name,), command=command)
        school.nodes += (node,)
        node.data.mkdir(parents=True)
        shutil.copy(school.folder / file, node.data / PROVISIONING_FILE)
        await node.restart()
        await wait_until_in_step((school.nodes[0], node))
        return node

    async def do_exercise(
        self,
        staff_apps: LessonApps,
        staff_node: DemoNode,
        student_apps: LessonApps,
        student_node: DemoNode,
        until: ItemState = ItemState.DURABLE,
    ) -> None:
        """Omar sets an exercise, Zofia submits it, and she sees the grade that he releases."""
        course = self.room.course
        omar = self.login("omar", staff_node)
        zofia = self.login("zofia", student_node)
        points = 100 * (len(self.work) + 1)
        work = GradedWork(f"Answer {len(self.work)}", points)

        await staff_apps.browse(omar, course)
        assignment = await staff_apps.publish_assignment(omar, course, f"Exercise {len(self.work)}")
        await student_apps.catch_up(zofia)
        await student_apps.browse(zofia, course)
        await student_apps.submit(zofia, assignment, work.text, until)
        await staff_apps.catch_up(omar)
        await staff_apps.grade(omar, assignment, "zofia", points)
        await staff_apps.release(omar, assignment)
        self.work[assignment] = work
        await student_apps.catch_up(zofia)
        assert await student_apps.read_released_points(zofia, course) == [
            each.points for each in self.work.values()
        ]

    async def assert_nothing_is_lost(self, apps: LessonApps, node: DemoNode) -> None:
        omar = self.login("omar", node)
        await apps.catch_up(omar)
        assert {
            assignment: await apps.read_work(omar, assignment, "zofia") for assignment in self.work
        } == self.work
        assert (await apps.read_totals(omar, self.room.course))[0] == TOTAL

    async def wait_for_new_rules(self) -> None:
        async def is_upgraded() -> bool:
            return (await load_update_progress(self.room.admin)).rules_version == RULES_VERSION

        await eventually(is_upgraded, "this build's rules version")


@asynccontextmanager
async def start_lesson(old_school: OldSchool, tmp_path: Path) -> AsyncIterator[Lesson]:
    release, created = old_school.release, old_school.created
    folder = Path(shutil.copytree(old_school.folder, tmp_path / "school"))
    new = LessonApps()
    with closing(DemoSchool(folder, STORAGE_NAMES, command=release.node_command)) as school:
        school.people = [DemoPerson(**fields) for fields in created.people]
        for node in school.nodes:
            node.port, node.files_port = old_school.ports[node.name]
        await asyncio.gather(*(node.restart() for node in school.nodes))
        await wait_for_voters(school.nodes)
        admin, instructor = [await sign_in(school, username) for username in ("ines", "omar")]
        room = Classroom(school, admin, instructor, [], created.course, created.assignment)
        async with open_released_apps(release) as old:
            try:
                yield Lesson(room, release, old, new)
            finally:
                await new.close()


async def update(node: DemoNode) -> None:
    """Restart a node on this build, as an installer would."""
    await asyncio.to_thread(node.stop)
    node.command = NEW_NODE
    await node.restart()
    assert (await node.link.hello()).version == __version__


async def find_leader(nodes: Sequence[DemoNode]) -> DemoNode:
    async def leader() -> DemoNode | None:
        return next(iter([node for node in nodes if (await node.status()).role == "leader"]), None)

    return await eventually(leader, "a leader")


async def elect_one_of(wanted: Collection[DemoNode], nodes: Sequence[DemoNode]) -> None:
    """Cut the leader's power until one of the wanted nodes leads."""
    while (leader := await find_leader(nodes)) not in wanted:
        leader.kill()
        await find_leader([node for node in nodes if node is not leader])
        await leader.restart()
        await wait_for_voters(tuple(nodes))


async def run_json(command: Sequence[str], node: DemoNode) -> Any:
    """Return what a command prints about a node, after checking that it succeeds."""
    arguments = (*command, "--json", "--data", str(node.data))
    process = await asyncio.to_thread(subprocess.run, arguments, capture_output=True, text=True)
    assert process.returncode == 0, process.stdout + process.stderr
    return json.loads(process.stdout)


async def check_tools(lesson: Lesson, updated: DemoNode, waiting: DemoNode) -> None:
    """Both releases' tools call a school with one updated computer healthy, and name the versions."""
    versions = {
        node.name: __version__ if node is updated else OLD_VERSION for node in lesson.room.school.nodes
    }
    old_list = lesson.release.module_command("lms_desktop", "computers", "list")
    for command, node in ((subprocess_command("computers", "list"), updated), (old_list, waiting)):
        listed = (await run_json(command, node))["result"]
        assert {row["name"]: row["version"] for row in listed["computers"] if row["online"]} == versions
        assert [problem for problem in listed["problems"] if problem["state"] == "fault"] == []
    old_doctor = lesson.release.module_command("lms_desktop", "doctor")
    for command, node in ((subprocess_command("doctor"), updated), (old_doctor, waiting)):
        findings = (await run_json(command, node))["findings"]
        assert any("different version" in finding["what"] for finding in findings)
        assert [each["state"] for each in findings if each["area"] == "messages"] == ["ok"], findings


async def check_window_must_be_reopened(apps: LessonApps, login: UserLogin, course_id: int) -> None:
    with pytest.raises((AssertionError, NodeRequestError), match="Close the app and open it again"):
        await apps.browse(login, course_id)


async def assert_tables_match_log(node: DemoNode) -> None:
    command = subprocess_command("admin", "check", "--tables", "--data", str(node.data))
    check = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)
    assert check.returncode == 0, check.stdout + check.stderr


@async_test
async def test_school_is_updated_one_computer_at_a_time_during_a_lesson(
    old_school: OldSchool, tmp_path: Path
) -> None:
    """Mia writes her exam in the old app throughout. Yusuf opens the new app once his computer is updated."""
    async with start_lesson(old_school, tmp_path) as lesson:
        room, old, new = lesson.room, lesson.old, lesson.new
        nodes = room.school.nodes
        last = await find_leader(nodes)
        first, second = (node for node in nodes if node is not last)
        mia, yusuf = lesson.login("mia", last), lesson.login("yusuf", first)
        exam = await old.start_sitting(lesson.login("omar", second), room.course, mia, yusuf)
        for student in (mia, yusuf):
            await old.start_typing(student, exam)
        await lesson.do_exercise(old, second, old, first)

        writes = Writes(room, nodes)
        async with writes.running(interval_s=1):
            await update(first)
            await elect_one_of((second, last), nodes)
            await check_window_must_be_reopened(old, lesson.login("zofia", first), room.course)
            await lesson.do_exercise(old, second, new, first)
            typed_in_old_app = await old.stop_typing(yusuf, submit=False)
            assert await new.start_typing(yusuf, exam, resume=True) == typed_in_old_app != ""
            await lesson.do_exercise(new, first, old, last)
            await check_tools(lesson, first, second)

            await update(second)
            await elect_one_of((last,), nodes)
            await lesson.do_exercise(old, last, new, second)
            await elect_one_of((first, second), nodes)
            await lesson.do_exercise(new, second, old, last)
            await lesson.assert_nothing_is_lost(old, last)
            await wait_until_held_back_by(room.admin, last.name)

            await update(last)
            await lesson.wait_for_new_rules()
            await lesson.do_exercise(new, first, new, last)
            await check_window_must_be_reopened(old, mia, room.course)
            await writes.wait_for_progress()

        essays = [await old.stop_typing(mia, submit=True), await new.stop_typing(yusuf, submit=True)]
        await wait_until_in_step(nodes)
        histories = await load_attempt_histories(room.instructor, await load_quiz(room.instructor, exam))
        assert sorted(map(texts, histories)) == sorted([essay] for essay in essays)
        for node in nodes:
            assert await writes.count_lost(node) == 0
            await lesson.assert_nothing_is_lost(new, node)
            await assert_tables_match_log(node)


@async_test
async def test_new_window_finishes_an_exam_on_an_old_node(old_school: OldSchool, tmp_path: Path) -> None:
    async with start_lesson(old_school, tmp_path) as lesson:
        room, old, new = lesson.room, lesson.old, lesson.new
        mia, omar = (lesson.login(name, room.school.nodes[0]) for name in ("mia", "omar"))
        exam = await old.start_sitting(omar, room.course, mia)
        await old.start_typing(mia, exam)
        await old.stop_typing(mia, submit=False)

        await new.sign_in(mia, OLD_VERSION)
        await new.start_typing(mia, exam, resume=True)
        await check_window_must_be_reopened(new, mia, room.course)
        essay = await new.stop_typing(mia, submit=True)

        await asyncio.gather(*map(update, room.school.nodes))
        (history,) = await load_attempt_histories(room.instructor, await load_quiz(room.instructor, exam))
        assert history.submitted is not None
        assert texts(history) == [essay]


@pytest.mark.parametrize("is_left_behind", [False, True], ids=["holds the school back", "is left behind"])
@async_test
async def test_changes_that_wait_on_an_old_laptop_arrive_after_the_update(
    old_school: OldSchool, tmp_path: Path, is_left_behind: bool
) -> None:
    async with start_lesson(old_school, tmp_path) as lesson:
        room, old = lesson.room, lesson.old
        storage = room.school.nodes
        laptop = await lesson.add_computer("L", lesson.release.node_command)
        omar, zofia = lesson.login("omar", laptop), lesson.login("zofia", laptop)
        graded = await old.publish_assignment(omar, room.course, "Graded at home")
        await old.submit(zofia, graded, "Written in class")
        await old.catch_up(omar)

        await asyncio.gather(*(asyncio.to_thread(node.stop) for node in storage))
        await old.submit(zofia, room.assignment, "Written at home", until=ItemState.SAVED)
        await old.grade(omar, graded, "zofia", 1500)
        await old.set_rubric(omar, room.course, room.assignment)
        announcement = await old.announce(omar, room.course, "Posted at home")
        lesson.work = {
            graded: GradedWork("Written in class", 1500),
            room.assignment: GradedWork("Written at home", None),
        }
        await old.close()
        assert (await laptop.status()).unsynced >= 4
        await asyncio.to_thread(laptop.stop)

        await asyncio.gather(*map(update, storage))
        await wait_until_held_back_by(room.admin, "L")
        if is_left_behind:
            await upgrade_rules_version(room.admin)
            await laptop.restart()
            await wait_until_outdated(laptop)
        await update(laptop)
        await lesson.wait_for_new_rules()
        for login in (omar, zofia):
            await lesson.new.wait_until_accepted(login)
        await lesson.assert_nothing_is_lost(lesson.new, storage[0])
        assert await room.instructor.query(list_revisions, announcement)
        assert (await load_grading_list(room.instructor, assignment=room.assignment)).rubric == SAMPLE_RUBRIC
        await wait_until_in_step(room.school.nodes)


@async_test
async def test_old_provisioning_files_admit_computers_of_both_releases(
    old_school: OldSchool, tmp_path: Path
) -> None:
    """Each kind of computer joins storage nodes of the other release, whose tables differ from its own."""
    async with start_lesson(old_school, tmp_path) as lesson:
        storage = lesson.room.school.nodes
        old_node = lesson.release.node_command
        old_guest = await lesson.add_computer("G", old_node, GUEST_FILE)
        new_guest = await lesson.add_computer("H", NEW_NODE, GUEST_FILE)
        new_member = await lesson.add_computer("M", NEW_NODE)
        # Without an old member, the school would enable the new rules, which old computers cannot join.
        absent_member = await lesson.add_computer("L", old_node)
        await lesson.do_exercise(lesson.new, new_member, lesson.new, new_guest)
        for node in (old_guest, new_guest, new_member, absent_member):
            await asyncio.to_thread(node.stop)

        for node in storage:
            await update(node)
        wipe(old_guest)
        await old_guest.restart()
        old_member = await lesson.add_computer("N", old_node)
        await wait_until_in_step((*storage, old_guest))
        await lesson.do_exercise(lesson.old, old_member, lesson.old, old_guest)
        await lesson.assert_nothing_is_lost(lesson.new, storage[0])


@async_test
async def test_old_backup_restores_the_school_on_this_build(old_school: OldSchool, tmp_path: Path) -> None:
    passphrases = {person["username"]: person["passphrase"] for person in old_school.created.people}
    key = read_recovery_key(old_school.folder / "recovery-kit.pdf")
    share = Path(shutil.copytree(old_school.folder / "share", tmp_path / "share"))
    new = LessonApps()
    with closing(create_demo_nodes(tmp_path, ("N",))[0]) as node:
        await node.restart()
        await restore_latest(node, share, key, passphrases["ines"])
        omar = UserLogin(node.folder, "omar", passphrases["omar"])
        try:
            assert await new.read_totals(omar, old_school.created.course) == [TOTAL, None, None]
            await new.publish_assignment(omar, old_school.created.course, "After the restore")
        finally:
            await new.close()
        await assert_tables_match_log(node)


@pytest.mark.usefixtures("search_models")
@async_test
async def test_gpu_host_answers_computers_of_the_other_release(old_school: OldSchool, tmp_path: Path) -> None:
    question = "Why does the range never shrink if I write low = middle?"
    async with start_lesson(old_school, tmp_path) as lesson:
        room, old, new = lesson.room, lesson.old, lesson.new
        updated, host, waiting = room.school.nodes
        await old.tag_gpu_host(lesson.login("ines", waiting), (await host.link.hello()).machine or 0)
        await old.publish_material(
            lesson.login("omar", waiting), room.course, resource("courses", "searching.pdf")
        )

        await update(updated)
        assert await new.ask_tutor(lesson.login("mia", updated), room.course, host.name, question)
        await update(host)
        assert await old.ask_tutor(lesson.login("yusuf", waiting), room.course, host.name, question)
        for apps, node in ((old, waiting), (new, updated)):
            await apps.catch_up(lesson.login("omar", node))
            assert await apps.read_tutor_hosts(lesson.login("omar", node), room.course) == [host.name] * 2

        await update(waiting)
        await lesson.wait_for_new_rules()
        assert await new.ask_tutor(lesson.login("yusuf", waiting), room.course, host.name, question)


@async_test
async def test_old_storage_computer_verifies_its_files_before_another_is_removed(
    old_school: OldSchool, tmp_path: Path
) -> None:
    async with start_lesson(old_school, tmp_path) as lesson:
        room = lesson.room
        updated, waiting, leaving = room.school.nodes
        await update(updated)
        await wait_until_in_step(room.school.nodes)
        room.students.append(await sign_in(room.school, "mia"))
        await submit_large_file(room)
        intact = read_chunks(waiting)

        async def load_when_copied() -> MachinesOverview | None:
            overview = await load_overview(room.admin, include_tutors=False)
            return overview if all(row.has_all_files for row in overview.members) else None

        overview = await eventually(load_when_copied)
        (target,) = (row for row in overview.members if row.name == leaving.name)
        await asyncio.to_thread(leaving.stop)
        await find_leader((updated, waiting))
        await wait_until_in_step((updated, waiting))
        delete_chunks(updated)
        zero_chunks(waiting)
        with pytest.raises(UnverifiedFilesError, match="missing or damaged"):
            await require_files_elsewhere(room.admin, overview, [target], lambda _done, _total: None)

        await leaving.restart()
        await eventually(lambda: read_chunks(waiting) == intact)
        await require_files_elsewhere(room.admin, overview, [target], lambda _done, _total: None)
        await remove_machine(room.admin, machine=target.machine)
        # Two storage computers are too few to make a submission durable.
        await lesson.do_exercise(lesson.new, updated, lesson.old, waiting, ItemState.ACCEPTED)

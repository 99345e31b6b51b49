"""Update a three-node school that the previous release filled, and use the new features on its courses."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.machines.machines import create_provisioning_file
from lms_desktop.client.machines.updates import load_update_progress, upgrade_rules_version
from lms_desktop.client.quizzes.attempt import resume_attempt
from lms_desktop.client.quizzes.collecting import load_attempt_histories
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.release_keys import can_defer_keys
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.demo.school import NODE_NAMES, DemoSchool
from lms_desktop.system.subprocesses import subprocess_command
from tests.e2e.lab import Classroom
from tests.support.exam_attempts import essay, texts
from tests.support.guest_machines import wipe
from tests.support.returned_scripts import wait_for_sync
from tests.support.shell import IMPORT, Shell
from tests.support.templates import Template, Templates
from tests.upgrade.golden.opening import assert_exports
from tests.upgrade.golden.release import GoldenSchool
from tests.upgrade.lab import Writes, wait_until_held_back_by, wait_until_in_step, wait_until_outdated
from tests.upgrade.new_features import Sequel, archive_old_work
from tests.upgrade.next_release import Release
from tests.upgrade.old_app import App
from tests.upgrade.previous_release import PREVIOUS_RULES, check_out, open_old_app
from tests.upgrade.updated_school import assert_sees, enter, wait_for_current_rules

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def previous(tmp_path_factory: pytest.TempPathFactory) -> Release:
    return check_out(tmp_path_factory.mktemp("previous"))


@pytest.fixture
def old_school(previous: Release) -> Template[GoldenSchool]:
    async def build(school: DemoSchool) -> GoldenSchool:
        ports = {node.name: (node.port, node.files_port) for node in school.nodes}
        with open_old_app(previous) as app:
            school.people, golden = await app.call(App.fill_school, school.folder, ports)
        await previous.install(*school.nodes)
        return golden

    return Template("previous-release", build, NODE_NAMES)


async def update(node: DemoNode) -> None:
    await asyncio.to_thread(node.stop)
    node.command = tuple(subprocess_command("node"))
    await node.restart()


async def update_during_an_exam(school: DemoSchool, golden: GoldenSchool, previous: Release) -> Classroom:
    """Mia stays in the old app on the last computer. Yusuf opens the new app once his is updated."""
    first, second, last = school.nodes
    exam = golden.ids["open exam"]
    with open_old_app(previous) as mia:
        await mia.call(App.start_exam, last.folder, golden, "mia")
        with open_old_app(previous) as old_yusuf:
            await old_yusuf.call(App.start_exam, first.folder, golden, "yusuf")
            saved = await old_yusuf.call(App.save)
        await update(first)
        await wait_until_in_step(school.nodes)
        room = await enter(school, golden)
        attempt = await resume_attempt(room.students[1], exam)
        assert essay(attempt).startswith(saved)
        yusuf = App()
        yusuf.keep_typing(room.students[1], attempt)

        writes = Writes(room, school.nodes)
        async with writes.running(interval_s=0.5):
            for node in (second, last):
                await asyncio.gather(mia.call(App.save), yusuf.save())
                assert (await load_update_progress(room.admin)).rules_version == PREVIOUS_RULES
                assert not can_defer_keys(room.instructor)
                with pytest.raises(NodeRequestError, match="storage computers first"):
                    await upgrade_rules_version(room.admin)
                await update(node)
                await writes.wait_for_progress()
            await wait_for_current_rules(room)
        await wait_until_in_step(school.nodes)
        await asyncio.gather(mia.call(App.save), yusuf.save())
        essays = await asyncio.gather(mia.call(App.submit), yusuf.submit())

    await wait_until_in_step(school.nodes)
    histories = await load_attempt_histories(room.instructor, await load_quiz(room.instructor, exam))
    assert sorted(map(texts, histories)) == sorted([text] for text in essays)
    assert [await writes.count_lost(node) for node in school.nodes] == [0, 0, 0]
    return room


def run_commands(shell: Shell) -> None:
    course = shell.room.course
    shell.run(IMPORT, "--erasures-checked")  # The old school erased a student.
    shell.assert_newest_codes_work()
    assert shell.run(f"export attendance {course} days.csv", user="instructor")["lessons"] == 1
    shell.run(f"export grades {course} grades.csv", user="instructor")
    assert "Mia" in Path("grades.csv").read_text("utf-8-sig")


def test_school_is_updated_during_an_exam_and_gains_the_new_features(
    templates: Templates,
    old_school: Template[GoldenSchool],
    previous: Release,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    async def run() -> Classroom:
        room = await update_during_an_exam(school, golden, previous)
        await assert_sees(school.nodes[0], golden, golden.seen)
        await wait_for_sync(room.students[0])  # Opening her workspace may have queued a checkpoint.
        await assert_exports(school.nodes[0], golden, school.folder)
        sequel = await Sequel.open(room, golden)
        await sequel.use_new_features()
        await wait_until_in_step(school.nodes)
        return room

    with templates.copy(old_school, command=previous.node_command) as (school, golden):
        room = asyncio.run(run())
        monkeypatch.setenv("LMS_DESKTOP_DATA", str(school.nodes[-1].data))
        monkeypatch.setenv("LMS_DESKTOP_USER_DATA", str(school.nodes[-1].user_data))
        monkeypatch.chdir(school.folder)
        run_commands(Shell(room, capsys))
        asyncio.run(archive_old_work(room.admin, school.folder))


def test_old_app_reads_what_the_new_one_writes_until_the_last_update(
    templates: Templates, old_school: Template[GoldenSchool], previous: Release
) -> None:
    async def run() -> None:
        first = school.nodes[0]
        await update(first)
        await wait_until_in_step(school.nodes)
        sequel = await Sequel.open(await enter(school, golden), golden)
        await sequel.teach_as_before()
        await wait_until_in_step(school.nodes)
        with open_old_app(previous) as app:
            old = await app.call(App.observe, first.folder, golden)
        assert old != golden.seen
        await assert_sees(first, golden, old)

    with templates.copy(old_school, command=previous.node_command) as (school, golden):
        asyncio.run(run())


def test_old_guest_image_works_until_the_new_features_are_enabled(
    templates: Templates, old_school: Template[GoldenSchool], previous: Release
) -> None:
    async def run() -> None:
        storage = school.nodes
        await update(storage[0])
        await wait_until_in_step(storage)
        room = await enter(school, golden)
        (guest,) = create_demo_nodes(school.folder, ("G",), command=previous.node_command)
        school.nodes += (guest,)
        guest.data.mkdir(parents=True)
        file = guest.data / PROVISIONING_FILE
        await create_provisioning_file(room.admin, destination=file, label="Library", guests=True)
        await guest.restart()
        await wait_until_in_step(school.nodes)
        for node in storage[1:]:
            await update(node)
        await wait_until_held_back_by(room.admin, "Library", "G")

        guest.kill()
        wipe(guest)
        await guest.restart()
        await wait_until_in_step(school.nodes)
        with open_old_app(previous) as mia:
            await mia.call(App.start_exam, guest.folder, golden, "mia")
            await upgrade_rules_version(room.admin)
            await wait_until_outdated(guest)
            saved = await mia.call(App.save)
        attempt = await resume_attempt(room.students[0], golden.ids["open exam"])
        assert essay(attempt).startswith(saved)
        await update(guest)
        await wait_until_in_step(school.nodes)

    with templates.copy(old_school, command=previous.node_command) as (school, golden):
        asyncio.run(run())

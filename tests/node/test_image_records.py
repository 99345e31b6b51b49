"""A disk image keeps the school's records, and its clones use them only if the school continues them."""

import json
import shutil
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from functools import partial
from itertools import count
from pathlib import Path

import pytest

from lms_desktop.cli.node import parse_options
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.node import image_records, service
from lms_desktop.node.errors import NodeError
from lms_desktop.node.image_records import ACCEPTED_FILE, IMAGE_FOLDER
from lms_desktop.node.machine.identity import KEY_FILE
from lms_desktop.node.recovery.archive import list_set_aside
from lms_desktop.node.storage.log_storage import LEDGER_FILE
from lms_desktop.node.storage.segment_files import SEGMENTS_DIR
from lms_desktop.protocol.local import GetIdentity
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.people import list_people
from lms_desktop.system import filesystem
from lms_desktop.system.logs import LOG_FOLDER, NODE_LOG
from lms_desktop.system.subprocesses import subprocess_command
from tests.node.processes import NodeProcess, ProcessCluster, process_cluster
from tests.support.polling import until
from tests.support.recovery.backups import lose_sector
from tests.support.timeouts import WAIT_S


@pytest.fixture
def school(tmp_path: Path) -> Iterator[ProcessCluster]:
    with process_cluster(tmp_path / "school", "A") as cluster:
        cluster.add_person(cluster.machines[0], "early")
        yield cluster


def reset(data: Path, *options: str) -> None:
    service._reset(parse_options(["--data", str(data), "--reset-identity", "--discard-work", *options]))


def copy_data(machine: NodeProcess, target: Path) -> Path:
    machine.stop()
    shutil.copytree(machine.data, target)
    machine.start()
    return target


def take_image(machine: NodeProcess, target: Path) -> Path:
    reset(copy_data(machine, target), "--keep-records")
    return target


def join_clone(school: ProcessCluster, image: Path, name: str = "C") -> NodeProcess:
    """Start a clone with a new provisioning file, and wait until it has the school's state."""
    leader = school.leader()
    school.add_person(leader, f"late{name.lower()}")
    clone = school.add(name)
    shutil.copytree(image, clone.data, dirs_exist_ok=True)
    (clone.data / PROVISIONING_FILE).write_bytes(school.provisioning(leader))
    clone.start("--laptop", "on")
    until(lambda: clone.state == leader.state)
    assert clone.rows(list_people) == leader.rows(list_people)
    assert not clone.alarm
    assert not (clone.data / IMAGE_FOLDER).exists()
    return clone


def add_voters(school: ProcessCluster) -> list[NodeProcess]:
    file = school.provisioning(school.leader())
    machines = [school.add(name) for name in "VW"]
    for machine in machines:
        (machine.data / PROVISIONING_FILE).write_bytes(file)
        machine.start()
    until(lambda: all(machine.is_voter for machine in machines))
    school.wait_for_convergence()
    return machines


def mark(image: Path) -> None:
    """Label the image's database, in a way that a download would not reproduce."""
    with closing(sqlite3.connect(image / IMAGE_FOLDER / LEDGER_FILE)) as db:
        db.execute("PRAGMA application_id=7")


def assert_used(clone: NodeProcess) -> None:
    with closing(sqlite3.connect(clone.data / LEDGER_FILE)) as db:
        assert db.execute("PRAGMA application_id").fetchone() == (7,)
    assert list_set_aside(clone.data) == []


def assert_set_aside(clone: NodeProcess, reason: str) -> None:
    (unused,) = list_set_aside(clone.data)
    assert unused.name.startswith("unused-image-")
    assert reason in (clone.data / LOG_FOLDER / NODE_LOG).read_text("utf-8")


def test_clone_catches_up_from_its_image_as_a_new_computer(school: ProcessCluster, tmp_path: Path) -> None:
    (original,) = school.machines
    keys = json.loads((original.data / KEY_FILE).read_bytes())
    image = take_image(original, tmp_path / "image")
    reset(image, "--keep-records")  # It is safe to repeat.
    stored = b"".join(path.read_bytes() for path in image.rglob("*") if path.is_file())
    for secret in (keys["ed25519"], keys["curve"]):
        assert secret.encode() not in stored
        assert bytes.fromhex(secret) not in stored
    mark(image)
    with closing(sqlite3.connect(image / IMAGE_FOLDER / LEDGER_FILE)) as db, db:
        db.execute("UPDATE node_boot SET boot = 0")  # The clone must not take this for its own rollback.

    clone = join_clone(school, image)

    assert_used(clone)
    assert clone.number != original.number
    identity = clone.call(GetIdentity())
    with closing(sqlite3.connect(clone.data / LEDGER_FILE)) as db:
        sql = "SELECT payload FROM raft_log WHERE instr(payload, ?)"
        (join_command,) = db.execute(sql, (identity.signing_public,)).fetchone()
    assert identity.incarnation in join_command


def test_image_of_another_school_is_set_aside(school: ProcessCluster, tmp_path: Path) -> None:
    with process_cluster(tmp_path / "other", "B") as other:
        image = take_image(other.machines[0], tmp_path / "image")
    assert_set_aside(join_clone(school, image), "another school's")


@pytest.mark.slow
def test_image_from_before_a_repair_is_set_aside(school: ProcessCluster, tmp_path: Path) -> None:
    (original,) = school.machines
    image = take_image(original, tmp_path / "image")
    for machine in add_voters(school):
        machine.kill()
    school.repair(original)
    assert_set_aside(join_clone(school, image), "repaired since")


@pytest.mark.parametrize("lost_entries", [1, 20], ids=["shorter", "longer"])
def test_image_whose_log_has_forked_is_set_aside(
    school: ProcessCluster, tmp_path: Path, lost_entries: int
) -> None:
    (original,) = school.machines
    earlier = copy_data(original, tmp_path / "earlier")
    for number in range(lost_entries):
        school.add_person(original, f"lost{number}")
    original.stop()
    image = original.data.rename(tmp_path / "image")
    reset(image, "--keep-records")
    earlier.rename(original.data)
    original.start()
    assert_set_aside(join_clone(school, image), "does not have their entry")


def test_damaged_image_or_that_of_a_newer_release_is_set_aside(
    school: ProcessCluster, tmp_path: Path
) -> None:
    image = take_image(school.machines[0], tmp_path / "image")
    newer = shutil.copytree(image, tmp_path / "newer")
    lose_sector(image / IMAGE_FOLDER, "school_people")
    assert_set_aside(join_clone(school, image), "damaged")
    with closing(sqlite3.connect(newer / IMAGE_FOLDER / LEDGER_FILE)) as db:
        db.execute("PRAGMA user_version=999")
    assert_set_aside(join_clone(school, newer, "D"), "newer version")


def test_image_of_an_older_release_is_updated(school: ProcessCluster, tmp_path: Path) -> None:
    image = take_image(school.machines[0], tmp_path / "image")
    mark(image)
    with closing(sqlite3.connect(image / IMAGE_FOLDER / LEDGER_FILE)) as db:
        db.execute("DROP TABLE school_audit")  # Another schema of the derived tables needs a replay.
    assert_used(join_clone(school, image))


@pytest.mark.slow
def test_image_from_before_all_storage_computers_were_replaced_is_used(
    school: ProcessCluster, tmp_path: Path
) -> None:
    (original,) = school.machines
    image = take_image(original, tmp_path / "image")
    mark(image)
    successor, _other = add_voters(school)
    assert school.write(successor, MachineUpdate(original.number or 0, None, None, None, True)) == 0
    until(lambda: original.role == "removed")
    original.stop()
    assert_used(join_clone(school, image))


def test_computer_with_an_image_can_create_a_school(school: ProcessCluster, tmp_path: Path) -> None:
    image = take_image(school.machines[0], tmp_path / "image")
    with closing(ProcessCluster(tmp_path / "new", "B")) as new:
        (founder,) = new.machines
        shutil.copytree(image, founder.data, dirs_exist_ok=True)
        new.open()
        assert [person.username for person in founder.rows(list_people)] == ["ada"]
        assert_set_aside(founder, "set aside the records")


@pytest.mark.parametrize("keep", [["--keep-records"], []], ids=["with records", "without"])
def test_storage_computer_is_not_emptied_for_an_image(school: ProcessCluster, keep: list[str]) -> None:
    options = ["--reset-identity", *keep, "--data"]
    (storage,) = school.machines
    workstation = school.add("W")
    (workstation.data / PROVISIONING_FILE).write_bytes(school.provisioning(storage))
    workstation.start("--laptop", "on")
    until(lambda: workstation.state == storage.state)
    workstation.stop()
    storage.stop()

    with pytest.raises(NodeError, match="storage computer"):
        service._reset(parse_options([*options, str(storage.data)]))
    assert (storage.data / KEY_FILE).exists()
    for _ in range(2):
        service._reset(parse_options([*options, str(workstation.data)]))
    assert not (workstation.data / KEY_FILE).exists()


def test_keeping_records_that_do_not_exist_deletes_nothing(tmp_path: Path) -> None:
    (tmp_path / KEY_FILE).touch()
    with pytest.raises(NodeError, match="whole log"):
        reset(tmp_path, "--keep-records")
    assert (tmp_path / KEY_FILE).exists()
    with pytest.raises(SystemExit):
        parse_options(["--keep-records"])


@pytest.mark.parametrize("name", ["thesis.txt", "image/photo.png", "lms-desktop/machine.key"])
def test_folder_that_is_not_a_data_folder_is_not_emptied(tmp_path: Path, name: str) -> None:
    file = tmp_path / name
    file.parent.mkdir(exist_ok=True)
    file.touch()
    for _ in range(2):  # The first attempt must not make it look like one.
        with pytest.raises(NodeError, match="not a data folder"):
            reset(tmp_path)
    assert file.exists()


def test_mistyped_folder_is_not_reported_as_reset(tmp_path: Path) -> None:
    typo = tmp_path / "typo"
    command = subprocess_command("node", "--reset-identity", "--data", str(typo))
    process = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S)
    assert "not a data folder" in process.stderr
    assert process.returncode == 1
    assert not typo.exists()


def reset_until_power_cut(data: Path, steps: int, *options: str) -> bool:
    """Reset a folder, but stop after renaming or deleting `steps` files. Return whether it finished."""
    counter = count()

    def unless_cut(operation: Callable[..., None], *arguments: object, **keywords: object) -> None:
        if next(counter) >= steps:
            raise InterruptedError
        operation(*arguments, **keywords)

    with pytest.MonkeyPatch.context() as patch, suppress(InterruptedError):
        for name in ("replace", "remove", "remove_folder"):
            patch.setattr(filesystem, name, partial(unless_cut, getattr(filesystem, name)))
        reset(data, *options)
        return True
    return False


@pytest.mark.parametrize("keep", [["--keep-records"], []], ids=["with records", "without"])
def test_interrupted_reset_can_be_repeated(school: ProcessCluster, tmp_path: Path, keep: list[str]) -> None:
    original = copy_data(school.machines[0], tmp_path / "original")
    (original / SEGMENTS_DIR).mkdir(exist_ok=True)
    for steps in count():
        folder = shutil.copytree(original, tmp_path / str(steps))
        is_finished = reset_until_power_cut(folder, steps, *keep)
        reset(folder, *keep)
        assert [path.name for path in folder.iterdir()] == ([IMAGE_FOLDER] if keep else [])
        if keep:
            assert image_records._has_whole_log(folder / IMAGE_FOLDER)
            assert (folder / IMAGE_FOLDER / SEGMENTS_DIR).exists()
        if is_finished:
            break


def test_records_of_an_interrupted_reset_are_deleted_by_the_next_boot(
    school: ProcessCluster, tmp_path: Path
) -> None:
    original = copy_data(school.machines[0], tmp_path / "original")
    (original / SEGMENTS_DIR).mkdir(exist_ok=True)
    (original / SEGMENTS_DIR / "leftover").touch()
    for steps in count():
        folder = shutil.copytree(original, tmp_path / str(steps))
        assert not reset_until_power_cut(folder, steps, "--keep-records")
        if not (folder / LEDGER_FILE).exists():
            break

    clone = join_clone(school, folder)

    assert list(clone.data.rglob(LEDGER_FILE)) == [clone.data / LEDGER_FILE]
    assert not list(clone.data.rglob("leftover"))


def test_interrupted_installation_is_finished_by_the_next_boot(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    records = (LEDGER_FILE, "segments/000000.index", "segments/000000.payloads")
    steps_left = 0

    def cut_power(*_arguments: object) -> None:
        nonlocal steps_left
        steps_left -= 1
        if steps_left < 0:
            raise InterruptedError

    for steps in count():
        folder = tmp_path / str(steps)
        (folder / IMAGE_FOLDER / "segments").mkdir(parents=True)
        for name in (*records, ACCEPTED_FILE):
            (folder / IMAGE_FOLDER / name).write_text("image")
        for name in (LEDGER_FILE, f"{LEDGER_FILE}-wal"):
            (folder / name).write_text("empty")
        steps_left = steps
        with monkeypatch.context() as patch, suppress(InterruptedError):
            patch.setattr(filesystem, "fsync_directory", cut_power)
            image_records.install_if_accepted(folder)
        image_records.install_if_accepted(folder)
        files = {path: path.read_text() for path in folder.rglob("*") if path.is_file()}
        assert files == {folder / name: "image" for name in records}
        if steps_left >= 0:
            break

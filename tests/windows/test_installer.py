"""The MSI under Wine: install, upgrade, repair, uninstall and rollback after a failure."""

import asyncio
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.machines import machines
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.config import Provisioning
from lms_desktop.demo.nodes import DemoNode, release_ports, reserve_ports
from lms_desktop.demo.school import DemoSchool
from lms_desktop.protocol.local import GetStatus, ListOutbox, NodeStatus
from lms_desktop.school.courses.assignments import get_assignment
from tests.e2e.gui.driver import x_server
from tests.e2e.lab import COURSE, Classroom, create_classroom
from tests.packaging import tutor_sample
from tests.packaging.gateway_sample import assert_gateway_answers
from tests.packaging.paper_sample import assert_prints_and_reads
from tests.packaging.video_sample import assert_plays_video
from tests.support.files.programs import EXPECTED_REPORT, write_class
from tests.support.grades.gradebook import percents
from tests.support.polling import eventually, until
from tests.tutor.model_folders import write_scripted_gpt2
from tests.upgrade.installed import assert_has_only, assert_school_is_updated, fill_school
from tests.upgrade.lab import TOTAL, grade_late_work
from tests.upgrade.previous_release import build_installer
from tests.windows.computer import ROOT, SERVICES, SETTINGS_KEY, Computer, Screen, windows_path

Installers = tuple[Path, Path]

BUILD_TIMEOUT_S = 3_600
INSTALL_FAILURE = 1603
"""ERROR_INSTALL_FAILURE. The installation has been rolled back."""
pytestmark = [pytest.mark.windows, pytest.mark.real_kdf, pytest.mark.timeout(2 * BUILD_TIMEOUT_S)]
SUBMISSION_FILE = ROOT / "resources" / "courses" / "cards.pdf"


@pytest.fixture(scope="module")
def release_file() -> Path:
    """The MSI of this build."""
    command = [sys.executable, str(ROOT / "packaging" / "build.py"), "windows"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=BUILD_TIMEOUT_S)
    assert result.returncode == 0, result.stdout + result.stderr
    return Path(result.stdout.splitlines()[-1])


@pytest.fixture(scope="module")
def installers(release_file: Path, tmp_path_factory: pytest.TempPathFactory) -> Installers:
    """The app's MSI, and a copy with other product and package codes, which installs as a major upgrade."""
    import msi

    upgrade = tmp_path_factory.mktemp("upgrade") / "upgrade.msi"
    shutil.copyfile(release_file, upgrade)
    code = f"{{{uuid.uuid5(msi.UPGRADE_CODE, 'copy')}}}".upper()
    msi.execute_sql(upgrade, f"UPDATE `Property` SET `Value` = '{code}' WHERE `Property` = 'ProductCode'")
    subprocess.run(["msibuild", upgrade, "-s", "LMS Desktop", "LMS Desktop", "x64;1033", code], check=True)
    return release_file, upgrade


@pytest.fixture
def classroom(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Classroom]:
    """A cluster of three Linux nodes."""
    school = DemoSchool(tmp_path_factory.mktemp("school"))
    try:
        yield asyncio.run(create_classroom(school))
    finally:
        school.close()


@pytest.fixture
def file(classroom: Classroom) -> Path:
    """A provisioning file for the cluster."""
    return asyncio.run(
        machines.create_provisioning_file(classroom.admin, destination=classroom.school.folder / "join.json")
    )


@pytest.fixture
def ports() -> Iterator[tuple[int, int]]:
    first, second = reserve_ports(2)
    yield first, second
    release_ports(first, second)


@pytest.fixture
def options(ports: tuple[int, int]) -> str:
    """MSI properties that make the node listen on loopback."""
    return f'NODE_OPTIONS="--host 127.0.0.1 --port {ports[0]} --files-port {ports[1]} --name PC-04"'


@pytest.fixture
def display() -> Iterator[str]:
    """A private X display."""
    with x_server() as display:
        yield display


@pytest.fixture
def computer(tmp_path_factory: pytest.TempPathFactory, display: str) -> Iterator[Computer]:
    """A running Wine prefix."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DISPLAY", display)
        computer = Computer(tmp_path_factory.mktemp("windows"))
        with computer.running():
            yield computer
    shutil.rmtree(computer.prefix)  # over 1 GB


def keys(computer: Computer) -> dict[str, str]:
    """Return the machine's identity keys."""
    identity = json.loads((computer.data / "machine.key").read_text("utf-8"))
    return {name: identity[name] for name in ("ed25519", "curve")}


def assert_uninstalled(computer: Computer) -> None:
    """Check that the program's files and registry keys are gone. Ignores its data."""
    assert not computer.programs.exists(), list(computer.programs.rglob("*"))
    assert computer.registry_keys() == []


def expired(file: Path, folder: Path) -> Path:
    """Write a provisioning file that expired yesterday."""
    old = replace(Provisioning.from_json(file.read_bytes()), expires=int(time.time() - 86_400) * 1000)
    (folder / "old.json").write_bytes(old.to_json())
    return folder / "old.json"


def damaged(file: Path, folder: Path) -> Path:
    """Write a truncated provisioning file."""
    (folder / "half.json").write_bytes(file.read_bytes()[:200])
    return folder / "half.json"


def missing(file: Path, folder: Path) -> Path:
    return folder / "none.json"


def fails_launch_condition(computer: Computer, arguments: str) -> bool:
    """Return whether a launch condition stops the installation. Wine does not log its message."""
    status, log = computer.msiexec(arguments)
    return status == INSTALL_FAILURE and "Action ended" in log and "LaunchConditions. Return value 0" in log


def test_unsupported_windows_version_aborts_the_installation(
    installers: Installers, computer: Computer
) -> None:
    computer.run("winecfg", "-v", "win7")
    assert fails_launch_condition(computer, f"/i {windows_path(installers[0])}")
    assert_uninstalled(computer)


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (expired, "expired on .* Create a new one"),
        (damaged, "Ask your administrator for a new one"),
        (missing, "cannot be read .* Copy it"),
    ],
)
def test_invalid_provisioning_file_aborts_the_installation(
    installers: Installers, computer: Computer, file: Path, options: str, tmp_path: Path,
    make: Callable[[Path, Path], Path], reason: str,
) -> None:  # fmt: skip
    arguments = f"/i {windows_path(installers[0])} PROVISION={windows_path(make(file, tmp_path))} {options}"
    status, log = computer.msiexec(arguments)
    assert status == INSTALL_FAILURE
    assert re.search(reason, log)
    assert_uninstalled(computer)
    assert not computer.data.exists()


def test_port_in_use_aborts_the_installation(
    installers: Installers, computer: Computer, options: str, ports: tuple[int, int]
) -> None:
    with socket.create_server(("127.0.0.1", ports[1])):
        status, log = computer.msiexec(f"/i {windows_path(installers[0])} {options}")
    assert status == INSTALL_FAILURE
    assert f"Port {ports[1]} is in use by another program. Close that program" in log
    assert_uninstalled(computer)


def test_gateway_service_is_off_until_enabled(
    installers: Installers, computer: Computer, options: str
) -> None:
    def install(installer: Path, properties: str) -> str:
        status, log = computer.msiexec(f"/i {windows_path(installer)} {properties}")
        assert status == 0, log
        return computer.run("reg", "query", rf"{SERVICES}\lms-desktop-gateway", "/v", "Start").stdout.split()[
            -1
        ]

    (port,) = reserve_ports(1)
    automatic, on_demand = "0x2", "0x3"
    assert install(installers[0], options) == on_demand
    assert (
        install(installers[0], f'REINSTALL=ALL REINSTALLMODE=amus GATEWAY_OPTIONS="--port {port}"')
        == automatic
    )
    assert_gateway_answers(port)
    assert computer.msiexec(f"/x {windows_path(installers[0])} PURGE=1")[0] == 0
    assert_uninstalled(computer)
    release_ports(port)


def test_data_on_an_unfrozen_volume_survives_repair_upgrade_and_removal(
    installers: Installers, computer: Computer, options: str, file: Path, tmp_path: Path
) -> None:
    def msiexec(arguments: str) -> None:
        status, log = computer.msiexec(arguments)
        assert status == 0, log

    first, second = map(windows_path, installers[:2])
    properties = f"{options} UNFROZEN_VOLUME=T: PROVISION={windows_path(file)}"
    status, log = computer.msiexec(f"/i {first} {properties}")
    assert status == INSTALL_FAILURE
    assert "is not available (T:" in log
    assert_uninstalled(computer)

    (tmp_path / "other.txt").touch()
    (computer.prefix / "dosdevices" / "t:").symlink_to(tmp_path)
    computer.close()  # Wine lists its drives when it starts.
    data = tmp_path / "lms-desktop"
    msiexec(f"/i {first} {properties}")
    until((data / "school.json").exists)
    key = json.loads((data / "machine.key").read_bytes())["ed25519"]
    assert (computer.data / "provision.json").exists(), "clones of the image need it"
    for arguments in (
        f"/i {first} REINSTALL=ALL REINSTALLMODE=amus",
        f"/i {second}",
        f"/x {second}",
        f"/i {second}",
    ):
        msiexec(arguments)
        assert json.loads((data / "machine.key").read_bytes())["ed25519"] == key
    assert r"T:\lms-desktop" in run_installed(computer, "doctor")[1]
    assert not (computer.data / "machine.key").exists()

    msiexec(f"/x {second} PURGE=1")
    assert_uninstalled(computer)
    assert [path.name for path in tmp_path.iterdir()] == ["other.txt"]


def test_unwritable_data_folder_aborts_the_installation(
    installers: Installers, computer: Computer, options: str
) -> None:
    """A file in place of the folder takes the same error path as a full disk."""
    computer.data.touch()
    status, log = computer.msiexec(f"/i {windows_path(installers[0])} {options}")
    assert status == INSTALL_FAILURE
    assert re.search(r"lms-desktop.*: .*\. Check the disk for errors and free space", log)
    assert_uninstalled(computer)


def test_a_failed_upgrade_keeps_the_data_and_settings(
    installers: Installers, computer: Computer, options: str, ports: tuple[int, int]
) -> None:
    """Wine does not restore the old program, so `acceptance-test.ps1` checks that."""
    current, upgrade = map(windows_path, installers)
    assert computer.msiexec(f"/i {current} {options}")[0] == 0
    until((computer.data / "machine.key").exists)
    identity = keys(computer)
    status, log = computer.msiexec(f"/i {upgrade} FIREWALL_SCOPE=invalid")
    assert status == INSTALL_FAILURE
    assert "FIREWALL_SCOPE is invalid" in log
    assert keys(computer) == identity

    status, log = computer.msiexec(f"/i {upgrade}")
    assert status == 0, log
    assert f"--port {ports[0]}" in computer.run("reg", "query", SETTINGS_KEY).stdout
    assert computer.msiexec(f"/x {upgrade} PURGE=0")[0] == 0
    assert keys(computer) == identity


def test_submission_survives_leader_failure_and_upgrade(
    installers: Installers,
    computer: Computer,
    classroom: Classroom,
    file: Path,
    options: str,
    display: str,
    tmp_path: Path,
) -> None:
    current, upgrade = installers
    asyncio.run(grade_late_work(classroom))
    status, log = computer.msiexec(f"/i {windows_path(current)} PROVISION={windows_path(file)} {options}")
    assert status == 0, log
    asyncio.run(wait_until_synced(computer, classroom.school.nodes[-1]))
    identity = keys(computer)

    with computer.start(r"C:\Program Files\LMS Desktop\LMS Desktop.exe") as app:
        screen = Screen(display)
        try:
            submit_with_keyboard(screen, classroom, computer)
            leader = asyncio.run(find_leader(classroom))
            leader.kill()
            status, log = computer.msiexec(f"/i {windows_path(upgrade)}")
            assert status == 0, log
            asyncio.run(wait_for_submission(classroom))
            asyncio.run(leader.restart())
            asyncio.run(wait_until_synced(computer, classroom.school.nodes[-1]))
        except BaseException:
            screen.save(tmp_path / "screen.png")
            raise
        finally:
            app.kill()
    assert asyncio.run(read_totals(computer, classroom)) == [TOTAL]

    (computer.programs / "LICENSE").unlink()
    repair = "REINSTALL=ALL REINSTALLMODE=amus"  # equivalent to `msiexec /fa`, which Wine lacks
    status, log = computer.msiexec(f"/i {windows_path(upgrade)} {repair}")
    assert status == 0, log
    assert (computer.programs / "LICENSE").exists()
    asyncio.run(wait_until_synced(computer, classroom.school.nodes[-1]))

    status, log = computer.msiexec(f"/x {windows_path(upgrade)}")
    assert status == 0, log
    assert not computer.programs.exists()
    assert keys(computer) == identity
    status, log = computer.msiexec(f"/i {windows_path(upgrade)}")
    assert status == 0, log
    asyncio.run(wait_until_synced(computer, classroom.school.nodes[-1]))
    status, log = computer.msiexec(f"/x {windows_path(upgrade)} PURGE=1")
    assert status == 0, log
    assert_uninstalled(computer)
    assert not computer.data.exists()


@pytest.mark.llm
def test_school_is_updated_from_the_previous_release(
    release_file: Path, computer: Computer, options: str, tmp_path: Path
) -> None:
    import windows

    def install(installer: Path, properties: str = "") -> None:
        status, log = computer.msiexec(f"/i {windows_path(installer)} {properties}")
        assert status == 0, log

    def read_settings() -> set[str]:
        lines = computer.run("reg", "query", SETTINGS_KEY, "/s").stdout.splitlines()
        return {line for line in lines if "REG_SZ" in line and line.split()[0] != "version"}

    old_program = build_installer("windows")
    run = partial(run_installed, computer)
    (port,) = reserve_ports(1)
    properties = f'GATEWAY_OPTIONS="--port {port}" FIREWALL_SCOPE=10.1.0.0/16 SIGN_IN_FOLDER=H:'
    install(old_program, f"{options} {properties}")
    settings = read_settings()
    assert len(settings) == 4
    tutor_sample.add_model(run, tmp_path, windows_path(tmp_path))

    with closing(DemoSchool(tmp_path / "school", ("PC-04",))) as school:
        (node,) = school.nodes
        node.folder.mkdir(parents=True)
        node.data.symlink_to(computer.data)
        golden = fill_school(school)
        install(release_file)
        asyncio.run(assert_school_is_updated(school, golden))
    status, output = run("verify", windows_path(school.folder / "documents" / "receipt.pdf"))
    assert status == 0, output
    assert read_settings() == settings
    socket.create_connection(("127.0.0.1", port)).close()
    release_ports(port)

    model, _result = tutor_sample.ask(run, tmp_path, windows_path(tmp_path))
    assert model == "reciter"
    assert_has_only(computer.programs, windows.BUNDLE)
    assert fails_launch_condition(computer, f"/i {windows_path(old_program)}"), "a downgrade was allowed"


def test_guest_provisioning_file_next_to_the_msi_is_used(
    installers: Installers, computer: Computer, classroom: Classroom, options: str, tmp_path: Path
) -> None:
    """Group Policy cannot pass properties to an installer."""
    asyncio.run(
        machines.create_provisioning_file(
            classroom.admin, destination=tmp_path / "provision.json", guests=True
        )
    )
    installer = tmp_path / "lms-desktop.msi"
    shutil.copyfile(installers[0], installer)
    status, log = computer.msiexec(f"/i {windows_path(installer)} {options}")
    assert status == 0, log
    assert asyncio.run(wait_until_synced(computer, classroom.school.nodes[-1])).guest
    assert (computer.data / "provision.json").exists(), "the next boot needs it again"
    status, log = computer.msiexec(f"/x {windows_path(installer)} PURGE=1")
    assert status == 0, log


@pytest.mark.llm
def test_tutor_generates_answers(
    release_file: Path, computer: Computer, options: str, tmp_path: Path
) -> None:
    """Neither Python nor a system C++ runtime is available (see `wine.SETTINGS`)."""
    status, log = computer.msiexec(f"/i {windows_path(release_file)} {options}")
    assert status == 0, log

    run = partial(run_installed, computer)
    tutor_sample.add_model(run, tmp_path, windows_path(tmp_path))
    model, result = tutor_sample.ask(run, tmp_path, windows_path(tmp_path))
    assert model == "reciter"
    assert result["answer"].startswith("Reefs grow in warm and clear water.")

    status, log = computer.msiexec(f"/x {windows_path(release_file)} PURGE=1")
    assert status == 0, log


def test_installed_program_autogrades_plays_video_and_reads_scans(
    release_file: Path, computer: Computer, options: str, tmp_path: Path
) -> None:
    status, log = computer.msiexec(f"/i {windows_path(release_file)} {options}")
    assert status == 0, log
    write_class(tmp_path)
    tests, submissions, report = (windows_path(tmp_path / name) for name in ("tests", "submissions", "out"))
    program = r"C:\Program Files\LMS Desktop\lms-desktop.exe"
    result = computer.run(program, "autograde", tests, submissions, "--json", report)
    assert result.returncode == 0, result.stdout
    assert json.loads((tmp_path / "out").read_bytes()) == EXPECTED_REPORT
    assert_plays_video(computer.command(program), computer.environment())
    assert_prints_and_reads(partial(run_installed, computer), tmp_path, windows_path)


async def title(classroom: Classroom) -> str:
    """Return the assignment's title."""
    (row,) = await classroom.students[0].query(get_assignment, classroom.assignment)
    return row.content.title


def submit_with_keyboard(screen: Screen, classroom: Classroom, computer: Computer) -> None:
    """Sign in and submit a file using keyboard shortcuts."""
    screen.wait(screen.shows(classroom.admin.school))
    screen.click()
    screen.press("alt+u")
    screen.type("mia")
    screen.press("Return")
    screen.type(classroom.passphrase("mia"))
    screen.press("Return")
    screen.wait(screen.shows("Dashboard - "))
    screen.wait(screen.shows("Go to"), "ctrl+k")
    screen.type(asyncio.run(title(classroom)))
    screen.wait(screen.shows(f"{COURSE.title} - "), "Return")
    screen.wait(screen.shows("Choose files"), "alt+c")
    screen.type(windows_path(SUBMISSION_FILE))
    screen.press("Return")
    screen.wait(lambda: asyncio.run(has_upload(computer)), "alt+s")


async def has_upload(computer: Computer) -> bool:
    """Return whether the service's outbox contains a submission."""
    async with service(computer) as link:
        return any(item.manifest for item in await link.call(ListOutbox(None)))


async def find_leader(classroom: Classroom) -> DemoNode:
    for node in classroom.school.nodes:
        if (await node.status()).role == "leader":
            return node
    raise AssertionError("no leader")


@asynccontextmanager
async def service(computer: Computer) -> AsyncIterator[NodeClient]:
    """Connect to the Windows service's node."""
    link = NodeClient(computer.data, UNATTENDED)
    link.start()
    try:
        await link.hello(timeout_s=60)
        yield link
    finally:
        await asyncio.to_thread(link.close)


async def wait_until_synced(computer: Computer, node: DemoNode) -> NodeStatus:
    """Wait until the Windows node has caught up with `node` and has no alarms, and return its status."""
    async with service(computer) as link:

        async def synced_status() -> NodeStatus | None:
            local, remote = await link.call(GetStatus()), await node.status()
            return (
                local if local.applied >= remote.applied > 0 and local.quorum and not local.alarms else None
            )

        return await eventually(synced_status)


async def read_totals(computer: Computer, classroom: Classroom) -> list[int | None]:
    """Return the course totals that the instructor sees through the Windows node."""
    async with service(computer) as link:
        staff = await sign_in(
            link,
            username="omar",
            passphrase=classroom.passphrase("omar"),
            user_data=classroom.school.folder / "omar",
        )
        return await percents(classroom, staff)


async def wait_for_submission(classroom: Classroom) -> None:
    """Wait until another node shows exactly one submission from the student."""

    async def is_submitted() -> bool:
        page = await load_assignment_details(classroom.students[0], assignment=classroom.assignment)
        return [version.number for version in page.versions] == [1]

    await eventually(is_submitted)


@pytest.mark.llm
def test_gpu_add_on_answers_through_transformers(
    release_file: Path, computer: Computer, options: str, tmp_path: Path
) -> None:
    """The add-on is built from PyPI's torch, which has no CUDA on Windows."""
    index = os.environ.get("PIP_INDEX_URL", "https://pypi.org/simple")
    command = [sys.executable, str(ROOT / "packaging" / "build.py"), "gpu", "--windows", "--wheels", index]
    built = subprocess.run(command, capture_output=True, text=True, timeout=BUILD_TIMEOUT_S)
    assert built.returncode == 0, built.stdout + built.stderr
    assert "has no CUDA" in built.stdout
    status, log = computer.msiexec(f"/i {windows_path(release_file)} {options}")
    assert status == 0, log
    shutil.unpack_archive(built.stdout.splitlines()[-1], computer.programs)

    run = partial(run_installed, computer)
    tutor_sample.add_model(run, tmp_path, windows_path(tmp_path), write_scripted_gpt2)
    model, result = tutor_sample.ask(run, tmp_path, windows_path(tmp_path))
    assert model == "reciter"
    assert result["answer"].startswith("Reefs grow in warm and clear water.")


def run_installed(computer: Computer, *arguments: str) -> tuple[int, str]:
    """Run the installed program and return its exit status and output."""
    result = computer.run(r"C:\Program Files\LMS Desktop\lms-desktop.exe", *arguments)
    return result.returncode, result.stdout

"""The installer under Wine: a school's story on the installed program, and what must not half happen."""

import asyncio
import json
import re
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from lms_desktop import __version__
from lms_desktop.client.link import Link
from lms_desktop.client.machines import machines
from lms_desktop.client.timeouts import UNATTENDED
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.config import Provisioning
from lms_desktop.demo.school import DemoSchool
from lms_desktop.demo.seats import Seat, free_ports, give_back
from lms_desktop.protocol.local import ListOutbox, NodeStatus, Status
from lms_desktop.school.assignments import AssignmentRow
from tests.e2e.lab import COURSE, Classroom, eventually, open_classroom
from tests.e2e.windows import x_server
from tests.packaging import reefs
from tests.windows.computer import ROOT, Computer, Screen, path_on

Installers = tuple[Path, Path]

BUILD_S = 900
REFUSED = 1603
"""Windows Installer's "fatal error during installation", after which nothing of it is left."""
pytestmark = [pytest.mark.windows, pytest.mark.real_kdf, pytest.mark.timeout(2 * BUILD_S)]
WORK = ROOT / "resources" / "courses" / "cards.pdf"


@pytest.fixture(scope="module")
def made() -> list[Path]:
    """What a release has: the program's installer, and that of the tutor's add-on."""
    command = [sys.executable, str(ROOT / "packaging" / "build.py"), "windows"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=BUILD_S)
    assert done.returncode == 0, done.stdout + done.stderr
    return [Path(line) for line in done.stdout.splitlines()[-2:]]


@pytest.fixture(scope="module")
def installers(made: list[Path]) -> Installers:
    """The program's installer, and the next release's."""
    import msi
    import windows

    return made[0], msi.build(windows.BUNDLE, made[0].with_name("next.msi"), "99.0.0", int(time.time()))


@pytest.fixture
def room(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Classroom]:
    """A school on three computers with Linux."""
    school = DemoSchool(tmp_path_factory.mktemp("school"))
    try:
        yield asyncio.run(open_classroom(school))
    finally:
        school.close()


@pytest.fixture
def file(room: Classroom) -> Path:
    """Its provisioning file."""
    return asyncio.run(machines.make_provisioning(room.admin, destination=room.school.folder / "join.json"))


@pytest.fixture
def ports() -> Iterator[tuple[int, int]]:
    """Two that are free."""
    first, second = free_ports(2)
    yield first, second
    give_back(first, second)


@pytest.fixture
def options(ports: tuple[int, int]) -> str:
    """What the installer is told so that the node serves on loopback."""
    return f'NODE_OPTIONS="--host 127.0.0.1 --port {ports[0]} --files-port {ports[1]} --name PC-04"'


@pytest.fixture
def display() -> Iterator[str]:
    """A private X display."""
    with x_server() as display:
        yield display


@pytest.fixture
def computer(tmp_path_factory: pytest.TempPathFactory, display: str) -> Iterator[Computer]:
    """A computer with Windows, switched on."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DISPLAY", display)
        computer = Computer(tmp_path_factory.mktemp("windows"))
        with computer.on():
            yield computer
    shutil.rmtree(computer.prefix)  # over 1 GB


def keys(computer: Computer) -> dict[str, str]:
    """The keys that make this machine itself."""
    known = json.loads((computer.data / "machine.key").read_text("utf-8"))
    return {name: known[name] for name in ("ed25519", "curve")}


def nothing_is_left(computer: Computer) -> bool:
    """Whether the computer is as if the program had never been there, but for its data."""
    return not computer.programs.exists() and not computer.registered()


def expired(file: Path, folder: Path) -> Path:
    """A provisioning file that ended yesterday."""
    old = replace(Provisioning.from_json(file.read_bytes()), expires=int(time.time() - 86_400) * 1000)
    (folder / "old.json").write_bytes(old.to_json())
    return folder / "old.json"


def damaged(file: Path, folder: Path) -> Path:
    """A provisioning file that was cut short."""
    (folder / "half.json").write_bytes(file.read_bytes()[:200])
    return folder / "half.json"


def missing(file: Path, folder: Path) -> Path:
    """A path where nothing is."""
    return folder / "none.json"


def refused_at_once(computer: Computer, words: str) -> bool:
    """Whether an installation fails before it begins. Windows then says the condition's own sentence; Wine
    keeps it to itself."""
    status, log = computer.msiexec(words)
    return status == REFUSED and "Action ended" in log and "LaunchConditions. Return value 0" in log


def test_a_windows_that_is_too_old_stops_the_installation(installers: Installers, computer: Computer) -> None:
    computer.run("winecfg", "-v", "win7")
    assert refused_at_once(computer, f"/i {path_on(installers[0])}")
    assert nothing_is_left(computer)


@pytest.mark.parametrize(
    ("make", "reason"),
    [
        (expired, "ended on .* Make a new one"),
        (damaged, "Ask for it again"),
        (missing, "cannot be read .* Put it"),
    ],
)
def test_a_provisioning_file_that_cannot_work_stops_the_installation(
    installers: Installers, computer: Computer, file: Path, options: str, tmp_path: Path,
    make: Callable[[Path, Path], Path], reason: str,
) -> None:  # fmt: skip
    words = f"/i {path_on(installers[0])} PROVISION={path_on(make(file, tmp_path))} {options}"
    status, log = computer.msiexec(words)
    assert status == REFUSED
    assert re.search(reason, log)
    assert nothing_is_left(computer)
    assert not computer.data.exists()


def test_a_port_that_is_taken_stops_it(
    installers: Installers, computer: Computer, options: str, ports: tuple[int, int]
) -> None:
    with socket.create_server(("127.0.0.1", ports[1])):
        status, log = computer.msiexec(f"/i {path_on(installers[0])} {options}")
    assert status == REFUSED
    assert f"Port {ports[1]} is in use by another program. End that program" in log
    assert nothing_is_left(computer)


def test_a_disk_that_takes_no_data_stops_it(installers: Installers, computer: Computer, options: str) -> None:
    """It has a file where the folder belongs, which fails as a full disk does."""
    computer.data.touch()
    status, log = computer.msiexec(f"/i {path_on(installers[0])} {options}")
    assert status == REFUSED
    assert re.search(r"lms-desktop.*: .*\. See that its disk works and has room, and install again", log)
    assert nothing_is_left(computer)


def test_a_lesson_goes_on_while_the_leader_dies_and_the_program_is_upgraded(
    installers: Installers,
    computer: Computer,
    room: Classroom,
    file: Path,
    options: str,
    display: str,
    tmp_path: Path,
) -> None:
    this, following = installers
    status, log = computer.msiexec(f"/i {path_on(this)} PROVISION={path_on(file)} {options}")
    assert status == 0, log
    asyncio.run(in_step(computer, room.school.seats[-1]))

    with computer.start(r"C:\Program Files\LMS Desktop\LMS Desktop.exe") as app:
        screen = Screen(display)
        try:
            hand_in(screen, room, computer)
            leader = asyncio.run(leading(room))
            leader.kill()
            status, log = computer.msiexec(f"/i {path_on(following)}")
            assert status == 0, log
            asyncio.run(handed_in(room))
            asyncio.run(leader.restart())
            asyncio.run(in_step(computer, room.school.seats[-1]))
        except BaseException:
            screen.save(tmp_path / "screen.png")
            raise
        finally:
            app.kill()
    identity = keys(computer)

    assert refused_at_once(computer, f"/i {path_on(this)}"), "an older one took the newer one's place"
    (computer.programs / "LICENSE").unlink()
    repair = "REINSTALL=ALL REINSTALLMODE=amus"  # what `msiexec /fa` means, and Wine does not know
    status, log = computer.msiexec(f"/i {path_on(following)} {repair}")
    assert status == 0, log
    assert (computer.programs / "LICENSE").exists()
    asyncio.run(in_step(computer, room.school.seats[-1]))

    status, log = computer.msiexec(f"/x {path_on(following)}")
    assert status == 0, log
    assert not computer.programs.exists()
    assert keys(computer) == identity
    status, log = computer.msiexec(f"/i {path_on(this)}")
    assert status == 0, log
    asyncio.run(in_step(computer, room.school.seats[-1]))
    status, log = computer.msiexec(f"/x {path_on(this)} PURGE=1")
    assert status == 0, log
    assert nothing_is_left(computer)
    assert not computer.data.exists()


def test_a_room_that_resets_at_boot_gets_guest_seats(
    installers: Installers, computer: Computer, room: Classroom, options: str, tmp_path: Path
) -> None:
    """By the file beside the installer, as group policy has it: that hands an installer no words."""
    asyncio.run(machines.make_provisioning(room.admin, destination=tmp_path / "provision.json", guests=True))
    installer = tmp_path / "lms-desktop.msi"
    shutil.copyfile(installers[0], installer)
    status, log = computer.msiexec(f"/i {path_on(installer)} {options}")
    assert status == 0, log
    assert asyncio.run(in_step(computer, room.school.seats[-1])).guest
    assert (computer.data / "provision.json").exists(), "the next boot needs it again"
    status, log = computer.msiexec(f"/x {path_on(installer)} PURGE=1")
    assert status == 0, log


@pytest.mark.llm
def test_with_its_add_on_it_writes_answers(
    made: list[Path], computer: Computer, options: str, tmp_path: Path
) -> None:
    """Without Python, and without a library for C++ in Windows (`wine.SETTINGS`)."""
    import msi

    program, addon = made
    (old := tmp_path / "earlier" / "addon" / "old.txt").parent.mkdir(parents=True)
    old.touch()
    earlier = msi.build_addon(tmp_path / "earlier", tmp_path / "earlier.msi", __version__, int(time.time()))
    assert refused_at_once(computer, f"/i {path_on(addon)}"), "it came without the program that it belongs to"
    for words in (f"{path_on(program)} {options}", path_on(earlier), path_on(addon)):
        status, log = computer.msiexec(f"/i {words}")
        assert status == 0, log
    assert not (computer.programs / "addon" / old.name).exists()

    def run(*words: str) -> tuple[int, str]:
        done = computer.run(r"C:\Program Files\LMS Desktop\lms-desktop.exe", *words)
        return done.returncode, done.stdout

    reefs.add_model(run, tmp_path, path_on(tmp_path))
    model, told = reefs.ask(run, tmp_path, path_on(tmp_path))
    assert model == "reciter"
    assert told["answer"].startswith("Reefs grow in warm and clear water. [1]")

    status, log = computer.msiexec(f"/x {path_on(addon)}")
    assert status == 0, log
    assert not (computer.programs / "addon").exists()
    model, told = reefs.ask(run, tmp_path, path_on(tmp_path))
    assert model == ""
    assert "They bleach" in told["quotes"][0]["quote"]
    status, log = computer.msiexec(f"/x {path_on(program)} PURGE=1")
    assert status == 0, log


async def title(room: Classroom) -> str:
    """What the assignment is called."""
    (row,) = await room.students[0].query(AssignmentRow, "assignment", room.assignment)
    return row.content.title


def hand_in(screen: Screen, room: Classroom, computer: Computer) -> None:
    """Sign in and hand in, as a student who knows the keyboard."""
    screen.wait(screen.shows(room.admin.school))
    screen.click()
    screen.press("alt+l")
    screen.type("mia")
    screen.press("Return")
    screen.type(room.passphrase("mia"))
    screen.press("Return")
    screen.wait(screen.shows("Today - "))
    screen.wait(screen.shows("Go to"), "ctrl+k")
    screen.type(asyncio.run(title(room)))
    screen.wait(screen.shows(f"{COURSE.title} - "), "Return")
    screen.wait(screen.shows("Choose files"), "alt+c")
    screen.type(path_on(WORK))
    screen.press("Return")
    screen.wait(lambda: asyncio.run(has_work(computer)), "alt+s")


async def has_work(computer: Computer) -> bool:
    """Whether the computer's service has taken work that is handed in."""
    async with service(computer) as link:
        return any(item.manifest for item in await link.call(ListOutbox(None)))


async def leading(room: Classroom) -> Seat:
    """The seat that leads."""
    for seat in room.school.seats:
        if (await seat.status()).role == "leader":
            return seat
    raise AssertionError("nobody leads")


@asynccontextmanager
async def service(computer: Computer) -> AsyncIterator[Link]:
    """The computer's service, as its app talks to it."""
    link = Link(computer.data, UNATTENDED)
    link.start()
    try:
        await link.hello(timeout_s=60)
        yield link
    finally:
        await asyncio.to_thread(link.close)


async def in_step(computer: Computer, seat: Seat) -> NodeStatus:
    """Wait until the computer's service has what another machine has, and no alarm; how it is then."""
    async with service(computer) as link:

        async def is_in_step() -> NodeStatus | None:
            here, there = await link.call(Status()), await seat.status()
            return here if here.applied >= there.applied > 0 and here.quorum and not here.alarms else None

        return await eventually(is_in_step)


async def handed_in(room: Classroom) -> None:
    """Wait until the student's one version is safe, as another computer sees it."""

    async def is_there() -> bool:
        page = await assignment_page(room.students[0], assignment=room.assignment)
        return [version.number for version in page.versions] == [1]

    await eventually(is_there)

"""The frozen program needs no Python, nor a newer glibc than it says; its Debian package comes and goes."""

import asyncio
import contextlib
import hashlib
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from configparser import ConfigParser
from functools import partial
from importlib.util import find_spec
from pathlib import Path

import psutil
import pytest
from pypdf import PdfReader

from lms_desktop import __version__
from lms_desktop.client.files.making import make_pdf
from lms_desktop.config import Provisioning
from tests.packaging import reefs
from tests.packaging.throwaway import PACKAGES, Root, missing, throwaway_root

ROOT = Path(__file__).parents[2]
BUILD = ROOT / "packaging" / "build.py"
WHEELS_GLIBC = (2, 34)  # what PySide6, cryptography and PyNaCl ask for: manylinux_2_34
DATA = "var/lib/lms-desktop"
FOR_OLDER_POLKIT = "var/lib/polkit-1/localauthority/10-vendor.d/lms-desktop.pkla"
ACCOUNTS = {f"etc/{name}" for name in ("passwd", "group", "shadow", "gshadow", "subuid", "subgid")}
SETTINGS = {
    "etc/default/lms-desktop",
    "etc/ufw/applications.d/lms-desktop",
    "etc/ufw",
    "etc/ufw/applications.d",
}

pytestmark = [
    pytest.mark.installer,
    pytest.mark.skipif(sys.platform != "linux", reason="the bundle is built and tested on Linux only"),
    pytest.mark.skipif(find_spec("PyInstaller") is None, reason="PyInstaller is not installed"),
    pytest.mark.skipif(shutil.which("objdump") is None, reason="PyInstaller needs binutils' objdump"),
]


def build(*verb: str) -> Path:
    environment = {**os.environ, "SOURCE_DATE_EPOCH": "1767225600"}
    command = [sys.executable, str(BUILD), *verb]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=550)
    assert done.returncode == 0, done.stdout + done.stderr
    return Path(done.stdout.splitlines()[-1])


@pytest.fixture(scope="module")
def bundle() -> Path:
    """The folder of the frozen program."""
    return build("frozen")


@pytest.fixture(scope="module")
def packages(bundle: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the package in two revisions."""
    if shutil.which("dpkg-deb") is None:
        pytest.skip("dpkg-deb is not installed")
    folder = tmp_path_factory.mktemp("packages")
    for revision in ("1", "2"):
        shutil.move(build("deb", "--revision", revision, "--bundle", str(bundle)), folder / f"{revision}.deb")
    return folder


def bare(folder: Path) -> dict[str, str]:
    """Nothing of this environment: no PATH, no Python, no library path."""
    return {"PATH": "", "HOME": str(folder), "TMPDIR": str(folder), "QT_QPA_PLATFORM": "offscreen"}


def start(bundle: Path, folder: Path, *words: str) -> subprocess.Popen[str]:
    """The program in a `bare` environment."""
    return subprocess.Popen(
        [bundle / "lms-desktop", *words],
        env=bare(folder),
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def run(bundle: Path, folder: Path, *words: str) -> tuple[int, str]:
    """Its exit status, and all that it printed."""
    with start(bundle, folder, *words) as program:
        said, _ = program.communicate(timeout=180)
    return program.returncode, said


def test_it_says_its_version(bundle: Path, tmp_path: Path) -> None:
    assert run(bundle, tmp_path, "--version") == (0, f"LMS Desktop {__version__}\n")


def test_the_doctor_tells_of_a_machine_without_a_node(bundle: Path, tmp_path: Path) -> None:
    status, said = run(bundle, tmp_path, "doctor", "--data", str(tmp_path / "machine"))
    assert status in (0, 1)
    assert said
    assert "Traceback" not in said


def test_the_story_holds_with_no_python_at_hand(bundle: Path, tmp_path: Path) -> None:
    """Nodes, keys, PDF checks, verification, the tutor with its model: each a child of the program."""
    program = str(bundle / "lms-desktop")
    played = subprocess.run(
        [sys.executable, "-m", "tests.e2e.story", "--program", program, "--steps", "1,2,3,4,8"],
        env=bare(tmp_path),
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=500,
    )
    assert played.returncode == 0, played.stdout + played.stderr
    assert "the tutor quotes pages" in played.stdout


@pytest.mark.llm
def test_with_its_add_on_it_writes_answers(bundle: Path, tmp_path: Path) -> None:
    """A model of the hub's is added, made smaller for processors, and asked."""
    place = tmp_path / "opt" / "lms-desktop"
    subprocess.run(["dpkg-deb", "-x", build("tutor"), tmp_path], check=True)
    shutil.copytree(bundle, place, symlinks=True, dirs_exist_ok=True, copy_function=os.link)
    program = partial(run, place, tmp_path)
    reefs.add_model(program, tmp_path, str(tmp_path))
    model, told = reefs.ask(program, tmp_path, str(tmp_path))
    assert model == "reciter"
    assert told["answer"].startswith("Reefs grow in warm and clear water. [1]")


def test_the_demo_opens_and_needs_no_library_that_the_bundle_carries(bundle: Path, tmp_path: Path) -> None:
    with start(bundle, tmp_path, "demo", "--windowed") as demo:
        try:
            nodes = children(demo, 3)
            foreign = {library for process in (demo.pid, *nodes) for library in from_outside(bundle, process)}
            demo.terminate()
            said, _ = demo.communicate(timeout=100)
        finally:
            demo.kill()
    assert demo.returncode == 0, said
    assert "Traceback" not in said
    assert not foreign, "libraries that the bundle carries were taken from this computer"


def children(demo: subprocess.Popen[str], count: int) -> list[int]:
    """The processes of the demo's machines, once each of them listens."""
    deadline = time.monotonic() + 180
    while time.monotonic() < deadline and demo.poll() is None:
        found = psutil.Process(demo.pid).children()
        with contextlib.suppress(psutil.Error):
            listening = [each.pid for each in found if each.net_connections("tcp")]
            if len(listening) >= count:
                return listening
        time.sleep(0.1)
    raise AssertionError("the demo's machines did not start")


def from_outside(bundle: Path, process: int) -> set[str]:
    """Libraries that a process has loaded from elsewhere though the bundle carries them."""
    carried = {path.name for path in bundle.rglob("*.so*")}
    maps = Path(f"/proc/{process}/maps").read_text("utf-8").splitlines()
    loaded = {Path(line.split(maxsplit=5)[5]) for line in maps if ".so" in line}
    return {str(path) for path in loaded if path.name in carried and not path.is_relative_to(bundle)}


def test_its_child_makes_a_pdf(bundle: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Qt, pictures, fonts and PDF libraries in the child, within the child's bounds of memory."""
    monkeypatch.setattr(sys, "frozen", True, raising=False)
    monkeypatch.setattr(sys, "executable", str(bundle / "lms-desktop"))
    program = tmp_path / "program.py"
    program.write_text("print('héllo')\n", "utf-8")
    picture = ROOT / "resources" / "screenshots" / "light" / "grading.png"
    pdf = ROOT / "resources" / "courses" / "cards.pdf"
    made = asyncio.run(make_pdf([program, picture, pdf], name="work", folder=tmp_path / "made"))
    assert made.pages == 2 + len(PdfReader(pdf).pages)
    assert "héllo" in PdfReader(made.path).pages[0].extract_text()


@pytest.mark.parametrize("before", [None, "/opt/other/lib"])
def test_a_program_that_it_starts_sees_the_library_path_of_before(before: str | None) -> None:
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith("LD_LIBRARY_PATH")
    }
    environment["LD_LIBRARY_PATH"] = "/bundle"  # as the bundle's loader sets them
    if before is not None:
        environment["LD_LIBRARY_PATH_ORIG"] = before
    hook = ROOT / "packaging" / "frozen" / "environment.py"
    show = "import os; print(os.environ.get('LD_LIBRARY_PATH'), 'LD_LIBRARY_PATH_ORIG' in os.environ)"
    command = [sys.executable, "-c", f"import runpy; runpy.run_path({str(hook)!r}); {show}"]
    done = subprocess.run(command, env=environment, check=True, capture_output=True, text=True)
    assert done.stdout == f"{before} False\n"


def newest_glibc(bundle: Path) -> tuple[int, ...]:
    """The newest version of glibc that any binary of the bundle names, as binutils reads it."""
    binaries = [bundle / "lms-desktop", *(path for path in bundle.rglob("*.so*") if not path.is_symlink())]
    symbols = subprocess.run(["objdump", "-T", *binaries], capture_output=True, text=True).stdout
    found = set(re.findall(r"GLIBC_([0-9.]+)", symbols))
    return max(tuple(map(int, version.split("."))) for version in found)


def test_it_needs_no_newer_glibc_than_the_wheels(bundle: Path) -> None:
    here = tuple(map(int, os.confstr("CS_GNU_LIBC_VERSION").split()[1].split(".")))  # type: ignore[union-attr]
    if here > (2, 36):
        pytest.skip(
            f"this computer's own libraries are for glibc {here}: release builds are made on Debian 12"
        )
    assert newest_glibc(bundle) == WHEELS_GLIBC


def test_it_carries_what_qt_needs_on_a_bare_x11_and_nothing_of_qml(bundle: Path) -> None:
    files = {path.name for path in bundle.rglob("*")}
    for library in (
        "icccm.so.4",
        "keysyms.so.1",
        "cursor.so.0",
        "image.so.0",
        "render-util.so.0",
        "xkb.so.1",
    ):
        assert f"libxcb-{library}" in files
    assert {"libqxcb.so", "libqoffscreen.so", "model.safetensors", "words.txt", "qtbase_fr.qm"} <= files
    for unwanted in (
        "*Qml*",
        "*Quick*",
        "*VirtualKeyboard*",
        "*eglfs*",
        "*qvnc*",
        "torch*",
        "qtbase_de.qm",
        "*.po",
    ):
        assert not list(bundle.rglob(unwanted)), unwanted
    assert not [path for path in bundle.rglob("*") if path.is_symlink() and not path.exists()]
    for library in ("libstdc++.so.6", "libGL.so.1", "libc.so.6", "libfontconfig.so.1"):
        assert library not in files, "this belongs to the computer"


def test_every_part_comes_with_its_licence(bundle: Path) -> None:
    listed = (bundle / "THIRD-PARTY.txt").read_text("utf-8")
    model = "paraphrase-multilingual-minilm-l12-v2"
    for name in ("pyside6-essentials", "numpy", "pyzmq", "pynacl", model, "python"):
        assert re.search(rf"^{name} +\S+ +\S", listed, re.MULTILINE), name
    for name in ("numpy", "pyzmq", "python", model):
        assert any((bundle / "licences" / name).iterdir()), name


def test_the_package_says_what_it_needs_of_the_system(bundle: Path, packages: Path) -> None:
    def field(name: str) -> str:
        return subprocess.run(
            ["dpkg-deb", "--field", packages / "1.deb", name], check=True, capture_output=True, text=True
        ).stdout.strip()

    assert field("Version") == f"{__version__}-1"
    needed = field("Depends").split(", ")
    assert f"libc6 (>= {'.'.join(map(str, newest_glibc(bundle)))})" in needed
    assert {
        "adduser",
        "libegl1",
        "libgl1",
        "libx11-6",
        "libfontconfig1",
        "libstdc++6",
        "libwayland-egl1",
    } <= set(needed)


def test_the_same_files_give_the_same_package(packages: Path) -> None:
    """The two differ in the revision alone, which is no part of the files."""
    first, second = (files_of(packages / f"{revision}.deb") for revision in (1, 2))
    assert first == second


def files_of(package: Path) -> str:
    """The hash of all that a package installs: bytes, modes, owners and dates."""
    with subprocess.Popen(["dpkg-deb", "--fsys-tarfile", package], stdout=subprocess.PIPE) as unpacking:
        assert unpacking.stdout is not None
        digest = hashlib.sha256()
        while piece := unpacking.stdout.read(1 << 20):
            digest.update(piece)
    assert unpacking.returncode == 0
    return digest.hexdigest()


def test_polkit_that_reads_no_rules_is_told_the_same() -> None:
    files = ROOT / "packaging" / "debian"
    rules = (files / "polkit.rules").read_text("utf-8")
    older = ConfigParser()
    older.read_string((files / "polkit.pkla").read_text("utf-8"))
    (permission,) = (older[name] for name in older.sections())
    assert permission["Action"].split(";") == re.findall(r"org\.freedesktop\.login1\.[\w-]+", rules)
    assert permission["Identity"].removeprefix("unix-user:") == re.findall(r'user == "(.+?)"', rules)[0]
    assert permission["ResultAny"] == "yes", "the node runs outside of any session"


def test_the_example_of_a_provisioning_file_is_one() -> None:
    example = (ROOT / "packaging" / "debian" / "provision.json").read_bytes()
    assert Provisioning.from_json(example).to_json() == example


@pytest.fixture
def root(packages: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Root]:
    if reason := missing():
        pytest.skip(reason)
    with throwaway_root(tmp_path_factory.mktemp("root"), packages) as root:
        yield root


def test_it_is_installed_upgraded_removed_and_purged(root: Root) -> None:
    assert root.changes() == set()

    install(root, "1.deb")
    installed = root.changes()
    assert {"usr/bin/lms-desktop", "opt/lms-desktop/lms-desktop", FOR_OLDER_POLKIT} <= installed
    assert "etc/systemd/system/multi-user.target.wants/lms-desktop.service" in installed
    assert root.run("stat", "-c", "%U:%G %a", f"/{DATA}") == "lms-desktop:lms-desktop 755\n"
    assert root.run("dpkg", "--verify", "lms-desktop") == ""
    assert root.run("env", "-i", "/usr/bin/lms-desktop", "--version") == f"LMS Desktop {__version__}\n"
    key = serve(root)
    root.run("sh", "-c", "echo 'NODE_OPTIONS=\"--name lab2-pc07\"' >/etc/default/lms-desktop")

    install(root, "2.deb")
    assert root.run("dpkg-query", "-W", "-f", "${Version}", "lms-desktop") == f"{__version__}-2"
    assert "lab2-pc07" in root.run("cat", "/etc/default/lms-desktop")
    assert serve(root) == key, "an upgrade made another machine of it"

    root.run("dpkg", "--remove", "lms-desktop")
    left = {path for path in root.changes() if not path.startswith(DATA)}
    assert left <= SETTINGS | ACCOUNTS
    assert f"{DATA}/machine.key" in root.changes()
    assert "lms-desktop" in root.run("cat", "/etc/passwd"), "the data belong to nobody"

    root.run("dpkg", "--purge", "lms-desktop")
    assert root.changes() <= ACCOUNTS
    for file in map(Path, root.changes()):
        assert root.run("cat", f"/{file}") == (Path("/") / file).read_text("utf-8"), file


def install(root: Root, package: str) -> None:
    """What apt would bring first is no part of this: Depends are tested by their list."""
    root.run("dpkg", "--force-depends", "--force-unsafe-io", "--install", f"{PACKAGES}/{package}")


def serve(root: Root) -> str:
    """Run the node for a moment, as the service would; returns the hash of this machine's secret keys."""
    stays = "until [ -e /var/lib/lms-desktop/link.json ]; do sleep 0.05; done"
    node = "/usr/bin/lms-desktop node --host 127.0.0.1 --port 0 --files-port 0"
    script = f"rm -f /{DATA}/link.json; {node} & {stays}; kill $!; wait $!"
    root.run("runuser", "-u", "lms-desktop", "--", "timeout", "60", "sh", "-c", script)
    fields = root.run("grep", "-E", '"(ed25519|curve)"', f"/{DATA}/machine.key")
    assert fields
    return hashlib.sha256(fields.encode()).hexdigest()

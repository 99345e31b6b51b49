"""The frozen Linux build and the life cycle of its Debian package."""

import asyncio
import contextlib
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from configparser import ConfigParser
from functools import partial
from pathlib import Path

import psutil
import pytest
from pypdf import PdfReader

from lms_desktop import __version__
from lms_desktop.client.files.pdf_conversion import convert_to_pdf
from lms_desktop.client.machines.machines import ask_sample_question
from lms_desktop.config import Provisioning
from lms_desktop.demo.school import ADMINISTRATOR, DemoSchool
from lms_desktop.demo.tutoring import host_tutor
from lms_desktop.protocol.tutor import CPU_DEVICE
from lms_desktop.system.filesystem import write_atomically
from lms_desktop.system.gpu import gpu_memory
from lms_desktop.tutor.llm import conversion
from lms_desktop.tutor.retrieval.reranker import find_reranker
from tests.e2e.lab import ONE_NODE, copy_classroom
from tests.packaging import tutor_sample
from tests.packaging.booted_computer import STICK, USER, BootedComputer
from tests.packaging.building import BUILD_MARKS, build
from tests.packaging.frozen_computer import MOUNT_POINT, assert_frozen_computer_keeps_its_data
from tests.packaging.gateway_sample import assert_gateway_answers
from tests.packaging.overlay_root import PACKAGES, OverlayRoot, overlay_root, skip_reason
from tests.packaging.paper_sample import assert_prints_and_reads
from tests.packaging.video_sample import assert_plays_video
from tests.support.async_tests import async_test
from tests.support.files.course_exports import canvas_course, pack
from tests.support.files.programs import EXPECTED_REPORT, write_class
from tests.support.templates import Templates
from tests.tutor.llm.small_model import MODEL as SMALL_MODEL
from tests.tutor.llm.small_model import download_once
from tests.tutor.model_folders import write_scripted_gpt2
from tests.tutor.scripted_gguf import write_scripted_gguf
from tests.upgrade.installed import assert_has_only, assert_school_is_updated, fill_school
from tests.upgrade.previous_release import build_installer

ROOT = Path(__file__).parents[2]
WHEELS_GLIBC = (2, 34)  # manylinux_2_34, required by PySide6, cryptography and PyNaCl
DATA = "var/lib/lms-desktop"
LEGACY_POLKIT_FILE = "var/lib/polkit-1/localauthority/10-vendor.d/lms-desktop.pkla"
GATEWAY_UNIT = "usr/lib/systemd/system/lms-desktop-gateway.service"
GATEWAY_ENABLED = "etc/systemd/system/multi-user.target.wants/lms-desktop-gateway.service"
NODE_ENABLED = "etc/systemd/system/multi-user.target.wants/lms-desktop.service"
ACCOUNTS = {f"etc/{name}" for name in ("passwd", "group", "shadow", "gshadow", "subuid", "subgid")}
SETTINGS = {
    "etc/default/lms-desktop",
    "etc/ufw/applications.d/lms-desktop",
    "etc/ufw",
    "etc/ufw/applications.d",
}
SOFTWARE_DRIVERS = list(Path("/usr/share/vulkan/icd.d").glob("lvp_icd*.json"))

pytestmark = BUILD_MARKS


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


def minimal_environment(folder: Path) -> dict[str, str]:
    """Return an environment without PATH, Python or a library path."""
    return {"PATH": "", "HOME": str(folder), "TMPDIR": str(folder), "QT_QPA_PLATFORM": "offscreen"}


def start(bundle: Path, folder: Path, *arguments: str) -> subprocess.Popen[str]:
    """Start the frozen program in a minimal environment."""
    return subprocess.Popen(
        [bundle / "lms-desktop", *arguments],
        env=minimal_environment(folder),
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def run(bundle: Path, folder: Path, *arguments: str) -> tuple[int, str]:
    """Run the frozen program and return its exit status and output."""
    with start(bundle, folder, *arguments) as program:
        output, _ = program.communicate(timeout=180)
    return program.returncode, output


def test_version_option(bundle: Path, tmp_path: Path) -> None:
    assert run(bundle, tmp_path, "--version") == (0, f"LMS Desktop {__version__}\n")


def test_doctor_runs_without_a_node(bundle: Path, tmp_path: Path) -> None:
    status, output = run(bundle, tmp_path, "doctor", "--data", str(tmp_path / "machine"))
    assert status in (0, 1)
    assert output
    assert "Traceback" not in output


@pytest.mark.real_kdf
def test_routine_work_can_be_scripted(bundle: Path, templates: Templates, tmp_path: Path) -> None:
    (tmp_path / "roster.csv").write_text("name,role,class\nZoë Quist,student,7A\n", "utf-8")
    pack(tmp_path / "course.imscc", canvas_course())
    with copy_classroom(templates, ONE_NODE) as room:
        username = room.admin.person.username
        write_atomically(tmp_path / "admin", f"{username}\n{room.passphrase(username)}".encode())
        for line in (
            "roster import roster.csv --invitations codes --credentials admin",
            "course create BIO Biology --class 7A --credentials admin",
            "course import BIO course.imscc --credentials admin",
            "export grades BIO grades.xlsx --credentials admin",
            "export attendance BIO attendance.csv --credentials admin",
            "admin backup . --json",
        ):
            status, output = run(bundle, tmp_path, *line.split(), "--data", str(room.school.nodes[0].data))
            assert status == 0, output


def test_gateway_waits_for_its_node_and_stops_on_sigterm(bundle: Path, tmp_path: Path) -> None:
    with start(bundle, tmp_path, "gateway", "--data", str(tmp_path), "--port", "0") as gateway:
        try:
            assert gateway.stdout is not None
            assert_gateway_answers(int(gateway.stdout.readline().rpartition(":")[2]))
        finally:
            gateway.terminate()
    assert gateway.returncode == 0


def test_scenario_passes_without_python_installed(bundle: Path, tmp_path: Path) -> None:
    """Covers every subprocess: nodes, key derivation, PDF checks, verification and the tutor."""
    program = str(bundle / "lms-desktop")
    result = subprocess.run(
        [sys.executable, "-m", "tests.e2e.scenario", "--program", program, "--steps", "1,2,3,4,8"],
        env=minimal_environment(tmp_path),
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=500,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    assert "the tutor quotes pages" in result.stdout


@pytest.mark.llm
def test_tutor_generates_answers(bundle: Path, tmp_path: Path) -> None:
    """Import a GGUF model and query it with llama.cpp."""
    program = partial(run, bundle, tmp_path)
    tutor_sample.add_model(program, tmp_path, str(tmp_path))
    model, result = tutor_sample.ask(program, tmp_path, str(tmp_path))
    assert model == "reciter"
    assert result["answer"].startswith("Reefs grow in warm and clear water.")


def test_windowed_demo_loads_the_bundled_libraries(bundle: Path, tmp_path: Path) -> None:
    with start(bundle, tmp_path, "demo", "--windowed", "--model", "none") as demo:
        try:
            nodes = wait_for_nodes(demo, 3)
            foreign = {
                library for process in (demo.pid, *nodes) for library in shadowed_libraries(bundle, process)
            }
            demo.terminate()
            output, _ = demo.communicate(timeout=100)
        finally:
            demo.kill()
    assert demo.returncode == 0, output
    assert "Traceback" not in output
    assert not foreign, "system libraries were loaded instead of bundled ones"


def wait_for_nodes(demo: subprocess.Popen[str], count: int) -> list[int]:
    """Return the PIDs of the demo's nodes once all are listening."""
    deadline = time.monotonic() + 180
    while time.monotonic() < deadline and demo.poll() is None:
        processes = psutil.Process(demo.pid).children()
        with contextlib.suppress(psutil.Error):
            listening = [child.pid for child in processes if child.net_connections("tcp")]
            if len(listening) >= count:
                return listening
        time.sleep(0.1)
    demo.terminate()  # It prints why its school could not be set up when it exits.
    output, _ = demo.communicate(timeout=100)
    raise AssertionError(f"the demo's machines did not start:\n{output}")


def shadowed_libraries(bundle: Path, process: int) -> set[str]:
    """Return the libraries that a process loaded from the system although they are bundled."""
    bundled = {path.name for path in bundle.rglob("*.so*")}
    maps = Path(f"/proc/{process}/maps").read_text("utf-8").splitlines()
    loaded = {Path(line.split(maxsplit=5)[5]) for line in maps if ".so" in line}
    return {str(path) for path in loaded if path.name in bundled and not path.is_relative_to(bundle)}


def test_frozen_subprocess_plays_video(bundle: Path, tmp_path: Path) -> None:
    assert_plays_video([str(bundle / "lms-desktop")], minimal_environment(tmp_path))


def test_bundle_prints_and_reads_a_paper_test(bundle: Path, tmp_path: Path) -> None:
    assert_prints_and_reads(partial(run, bundle, tmp_path), tmp_path)


@async_test
async def test_frozen_subprocess_converts_files_to_pdf(
    bundle: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Qt and the image, font and PDF libraries must fit in the subprocess's memory limit."""
    monkeypatch.setattr(sys, "frozen", True, raising=False)
    monkeypatch.setattr(sys, "executable", str(bundle / "lms-desktop"))
    program = tmp_path / "program.py"
    program.write_text("print('héllo')\n", "utf-8")
    image = ROOT / "docs" / "images" / "grading.png"
    pdf = ROOT / "resources" / "courses" / "cards.pdf"
    converted = await convert_to_pdf([program, image, pdf], name="work", folder=tmp_path / "made")
    assert converted.pages == 2 + len(PdfReader(pdf).pages)
    assert "héllo" in PdfReader(converted.path).pages[0].extract_text()


@pytest.mark.parametrize("before", [None, "/opt/other/lib"])
def test_runtime_hook_restores_the_library_path(before: str | None) -> None:
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith("LD_LIBRARY_PATH")
    }
    environment["LD_LIBRARY_PATH"] = "/bundle"  # as set by the PyInstaller bootloader
    if before is not None:
        environment["LD_LIBRARY_PATH_ORIG"] = before
    hook = ROOT / "packaging" / "frozen" / "environment.py"
    show = "import os; print(os.environ.get('LD_LIBRARY_PATH'), 'LD_LIBRARY_PATH_ORIG' in os.environ)"
    command = [sys.executable, "-c", f"import runpy; runpy.run_path({str(hook)!r}); {show}"]
    result = subprocess.run(command, env=environment, check=True, capture_output=True, text=True)
    assert result.stdout == f"{before} False\n"


def newest_glibc(bundle: Path) -> tuple[int, ...]:
    """Return the highest glibc symbol version that objdump finds in the bundle."""
    binaries = [bundle / "lms-desktop", bundle / "llama-server"]
    binaries += [path for path in bundle.rglob("*.so*") if not path.is_symlink()]
    symbols = subprocess.run(["objdump", "-T", *binaries], capture_output=True, text=True).stdout
    versions = set(re.findall(r"GLIBC_([0-9.]+)", symbols))
    return max(tuple(map(int, version.split("."))) for version in versions)


def test_bundle_needs_no_newer_glibc_than_the_wheels(bundle: Path) -> None:
    host_glibc = tuple(map(int, os.confstr("CS_GNU_LIBC_VERSION").split()[1].split(".")))  # type: ignore[union-attr]
    if host_glibc > (2, 36):
        pytest.skip(f"the host has glibc {host_glibc}; release builds are made on Debian 12")
    assert newest_glibc(bundle) == WHEELS_GLIBC


def test_the_standard_library_finds_every_function_in_the_bundled_libraries(bundle: Path) -> None:
    """A Python from conda or uv can need a newer OpenSSL or Expat than the build host has."""
    modules = list(bundle.rglob("lib-dynload/*.so"))
    environment = {**os.environ, "LD_LIBRARY_PATH": str(bundle / "_internal")}
    report = subprocess.run(["ldd", "-r", *modules], env=environment, capture_output=True, text=True)
    problems = re.findall(r"undefined symbol: (?!_?Py).*|.*not found.*", report.stdout + report.stderr)
    assert problems == []


def test_bundle_exports_the_web_page(bundle: Path, tmp_path: Path) -> None:
    subprocess.run(
        [bundle / "lms-desktop", "gateway", "--export-site", tmp_path, "homework.example"], check=True
    )
    assert (tmp_path / "vendor" / "pyodide.asm.wasm").exists()
    assert "lms_desktop/web/browser.pyc" in (tmp_path / "python.json").read_text("utf-8")
    assert (tmp_path / "python.bin.br").exists()


def test_bundle_includes_x11_libraries_and_excludes_qml(bundle: Path) -> None:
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
    assert {"global.dat", "root.dat", "en.dat", "fr.dat"} <= files, "Babel needs these to format dates"
    for unwanted in (
        "QtQml*",  # Qt's FFmpeg plugin links to the libraries, but needs no bindings or QML files
        "QtQuick*",
        "*.qml",
        "*WebEngine*",
        "*VirtualKeyboard*",
        "*eglfs*",
        "*qvnc*",
        "torch*",
        "libonnxruntime.*",
        "qtbase_de.qm",
        "de.dat",
        "*.po",
    ):
        assert not list(bundle.rglob(unwanted)), unwanted
    assert not [path for path in bundle.rglob("*") if path.is_symlink() and not path.exists()]
    for library in ("libstdc++.so.6", "libGL.so.1", "libc.so.6", "libfontconfig.so.1"):
        assert library not in files, "must be provided by the system"


def test_every_component_has_a_licence(bundle: Path) -> None:
    listed = (bundle / "THIRD-PARTY.txt").read_text("utf-8")
    model = "paraphrase-multilingual-minilm-l12-v2"
    for name in ("pyside6-essentials", "numpy", "pyzmq", "pynacl", model, "python", "llama-server"):
        assert re.search(rf"^{name} +\S+ +\S", listed, re.MULTILINE), name
    reranker = find_reranker().published.repository.lower().partition("/")[2]
    for name in ("numpy", "onnxruntime", "pyzmq", "python", model, reranker, "tokenizers", "llama-server"):
        assert any((bundle / "licences" / name).iterdir()), name
    assert "leptonica (BSD-2-Clause)" in listed
    assert not list(bundle.rglob("libjbig*"))


def test_package_declares_its_dependencies(bundle: Path, packages: Path) -> None:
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
    assert "libvulkan1" not in needed
    assert {"libvulkan1", "mesa-vulkan-drivers"} <= set(field("Recommends").split(", "))
    assert (
        field("Conflicts") == field("Replaces") == "lms-desktop-tutor"
    )  # so that apt removes 0.5.0's add-on


def test_package_payload_is_reproducible(packages: Path) -> None:
    """The two packages differ only in their revision, which is not part of the payload."""
    first, second = (payload_hash(packages / f"{revision}.deb") for revision in (1, 2))
    assert first == second


def payload_hash(package: Path) -> str:
    """Hash the contents, modes, owners and dates of a package's files."""
    with subprocess.Popen(["dpkg-deb", "--fsys-tarfile", package], stdout=subprocess.PIPE) as unpacking:
        assert unpacking.stdout is not None
        digest = hashlib.sha256()
        while block := unpacking.stdout.read(1 << 20):
            digest.update(block)
    assert unpacking.returncode == 0
    return digest.hexdigest()


def test_legacy_polkit_file_matches_the_rules() -> None:
    files = ROOT / "packaging" / "debian"
    rules = (files / "polkit.rules").read_text("utf-8")
    older = ConfigParser()
    older.read_string((files / "polkit.pkla").read_text("utf-8"))
    (permission,) = (older[name] for name in older.sections())
    assert permission["Action"].split(";") == re.findall(r"org\.freedesktop\.login1\.[\w-]+", rules)
    assert permission["Identity"].removeprefix("unix-user:") == re.findall(r'user == "(.+?)"', rules)[0]
    assert permission["ResultAny"] == "yes", "the node runs outside of any session"


def test_example_provisioning_file_is_valid() -> None:
    example = (ROOT / "packaging" / "debian" / "provision.json").read_bytes()
    assert Provisioning.from_json(example).to_json() == example


@pytest.fixture
def root(packages: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[OverlayRoot]:
    if reason := skip_reason():
        pytest.skip(reason)
    with overlay_root(tmp_path_factory.mktemp("root"), packages) as root:
        yield root


def test_installed_program_autogrades_as_an_ordinary_user(root: OverlayRoot, packages: Path) -> None:
    install(root, "1.deb")
    write_class(packages / "class")
    root.run("cp", "-r", f"{PACKAGES}/class", "/tmp/class")
    root.run("chown", "-R", "nobody", "/tmp/class")
    as_nobody = (
        "setpriv",
        "--reuid=65534",
        "--regid=65534",
        "--clear-groups",
        "env",
        "-i",
        "-C",
        "/tmp/class",
    )
    root.run(*as_nobody, "/usr/bin/lms-desktop", "autograde", "tests", "submissions", "--json", "out")
    assert json.loads(root.run("cat", "/tmp/class/out")) == EXPECTED_REPORT


def test_install_upgrade_remove_and_purge(root: OverlayRoot) -> None:
    assert root.changes() == set()

    install(root, "1.deb")
    installed = root.changes()
    assert {"usr/bin/lms-desktop", "opt/lms-desktop/lms-desktop", LEGACY_POLKIT_FILE} <= installed
    assert NODE_ENABLED in installed
    assert root.run("stat", "-c", "%U:%G %a", f"/{DATA}") == "lms-desktop:lms-desktop 755\n"
    assert root.run("dpkg", "--verify", "lms-desktop") == ""
    assert root.run("env", "-i", "/usr/bin/lms-desktop", "--version") == f"LMS Desktop {__version__}\n"
    assert {GATEWAY_UNIT, "usr/share/lms-desktop/Caddyfile"} <= installed
    assert {
        "usr/share/lms-desktop/run_grader.py",
        "usr/lib/systemd/system/lms-desktop-grader@.timer",
    } <= installed
    assert GATEWAY_ENABLED not in installed
    root.run("ln", "-s", f"/{GATEWAY_UNIT}", f"/{GATEWAY_ENABLED}")
    assert "Listening" in root.run(
        "runuser",
        "-u",
        "nobody",
        "--",
        "sh",
        "-c",
        "/usr/bin/lms-desktop gateway --port 0 --embedded </dev/null",
    )
    key = serve(root)
    root.run("sh", "-c", "echo 'NODE_OPTIONS=\"--name lab2-pc07\"' >/etc/default/lms-desktop")

    install(root, "2.deb")
    assert root.run("dpkg-query", "-W", "-f", "${Version}", "lms-desktop") == f"{__version__}-2"
    assert "lab2-pc07" in root.run("cat", "/etc/default/lms-desktop")
    assert GATEWAY_ENABLED in root.changes()
    assert serve(root) == key, "the upgrade changed the machine's keys"

    root.run("dpkg", "--remove", "lms-desktop")
    left = {path for path in root.changes() if not path.startswith(DATA)}
    assert left <= SETTINGS | ACCOUNTS
    assert f"{DATA}/machine.key" in root.changes()
    assert "lms-desktop" in root.run("cat", "/etc/passwd"), "the user that owns the data was removed"

    root.run("dpkg", "--purge", "lms-desktop")
    assert root.changes() <= ACCOUNTS
    for file in map(Path, root.changes()):
        assert root.run("cat", f"/{file}") == (Path("/") / file).read_text("utf-8"), file


@pytest.fixture
def computer(root: OverlayRoot, tmp_path: Path) -> BootedComputer:
    if shutil.which("systemd-nspawn") is None:
        pytest.skip("systemd-nspawn is not installed")
    return BootedComputer(root, tmp_path)


def test_under_systemd_a_school_is_backed_up_rebooted_updated_and_restored(computer: BootedComputer) -> None:
    main_pid = ("systemctl", "show", "--value", "--property=MainPID", "lms-desktop")
    with computer.powered_on():
        computer.install("1.deb")
        computer.mount("stick", STICK, USER)
        computer.mount("nightly", "/mnt/usb", "lms-desktop")
        computer.run("runuser", "-u", "lms-desktop", "--", "test", "-w", STICK, status=1)
        computer.act("open_installed_app", "create_school", "back_up_to_stick", "back_up_nightly")

    with computer.powered_on():
        computer.act("see_that_the_nightly_drive_is_absent")
        assert computer.run("ls", "-A", "/mnt/usb") == ""
        old_pid = computer.run(*main_pid)
        computer.install("2.deb")
        assert computer.run(*main_pid) not in (old_pid, "0\n")
        computer.act("sign_in")

        computer.run("dpkg", "--purge", "lms-desktop")
        computer.install("2.deb")
        computer.mount("stick", STICK, USER)
        computer.act("restore_from_stick", "sign_in")


def test_under_systemd_the_service_obtains_its_sleep_lock(computer: BootedComputer) -> None:
    with computer.powered_on():
        computer.install("1.deb")
        computer.act("see_the_sleep_lock_while_work_is_unsynced")


@pytest.mark.llm
def test_under_systemd_the_tutor_answers_inside_the_sandbox(
    computer: BootedComputer, root: OverlayRoot, packages: Path
) -> None:
    """This computer has no Vulkan loader."""
    root.run("sh", "-c", "rm -f /usr/lib/*/libvulkan.so*")
    write_scripted_gguf(root.path / "srv" / "reciter", tutor_sample.SAMPLE_ANSWER)
    with computer.powered_on():
        computer.install("1.deb")
        computer.run("lms-desktop", "tutor", "add-model", "/srv/reciter")
        computer.act("create_school", "ask_tutor")


@pytest.mark.llm
@pytest.mark.skipif(not SOFTWARE_DRIVERS, reason="mesa-vulkan-drivers is not installed")
def test_under_systemd_a_real_model_answers_through_vulkan(
    computer: BootedComputer, root: OverlayRoot, cache: pytest.Cache
) -> None:
    """Mesa's software driver stands in for a graphics card."""
    conversion.convert(download_once(SMALL_MODEL, cache), root.path / "srv" / "smollm2.gguf", "Q8_0")
    settings = f"VK_ICD_FILENAMES={SOFTWARE_DRIVERS[0]} LMS_DESKTOP_TEST_VULKAN_DEVICE=0"
    root.write("/etc/systemd/system/lms-desktop.service.d/test.conf", f"[Service]\nEnvironment={settings}\n")
    with computer.powered_on():
        computer.install("1.deb")
        computer.run("lms-desktop", "tutor", "add-model", "/srv/smollm2.gguf")
        computer.act("create_school", "ask_tutor_on_the_software_driver")
        assert "video" in computer.run("id", "--groups", "--name", "lms-desktop").split()
        assert "mesa_shader_cache" in computer.run("ls", f"/{DATA}/.cache")


def test_the_server_for_graphics_cards_loads_no_plug_ins(bundle: Path, tmp_path: Path) -> None:
    """A student may be able to write to the folder from which someone starts it."""
    plug_in = tmp_path / "libggml-cuda.so"
    plug_in.touch()
    environment = {"LD_DEBUG": "files", "GGML_BACKEND_PATH": str(plug_in), "HOME": str(tmp_path)}
    command = [bundle / "llama-server", "--list-devices"]
    result = subprocess.run(
        command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert "libvulkan" in result.stderr
    assert plug_in.name not in result.stderr


def test_frozen_app_explains_an_old_cpu(bundle: Path, tmp_path: Path) -> None:
    environment = minimal_environment(tmp_path) | {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-SSE4_2"}
    result = subprocess.run(
        [bundle / "lms-desktop"], env=environment, capture_output=True, text=True, timeout=60
    )
    assert result.returncode == 1
    assert "does not support SSE4.2" in result.stderr


def test_frozen_computer_keeps_its_data(root: OverlayRoot, tmp_path: Path) -> None:
    install(root, "1.deb")
    assert_frozen_computer_keeps_its_data(root, tmp_path)
    install(root, "2.deb")
    assert f'UNFROZEN_VOLUME="{MOUNT_POINT}"' in root.run("cat", "/etc/default/lms-desktop").splitlines()


@pytest.mark.llm
@pytest.mark.real_kdf
def test_school_is_updated_from_the_previous_release(
    root: OverlayRoot, bundle: Path, packages: Path, tmp_path: Path
) -> None:
    """The overlay has no systemd, so the test stops and starts the node in its place."""
    shutil.copy(build_installer("deb"), packages / "old.deb")
    root.run("rm", "-rf", "/etc/dpkg/dpkg.cfg.d")  # It may answer the question about an edited conffile.
    install(root, "old.deb")
    write_scripted_gguf(root.path / "tmp" / "reciter", tutor_sample.SAMPLE_ANSWER)
    root.run("lms-desktop", "tutor", "add-model", "/tmp/reciter")
    settings = root.path / "etc/default/lms-desktop"
    settings.write_text('NODE_OPTIONS="--name lab2-pc07"\n')
    root.run("ln", "-s", f"/{GATEWAY_UNIT}", f"/{GATEWAY_ENABLED}")

    async def ask_the_model_that_was_there() -> None:
        admin = await golden.sign_in(node, ADMINISTRATOR.username)
        await host_tutor(admin, node)
        tutor = await tutor_sample.wait_for_model(admin, "reciter")
        answer = await ask_sample_question(admin, machine=tutor.number or 0)
        assert answer.text == tutor_sample.SAMPLE_ANSWER

    with contextlib.closing(installed_school(root, tmp_path)) as school:
        (node,) = school.nodes
        asyncio.run(node.restart())
        golden = fill_school(school)
        node.stop()
        root.run("chown", "-R", "lms-desktop:", f"/{DATA}/waits")  # The story ends waits as root.
        install(root, "1.deb")
        asyncio.run(node.restart())
        asyncio.run(assert_school_is_updated(school, golden))
        shutil.copy(tmp_path / "documents" / "receipt.pdf", root.path / "tmp")
        root.run("lms-desktop", "verify", "/tmp/receipt.pdf")
        asyncio.run(ask_the_model_that_was_there())

    assert "lab2-pc07" in settings.read_text()
    assert {NODE_ENABLED, GATEWAY_ENABLED} <= root.changes()
    assert_has_only(root.path / "opt/lms-desktop", bundle)
    assert root.run("find", f"/{DATA}", "-not", "-user", "lms-desktop") == ""


@pytest.mark.llm
def test_installed_gpu_add_on_answers_through_transformers(
    root: OverlayRoot, packages: Path, tmp_path: Path
) -> None:
    """This builds the real add-on, with CUDA."""
    shutil.move(build("gpu"), packages / "gpu.deb")
    for package in ("1.deb", "gpu.deb"):
        install(root, package)
    (packages / "gpu.deb").unlink()
    depends = root.run("dpkg-query", "-W", "-f", "${Depends}", "lms-desktop-gpu")
    assert f"lms-desktop (= {__version__}-1)" in depends
    assert "cuda" not in depends
    assert list(root.path.glob("opt/lms-desktop/gpu-*/torch/lib/libtorch_cuda.so"))
    assert "NVIDIA's terms" in root.run("cat", "/usr/share/doc/lms-desktop-gpu/copyright")
    text = tutor_sample.SAMPLE_ANSWER
    write_scripted_gpt2(root.path / "tmp" / "safetensors", text)
    write_scripted_gguf(root.path / "tmp" / "gguf", text)
    root.run("chmod", "-R", "a+rX", "/tmp")
    school = installed_school(root, tmp_path)

    async def ask_both_models() -> None:
        admin = await school.create()
        await host_tutor(admin, school.nodes[0])
        for model in ("safetensors", "gguf"):
            await asyncio.to_thread(root.run, "lms-desktop", "tutor", "add-model", f"/tmp/{model}")
            tutor = await tutor_sample.wait_for_model(admin, model)
            assert tutor.message == ""
            assert tutor.device == CPU_DEVICE or gpu_memory()
            answer = await ask_sample_question(admin, machine=tutor.number or 0)
            assert answer.text == text

    with contextlib.closing(school):
        asyncio.run(ask_both_models())
    root.run("dpkg", "--remove", "lms-desktop-gpu")
    assert not [path for path in root.changes() if "/gpu-" in path or path.endswith("gpu.conf")]


def installed_school(root: OverlayRoot, folder: Path) -> DemoSchool:
    """Return a school of one node, which runs the installed program as the service's user."""
    service = f'exec env -i /usr/bin/lms-desktop node "$@" --data /{DATA}'  # runs as the folder's owner
    school = DemoSchool(folder, ("A",), command=root.command("sh", "-c", service, "sh"))
    (node,) = school.nodes
    node.folder.mkdir()
    node.data.symlink_to(root.path / DATA)
    return school


def install(root: OverlayRoot, *packages: str) -> None:
    """Install without dependencies, which are tested separately."""
    files = [f"{PACKAGES}/{package}" for package in packages]
    root.run("dpkg", "--force-depends", "--force-unsafe-io", "--install", *files)


def serve(root: OverlayRoot) -> str:
    """Run the node briefly as the service user and return a hash of its secret keys."""
    wait_for_node = "until [ -e /var/lib/lms-desktop/link.json ]; do sleep 0.05; done"
    node = "/usr/bin/lms-desktop node --host 127.0.0.1 --port 0 --files-port 0"
    script = f"rm -f /{DATA}/link.json; {node} & {wait_for_node}; kill $!; wait $!"
    root.run("runuser", "-u", "lms-desktop", "--", "timeout", "60", "sh", "-c", script)
    fields = root.run("grep", "-E", '"(ed25519|curve)"', f"/{DATA}/machine.key")
    assert fields
    return hashlib.sha256(fields.encode()).hexdigest()

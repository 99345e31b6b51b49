"""`lms-desktop demo`, run as users run it. The first test is the quick tier's end-to-end scenario."""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig
import time
import venv
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest
from PIL import Image

from lms_desktop.cli import verify
from lms_desktop.config import APP_NAME
from lms_desktop.resources import resource
from lms_desktop.system.subprocesses import subprocess_environment
from tests.tutor.gguf_files import write_gguf
from tests.tutor.scripted_gguf import write_scripted_gguf

SCREENSHOTS = ["1-course", "2-submitted", "3-failover", "4-grading", "5-graded", "6-tutor"]
posix_only = pytest.mark.skipif(sys.platform == "win32", reason="uses POSIX signals or paths")


@contextmanager
def start(
    folder: Path, *arguments: str, python: str = sys.executable, **variables: str
) -> Iterator[subprocess.Popen[str]]:
    """Start the demo in `folder`, with no display or system fonts and with `folder/tmp` as its TMPDIR."""
    (folder / "tmp").mkdir(exist_ok=True)
    fonts = folder / "fonts.conf"
    fonts.write_text(f"<fontconfig><cachedir>{folder / 'fonts'}</cachedir></fontconfig>")
    environment = subprocess_environment() | {"TMPDIR": str(folder / "tmp"), "FONTCONFIG_FILE": str(fonts)}
    environment["XDG_CACHE_HOME"] = str(folder / "cache")  # without the user's own language models
    if sys.platform == "linux":  # elsewhere there is always a display, and only "offscreen" hides it
        for name in ("DISPLAY", "WAYLAND_DISPLAY", "QT_QPA_PLATFORM"):
            environment.pop(name, None)
    with subprocess.Popen(
        [python, "-m", "lms_desktop", "demo", *arguments],
        cwd=folder,
        env=environment | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="utf-8",
        start_new_session=True,
    ) as demo:
        try:
            yield demo
        finally:
            demo.kill()


def finish(demo: subprocess.Popen[str], status: int = 0) -> tuple[str, str]:
    """Wait for the expected exit status, and return the remaining stdout and stderr."""
    output, errors = demo.communicate()
    assert demo.returncode == status, output + errors
    assert "Traceback" not in errors
    return output, errors


def read_until(demo: subprocess.Popen[str], text: str) -> str:
    """Return the next line of stdout that contains `text`."""
    assert demo.stdout is not None
    line = next((line for line in demo.stdout if text in line), None)
    assert line is not None, demo.communicate()
    return line


@pytest.fixture
def materials(tmp_path: Path) -> str:
    folder = tmp_path / "Oceans"
    (folder / "Week 1").mkdir(parents=True)
    shutil.copy(resource("courses", "reefs.pdf"), folder / "Week 1")
    (folder / "broken.pdf").write_text("not a PDF")
    return str(folder)


@pytest.mark.usefixtures("search_models")
def test_headless_demo_survives_leader_failure_and_saves_artifacts(tmp_path: Path) -> None:
    earlier = tmp_path / "demo-output" / "run-1" / "receipt.pdf"
    earlier.parent.mkdir(parents=True)
    earlier.write_text("from an earlier run")
    with start(tmp_path, "--keep", "nodes") as demo:
        output, _ = finish(demo)

    assert re.findall(r"^\[(\d)/7\]", output, re.MULTILINE) == list("1234567")
    pids = dict(re.findall(r"Node (\w): process (\d+)", output))
    assert len(set(pids.values())) == 3
    assert not any(psutil.pid_exists(int(pid)) for pid in pids.values())
    (killed,) = re.findall(r"Killed node (\w)", output)
    (leader,) = re.findall(r"Node (\w) is the new leader", output)
    assert leader != killed
    assert "Mia Larsen received 18/20" in output
    answer = output.partition("Closest passages in the course:")[2]
    assert re.search(r"\[1\] Coral Reefs.*, page \d", answer)
    assert "too warm" in answer

    saved = tmp_path / "demo-output" / "run-2"
    assert f"{saved}\n" in output
    assert "The tutor has no language model" in output, "the Hub is disabled"
    assert earlier.read_text() == "from an earlier run"
    screenshots = sorted(saved.glob("*.png"))
    assert [path.stem for path in screenshots] == SCREENSHOTS
    assert len({path.read_bytes() for path in screenshots}) == len(SCREENSHOTS)
    for path in screenshots:
        with Image.open(path) as image:
            assert image.size == (1366, 768)
            assert image.getcolors(256) is None, f"{path.name} is blank"
    data = tmp_path / "nodes" / leader / "machine"
    assert (
        verify.main([str(saved / "receipt.pdf"), f"--file={saved / 'homework.pdf'}", f"--data={data}"]) == 0
    )


@pytest.mark.llm
@pytest.mark.skipif(sys.platform != "linux", reason="sets XDG_CACHE_HOME")
@pytest.mark.usefixtures("search_models")
def test_by_default_the_cached_model_writes_the_answer(tmp_path: Path) -> None:
    answer = "Corals bleach because the water becomes too warm."
    write_scripted_gguf(tmp_path / "cache" / APP_NAME / "demo" / "models" / "smollm3", answer)
    with start(tmp_path, HF_ENDPOINT="disabled") as demo:
        output, _ = finish(demo)
    asking = output.partition("[7/7]")[2]
    assert "Generated by AI" in asking
    assert re.search(r"Coral Reefs.*, page \d", asking)


@pytest.mark.slow
def test_with_an_unusable_display_the_tutor_cites_the_users_materials(tmp_path: Path, materials: str) -> None:
    with start(tmp_path, "--materials", materials, "--output", "out", DISPLAY=":9999") as demo:
        output, _ = finish(demo)
    assert re.search(r"Skipped\. The file is not a PDF\.\s+- broken\.pdf", output)
    assert "Material: Week 1 / reefs" in output
    assert re.search(r"\[1\] reefs, page \d", output)
    assert (tmp_path / "out" / "run-1" / "6-tutor.png").exists()


@posix_only
@pytest.mark.slow
def test_the_windowed_demo_takes_materials_and_a_question(tmp_path: Path, materials: str) -> None:
    arguments = ("--windowed", "--materials", materials, "--question", "Why do corals bleach?")
    with start(tmp_path, *arguments, QT_QPA_PLATFORM="offscreen") as demo:
        assert "Why do corals bleach?" in read_until(demo, "Question:")
        assert "reefs, page" in read_until(demo, "[1]")
        demo.terminate()
        finish(demo)


@pytest.mark.llm
@pytest.mark.real_subprocesses
def test_the_demo_fails_if_its_model_cannot_be_loaded(tmp_path: Path) -> None:
    model = write_gguf(tmp_path / "hollow.gguf")  # a valid file that lacks a model's tensors
    with start(tmp_path, "--model", str(model), XDG_CACHE_HOME=str(tmp_path / "cache")) as demo:
        _, errors = finish(demo, 1)
    assert "The language model did not answer. Could not load hollow" in errors


@pytest.fixture
def python(tmp_path: Path) -> str:
    """The Python of an environment that has the packages, but no encoder or sandbox."""
    prefix = tmp_path / "venv"
    venv.create(prefix, symlinks=True)
    (packages,) = prefix.glob("lib/*/site-packages")
    (packages / "borrowed.pth").write_text(sysconfig.get_path("purelib"))
    return str(prefix / "bin" / "python")


@pytest.mark.slow
@posix_only
def test_the_lesson_does_not_wait_for_the_download_and_survives_its_failure(
    tmp_path: Path, python: str
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as hub:  # never answers
        url = f"http://127.0.0.1:{hub.getsockname()[1]}"
        with start(tmp_path, "--headless", "--download-encoder", python=python, HF_ENDPOINT=url) as demo:
            read_until(demo, "received 18/20")
            hub.close()
            assert url in read_until(demo, "Could not download")
            read_until(demo, "To add it later")
            finish(demo)
    assert not list(tmp_path.glob("venv/share/*/sandbox"))


@posix_only
@pytest.mark.slow
def test_without_the_encoder_both_modes_say_how_to_add_the_tutor(
    tmp_path: Path, materials: str, python: str
) -> None:
    command = f"{python} -m lms_desktop tutor get"
    with start(tmp_path, "--headless", python=python) as demo:
        output, _ = finish(demo)
    assert "received 18/20" in output
    assert command in output
    with start(
        tmp_path, "--windowed", "--materials", materials, python=python, QT_QPA_PLATFORM="offscreen"
    ) as demo:
        read_until(demo, command)
        read_until(demo, "Assignment:")
        demo.terminate()
        finish(demo)


@pytest.mark.slow
def test_a_failed_step_is_named_and_sets_the_exit_status(tmp_path: Path) -> None:
    with start(tmp_path) as demo:
        read_until(demo, "[1/7]")
        (tmp_path / "demo-output" / "run-1").rmdir()
        _, errors = finish(demo, 1)
    assert "Step 2 (Publishing the course) failed" in errors
    (logs,) = tmp_path.glob("tmp/lms-logs-*")
    assert f"The nodes' logs are in {logs}" in errors
    assert all((logs / f"{name}-node.log").read_text("utf-8") for name in "ABC")
    assert not list(tmp_path.glob("tmp/lms-demo-*"))


@posix_only
@pytest.mark.slow
@pytest.mark.parametrize("moment", ["[1/7]", "4-grading.png"])
def test_ctrl_c_stops_the_scenario_and_all_its_processes(tmp_path: Path, moment: str) -> None:
    with start(tmp_path) as demo:
        read_until(demo, moment)
        children = psutil.Process(demo.pid).children(recursive=True)
        os.killpg(demo.pid, signal.SIGINT)
        finish(demo, 130)
    assert not psutil.wait_procs(children, 90)[1]
    assert not list(tmp_path.glob("tmp/lms-demo-*"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--keep", "file/below"], "Cannot write to this folder"),
        (["--keep", "school"], "already contains a school"),
        (["--windowed"], "Qt failed to start"),
        (["--output", "file"], "Choose another folder with --output"),
        (["--materials", "missing"], "The folder cannot be read"),
        (["--materials", "school"], "The folder has no usable files"),
    ],
)
def test_invalid_arguments_are_rejected_before_any_node_starts(
    tmp_path: Path, arguments: list[str], message: str
) -> None:
    (tmp_path / "file").touch()
    (tmp_path / "school" / "A").mkdir(parents=True)
    with start(tmp_path, *arguments, QT_QPA_PLATFORM="no such platform") as demo:
        output, errors = finish(demo, 1)
    assert message in errors
    assert len(errors.splitlines()) == 1
    assert "[1/7]" not in output


@posix_only
@pytest.mark.slow
@pytest.mark.parametrize("name", ["SIGTERM", "SIGKILL"])
def test_nodes_exit_when_the_windowed_demo_is_terminated_or_killed(tmp_path: Path, name: str) -> None:
    with start(tmp_path, "--windowed", QT_QPA_PLATFORM="offscreen") as demo:
        while len(list(tmp_path.glob("tmp/lms-demo-*/*/machine/link.json"))) < 3:
            assert demo.poll() is None
            time.sleep(0.05)
        nodes = psutil.Process(demo.pid).children(recursive=True)
        assert len(nodes) >= 3
        demo.send_signal(signal.Signals[name])
        demo.communicate()
    assert not psutil.wait_procs(nodes, 90)[1]
    if name == "SIGTERM":
        assert demo.returncode == 0
        assert not list((tmp_path / "tmp").iterdir())

"""The node as a service: what it tells the service manager, how it ends, what it takes at its first start."""

import asyncio
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import zmq

from lms_desktop import __version__
from lms_desktop.client.errors import IncompatibleNode
from lms_desktop.client.link import Link, other_version
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.logs import FOLDER, NODE_LOG
from lms_desktop.node.machine import identity
from tests.node.processes import WAIT_S, Process, lab, until

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[2]
NOBODY = 65534


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Process]:
    """A machine that is not started."""
    with context() as links:
        made = Process(tmp_path / "A", links)
        yield made
        if made.running:
            made.kill()


@contextmanager
def context() -> Iterator["zmq.Context[zmq.Socket[bytes]]"]:
    """A ZeroMQ context whose sockets are closed at the end."""
    made: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    yield made
    made.destroy(linger=0)


def run(*arguments: str, module: str = "lms_desktop", **environment: str) -> subprocess.Popen[str]:
    """A node as a service manager starts it."""
    return subprocess.Popen(
        [sys.executable, "-m", module, *arguments],
        cwd=ROOT,
        env={**os.environ, **environment},
        stdin=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    )


@pytest.mark.skipif(not hasattr(socket, "AF_UNIX"), reason="sd_notify needs Unix sockets")
def test_the_service_manager_is_told_of_start_life_and_end(machine: Process, tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.settimeout(WAIT_S)
        manager.bind(str(tmp_path / "notify"))
        node = run("node", *machine.arguments, NOTIFY_SOCKET=str(tmp_path / "notify"), WATCHDOG_USEC="200000")
        assert manager.recv(4096).startswith(b"READY=1\n")
        assert (machine.data / "link.json").exists(), "ready means that apps find it"
        assert [manager.recv(4096) for _ in range(3)] == [b"WATCHDOG=1"] * 3
        node.terminate()
        while (said := manager.recv(4096)) == b"WATCHDOG=1":
            pass
        assert said == b"STOPPING=1"
        _, errors = node.communicate(timeout=WAIT_S)
        assert (node.returncode, errors) == (0, "")
        assert not (machine.data / "link.json").exists()


def test_a_fault_that_a_restart_does_not_mend_has_an_exit_status_of_its_own(machine: Process) -> None:
    (machine.data / identity.FILE).write_text("{")
    node = run("node", *machine.arguments)
    _, errors = node.communicate(timeout=WAIT_S)
    assert node.returncode == 78
    assert "key of this machine" in errors.splitlines()[-1]

    (machine.data / identity.FILE).unlink()
    (machine.data / PROVISIONING_FILE).write_text("{}")
    node = run("node", *machine.arguments)
    _, errors = node.communicate(timeout=WAIT_S)
    assert node.returncode == 78
    assert "provisioning file is damaged" in errors
    (machine.data / PROVISIONING_FILE).unlink()
    with socket.socket() as other:
        other.bind(("127.0.0.1", machine.port))
        other.listen()
        node = run("node", *machine.arguments)
        _, errors = node.communicate(timeout=WAIT_S)
    assert node.returncode == 1, "the port may be free later"
    assert str(machine.port) in errors


def test_a_dropped_provisioning_file_is_used_once_and_removed(tmp_path: Path) -> None:
    with lab(tmp_path / "lab", "A") as made:
        (first,) = made.machines
        joiner = made.add("B")
        file = joiner.data / PROVISIONING_FILE
        file.write_bytes(made.provisioning(first))
        joiner.start()
        until(lambda: joiner.role in ("learner", "voter"))
        until(lambda: not file.exists())
        number = joiner.number
        joiner.stop()

        done = run("node", "--data", str(joiner.data), "--reset-identity")
        assert done.communicate(timeout=WAIT_S)[1] == ""
        assert done.returncode == 0
        assert list(joiner.data.iterdir()) == []
        file.write_bytes(made.provisioning(first))
        joiner.start()
        until(lambda: joiner.role in ("learner", "voter"))
        assert joiner.number != number

        done = run("node", "--data", str(first.data), "--reset-identity")
        assert "Another node is running" in done.communicate(timeout=WAIT_S)[1]
        assert done.returncode == 1
        assert (first.data / "ledger.db").exists()


def test_an_app_of_another_version_works_or_says_what_to_do(tmp_path: Path) -> None:
    async def greet(data: Path) -> str:
        link = Link(data)
        link.start()
        try:
            return other_version(await link.hello(timeout_s=WAIT_S))
        finally:
            await asyncio.to_thread(link.close)

    for number, (low, high, words) in enumerate(((1, 3, "update the older"), (2, 3, "app is older"))):
        data = tmp_path / str(number)
        arguments = ("--data", str(data), "--host", "127.0.0.1", "--port", "0", "--files-port", "0")
        node = run(str(low), str(high), "9.9.9", *arguments, module="tests.node.launch_other")
        try:
            until((data / "link.json").exists)
            if words == "update the older":
                told = asyncio.run(greet(data))
                assert words in told
                assert "9.9.9" in told
                assert __version__ in told
            else:
                with pytest.raises(IncompatibleNode, match=words):
                    asyncio.run(greet(data))
        finally:
            node.terminate()
            node.communicate(timeout=WAIT_S)


@pytest.mark.skipif(not hasattr(os, "geteuid") or os.geteuid() != 0, reason="needs root to be two accounts")
def test_the_app_of_another_account_attaches_and_reads_no_secret() -> None:
    with tempfile.TemporaryDirectory() as folder, context() as links:  # pytest's own folders let nobody in
        Path(folder).chmod(0o755)
        machine = Process(Path(folder) / "A", links)
        machine.start()
        try:
            until((machine.data / "link.json").exists)
            assert as_nobody(machine.data) == ["A", "True"]
        finally:
            machine.stop()


def as_nobody(data: Path) -> list[str]:
    """What an app of another account prints: the machine's name, secrets that it could read, if it has a
    log."""
    script = f"""
import asyncio, os, sys
from pathlib import Path
from lms_desktop.client.link import Link
data = Path({str(data)!r})
os.setgid({NOBODY}); os.setuid({NOBODY})
link = Link(data); link.start()
print(asyncio.run(link.hello()).machine_name)
link.close()
for name in ("machine.key", "ledger.db"):
    try:
        (data / name).open("rb").close()
        print("read", name)
    except PermissionError:
        pass
print(len((data / "{FOLDER}" / "{NODE_LOG}").read_text()) > 0)
"""
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=ROOT, capture_output=True, text=True, timeout=WAIT_S
    )
    assert not done.stderr, done.stderr
    return done.stdout.split()

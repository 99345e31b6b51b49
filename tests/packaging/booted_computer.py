"""A computer with a real systemd, logind and polkit: an overlay root that is booted as a container."""

import contextlib
import os
import shlex
import signal
import subprocess
import sys
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path

import psutil

from tests.packaging.overlay_root import PACKAGES, OverlayRoot
from tests.support.polling import until

ROOT = Path(__file__).parents[2]
USER = "teacher"
STICK = f"/media/{USER}/STICK"
DRIVES = "/run/drives"
"""Holds one folder per drive. It is on the host's file system, so it is not the container's own disk."""
COMMAND_TIMEOUT_S = 1_800
CGROUPS = Path("/sys/fs/cgroup")
_ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "DEBIAN_FRONTEND": "noninteractive",
    "LANG": "C.UTF-8",
}


@contextlib.contextmanager
def _own_control_group() -> Iterator[tuple[str, ...]]:
    """Yield a command prefix that moves a process into a new cgroup below the test's.

    systemd finds a service's processes by their cgroup, so containers that shared one would confuse them.
    """
    name = f"lms-{uuid.uuid4().hex}"
    groups = [parent / name for parent in _current_control_groups()]
    for group in groups:
        group.mkdir()
    moves = [f"echo $$ >{shlex.quote(str(group / 'cgroup.procs'))}" for group in groups]
    try:
        yield "sh", "-ec", "; ".join([*moves, 'exec "$@"']), "sh"
    finally:
        for group in groups:
            for folder, _, _ in os.walk(group, topdown=False):
                Path(folder).rmdir()


def _current_control_groups() -> Iterator[Path]:
    """Yield this process's cgroup in each hierarchy in which systemd tracks processes. See cgroups(7)."""
    hierarchies = {"": CGROUPS}
    if (CGROUPS / "systemd").exists():
        hierarchies = {"": CGROUPS / "unified", "name=systemd": CGROUPS / "systemd"}
    for line in Path("/proc/self/cgroup").read_text("utf-8").splitlines():
        _, controllers, group = line.split(":", 2)
        if controllers in hierarchies and hierarchies[controllers].exists():
            yield hierarchies[controllers] / group.lstrip("/")


class BootedComputer:
    """Runs commands in the container while it is powered on.

    Args:
        network: See `OverlayRoot.container_command`.
    """

    def __init__(
        self, root: OverlayRoot, drives: Path, name: str = "pc01", network: Sequence[str] = ()
    ) -> None:
        self.root = root
        self._name = name
        self._network = network
        self._drives = drives
        self._init_pid = 0
        # Start none of the host's own services, and let packages start theirs.
        root.run(
            "sh", "-c", "rm -rf /etc/systemd/system/*.wants /etc/rc?.d/S* /etc/fstab /usr/sbin/policy-rc.d"
        )
        root.write("/etc/hostname", f"{name}\n")
        root.write("/etc/machine-id", f"{uuid.uuid4().hex}\n")
        root.run("useradd", "--create-home", USER)
        # The user runs `desktop_user` from there, with a Python that may be linked from root's home.
        for path in (ROOT, Path(sys.base_prefix), Path(sys.executable).resolve()):
            root.run("chmod", "a+x", *map(str, path.parents))

    @contextlib.contextmanager
    def powered_on(self) -> Iterator[None]:
        """Boot until every enabled service has started. Leaving the block shuts the computer down."""
        options = (f"--machine={self._name}", f"--bind={self._drives}:{DRIVES}", f"--bind-ro={ROOT}")
        command = self.root.container_command(*options, network=self._network)
        with (
            _own_control_group() as prefix,
            subprocess.Popen([*prefix, *command], stdin=subprocess.DEVNULL) as container,
        ):
            try:
                until(lambda: self._find_init(container.pid))
                self._execute("systemctl", "is-system-running", "--wait")
                yield
            finally:
                container.terminate()

    def cut_power(self) -> None:
        """Kill every process of the computer at once."""
        os.kill(self._init_pid, signal.SIGKILL)

    def _find_init(self, container_pid: int) -> bool:
        with contextlib.suppress(psutil.NoSuchProcess):
            for child in psutil.Process(container_pid).children():
                if child.name() == "systemd":
                    self._init_pid = child.pid
                    return Path(f"/proc/{child.pid}/root/run/systemd/private").exists()
        return False

    def _execute(self, *command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["nsenter", "--all", "--target", str(self._init_pid), *command],
            env=_ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_TIMEOUT_S,
        )

    def run(self, *command: str, status: int = 0) -> str:
        """Run a command as root, check its exit status and return its output."""
        result = self._execute(*command)
        assert result.returncode == status, f"{' '.join(command)}: {result.returncode}\n{result.stdout}"
        return result.stdout

    def install(self, *packages: str) -> None:
        """Install or update packages, without their dependencies."""
        files = [f"{PACKAGES}/{package}" for package in packages]
        self.run("dpkg", "--force-depends", "--force-unsafe-io", "--install", *files)

    def mount(self, drive: str, mount_point: str, owner: str) -> None:
        """Plug in a drive that only `owner` can access."""
        self.run("install", "-d", "-m", "700", "-o", owner, f"{DRIVES}/{drive}", mount_point)
        self.run("mount", "--bind", f"{DRIVES}/{drive}", mount_point)

    def act(self, *steps: str) -> None:
        """Run these functions of `desktop_user` in order, as the ordinary user."""
        self.run(
            *("setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups"),
            *("env", "-C", str(ROOT), f"HOME=/home/{USER}", "QT_QPA_PLATFORM=offscreen"),
            *(sys.executable, "-m", "tests.packaging.desktop_user", *steps),
        )

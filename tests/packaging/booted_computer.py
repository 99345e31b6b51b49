"""A computer with a real systemd, logind and polkit: an overlay root that is booted as a container."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil

from tests.packaging.overlay_root import PACKAGES, OverlayRoot
from tests.support.polling import until

ROOT = Path(__file__).parents[2]
USER = "teacher"
STICK = f"/media/{USER}/STICK"
DRIVES = "/run/drives"
"""Holds one folder per drive. It is on the host's file system, so it is not the container's own disk."""
COMMAND_TIMEOUT_S = 600
_ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "DEBIAN_FRONTEND": "noninteractive",
    "LANG": "C.UTF-8",
}


class BootedComputer:
    """Runs commands in the container while it is powered on."""

    def __init__(self, root: OverlayRoot, drives: Path) -> None:
        self._root = root
        self._drives = drives
        self._init_pid = 0
        # Start none of the host's own services, and let packages start theirs.
        root.run(
            "sh", "-c", "rm -rf /etc/systemd/system/*.wants /etc/rc?.d/S* /etc/fstab /usr/sbin/policy-rc.d"
        )
        root.run("useradd", "--create-home", USER)
        for path in (ROOT, Path(sys.executable).resolve()):  # The user runs `desktop_user` from there.
            root.run("chmod", "a+x", *map(str, path.parents))

    @contextlib.contextmanager
    def powered_on(self) -> Iterator[None]:
        """Boot until every enabled service has started. Leaving the block shuts the computer down."""
        command = self._root.container_command(f"--bind={self._drives}:{DRIVES}", f"--bind-ro={ROOT}")
        with subprocess.Popen(command, stdin=subprocess.DEVNULL) as container:
            try:
                until(lambda: self._find_init(container.pid))
                self._execute("systemctl", "is-system-running", "--wait")
                yield
            finally:
                container.terminate()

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

"""Processes of this program: how it starts a child of itself, from source or frozen, and for whom one runs.

What root makes in the node's data folder, or in that of the backups, the node's service could neither write
nor read. So a command that root runs takes the node's account.
"""

import os
import subprocess
import sys
import threading
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen

NO_WINDOW: int = getattr(subprocess, "CREATE_NO_WINDOW", 0)


def child_command(verb: str, *arguments: str) -> list[str]:
    """The command line that runs one verb of `lms-desktop` in a child process."""
    program = [sys.executable] if getattr(sys, "frozen", False) else [sys.executable, "-m", "lms_desktop"]
    return [*program, verb, *arguments]


def start_bounded(memory: int, *words: str) -> Popen[bytes]:
    """Start a child that opens files of strangers: one verb, asked and answering by pipes.

    Windows lets it hold at most `memory` bytes. Elsewhere it bounds itself, or whoever started it watches.
    """
    child = Popen(
        child_command(*words),
        stdin=PIPE,
        stdout=PIPE,
        stderr=DEVNULL,
        env=child_environment(),
        creationflags=NO_WINDOW,
    )
    if os.name == "nt":
        from lms_desktop.windows.jobs import bound

        bound(child, memory)
    return child


def child_environment() -> dict[str, str]:
    """This process's environment, in which the child finds the same package whatever its folder."""
    root = str(Path(__file__).resolve().parents[1])
    paths = [root, *filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(dict.fromkeys(paths))}


def end_with_parent(status: int) -> None:
    """In a child: end this process with `status` once whoever started it is gone, however busy it is then.
    The system closes their end of the pipe to its standard input."""

    def watch() -> None:
        while os.read(0, 4_096):  # not sys.stdin.read: its lock would be held at this process's end
            pass
        os._exit(status)

    threading.Thread(target=watch, name="input", daemon=True).start()


def take_account_of(data: Path) -> str:
    """Run by root, go on as the owner of a data folder, with their groups and home; returns their name.

    Empty, and nothing changes, where somebody else runs this, or the folder is root's own or not there.
    """
    if sys.platform == "win32" or os.geteuid() != 0 or not data.exists():
        return ""
    import pwd

    owner = data.stat()
    if owner.st_uid == 0:
        return ""
    try:
        account = pwd.getpwuid(owner.st_uid)
    except KeyError:  # a container's, say
        name, group, home = str(owner.st_uid), owner.st_gid, str(data)
        groups = [group]
    else:
        name, group, home = account.pw_name, account.pw_gid, account.pw_dir
        groups = os.getgrouplist(name, group)
    os.setgroups(groups)
    os.setgid(group)
    os.setuid(owner.st_uid)
    os.environ["HOME"] = home
    return name

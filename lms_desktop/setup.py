"""What the installer cannot do by its tables; it runs this as the system's account (`packaging/msi.py`).

    lms-desktop setup install [--provision FILE] [--installer FILE] [--options WORDS]
    lms-desktop setup remove [--purge 1]

Each step is told in the application log. The last line on standard error says what went wrong, and what to
do: the installer shows it, and takes back what it has done. Both may be run again at any time.
"""

import argparse
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import psutil

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.config import PROVISIONING_FILE, ConfigError, Provisioning, service_data
from lms_desktop.doctor.machine import is_free
from lms_desktop.files import remove_folder, replace
from lms_desktop.logs import FOLDER as LOGS
from lms_desktop.node.machine.identity import FILE as MACHINE_KEY
from lms_desktop.processes import NO_WINDOW
from lms_desktop.windows import access, events, service

RULE = "LMS Desktop"
MDNS_PORT = 5353
END_S = 2 * service.HAND_OVER_S


class SetupError(Exception):
    """A step that failed; the message says what, where and what to do next."""


def main(arguments: Sequence[str]) -> int:
    """Do what the installer asks for; returns the exit status."""
    parser = argparse.ArgumentParser(prog="lms-desktop setup")
    verbs = parser.add_subparsers(dest="verb", required=True)
    install = verbs.add_parser("install")
    install.add_argument("--provision", default="")
    install.add_argument("--installer", default="")
    install.add_argument("--options", default="")
    verbs.add_parser("remove").add_argument("--purge", default="")
    given = parser.parse_args(arguments)
    try:
        if given.verb == "install":
            _install(given.provision, given.installer, given.options)
        else:
            _remove(purge=bool(given.purge))
    except (SetupError, ConfigError, OSError) as error:
        words = str(error)
        if isinstance(error, OSError):
            where = error.filename or service_data()
            words = f"{where}: {error.strerror}. See that its disk works and has room, and install again."
        events.tell(f"The installation stopped. {words}", failed=True)
        print(words, file=sys.stderr)
        return 1
    return 0


def _install(provision: str, installer: str, options: str) -> None:
    """What can be refused comes first, so that nothing is half done."""
    data = service_data()
    file = _provisioning(Path(provision)) if provision else _beside(Path(installer), data)
    options = options or service.node_options()
    ports = service.ports_of(options)
    for found in map(is_free, ports):
        if found.state is Health.FAULT:
            raise SetupError(f"{found.what} {found.fix}")
    _make_folder(data)
    events.tell(f"The folder {data} is this computer's; only administrators and the service write in it.")
    if file:
        (data / PROVISIONING_FILE).write_bytes(file)
        events.tell("This computer will join the school of its provisioning file.")
    service.set_node_options(options)
    _let_in("TCP", *ports)
    _let_in("UDP", MDNS_PORT)
    events.tell(f"The firewall lets the local network in on TCP {ports[0]} and {ports[1]}, UDP {MDNS_PORT}.")
    service.start_again_after_failures()
    events.tell("LMS Desktop is installed; its service starts with the computer, and again after a failure.")


def _beside(installer: Path, data: Path) -> bytes:
    """The provisioning file that lies beside the installer, for a computer that is new: group policy hands no
    words to an installer. Raises SetupError, ConfigError."""
    file = installer.with_name(PROVISIONING_FILE) if installer.name else installer
    return _provisioning(file) if file.is_file() and not (data / MACHINE_KEY).exists() else b""


def _remove(*, purge: bool) -> None:
    _wait_for_others()
    _firewall("delete", "rule", f"name={RULE}")
    if purge:
        remove_folder(service_data(), ignore_errors=False)
        service.set_node_options("")
    events.tell(
        "LMS Desktop is removed" + (" with all of this computer's data." if purge else "; its data stay.")
    )


def _wait_for_others() -> None:
    """Wait until this program's other processes have ended: the service counts as stopped a moment before,
    and no file can be deleted that a process has open."""
    name = Path(sys.executable).name
    ours = (each for each in psutil.process_iter(["name"]) if each.info["name"] == name)
    _, left = psutil.wait_procs([each for each in ours if each.pid != os.getpid()], END_S)
    if left:
        events.tell(f"{name} is still running; its files go when the computer starts again.", failed=True)


def _provisioning(path: Path) -> bytes:
    """The bytes of a file that still lets a computer in. Raises SetupError, ConfigError."""
    try:
        data = path.read_bytes()
    except OSError as error:
        raise SetupError(
            f"The provisioning file {path} cannot be read ({error.strerror}). Put it where this computer's "
            "own account may read it, or on a local disk."
        ) from error
    expires = Provisioning.from_json(data).expires
    if expires and expires < time.time() * 1000:
        ended = time.strftime("%Y-%m-%d", time.gmtime(expires / 1000))
        raise SetupError(
            f"The provisioning file {path} ended on {ended}. Make a new one on the app's Machines page."
        )
    return data


def _make_folder(data: Path) -> None:
    """Make the service's folder. One that others could write in, with who knows what in it, is set aside."""
    if data.exists() and (others := access.others(data, access.WRITE)):
        aside = data.with_name(f"{data.name}.not-ours-{time.strftime('%Y%m%d-%H%M%S')}")
        replace(data, aside)
        events.tell(
            f"{data} could be changed by {', '.join(others)}; it was set aside as {aside}.", failed=True
        )
    logs = data / LOGS
    logs.mkdir(parents=True, exist_ok=True)
    access.close(data)
    access.open_to_all(logs)


def _let_in(protocol: str, *ports: int) -> None:
    """Let the local network reach this program on some ports, whatever Windows takes that network for."""
    _firewall("delete", "rule", f"name={RULE}", f"protocol={protocol}")
    where = f"localport={','.join(map(str, ports))}"
    who = ("remoteip=localsubnet", "profile=any", f"program={sys.executable}")
    added = _firewall(
        "add", "rule", f"name={RULE}", "dir=in", "action=allow", f"protocol={protocol}", where, *who
    )
    if not added:
        events.tell(
            f"The firewall took no rule for {protocol}: {where} must be let through by hand.", failed=True
        )


def _firewall(*words: str) -> bool:
    """Ask Windows' own tool; whether it did it."""
    command = ["netsh", "advfirewall", "firewall", *words]
    return subprocess.run(command, capture_output=True, creationflags=NO_WINDOW).returncode == 0

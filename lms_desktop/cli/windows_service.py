"""The Windows service, which runs the node as a subprocess and stops it by closing its stdin.

The Service Control Manager (SCM) runs `lms-desktop service` at boot under a virtual account. If the node
exits, the service fails and is restarted, unless the exit status shows a usage or configuration error. Extra
node arguments come from the registry value NODE_OPTIONS.

`lms-desktop service gateway` does the same for the gateway, with its own account and GATEWAY_OPTIONS.
"""

import argparse
import shlex
import subprocess
import threading
from typing import Any

import pywintypes
import servicemanager
import win32api
import win32con
import win32service
import win32serviceutil

from lms_desktop.config import DEFAULT_FILES_PORT, DEFAULT_PORT, REGISTRY_KEY
from lms_desktop.errors import decode_line
from lms_desktop.system.logs import is_warning_line
from lms_desktop.system.subprocesses import (
    start_subprocess,
    subprocess_command,
)
from lms_desktop.system.windows import event_log
from lms_desktop.system.windows.acl import SERVICE_NAME

OPTIONS_VALUE = "NODE_OPTIONS"
GATEWAY_OPTIONS_VALUE = "GATEWAY_OPTIONS"
GATEWAY_SERVICE_NAME = f"{SERVICE_NAME}-gateway"
FIREWALL_SCOPE_VALUE = "FIREWALL_SCOPE"
STOP_TIMEOUT_S = 15
"""Time allowed for a graceful shutdown. Matches the systemd unit."""
RESTART_DELAY_MS = 5_000
FAILURE_RESET_S = 86_400
"""The SCM resets its failure count after this long."""
NO_RESTART_STATUSES = (2, 78)
"""Usage error and EX_CONFIG, which a restart would not fix."""


def main(arguments: list[str]) -> int:
    """Run the service until the SCM stops it."""
    servicemanager.Initialize()
    servicemanager.PrepareToHostSingle(GatewayService if arguments == ["gateway"] else NodeService)
    servicemanager.StartServiceCtrlDispatcher()
    return 0


def read_setting(name: str) -> str:
    """Return an installer property from the registry, or "" if it is not set."""
    try:
        key = win32api.RegOpenKey(win32con.HKEY_LOCAL_MACHINE, REGISTRY_KEY, False, win32con.KEY_READ)
        return str(win32api.RegQueryValueEx(key, name)[0])
    except pywintypes.error:
        return ""


def write_setting(name: str, value: str) -> None:
    """Keep an installer property for the service and for upgrades, or delete it if empty."""
    key = win32api.RegCreateKey(win32con.HKEY_LOCAL_MACHINE, REGISTRY_KEY)
    if value:
        win32api.RegSetValueEx(key, name, 0, win32con.REG_SZ, value)
    elif read_setting(name):
        win32api.RegDeleteValue(key, name)


def parse_ports(options: str) -> tuple[int, int]:
    """Return the (consensus, file transfer) ports of a node started with `options`."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--port", type=int, default=DEFAULT_PORT)
    parser.add_argument("--files-port", type=int, default=DEFAULT_FILES_PORT)
    parsed, _ = parser.parse_known_args(_split_options(options))
    return parsed.port, parsed.files_port


def _split_options(options: str) -> list[str]:
    return shlex.split(options.replace("\\", "/"))


def _open_service(name: str) -> Any:
    manager = win32service.OpenSCManager(None, None, win32service.SC_MANAGER_CONNECT)
    return win32service.OpenService(manager, name, win32service.SERVICE_ALL_ACCESS)


def set_gateway_enabled(enabled: bool) -> None:
    """Start the gateway now and at every boot, or only on demand. A failure is logged."""
    same = win32service.SERVICE_NO_CHANGE
    start = win32service.SERVICE_AUTO_START if enabled else win32service.SERVICE_DEMAND_START
    try:
        handle = _open_service(GATEWAY_SERVICE_NAME)
        win32service.ChangeServiceConfig(handle, same, start, same, None, None, False, None, None, None, None)
        enable_restart_on_failure(GATEWAY_SERVICE_NAME)
        if enabled:
            win32service.StartService(handle, None)
    except pywintypes.error as error:
        event_log.report(f"Could not configure the gateway's service ({error.strerror}).", failed=True)


def enable_restart_on_failure(name: str = SERVICE_NAME) -> None:
    """Configure the SCM to restart the service after a crash or a reported failure."""
    handle = _open_service(name)
    restarts = [(win32service.SC_ACTION_RESTART, RESTART_DELAY_MS)] * 3
    actions = {"ResetPeriod": FAILURE_RESET_S, "RebootMsg": "", "Command": "", "Actions": restarts}
    for kind, value in (
        (win32service.SERVICE_CONFIG_FAILURE_ACTIONS, actions),
        (win32service.SERVICE_CONFIG_FAILURE_ACTIONS_FLAG, True),
        (win32service.SERVICE_CONFIG_PRESHUTDOWN_INFO, STOP_TIMEOUT_S * 1000),
    ):
        try:
            win32service.ChangeServiceConfig2(handle, kind, value)
        except pywintypes.error as error:
            event_log.report(f"Could not configure the service ({error.strerror}).", failed=True)


class NodeService(win32serviceutil.ServiceFramework):
    """Service callbacks. The SCM calls them on different threads."""

    _svc_name_ = SERVICE_NAME
    _svc_display_name_ = "LMS Desktop"
    _command = "node"
    _options_value = OPTIONS_VALUE

    def __init__(self, arguments: Any) -> None:
        super().__init__(arguments)
        options = _split_options(read_setting(self._options_value))
        command = subprocess_command(self._command, "--embedded", *options)
        self._process = start_subprocess(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        self._stopping = False

    def GetAcceptedControls(self) -> int:  # noqa: N802
        """Request pre-shutdown notice, so that the node can hand off while the network is still up."""
        return int(super().GetAcceptedControls()) | win32service.SERVICE_ACCEPT_PRESHUTDOWN

    def SvcOther(self, control: int) -> None:  # noqa: N802
        if control == win32service.SERVICE_CONTROL_PRESHUTDOWN:
            self.SvcStop()

    def SvcStop(self) -> None:  # noqa: N802
        """Ask the node to stop, and kill it after a timeout. A control handler must return at once."""
        self.ReportServiceStatus(win32service.SERVICE_STOP_PENDING, waitHint=STOP_TIMEOUT_S * 1000)
        self._stopping = True
        self._process.stdin.close()  # type: ignore[union-attr]
        timer = threading.Timer(STOP_TIMEOUT_S, self._process.kill)
        timer.daemon = True
        timer.start()

    def SvcDoRun(self) -> None:  # noqa: N802
        """Block until the node exits."""
        event_log.report(f"The {self._command} has started.")
        last_line = ""
        for line in self._process.stderr or ():
            last_line = line.decode(errors="replace").strip()
            if is_warning_line(last_line):
                event_log.warn(last_line)
        status = self._process.wait()
        if self._stopping:
            event_log.report(f"The {self._command} has stopped normally.")
            return
        reason = decode_line(last_line)
        event_log.report(f"The {self._command} exited with status {status}. {reason}", failed=True)
        if status not in NO_RESTART_STATUSES:
            raise SystemExit(status or 1)  # reported to the SCM as a failure


class GatewayService(NodeService):
    """The Windows service that runs the home access gateway, as `NodeService` runs the node."""

    _svc_name_ = GATEWAY_SERVICE_NAME
    _svc_display_name_ = "LMS Desktop gateway"
    _command = "gateway"
    _options_value = GATEWAY_OPTIONS_VALUE

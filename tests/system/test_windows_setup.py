"""The installer's custom actions and the service's control handler, against a model of pywin32."""

import importlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType, SimpleNamespace
from unittest.mock import MagicMock

import pytest

from tests.support.timeouts import WAIT_S

PYWIN32 = (
    "pywintypes", "servicemanager", "win32api", "win32con", "win32evtlog", "win32evtlogutil", "win32security",
    "win32service", "win32serviceutil",
)  # fmt: skip
IMPORTERS = ("system.windows.acl", "system.windows.event_log", "cli.windows_service", "cli.windows_setup")
SYSTEM = "S-1-5-18"
ADMINISTRATORS = "S-1-5-32-544"
USERS = "S-1-5-32-545"
PERSON = "S-1-5-21-1-2-3-1001"
FULL_CONTROL = 0x1F01FF

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="would replace the real pywin32")


class ServiceFramework:
    """The base class of a service, without a Service Control Manager."""

    def __init__(self, arguments: object) -> None:
        self.ReportServiceStatus = MagicMock()


@pytest.fixture
def windows_setup(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ModuleType]:
    """`lms-desktop setup`, run as SYSTEM on a computer whose data folder holds a key."""
    for name in PYWIN32:
        monkeypatch.setitem(sys.modules, name, MagicMock(error=LookupError))
    sys.modules["win32serviceutil"].ServiceFramework = ServiceFramework
    security = sys.modules["win32security"]
    security.ACCESS_ALLOWED_ACE_TYPE = 0
    security.ConvertSidToStringSid = str
    security.LookupAccountSid = lambda _computer, sid: (sid,)
    security.GetTokenInformation.return_value = (SYSTEM,)
    module = importlib.import_module("lms_desktop.cli.windows_setup")
    data_dir = tmp_path / "lms-desktop"
    data_dir.mkdir()
    (data_dir / "machine.key").touch()
    monkeypatch.setattr(module, "standard_data_dir", lambda: data_dir)
    monkeypatch.setattr(module, "service_data_dir", lambda: data_dir)
    monkeypatch.setattr(module, "_run_netsh_firewall", lambda *arguments: True)
    monkeypatch.setattr(module, "_wait_for_other_processes", lambda: None)
    monkeypatch.setattr(module, "check_port_free", lambda port: SimpleNamespace(state=module.Health.OK))
    monkeypatch.setattr(module.windows_service, "read_setting", lambda name: "")
    yield module
    for name in IMPORTERS:
        package, _, attribute = f"lms_desktop.{name}".rpartition(".")
        del sys.modules[f"lms_desktop.{name}"]
        delattr(sys.modules[package], attribute)


def set_access(owner: str, writers: list[str]) -> None:
    """Give every folder an owner, and accounts with full control."""
    descriptor = sys.modules["win32security"].GetNamedSecurityInfo.return_value
    descriptor.GetSecurityDescriptorOwner.return_value = owner
    dacl = descriptor.GetSecurityDescriptorDacl.return_value
    dacl.GetAceCount.return_value = len(writers)
    dacl.GetAce = lambda index: ((0, 0), FULL_CONTROL, writers[index])


@pytest.mark.parametrize(("value", "is_kept"), [("", True), ("0", True), ("false", True), ("1", False)])
def test_only_purge_1_deletes_the_data(windows_setup, tmp_path, value, is_kept):
    assert windows_setup.main(["remove", f"--purge={value}"]) == 0
    assert (tmp_path / "lms-desktop" / "machine.key").exists() == is_kept


def test_an_upgrade_keeps_a_folder_that_an_administrator_opened_to_another_account(windows_setup, tmp_path):
    set_access(ADMINISTRATORS, [SYSTEM, ADMINISTRATORS, windows_setup.acl.service_sid(), PERSON])
    assert windows_setup.main(["install"]) == 0
    assert (tmp_path / "lms-desktop" / "machine.key").exists()


@pytest.mark.parametrize(
    ("owner", "admits_service"),
    [(PERSON, False), (PERSON, True), (ADMINISTRATORS, False)],
    ids=["a user's", "a user's imitation", "one that inherits from ProgramData"],
)
def test_a_folder_that_the_installer_did_not_make_is_set_aside(
    windows_setup, tmp_path, owner, admits_service
):
    set_access(owner, [USERS, windows_setup.acl.service_sid()] if admits_service else [USERS])
    assert windows_setup.main(["install"]) == 0
    assert not (tmp_path / "lms-desktop" / "machine.key").exists()
    assert len(list(tmp_path.glob("lms-desktop.untrusted-*/machine.key"))) == 1


def test_the_control_handler_returns_before_a_slow_node_is_killed(windows_setup, monkeypatch):
    """Until the handler returns, whoever asked the service to stop is blocked."""
    timers = []
    module = windows_setup.windows_service
    monkeypatch.setattr("threading.Timer.start", lambda timer: timers.append(timer))
    command = [sys.executable, "-c", "import time; time.sleep(3600)"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as node:
        try:
            monkeypatch.setattr(module, "start_subprocess", lambda *arguments, **options: node)
            module.NodeService([]).SvcStop()
            assert node.stdin.closed
            assert node.poll() is None
            (timer,) = timers
            timer.function()
            assert node.wait(WAIT_S) != 0
        finally:
            node.kill()

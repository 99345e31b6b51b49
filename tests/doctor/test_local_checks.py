"""Health checks that run without a node."""

import errno
import socket
from pathlib import Path

import pytest

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.doctor.checks import run_checks
from lms_desktop.doctor.local_checks import check_data_folder, check_port_free
from lms_desktop.system.logs import LOG_FOLDER, NODE_LOG
from tests.support.machines.failing_disk import failing_lookups


def test_port_check_fails_only_while_the_port_is_bound() -> None:
    with socket.socket() as taken:
        taken.bind(("0.0.0.0", 0))
        port = taken.getsockname()[1]
        assert check_port_free(port).state is Health.FAULT
    assert check_port_free(port).state is Health.OK


@pytest.mark.parametrize("name", ["", "link.json"], ids=["its parent is closed", "it is closed"])
def test_data_folder_that_cannot_be_read_is_a_fault(tmp_path: Path, name: str) -> None:
    with failing_lookups(tmp_path / name, errno.EACCES):
        (finding,) = run_checks(tmp_path)
    assert finding.state is Health.FAULT
    assert "Permission denied" in finding.what


def test_log_in_a_closed_folder_is_not_called_missing(tmp_path: Path) -> None:
    log = tmp_path / LOG_FOLDER / NODE_LOG
    log.parent.mkdir()
    log.touch()
    with failing_lookups(log, errno.EACCES):
        (finding,) = (each for each in check_data_folder(tmp_path) if each.area == "log")
    assert "no log yet" not in finding.what

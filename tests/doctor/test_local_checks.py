"""Health checks that run without a node."""

import socket

from lms_desktop.client.machines.diagnostics import Health
from lms_desktop.doctor.local_checks import check_port_free


def test_port_check_fails_only_while_the_port_is_bound() -> None:
    with socket.socket() as taken:
        taken.bind(("0.0.0.0", 0))
        port = taken.getsockname()[1]
        assert check_port_free(port).state is Health.FAULT
    assert check_port_free(port).state is Health.OK

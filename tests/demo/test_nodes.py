"""Port reservation and shutdown of demo nodes."""

import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.demo import nodes
from lms_desktop.demo.nodes import DemoError, create_demo_nodes, release_ports, reserve_ports

RESERVE_SCRIPT = (
    "from lms_desktop.demo import nodes; nodes.PORTS = range({0}, {0} + 1); nodes.reserve_ports(1)"
)
FAKE_NODE_SCRIPT = "import sys; sys.stdin.read(); print('clean exit')"


def test_port_is_reserved_across_processes_until_released(monkeypatch: pytest.MonkeyPatch) -> None:
    (port,) = reserve_ports(1)
    monkeypatch.setattr(nodes, "PORTS", range(port, port + 1))
    with pytest.raises(DemoError):
        reserve_ports(1)
    command = [sys.executable, "-c", RESERVE_SCRIPT.format(port)]
    assert "Not enough network ports" in subprocess.run(command, capture_output=True, text=True).stderr
    release_ports(port)
    assert subprocess.run(command, capture_output=True, text=True).returncode == 0


def test_close_stops_the_node_gracefully(tmp_path: Path) -> None:
    (node,) = create_demo_nodes(tmp_path, ("A",), command=(sys.executable, "-c", FAKE_NODE_SCRIPT))
    node.start()
    node.close()
    assert not node.is_alive
    assert "clean exit" in (node.folder / "node.out").read_text("utf-8")

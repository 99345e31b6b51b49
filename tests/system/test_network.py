"""The advertised address and the firewall scope. Real routing is in tests/node/test_subnets.py."""

import socket
from types import SimpleNamespace

import psutil
import pytest

from lms_desktop.system.network import lan_address, parse_firewall_scope


@pytest.mark.parametrize(
    ("virtual", "physical"),
    [("docker0", "eth0"), ("br-1f2e", "br0"), ("vEthernet (Default Switch)", "vEthernet (External)")],
)
def test_virtual_interfaces_are_not_advertised(
    monkeypatch: pytest.MonkeyPatch, virtual: str, physical: str
) -> None:
    interfaces = {
        name: [SimpleNamespace(family=socket.AF_INET, address=address)]
        for name, address in ((virtual, "198.51.100.1"), (physical, "198.51.100.2"))
    }
    monkeypatch.setattr(psutil, "net_if_addrs", lambda: interfaces)
    monkeypatch.setattr(psutil, "net_if_stats", dict)
    assert lan_address(["127.0.0.1", "storage.invalid"]) == "198.51.100.2"


@pytest.mark.parametrize(
    ("text", "scope"),
    [
        ("", "localsubnet,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"),
        ("LocalSubnet", "localsubnet"),
        ("10.2.0.9/16, 198.51.100.7", "localsubnet,10.2.0.0/16,198.51.100.7/32"),
        ("0.0.0.0/0", "any"),
    ],
)
def test_firewall_scope(text: str, scope: str) -> None:
    assert parse_firewall_scope(text) == scope


def test_invalid_firewall_scope_is_rejected() -> None:
    with pytest.raises(ValueError, match="lab2"):
        parse_firewall_scope("10.0.0.0/8,lab2")

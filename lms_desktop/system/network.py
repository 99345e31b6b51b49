"""The choice of this computer's LAN address, and the networks that its firewall rule admits."""

import ipaddress
import re
import socket
from collections.abc import Iterable

import psutil

LOCAL_SUBNET = "localsubnet"
DEFAULT_FIREWALL_SCOPE = f"{LOCAL_SUBNET},10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"
"""The local subnet and the private ranges of RFC 1918."""
_DEFAULT_ROUTE_PROBE = "203.0.113.1"
"""Reserved for documentation (RFC 5737), so only a default route matches it."""
_VIRTUAL_INTERFACE = re.compile(
    r"docker|podman|cni|br-|virbr|lx[cd]br|veth(?!ernet)|vbox|virtualbox|vmnet|vmware|tun|tap|wg|zt|zerotier"
    r"|tailscale|.*vpn|vethernet \((default switch|wsl|nat)",
    re.IGNORECASE,
)


def lan_address(peers: Iterable[str] = ()) -> str:
    """Return the IPv4 address at which other computers can reach this one, or 127.0.0.1 if there is none.

    Prefers the interface that routes to the most `peers`, then one that does not belong to a container,
    virtual machine or VPN, then the one with the default route. Sends no packets and resolves no names.
    """
    statistics = psutil.net_if_stats()
    peer_routes = [_source_address(peer) for peer in peers]
    default_route = _source_address(_DEFAULT_ROUTE_PROBE)
    interfaces = {
        str(address.address): name
        for name, addresses in sorted(psutil.net_if_addrs().items())
        if name not in statistics or statistics[name].isup
        for address in addresses
        if address.family == socket.AF_INET and not address.address.startswith(("127.", "169.254."))
    }

    def preference(address: str) -> tuple[int, bool, bool]:
        is_physical = not _VIRTUAL_INTERFACE.match(interfaces[address])
        return peer_routes.count(address), is_physical, address == default_route

    return max(interfaces, key=preference, default="127.0.0.1")


def _source_address(destination: str) -> str | None:
    """Consult the routing table by connecting a UDP socket, which sends nothing."""
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            probe.connect((str(ipaddress.IPv4Address(destination)), 9))
            return str(probe.getsockname()[0])
    except OSError, ValueError:
        return None


def parse_firewall_scope(text: str) -> str:
    """Convert a list of IPv4 networks to a `remoteip` value for netsh. The local subnet is always included.

    Args:
        text: Addresses or CIDR networks, separated by commas or spaces. Empty selects the default scope.

    Raises:
        ValueError: An item is neither a network nor "localsubnet".
    """
    items = (text.strip() or DEFAULT_FIREWALL_SCOPE).lower().replace(",", " ").split()
    networks = [ipaddress.IPv4Network(item, strict=False) for item in items if item != LOCAL_SUBNET]
    if any(network.prefixlen == 0 for network in networks):
        return "any"
    return ",".join([LOCAL_SUBNET, *map(str, networks)])

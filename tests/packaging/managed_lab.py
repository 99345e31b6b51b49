"""Five computers with only SSH and sudo, and a control node with Ansible and Prometheus.

All are booted overlays of one base, which has Debian's packages. Their network reaches nothing else.
"""

import contextlib
import json
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from tests.packaging.booted_computer import BootedComputer
from tests.packaging.overlay_root import PACKAGES, OverlayRoot, overlay_root
from tests.support.machines.network import NamespaceNetwork, execute

HOSTS = ("store1", "store2", "store3", "gpu1", "pc1")
CONTROL_NODE = "control"
MACHINES = (*HOSTS, CONTROL_NODE)
"""In the order of their indexes in the network."""
SSH_USER = "it"
RELEASE = "/srv/release"
"""The control node's folder with the packages and the unpacked Ansible archive."""
PLAYBOOKS = f"{RELEASE}/ansible"
_SSH_CONFIG = f"""
User {SSH_USER}
IdentityFile /etc/ssh/lab_key
StrictHostKeyChecking accept-new
"""


class ManagedLab:
    """The running computers. `control` is the control node."""

    def __init__(self, computers: Mapping[str, BootedComputer], network: NamespaceNetwork) -> None:
        self.hosts = {name: computers[name] for name in HOSTS}
        self.control = computers[CONTROL_NODE]
        self.network = network

    def write_inventory(self, groups: Mapping[str, tuple[str, ...]]) -> None:
        """Replace the example inventory's hosts."""
        inventory = {group: {"hosts": dict.fromkeys(names)} for group, names in groups.items()}
        self.control.root.write(f"{PLAYBOOKS}/inventory.yml", json.dumps(inventory))

    def set_variables(self, group: str, **variables: object) -> None:
        self.control.root.write(f"{PLAYBOOKS}/group_vars/{group}.yml", json.dumps(variables))

    def play(self, *options: str, status: int = 0) -> str:
        """Run the example playbook, check its exit status and return its output."""
        return self.control.run(
            "env", "-C", PLAYBOOKS, "ansible-playbook", "site.yml", *options, status=status
        )

    def list_computers(self) -> dict[str, dict[str, Any]]:
        """Return the first host's `computers list`, by name."""
        listing = json.loads(self.hosts[HOSTS[0]].run("lms-desktop", "computers", "list", "--json"))
        return {computer["name"]: computer for computer in listing["result"]["computers"]}

    def names_with(self, field: str) -> set[str]:
        """Return the computers for which a field of `list_computers` is true."""
        return {name for name, computer in self.list_computers().items() if computer[field]}

    def query(self, expression: str) -> list[dict[str, str]]:
        """Return the labels of each series in the result of a Prometheus query."""
        output = self.control.run(
            "promtool", "query", "instant", "--format=json", "http://localhost:9090", expression
        )
        return [sample["metric"] for sample in json.loads(output)]

    def find_text(self, text: str) -> list[str]:
        """Return the hosts' new or changed files and their journals, as HOST:PATH, that contain `text`."""
        return [f"{name}:{path}" for name, host in self.hosts.items() for path in _find_text(host, text)]


def changed_hosts(output: str) -> set[str]:
    """Return the hosts for which a playbook's recap counts a change."""
    recap = re.findall(r"^(\S+) +: ok=\d+ +changed=(\d+)", output, re.MULTILINE)
    assert recap, output
    return {name for name, count in recap if int(count)}


def _find_text(host: BootedComputer, text: str) -> Iterator[str]:
    for path in host.root.changes():
        file = host.root.path / path
        is_packaged = path.startswith(("opt/lms-desktop/", "usr/share/"))
        with contextlib.suppress(FileNotFoundError):  # The node deletes temporary files.
            if (
                not (is_packaged or file.is_symlink())
                and file.is_file()
                and text.encode() in file.read_bytes()
            ):
                yield f"/{path}"
    yield from host.run("sh", "-c", 'grep -rlsF -D skip -e "$0" /run /tmp || true', text).splitlines()
    if text in host.run("journalctl", "--all", "--output=verbose"):
        yield "journal"


@contextlib.contextmanager
def managed_lab(folder: Path, release: Path) -> Iterator[ManagedLab]:
    """Boot the lab in `folder`. The folder `release` has the Ansible archive and the packages."""

    def new_folder(name: str) -> Path:
        (folder / name).mkdir()
        return folder / name

    with contextlib.ExitStack() as stack:
        base = stack.enter_context(overlay_root(new_folder("base"), release))
        network = stack.enter_context(contextlib.closing(NamespaceNetwork(len(MACHINES))))
        _prepare_base(base, network)
        computers = {}
        for index, name in enumerate(MACHINES):
            prefix = network.command_prefix(index)
            execute(*prefix, "ip", "link", "set", "eth0", "gso_max_segs", "64")  # Copy the packages faster.
            root = stack.enter_context(base.boot(new_folder(name)))
            computer = BootedComputer(root, new_folder(f"{name}-drives"), name, prefix)
            if name == CONTROL_NODE:
                _prepare_control_node(root)
            else:
                root.run("systemctl", "enable", "ssh")
            stack.enter_context(computer.powered_on())
            computers[name] = computer
        yield ManagedLab(computers, network)


def _prepare_base(base: OverlayRoot, network: NamespaceNetwork) -> None:
    base.prepare_apt()
    base.install_from_debian("ansible-core", "prometheus", "openssh-server", "python3-apt", "sudo", "dbus")
    # The hosts have no mirror, so apt installs these from its cache when the playbook asks for them.
    package = base.run("sh", "-c", f"ls {PACKAGES}/lms-desktop_*-1_*.deb").strip()
    base.install_from_debian("--download-only", "prometheus-node-exporter", package)

    addresses = [f"{network.host(index)} {name}\n" for index, name in enumerate(MACHINES)]
    base.write("/etc/hosts", "".join(["127.0.0.1 localhost\n", *addresses]))
    base.run("useradd", "--create-home", "--password", "*", SSH_USER)
    base.write("/etc/sudoers.d/lab", f"{SSH_USER} ALL=(ALL) NOPASSWD: ALL\n", mode="440")
    base.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/etc/ssh/lab_key")
    base.write(f"/home/{SSH_USER}/.ssh/authorized_keys", base.run("cat", "/etc/ssh/lab_key.pub"))


def _prepare_control_node(root: OverlayRoot) -> None:
    root.write("/etc/ssh/ssh_config.d/lab.conf", _SSH_CONFIG)
    root.run("mkdir", "-p", RELEASE)
    root.run("sh", "-c", f"ln -s {PACKAGES}/*.deb {RELEASE}")
    root.run("sh", "-c", f"python3 -m zipfile --extract {PACKAGES}/*_ansible.zip {RELEASE}")

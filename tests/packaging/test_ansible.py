"""A lab's life under real Ansible and Prometheus, with the files of a release."""

import base64
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
import release

from lms_desktop import __version__
from lms_desktop.demo.school import ADMINISTRATOR
from tests.packaging.booted_computer import USER
from tests.packaging.building import BUILD_MARKS, build, write_placeholder_addon
from tests.packaging.managed_lab import HOSTS, MACHINES, PLAYBOOKS, ManagedLab, changed_hosts, managed_lab
from tests.packaging.overlay_root import skip_reason
from tests.support.machines.network import REQUIREMENTS, can_use_namespaces
from tests.support.polling import until

pytestmark = BUILD_MARKS

ADDON = "lms-desktop-gpu"
STORAGE = ("store1", "store2", "store3")
NEW_STORAGE = ("store1", "store2", "pc1")
CREDENTIALS = ("--extra-vars", "@admin.yml", "--vault-password-file", "vault-password")
PROVISIONING_FORMAT = "lms-desktop-provisioning"
"""Stands for the join token, because only provisioning files contain it."""
ENCODED_PROVISIONING_FILE = base64.b64encode(f'{{\n  "format": "{PROVISIONING_FORMAT}'.encode()).decode()
"""How such a file begins when Ansible's slurp module returns it."""
HOST_FAILED = 2  # ansible-playbook's exit status
STORAGE_ALERT = 'ALERTS{alertname="LmsStorageComputerDown", alertstate="firing"}'
SETTLE_TIMEOUT_S = 300


@pytest.fixture
def lab(tmp_path: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ManagedLab]:
    if reason := skip_reason():
        pytest.skip(reason)
    if shutil.which("systemd-nspawn") is None or not can_use_namespaces():
        pytest.skip(f"{REQUIREMENTS}, and systemd-nspawn")
    files = tmp_path_factory.mktemp("release")
    files.chmod(0o755)
    for revision in ("1", "2"):
        package = Path(shutil.move(build("deb", "--revision", revision), files))
        write_placeholder_addon(ADDON, package, tmp_path_factory.mktemp("addon"))
    release.write_ansible(files)
    with managed_lab(tmp_path, files) as lab:
        yield lab


def test_ansible_deploys_a_lab_and_replaces_the_storage_computer_that_prometheus_reports(
    lab: ManagedLab,
) -> None:
    """One story, because each step needs the lab that the earlier ones took minutes to build."""
    lab.write_inventory({"lms_storage": STORAGE, "lms_gpu_hosts": ("gpu1",), "lms_workstations": ("pc1",)})
    lab.set_variables("all", lms_desktop_version=f"{__version__}-1")
    lab.set_variables("lms_gpu_hosts", lms_desktop_addons=[ADDON], lms_desktop_download_model=False)
    passphrase = create_school(lab)
    assert_wrong_passphrase_is_explained(lab)
    store_credentials(lab, passphrase)
    assert_workstation_cannot_join_first(lab)
    output = deploy_storage_computers(lab)
    output += assert_blocked_join_is_explained(lab)
    output += deploy_other_computers(lab)
    assert_secrets_are_nowhere(lab, passphrase, output)
    assert_another_run_changes_nothing(lab)

    start_prometheus(lab)
    lab.hosts["store3"].cut_power()
    alerts = until(lambda: lab.query(STORAGE_ALERT), "the alert", timeout_s=SETTLE_TIMEOUT_S)
    assert [alert["name"] for alert in alerts] == ["store3"]
    replace_storage_computer(lab)
    until(lambda: not lab.query(STORAGE_ALERT), "the alert's end", timeout_s=SETTLE_TIMEOUT_S)

    assert_storage_computer_waits_for_its_successor(lab)
    assert_removed_computer_joins_again(lab)
    assert_update_keeps_members_and_addons(lab)
    assert_computer_of_another_school_is_left_alone(lab)


def create_school(lab: ManagedLab) -> str:
    """Let the first run install the app, create the school in it, and return the passphrase."""
    assert changed_hosts(lab.play("--check")) == set(HOSTS)
    assert "open LMS Desktop there and create one" in lab.play(status=HOST_FAILED)
    founder = lab.hosts["store1"]
    founder.act("create_school")
    file = f"/home/{USER}/passphrase"
    passphrase = founder.run("cat", file)
    assert lab.find_text(passphrase) == [f"store1:{file}"]
    founder.run("rm", file)
    return passphrase


def store_credentials(lab: ManagedLab, passphrase: str) -> None:
    variables = {
        "lms_desktop_admin_username": ADMINISTRATOR.username,
        "lms_desktop_admin_passphrase": passphrase,
    }
    lab.control.root.write(f"{PLAYBOOKS}/admin.yml", json.dumps(variables))
    lab.control.root.write(f"{PLAYBOOKS}/vault-password", "correct horse")
    encrypt = ("ansible-vault", "encrypt", "--vault-password-file", "vault-password", "admin.yml")
    lab.control.run("env", "-C", PLAYBOOKS, *encrypt)


def assert_wrong_passphrase_is_explained(lab: ManagedLab) -> None:
    store_credentials(lab, "not the passphrase")
    output = lab.play(*CREDENTIALS, "-vvv", status=HOST_FAILED)
    assert re.search(r'"msg": "lms-desktop: .*passphrase', output)
    assert "not the passphrase" not in output
    (sign_in,) = (
        task for task in output.split("\nTASK [") if "Run the command as the administrator]" in task
    )
    assert "Pipelining is enabled" in sign_in, "the passphrase was copied to a temporary file"


def assert_workstation_cannot_join_first(lab: ManagedLab) -> None:
    output = lab.play(*CREDENTIALS, "--limit", "pc1", status=HOST_FAILED)
    assert "every host in lms_storage before you add other computers" in output
    assert set(lab.list_computers()) == {"store1"}


def deploy_storage_computers(lab: ManagedLab) -> str:
    output = lab.play(*CREDENTIALS, "--limit", "lms_storage", "-vvv", "--diff")
    assert lab.names_with("storage_confirmed") == set(STORAGE)
    return output


def assert_blocked_join_is_explained(lab: ManagedLab) -> str:
    for name in STORAGE:
        lab.network.cut(MACHINES.index(name), MACHINES.index("pc1"))
    impatient = ("--extra-vars", "lms_desktop_connect_timeout_s=20")
    output = lab.play(*CREDENTIALS, *impatient, "--limit", "pc1", "-vvv", status=HOST_FAILED)
    assert "could not be reached" in output
    assert lab.find_text(PROVISIONING_FORMAT) == []
    lab.hosts["pc1"].run("systemctl", "stop", "lms-desktop")  # It would keep trying.
    lab.network.heal()
    return output


def deploy_other_computers(lab: ManagedLab) -> str:
    output = lab.play(*CREDENTIALS, "-vvv", "--diff")
    assert changed_hosts(output) == {"gpu1", "pc1"}
    until(lambda: lab.names_with("online") == set(HOSTS), "all computers", timeout_s=SETTLE_TIMEOUT_S)
    until(lambda: lab.names_with("voter") == set(STORAGE), "three voters", timeout_s=SETTLE_TIMEOUT_S)
    assert lab.names_with("storage") == set(STORAGE)
    assert lab.names_with("gpu_host") == {"gpu1"}
    return output


def assert_secrets_are_nowhere(lab: ManagedLab, passphrase: str, output: str) -> None:
    for secret in (passphrase, PROVISIONING_FORMAT, ENCODED_PROVISIONING_FILE):
        assert secret not in output
        assert lab.find_text(secret) == []


def assert_another_run_changes_nothing(lab: ManagedLab) -> None:
    """It also needs no credentials."""

    def main_pids() -> list[str]:
        show = ("systemctl", "show", "--value", "--property=MainPID", "lms-desktop")
        return [host.run(*show) for host in lab.hosts.values()]

    before = main_pids()
    assert changed_hosts(lab.play()) == set()
    assert main_pids() == before


def start_prometheus(lab: ManagedLab) -> None:
    """Use the release's rules without their delays, which `test_alerts.py` checks."""
    rules = lab.control.run("grep", "--invert-match", "^ *for: ", f"{PLAYBOOKS}/alerts.yml")
    settings = {
        "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
        "rule_files": ["alerts.yml"],
        "scrape_configs": [
            {"job_name": "lab", "static_configs": [{"targets": [f"{name}:9100" for name in STORAGE]}]}
        ],
    }
    lab.control.root.write("/etc/prometheus/alerts.yml", rules)
    lab.control.root.write("/etc/prometheus/prometheus.yml", json.dumps(settings))
    lab.control.run("systemctl", "start", "prometheus")
    wait = "until promtool query instant http://localhost:9090 up; do sleep 1; done"
    lab.control.run("timeout", str(SETTLE_TIMEOUT_S), "sh", "-c", wait)

    def sees_every_computer() -> bool:
        return len(lab.query("lms_desktop_computer_up == 1")) == len(STORAGE) * len(HOSTS)

    until(sees_every_computer, "each storage computer's report", timeout_s=SETTLE_TIMEOUT_S)
    for metric in set(re.findall(r"\b(?:lms_desktop|node)_\w+(?:\{.*\})?", rules)) - {"node_exporter"}:
        assert lab.query(metric), f"the rules use {metric}, which is not exported"
    until(lambda: not lab.query('ALERTS{severity="critical"}'), "no alert", timeout_s=SETTLE_TIMEOUT_S)


def replace_storage_computer(lab: ManagedLab) -> None:
    lab.write_inventory({"lms_storage": NEW_STORAGE, "lms_gpu_hosts": ("gpu1",)})
    options = (*CREDENTIALS, "--extra-vars", "lms_desktop_remove=store3")
    assert changed_hosts(lab.play(*options, "--check")) == {"store1", "pc1"}
    assert lab.names_with("storage") == set(STORAGE)

    lab.play(*options)
    assert set(lab.list_computers()) == {*NEW_STORAGE, "gpu1"}
    assert lab.names_with("storage") == set(NEW_STORAGE)
    until(lambda: lab.names_with("voter") == set(NEW_STORAGE), "the new voter", timeout_s=SETTLE_TIMEOUT_S)
    assert changed_hosts(lab.play(*options)) == set()


def assert_storage_computer_waits_for_its_successor(lab: ManagedLab) -> None:
    lab.write_inventory({"lms_storage": ("store1", "store2", "gpu1"), "lms_workstations": ("pc1",)})
    assert "stays a storage computer" in lab.play(*CREDENTIALS, "--limit", "pc1", status=HOST_FAILED)
    assert lab.names_with("storage") == set(NEW_STORAGE)
    lab.write_inventory({"lms_storage": NEW_STORAGE, "lms_gpu_hosts": ("gpu1",)})


def assert_removed_computer_joins_again(lab: ManagedLab) -> None:
    old_id = lab.list_computers()["gpu1"]["id"]
    lab.hosts["gpu1"].run("systemctl", "stop", "lms-desktop")
    until(lambda: "gpu1" not in lab.names_with("online"), "gpu1 to be offline", timeout_s=SETTLE_TIMEOUT_S)
    lab.play(*CREDENTIALS, "--limit", "store1", "--extra-vars", '{"lms_desktop_remove": ["gpu1"]}')
    lab.hosts["gpu1"].run("systemctl", "start", "lms-desktop")
    wait = "while lms-desktop computers list; do sleep 1; done"
    lab.hosts["gpu1"].run("timeout", str(SETTLE_TIMEOUT_S), "sh", "-c", wait)
    lab.play(*CREDENTIALS, "--limit", "gpu1")
    assert lab.list_computers()["gpu1"]["id"] != old_id
    assert lab.names_with("gpu_host") == {"gpu1"}


def assert_update_keeps_members_and_addons(lab: ManagedLab) -> None:
    def ids() -> set[int]:
        return {computer["id"] for computer in lab.list_computers().values()}

    before = ids()
    version = f"{__version__}-2"
    lab.set_variables("all", lms_desktop_version=version)
    without_addon = ("--extra-vars", '{"lms_desktop_addons": []}')
    assert f"would remove {ADDON}" in lab.play(*without_addon, "--limit", "gpu1", status=HOST_FAILED)
    lab.play("--limit", "store2,gpu1")
    show = ("dpkg-query", "--show", "--showformat=${Version} ${db:Status-Status}")
    for name, package in (("store2", "lms-desktop"), ("gpu1", "lms-desktop"), ("gpu1", ADDON)):
        assert lab.hosts[name].run(*show, package) == f"{version} installed"
    assert ids() == before


def assert_computer_of_another_school_is_left_alone(lab: ManagedLab) -> None:
    """As the founder of its school, it has the ID that store1 has in ours."""
    host = lab.hosts["gpu1"]
    host.run("systemctl", "stop", "lms-desktop")
    host.run(
        "runuser", "-u", "lms-desktop", "--", "lms-desktop", "node", "--reset-identity", "--discard-work"
    )
    host.run("systemctl", "start", "lms-desktop")
    host.act("create_school")
    assert "may belong to another school" in lab.play(*CREDENTIALS, "--limit", "gpu1", status=HOST_FAILED)
    assert lab.names_with("storage") == set(NEW_STORAGE)

"""The alert rules, checked by Debian's promtool. `test_ansible.py` tries them on a real school."""

import shutil
from pathlib import Path

import pytest

from tests.packaging.overlay_root import PACKAGES, overlay_root, skip_reason

ROOT = Path(__file__).parents[2]

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def test_each_alert_fires_after_its_delay_and_only_for_its_fault(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    if reason := skip_reason():
        pytest.skip(reason)
    shutil.copy(ROOT / "packaging" / "ansible" / "alerts.yml", tmp_path)
    shutil.copy(Path(__file__).with_name("alert_cases.yml"), tmp_path)
    with overlay_root(tmp_path_factory.mktemp("root"), tmp_path) as root:
        root.prepare_apt()
        root.install_from_debian("prometheus")
        root.run("promtool", "check", "rules", "--lint-fatal", f"{PACKAGES}/alerts.yml")
        root.run("promtool", "test", "rules", f"{PACKAGES}/alert_cases.yml")

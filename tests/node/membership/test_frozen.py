"""Which provisioning file a frozen computer uses."""

from dataclasses import replace
from pathlib import Path

import pytest

from lms_desktop.config import PROVISIONING_FILE, Provisioning, Seed
from lms_desktop.node.errors import NodeConfigError, PeerError
from lms_desktop.node.membership import guest
from lms_desktop.node.membership.frozen import find_member_provisioning
from lms_desktop.node.membership.join import JoinCredentials
from lms_desktop.node.transport.cluster_file import CLUSTER_FILE

STANDARD = Provisioning(bytes(32), (Seed("127.0.0.1", 1, 2, bytes(32)),), bytes(32), expires=1_000)
GUEST = replace(STANDARD, guest=True)


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("volume")


@pytest.fixture
def image(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("image")


def test_file_on_the_volume_replaces_that_of_the_image(folder: Path, image: Path) -> None:
    assert find_member_provisioning(folder, image, None) is None
    (image / PROVISIONING_FILE).write_bytes(STANDARD.to_json())
    assert find_member_provisioning(folder, image, None) == STANDARD
    renewed = replace(STANDARD, expires=2_000)
    (folder / PROVISIONING_FILE).write_bytes(renewed.to_json())
    assert find_member_provisioning(folder, image, None) == renewed


def test_guest_file_in_the_image_never_makes_a_guest(folder: Path, image: Path) -> None:
    (image / PROVISIONING_FILE).write_bytes(GUEST.to_json())
    with pytest.raises(NodeConfigError, match="Standard type"):
        find_member_provisioning(folder, image, None)
    (folder / CLUSTER_FILE).touch()
    assert find_member_provisioning(folder, image, None) is None


def test_only_a_guest_may_leave_its_identity_in_the_image(folder: Path, image: Path) -> None:
    (image / PROVISIONING_FILE).write_bytes(STANDARD.to_json())
    (image / CLUSTER_FILE).touch()
    with pytest.raises(NodeConfigError, match="has not been moved"):
        find_member_provisioning(folder, image, None)
    guest.record_join(image, 0)
    assert find_member_provisioning(folder, image, None) == STANDARD


def test_expired_file_is_not_reported_as_a_network_fault() -> None:
    credentials = JoinCredentials.from_provisioning(STANDARD)
    silence = PeerError("timeout", "No answer")
    assert str(credentials.explain(silence, 999)) == "No answer."
    assert "has expired" in str(credentials.explain(silence, 1_001))

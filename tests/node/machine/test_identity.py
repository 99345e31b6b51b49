"""A machine's identity survives restarts, counts boots and is never shared with a cloned disk."""

import os
import stat
from pathlib import Path

import pytest

from lms_desktop.node.errors import KeyFileError
from lms_desktop.node.machine import identity

HARDWARE = (b"a" * 32, b"b" * 32)


def test_keys_persist_and_boots_are_counted(tmp_path: Path) -> None:
    first = identity.start_boot(tmp_path, HARDWARE)
    second = identity.start_boot(tmp_path, HARDWARE)
    assert (first.boot, second.boot) == (1, 2)
    assert first.nonce != second.nonce
    assert first.signing.seed == second.signing.seed
    assert first.curve.public == second.curve.public
    assert first.incarnation == second.incarnation
    assert first.hardware_id == second.hardware_id
    assert len({first.signing.seed, first.curve.seed}) == 2


@pytest.mark.skipif(os.name != "posix", reason="modes are POSIX's")
def test_only_the_node_may_read_the_key(tmp_path: Path) -> None:
    identity.start_boot(tmp_path, HARDWARE)
    path = tmp_path / identity.KEY_FILE
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    path.chmod(0o644)
    identity.start_boot(tmp_path, HARDWARE)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_a_copied_disk_on_other_hardware_becomes_another_machine(tmp_path: Path) -> None:
    original = identity.start_boot(tmp_path, HARDWARE)
    clone = identity.start_boot(tmp_path, (b"c" * 32,))
    assert clone.signing.seed != original.signing.seed
    assert clone.curve.seed != original.curve.seed
    assert clone.incarnation != original.incarnation
    assert clone.boot == 1
    assert list(tmp_path.glob("machine.key.other-hardware-*"))
    assert identity.start_boot(tmp_path, (b"c" * 32,)).signing.seed == clone.signing.seed


def test_a_changed_network_card_does_not_make_another_machine(tmp_path: Path) -> None:
    original = identity.start_boot(tmp_path, HARDWARE)
    assert identity.start_boot(tmp_path, (b"b" * 32, b"d" * 32)).signing.seed == original.signing.seed
    assert identity.start_boot(tmp_path, ()).signing.seed == original.signing.seed


def test_a_new_incarnation_keeps_the_keys_and_is_durable(tmp_path: Path) -> None:
    first = identity.start_boot(tmp_path, HARDWARE)
    renewed = identity.renew_incarnation(tmp_path, first)
    assert renewed.incarnation != first.incarnation
    assert (renewed.signing, renewed.boot, renewed.nonce) == (first.signing, first.boot, first.nonce)
    assert identity.start_boot(tmp_path, HARDWARE).incarnation == renewed.incarnation


@pytest.mark.parametrize("damage", [b"", b"{", b"{}", b"[]", b'{"version": 2}', b"\xff" * 100])
def test_corrupt_key_file_is_rejected_and_preserved(tmp_path: Path, damage: bytes) -> None:
    identity.start_boot(tmp_path, HARDWARE)
    path = tmp_path / identity.KEY_FILE
    path.write_bytes(damage)
    with pytest.raises(KeyFileError) as failure:
        identity.start_boot(tmp_path, HARDWARE)
    assert str(path) in str(failure.value)
    assert path.read_bytes() == damage


def test_traits_of_this_computer_are_hashes() -> None:
    traits = identity.hardware_mac_hashes()
    assert traits == identity.hardware_mac_hashes()
    assert all(len(trait) == 32 for trait in traits)


def test_disk_regains_its_identity_on_its_original_hardware(tmp_path: Path) -> None:
    original = identity.start_boot(tmp_path, HARDWARE)
    away = identity.start_boot(tmp_path, (b"c" * 32,))
    again = identity.start_boot(tmp_path, HARDWARE)
    assert (again.signing.seed, again.incarnation) == (original.signing.seed, original.incarnation)
    assert again.boot == original.boot + 1
    assert identity.start_boot(tmp_path, (b"c" * 32,)).signing.seed == away.signing.seed

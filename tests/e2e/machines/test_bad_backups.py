"""Restoring a corrupt, truncated, forged or incompatible backup fails clearly and changes nothing."""

import asyncio
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.backup import folder as folders
from lms_desktop.backup import format as layout
from lms_desktop.backup.format import BackupIndex, BackupPart, PartKind
from lms_desktop.client.errors import ClientError, InvalidFileError
from lms_desktop.client.machines import setup
from lms_desktop.client.machines.repair_summary import RepairSummary
from lms_desktop.client.machines.setup import SetupStage
from lms_desktop.client.people.people import add_person
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.node.machine.identity import KEY_FILE, start_boot
from lms_desktop.trust import backup_parts
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import encode
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.recovery.backups import back_up, restore_school
from tests.support.templates import Template, Templates

UNKNOWN_SIGNER = SigningKey(bytes([8]) * 32)


async def _bootstrap_and_back_up(school: DemoSchool) -> str:
    """Return the recovery key."""
    admin = await school.create_cluster()
    await add_person(admin, person=INSTRUCTOR)
    (school.folder / "share").mkdir()
    await back_up(admin, school.folder / "share")
    shutil.copy(school.nodes[0].data / KEY_FILE, school.folder / "share")  # for `change_rules`
    return read_recovery_key(school.folder / "recovery-kit.pdf")


@dataclass
class Backup:
    """A valid backup, its credentials and a fresh machine to restore it on."""

    share: Path
    key: str
    passphrase: str
    machine: DemoNode

    async def restore_from(self, share: Path, key: str | None = None) -> RepairSummary:
        return await restore_school(
            self.machine.link,
            backup=list_path(share),
            recovery_key=key or self.key,
            username="ines",
            passphrase=self.passphrase,
        )


@pytest.fixture
def valid_backup(templates: Templates, tmp_path: Path) -> Iterator[Backup]:
    with templates.copy(Template("backed-up", _bootstrap_and_back_up)) as (school, key):
        share, passphrase = school.folder / "share", school.people[0].passphrase
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    try:
        asyncio.run(machine.restart())
        yield Backup(share, key, passphrase, machine)
    finally:
        machine.close()


async def stage(machine: DemoNode) -> SetupStage:
    return (await setup.get_setup_status(machine.link)).stage


def list_path(share: Path) -> Path:
    return next(share.glob("*/*.list"))


def truncate_list(share: Path, _key: RecoveryKey) -> None:
    path = list_path(share)
    path.write_bytes(path.read_bytes()[:-100])


def bump_format_version(share: Path, _key: RecoveryKey) -> None:
    path = list_path(share)
    path.write_bytes(path.read_bytes().replace(b"LMS backup 4", b"LMS backup 5", 1))


def flip_bit(share: Path, _key: RecoveryKey) -> None:
    victim = next(share.glob("*/parts/*/*"))
    data = victim.read_bytes()
    victim.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))


def delete_part(share: Path, _key: RecoveryKey) -> None:
    next(share.glob("*/parts/*/*")).unlink()


def rewrite(
    share: Path, key: RecoveryKey, change: Callable[[BackupIndex, bytes], bytes], signer: SigningKey
) -> None:
    """Forge a backup as a holder of the recovery key could: change its entries and sign it again."""
    path = list_path(share)
    backup = folders.read_index(path)
    header = backup.header
    (part,) = [part for part in backup.parts if part.kind is PartKind.ENTRIES]
    content = change(backup, folders.read_decrypted_part(path.parent, header, part, key.encryption))
    encrypted = backup_parts.encrypt_part(header.kits, header.cluster_id, part.kind, part.name, content)
    other = BackupPart(part.kind, part.name, backup_parts.part_hash(encrypted), len(encrypted))
    target = folders.part_path(path.parent, other.hash)
    target.parent.mkdir(exist_ok=True)
    target.write_bytes(encrypted)
    parts = [other if existing == part else existing for existing in backup.parts]
    path.write_bytes(layout.encode_index(replace(header, machine_public=signer.public), parts, signer))


def change_rules(share: Path, _key: RecoveryKey) -> None:
    path = list_path(share)
    backup = folders.read_index(path)
    header = replace(backup.header, digest=bytes(32), program="7.1.0")
    path.write_bytes(layout.encode_index(header, backup.parts, start_boot(share).signing))


def sign_with_unknown_key(share: Path, key: RecoveryKey) -> None:
    rewrite(share, key, lambda backup, content: content, UNKNOWN_SIGNER)


def alter_last_entry(share: Path, key: RecoveryKey) -> None:
    def change(backup: BackupIndex, content: bytes) -> bytes:
        batch = layout.decode_entries(content)
        *rows, last = batch.entries
        other = replace(last, payload=last.payload[:-1] + bytes([last.payload[-1] ^ 1]))
        return encode(replace(batch, entries=(*rows, other)))

    rewrite(share, key, change, UNKNOWN_SIGNER)


def drop_last_entry(share: Path, key: RecoveryKey) -> None:
    def change(backup: BackupIndex, content: bytes) -> bytes:
        batch = layout.decode_entries(content)
        return encode(replace(batch, entries=batch.entries[:-1]))

    rewrite(share, key, change, UNKNOWN_SIGNER)


def drop_first_entry(share: Path, key: RecoveryKey) -> None:
    def change(backup: BackupIndex, content: bytes) -> bytes:
        batch = layout.decode_entries(content)
        return encode(replace(batch, first=batch.first + 1, entries=batch.entries[1:]))

    rewrite(share, key, change, UNKNOWN_SIGNER)


@pytest.mark.parametrize(
    ("corrupt", "error", "message"),
    [
        (truncate_list, InvalidFileError, "damaged"),
        (bump_format_version, InvalidFileError, "newer"),
        (change_rules, InvalidFileError, "version 7.1.0"),
        (flip_bit, InvalidFileError, "records are damaged"),
        (delete_part, InvalidFileError, "records are damaged"),
        (sign_with_unknown_key, InvalidFileError, "No complete, signed copy"),
        (alter_last_entry, InvalidFileError, "records are damaged"),
        (drop_last_entry, InvalidFileError, "records are damaged"),
        (drop_first_entry, InvalidFileError, "records are damaged"),
    ],
)
@async_test
async def test_invalid_backup_is_rejected(
    valid_backup: Backup,
    tmp_path: Path,
    corrupt: Callable[[Path, RecoveryKey], None],
    error: type[ClientError],
    message: str,
) -> None:
    share = tmp_path / "share"
    shutil.copytree(valid_backup.share, share, ignore=shutil.ignore_patterns(folders.COPIES_DIR))
    corrupt(share, RecoveryKey.parse(valid_backup.key))
    with pytest.raises(error, match=message):
        await valid_backup.restore_from(share)
    assert await stage(valid_backup.machine) is SetupStage.NO_SCHOOL
    assert (await valid_backup.restore_from(valid_backup.share)).plan.epoch == 2, (
        "the failed attempt does not block the next one"
    )


@async_test
async def test_recovery_key_of_another_school_is_rejected(valid_backup: Backup) -> None:
    with pytest.raises(InvalidFileError, match="different school"):
        await valid_backup.restore_from(valid_backup.share, RecoveryKey.generate().text)
    assert await stage(valid_backup.machine) is SetupStage.NO_SCHOOL


@async_test
async def test_restored_school_can_be_backed_up_and_restored_again(
    valid_backup: Backup, tmp_path: Path
) -> None:
    """The second backup's log spans two epochs."""
    await valid_backup.restore_from(valid_backup.share)
    share = tmp_path / "share"
    share.mkdir()
    (third,) = create_demo_nodes(tmp_path / "third", ("O",))
    admin = await signin.sign_in(
        valid_backup.machine.link,
        username="ines",
        passphrase=valid_backup.passphrase,
        user_data=valid_backup.machine.user_data,
    )
    await back_up(admin, share)
    third.start()
    await third.wait_until_ready()
    valid_backup.machine = third
    try:
        assert (await valid_backup.restore_from(share)).plan.epoch == 3
        assert await stage(third) is SetupStage.READY
    finally:
        third.close()

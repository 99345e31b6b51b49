"""A restore of what is damaged, cut off, foreign, altered or of another format: refused in words, and the new
machine is as before."""

import asyncio
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.backup import folder as folders
from lms_desktop.backup import format as layout
from lms_desktop.backup.format import BackupList, BackupPart, PartKind
from lms_desktop.client import signin
from lms_desktop.client.errors import BadFile, BadInput, ClientError, NodeRefused
from lms_desktop.client.machines import restore, setup
from lms_desktop.client.machines.setup import Stage
from lms_desktop.client.people.people import add_person
from lms_desktop.config import Provisioning, Seed
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.demo.seats import Seat, make_seats
from lms_desktop.protocol.local import BeginRestore, JoinSchool, RestoreEntries
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.wire import encode
from tests.e2e.kit import recovery_key
from tests.e2e.test_restore import back_up
from tests.templates import Template, Templates

STRANGER = SigningKey(bytes([8]) * 32)


async def _found_and_back_up(school: DemoSchool) -> str:
    """Return the recovery key."""
    admin = await school.found()
    await add_person(admin, person=INSTRUCTOR)
    (school.folder / "share").mkdir()
    await back_up(admin, school.folder / "share")
    return recovery_key(school.folder / "recovery-kit.pdf")


@dataclass
class Backup:
    """A good backup, the machine that it is to be restored on, and what that takes."""

    share: Path
    key: str
    passphrase: str
    seat: Seat

    def bring_back(self, share: Path, key: str | None = None) -> restore.Restored:
        async def run() -> restore.Restored:
            return await restore.restore(
                self.seat.link,
                backup=the_list(share),
                recovery_key=key or self.key,
                login="ines",
                passphrase=self.passphrase,
                progress=lambda done, total: None,
            )

        return asyncio.run(run())


@pytest.fixture
def good(templates: Templates, tmp_path: Path) -> Iterator[Backup]:
    with templates.copy(Template("backed-up", _found_and_back_up)) as (school, key):
        share, passphrase = school.folder / "share", school.people[0].passphrase
    (seat,) = make_seats(tmp_path / "new", ("N",))
    try:
        asyncio.run(seat.restart())
        yield Backup(share, key, passphrase, seat)
    finally:
        seat.close()


def stage(seat: Seat) -> Stage:
    async def run() -> Stage:
        return (await setup.stage(seat.link)).stage

    return asyncio.run(run())


def the_list(share: Path) -> Path:
    return next(share.glob("*/*.list"))


def cut_off(share: Path, _key: RecoveryKey) -> None:
    path = the_list(share)
    path.write_bytes(path.read_bytes()[:-100])


def newer(share: Path, _key: RecoveryKey) -> None:
    path = the_list(share)
    path.write_bytes(path.read_bytes().replace(b"LMS backup 1", b"LMS backup 3", 1))


def damaged(share: Path, _key: RecoveryKey) -> None:
    victim = next(share.glob("*/parts/*/*"))
    data = victim.read_bytes()
    victim.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))


def lacking(share: Path, _key: RecoveryKey) -> None:
    next(share.glob("*/parts/*/*")).unlink()


def rewrite(
    share: Path, key: RecoveryKey, change: Callable[[BackupList, bytes], bytes], signer: SigningKey
) -> None:
    """What somebody who holds the recovery key could make of a backup: other entries, signed by `signer`."""
    path = the_list(share)
    backup = folders.read_list(path)
    header = backup.header
    (part,) = [part for part in backup.parts if part.kind is PartKind.ENTRIES]
    content = change(backup, folders.open_part(path.parent, header, part, key.sealing))
    sealed = layout.seal_part(header.recovery_public, header.cluster_id, part.kind, part.name, content)
    other = BackupPart(part.kind, part.name, layout.part_hash(sealed), len(sealed))
    target = folders.part_path(path.parent, other.hash)
    target.parent.mkdir(exist_ok=True)
    target.write_bytes(sealed)
    parts = [other if each == part else each for each in backup.parts]
    path.write_bytes(layout.encode_list(replace(header, machine_public=signer.public), parts, signer))


def signed_by_a_stranger(share: Path, key: RecoveryKey) -> None:
    rewrite(share, key, lambda backup, content: content, STRANGER)


def altered(share: Path, key: RecoveryKey) -> None:
    def change(backup: BackupList, content: bytes) -> bytes:
        found = layout.decode_entries(content)
        *rows, last = found.entries
        other = replace(last, payload=last.payload[:-1] + bytes([last.payload[-1] ^ 1]))
        return encode(replace(found, entries=(*rows, other)))

    rewrite(share, key, change, STRANGER)


def ending_early(share: Path, key: RecoveryKey) -> None:
    def change(backup: BackupList, content: bytes) -> bytes:
        found = layout.decode_entries(content)
        return encode(replace(found, entries=found.entries[:-1]))

    rewrite(share, key, change, STRANGER)


def beginning_late(share: Path, key: RecoveryKey) -> None:
    def change(backup: BackupList, content: bytes) -> bytes:
        found = layout.decode_entries(content)
        return encode(replace(found, first=found.first + 1, entries=found.entries[1:]))

    rewrite(share, key, change, STRANGER)


@pytest.mark.parametrize(
    ("spoil", "error", "words"),
    [
        (cut_off, BadFile, "damaged"),
        (newer, BadFile, "newer"),
        (damaged, BadFile, "damaged"),
        (lacking, BadFile, "missing"),
        (signed_by_a_stranger, BadFile, "not made by a machine of the school"),
        (altered, BadFile, "not those that its list names"),
        (ending_early, BadFile, "not those that its list names"),
        (beginning_late, NodeRefused, "Entry 1 is missing"),
    ],
)
def test_a_backup_that_is_not_right_is_not_restored(
    good: Backup,
    tmp_path: Path,
    spoil: Callable[[Path, RecoveryKey], None],
    error: type[ClientError],
    words: str,
) -> None:
    share = tmp_path / "share"
    shutil.copytree(good.share, share)
    spoil(share, RecoveryKey.parse(good.key))
    with pytest.raises(error, match=words):
        good.bring_back(share)
    assert stage(good.seat) is Stage.NO_SCHOOL
    assert good.bring_back(good.share).epoch == 2, "the failed attempt does not block the next one"


def test_another_schools_recovery_key(good: Backup) -> None:
    with pytest.raises(BadInput, match="another school"):
        good.bring_back(good.share, RecoveryKey.generate().text)
    assert stage(good.seat) is Stage.NO_SCHOOL


def test_a_node_that_dies_in_mid_restore_begins_anew_and_the_good_backup_then_comes_back(
    good: Backup,
) -> None:
    backup = folders.read_list(the_list(good.share))
    school, key = the_list(good.share).parent, RecoveryKey.parse(good.key).sealing

    async def die() -> None:
        link = good.seat.link
        await link.call(BeginRestore())
        for part in backup.parts:
            if part.kind is PartKind.ENTRIES:
                content = folders.open_part(school, backup.header, part, key)
                reached = await link.call(RestoreEntries(content))
                assert await link.call(RestoreEntries(content)) == reached, "every request may be repeated"
        file = Provisioning(bytes(32), (Seed("127.0.0.1", 1, 2, bytes(32)),), bytes(32))
        with pytest.raises(NodeRefused, match="brought back"):
            await link.call(JoinSchool(file.to_json()))
        good.seat.kill()
        await good.seat.restart()

    asyncio.run(die())
    assert stage(good.seat) is Stage.NO_SCHOOL
    assert good.bring_back(good.share).epoch == 2
    assert stage(good.seat) is Stage.READY


def test_a_restored_school_is_backed_up_and_restored_once_more(good: Backup, tmp_path: Path) -> None:
    """Its ledger has a restart in it."""
    good.bring_back(good.share)
    share = tmp_path / "share"
    share.mkdir()
    (third,) = make_seats(tmp_path / "third", ("O",))

    async def run() -> None:
        admin = await signin.sign_in(
            good.seat.link, login="ines", passphrase=good.passphrase, user_data=good.seat.user_data
        )
        await back_up(admin, share)
        third.start()
        await third.ready()

    asyncio.run(run())
    good.seat = third
    try:
        assert good.bring_back(share).epoch == 3
        assert stage(third) is Stage.READY
    finally:
        third.close()

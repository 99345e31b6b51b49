"""Resets a student of a classroom, and takes the school back to before that."""

from pathlib import Path

from lms_desktop.client.machines.repair import RepairKeys
from lms_desktop.client.session import Session
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.people.accounts import reset
from tests.support.recovery.backups import repair_school
from tests.support.recovery.drills import settle


async def reinvite_mia(room: Classroom) -> Session:
    admin = await sign_in(room.school, "ines")
    return await room.school.first_sign_in(room.school.nodes[0], await reset(admin, "mia"))


async def go_back(room: Classroom, backups: Path, until_ms: int) -> None:
    node, *others = room.school.nodes
    kit = read_recovery_key(room.school.folder / "recovery-kit.pdf")
    keys = RepairKeys(kit, "ines", room.passphrase("ines"))
    await repair_school(node.link, keys, backups, until_ms=until_ms)
    await settle(node)
    for other in others:
        await repair_school(other.link, keys, choose=lambda history: history.epoch == 2)
    await settle(node, *others)

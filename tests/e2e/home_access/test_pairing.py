"""Pairing codes, and the life of a grant on real nodes."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client.errors import InvalidInputError, NodeRequestError, SignInError
from lms_desktop.client.home_access.devices import load_devices, open_device_session, revoke_device
from lms_desktop.client.home_access.pairing import claim_pairing, offer_pairing, withdraw_pairing
from lms_desktop.client.recovery.lost_changes import count_lost_changes, load_lost_changes
from lms_desktop.client.recovery.restorer import restore_changes
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.pairing import ClaimPairing
from lms_desktop.school.audit.audit import list_erasable_entries
from lms_desktop.school.home_access.devices import get_grant
from lms_desktop.trust.devices import DeviceKey, PairingClaim
from lms_desktop.trust.primitives import EncryptionKey, SigningKey
from tests.e2e.home_access.devices import claim, enable_access
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.machines.disk_scan import find_secrets
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, restore_school
from tests.support.recovery.orphans import abandoned_history


@async_test
async def test_code_from_another_computer_works_once_and_revoking_erases_the_grant(
    lab: Classroom, tmp_path: Path
) -> None:
    student = lab.students[0]
    await enable_access(lab.admin, student)
    pairing = await offer_pairing(student, label="A very green phone")

    def on_disk(secret: bytes) -> bool:
        return any(find_secrets(node.folder, {"secret": secret}) for node in lab.school.nodes)

    assert not on_disk(pairing.device)
    results = await asyncio.gather(*(claim(lab.admin, pairing.url) for _ in range(3)), return_exceptions=True)
    (device,) = [result for result in results if isinstance(result, DeviceKey)]
    assert [error.code for error in results if isinstance(error, NodeRequestError)] == ["pairing_expired"] * 2
    (grant,) = await lab.admin.query(get_grant, device.public)
    session = await open_device_session(lab.admin.link, device, grant, tmp_path)
    assert (session.person, session.keys.signing.seed) == (student.person, student.keys.signing.seed)
    assert on_disk(grant.wrapped[40:70])
    assert not on_disk(pairing.code)

    await revoke_device(student, device.public)

    async def is_erased() -> bool:
        return not on_disk(grant.wrapped[40:70]) and not on_disk(b"A very green phone")

    await eventually(is_erased)


@async_test
async def test_only_the_latest_open_code_works(classroom: Classroom) -> None:
    admin, student = classroom.admin, classroom.students[0]

    async def assert_refused(url: str) -> None:
        with pytest.raises(NodeRequestError, match="expired or has been used"):
            await claim(admin, url)

    await enable_access(admin, student)
    with pytest.raises(InvalidInputError):
        await offer_pairing(classroom.instructor, label="Phone")
    replaced, withdrawn = [await offer_pairing(student, label="Phone") for _ in range(2)]
    await assert_refused(replaced.url)
    await withdraw_pairing(student, withdrawn)
    await assert_refused(withdrawn.url)
    expired = await offer_pairing(student, label="Phone", lifetime_s=1)
    await asyncio.sleep(1)  # Polling would use the code.
    await assert_refused(expired.url)

    pairing = await offer_pairing(student, label="Phone")
    with pytest.raises(SignInError):
        await claim(admin, pairing.url[:-1])
    forged = PairingClaim(pairing.code, EncryptionKey.generate().public)
    with pytest.raises(NodeRequestError):
        await admin.link.call(ClaimPairing(forged.sign(admin.cluster_id, SigningKey.generate()).raw))
    assert not await load_devices(student, student.person.number)

    async def lose_first_answer(request: ClaimPairing) -> bytes:
        await admin.link.call(request)
        await withdraw_pairing(student, pairing)  # The lab app closes its dialog.
        return await admin.link.call(request)

    device = await claim_pairing(pairing.url.partition("=")[2].lower(), admin.cluster_id, lose_first_answer)
    assert [row.public for row in await load_devices(student, student.person.number)] == [device.public]


@async_test
async def test_code_is_not_used_up_without_a_quorum(lab: Classroom) -> None:
    await enable_access(lab.admin, lab.students[0])
    pairing, others = await offer_pairing(lab.students[0], label="Phone"), lab.school.nodes[1:]
    for node in others:
        await lab.school.kill(node)
    with pytest.raises(NodeRequestError, match="Open the link again"):
        await claim(lab.admin, pairing.url)
    await asyncio.gather(*(node.restart() for node in others))
    await wait_for_voters(lab.school.nodes)
    assert (await claim(lab.admin, pairing.url)).public == pairing.device


@async_test
async def test_restore_keeps_devices_and_replays_the_purge_of_a_revoked_one(
    classroom: Classroom, tmp_path: Path
) -> None:
    admin, student = classroom.admin, classroom.students[0]
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))

    async def is_purged() -> bool:
        return len(await admin.query(list_erasable_entries, student.person.number)) == 1

    try:
        await enable_access(admin, student)
        kept, lost = [await claim(admin, (await offer_pairing(student, label=name)).url) for name in "AB"]
        await revoke_device(admin, lost.public)
        await eventually(is_purged)
        await back_up(admin, share)
        await machine.restart()
        await restore_school(
            machine.link,
            backup=next(share.glob("*/*.list")),
            recovery_key=read_recovery_key(classroom.school.folder / "recovery-kit.pdf"),
            username="ines",
            passphrase=next(row.passphrase for row in classroom.school.people if row.username == "ines"),
        )
        assert not await machine.link.query(get_grant, lost.public)
        (grant,) = await machine.link.query(get_grant, kept.public)
        assert (await open_device_session(machine.link, kept, grant, tmp_path)).person == student.person
    finally:
        machine.close()


@async_test
async def test_removals_that_a_recovery_undoes_are_offered_to_their_authors(classroom: Classroom) -> None:
    school, authors = classroom.school, (classroom.students[0], classroom.admin)

    student, admin = authors
    await enable_access(admin, student)
    devices = [await claim(admin, (await offer_pairing(student, label=name)).url) for name in "AB"]
    async with abandoned_history(classroom):
        for author, device in zip(authors, devices, strict=True):
            await revoke_device(author, device.public)
    await wait_for_voters(school.nodes)
    await eventually(lambda: count_lost_changes(admin))
    for author in authors:
        session = await sign_in(school, author.person.username, school.nodes[0])
        assert await restore_changes(session, (await load_lost_changes(session)).own) == {}
    assert await load_devices(admin, student.person.number) == []

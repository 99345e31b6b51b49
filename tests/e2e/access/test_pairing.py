"""Pairing codes, and the life of a grant on real nodes."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client.access.devices import load_devices, open_device_session, revoke_device
from lms_desktop.client.access.pairing import claim_pairing, offer_pairing, withdraw_pairing
from lms_desktop.client.errors import InvalidInputError, NodeRequestError, SignInError
from lms_desktop.protocol.pairing import ClaimPairing
from lms_desktop.school.access.devices import get_grant
from lms_desktop.trust.devices import DeviceKey, PairingClaim
from lms_desktop.trust.primitives import EncryptionKey, SigningKey
from tests.e2e.access.devices import claim, enable_access
from tests.e2e.lab import Classroom
from tests.support.disk_scan import find_secrets
from tests.support.polling import eventually


def test_code_from_another_computer_works_once_and_revoking_erases_the_grant(
    lab: Classroom, tmp_path: Path
) -> None:
    async def run() -> None:
        student = lab.students[0]
        await enable_access(lab.admin, student)
        pairing = await offer_pairing(student, label="A very green phone")

        def on_disk(secret: bytes) -> bool:
            return any(find_secrets(node.folder, {"secret": secret}) for node in lab.school.nodes)

        assert not on_disk(pairing.device)
        results = await asyncio.gather(
            *(claim(lab.admin, pairing.url) for _ in range(3)), return_exceptions=True
        )
        (device,) = [result for result in results if isinstance(result, DeviceKey)]
        assert [error.code for error in results if isinstance(error, NodeRequestError)] == [
            "pairing_expired"
        ] * 2
        (grant,) = await lab.admin.query(get_grant, device.public)
        session = await open_device_session(lab.admin.link, device, grant, tmp_path)
        assert (session.person, session.keys.signing.seed) == (student.person, student.keys.signing.seed)
        assert on_disk(grant.wrapped[40:70])
        assert not on_disk(pairing.code)

        await revoke_device(student, device.public)

        async def is_erased() -> bool:
            return not on_disk(grant.wrapped[40:70]) and not on_disk(b"A very green phone")

        await eventually(is_erased)

    asyncio.run(run())


def test_only_the_latest_open_code_works(classroom: Classroom) -> None:
    async def run() -> None:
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

        device = await claim_pairing(
            pairing.url.partition("=")[2].lower(), admin.cluster_id, lose_first_answer
        )
        assert [row.public for row in await load_devices(student, student.person.number)] == [device.public]

    asyncio.run(run())

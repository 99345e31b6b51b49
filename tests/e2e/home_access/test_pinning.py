"""A paired device encrypts only to staff keys that a gateway cannot have substituted."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import course, staff
from lms_desktop.client.errors import UntrustedKeyError
from lms_desktop.client.home_access.devices import open_device_session, refresh_pins
from lms_desktop.client.people import people
from lms_desktop.client.session import Role, Session
from lms_desktop.school.courses.courses import Course, list_staff_keys
from lms_desktop.school.home_access.devices import DeviceKind, PinsRow, get_device_pins, get_grant
from lms_desktop.school.people.people import get_person_keys
from lms_desktop.trust.devices import DeviceKey, PinnedKey, StaffPins
from lms_desktop.trust.item_encryption import CourseKey
from lms_desktop.trust.primitives import SigningKey
from tests.client import pdfs
from tests.e2e.home_access.devices import enable_access
from tests.e2e.lab import Classroom, new_assignment, submit_file
from tests.support.async_tests import async_test
from tests.support.people.devices import grant_device


async def pair(classroom: Classroom, folder: Path) -> Session:
    student, device = classroom.students[0], DeviceKey.generate()
    await enable_access(classroom.admin, student)
    await grant_device(student, device, DeviceKind.BROWSER, "Phone")
    (grant,) = await student.query(get_grant, device.public)
    return await open_device_session(student.link, device, grant, folder)


@async_test
async def test_substituted_keys_are_refused(
    classroom: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    earlier = await pair(classroom, tmp_path)
    me, assignment = earlier.person.number, await new_assignment(classroom)
    old_keys = await earlier.query(list_staff_keys, classroom.course, (me,))
    old_pins = await earlier.query(get_device_pins, me, earlier.pinned_device or b"")
    await staff.set_staff(
        classroom.instructor, course=classroom.course, people=[classroom.instructor.person.number]
    )
    phone = await pair(classroom, tmp_path)
    (real,) = await phone.query(list_staff_keys, classroom.course, (me,))
    (own,) = await phone.query(get_person_keys, me)
    attacker, (key, _) = SigningKey.generate(), CourseKey.create(phone.cluster_id, classroom.course, 3)
    fake = replace(real, generation=3, public=key.public, signature=key.sign(attacker))
    pins = StaffPins((PinnedKey(classroom.course, 3, key.public),), ())
    fake_pins = PinsRow(pins.sign(phone.cluster_id + (phone.pinned_device or b""), attacker).raw)
    attacks: list[dict[object, object]] = [
        {list_staff_keys: [replace(real, public=key.public)]},
        {list_staff_keys: [replace(real, public=key.public, group=7)]},
        {list_staff_keys: [fake]},
        {list_staff_keys: [fake], get_device_pins: []},
        {list_staff_keys: [fake], get_device_pins: [fake_pins]},
        {list_staff_keys: old_keys},
        {list_staff_keys: old_keys, get_device_pins: old_pins},
    ]
    honest, file = phone.link.query, pdfs.sample(tmp_path)

    def answer_with(lies: dict[object, object]) -> None:
        async def query(function: Any, *args: Any, **kwargs: Any) -> object:
            return lies[function] if function in lies else await honest(function, *args, **kwargs)

        monkeypatch.setattr(phone.link, "query", query)

    for lies in attacks:
        answer_with(lies)
        with pytest.raises(UntrustedKeyError):
            await submit_file(phone, assignment, file)
    answer_with({get_person_keys: [replace(own, encryption=key.public)]})
    assert (await phone.decryptor.student_recipient(0, me)).public == own.encryption
    assert (await submit_file(phone, assignment, file)).code == 0


@async_test
async def test_new_keys_need_a_pinned_instructor_or_a_lab_sign_in(
    classroom: Classroom, tmp_path: Path
) -> None:
    phone, instructor = await pair(classroom, tmp_path), classroom.instructor
    me = phone.person.number
    await staff.save_group(
        instructor, course=classroom.course, group=None, title="A", students=[me], assistants=[]
    )
    assert (await phone.decryptor.staff_recipient(classroom.course, me)).group
    await staff.set_staff(instructor, course=classroom.course, people=[instructor.person.number])
    for student in (0, me):
        assert (await phone.decryptor.staff_recipient(classroom.course, student)).key == 2

    invitation = await people.add_person(
        classroom.admin, person=people.NewPerson("Nia", "nia", Role.INSTRUCTOR)
    )
    newcomer = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    music = (await course.create_course(newcomer, Course("Music", "", ""))).record_id
    await course.enrol(newcomer, course=music, students=(me,))
    with pytest.raises(UntrustedKeyError):
        await phone.decryptor.staff_recipient(music, me)
    await refresh_pins(classroom.students[0])
    assert await phone.decryptor.staff_recipient(music, me) == await newcomer.decryptor.staff_recipient(music)

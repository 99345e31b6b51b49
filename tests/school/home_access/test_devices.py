"""The rules of access settings and device grants."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from lms_desktop.school.audit.audit import Purge, list_erasable_entries
from lms_desktop.school.home_access.devices import (
    MAX_DEVICES,
    DeviceKind,
    DeviceRenew,
    DeviceRevoke,
    ended_grant_entries,
    get_device_pins,
    get_grant,
    list_devices,
)
from lms_desktop.school.home_access.settings import AccessSet, gateway_machine
from lms_desktop.school.machines.lifecycle import shift_timestamps_back
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.appearance import AppearanceSet
from lms_desktop.school.people.people import PersonSetActive, PersonSetRole, Role
from tests.school.first_week import reset_person_keys
from tests.school.world import ACCESS, ADMIN, DAY, MACHINE_A, Classroom, World, make_grant

PHONE = make_grant("Phone")
ACCOUNT = make_grant("ann", DeviceKind.SCHOOL_ACCOUNT)


@pytest.fixture
def school(classroom: Classroom) -> World:
    classroom.world.accept(ADMIN, AccessSet(ACCESS))
    return classroom.world


def test_everything_is_off_by_default(classroom: Classroom) -> None:
    assert gateway_machine(classroom.world.db) is None
    for grant in (PHONE, ACCOUNT):
        assert classroom.world.reject(classroom.ann, grant) is Outcome.DEVICE_NOT_ALLOWED


def test_gateway_needs_an_address_and_a_storage_node(school: World) -> None:
    for settings in (replace(ACCESS, url=""), replace(ACCESS, machine=None), replace(ACCESS, machine=ADMIN)):
        assert school.reject(ADMIN, AccessSet(settings)) is Outcome.INVALID_GATEWAY


def erase_person(world: World, person: int) -> None:
    """The administrator's list of entries was made before the grant committed."""
    index = world.apply(person, AppearanceSet("dark", 100)).context.index
    world.accept(ADMIN, Purge((index,), "Left", person))


ENDINGS: dict[str, Callable[[World, int], object]] = {
    "owner": lambda world, person: world.accept(person, DeviceRevoke(PHONE.public)),
    "administrator": lambda world, _: world.accept(ADMIN, DeviceRevoke(PHONE.public)),
    "key reset": lambda world, person: reset_person_keys(world, person, "again"),
    "deactivation": lambda world, person: world.accept(ADMIN, PersonSetActive(person, False)),
    "promotion": lambda world, person: world.accept(ADMIN, PersonSetRole(person, Role.INSTRUCTOR)),
    "erasure": erase_person,
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_ended_grant_is_gone_for_good(classroom: Classroom, school: World, ending: str) -> None:
    person = classroom.outsider
    index = school.apply(person, PHONE).context.index
    school.accept(classroom.ann, ACCOUNT)
    assert school.reject(MACHINE_A, Purge((index,), "Ended")) is Outcome.NOT_ADMINISTRATOR
    ENDINGS[ending](school, person)
    school.accept(ADMIN, PersonSetActive(person, True))
    school.accept(ADMIN, PersonSetRole(person, Role.STUDENT))
    assert not get_grant(school.db, PHONE.public)
    assert not any(PHONE.wrapped in row for row in school.tables()["school_devices"])
    assert school.reject(person, DeviceRenew(PHONE.public, 10)) is Outcome.UNKNOWN_DEVICE
    assert ended_grant_entries(school.db, school.now) == [index]
    assert school.reject(MACHINE_A, Purge((index,), "Ended", person)) is Outcome.NOT_ADMINISTRATOR
    school.accept(MACHINE_A, Purge((index,), "Ended"))
    assert not ended_grant_entries(school.db, school.now)
    assert get_grant(school.db, ACCOUNT.public)


def test_grant_counts_as_personal_data(classroom: Classroom, school: World) -> None:
    index = school.apply(classroom.ann, PHONE).context.index
    assert [row.position for row in list_erasable_entries(school.db, classroom.ann) if row.own] == [index]


def test_turning_access_off_ends_only_school_sign_in_grants(classroom: Classroom, school: World) -> None:
    for grant in (PHONE, ACCOUNT):
        school.accept(classroom.ann, grant)
    school.accept(ADMIN, AccessSet(replace(ACCESS, gateway_enabled=False, school_sign_in=False)))
    assert [row.label for row in list_devices(school.db, classroom.ann, school.now)] == ["Phone"]


def test_grant_expires_unless_renewed(classroom: Classroom, school: World) -> None:
    ann = classroom.ann
    index = school.apply(ann, PHONE).context.index
    school.accept(ann, ACCOUNT)
    school.now += 20 * DAY
    school.accept(ann, DeviceRenew(PHONE.public, pins=b"new"))
    school.accept(ann, DeviceRenew(ACCOUNT.public, 30))
    assert get_device_pins(school.db, ann, PHONE.public)[0].pins == b"new"
    assert not get_device_pins(school.db, classroom.bo, PHONE.public)
    school.now += 20 * DAY
    assert [row.label for row in list_devices(school.db, ann, school.now)] == ["ann"]
    assert school.reject(ann, DeviceRenew(PHONE.public, 30)) is Outcome.UNKNOWN_DEVICE
    assert ended_grant_entries(school.db, school.now) == [index]


def test_fast_clock_does_not_prolong_a_grant(classroom: Classroom, school: World) -> None:
    today = school.now
    school.now += 1_000 * DAY
    school.accept(classroom.ann, PHONE)
    shift_timestamps_back(school.db, school.now - DAY, school.now, 1_000 * DAY)
    assert (get_grant(school.db, PHONE.public)[0].expires - today) // DAY == PHONE.days


def test_devices_are_unique_and_limited(classroom: Classroom, school: World) -> None:
    school.accept(classroom.ann, PHONE)
    assert school.reject(classroom.bo, PHONE) is Outcome.KEY_TAKEN
    for number in range(1, MAX_DEVICES):
        school.accept(classroom.ann, make_grant(f"Phone {number}"))
    assert school.reject(classroom.ann, ACCOUNT) is Outcome.TOO_MANY_DEVICES
    school.accept(classroom.ann, DeviceRevoke(PHONE.public))
    school.accept(classroom.ann, ACCOUNT)

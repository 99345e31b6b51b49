"""Copies of a school template are working schools that share no state."""

import asyncio

import pytest

from lms_desktop.client import signin
from lms_desktop.client.people import people
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.school.people import KeysRow
from tests.templates import Template, Templates


async def found(school: DemoSchool) -> bytes:
    return (await school.found()).cluster_id


async def add_instructor(school: DemoSchool) -> None:
    seat, (person,) = school.seats[-1], school.people
    assert not (await seat.status()).alarms
    assert not await seat.link.query(KeysRow, "sign_in", INSTRUCTOR.login)
    admin = await signin.sign_in(
        seat.link, login=person.login, passphrase=person.passphrase, user_data=seat.user_data
    )
    await school.first_sign_in(seat, await people.add_person(admin, person=INSTRUCTOR))


@pytest.mark.parametrize("seats", ["A", "ABC"])
def test_a_template_is_built_once_and_copies_do_not_share_writes(templates: Templates, seats: str) -> None:
    template = Template(f"self-test-{seats}", found, tuple(seats))
    cluster_ids = set()
    for _ in range(2):
        with templates.copy(template) as (school, cluster_id):
            asyncio.run(add_instructor(school))
            cluster_ids.add(cluster_id)
    assert len(cluster_ids) == 1

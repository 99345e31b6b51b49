"""The list of people, from a real ledger."""

from typing import Any, cast

from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from tests.client.fake_session import FakeSession
from tests.school.world import ADMIN, Classroom
from tests.support.async_tests import async_test


@async_test
async def test_listing_people_needs_a_constant_number_of_queries() -> None:
    class_ = Classroom()
    session = FakeSession(class_.world, ADMIN, Role.ADMINISTRATOR)

    async def courses() -> dict[str, tuple[str, ...]]:
        session.queries.clear()
        return {row.username: row.courses for row in await people.list_accounts(cast(Any, session))}

    assert (await courses())["ann"] == ("History",)
    before = list(session.queries)
    for title in ("Art", "Maps"):
        class_.world.add_course(class_.instructor, class_.ann, title=title)
    assert (await courses())["ann"] == ("Art", "History", "Maps")
    assert (await courses())["tess"] == ("Art", "History", "Maps")
    assert (await courses())["ada"] == ()
    assert session.queries == before

"""A school that has just been created."""

from msgspec.structs import replace

from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.demo.content.terms import define_terms
from lms_desktop.demo.school import DemoSchool
from lms_desktop.protocol.local import CreateSchool, GetStatus
from tests.support.async_tests import async_test


@async_test
async def test_first_step_succeeds_although_the_first_election_is_slow(tmp_path, monkeypatch):
    school = DemoSchool(tmp_path, ("A",))
    link = school.nodes[0].link
    call = link.call
    statuses_before_election = 3

    async def call_before_election(request, **options):
        nonlocal statuses_before_election
        response = await call(request, **options)
        if isinstance(request, GetStatus) and statuses_before_election:
            statuses_before_election -= 1
            return replace(response, quorum=False)
        return response

    monkeypatch.setattr(link, "call", call_before_election)
    try:
        administrator = await school.create()
        await define_terms(administrator)
        assert len(await load_terms(administrator)) == 2
    finally:
        school.close()


@async_test
async def test_passphrase_is_returned_although_the_first_status_fails(tmp_path, monkeypatch):
    school = DemoSchool(tmp_path, ("A",))
    link = school.nodes[0].link
    call = link.call
    failures = []

    async def fail_once(request, **options):
        if isinstance(request, CreateSchool):
            failures.append(NodeUnreachableError("The service did not respond."))
        if isinstance(request, GetStatus) and failures:
            raise failures.pop()
        return await call(request, **options)

    monkeypatch.setattr(link, "call", fail_once)
    try:
        await school.create()
        assert school.people[0].passphrase
    finally:
        school.close()

"""The latest-value store on real nodes."""

import asyncio
import os

import pytest

from lms_desktop.client.audit import erasure
from lms_desktop.client.autosaves.latest_values import put_value, read_values
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.session import Session
from lms_desktop.protocol.latest_values import ValueAck
from tests.e2e.lab import Classroom
from tests.e2e.value_writers import writer
from tests.support.async_tests import async_test
from tests.support.polling import eventually


async def contents(session: Session) -> list[bytes]:
    return [received.value.ciphertext for received in await read_values(session, "test", 1)]


@pytest.mark.slow
@async_test
async def test_value_is_acknowledged_only_with_a_second_copy_and_outlives_its_computer(
    lab: Classroom,
) -> None:
    a, b, c = lab.school.nodes
    (student,) = lab.students
    a.kill()
    b.kill()
    value = await writer(student).sign(b"answer")
    assert await put_value(student, value, wait_s=0.1) == ValueAck(1, durable=False)
    c.kill()
    await asyncio.gather(a.restart(), c.restart())

    async def is_replicated_unasked() -> bool:
        return any(value.raw in path.read_bytes() for path in a.data.glob("values-*"))

    await eventually(is_replicated_unasked)
    assert await put_value(student, value, wait_s=10) == ValueAck(2, durable=True)
    c.kill()
    assert await contents(lab.instructor) == [b"answer"]


@async_test
async def test_reads_span_pages(classroom: Classroom) -> None:
    student = classroom.students[0]
    written = [bytes([number]) * 700_000 for number in range(5)]
    for content in written:
        assert (await put_value(student, await writer(student, content[:1]).sign(content))).durable
    assert sorted(await contents(classroom.instructor)) == written


@async_test
async def test_erasure_removes_values_from_disk_and_they_cannot_return(classroom: Classroom) -> None:
    student, other = classroom.students
    value = await writer(student).sign(os.urandom(64))
    await put_value(student, value)
    await put_value(other, await writer(other).sign(b"kept"))
    person = student.person.number
    content = await erasure.find_personal_content(classroom.admin, person=person)
    await erasure.erase_names(classroom.admin, person=person, entries=content.names, reason="Asked")

    async def is_erased() -> bool:
        files = classroom.school.nodes[0].data.glob("values-*")
        return not any(value.ciphertext in path.read_bytes() for path in files)

    await eventually(is_erased)
    with pytest.raises(NodeRequestError, match="erased"):
        await put_value(student, value)
    assert await contents(classroom.instructor) == [b"kept"]

"""Steps and assertions that the tests on shaped links share."""

import asyncio
import hashlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lms_desktop.cli import verify
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.protocol.local import ItemState, OutboxItem
from tests.e2e.lab import WAIT_S, has_blob, read_single_file, sha256_of, sign_in, submit_file
from tests.support.machines.network import Link
from tests.support.machines.two_rooms import POLL_S, Computer, TwoRoomSchool
from tests.support.polling import eventually

MB = 1_000_000


async def submit_durably(school: TwoRoomSchool, student: Session, path: Path) -> OutboxItem:
    """Submit a file once, and assert that it becomes durable without the student's help."""
    item = await submit_file(student, school.lab.assignment, path, until=ItemState.DURABLE)
    assert item.state is ItemState.DURABLE
    return item


async def assert_stored(school: TwoRoomSchool, student: Session, item: OutboxItem, path: Path) -> None:
    """Assert that the running storage nodes have the file as the student's only version, with a receipt."""
    manifest = item.manifest
    assert manifest is not None
    await eventually(lambda: all(has_blob(node, manifest) for node in school.running_storage_nodes))
    node = school.running_storage_nodes[-1]
    await node.catch_up()
    elsewhere = await sign_in(school, student.person.username, node)
    (version,) = (await load_assignment_details(elsewhere, assignment=school.lab.assignment)).versions
    stored = await read_single_file(await submit.open_own_submission(elsewhere, version=version))
    assert hashlib.sha256(stored).digest() == sha256_of(path)

    receipt = await receipts.load_receipt(student, version=version, timeout_s=WAIT_S)
    saved = path.with_suffix(".lms")
    saved.write_bytes(receipt.raw)
    arguments = [str(saved), "--file", str(path), "--data", str(node.data)]
    with ThreadPoolExecutor(1, initializer=school.network.enter, initargs=(node.index,)) as thread:
        assert await asyncio.wrap_future(thread.submit(verify.main, arguments)) == verify.EXIT_VALID


async def wait_for_traffic(link: Link, size: int) -> None:
    """Wait until `size` more bytes have crossed a link."""
    target = link.carried_bytes() + size
    async with asyncio.timeout(WAIT_S):
        while link.carried_bytes() < target:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)


async def chosen_storage_node(school: TwoRoomSchool, size: int) -> Computer:
    """Wait until `size` more bytes have crossed the uplink, and return the storage node that was busiest."""
    before = {node.name: node.cable.carried_bytes() for node in school.nodes}
    await wait_for_traffic(school.network.uplink, size)
    return max(school.nodes, key=lambda node: node.cable.carried_bytes() - before[node.name])

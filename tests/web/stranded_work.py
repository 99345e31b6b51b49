"""Leaves a student's work waiting at the gateway, and lists what the school later rejects."""

import asyncio

from lms_desktop.client.session import Session
from lms_desktop.protocol.local import ItemState, ListOutbox, OutboxItem
from lms_desktop.trust.receipts import ArrivalReceipt
from tests.e2e.lab import sign_in
from tests.support.polling import eventually
from tests.web.phone import ESSAY, SCAN, Phone


async def strand_work(phone: Phone) -> tuple[ArrivalReceipt, Session]:
    """Submit at night, and start the school without the gateway. Also return the administrator."""
    lab = phone.classroom
    gateway, *others = lab.school.nodes
    for node in others:
        node.kill()
    async with phone.tab() as app:
        await app.uploads.add(lab.assignment, "Essay", [SCAN, ESSAY])
        (arrival,) = await eventually(lambda: app.uploads.arrivals(lab.assignment))
        await phone.home.admin.status()
        assert await app.uploads.list() == []
    gateway.kill()
    await asyncio.gather(*(node.restart() for node in others))

    async def has_quorum() -> bool:
        return all([(await node.status()).quorum for node in others])

    await eventually(has_quorum)
    return arrival, await sign_in(lab.school, "ines", others[0])


async def list_rejected(session: Session, author: int) -> list[OutboxItem]:
    """Return an author's rejected commands in the outbox of the session's computer."""
    items = await session.link.call(ListOutbox(author))
    return [item for item in items if item.state is ItemState.REJECTED]

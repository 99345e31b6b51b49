"""Which commands wait for those of their author's other client sessions."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS
from lms_desktop.node.outbox.causal_order import CausalOrder
from lms_desktop.node.outbox.dispatcher import OutboxDispatcher
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.school.courses.drafts import DraftDelete
from lms_desktop.school.schema import derive_record_id
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from tests.node.outbox.items import CLUSTER, KEY, always_valid
from tests.support.async_tests import async_test


def item(
    session: bytes,
    *,
    author: int = 7,
    names: int = 1,
    kind: int = DraftDelete.KIND,
    blob: bytes | None = None,
) -> Item:
    envelope = Envelope(author, session * CLIENT_SESSION_BYTES, 0, kind, DraftDelete(names).body())
    return Item(envelope, blob, "", queued_ms=1000)


EDIT = item(b"a")
UPLOAD = item(b"a", blob=bytes(32))


@pytest.mark.parametrize(
    ("seen", "later", "waits"),
    [
        pytest.param(EDIT, item(b"b"), True, id="another session"),
        pytest.param(EDIT, item(b"a"), False, id="a session orders itself"),
        pytest.param(EDIT, item(b"b", author=8), False, id="another author"),
        pytest.param(EDIT, item(b"b", kind=Submission.KIND), False, id="a submission"),
        pytest.param(UPLOAD, item(b"b"), False, id="an unrelated upload"),
        pytest.param(UPLOAD, item(b"b", names=derive_record_id(*UPLOAD.key)), True, id="a named upload"),
    ],
)
def test_a_command_waits_only_for_what_it_may_build_on(seen: Item, later: Item, waits: bool) -> None:
    pending = {seen.key}
    order = CausalOrder(pending.__contains__)
    order.mark_seen(seen)
    order.add(later)
    assert order.blocks(later) is waits
    pending.clear()
    assert not order.blocks(later)


def test_a_clock_that_was_set_back_does_not_reorder_waiting_edits() -> None:
    order = CausalOrder(lambda _key: True)
    order.mark_seen(EDIT)
    assert order.queue_time(7, now_ms=5) > EDIT.queued_ms
    order.remove(EDIT.key)
    assert order.queue_time(7, now_ms=5) == 5


@async_test
async def test_edits_that_are_saved_together_and_read_at_once_do_not_wait_for_each_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host: Any = SimpleNamespace(
        leader=None,
        alarms=(),
        timeouts=DEFAULT_TIMEOUTS,
        clock=SimpleNamespace(utc_ms=lambda: 1000),
        ledger=SimpleNamespace(outcome=lambda *_key: None, next_seq=lambda *_session: 0),
    )
    unused: Any = None
    monkeypatch.setattr(OutboxDispatcher, "_signature_check", lambda *_: always_valid)
    outbox = Outbox.open(tmp_path)
    dispatcher = OutboxDispatcher(outbox, host, unused, unused, lambda _item: None)
    envelopes = [item(session).envelope.sign(CLUSTER, KEY) for session in (b"a", b"b")]
    saves = [dispatcher.submit(envelope.raw, None, "") for envelope in envelopes]

    while not outbox.items:  # noqa: ASYNC110  # An event would wake this task one iteration too late.
        await asyncio.sleep(0)
    for edit in outbox.items.values():  # A tentative read, at the first moment at which it finds the edits.
        dispatcher.order.mark_seen(edit)
    edits = await asyncio.gather(*saves)

    blocked = [dispatcher.order.blocks(edit) for edit in edits]
    dispatcher.close()
    await outbox.close()
    assert blocked == [False, False]

"""Which commands wait for those of their author's other client sessions."""

import pytest

from lms_desktop.node.outbox.causal_order import CausalOrder
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.school.courses.drafts import DraftDelete
from lms_desktop.school.schema import derive_record_id
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope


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

"""The hint shown for work that is still syncing."""

from lms_desktop.views.submissions.sync_status import PendingItem, pending_items_hint

SENT = PendingItem("sent", "Hand-in", 1, "Syncing", "accent")
ACCEPTED = PendingItem("accepted", "Hand-in", 1, "Received by the school", "accent", accepted=True)


def test_hint_distinguishes_accepted_from_sending() -> None:
    assert "until your work is received" in pending_items_hint([SENT])
    hint = pending_items_hint([ACCEPTED])
    assert "Received work already counts." in hint
    assert "until your work is received" not in hint
    assert hint in pending_items_hint([SENT, ACCEPTED])


def test_a_teacher_who_works_alone_may_switch_the_computer_off() -> None:
    hint = pending_items_hint([SENT, ACCEPTED], can_switch_off=True)
    assert "You can switch this computer off." in hint
    assert "Keep this computer on" not in hint

"""However a user leaves, work that only this computer has is never called saved or synced."""

from contextlib import ExitStack
from dataclasses import replace
from unittest.mock import patch

import pytest

from lms_desktop.client import local_work
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.client.files.autosave_kinds import AutosaveKind, WorkSender
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.protocol.local import GetStatus
from tests.support.polling import eventually
from tests.support.unsent_work import STAFF_WORK, STUDENTS_WORK, TYPED, Desk, refusing
from tests.views.navigation import sign_out
from tests.views.sample_courses import list_students, publish
from tests.views.school import open_session

ONLY_HERE = "this computer only"
SAVED = "Their work has been saved"
NEVER_SYNCED = [
    AutosaveKind[name]
    for name in (
        *("FORM", "GRADE_FORM", "ATTENDANCE_SHEET", "SUBMISSION_NOTE", "DISCUSSION_POST", "TUTOR_QUESTION"),
        *("SELECTION", "PRACTICE_RESULTS", "RECEIPT", "CLAIM_NONCE", "READ_MARKS", "LAST_MESSAGE"),
        *("SCAN_IMPORT", "HIDDEN_NAMES", "UNFINISHED_COPY", "DISCARDED_WORK"),
        *("RESTORE_NOTICE", "OLD_KEY_NOTICE", "RUN_MARKS"),
    )
]
"""Input that waits for its author, and bookkeeping. Any other kind needs an entry in `unsent_work`."""


@pytest.fixture
def refusal():
    with ExitStack() as stack:
        yield stack


def sit_down(app, username, refusal):
    assignment = publish(app)
    session = app.sign_in(username).window.session
    return Desk(
        session,
        app.window.shell.context.workspaces,
        app.run(open_session(app.school, "omar")),
        app.run(get_assignment(session, assignment)).course,
        assignment,
        list_students(app)[0],
        lambda: refusal.enter_context(refusing(session.link)),
    )


def counted(app):
    """Return the people whose work the node counts."""
    return set(app.run(app.window.link.call(GetStatus())).unsent_by)


def end_lesson(app):
    app.run(app.window.shell.lesson_end._sign_out_if_safe())


def time_out(app):
    app.run(app.window._sign_out_if_safe(app.window.shell))


def is_staying(app):
    return app.window.session is not None and not app.window.tasks.is_running("leave")


def farewell(app):
    app.wait_until(lambda: app.window.session is None)
    return app.visible_text(app.window.sign_in_view)


def decline(app, dialog):
    text = app.visible_text(app.dialog(dialog))
    app.press(f"{dialog}.cancel", settle=False)
    return text


@pytest.mark.parametrize("kind", [kind for kind in AutosaveKind if kind not in NEVER_SYNCED])
def test_every_way_of_leaving_knows_of_unsent_work(open_app, kind, refusal, monkeypatch, tmp_path):
    monkeypatch.setattr(local_work, "GRACE_S", 0)
    monkeypatch.setattr(local_work, "REFUSED_GRACE_S", 0)
    username = "omar" if kind in STAFF_WORK else "mia"
    app = open_app("A")
    window = app.window
    desk = sit_down(app, username, refusal)
    app.run((STUDENTS_WORK | STAFF_WORK)[kind](desk))

    window.shell.refresh_edited_files()
    status = app.find("header.status")
    app.wait_until(lambda: status.text().strip() in ("On this computer only", "1 item waiting to sync"))
    window.shell.show_sync_status()
    waiting = app.dialog("waiting")
    app.wait_until(lambda: ONLY_HERE in app.visible_text(waiting) or "Only on" in app.visible_text(waiting))
    assert "All work synced" not in app.visible_text()
    waiting.reject()
    window.sign_out()
    reminder = decline(app, "reminder")
    assert ONLY_HERE in reminder
    assert "close it" not in reminder, "nothing is open in another program"
    app.run(window._confirm_quit())
    assert ONLY_HERE in decline(app, "reminder")

    app.lock()
    app.run(window._confirm_quit())
    assert ONLY_HERE in decline(app, "unsaved_typing")
    if kind in STAFF_WORK:  # Neither End lesson nor the timer signs staff out.
        sign_out(app.unlock(username), reminder=ONLY_HERE)
        assert ONLY_HERE in farewell(app)
        assert counted(app) == {desk.session.person.number}
        return

    with monkeypatch.context() as frozen:
        frozen.setenv("LMS_DESKTOP_UNFROZEN_VOLUME", str(tmp_path))
        time_out(app)
        end_lesson(app)
        assert is_staying(app)
        end_lesson(app.unlock(username))
        assert is_staying(app)
    end_lesson(app)
    assert ONLY_HERE in farewell(app)
    for leave in (end_lesson, time_out):
        app.sign_in(username).lock()
        leave(app)
        assert ONLY_HERE in farewell(app)
    assert counted(app) == {desk.session.person.number}

    refusal.close()
    app.sign_in(username)
    app.run(eventually(lambda: window.shell.local_work.work.is_synced))
    end_lesson(app)
    assert SAVED in farewell(app)
    assert counted(app) == set()


def test_a_healthy_lesson_raises_no_alarm_although_input_stays_here(open_app, refusal, monkeypatch, tmp_path):
    app = open_app("A")
    desk = sit_down(app, "mia", refusal)
    desk.refuse = lambda: None
    for kind, leave in STUDENTS_WORK.items():
        if kind.value.sender is not WorkSender.WORKSPACE:
            app.run(leave(desk))
    app.settle()
    for kind in NEVER_SYNCED:
        if kind not in (AutosaveKind.SELECTION, AutosaveKind.RECEIPT):  # The app would read these at once.
            app.run(desk.session.local_autosaves.save(f"{kind.prefix}1", SavedText(TYPED)))
    assert not app.window.shell.local_work.work.is_stalled
    with monkeypatch.context() as frozen:
        frozen.setenv("LMS_DESKTOP_UNFROZEN_VOLUME", str(tmp_path))
        end_lesson(app)
        assert SAVED in farewell(app)
    assert counted(app) == set()


def test_the_next_student_is_not_told_of_a_classmates_work_and_does_not_clear_it(open_app, refusal):
    app = open_app("A")
    desk = sit_down(app, "mia", refusal)
    app.run(STUDENTS_WORK[AutosaveKind.TYPED_ANSWER](desk))
    sign_out(app, reminder=ONLY_HERE)
    refusal.close()
    status = app.sign_in("zofia").find("header.status")
    app.wait_until(lambda: status.property("tone") == "success")
    end_lesson(app)
    assert SAVED in farewell(app)
    assert counted(app) == {desk.session.person.number}


def test_leaving_needs_no_answer_from_the_node(open_app, refusal):
    app = open_app("A")
    desk = sit_down(app, "mia", refusal)
    answer = desk.workspaces.typed_answer(desk.assignment)
    app.run(answer.load())
    link = desk.session.link
    refusal.enter_context(patch.object(link, "timeouts", replace(link.timeouts, call_s=0.2)))
    app.school.nodes[0].kill()
    with pytest.raises(NodeUnreachableError, match="ask IT"):
        app.run(link.call(GetStatus()))
    answer.edit(TYPED)
    status = app.find("header.status")
    app.wait_until(lambda: status.text().strip() == "On this computer only")
    app.window.shell.show_sync_status()
    waiting = app.dialog("waiting")
    app.wait_until(lambda: "service is not responding" in app.visible_text(waiting))
    assert "Typed answer" in app.visible_text(waiting)
    waiting.reject()
    app.window.sign_out()
    assert "Saved on this computer only: Typed answer" in decline(app, "reminder")
    end_lesson(app)
    assert ONLY_HERE in farewell(app)
    refusal.close()
    app.run(app.school.nodes[0].restart())
    assert counted(app) == {desk.session.person.number}

"""The administrator's dialogs for erasing personal data and audit log entries."""

import pytest

from lms_desktop.client.audit import erasure
from lms_desktop.client.audit.audit import fetch_page
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.school.audit.audit import AuditFilter
from tests.views.actor import Actor

NAME = "Quentin Nobody of 4b"


@pytest.fixture
def ines(open_app) -> Actor:
    return open_app("A").sign_in("ines")


def _select_person(actor: Actor, username: str) -> None:
    table = actor.page.table
    actor.wait_until(lambda: username in [row.username for row in table.rows.rows])
    table.select(next(row.person for row in table.rows.rows if row.username == username))


def test_personal_data_is_erased_after_typed_confirmation(ines: Actor) -> None:
    session = ines.window.session
    ines.run(people.add_person(session, person=NewPerson("quentin", NAME)))
    ines.press("nav.people")
    _select_person(ines, "quentin")
    ines.choose_row_action("people.erase")
    dialog = ines.dialog("erase_person")
    for remainder in ("Existing backups, year archives", "attendance marks", "while they hold unsent work"):
        assert remainder in ines.visible_text(dialog)
    ines.type("erase_person.reason", "They never came")
    ines.type("erase_person.confirmation", "quentin")
    assert dialog.submit_button.isEnabled(), "they may have autosaves or extension reasons"
    dialog.names.setChecked(True)
    assert dialog.submit_button.isEnabled()
    ines.type("erase_person.confirmation", "mia")
    assert not dialog.submit_button.isEnabled()
    ines.type("erase_person.confirmation", "quentin")
    ines.press("erase_person.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("erase_person")
    number = ines.page.table.selected_row().person
    ines.wait_until(lambda: f"former.{number}" in [row.username for row in ines.page.table.rows.rows])
    assert "quentin" not in [row.username for row in ines.page.table.rows.rows]
    audit_text = "\n".join(entry.message for entry in ines.run(fetch_page(session, AuditFilter())).entries)
    assert NAME not in audit_text
    assert "quentin" not in audit_text
    assert "permanently erased the content of 1 item. Reason: They never came" in audit_text


def test_audit_entry_content_can_be_erased(ines: Actor) -> None:
    session = ines.window.session
    ines.run(people.add_person(session, person=NewPerson("quill", NAME)))
    ines.press("nav.audit")
    table = ines.page.table
    ines.wait_until(lambda: any("username quill" in row.message for row in table.rows.rows))
    added = next(row for row in table.rows.rows if "username quill" in row.message)
    table.select(added.position)
    ines.press("audit.erase", settle=False)
    dialog = ines.dialog("erase_entry")
    ines.type("erase_entry.reason", "A wrong name")
    ines.type("erase_entry.confirmation", "0")
    assert not dialog.submit_button.isEnabled()
    ines.type("erase_entry.confirmation", str(added.position))
    ines.press("erase_entry.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("erase_entry")
    ines.wait_until(lambda: "Reason: A wrong name" in ines.page.table.rows.rows[0].message)
    number = next(row.person for row in ines.run(people.list_accounts(session)) if row.username == "erased")
    assert ines.run(erasure.find_personal_content(session, person=number)).names == ()

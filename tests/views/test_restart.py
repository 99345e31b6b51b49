"""Too few machines are on: every screen names those to switch on, an administrator can restart the school."""

import dataclasses

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtWidgets import QLabel, QPushButton

from lms_desktop.client.machines.machines import machines_page
from lms_desktop.client.machines.restarting import Outlook
from lms_desktop.protocol.local import Awaited, LostRecords
from lms_desktop.views.machines.machine_dialogs import RestartDialog
from tests.views.actor import Actor


@pytest.fixture
def ines(seat) -> Actor:
    return seat("A").sign_in("ines")


def test_every_screen_names_the_machines_to_switch_on(ines: Actor) -> None:
    shell = ines.window.shell
    status = ines.run(shell.session.status())
    assert status.quorum
    assert not shell.cut_off.isVisible()
    before = ines.window.sign_in_view.cut_off
    ines.window.keep_on.show_status(replace(status, quorum=False, awaits=Awaited(2, ("A", "B", "C"))))
    assert "Switch on 2 of these: A, B, C," in before.text()
    ines.window.keep_on.show_status(status)
    assert not before.text()
    shell.show_standing(replace(status, quorum=False, awaits=Awaited(1, ("Lab-3", "Lab <b>7</b>"))))
    assert shell.cut_off.isVisible()
    assert "Switch on Lab-3 or Lab <b>7</b>," in shell.cut_off.text()
    assert "Everything can be read" in shell.cut_off.text()
    shell.show_standing(status)
    assert not shell.cut_off.isVisible()


def test_where_most_keepers_forgot_something_it_comes_back_by_a_button_that_says_so(ines: Actor) -> None:
    ines.press("nav.machines")
    page = ines.run(machines_page(ines.window.session))
    lost = replace(page.status, forgotten=LostRecords("A", 100, here=True))
    ines.page.show_machines(page)
    assert "Complete" in map(ines.page._records, page.machines)
    ines.page.show_machines(dataclasses.replace(page, status=lost))
    assert not any(map(ines.page._records, page.machines)), "nobody is shown as complete, or as behind"
    offer = ines.page.findChild(QPushButton, "machines.restart")
    assert offer.isVisibleTo(ines.page)
    assert "Bring the lost records back" in offer.accessibleName()
    outlook = Outlook(1, 100, (), 0, 0, (), bytes(64), has_more=True, forgotten=12, since=1)
    dialog = RestartDialog(ines.page, ines.page.context, outlook, lambda: None)
    dialog.open()
    said = " ".join(each.text() for each in dialog.findChildren(QLabel))
    assert "12 records that they lost come back everywhere" in said
    assert "1 record was written without them since: it is set aside" in said
    assert "switched on instead" not in said
    dialog.reject()


def test_a_restart_says_what_is_lost_and_wants_the_schools_name(ines: Actor) -> None:
    ines.press("nav.machines")
    context = ines.page.context
    ahead = (("Lab <b>7</b>", 103), ("D", 101))
    outlook = Outlook(1, 100, ahead, 102, 2, ((4, "B & C"), (5, "D")), bytes(64))
    dialog = RestartDialog(ines.page, context, outlook, lambda: None)
    dialog.open()
    said = " ".join(outlook.sentences())
    assert "3 records are known" in said
    assert "“Lab <b>7</b>” was heard to have 3 records more" in said
    assert "“D” was heard to have 1 record more" in said
    assert "up to record 102 yourself" in said
    shown = {each.text(): each.textFormat() for each in dialog.findChildren(QLabel)}
    assert all(shown[text] is Qt.TextFormat.PlainText for text in outlook.sentences())
    assert "2 things written here" in said
    assert [box.isChecked() for _number, box in dialog.boxes] == [True, True]
    dialog.name.setText("Somewhere else")
    assert not dialog.main.isEnabled()
    dialog.name.setText(context.session.school)
    assert dialog.main.isEnabled()
    dialog.main.click()
    ines.waits(lambda: "nothing to restart" in dialog.problem.text())
    dialog.reject()

"""IT at a seat, by the keyboard: machines, provisioning files, people, the audit, the doctor, keep it on."""

import zipfile
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec import structs
from PySide6.QtTest import QTest

from lms_desktop.client.home import today
from lms_desktop.client.people import people
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.config import Provisioning
from lms_desktop.school.people import AccountRow
from lms_desktop.school.school import CARE
from lms_desktop.views.machines.machines import presence
from tests.views.actor import Actor
from tests.views.gate import faults


@pytest.fixture
def ines(seat) -> Actor:
    return seat("A").sign_in("ines")


def keys(actor: Actor, dialog: str, sequence: str) -> None:
    """Press keys in an open dialog."""
    found = actor.dialog(dialog)
    QTest.keySequence(found.focusWidget() or found, sequence)


def test_the_only_administrator_is_told_what_hangs_on_one_passphrase(ines: Actor) -> None:
    ines.reads("You are the only administrator.")


def test_a_machine_is_renamed_and_the_room_is_asked_about(ines: Actor) -> None:
    ines.press("nav.machines")
    table = ines.page.table
    number = next(row.machine for row in table.rows.rows if row.name == "A")
    table.select(number)
    ines.keys("Alt+N")
    ines.type("rename_machine.name", "PC-02 <b>")
    keys(ines, "rename_machine", "Return")
    ines.closed("rename_machine")
    ines.waits(lambda: "PC-02 <b>" in [row.name for row in ines.page.table.rows.rows])
    ines.keys("Alt+S")
    dialog = ines.dialog("room")
    assert "Yes, all work is safe." in dialog.answer.text()
    keys(ines, "room", "Return")
    ines.closed("room")
    shown = ines.still()._page
    holding = structs.replace(shown.machines[0], unsafe=2)
    ines.page.show_machines(replace(shown, machines=(holding, *shown.machines[1:])))
    ines.keys("Alt+S")
    assert f"{holding.name} holds 2 pieces of work" in ines.dialog("room").answer.text()
    keys(ines, "room", "Escape")
    ines.closed("room")


def test_a_machine_that_runs_from_an_earlier_disk_is_not_called_off(ines: Actor) -> None:
    ines.press("nav.machines")
    shown = ines.still()._page
    first, second, third = (
        structs.replace(shown.machines[0], machine=number, name=name, online=False)
        for number, name in enumerate("ABC", 1)
    )
    rows = (structs.replace(first, online=True), structs.replace(second, set_back=True), third)
    ines.page.show_machines(replace(shown, machines=rows))
    assert [presence(row)[0] for row in ines.page.table.rows.rows] == ["On", "Put back", "Off"]
    assert ines.page._facts.text().startswith("2 of 3 on")


def test_a_rooms_file_is_made_listed_and_ended(ines: Actor, tmp_path: Path) -> None:
    ines.press("nav.machines")
    ines.keys("Alt+P")
    ines.type("provisioning.label", "Room 12")
    kind = ines.find("provisioning.kind")
    kind.setCurrentIndex(1)
    assert not ines.find("provisioning.uses").isEnabled()
    ines.press("provisioning.ok", settle=False)
    file = tmp_path / "room.json"
    ines.choose_file(file)
    ines.closed("provisioning")
    assert Provisioning.from_json(file.read_bytes()).guest
    ines.keys("Alt+F")
    dialog = ines.dialog("provisioning_files")
    ines.waits(lambda: "Room 12" in [row.label for row in dialog.table.rows.rows])
    dialog.table.select(next(row.token for row in dialog.table.rows.rows if row.label == "Room 12"))
    keys(ines, "provisioning_files", "Alt+E")
    ines.waits(lambda: "Room 12" not in [row.label for row in dialog.table.rows.rows])
    keys(ines, "provisioning_files", "Return")
    ines.closed("provisioning_files")


@pytest.fixture
def zofia(ines: Actor) -> AccountRow:
    return next(row for row in ines.run(people.people(ines.window.session)) if row.login == "zofia")


def test_a_person_is_edited_and_their_history_read_and_saved(
    ines: Actor, zofia: AccountRow, tmp_path: Path
) -> None:
    ines.press("nav.people")
    ines.page.table.select(zofia.person)
    ines.keys("Alt+E")
    ines.type("edit_person.name", "Zofia N. Nowak")
    ines.type("edit_person.login", "mia")
    keys(ines, "edit_person", "Ctrl+Return")
    dialog = ines.dialog("edit_person")
    ines.waits(lambda: "already has this login" in dialog.problem.text())
    ines.type("edit_person.login", "zofia.nowak")
    keys(ines, "edit_person", "Ctrl+Return")
    ines.closed("edit_person")
    ines.waits(lambda: "zofia.nowak" in [row.login for row in ines.page.table.rows.rows])
    ines.waits(lambda: "Zofia N. Nowak" in [row.name for row in ines.page.table.rows.rows])
    ines.page.table.select(zofia.person)
    ines.keys("Alt+E")
    role = ines.find("edit_person.role")
    role.setCurrentIndex(1)
    keys(ines, "edit_person", "Ctrl+Return")
    dialog = ines.dialog("edit_person")
    ines.waits(dialog.problem.text)  # she is in a course: it says so, and nothing is lost
    keys(ines, "edit_person", "Escape")
    ines.closed("edit_person")

    ines.page.table.select(zofia.person)
    ines.keys("Alt+H")
    ines.settle()

    def told() -> bool:
        sentences = [row.sentence for row in ines.page.table.rows.rows]
        return any("Zofia N. Nowak" in each and "Ines Dahl" in each for each in sentences)

    ines.waits(told)
    ines.page.kinds.setCurrentIndex(2)
    ines.settle()
    ines.waits(lambda: not ines.page.table.rows.rows)
    ines.reads("Nothing of that kind.")
    ines.page.kinds.setCurrentIndex(0)
    ines.type("audit.person", "nobody at all")
    ines.keys("Return")
    ines.reads("Nobody's name or login contains “nobody at all”.")
    ines.type("audit.person", "omar")
    ines.keys("Return")
    ines.waits(lambda: ines.page._person not in (0, zofia.person))
    ines.press("audit.export", settle=False)
    ines.choose_file(tmp_path / "audit.csv")
    ines.waits((tmp_path / "audit.csv").exists)
    assert "Omar Haddad" in (tmp_path / "audit.csv").read_text("utf-8-sig")


def test_the_school_gets_another_name_and_zone_and_its_due_times_stay(ines: Actor, seat) -> None:
    mia: Actor = seat("B").sign_in("mia")

    def due() -> list[tuple[int, str]]:
        session = mia.window.session
        found = mia.run(today.student_today(session)).due
        return [
            (one.due, mia.run(assignment_page(session, assignment=one.assignment)).times.due_text)
            for one in found
        ]

    before, name, zone = due(), ines.window.session.school, ines.window.session.zone
    for new_name, new_zone, care in (
        ("Hill <b>School</b>", "Pacific/Auckland", "Call the nurse: 555 0142"),
        (name, zone, ""),
    ):
        ines.press("nav.settings")
        ines.keys("Alt+Z")
        ines.type("school.name", new_name)
        ines.find("school.zone").setCurrentText("Mars/Olympus")
        ines.find("school.care").setPlainText(care)
        dialog = ines.dialog("school")
        assert ines.find("school.care.shown").text() == (care or CARE), "as the child will read it"
        assert faults(dialog) == []
        keys(ines, "school", "Ctrl+Return")
        ines.waits(lambda shown=dialog: "is not a time zone" in ines.texts(shown))
        ines.find("school.zone").setCurrentText(new_zone)
        keys(ines, "school", "Ctrl+Return")
        ines.closed("school")
        for actor in (ines, mia):
            actor.reads(new_name)
            assert actor.window.session.care == care
        ines.reads(new_zone)
        assert [ms for ms, _words in due()] == [ms for ms, _words in before]
        assert (due() == before) == (new_zone == zone), "the same moments, told in the new zone"


def test_the_doctor_says_what_it_found_and_saves_it(ines: Actor, tmp_path: Path) -> None:
    ines.press("nav.settings")
    ines.press("settings.doctor", settle=False)
    dialog = ines.dialog("doctor")
    ines.waits(lambda: not dialog.tasks.running)
    assert dialog.table.rows.rows
    assert "works" in dialog.answer.text() or "not work" in dialog.answer.text()
    ines.type("doctor.machine", "PC-99")
    keys(ines, "doctor", "Return")
    ines.waits(lambda: "no machine called PC-99" in dialog.fix.text())
    ines.press("doctor.save", settle=False)
    file = tmp_path / "diagnostics.zip"
    ines.choose_file(file)
    ines.waits(lambda: file.exists() and not dialog.tasks.running)
    assert "logs/node.log" in zipfile.ZipFile(file).namelist()
    keys(ines, "doctor", "Escape")
    ines.closed("doctor")


def test_work_that_is_nowhere_else_is_said_over_every_screen(ines: Actor) -> None:
    status = ines.run(ines.window.session.status())
    keep_on = ines.window.keep_on
    keep_on.end()  # no word of the real node comes between
    assert not keep_on.isVisible()
    keep_on.show_status(structs.replace(status, unsafe=1))
    assert not keep_on.isVisible(), "what is handed over at once needs no warning"
    ines.waits(keep_on.isVisible)
    assert "Keep this computer on: 1 piece of work" in keep_on.text()
    keep_on.show_status(structs.replace(status, unsafe=2, guest=True))
    assert "forgets everything" in keep_on.text()
    keep_on.show_status(structs.replace(status, unsafe=0))
    assert not keep_on.isVisible()


@pytest.mark.usefixtures("tutor_host")
def test_a_machines_tutor_is_asked_a_sample_question(ines: Actor) -> None:
    ines.press("nav.machines")
    assert [tutor.machine for tutor in ines.find("machines.tutors").rows.rows] == ["A"]
    ines.keys("Alt+Q")
    dialog = ines.dialog("sample")
    keys(ines, "sample", "Return")
    ines.waits(lambda: "spring in the mountains" in dialog.answer.text())
    keys(ines, "sample", "Escape")
    ines.closed("sample")

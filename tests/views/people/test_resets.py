"""Resetting passphrases and ending access from the People page."""

from pathlib import Path

import pypdfium2
import pytest
from PySide6.QtPrintSupport import QPrintDialog

from lms_desktop.client.people import people
from lms_desktop.client.session import Role
from lms_desktop.school.cohorts.cohorts import list_cohorts
from lms_desktop.school.people.people import AccountRow
from tests.support.people.accounts import reset
from tests.support.polling import eventually
from tests.views.actor import Actor, OpenApp
from tests.views.school import open_session
from tests.views.viewer.printers import send_to_refusing_printer


@pytest.fixture
def ines(open_app: OpenApp) -> Actor:
    return open_app("A").sign_in("ines")


def accounts(actor: Actor) -> dict[str, AccountRow]:
    return {row.username: row for row in actor.run(people.list_accounts(actor.window.session))}


def choose(actor: Actor, username: str, action: str) -> None:
    actor.press("nav.people")
    actor.page.table.select(accounts(actor)[username].person)
    actor.choose_row_action(action)
    actor.settle()


def invited(actor: Actor) -> set[str]:
    return {row.username for row in actor.find("invitations.table").rows.rows}


def test_resetting_staff_warns_and_takes_the_passphrase_but_no_pin(ines: Actor) -> None:
    ines.run(reset(ines.run(open_session(ines.school, "omar")), "mia"))
    ines.window.session.set_pin("2749")
    choose(ines, "omar", "people.reset")
    ines.wait_for_text("only with the recovery kit")
    ines.wait_for_text("1 unused invitation that they created will be cancelled")
    assert "invitation for Mia" in ines.find("reset.recent").rows.rows[0].message
    ines.press("reset.ok", settle=False)
    ines.press("reauthenticate.ok", settle=False)
    banner = ines.dialog("reauthenticate").error_banner
    ines.wait_until(banner.text)
    assert banner.text() == "Enter your passphrase to continue."
    ines.type("reauthenticate.passphrase", "2749")
    ines.press("reauthenticate.ok", settle=False)
    ines.wait_for_text("Incorrect passphrase")
    ines.press("reauthenticate.cancel")
    assert not accounts(ines)["omar"].is_revoked

    ines.press("reset.ok", settle=False)
    ines.reauthenticate()
    assert invited(ines) == {"omar"}
    assert accounts(ines)["omar"].is_revoked
    ines.dialog("invitations").accept()
    ines.settle()
    ines.press("people.reset_many")
    ines.find("reset.group").setCurrentText("People whose invitation was cancelled")
    ines.press("reset.ok")
    assert invited(ines) == {"mia"}


def test_every_other_change_to_the_staff_takes_the_passphrase(ines: Actor, tmp_path: Path) -> None:
    def submit_without_passphrase(dialog: str) -> None:
        ines.press(f"{dialog}.ok", settle=False)
        ines.press("reauthenticate.cancel")
        ines.dialog(dialog).accept()

    before = accounts(ines)
    choose(ines, "omar", "people.deactivate")
    ines.wait_for_text("only with the recovery kit")
    submit_without_passphrase("people.deactivate_ask")
    ines.press("people.add")
    ines.type("add_person.name", "Eve")
    ines.type("add_person.username", "eve")
    ines.find("add_person.role").setCurrentText("Administrator")
    submit_without_passphrase("add_person")
    roster = tmp_path / "staff.csv"
    roster.write_text("username,name,role\neve,Eve Lind,instructor\n", "utf-8")
    ines.page.import_file(roster)
    submit_without_passphrase("import")
    assert accounts(ines) == before

    ines.run(people.add_person(ines.window.session, person=people.NewPerson("lena", "Lena Vik")))
    choose(ines, "lena", "people.edit")
    ines.find("edit_person.role").setCurrentText("Instructor")
    ines.press("edit_person.ok", settle=False)
    ines.reauthenticate()
    assert [row.role for row in ines.find("invitations.table").rows.rows] == [Role.INSTRUCTOR]


def test_groups_select_a_class_but_never_the_user(ines: Actor) -> None:
    (cohort,) = ines.run(ines.window.session.query(list_cohorts))
    ines.press("nav.people")
    ines.press("people.reset_many")
    ines.wait_for_text("The old passphrase and any unused invitation stop working")
    choices = ines.find("reset.choices")
    assert choices.selected_people() == ()
    ines.find("reset.group").setCurrentText(f"Class: {cohort.title}")
    assert set(choices.selected_people()) == set(cohort.members)
    ines.find("reset.group").setCurrentText("Everyone")
    others = {row.person for row in accounts(ines).values() if row.username != "ines"}
    assert set(choices.selected_people()) == others


@pytest.mark.parametrize("count", [6, pytest.param(300, marks=pytest.mark.slow)])
def test_all_students_are_reset_and_printed_in_nine_clicks(ines: Actor, tmp_path: Path, count: int) -> None:
    existing = {name for name, row in accounts(ines).items() if row.role is Role.STUDENT}
    new = [people.NewPerson(f"s{number}", f"Student {number}") for number in range(count - len(existing))]
    session = ines.window.session
    ines.run(people.add_people(session, people=new, on_progress=lambda _: None, should_stop=lambda: False))
    before = accounts(ines)

    ines.press("nav.people")  # Click 1.
    ines.press("people.reset_many")  # 2
    ines.find("reset.group").setCurrentText("All students")  # 3 and 4
    ines.press("reset.ok", settle=False)  # 5
    ines.reauthenticate()  # 6
    students = invited(ines)
    ines.settle()
    ines.press("invitations.print", settle=False)  # 7
    printing = ines.dialog("print")
    printing.printer().setOutputFileName(str(tmp_path / "printed.pdf"))
    printing.printer().setResolution(30)
    printing.done(QPrintDialog.DialogCode.Accepted)  # 8
    ines.settle()
    ines.press("invitations.cancel")  # 9
    ines.wait_until_closed("invitations")

    after = accounts(ines)
    assert len(students) == count
    assert {name for name in after if after[name].invitation != before[name].invitation} == students
    assert {name for name in after if after[name].is_revoked} == existing
    assert len(pypdfium2.PdfDocument(tmp_path / "printed.pdf")) == count // 3


@pytest.mark.slow
@pytest.mark.usefixtures("cluster")
def test_reset_and_deactivation_are_pending_until_they_commit(ines: Actor) -> None:
    session = ines.window.session
    for node in ines.school.nodes[1:]:
        node.kill()

    async def is_offline() -> bool:
        return not (await session.status()).quorum

    ines.run(eventually(is_offline))
    choose(ines, "zofia", "people.deactivate")
    ines.press("people.deactivate_ask.ok")
    ines.wait_for_text("Pending: Deactivate Zofia Nowak")
    choose(ines, "mia", "people.reset")
    ines.press("reset.ok")
    assert "Reset passphrase of Mia" in ines.visible_text(ines.dialog("invitations"))
    repeated = ines.run(people.reinvite_all(session, people=[accounts(ines)["mia"]]))
    assert repeated.invitations == ()

    ines.run(ines.school.nodes[1].restart())
    ines.wait_until(lambda: "Pending:" not in ines.visible_text())
    assert accounts(ines)["mia"].is_revoked
    assert not accounts(ines)["zofia"].active


def test_invitations_stay_until_they_are_confirmed_on_paper(
    ines: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    ines.press("nav.people")
    ines.press("people.reset_many")
    ines.find("reset.group").setCurrentText("All students")
    ines.press("reset.ok", settle=False)
    ines.reauthenticate()
    ines.press("invitations.cancel")  # Its warning must not count for a later print job.
    for answer in ("cancel", "ok"):
        ines.press("invitations.print", settle=False)
        send_to_refusing_printer(ines.dialog("print"), monkeypatch)
        ines.press(f"on_paper.{answer}")
        ines.press("invitations.cancel")
    ines.wait_until_closed("invitations")


def test_printing_a_range_of_pages_to_a_file_does_not_count_as_saving(ines: Actor, tmp_path: Path) -> None:
    ines.press("nav.people")
    ines.press("people.reset_many")
    ines.find("reset.group").setCurrentText("All students")
    ines.press("reset.ok", settle=False)
    ines.reauthenticate()
    ines.press("invitations.print", settle=False)
    printing = ines.dialog("print")
    printing.printer().setOutputFileName(str(tmp_path / "printed.pdf"))
    printing.printer().setResolution(30)
    printing.printer().setFromTo(1, 1)
    printing.done(QPrintDialog.DialogCode.Accepted)
    ines.wait_until(lambda: "Saved: printed.pdf" in ines.visible_text())
    ines.press("invitations.cancel")
    assert "have not been saved" in ines.visible_text()

"""Administrator workflows: adding and importing people, invitations and managing computers."""

import asyncio
import json
import secrets
from pathlib import Path

import pytest

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.files.secret_files import list_secret_files
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.session import Role
from lms_desktop.config import Provisioning
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.trust.keyring import INVITATION_WORDS
from lms_desktop.trust.wordlist import words_as_digits
from lms_desktop.views.people.invitations import show_invitations
from lms_desktop.views.signin.signin import PassphraseView
from tests.views.actor import Actor
from tests.views.school import get_demo_person

ROSTER = "\ufeffusername;name\nnils;Nils Holm\nnobody;\nmia;Someone Else\nada;Ada Berg\n"


@pytest.fixture
def ines(open_app) -> Actor:
    return open_app("A").sign_in("ines")


def invitation_codes(actor: Actor) -> dict[str, str]:
    """Return the displayed invitation codes by username."""
    return {invitation.username: invitation.code for invitation in actor.find("invitations.table").rows.rows}


def test_added_person_can_redeem_invitation_in_either_sign_in_form(
    ines: Actor, open_app, tmp_path: Path
) -> None:
    ines.press("nav.people")
    ines.press("people.add", settle=False)
    ines.type("add_person.name", "Lena Vik")
    ines.type("add_person.username", "mia")
    ines.press("add_person.ok", settle=False)
    dialog = ines.dialog("add_person")
    ines.wait_until(dialog.error_banner.text)
    assert "username" in dialog.error_banner.text()
    ines.type("add_person.username", "lena")
    ines.press("add_person.ok", settle=False)
    ines.wait_until_closed("add_person")
    code = invitation_codes(ines)["lena"]
    assert len(code.split()) == INVITATION_WORDS
    ines.press("invitations.ok", settle=False)
    ines.choose_file(tmp_path / "invitations.pdf")
    ines.wait_for_text("Saved to ")
    assert (tmp_path / "invitations.pdf").exists()
    ines.wait_until_closed("invitations")
    ines.wait_until(lambda: "lena" in [row.username for row in ines.page.table.rows.rows])

    lena: Actor = open_app("B")
    view = lena.window.sign_in_view
    lena.wait_until(lambda: not lena.window.tasks.running)
    view.username.setText("Lena")
    view.passphrase.setText(code.upper())
    view.sign_in_button.click()
    lena.wait_until(lambda: lena.window.findChild(PassphraseView))
    passphrase_view = lena.window.findChild(PassphraseView)
    passphrase = passphrase_view._passphrase_label.text()
    assert len(passphrase.split()) == 5
    passphrase_view.written_down.click()
    passphrase_view.continue_button.click()
    lena.settle()
    lena.wait_for_text("Lena")

    other_app: Actor = open_app("C")
    view = other_app.window.sign_in_view
    other_app.wait_until(lambda: not other_app.window.tasks.running)
    for username, problem in (("lena", "has already been used"), ("mia", "not for “mia”")):
        view.username.setText(username)
        view.passphrase.setText(code)
        view.sign_in_button.click()
        other_app.wait_until(lambda problem=problem: problem in view.problem.text())
    for typed in (get_demo_person(other_app.school, "omar").passphrase, passphrase):
        view.reset()
        view.set_invitation_mode(True)
        view.invitation_code.setText(typed)
        view.continue_button.click()
        other_app.wait_until(lambda: "enter your username too" in view.problem.text())
        assert view.passphrase.text() == typed
        assert view.username.hasFocus()
    view.username.setText("lena")
    view.sign_in_button.click()
    other_app.settle()
    other_app.wait_for_text("Lena")


def test_csv_import_previews_invalid_rows_and_creates_invitations(ines: Actor, tmp_path: Path) -> None:
    ines.press("nav.people")
    roster = tmp_path / "class.csv"
    roster.write_text(ROSTER, "utf-8")
    ines.press("people.import", settle=False)
    ines.choose_file(roster)
    ines.find("import.default_role").setCurrentText("Student")
    ines.wait_for_text("2 new, 0 changed, 0 unchanged, 0 departed, 2 skipped.")
    ines.find("import.preview.filter").setCurrentText("Skipped")
    assert [row.notes[0][:5] for row in ines.find("import.preview.rows").rows.rows] == ["Row 3", "Row 4"]
    ines.press("import.preview.save")
    ines.choose_file(report := tmp_path / "report.csv")
    ines.wait_until(lambda: report in [file.path for file in list_secret_files(ines.page.session.user_data)])
    assert [report.read_text("utf-8").count(status) for status in ("Skipped", "Ready")] == [2, 2]
    ines.press("import.ok", settle=False)
    assert set(invitation_codes(ines)) == {"nils", "ada"}
    ines.press("invitations.cancel", settle=False)
    ines.wait_for_text("These codes have not been saved and will be lost.")
    ines.press("invitations.cancel", settle=False)
    ines.wait_until_closed("invitations")
    ines.type("people.search", "nils")
    ines.wait_until(lambda: [row.username for row in ines.page.table.rows.rows] == ["nils"])

    # Lost invitations can be reissued by importing the file again, or from the People page.
    ines.press("people.import", settle=False)
    ines.choose_file(roster)
    ines.press("import.invitations", settle=False)
    ines.press("reset.ok", settle=False)
    assert set(invitation_codes(ines)) == {"nils", "ada"}
    ines.press("invitations.cancel", settle=False)
    ines.press("invitations.cancel", settle=False)
    ines.wait_until_closed("invitations")
    ines.press("people.invitations", settle=False)
    assert {"nils", "ada"} == {account.username for account in ines.dialog("reset")._people}
    ines.press("reset.cancel", settle=False)
    ines.wait_until_closed("reset")


def test_window_title_names_page_except_when_locked(ines: Actor) -> None:
    school = ines.window.session.school
    ines.press("nav.people")
    assert ines.window.windowTitle() == f"People - {school} - LMS Desktop"
    ines.lock()
    assert ines.window.windowTitle() == f"{school} - LMS Desktop"


def test_unsaved_invitations_reappear_after_unlock(ines: Actor, tmp_path: Path) -> None:
    invitations = tuple(
        PrintableInvitation(name, name, Role.STUDENT, "abacus acorn", "S") for name in ("olga", "paul")
    )
    show_invitations(ines.page.context, invitations)
    ines.press("invitations.cancel")  # The first press only warns.
    ines.lock()
    ines.unlock("ines")
    assert invitation_codes(ines) == {"olga": "abacus acorn", "paul": "abacus acorn"}
    ines.dialog("invitations").save_to(tmp_path / "invitations.pdf")
    ines.wait_for_text("Saved to ")
    ines.lock()
    ines.unlock("ines")
    ines.wait_until_closed("invitations")


def test_import_continues_after_dialog_closes_and_session_locks(
    ines: Actor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    session, committed = ines.window.session, asyncio.Event()
    outbox = session.outbox

    async def blocked_outbox() -> tuple[OutboxItem, ...]:
        await committed.wait()
        return await outbox()

    ines.press("nav.people")
    roster = tmp_path / "late.csv"
    roster.write_text("username,name\nulla,Ulla Lind\nveit,Veit Kern\nines,Someone Else\n", "utf-8")
    ines.page.import_file(roster)
    dialog = ines.dialog("import")
    ines.find("import.default_role").setCurrentText("Student")
    monkeypatch.setattr(session, "outbox", blocked_outbox)
    ines.press("import.ok", settle=False)
    ines.wait_until(lambda: dialog.cancel_button.text() == "&Close")
    ines.press("import.cancel", settle=False)
    ines.lock()
    committed.set()
    ines.wait_until(lambda: not ines.window.shell.tasks.running)
    assert "Ulla" not in ines.visible_text()
    ines.unlock("ines")
    assert set(invitation_codes(ines)) == {"ulla", "veit"}


def test_invalid_roster_file_shows_error(ines: Actor, tmp_path: Path) -> None:
    ines.press("nav.people")
    wrong = tmp_path / "wrong.csv"
    wrong.write_text("name,class\n")
    ines.page.import_file(wrong)
    ines.wait_until(lambda: ines.window.toasts.open_toasts())
    (toast,) = ines.window.toasts.open_toasts()
    assert toast.message.is_persistent
    assert "wrong.csv" in toast.message.text
    assert not toast.message.details


@pytest.mark.usefixtures("cluster")
def test_computers_page_shows_status_and_creates_provisioning_file(ines: Actor, tmp_path: Path) -> None:
    ines.press("nav.machines")
    rows = ines.page.table.rows.rows
    assert [row.name for row in rows] == ["A", "B", "C"]
    ines.wait_until(lambda: all(row.online and row.storage_node for row in ines.page.table.rows.rows))
    ines.press("machines.provision", settle=False)
    ines.press("provisioning.ok", settle=False)
    ines.choose_file(tmp_path / "provision.json")
    ines.reauthenticate()
    ines.wait_until_closed("provisioning")
    assert json.loads((tmp_path / "provision.json").read_text())["seeds"]


@pytest.mark.usefixtures("cluster")
def test_killed_machine_shows_offline_until_restarted(ines: Actor, school) -> None:
    ines.press("nav.machines")
    machine = school.node("C")

    def is_online(name: str) -> bool:
        return next(row.online for row in ines.page.table.rows.rows if row.name == name)

    ines.run(school.kill(machine))
    ines.wait_until(lambda: not is_online("C"))
    ines.wait_for_text("Running without C.")
    ines.run(school.restart(machine))
    ines.wait_until(lambda: is_online("C"))


def test_join_with_forged_token_is_listed_as_rejected(ines: Actor, school, tmp_path: Path) -> None:
    file = ines.run(
        machines.create_provisioning_file(ines.window.session, destination=tmp_path / "true.json")
    )
    genuine = Provisioning.from_json(file.read_bytes())
    forged = tmp_path / "forged.json"
    forged.write_bytes(Provisioning(genuine.cluster_id, genuine.seeds, secrets.token_bytes(32)).to_json())
    (intruder,) = create_demo_nodes(tmp_path / "stranger", ("X",))
    intruder.start()
    try:
        ines.run(intruder.wait_until_ready())
        ines.press("nav.machines")
        with pytest.raises(NodeRequestError):
            ines.run(setup.join_school(intruder.link, provisioning=forged, timeout_s=3.0))
        ines.wait_until(lambda: ines.page.attempts.isVisible())
        (attempt,) = ines.page.attempts.rows.rows
        assert attempt.address.startswith("127.0.0.1")
        assert attempt.reason
        assert [row.name for row in ines.page.table.rows.rows] == ["A"]
    finally:
        ines.run(asyncio.to_thread(intruder.close))


def test_student_with_an_arabic_name_signs_in_with_digits_alone(
    ines: Actor, open_app, tmp_path: Path
) -> None:
    arabic_digits = {ord("0") + digit: 0x660 + digit for digit in range(10)}
    roster = tmp_path / "class.csv"
    roster.write_text("\n".join(("الاسم;رقم الطالب", "أحمد حسن;2041", "ليلى علي;")), "cp1256")
    ines.press("nav.people")
    ines.page.import_file(roster)
    ines.find("import.default_role").setCurrentText("Student")
    ines.wait_for_text("get a new number as their username")
    assert ines.find("import.sheet").currentText() == "Arabic (Windows)"
    ines.press("import.ok", settle=False)
    ines.find("invitations.show_digits").click()
    row = list(invitation_codes(ines)).index("2041")
    code = ines.find("invitations.table").model().index(row, 3).data()
    assert code == words_as_digits(invitation_codes(ines)["2041"])
    ines.dialog("invitations").accept()
    ines.find("people.search").setText("احمد")
    ines.wait_until(lambda: [row.username for row in ines.page.table.rows.rows] == ["2041"])

    student: Actor = open_app("B")
    view = student.window.sign_in_view
    student.wait_until(lambda: not student.window.tasks.running)
    view.username.setText("2041".translate(arabic_digits))
    view.passphrase.setText(code.translate(arabic_digits))
    view.sign_in_button.click()
    student.find("passphrase.show_digits").click()
    digits = student.find("passphrase.digits").text()
    student.find("passphrase.written").click()
    student.find("passphrase.continue").click()
    student.settle()
    student.run(student.window.session.unlock(passphrase=digits))


def test_passphrase_in_digits_is_not_taken_for_the_pin(ines: Actor) -> None:
    session = ines.window.session
    session.set_pin("२७४९")
    ines.run(session.unlock(passphrase="2749"))
    digits = words_as_digits(get_demo_person(ines.school, "ines").passphrase)
    ines.run(session.unlock(passphrase=digits.replace("-", "")))


def test_staff_are_told_whose_name_cannot_be_printed(ines: Actor) -> None:
    invitation = PrintableInvitation("Li \U0010fffd", "2041", Role.STUDENT, "abacus acorn", "S")
    show_invitations(ines.page.context, (invitation,))
    ines.wait_for_text(f"no font for these names: {invitation.name} (2041)")

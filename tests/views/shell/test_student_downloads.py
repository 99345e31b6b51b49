"""A student's downloads of grades and personal data do not stay on a shared desktop account."""

from lms_desktop.client.exports import remember_export
from lms_desktop.client.machines.backup_trial import TRIAL_FOLDER
from lms_desktop.client.personal_data.export import list_exportable_students
from lms_desktop.views.shell.data_export import DataExportDialog
from tests.support.machines.drives import show_as_removable


def download(student, path, **options):
    path.parent.mkdir(exist_ok=True)
    path.write_text(path.name)
    student.run(remember_export(student.window.session, path, **options))
    return path


def test_sign_out_deletes_her_downloads_unless_she_keeps_them(open_app, tmp_path, monkeypatch):
    show_as_removable(monkeypatch, tmp_path / "stick")
    mia = open_app("A").sign_in("mia")
    session = mia.window.session
    archive = tmp_path / "My data.zip"
    dialog = DataExportDialog(
        mia.window, mia.window.shell.context, mia.run(list_exportable_students(session))
    )
    dialog.open()
    dialog.save_to(archive)
    mia.wait_for_text("The archive was saved")
    dialog.reject()
    card = download(mia, tmp_path / "card.pdf")
    on_stick = download(mia, tmp_path / "stick" / "card.pdf")
    essay = download(mia, tmp_path / "essay.txt", holds_grades=False)
    replaced = download(mia, tmp_path / "notes.pdf")
    replaced.write_text("Someone else's file now")

    mia.press("header.leave", settle=False)
    assert "will be deleted when you leave" in mia.visible_text(mia.dialog("reminder"))
    mia.press("reminder.keep.1", settle=False)
    mia.press("reminder.ok", settle=False)
    mia.wait_until(lambda: mia.window.session is None)
    assert not archive.exists()

    mia.sign_in("yusuf")
    assert all(path.exists() for path in (card, on_stick, essay, replaced))


def test_the_end_of_a_lesson_deletes_them_without_asking(open_app, tmp_path):
    mia = open_app("A").sign_in("mia")
    card = download(mia, tmp_path / "card.pdf")
    mia.window.force_sign_out("The lesson has ended.")
    mia.wait_until(lambda: mia.window.session is None)
    assert not card.exists()


def test_the_next_sign_in_deletes_what_a_power_cut_left(open_app, tmp_path):
    mia = open_app("A").sign_in("mia")
    card = download(mia, tmp_path / "card.pdf")
    trial = download(mia, mia.window.user_data / TRIAL_FOLDER / "ledger.db", holds_grades=False)
    mia.close()
    assert card.exists()

    yusuf = open_app("A").sign_in("yusuf")
    yusuf.wait_until(lambda: not card.exists() and not trial.exists())

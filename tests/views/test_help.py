"""F1 and Help open the guides, and Search finds pages, actions and help."""

from PySide6.QtCore import Qt, QUrl
from PySide6.QtTest import QTest

from lms_desktop.views.help.dialog import HelpDialog
from lms_desktop.views.viewer.find_bar import TextFindBar
from tests.screens.languages import use_language
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor, OpenApp


def loaded_help(actor: Actor) -> HelpDialog:
    dialog = actor.dialog("help")
    actor.wait_until(lambda: dialog.topic and "Loading image" not in dialog.view.toPlainText())
    return dialog


def top_line(dialog: HelpDialog) -> str:
    return dialog.view.document().findBlockByNumber(dialog.view.top_block).text()


def search(actor: Actor, query: str) -> list[str]:
    """Type into the open palette and return the titles of the results."""
    palette = actor.dialog("palette")
    actor.wait_until(lambda: not palette.tasks.is_running("load"))
    palette.field.setText(query)
    return [
        palette.list.item(row).data(Qt.ItemDataRole.UserRole).title for row in range(palette.list.count())
    ]


def choose(actor: Actor, query: str, title: str) -> None:
    actor.press("header.search")
    row = search(actor, query).index(title)
    actor.find("palette.results").setCurrentRow(row)
    actor.press("palette.ok")
    actor.wait_until_closed("palette")


def test_help_before_sign_in_has_images_and_links_and_keeps_input(open_app: OpenApp) -> None:
    actor = open_app("A")
    actor.type("signin.username", "mia")
    actor.press("signin.help", settle=False)
    dialog = loaded_help(actor)
    assert top_line(dialog) == "Sign in for the first time"
    assert "Image not shown" not in dialog.view.toPlainText()
    assert find_accessibility_problems(dialog) == []

    actor.press("help.contents", settle=False)
    actor.wait_until(lambda: dialog.topic == "index.md")
    assert "Image not shown" not in loaded_help(actor).view.toPlainText()
    link = dialog.view.document().find("Run a class").charFormat().anchorHref()
    dialog.view.anchorClicked.emit(QUrl(link))
    actor.wait_until(lambda: top_line(dialog) == "Run a class")
    actor.press("help.back", settle=False)
    actor.press("help.back", settle=False)
    actor.wait_until(lambda: top_line(dialog) == "Sign in for the first time")

    dialog.view.anchorClicked.emit(QUrl("https://example.org"))
    actor.press("browser.cancel", settle=False)
    dialog.activateWindow()
    actor.wait_until(dialog.isActiveWindow)
    QTest.keyClick(dialog.view, Qt.Key.Key_Escape)
    actor.wait_until(lambda: not any(map(HelpDialog.isVisible, actor.window.findChildren(HelpDialog))))
    assert actor.find("signin.username").text() == "mia"


def test_f1_follows_the_tab_and_the_dialog_that_search_opens(open_app: OpenApp) -> None:
    omar = open_app("A").sign_in("omar")
    choose(omar, "attendance", "Attendance")
    omar.find("course.tab.attendance")
    omar.press_keys("F1")
    assert top_line(loaded_help(omar)) == "Take attendance"
    omar.press("help.ok")

    choose(omar, "new quiz", "New quiz")
    omar.press("header.help")
    assert loaded_help(omar).topic.endswith("#build-a-quiz")
    omar.press("help.ok")

    choose(omar, "password", "Change passphrase ...")
    omar.type("change_passphrase.current", "half typed")
    form = omar.dialog("change_passphrase")
    form.activateWindow()
    omar.wait_until(form.isActiveWindow)
    QTest.keySequence(form, "F1")
    assert loaded_help(omar).topic.endswith("#change-your-passphrase")
    omar.press("help.ok")
    assert omar.find("change_passphrase.current").text() == "half typed"


def test_search_suits_the_role(open_app: OpenApp) -> None:
    mia = open_app("A").sign_in("mia")
    ines = open_app("B").sign_in("ines")
    choose(mia, "report card", "Read your report card")
    assert top_line(loaded_help(mia)) == "Read your report card"
    mia.press("help.ok")
    for actor in (mia, ines):
        actor.press("header.search")
    for query, title in (
        ("backup", "Back up to a USB stick"),
        ("attendance", "Take attendance"),
        ("password", "Reset passphrases"),
    ):
        assert title in search(ines, query)
        assert title not in search(mia, query)


def test_help_and_search_speak_spanish(open_app: OpenApp, qapp) -> None:
    omar = open_app("A").sign_in("omar")
    use_language(qapp, "es")
    omar.press("header.help")
    dialog = loaded_help(omar)
    assert top_line(dialog) == "El trabajo diario"
    omar.press("help.contents")
    omar.wait_until(lambda: dialog.topic == "index.md")
    find_bar = dialog.findChild(TextFindBar)
    find_bar.field.setText("pasar lista")
    omar.press("help.search")
    assert find_bar.count.text() == "No se encontró"
    omar.press("help.translated")
    omar.wait_until(lambda: top_line(dialog) == "El trabajo diario")
    assert find_bar.count.text() == ""
    omar.press("help.ok")
    omar.press("header.search")
    for query, action in (
        ("notas", "Calificaciones"),
        ("pasar lista", "Tomar asistencia"),
        ("copia de seguridad", "Respaldar en memoria USB"),
        ("examen", "Nuevo cuestionario"),
    ):
        titles = search(omar, query)
        assert action in titles
        assert any(title.startswith("Docentes") for title in titles)

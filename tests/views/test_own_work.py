"""A student's first week in a real window: making a PDF, taking back, own work, finding, leaving."""

from __future__ import annotations

from pathlib import Path

import pytest
from PySide6.QtCore import QMimeData, QObject, QPointF, Qt, QUrl, Slot
from PySide6.QtGui import QDesktopServices, QDropEvent
from PySide6.QtPrintSupport import QPrintDialog, QPrinter
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QDialog, QPushButton

from lms_desktop.client.courses import course as courses_api
from lms_desktop.resources import resource
from lms_desktop.views.reading.text_view import TextView
from lms_desktop.views.screen.page import Place
from tests.views.actor import Actor
from tests.views.gate import cut_short, faults

SAMPLE = resource("courses", "sample-profile-1.pdf")


class Viewer(QObject):
    """The other program: takes what would be opened."""

    def __init__(self) -> None:
        super().__init__()
        self.opened: list[QUrl] = []

    @Slot(QUrl)
    def take(self, url: QUrl) -> None:
        self.opened.append(url)


@pytest.fixture
def zofia(seat) -> Actor:
    return seat("A").sign_in("zofia")


def open_due(actor: Actor) -> None:
    """Open the last assignment that is due on Today."""
    due = [
        widget
        for widget in actor.page.findChildren(QPushButton)
        if widget.objectName().startswith("today.due.")
    ]
    due[-1].click()
    actor.settle()


def drop(actor: Actor, paths: list[Path]) -> None:
    """Drop files on the drop zone, as a file manager does."""
    data = QMimeData()
    data.setUrls([QUrl.fromLocalFile(str(path)) for path in paths])
    zone = actor.page.hand_in.drop
    middle = QPointF(zone.rect().center())
    action, button, keys = Qt.DropAction.CopyAction, Qt.MouseButton.LeftButton, Qt.KeyboardModifier.NoModifier
    zone.dropEvent(QDropEvent(middle, action, data, button, keys))


def files(folder: Path) -> list[Path]:
    code = folder / "<b>search & sort</b>.py".replace("/", "")
    code.write_text("print('hello')\n", encoding="utf-8")
    note = folder / "заметки ملاحظات.txt"
    note.write_text("Notes", encoding="utf-8")
    return [code, note, SAMPLE]


def test_files_are_handed_in_as_they_are_with_one_pdf_of_all_beside_them_then_taken_back(
    zofia: Actor, tmp_path: Path
) -> None:
    open_due(zofia)
    hand_in = zofia.page.hand_in
    drop(zofia, files(tmp_path))
    zofia.waits(lambda: hand_in.submit.isVisible())
    assert "3 files" in zofia.texts(hand_in)
    assert faults(zofia.window) == []
    zofia.press("handin.join", settle=False)
    dialog = zofia.dialog("parts")
    assert faults(dialog) == []
    names = [dialog.list.item(line).text() for line in range(3)]
    assert names[0] == "<b>search & sort<b>.py", "shown as it is, never as markup"
    dialog.list.setCurrentRow(2)
    QTest.keyClick(dialog.list, Qt.Key.Key_Up, Qt.KeyboardModifier.AltModifier)
    assert [dialog.list.item(line).text() for line in range(3)] == [names[0], names[2], names[1]]
    zofia.press("parts.ok", settle=False)
    zofia.waits(lambda: "4 files" in zofia.texts(hand_in))
    (folder,) = hand_in._made
    (made,) = folder.iterdir()
    assert made.is_relative_to(zofia.window.session.private)
    hand_in.files.select(made.name)
    zofia.press("handin.look", settle=False)
    preview = zofia.dialog("preview")
    zofia.waits(lambda: preview.reader.pages == 4)
    assert faults(preview) == []
    zofia.press("preview.ok", settle=False)
    zofia.closed("preview")
    hand_in.files.select("заметки ملاحظات.txt")
    zofia.press("handin.remove", settle=False)
    zofia.waits(lambda: "3 files" in zofia.texts(hand_in))
    zofia.press("handin.submit", settle=False)
    zofia.reads("RECEIPT")
    zofia.reads(" and 2 more")
    zofia.waits(lambda: not made.exists())
    zofia.settle()
    zofia.press("assignment.version.1")
    zofia.waits(lambda: zofia.page.reader.pages == 4)
    chooser = zofia.page.chooser
    assert chooser.count() == 3
    assert faults(zofia.window) == []
    code = next(number for number in range(3) if ".py" in chooser.itemText(number))
    chooser.setCurrentIndex(code)
    chooser.activated.emit(code)
    zofia.waits(lambda: isinstance(zofia.page.file.view, TextView))
    assert zofia.page.file.view.toPlainText() == "print('hello')"
    assert faults(zofia.window) == []
    zofia.press("reader.print", settle=False)
    on_paper = zofia.dialog("print")
    assert isinstance(on_paper, QPrintDialog)
    assert on_paper.maxPage() == 1
    on_paper.reject()
    zofia.press("reader.save_all", settle=False)
    zofia.choose_file(tmp_path)
    zofia.reads("Saved a copy")
    (copies,) = (path for path in tmp_path.iterdir() if path.is_dir())
    assert (copies / "_b_search & sort_b_.py").read_text(encoding="utf-8") == "print('hello')\n"
    assert (copies / SAMPLE.name).read_bytes() == SAMPLE.read_bytes()
    zofia.window.shell.back()
    zofia.settle()
    zofia.press("handin.withdraw", settle=False)
    asked = zofia.dialog("withdraw")
    assert "Europe/Oslo" in zofia.texts(asked)
    assert "stays in the history" in zofia.texts(asked)
    zofia.press("withdraw.ok", settle=False)
    zofia.closed("withdraw")
    zofia.reads("Taken back")
    zofia.waits(lambda: zofia.page.hand_in.drop.isVisible())
    assert "RECEIPT" not in zofia.texts()
    assert faults(zofia.window) == []
    assert not [text for text in cut_short(zofia.window) if " – " in text]


def test_ten_thousand_dropped_files_are_told_at_once_and_what_cannot_be_read_is_left_out(
    zofia: Actor, tmp_path: Path
) -> None:
    open_due(zofia)
    hand_in = zofia.page.hand_in
    drop(zofia, [tmp_path / f"{number}.png" for number in range(10_000)])
    zofia.waits(lambda: "10,000 files" in hand_in.problem.text())
    assert hand_in.drop.isEnabled()
    letter = tmp_path / ("x" * 200 + ".docx")
    letter.write_bytes(b"PK\x03\x04 a letter")
    drop(zofia, [letter, tmp_path / "gone.sb3"])
    zofia.waits(lambda: hand_in.submit.isVisible())
    assert "Left out: The file cannot be read (gone.sb3)." in zofia.texts(hand_in)
    assert zofia.window.focusWidget().objectName() == "handin.other", "Enter hands nothing in"
    assert faults(zofia.window) == []


def test_typed_work_is_there_again_after_a_lock_from_inside_the_dialog(zofia: Actor) -> None:
    open_due(zofia)
    zofia.press("handin.text", settle=False)
    dialog = zofia.dialog("text_work")
    assert faults(dialog) == []
    dialog.text.setPlainText("Half of my answer – половина")
    dialog.activateWindow()
    zofia.waits(dialog.isActiveWindow)
    QTest.keyClick(dialog.text, Qt.Key.Key_L, Qt.KeyboardModifier.ControlModifier)
    session = zofia.window.session
    zofia.waits(lambda: session.locked)
    assert not [one for one in zofia.window.findChildren(QDialog) if one.isVisible()]
    zofia.unlock("zofia")
    zofia.press("handin.text", settle=False)
    again = zofia.dialog("text_work")
    zofia.waits(lambda: again.text.toPlainText() == "Half of my answer – половина")
    zofia.press("text_work.ok", settle=False)
    hand_in = zofia.page.hand_in
    zofia.waits(lambda: hand_in.submit.isVisible())
    assert "1 page" in zofia.texts(hand_in)


def test_a_form_keeps_what_was_typed_until_its_work_is_done(seat) -> None:
    omar: Actor = seat("C").sign_in("omar")
    omar.press("nav.courses")
    omar.press("courses.new", settle=False)
    dialog = omar.dialog("course_dialog")
    omar.settle()
    omar.type("course_dialog.title", "Harbour history")
    dialog.activateWindow()
    omar.waits(dialog.isActiveWindow)
    QTest.keyClick(dialog, Qt.Key.Key_L, Qt.KeyboardModifier.ControlModifier)
    omar.waits(lambda: omar.window.session.locked)
    omar.unlock("omar")
    omar.press("courses.new", settle=False)
    title = omar.find("course_dialog.title")
    omar.waits(lambda: title.text() == "Harbour history")
    omar.reads("Your unsaved changes were restored.")
    omar.press("course_dialog.cancel", settle=False)
    omar.closed("course_dialog")
    omar.press("courses.new", settle=False)
    omar.settle()
    assert omar.find("course_dialog.title").text() == ""
    omar.press("course_dialog.cancel", settle=False)


def test_what_was_chosen_in_a_form_is_kept_too(seat) -> None:
    omar: Actor = seat("C").sign_in("omar")
    (course, *_others) = omar.run(courses_api.courses(omar.window.session))
    omar.window.shell.go(Place("course", course.course))
    omar.press("course.add_assignment", settle=False)
    omar.type("assignment_dialog.title", "Tides")
    due = omar.find("assignment_dialog.due")
    due.setDateTime(due.dateTime().addDays(30))
    chosen = due.ms()
    omar.lock()
    omar.unlock("omar")
    omar.press("course.add_assignment", settle=False)
    title = omar.find("assignment_dialog.title")
    omar.waits(lambda: title.text() == "Tides")
    assert omar.find("assignment_dialog.due").ms() == chosen
    omar.press("assignment_dialog.cancel", settle=False)
    omar.closed("assignment_dialog")


def test_a_question_to_the_instructor_is_kept_while_the_seat_is_locked(seat) -> None:
    mia: Actor = seat("B").sign_in("mia")
    (course, *_others) = mia.run(courses_api.courses(mia.window.session))
    mia.window.shell.go(Place("ask", course.course, course.content.title))
    mia.press("ask.instructor", settle=False)
    mia.type("ask_instructor.text", "May I hand in a drawing?")
    mia.lock()
    mia.unlock("mia")
    mia.press("ask.instructor", settle=False)
    question = mia.find("ask_instructor.text")
    mia.waits(lambda: question.toPlainText() == "May I hand in a drawing?")
    mia.press("ask_instructor.cancel", settle=False)
    mia.closed("ask_instructor")


def test_every_version_stands_in_my_work_with_its_receipt(seat, tmp_path: Path) -> None:
    mia: Actor = seat("B").sign_in("mia")
    mia.press("nav.mywork")
    table = mia.page.table
    mia.waits(lambda: table.rows.rows)
    mia.reads("RECEIPT")
    assert faults(mia.window) == []
    courses = {piece.row.course for piece in table.rows.rows}
    assert len(courses) > 1
    mia.page.course.setCurrentIndex(1)
    assert len({piece.row.course for piece in table.rows.rows}) == 1
    mia.press("mywork.export", settle=False)
    mia.choose_file(tmp_path / "work.csv")
    mia.waits((tmp_path / "work.csv").exists)
    assert len((tmp_path / "work.csv").read_text("utf-8").splitlines()) == 1 + len(table.rows.rows)
    mia.press("mywork.save", settle=False)
    mia.choose_file(tmp_path / "copy.pdf")
    mia.waits((tmp_path / "copy.pdf").exists)
    QTest.keyClick(table, Qt.Key.Key_Return)
    mia.settle()
    mia.waits(lambda: mia.page.reader.pages >= 1)


def test_a_document_is_printed_and_opened_outside_from_the_reader(seat, tmp_path: Path) -> None:
    mia: Actor = seat("B").sign_in("mia")
    mia.press("nav.mywork")
    mia.press("mywork.read")
    mia.waits(lambda: mia.page.reader.pages >= 1)
    mia.press("reader.print", settle=False)
    dialog = mia.dialog("print")
    assert isinstance(dialog, QPrintDialog)
    dialog.printer().setOutputFormat(QPrinter.OutputFormat.PdfFormat)
    dialog.printer().setOutputFileName(str(tmp_path / "printed.pdf"))
    dialog.printer().setResolution(80)
    dialog.done(QPrintDialog.DialogCode.Accepted)
    mia.waits(lambda: any("printed" in message.text for message in mia.window.messages.history))
    assert (tmp_path / "printed.pdf").read_bytes().startswith(b"%PDF")

    viewer = Viewer()
    opened = viewer.opened
    QDesktopServices.setUrlHandler("file", viewer, "take")
    try:
        mia.press("reader.outside", settle=False)
        mia.waits(lambda: opened)
        mia.press("nav.mywork")
        mia.press("receipt.outside", settle=False)
        mia.waits(lambda: len(opened) == 2)
    finally:
        QDesktopServices.unsetUrlHandler("file")
    copy = Path(opened[0].toLocalFile())
    assert copy.read_bytes().startswith(b"%PDF")
    assert copy.is_relative_to(mia.window.session.private)
    mia.window.sign_out()
    mia.waits(lambda: mia.window.session is None)
    assert not copy.exists(), "the copy goes when the person signs out"


@pytest.mark.parametrize(
    ("login", "words", "place"),
    [("mia", "search by ha", "assignment"), ("omar", "search by ha", "grading"), ("ines", "alg", "course")],
)
def test_the_palette_leads_there_by_keyboard(seat, login: str, words: str, place: str) -> None:
    actor: Actor = seat("B").sign_in(login)
    actor.keys("Ctrl+K")
    palette = actor.dialog("palette")
    assert faults(palette) == []
    actor.waits(lambda: palette._entries)
    palette.activateWindow()
    actor.waits(palette.isActiveWindow)
    QTest.keyClicks(palette.field, words)
    actor.waits(lambda: palette.chosen is not None and palette.chosen.place.name == place)
    QTest.keyClick(palette.field, Qt.Key.Key_Return)
    actor.closed("palette")
    assert actor.window.shell._place.name == place


@pytest.mark.parametrize(
    ("login", "words", "place"),
    [("mia", "omar", "course"), ("omar", "mia l", "course"), ("ines", "mia l", "people")],
)
def test_the_palette_leads_to_people(seat, login: str, words: str, place: str) -> None:
    actor: Actor = seat("B").sign_in(login)
    actor.keys("Ctrl+K")
    palette = actor.dialog("palette")
    actor.waits(lambda: palette._entries)
    palette.field.setText(words)
    actor.waits(lambda: palette.chosen is not None and palette.chosen.symbol == "people")
    palette.accept_work()
    actor.closed("palette")
    assert actor.window.shell._place.name == place
    if login != "mia":
        table = actor.page.people.table if place == "course" else actor.page.table
        actor.waits(lambda: table.current() is not None)
        assert table.current().name.startswith("Mia")


def test_typing_in_the_palette_finds_screens_and_moves_by_arrows(seat) -> None:
    actor: Actor = seat("B").sign_in("mia")
    actor.press("header.search", settle=False)
    palette = actor.dialog("palette")
    first = palette.chosen.place
    QTest.keyClick(palette.field, Qt.Key.Key_Down)
    assert palette.chosen.place != first
    QTest.keyClicks(palette.field, "my work")
    assert palette.chosen.place == Place("mywork")
    QTest.keyClicks(palette.field, " <img src=x> nothing has this")
    assert palette.chosen is None
    assert not palette.main.isEnabled()
    palette.reject()

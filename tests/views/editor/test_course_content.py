"""Images, formulas and links, from the editor to a student's screen."""

import socket
import tempfile
from collections.abc import Callable
from pathlib import Path

import pytest
from PySide6.QtCore import QMimeData, QPointF, Qt, QUrl
from PySide6.QtGui import QAction, QDragEnterEvent, QDropEvent, QImage, QTextDocument
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QTextEdit

from lms_desktop.client.courses import copy, drafts
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.images import read_image, store_image
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.text.html_blocks import Span
from lms_desktop.text.markdown import IMAGE_URL
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.editor.text_edit import RichTextEdit
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.viewer.rich_text_view import RichTextView
from tests.documents.office_files import FORMULA, odf, odf_frame
from tests.support.files.images import png
from tests.support.machines.disk_scan import find_secrets, samples
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor
from tests.views.course_page import open_new_page
from tests.views.forms import open_form


@pytest.fixture
def omar(open_app) -> Actor:
    return open_app("A").sign_in("omar")


def image_widths(view: QTextEdit) -> list[int]:
    names = {
        values.toImageFormat().name() for values in view.document().allFormats() if values.isImageFormat()
    }
    images = (
        view.document().resource(QTextDocument.ResourceType.ImageResource, QUrl(name)) for name in names
    )
    return [round(image.deviceIndependentSize().width()) for image in images]


def view_with(actor: Actor, text: str) -> RichTextView:
    def views() -> list[RichTextView]:
        return [
            view
            for view in actor.page.findChildren(RichTextView)
            if view.isVisible() and text in view.plain_text()
        ]

    actor.wait_until(views)
    return views()[0]


def confirm(actor: Actor, dialog: str) -> None:
    assert find_accessibility_problems(actor.dialog(dialog)) == []
    actor.press(f"{dialog}.ok")
    actor.wait_until_closed(dialog)


def test_announcement_with_an_image_a_formula_and_a_link_reaches_a_student(omar: Actor, open_app) -> None:
    session = omar.window.session
    course = omar.run(list_courses(session))[0].course
    omar.run(
        drafts.save_draft(
            session, course=course, content=Material("Waves", text="Crests"), place=Placement(12)
        )
    )
    dialog = open_form(omar, AnnouncementDialog, None)
    field = dialog.text.field
    omar.type("announcement_dialog.title", "Light")
    (data := QMimeData()).setData("image/png", png())
    data.setHtml('<img src="https://example.org/prism.png">')
    field.insertFromMimeData(data)
    omar.wait_until(field.value)
    QTest.keySequence(field, "Shift+Left, Return")
    omar.type("image_dialog.alt", "A prism")
    omar.find("image_dialog.width").setValue(120)
    confirm(omar, "image_dialog")
    omar.wait_until(lambda: 120 in image_widths(field))

    QTest.keySequence(field, "Ctrl+M")
    omar.type("formula_dialog.tex", "x^")
    omar.press("formula_dialog.ok")
    omar.wait_for_text("cannot be displayed")
    omar.type("formula_dialog.tex", r"\sqr{x}")
    omar.press("formula_dialog.ok")
    omar.wait_for_text(r"\sqr is not known")
    omar.type("formula_dialog.tex", "x^2")
    omar.type("formula_dialog.spoken", "x squared")
    confirm(omar, "formula_dialog")

    QTest.keySequence(field, "Ctrl+K")
    target = omar.find("text_link.target")
    omar.wait_until(lambda: target.count() > 1)
    target.setCurrentText("Waves (not published)")
    confirm(omar, "text_link")
    (url,) = IMAGE_URL.findall(text := field.value())
    assert text == f'![A prism]({url}){{width=120}}$x^2${{spoken="x squared"}}[Waves](item:12)'

    dialog.close()
    omar.run(session.local_autosaves.flush())
    assert find_secrets(omar.school.folder, {"url": url.encode(), **samples("image", png())}) == set()
    dialog = open_form(omar, AnnouncementDialog, None)
    omar.wait_until(lambda: dialog.text.value() == text)
    confirm(omar, "announcement_dialog")

    student = open_app("B").sign_in("mia")
    student.wait_until(
        lambda: [view for view in student.page.findChildren(RichTextView) if 120 in image_widths(view)]
    )
    view_with(student, "A prism").anchorClicked.emit(QUrl("item:12"))
    student.wait_for_text("not published, or has been deleted")
    draft = omar.run(load_plan(session, course)).find(12).draft
    omar.run(drafts.publish(session, course=course, content=draft.content, draft=draft))
    view_with(student, "A prism").anchorClicked.emit(QUrl("item:12"))
    view_with(student, "Crests")


def test_a_copied_page_shows_its_image_and_links_within_the_copy(omar: Actor) -> None:
    session = omar.window.session
    course = omar.run(list_courses(session))[0].course
    text = f"one\ntwo ![]({omar.run(store_image(session, course, png()))}) [Next](item:2) [Gone](item:3)"
    for plan_id, page in enumerate((Material("Light", text=text), Material("Waves", text="Crests")), 1):
        omar.run(drafts.publish(session, course=course, content=page, place=Placement(plan_id)))
    preview = omar.run(copy.preview_copy(session, course=course, days=365))
    copied, _result = omar.run(copy.copy_course(session, plan=preview, content=Course("Next", "N", "")))
    plan = omar.run(load_plan(session, copied))
    omar.window.shell.navigate(item_route(plan, plan.find(1)))
    view = view_with(omar, "one\ntwo")
    omar.wait_until(lambda: image_widths(view) == [40])
    view.anchorClicked.emit(QUrl("item:3"))
    omar.wait_for_text("is not in this course")
    view.anchorClicked.emit(QUrl("item:2"))
    view_with(omar, "Crests")
    assert omar.page.route.key == plan.find(2).record


def test_pasted_html_reaches_no_server_and_no_file_but_words_own(
    omar: Actor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    (folder := tmp_path / "msohtmlclip1").mkdir()
    (folder / "clip_image001.png").write_bytes(png(1))
    (tmp_path / "private.png").write_bytes(png(2))
    editor = open_new_page(omar).text
    with socket.create_server(("127.0.0.1", 0)) as server:
        remote = f"http://127.0.0.1:{server.getsockname()[1]}/a"
        (data := QMimeData()).setHtml(
            f'<link rel=stylesheet href="{remote}"><script src="{remote}">alert(1)</script>'
            f'<img alt=Map src="{remote}">'
            f'<a href="javascript:alert(1)">Kept</a><img src="{folder.as_uri()}/clip_image001.png">'
            f'<img src="{folder.as_uri()}/../private.png"><img src="{tmp_path.as_uri()}/private.png">'
        )
        editor.field.insertFromMimeData(data)
        omar.wait_until(lambda: image_widths(editor.field) == [40])
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()
    assert [omar.run(read_image(omar.window.session, url)) for url in IMAGE_URL.findall(editor.value())] == [
        png(1)
    ]
    assert editor.value().startswith(f"[Map]({remote})Kept")
    assert "is on the web" in editor.banner.text()
    assert "(script) was left out" in editor.banner.text()


def test_libreoffices_formulas_and_floating_pictures_are_pasted(omar: Actor) -> None:
    picture = odf_frame('<draw:image xlink:href="Pictures/1.png"/>', "char")
    formula = odf_frame('<draw:object xlink:href="./Object 1"/>')
    parts = {"Pictures/1.png": png(), "Object 1/content.xml": FORMULA}
    editor = open_new_page(omar).text
    for name in (
        'application/x-openoffice-embed-source-xml;windows_formatname="Star Embed Source (XML)"',
        'application/x-qt-windows-mime;value="Star Embed Source (XML)"',
    ):
        editor.set_value("")
        data = QMimeData()
        data.setText("Find .")
        data.setHtml("<p>Find .</p>")
        data.setData(name, odf("text", f"<text:p>{picture}Find {formula}.</text:p>", parts))
        editor.field.insertFromMimeData(data)
        omar.wait_until(editor.value)
        assert IMAGE_URL.sub("", editor.value()) == "Find <math><mi>x</mi></math>.\n\n![]()"
        assert "Check their order" in editor.banner.text()


def test_a_50_megapixel_paste_and_a_dropped_document_lose_no_input(omar: Actor, tmp_path: Path) -> None:
    editor = open_new_page(omar).text
    omar.type("page_dialog.text", "Mine")
    (bitmap := QImage(10_000, 5_000, QImage.Format.Format_RGB32)).fill(Qt.GlobalColor.darkGreen)
    QApplication.clipboard().setImage(bitmap)
    editor.field.paste()
    omar.wait_until(lambda: IMAGE_URL.search(editor.value()))

    files = {tmp_path / "notes.docx": b"PK", tmp_path / "leaf.png": png()}
    for path, content in files.items():
        path.write_bytes(content)
    (data := QMimeData()).setUrls([QUrl.fromLocalFile(path) for path in files])
    point, details = (
        QPointF(700, 9_000),
        (Qt.DropAction.CopyAction, data, Qt.MouseButton.LeftButton, Qt.KeyboardModifier.NoModifier),
    )
    for event in (QDragEnterEvent(point, *details), QDropEvent(point, *details)):
        QApplication.sendEvent(editor.field.viewport(), event)
    omar.wait_for_text("notes.docx: This image is damaged")
    assert IMAGE_URL.sub("", editor.value()) == "Mine![]()![]()"


def test_the_editor_names_an_unknown_command_until_it_is_corrected(omar: Actor) -> None:
    editor = open_form(omar, AnnouncementDialog, None).text
    for as_source in (False, True):
        editor.field.set_value(r"Water is $\cee{H2O}$.", as_source=as_source)
        omar.wait_for_text(r"\cee is not known")
        editor.field.set_value(r"Water is $\ce{H2O}$.", as_source=as_source)
        omar.wait_until(editor.formula_warning.isHidden)


def test_locking_keeps_the_input_of_the_editors_dialogs(omar: Actor) -> None:
    openers: tuple[tuple[str, Callable[[RichTextEdit], None]], ...] = (
        ("formula_dialog.tex", lambda field: QTest.keySequence(field, "Ctrl+M")),
        ("image_dialog.alt", lambda field: field.edit_embed(Span("image", "A prism"))),
        ("text_link.address", lambda field: field.edit_link()),
    )
    for name, start in openers:
        start(open_form(omar, AnnouncementDialog, None).text.field)
        omar.type(name, "unfinished")
        omar.lock()
        omar.unlock("omar")
        form = open_form(omar, AnnouncementDialog, None)
        start(form.text.field)
        omar.settle()
        assert omar.find(name).text() == "unfinished"
        omar.find(name).window().close()
        form.close()


def test_a_definition_takes_the_selected_word_as_its_headword(omar: Actor) -> None:
    editor = open_new_page(omar).text
    editor.set_value("Mass resists acceleration.")
    QTest.keySequence(editor.field, "Ctrl+Shift+Right")
    editor.findChild(QAction, f"{editor.field.objectName()}.style.role.definition").trigger()
    confirm(omar, "definition_dialog")
    assert (
        editor.value()
        == '<div data-role="definition" data-term="Mass">\n\nMass resists acceleration.\n\n</div>'
    )

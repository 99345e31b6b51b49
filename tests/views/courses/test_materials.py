"""Adding and ordering materials as an instructor, and opening them as a student."""

from __future__ import annotations

from pathlib import Path

import pytest
from lms_desktop.views.courses.materials import _ITEM_MIME_TYPE
from PySide6.QtCore import QMimeData, QPointF, Qt, QUrl
from PySide6.QtGui import QDesktopServices, QDropEvent
from PySide6.QtWidgets import QLabel, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts, sources
from lms_desktop.client.courses import materials as api
from lms_desktop.client.tutor import tutor
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.views.screen.page import Route
from tests.documents import office_files
from tests.views.actor import Actor


@pytest.fixture
def omar(open_app) -> Actor:
    actor = open_app("A").sign_in("omar")
    course = Course("Scratch", "SCR", "")
    course_id = actor.run(courses_api.create_course(actor.window.session, course)).record_id
    mia = next(
        student.person
        for student in actor.run(courses_api.list_students(actor.window.session, course=course_id))
        if student.username == "mia"
    )
    actor.run(courses_api.enrol(actor.window.session, course=course_id, students=(mia,)))
    actor.window.shell.navigate(Route("course", course_id))
    actor.settle()
    return actor


def drop(onto: QWidget, data: QMimeData, position: QPointF) -> None:
    """Send a drop event to a widget."""
    buttons, keys = Qt.MouseButton.LeftButton, Qt.KeyboardModifier.NoModifier
    onto.dropEvent(QDropEvent(position, Qt.DropAction.CopyAction, data, buttons, keys))


def mime_data_for(*paths: Path) -> QMimeData:
    data = QMimeData()
    data.setUrls([QUrl.fromLocalFile(str(path)) for path in paths])
    return data


def outline_titles(actor: Actor) -> str:
    """Return the displayed titles, with section headings in upper case."""
    outline = actor.page.materials._outline
    return " ".join(
        item.content.title if hasattr(item, "material") else item.content.title.upper() for item in outline
    )


def test_dropped_files_become_materials_that_students_can_open(omar: Actor, tmp_path: Path, open_app) -> None:
    (tmp_path / "cat game.sb3").write_bytes(b"PK\x03\x04 a project")
    (tmp_path / "empty.txt").write_bytes(b"")
    site, too_many = tmp_path / "my_site", tmp_path / "photos"
    site.mkdir()
    too_many.mkdir()
    for name in ("index.html", "style.css"):
        (site / name).write_text(name)
    for number in range(101):
        (too_many / f"{number}.txt").write_text("x")
    drop(
        omar.page,
        mime_data_for(tmp_path / "cat game.sb3", tmp_path / "empty.txt", site, too_many),
        QPointF(5, 5),
    )
    dialog = omar.dialog("material_dialog")
    omar.wait_until(lambda: "101 files" in dialog.error_banner.text())
    assert "empty.txt" in dialog.error_banner.text()
    assert omar.find("material_dialog.title.2").text() == "my site"
    omar.type("material_dialog.title.1", "Chase the cat")
    omar.press("material_dialog.ok", settle=False)
    omar.wait_until_closed("material_dialog")
    omar.wait_until(lambda: outline_titles(omar) == "Chase the cat my site")
    game, folder = omar.page.details.materials
    assert [file.name for file in folder.content.files.files] == ["index.html", "style.css"]

    mia: Actor = open_app("B").sign_in("mia")
    mia.window.shell.navigate(Route("material", game.material, "Chase the cat", omar.page.details.row.course))
    mia.wait_until(lambda: mia.page.file.has_file)
    assert mia.run(mia.page.file.data()) == b"PK\x03\x04 a project"


def test_page_is_formatted_and_links_show_destination(
    omar: Actor, open_app, monkeypatch: pytest.MonkeyPatch
) -> None:
    omar.page.tabs.setCurrentIndex(1)
    omar.press("course.write_page", settle=False)
    omar.type("page_dialog.title", "Rules")
    omar.type("page_dialog.text", "Save often")
    omar.find("page_dialog.text").selectAll()
    omar.press("page_dialog.text.bold", settle=False)
    omar.press("page_dialog.ok", settle=False)
    omar.wait_until_closed("page_dialog")
    omar.press("course.add_link", settle=False)
    omar.type("link_dialog.link", "scratch.mit.edu/ideas")
    omar.type("link_dialog.title", "Ideas")
    omar.press("link_dialog.ok", settle=False)
    omar.wait_until_closed("link_dialog")
    omar.wait_until(lambda: outline_titles(omar) == "Rules Ideas")
    page, link = omar.page.details.materials
    assert (page.content.text, link.content.link) == ("**Save often**", "https://scratch.mit.edu/ideas")

    mia: Actor = open_app("B").sign_in("mia")
    course = omar.page.details.row.course
    mia.window.shell.navigate(Route("material", page.material, "Rules", course))
    mia.wait_until(lambda: mia.page.file.has_file and "Save often" in mia.page.file.view.toPlainText())
    opened: list[str] = []
    monkeypatch.setattr(QDesktopServices, "openUrl", lambda url: bool(opened.append(url.toString())) or True)
    mia.page.file.view.anchorClicked.emit(QUrl("https://scratch.mit.edu/help"))
    assert "This link goes to scratch.mit.edu" in mia.visible_text(mia.dialog("browser"))
    mia.press("browser.cancel")
    mia.window.shell.navigate(Route("material", link.material, "Ideas", course))
    mia.wait_for_text("This link goes to scratch.mit.edu")
    assert not opened
    mia.press("reader.browser")
    assert opened == ["https://scratch.mit.edu/ideas"]
    omar.wait_until(lambda: [item.readers for item in omar.page.details.materials] == [1, 1])


def test_materials_and_sections_are_reordered_by_mouse_and_keyboard(omar: Actor) -> None:
    session, course = omar.window.session, omar.page.details.row.course
    for title in ("WEEK 1", "a", "b", "WEEK 2", "c"):
        if title.isupper():
            omar.run(api.add_section(session, course=course, title=title))
        else:
            omar.run(courses_api.add_material(session, course=course, content=Material(title, text=title)))
    omar.page.tabs.setCurrentIndex(1)
    omar.wait_until(lambda: outline_titles(omar) == "WEEK 1 a b WEEK 2 c")
    tab = omar.page.materials
    items = {item.content.title: (api.get_item_id(item), widget) for item, widget in tab._item_widgets}

    data = QMimeData()
    data.setData(_ITEM_MIME_TYPE, str(items["WEEK 2"][0]).encode())
    drop(tab, data, QPointF(20, items["a"][1].mapTo(tab, items["a"][1].rect().topLeft()).y() - 30))
    omar.wait_until(lambda: outline_titles(omar) == "WEEK 2 c WEEK 1 a b")
    name = f"course.material.{items['a'][0]}"
    omar.find(name).setFocus()
    for _step in range(2):  # The second move is sent before the first commits.
        omar.wait_until(lambda: omar.window.focusWidget().objectName() == name)
        omar.press_keys("Alt+Up")
    omar.wait_until(lambda: not tab._pending_moves and outline_titles(omar) == "WEEK 2 a c WEEK 1 b")
    omar.settle()
    assert outline_titles(omar) == "WEEK 2 a c WEEK 1 b"
    assert omar.window.focusWidget().objectName() == name


def test_slides_are_previewed_indexed_and_cited(omar: Actor, tmp_path: Path) -> None:
    contents = {"stacks.pptx": office_files.pptx(), "locked.docx": office_files.ENCRYPTED, "cat.bin": b"\1"}
    for name, data in contents.items():
        (tmp_path / name).write_bytes(data)
    session, course = omar.window.session, omar.page.materials.course
    omar.page.tabs.setCurrentWidget(omar.page.materials)
    drop(omar.page, mime_data_for(*(tmp_path / name for name in contents)), QPointF(5, 5))
    dialog = omar.dialog("material_dialog")
    omar.wait_until(lambda: "stacks.pptx: Contains speaker notes, hidden slides" in omar.visible_text(dialog))
    assert "locked.docx: The file is password-protected" in omar.visible_text(dialog)
    omar.press(dialog.submit_button.objectName())
    omar.wait_until(lambda: len(omar.page.materials._outline) == 3)
    ids = {item.content.title: item.material for item in omar.page.materials._outline}

    def status(title: str) -> str:
        return omar.page.findChild(QLabel, f"course.index_state.{ids[title]}").text()

    omar.run(tutor.get_tutor_state(session, course=course))  # starts the worker now
    expected = ["Tutor: indexed", "Tutor: not indexed", "Tutor: not indexed"]
    omar.wait_until(lambda: [status(title) for title in ("stacks", "locked", "cat")] == expected)
    assert "password-protected" in omar.find(f"course.index_note.{ids['locked']}").text()
    assert "file type" in omar.find(f"course.index_note.{ids['cat']}").text()

    documents = {row.document: row for row in omar.run(sources.list_documents(session, course=course))}
    source = sources.build_source(documents, ids["stacks"], 3, office_files.STACK)
    assert source.location == "stacks, slide 3"
    assert omar.run(sources.open_document(session, source=source))[1].startswith(b"%PDF-")
    omar.window.shell.navigate(Route("material", ids["stacks"], "stacks", course))
    omar.wait_until(lambda: omar.page.reader.pages == 3)
    assert omar.run(omar.page.file.data()) == contents["stacks.pptx"]


def test_preview_survives_drafting_and_copying(omar: Actor, tmp_path: Path) -> None:
    (tmp_path / "bytes.docx").write_bytes(office_files.docx())
    session, course = omar.window.session, omar.page.materials.course

    async def scenario() -> None:
        files = await drafts.validate_files([tmp_path / "bytes.docx"])
        await drafts.save_draft(session, course=course, content=Material("Bytes"), files=files)
        (draft,) = await drafts.list_drafts(session, course=course)
        await drafts.copy_as_draft(session, course=course, content=draft.content, source=draft)
        _original, copy = await drafts.list_drafts(session, course=course)
        sent = await drafts.publish(session, course=course, content=copy.content, draft=copy)
        stored = await courses_api.open_material(session, material=sent.record_id)
        assert await stored.read(stored.files[0]) == office_files.docx()
        assert (await stored.read_preview(stored.files[0])).startswith(b"%PDF-")

    omar.run(scenario())


def test_back_returns_to_the_materials_tab(omar: Actor) -> None:
    omar.page.tabs.setCurrentWidget(omar.page.materials)
    omar.press("course.gradebook")
    omar.window.shell.go_back()
    omar.settle()
    assert omar.page.tabs.currentWidget() is omar.page.materials

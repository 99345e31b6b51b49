"""Forms that take files neither lose nor repeat one."""

import asyncio
from pathlib import Path

import pytest
from PySide6.QtCore import QPointF
from PySide6.QtWidgets import QLineEdit, QWidget

from lms_desktop.client.courses import drafts, materials
from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import NO_DUE_DATE
from tests.views.actor import Actor
from tests.views.course_page import add_item, course_details, edit_item, outline
from tests.views.courses.materials import drop, mime_data_for, omar

__all__ = ["omar"]


@pytest.fixture
def files(tmp_path: Path) -> list[Path]:
    paths = [tmp_path / f"{name}.txt" for name in ("one", "two", "three")]
    for path in paths:
        path.write_text(path.name)
    return paths


@pytest.fixture
def checks_may_end(monkeypatch: pytest.MonkeyPatch) -> asyncio.Event:
    """Makes the check of dropped files last until it is set."""
    event = asyncio.Event()
    prepare = materials.prepare_materials

    async def slowly(paths):
        await event.wait()
        return await prepare(paths)

    monkeypatch.setattr(materials, "prepare_materials", slowly)
    return event


def drop_files(target: QWidget, *paths: Path) -> None:
    drop(target, mime_data_for(*paths), QPointF(5, 5))


def listed(actor: Actor) -> list[str]:
    actor.settle()
    return [field.text() for field in actor.dialog("material_dialog").findChildren(QLineEdit)]


def test_a_second_drop_keeps_the_first_and_its_errors(omar: Actor, files, checks_may_end) -> None:
    drop_files(omar.page.list, files[0], files[0].with_name("gone.txt"))
    drop_files(omar.find("material_dialog.file"), files[1])
    assert not omar.find("material_dialog.ok").isEnabled()
    checks_may_end.set()
    assert listed(omar) == ["one", "two"]
    assert "gone.txt" in omar.dialog("material_dialog").error_banner.text()
    omar.press("material_dialog.ok")
    assert outline(omar) == "one two"


def test_closing_during_the_check_and_dropping_more_keeps_all(omar: Actor, files, checks_may_end) -> None:
    drop_files(omar.page.list, files[0])
    dialog = omar.dialog("material_dialog")
    omar.wait_until(lambda: dialog.input_text() != "[]")
    dialog.reject()
    checks_may_end.set()
    drop_files(omar.page.list, files[1])
    assert listed(omar) == ["one", "two"]


def test_a_file_that_is_dropped_again_is_listed_once(omar: Actor, files) -> None:
    drop_files(omar.page.list, files[0], files[0])
    omar.type("material_dialog.title.1", "Mine")
    files[0].write_text("Corrected")
    drop_files(omar.find("material_dialog.file"), files[0], files[1])
    assert listed(omar) == ["Mine", "two"]
    omar.press("material_dialog.ok")
    assert course_details(omar).materials[0].content.files.files_size == len("Corrected")


@pytest.mark.parametrize("retry", ["save_draft", "ok"])
def test_saving_again_after_an_error_repeats_nothing(omar: Actor, files, retry: str) -> None:
    drop_files(omar.page.list, *files)
    omar.settle()
    files[1].write_text("Edited after it was added")
    omar.press("material_dialog.save_draft")
    assert "two.txt" in omar.dialog("material_dialog").error_banner.text()
    assert listed(omar) == ["two", "three"]
    drop_files(omar.find("material_dialog.file"), files[1])
    omar.settle()
    omar.press(f"material_dialog.{retry}")
    assert outline(omar) == "one two three"


def test_a_save_that_went_through_unnoticed_is_not_repeated(
    omar: Actor, files, monkeypatch: pytest.MonkeyPatch
) -> None:
    send_all = materials.send_all

    async def lose_connection(session, writes):
        await send_all(session, writes[:2])  # the first file's place, and the file
        raise NodeUnreachableError("Nobody answers.")

    drop_files(omar.page.list, *files)
    with monkeypatch.context() as patch:
        patch.setattr(materials, "send_all", lose_connection)
        omar.press("material_dialog.ok")
    omar.dialog("material_dialog").reject()
    add_item(omar, "File")
    assert listed(omar) == ["two", "three"]
    omar.press("material_dialog.ok")
    assert outline(omar) == "one two three"


def test_attachments_accumulate_and_say_what_they_replace(omar: Actor, files) -> None:
    content = Assignment("Lab", "", None, NO_DUE_DATE, "UTC", 1000)
    stored = omar.run(drafts.validate_files(files[:1]))
    omar.run(drafts.publish(omar.window.session, course=omar.page.course_id, content=content, files=stored))
    field = edit_item(omar, "Lab").editor.details.files
    for path in (files[1], files[2], files[1]):
        drop_files(field, path)
    assert field.paths == (files[1], files[2])
    assert "Replaces one.txt" in omar.visible_text()
    omar.press("coursework.file.drop")
    assert not omar.page.editor.has_changes

"""The dialogs for links, files and sections keep their input when the item gets a new ID."""

import pytest

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from tests.views.actor import Actor
from tests.views.course_page import edit_item, outline
from tests.views.plan_page import omar

__all__ = ["omar"]

CONTENTS = {
    "link_dialog": Material("Old", link="https://example.org"),
    "material_dialog": Material("Old"),
    "section_dialog": Section("Old"),
}


def create(actor: Actor, name: str, tmp_path, save=drafts.save_draft) -> int:
    path = tmp_path / "notes.txt"
    path.write_text("Notes")
    files = actor.run(drafts.validate_files([path] if name == "material_dialog" else []))
    course = actor.page.course_id
    return actor.run(save(actor.window.session, course=course, content=CONTENTS[name], files=files)).record_id


def change_state(actor: Actor, name: str) -> None:
    """Publish the course's only item if it is a draft, and otherwise unpublish it."""
    session = actor.window.session
    course = actor.page.course_id
    (item,) = actor.run(load_plan(session, course)).items
    if item.record:
        actor.run(drafts.unpublish(session, course=course, item_id=item.record, content=CONTENTS[name]))
    else:
        actor.run(drafts.publish(session, course=course, content=item.draft.content, draft=item.draft))
    actor.settle()


@pytest.mark.parametrize("name", CONTENTS)
def test_input_follows_an_item_that_is_published(omar: Actor, tmp_path, name: str) -> None:
    create(omar, name, tmp_path)
    edit_item(omar, "Old")
    omar.type(f"{name}.title", "Mine")
    omar.dialog(name).reject()
    change_state(omar, name)
    edit_item(omar, "Old")
    assert omar.find(f"{name}.title").text() == "Mine"


@pytest.mark.parametrize("save", [drafts.publish, drafts.save_draft])
def test_an_item_that_changed_state_meanwhile_can_still_be_saved(omar: Actor, tmp_path, save) -> None:
    create(omar, "link_dialog", tmp_path, save)
    edit_item(omar, "Old")
    omar.type("link_dialog.title", "Mine")
    change_state(omar, "link_dialog")
    omar.press("link_dialog.ok")
    assert "this item changed while you were editing" in omar.visible_text()
    omar.press("link_dialog.ok")
    assert outline(omar) == "Mine"

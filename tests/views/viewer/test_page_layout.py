"""A page stays readable while its pictures arrive, and at any width."""

from io import BytesIO
from types import SimpleNamespace

import pytest
from PIL import Image

from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.views.viewer.rich_text_view import RichTextView
from lms_desktop.views.widgets.tasks import LatestTask
from tests.views.barrier import wait_for_layout
from tests.views.runner import Runner


@pytest.fixture
def view(themed_app, qtbot) -> RichTextView:
    buffer = BytesIO()
    Image.new("RGB", (900, 600), "red").save(buffer, "PNG")

    async def read(_file: FileEntry) -> bytes:
        return buffer.getvalue()

    view = RichTextView("page", render_content(""))
    view.set_attachments(SimpleNamespace(files=(FileEntry("atom.png", 1, bytes(32)),), read=read))
    qtbot.addWidget(view)
    view.resize(500, 300)
    view.show()
    return view


def finish_loading(view: RichTextView, run: Runner) -> None:
    run.until(lambda: not view.findChild(LatestTask).is_running)


def overflows(view: RichTextView) -> bool:
    return view.document().size().width() > view.viewport().width()


@pytest.mark.parametrize("indent", ["", "> ", "- "])
def test_a_wide_formula_shrinks_while_it_stays_legible(view: RichTextView, run: Runner, indent: str) -> None:
    def resize(width: float) -> None:
        view.resize(round(width), 300)
        run(wait_for_layout())

    resize(3000)
    view.update_content(render_content(f"{indent}${'x + ' * 25}y$"))
    finish_loading(view, run)
    natural = view.document().idealWidth()
    resize(natural * 0.8)
    assert not overflows(view)
    resize(natural * 0.3)
    assert overflows(view)
    resize(3000)
    assert view.document().idealWidth() == natural


def test_a_figure_in_a_worked_example_fits(view: RichTextView, run: Runner) -> None:
    view.update_content(render_content("Example\n\n> > ![An atom](atom.png)"))
    finish_loading(view, run)
    assert not overflows(view)


def test_an_image_is_not_called_missing_while_it_loads(view: RichTextView, run: Runner) -> None:
    view.update_content(render_content("![An ion](ion.png)"))
    assert view.plain_text() == "[Loading image – An ion]"
    finish_loading(view, run)
    assert view.plain_text() == "[Image not shown – An ion]"


def test_text_stays_in_place_when_pictures_arrive_above_it(view: RichTextView, run: Runner) -> None:
    def top() -> int:
        view.document().size()
        return view.cursorRect(view.document().find("Isotopes")).top()

    filler = "Text\n\n" * 30
    view.update_content(render_content(f"![An atom](atom.png)\n\n{filler}Isotopes\n\n{filler}"))
    view.verticalScrollBar().setValue(top() - 50)
    assert top() == 50
    finish_loading(view, run)
    assert top() == pytest.approx(50, abs=1)

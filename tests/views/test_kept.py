"""What a person typed before is not written over where the disk does not give it for a moment."""

import contextlib
from collections.abc import Coroutine
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from PySide6.QtWidgets import QPlainTextEdit

from lms_desktop.client.drafts import Drafts, TypedText
from lms_desktop.client.errors import DocumentFailed
from lms_desktop.views.screen.kept import KeptText
from tests.no_descriptors import no_descriptors
from tests.views.runner import Runner


class Unread(Drafts):
    """Drafts that cannot be read at first."""

    first = True

    def load(self, name: str, kind: type[Any]) -> Any:
        if not self.first:
            return super().load(name, kind)
        self.first = False
        with no_descriptors():
            return super().load(name, kind)


def test_a_text_that_could_not_be_read_is_there_again_later(run: Runner, tmp_path: Path) -> None:
    drafts = Unread(tmp_path, bytes(32))
    drafts.keep("note", TypedText("typed yesterday"))

    def later(work: Coroutine[Any, Any, None]) -> None:
        with contextlib.suppress(DocumentFailed):  # which the app shows
            run(work)

    context: Any = SimpleNamespace(session=SimpleNamespace(drafts=drafts), later=later)
    for shown in ("", "typed yesterday"):
        field = QPlainTextEdit()
        kept = KeptText(field, context)
        kept.open("note")
        assert field.toPlainText() == shown
        field.setPlainText(f"{shown} typed today")
        kept.keep()
    assert drafts.load("note", TypedText) == TypedText("typed yesterday typed today")

"""Small shared widgets: literal tooltips and submission progress."""

from types import SimpleNamespace
from typing import Any, cast

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import Qt as QtText
from PySide6.QtGui import QTextDocument

from lms_desktop.client.submissions.submit import ReplicaProgress, SubmissionProgress
from lms_desktop.protocol.local import ItemState
from lms_desktop.views.submissions.sync_status import StageProgress
from lms_desktop.views.widgets.common import ElidedLabel, icon_button, plain_tooltip
from lms_desktop.views.widgets.tables import Column, RowsModel

NAMES = [
    '<img src="//server/share/picture.png"> Week 1',
    "<b>Bold</b> & plain",
    "How does <br> differ from <p>?",
    "Week 1: x < y and y > z",
    "An ordinary name & another",
    "&lt;b> is how < is written",
]


@pytest.mark.parametrize("name", NAMES)
def test_tooltip_shows_user_text_literally(themed_app, qtbot, name: str) -> None:
    elided = ElidedLabel(name)
    qtbot.addWidget(elided)
    elided.resize(40, 20)
    elided.set_full_text(name * 3)
    remove = icon_button("close", "test.remove", name)
    qtbot.addWidget(remove)
    rows = RowsModel([Column("Name", lambda row: row, tip=lambda row: row)], identity=str)
    rows.set_rows([name])
    tips = {
        elided.toolTip(): name * 3,
        remove.toolTip(): name,
        rows.data(rows.index(0, 0), Qt.ItemDataRole.ToolTipRole): name,
    }
    for tip, expected in tips.items():
        document = QTextDocument()
        if QtText.mightBeRichText(tip):
            document.setHtml(tip)
        else:
            document.setPlainText(tip)
        assert document.toPlainText() == expected
        assert plain_tooltip(expected) == tip


def test_late_replica_does_not_move_progress_backwards(themed_app, qtbot) -> None:
    progress = StageProgress()
    qtbot.addWidget(progress)
    first, second = ReplicaProgress("A", 9, 9), ReplicaProgress("B", 1, 9)
    for copies in ((first,), (first, second)):
        progress.show_progress(
            SubmissionProgress(cast(Any, SimpleNamespace(state=ItemState.SENDING)), 9, 9, copies)
        )
        assert progress.completed_stages == 2
    progress.show_progress(SubmissionProgress(None, 0, 9))
    assert progress.completed_stages == 0, "a new submission resets the progress"

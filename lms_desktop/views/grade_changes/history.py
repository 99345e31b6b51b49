"""Shows how grades and totals have changed."""

from lms_desktop.client.grading.grade_history import HistoryEntry
from lms_desktop.client.grading.points import format_points_with_unit
from lms_desktop.i18n import _
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import Card, divider, hbox, label, vbox
from lms_desktop.views.widgets.formatting import format_datetime, now_ms


def history_card(history: tuple[HistoryEntry, ...], zone: str) -> Card:
    """Build a card that lists a grade's revisions, with times in the IANA time zone `zone`."""
    card = Card(label(_("History"), "section"), gap=8)
    for index, entry in enumerate(history):
        if index:
            card.body.addWidget(divider())
        grade, feedback = entry.row, entry.value.feedback
        kind = _("regraded") if grade.correction else _("released") if grade.released else _("draft")
        if grade.conflicting:
            kind = _("conflicting edit, not applied")
        card.body.addLayout(
            vbox(
                hbox(
                    label(
                        _("Feedback")
                        if entry.value.points is None
                        else format_points_with_unit(entry.value.points),
                        "strong",
                    ),
                    None,
                    label(f"{format_datetime(grade.timestamp, zone, now_ms())}", "small"),
                ),
                label(_("{kind}, by {by}").format(kind=kind, by=grade.author_name), "small"),
                *([RichTextLabel("grade.history.feedback", _("Feedback"), feedback)] if feedback else []),
                gap=3,
            )
        )
    return card

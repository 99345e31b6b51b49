"""Shows how grades and totals have changed."""

from collections.abc import Sequence

from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.gradebook.change_history import PastChange
from lms_desktop.client.grading.grade_revisions import HistoryEntry
from lms_desktop.client.grading.points import format_points_with_unit
from lms_desktop.i18n import _
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import Card, divider, hbox, label, vbox


def history_card(history: tuple[HistoryEntry, ...], zone: str) -> Card:
    """Build a card that lists a grade's revisions, with times in the IANA time zone `zone`."""
    card = Card(label(_("History"), "section"), gap=8)
    for index, entry in enumerate(history):
        if index:
            card.body.addWidget(divider())
        grade = entry.row
        feedback = entry.value.feedback
        kind = _("regraded") if grade.correction else _("released") if grade.released else _("draft")
        if grade.superseded:
            kind = _("replaced by a later edit")
        elif grade.conflicting:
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


def changes_card(history: Sequence[PastChange], zone: str) -> Card:
    """Build a card that says when and why a student's grades and total changed."""
    card = Card(gap=8)
    if not history:
        card.body.addWidget(label(_("No released grades yet"), "muted"))
    for index, (timestamp, reason, change) in enumerate(history):
        if index:
            card.body.addWidget(divider())
        total = (
            _("Total: {before} → {after}")
            if change.total_before != change.total_after
            else _("Total: still {after}")
        )
        effects = [total.format(before=change.total_before, after=change.total_after)]
        if change.before:
            effects.insert(0, _("Grade: {before} → {after}").format(before=change.before, after=change.after))
        title = label(change.title or _("Course total"), "strong", wrap=True)
        card.body.addLayout(
            vbox(
                hbox(title, label(format_datetime(timestamp, zone, now_ms()), "small"), stretch=0),
                label(reason, wrap=True),
                label("  ·  ".join(effects), "muted", wrap=True),
                gap=3,
            )
        )
    return card

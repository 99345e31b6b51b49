"""The staff tab that shows which pages a class asks about, and what the course does not cover."""

from collections import Counter

from PySide6.QtWidgets import QWidget

from lms_desktop.client.tutor.conversations import MAX_LISTED_EXCHANGES
from lms_desktop.client.tutor.insights import Insights, QuestionGroup
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Page
from lms_desktop.views.tutor.exchange_card import create_source_card
from lms_desktop.views.viewer.citation_panel import CitationPanel, CitationSplitter
from lms_desktop.views.widgets.common import Banner, ScrollPage, clear_layout, label, vbox, wrap_layout
from lms_desktop.views.widgets.tables import Column, Table


class InsightsTab(QWidget):
    """Two tables of question groups, beside the questions of the selected group. It shows no names."""

    def __init__(self, page: Page) -> None:
        super().__init__()
        self.pages = self._create_table("insights.pages", _("Pages that students ask about"))
        self.not_covered = self._create_table("insights.not_covered", _("Not covered by the course"))
        self._unreadable = Banner("", "warning")
        self._details = vbox(gap=8)
        self._shown: Insights | None = None
        note = _("Based on the latest {count} messages that you can read. Off-topic messages are left out.")
        tables = wrap_layout(
            vbox(
                label(note.format(count=MAX_LISTED_EXCHANGES), "small", wrap=True),
                self._unreadable,
                self.pages,
                self.not_covered,
                gap=8,
            )
        )
        self.cited = CitationPanel("insights", page.session, page.tasks)
        self._split = CitationSplitter(
            "insights.split",
            tables,
            ScrollPage(self._details, None, padding=4),
            cited=self.cited,
            collapsible=tables,
        )
        self._split.setSizes([600, 400, 0])
        self.setLayout(vbox(self._split, margins=(0, 10, 0, 0)))

    def _create_table(self, name: str, title: str) -> Table[QuestionGroup]:
        table: Table[QuestionGroup] = Table(
            name,
            title,
            [
                Column(title, lambda group: group.title, tip=lambda group: group.title),
                Column(_("Students"), lambda group: str(group.student_count), 92, right=True),
                Column(_("Questions"), lambda group: str(len(group.exchanges)), 92, right=True),
            ],
            identity=lambda group: group.title,
            sortable=False,
        )
        table.row_selected.connect(self._show_group)
        return table

    def show_insights(self, insights: Insights) -> None:
        """Fill the tables, and select the first group unless one is selected."""
        if insights == self._shown:
            return
        self._shown = insights
        self.pages.set_rows(insights.pages)
        self.not_covered.set_rows(insights.not_covered)
        unreadable = _("Messages that could not be read and are not counted: {count}")
        self._unreadable.set_message(
            unreadable.format(count=insights.unreadable) if insights.unreadable else "", "warning"
        )
        if selected := self.pages.selected_row() or self.not_covered.selected_row():
            self._show_group(selected)
        elif groups := insights.pages or insights.not_covered:
            (self.pages if insights.pages else self.not_covered).select(groups[0].title)
        else:
            clear_layout(self._details)
            self._details.addWidget(label(_("No questions yet"), "muted"))

    def _show_group(self, group: QuestionGroup | None) -> None:
        if group is None:
            return
        (self.not_covered if group.source else self.pages).clearSelection()
        clear_layout(self._details)
        if (source := group.source) is not None:
            self._details.addWidget(
                create_source_card("insights.source", source, 0, lambda: self._split.open_source(source))
            )
        self._details.addWidget(label(_("Questions"), "strong"))
        for question, count in Counter(exchange.question for exchange in group.exchanges).most_common():
            self._details.addWidget(
                label(question if count == 1 else f"{question} ({count})", wrap=True, selectable=True)
            )

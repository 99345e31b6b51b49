"""A page of posts that stays in place while classmates add to it."""

from collections.abc import Sequence
from typing import Final

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.views.discussions.actions import TopicActions
from lms_desktop.views.discussions.cards import PostCardState, TopicPostCard
from lms_desktop.views.widgets.common import ScrollPage, find_ancestor, vbox
from lms_desktop.views.widgets.focus import release_focus

SETTLE_MS: Final = 300
"""For this long after an update, the list scrolls to keep the card that is being read in place."""


class TopicPostList(QWidget):
    """Shows cards inside a `ScrollPage`, and rebuilds only those that have changed.

    When posts are added above the card that the user is reading, it scrolls by as much (scroll anchoring).
    """

    def __init__(self, actions: TopicActions) -> None:
        super().__init__()
        self.cards: dict[int, TopicPostCard] = {}
        self._actions = actions
        self._column = vbox(gap=8)
        self.setLayout(self._column)
        self._anchor: TopicPostCard | None = None
        self._settle = QTimer(self, singleShot=True, interval=SETTLE_MS)

    def show_posts(self, states: Sequence[PostCardState]) -> None:
        """Show these posts, in order."""
        wanted = {state.post.row.post: state for state in states}
        for post, card in list(self.cards.items()):
            if card.state != wanted.get(post):
                self._remove(self.cards.pop(post))
        self._anchor = self._choose_anchor()
        self._settle.start()
        self._column.setEnabled(False)  # Showing a card would otherwise lay out all the others again.
        try:
            for index, (post, state) in enumerate(wanted.items()):
                if post not in self.cards:
                    self.cards[post] = self._insert(index, state)
        finally:
            self._column.setEnabled(True)
        self._column.activate()

    def _insert(self, index: int, state: PostCardState) -> TopicPostCard:
        card = TopicPostCard(state, self._actions)
        card.moved.connect(lambda distance: self._follow(card, distance))
        self._column.insertWidget(index, card)
        card.show()
        return card

    def _remove(self, card: TopicPostCard) -> None:
        focused = self.window().focusWidget()
        if focused is not None and card.isAncestorOf(focused):
            release_focus(focused)
        card.hide()
        card.setParent(None)
        card.deleteLater()

    def _choose_anchor(self) -> TopicPostCard | None:
        """Return the card under the pointer, or else the top one in view if the list fills the view."""
        scroll = find_ancestor(self, ScrollPage)
        if scroll is None or scroll.is_anchored:
            return None
        cards = sorted(self.cards.values(), key=QWidget.y)
        top = self.mapFrom(scroll.viewport(), scroll.viewport().rect().topLeft()).y()
        in_view = (card for card in cards if top > 0 and card.geometry().bottom() > top)
        return next((card for card in cards if card.underMouse()), None) or next(in_view, None)

    def _follow(self, card: TopicPostCard, distance: int) -> None:
        scroll = find_ancestor(self, ScrollPage)
        if scroll is not None and card is self._anchor and self._settle.isActive():
            bar = scroll.verticalScrollBar()
            QTimer.singleShot(
                0, bar, lambda: bar.setValue(bar.value() + distance)
            )  # once its range has grown

"""A page of posts that stays in place while classmates add to it."""

import asyncio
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
        self._prepared: dict[int, TopicPostCard] = {}
        self._actions = actions
        self._column = vbox(gap=8)
        self.setLayout(self._column)
        self._anchor: TopicPostCard | None = None
        self._settle = QTimer(self, singleShot=True, interval=SETTLE_MS)

    async def prepare(self, states: Sequence[PostCardState]) -> None:
        """Build the cards that `show_posts` will need, hidden.

        Events are processed between them, because building a whole page of cards would stall the window.
        """
        while self._prepared:  # left by a load that was cancelled or outdated
            self._remove(self._prepared.popitem()[1])
        for state in states:
            post = state.post.row.post
            if post not in self.cards or self.cards[post].state != state:
                self._prepared[post] = self._build(state)
                await asyncio.sleep(0)

    def show_posts(self, states: Sequence[PostCardState]) -> None:
        """Show these posts, in order. Await `prepare` with the same states first."""
        wanted = {state.post.row.post: state for state in states}
        for post, card in list(self.cards.items()):
            if card.state != wanted.get(post):
                self._remove(self.cards.pop(post))
        self._anchor = self._choose_anchor()
        self._settle.start()
        self._column.setEnabled(False)  # Showing a card would otherwise lay out all the others again.
        try:
            for index, post in enumerate(wanted):
                if post not in self.cards:
                    self.cards[post] = card = self._prepared.pop(post)
                    self._column.insertWidget(index, card)
                    card.show()
        finally:
            self._column.setEnabled(True)
        self._column.activate()

    def _build(self, state: PostCardState) -> TopicPostCard:
        card = TopicPostCard(state, self._actions)
        card.moved.connect(lambda distance: self._follow(card, distance))
        card.hide()
        card.setParent(self)
        card.ensurePolished()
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

"""What the class sees on the projector. It has no names, no drafts, and no key or bars before Reveal."""

from collections.abc import Sequence
from functools import partial
from typing import cast

from PySide6.QtCore import QEvent, QObject, Qt, QTimer
from PySide6.QtGui import QCloseEvent, QGuiApplication, QResizeEvent, QScreen
from PySide6.QtWidgets import QFrame, QLayout, QWidget

from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.lessons.projected import can_project, public_items
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.i18n import _
from lms_desktop.views.lessons.chart import PollChart, ShareBar, describe_count
from lms_desktop.views.lessons.feed import LessonFeed
from lms_desktop.views.lessons.page_turner import REMOTE_KEYS
from lms_desktop.views.lessons.projected_item import ProjectedItem
from lms_desktop.views.lessons.projected_pages import MIN_FONT_PX
from lms_desktop.views.lessons.round_control import LessonAction, RoundControl
from lms_desktop.views.lessons.round_result import RoundResultView, describe_class_result
from lms_desktop.views.screen.page import PROJECTED_PROPERTY, PageContext
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    clear_layout,
    hbox,
    label,
    named,
    restyle,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.tasks import TaskScope

LINES_PER_SCREEN = 17
"""The largest type is this fraction of the height. It shrinks if the content needs more room."""
MAX_PLAN_ROWS = 7


def _select_around(plan: Plan, shown: PlanItem | None) -> tuple[str, Sequence[PlanItem]]:
    """Return the title and some items of the section that the class has reached."""
    items = [item for item in public_items(plan) if not item.is_heading]
    if not items:
        return "", ()
    section = shown.section if shown else plan.current_section(now_ms())
    items = [item for item in items if item.section == section] or items
    ids = [item.plan_id for item in items]
    position = ids.index(shown.plan_id) if shown and shown.plan_id in ids else 0
    start = max(0, min(position - MAX_PLAN_ROWS // 2, len(items) - MAX_PLAN_ROWS))
    heading = plan.find(items[0].section)
    return heading.title if heading else "", items[start : start + MAX_PLAN_ROWS]


class LessonScreen(QFrame):
    """A lesson in the largest type that fits: its poll, or else its item, or else its part of the plan."""

    def __init__(self, context: PageContext, feed: LessonFeed, name: str) -> None:
        super().__init__()
        named(self, name, _("Projector"))
        self.setProperty("role", "slide")
        self._feed = feed
        self._picks = context.projected_answers
        self._font_px = 0
        self._fitted: object = None
        self._plan_key: object = None
        self._course = ElidedLabel("", "muted")
        self._count = label("", "strong", tone="accent")
        self._progress = ShareBar(0.25)
        self.chart = PollChart(name, context.session)
        self._key = label("", "strong", tone="success", wrap=True)
        self._hint = label(_("Choose all that apply"), "muted", wrap=True)
        self._time = label("", "strong", tone="warning")
        self.round_result = RoundResultView(is_projected=True)
        self._plan = wrap_layout(vbox(gap=4))
        parts = (self.chart, self._hint, self._key, self.round_result, self._plan)
        self._content = wrap_layout(vbox(*parts, gap=16))
        self._content.setParent(self)  # It has no layout here, so that large type cannot enlarge the window.
        self._footer = wrap_layout(
            vbox(hbox(self._course, self._time, self._count, gap=28, stretch=0), self._progress)
        )
        self._footer.setParent(self)
        self.item = ProjectedItem(name, context, feed.course_id)
        self.item.setParent(self)
        self.item.hide()
        self._fit_timer = QTimer(self, singleShot=True, interval=0)
        self._fit_timer.timeout.connect(self._fit)
        self.chart.resized.connect(self._fit_timer.start)
        feed.changed.connect(self.show_lesson)

    def show_lesson(self) -> None:
        """Show the feed's current state."""
        feed = self._feed
        if feed.plan is None or self.isHidden():
            self.item.show_item(None)
            return
        counter = feed.counter
        item = feed.step.item
        if item is not None and not can_project(item, now_ms()):
            item = None
        self.item.setVisible(item is not None and counter is None)
        self.item.show_item(item)  # It stays open behind a poll, so that Close is back on its page at once.
        for widget in (self._content, self._footer):
            widget.setVisible(self.item.isHidden())
        if not self.item.isHidden():
            return
        self._course.set_full_text(feed.plan.course.content.title if counter else "")
        ends_round = counter is not None and counter.poll.ends_round
        for widget in (self.chart, self._hint, self._time, self._count, self._progress):
            widget.setVisible(counter is not None and not ends_round)
        self.round_result.setVisible(ends_round)
        self._plan.setVisible(counter is None)
        if counter is None:
            self._key.hide()
            self._show_plan(feed.plan, feed.step.item)
        elif ends_round and (result := counter.round_result) is not None:
            self._key.hide()
            self.round_result.show_result(result)
        else:
            self._show_poll(counter)
        self._fit_timer.start()

    def _show_poll(self, counter: PollCounter) -> None:
        poll = counter.poll
        result = counter.result
        answered = result.totals.answered
        if poll.content.round is not None:
            parts = (poll.heading, describe_class_result(counter.round_result))
            self._course.set_full_text("  ·  ".join(filter(None, parts)))
        self._time.setText(counter.countdown.describe())
        self._count.setText(describe_count(answered, counter.class_size))
        self._progress.set_share(answered, counter.class_size)
        bars = result.bars(self._picks.get(poll.id, frozenset()))
        if poll.is_revealed:
            self.chart.show_poll(
                poll, bars, (answered, result.before.totals.answered if result.before else 0)
            )
        else:
            self.chart.show_poll(poll, bars if poll.options else (), None)
        key = poll.content.key if poll.is_revealed and not poll.options else None
        self._key.setText(_("Correct answer: {answer}").format(answer=poll.describe_key(key)) if key else "")
        self._key.setVisible(key is not None)
        self._hint.setVisible(poll.is_open and poll.takes_several)

    def _show_plan(self, plan: Plan, shown: PlanItem | None) -> None:
        title, items = _select_around(plan, shown)
        plan_key = (title, [(item.plan_id, item.title) for item in items], shown and shown.plan_id)
        if plan_key == self._plan_key:
            return
        self._plan_key = plan_key
        box = self._plan.layout()
        clear_layout(box)
        rows: list[QWidget] = [label(title or plan.course.content.title, "lead", wrap=True)]
        for item in items:
            row = ElidedLabel(item.title, "step")
            restyle(row, current=shown is not None and item.plan_id == shown.plan_id)
            rows.append(row)
        for widget in rows:
            box.addWidget(widget)
            widget.show()

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self.item.setGeometry(self.contentsRect())
        self._fit_timer.start()

    def _fit(self) -> None:
        margin = self.height() // 18
        area = self.rect().adjusted(2 * margin, margin, -2 * margin, -margin)
        if self._fitted != (area, self._needed_height(area.width())):
            size = max(MIN_FONT_PX, min(self.height(), self.width() * 2 // 3) // LINES_PER_SCREEN)
            self._set_font_size(size)
            while size > MIN_FONT_PX and self._needed_height(area.width()) + margin // 2 > area.height():
                size = max(MIN_FONT_PX, size * 7 // 8)
                self._set_font_size(size)
            self._fitted = area, self._needed_height(area.width())
        footer = self._footer.sizeHint().height()
        height = self._needed_height(area.width()) - footer
        top = area.top() + max(0, area.height() - footer - height) // 3
        self._content.setGeometry(area.left(), top, area.width(), height)
        self._footer.setGeometry(area.left(), area.bottom() - footer, area.width(), footer)

    def _needed_height(self, width: int) -> int:
        for widget in (*self._content.findChildren(QWidget), self._content, self._footer):
            if widget.layout() is not None:
                widget.updateGeometry()  # Qt would otherwise answer from its cache until the next event.
                for layout in (widget.layout(), *widget.layout().findChildren(QLayout)):
                    layout.invalidate()
        height = max(self._content.heightForWidth(width), self._content.minimumSizeHint().height())
        return height + self._footer.sizeHint().height()

    def _set_font_size(self, size: int) -> None:
        if size != self._font_px:
            self._font_px = size
            self._content.setStyleSheet(
                f"* {{ font-size: {size}px; }} "
                f"*[role='lead'] {{ font-size: {size * 5 // 4}px; font-weight: 600; }}"
            )
            self._footer.setStyleSheet(f"* {{ font-size: {max(MIN_FONT_PX, size * 3 // 4)}px; }}")
            self.chart.box.setSpacing(size // 2)


class ProjectorWindow(QWidget):
    """Shows a lesson on another screen, whichever page the teacher opens. Locking the app closes it."""

    def __init__(self, owner: QWidget, context: PageContext, course: int) -> None:
        super().__init__(owner, Qt.WindowType.Window)
        named(self, "projector", _("Projector"))
        self.setWindowTitle(_("Projector"))
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        self.setAttribute(Qt.WidgetAttribute.WA_ShowWithoutActivating)
        self.setProperty(PROJECTED_PROPERTY, True)
        self.course = course
        self._context = context
        self._owner = owner
        self._screen: QScreen | None = None
        self._tasks = TaskScope(context.messages)
        self._feed = LessonFeed(self, context, course)
        self.lesson = LessonScreen(context, self._feed, "projector.lesson")
        self._round = RoundControl(self, context.session, self._feed, self._act)
        self.setLayout(vbox(self.lesson))
        shortcut(self, "Esc", self.close)
        for keys, step in REMOTE_KEYS.items():  # Some desktops activate this window.
            shortcut(self, keys, partial(self._turn, step))
        owner.installEventFilter(self)

    def show_on(self, screen: QScreen) -> None:
        """Fill a screen, for as long as it is there and the teacher has another."""
        self._screen = screen
        self.setScreen(screen)
        self.setGeometry(screen.geometry())
        cast(QGuiApplication, QGuiApplication.instance()).screenRemoved.connect(self._on_screen_removed)
        # `showFullScreen` would activate the window, which takes the keyboard from the teacher's.
        self.setWindowState(Qt.WindowState.WindowFullScreen)
        self.show()
        self._tasks.start(self._feed.load())

    def _turn(self, step: int) -> None:
        if not self.lesson.item.isHidden():
            self.lesson.item.turn(step)
        elif step > 0:
            self._round.advance()

    def _act(self, action: LessonAction) -> None:
        if not self._tasks.is_running("act"):
            self._tasks.start(action(), key="act")

    def _on_screen_removed(self, screen: QScreen) -> None:
        """Continue in projector mode, because the class may now see the teacher's own window.

        Switching to a mirrored display looks like unplugging, and closing a laptop's lid moves its windows.
        """
        remaining = [each for each in QGuiApplication.screens() if each is not screen]
        has_own_screen = screen is not self._screen and len(remaining) > 1
        if self.isHidden() or (has_own_screen and self._owner.screen() not in (screen, self._screen)):
            return
        self.close()
        if not self._context.is_projecting():
            self._context.toggle_projector()
            self._context.messages.info(
                _("A screen was disconnected, so names are hidden. Press F9 to see them.")
            )

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() == QEvent.Type.Hide and not event.spontaneous():  # Minimising is spontaneous.
            self.close()
        return False

    def closeEvent(self, event: QCloseEvent) -> None:
        self._feed.stop()
        self._round.stop()
        self.lesson.item.show_item(None)
        self._tasks.cancel()
        super().closeEvent(event)

"""What the class sees on the projector. It has no names, no drafts, and no key or bars before Reveal."""

from collections.abc import Sequence

from PySide6.QtCore import QEvent, QObject, Qt, QTimer
from PySide6.QtGui import QCloseEvent, QResizeEvent, QScreen
from PySide6.QtWidgets import QFrame, QWidget

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.plan import Plan, PlanItem, load_published_plan
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.client.plan.plan_labels import item_icon
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.lessons.chart import PollChart, ShareBar, describe_count
from lms_desktop.views.lessons.feed import LessonFeed
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import PROJECTED_PROPERTY, Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    RowButton,
    ScrollPage,
    clear_layout,
    hbox,
    label,
    named,
    restyle,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.tasks import TaskScope

LINES_PER_SCREEN = 17
"""The largest type is this fraction of the height. It shrinks if the content needs more room."""
MIN_FONT_PX = 13
MAX_PLAN_ROWS = 7


def public_items(plan: Plan) -> list[PlanItem]:
    """Return the published items that the whole class can see."""
    return [item for item in plan.items if item.record and not item.summary.selected_only]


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
    """A lesson in the largest type that fits: its poll or, without one, its part of the plan."""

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
        self._plan = wrap_layout(vbox(gap=4))
        self._content = wrap_layout(vbox(self.chart, self._key, self._plan, gap=16))
        self._content.setParent(self)  # It has no layout here, so that large type cannot enlarge the window.
        self._footer = wrap_layout(vbox(hbox(self._course, self._count, stretch=0), self._progress))
        self._footer.setParent(self)
        self._fit_timer = QTimer(self, singleShot=True, interval=0)
        self._fit_timer.timeout.connect(self._fit)
        self.chart.resized.connect(self._fit_timer.start)
        feed.changed.connect(self.show_lesson)

    def show_lesson(self) -> None:
        """Show the feed's current state."""
        feed = self._feed
        if feed.plan is None or self.isHidden():
            return
        counter = feed.counter
        self._course.set_full_text(feed.plan.course.content.title if counter else "")
        for widget in (self.chart, self._count, self._progress):
            widget.setVisible(counter is not None)
        self._plan.setVisible(counter is None)
        if counter is None:
            self._key.hide()
            self._show_plan(feed.plan, feed.step.item)
        else:
            self._show_poll(counter)
        self._fit_timer.start()

    def _show_poll(self, counter: PollCounter) -> None:
        poll = counter.poll
        result = counter.result
        answered = result.totals.answered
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
                widget.layout().invalidate()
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
        self._tasks = TaskScope(context.messages)
        self._feed = LessonFeed(self, context, course)
        self.lesson = LessonScreen(context, self._feed, "projector.lesson")
        self.setLayout(vbox(self.lesson))
        shortcut(self, "Esc", self.close)
        owner.installEventFilter(self)

    def show_on(self, screen: QScreen) -> None:
        """Fill a screen. If it is unplugged, close rather than cover the teacher's own."""
        self.setScreen(screen)
        self.setGeometry(screen.geometry())
        screen.destroyed.connect(self.close)
        self.showFullScreen()
        self._tasks.start(self._feed.load())

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() == QEvent.Type.Hide and not event.spontaneous():  # Minimising is spontaneous.
            self.close()
        return False

    def closeEvent(self, event: QCloseEvent) -> None:
        self._feed.stop()
        self._tasks.cancel()
        super().closeEvent(event)


class ProjectedPlanPage(Page):
    """Stands in for a course's page in projector mode: its published items, in large type."""

    reload_on = Changes.COURSES | Changes.MATERIALS | Changes.ASSIGNMENTS

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.course_id = self._course = route.key
        self._scroll = ScrollPage(gap=2, padding=32)
        self._scroll.setProperty("role", "projected")
        self.set_content(self._scroll)

    async def load(self) -> None:
        course = await get_course(self.session, self._course)
        plan = await load_published_plan(self.session, course.as_visitor())
        body = self._scroll.body
        clear_layout(body)
        lesson = Route("live", self._course, course.content.title)
        body.addWidget(label(course.content.title, "display", wrap=True))
        if course.teaches and not course.archived and not course.is_class_page:
            body.addWidget(self._build_row("projected.lesson", "people", _("Lesson"), lesson))
        current = plan.current_section(now_ms())
        sections = [item.plan_id for item in plan.items if item.row.is_section]
        for item in public_items(plan):
            if not item.is_heading:
                name = f"projected.item.{item.plan_id}"
                body.addWidget(self._build_row(name, item_icon(item), item.title, item_route(plan, item)))
                continue
            heading = label(item.title, "title" if item.row.is_section else "subheading", wrap=True)
            body.addSpacing(20)
            body.addWidget(heading)
            if item.plan_id == current and current in sections[1:] and not self.is_loaded:
                self._scroll.anchor_to(heading)
        body.addStretch(1)

    def _build_row(self, name: str, icon_name: str, title: str, route: Route) -> RowButton:
        content = hbox(
            IconLabel(icon_name, "accent", 30), ElidedLabel(title), gap=16, margins=(8, 8, 8, 8), stretch=1
        )
        row = RowButton(name, title, content)
        row.clicked.connect(lambda: self.context.navigate(route))
        return row

"""What precedes the plan: the course description, and a student's progress or an instructor's first steps."""

from collections.abc import Callable, Mapping

from PySide6.QtWidgets import QProgressBar, QWidget

from lms_desktop.client.courses.plan import Plan, count_progress
from lms_desktop.client.plan.plan_labels import PlanLabels, format_progress, item_icon
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import Card, EmptyState, button, hbox, label, named, vbox
from lms_desktop.views.widgets.focus import release_focus
from lms_desktop.views.widgets.icons import IconLabel, icon
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.theme import course_role


class ProgressCard(Card):
    """How much of the course a student has done, and what comes next. It stays in view above the plan."""

    def __init__(self, on_continue: Callable[[], None]) -> None:
        self._icon = IconLabel("page", size=26)
        self._title = label("", "strong", wrap=True)
        self._caption = label("", "small", wrap=True)
        self._count = label("", "small")
        self._bar = named(QProgressBar(textVisible=False), "course.progress", _("Progress"))
        self._bar.setProperty("tone", "success")
        self._bar.setFixedWidth(130)
        self._continue = button(_("&Continue"), "course.continue", kind="primary", on_click=on_continue)
        texts = vbox(self._caption, self._title, gap=1)
        meter = vbox(None, self._count, self._bar, None, gap=4)
        super().__init__(hbox(self._icon, texts, meter, self._continue, gap=14, stretch=1), padding=10)

    def show_progress(self, labels: PlanLabels) -> None:
        plan = labels.plan
        item = labels.next_item
        done, total = count_progress(plan.items)
        self.setVisible(labels.shows_progress and total > 0)
        self._count.setText(format_progress(done, total))
        self._bar.setRange(0, max(total, 1))
        self._bar.setValue(done)
        for widget in (self._continue, self._caption):
            widget.setVisible(item is not None)
        if item is None:
            self._icon.set_icon("check-circle", "success")
            self._title.setText(_("Nothing left to do for now"))
            return
        section = plan.find(item.section)
        self._icon.set_icon(item_icon(item), course_role(plan.course.course, plan.course.content.colour))
        self._caption.setText(_("Up next") + (f"  ·  {section.title}" if section else ""))
        self._title.setText(item.title)
        self._continue.setAccessibleName(_("Continue with {title}").format(title=item.title))
        self._continue.setAccessibleDescription(self._count.text())


class SetupCard(Card):
    """The steps to set up a new course. A finished step is disabled, so that the others stay in place."""

    def __init__(self, steps: Mapping[str, Callable[[], None]]) -> None:
        titles = {
            "import": _("Import a book or course"),
            "material": _("Add files"),
            "assignment": _("Create an assignment"),
            "enrol": _("Enrol students"),
        }
        self._buttons = [
            button(title, f"course.setup.{name}", icon_name="plus", on_click=steps[name])
            for name, title in titles.items()
        ]
        super().__init__(
            FlowLayout(label(_("Set up this course"), "section"), *self._buttons, first_at_left=True),
            padding=12,
        )

    def show_plan(self, plan: Plan) -> None:
        kinds = {item.is_coursework for item in plan.items if not item.is_heading}
        done = (False in kinds, True in kinds, plan.course.students > 0)
        for step, is_done in zip(self._buttons[1:], done, strict=True):  # importing can be repeated
            if is_done and self.window().focusWidget() is step:
                release_focus(step)
            step.setEnabled(not is_done)
            step.setIcon(icon("check" if is_done else "plus"))
        self.setVisible(plan.can_edit and not all(done))


class PlanIntro(QWidget):
    """The course description and the set-up card above the plan. It scrolls with the list."""

    def __init__(self, setup_steps: Mapping[str, Callable[[], None]]) -> None:
        super().__init__()
        self._description = label("", "muted", wrap=True)
        self._setup = SetupCard(setup_steps)
        self._empty = EmptyState("book", "", " ")
        self.setLayout(vbox(self._description, self._setup, self._empty, gap=12, margins=(0, 0, 0, 12)))

    def show_plan(self, labels: PlanLabels, *, is_empty: bool) -> None:
        """Update the cards. `is_empty` says that nothing is listed, perhaps because of a filter."""
        plan = labels.plan
        self._description.setText(plan.course.content.description)
        self._description.setVisible(bool(plan.course.content.description))
        self._setup.show_plan(plan)
        if plan.items:
            title = _("No matching items")
            message = _("Change the search or the filter.")
        elif plan.can_edit:
            title = _("Plan your course")
            message = _(
                "Import a textbook, or add a section for each week or topic. You can also drop files here."
            )
        else:
            title = _("Nothing here yet")
            message = _("Items appear here when your instructor publishes them.")
        self._empty.title.setText(title)
        self._empty.message.setText(message)
        self._empty.setVisible(is_empty)

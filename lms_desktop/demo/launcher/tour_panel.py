"""The launcher's checklist of things to try."""

from collections.abc import Callable, Sequence
from functools import partial

from lms_desktop.demo.launcher.detours import Detour
from lms_desktop.demo.launcher.tour import POWER_OFF, STEPS, TourStep
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import (
    Card,
    attach_menu,
    button,
    divider,
    hbox,
    label,
    pill,
    relabel,
    restyle,
    vbox,
)
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.screen_reader import announce

BUTTON_PADDING = 36


class TourPanel(Card):
    """Lists the steps, each with a button that passes it to `on_start`. `done` holds those ticked off."""

    def __init__(
        self,
        on_start: Callable[[TourStep], None],
        detours: Sequence[Detour],
        on_detour: Callable[[Detour], None],
    ) -> None:
        super().__init__(gap=1)
        self.done: set[TourStep] = set()
        self._title = label(_("Take the tour"), "section")
        self.progress = pill()
        header = hbox(self._title, self.progress, None)
        if detours:
            entries = [(each.name, each.icon, _(each.title), partial(on_detour, each)) for each in detours]
            header.addWidget(attach_menu(button(_("&More to try"), "tour.more"), "tour.more", entries))
        self.body.addLayout(header)
        self.rows = {step: TourRow(step, number, on_start) for number, step in enumerate(STEPS, 1)}
        texts = (*(_(step.action) for step in STEPS), _("Next"))
        width = max(map(self.fontMetrics().horizontalAdvance, texts)) + BUTTON_PADDING
        for row in self.rows.values():
            row.button.setMinimumWidth(width)
            self.body.addWidget(divider())
            self.body.addLayout(row.layout, 1)
        self._show_progress()

    def tick_off(self, step: TourStep) -> None:
        """Mark a step as done."""
        if step in self.done:
            return
        self.done.add(step)
        self.rows[step].show_done()
        if step is POWER_OFF:
            relabel(self.rows[step].button, _("Next"))
        self._show_progress()
        announce(self, _("Done: {step}").format(step=_(step.title)))

    def _show_progress(self) -> None:
        self.progress.setText(_("{done} of {count} done").format(done=len(self.done), count=len(STEPS)))
        restyle(self.progress, tone="success" if self.done else "")
        if self.done.issuperset(STEPS):
            self._title.setText(_("You have finished the tour"))


class TourRow:
    """The widgets of one step."""

    def __init__(self, step: TourStep, number: int, on_start: Callable[[TourStep], None]) -> None:
        self._step = step
        self._mark = IconLabel("circle", "muted", 22)
        self._text = label(_(step.summary), "muted", wrap=True)
        self.button = button(_(step.action), f"tour.{step.name}", on_click=lambda: on_start(step))
        self.button.setAccessibleDescription(f"{_(step.title)}. {_(step.summary)}")
        title = label(f"{number}. {_(step.title)}", "strong", wrap=True)
        texts = vbox(None, title, self._text, None, gap=0)
        self.layout = hbox(self._mark, texts, self.button, gap=12, stretch=1)

    def show_done(self) -> None:
        """Show the step as done."""
        self._mark.set_icon("check-circle", "success")
        restyle(self._text, tone="success")
        self.button.setAccessibleDescription(_("Done: {step}").format(step=_(self._step.title)))

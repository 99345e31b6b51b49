"""Chooses the practice quiz for a round, or continues one that was interrupted."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from lms_desktop.client.courses.plan import PlanItem
from lms_desktop.client.lessons.rounds import RoundPlan, RoundPlayer, list_round_quizzes, plan_round
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.lessons import RoundPlace
from lms_desktop.views.lessons.round_control import LessonAction
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, ElidedLabel, button, clear_layout, hbox, label, vbox
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.screen_reader import announce

COUNTDOWNS_S: Final = (10, 20, 30, 45, 60, 90, 120, 300)


class RoundDialog(Dialog):
    """In projector mode it lists only the quizzes that the whole class can already see.

    Args:
        shown: The plan ID of the quiz to select at first, if it is listed.
    """

    def __init__(
        self,
        page: Page,
        player: RoundPlayer,
        send: Callable[[LessonAction], Awaitable[None]],
        shown: int = 0,
    ) -> None:
        super().__init__(page, "round", _("Ask one by one"), _("Start"), page.messages, width=560)
        self._player = player
        self._send = send
        self._is_projected = page.context.is_projecting()
        self._bank = ItemBank(page.session, player.course)
        self._quizzes: list[PlanItem] = []
        self._plan: RoundPlan | None = None
        self._unfinished: RoundPlace | None = None
        self._continue = button(_("Continue"), "round.continue", on_click=self._start_continuing)
        self._offer = Banner("", "accent", self._continue)
        self._quiz = DropDown("round.quiz", _("Practice quiz"))
        self._quiz.elide_to(24)
        self._quiz.currentIndexChanged.connect(self._start_planning)
        self._seconds = DropDown("round.seconds", _("Countdown"))
        self._seconds.addItem(_("None"), 0)
        for seconds in COUNTDOWNS_S:
            self._seconds.addItem(ngettext("{n} second", "{n} seconds", seconds).format(n=seconds), seconds)
        self._count = label(_("Loading ..."), "strong", wrap=True)
        self._skipped = vbox(gap=4)
        fields = hbox(
            form_field(_("Practice quiz"), self._quiz), form_field(_("Countdown"), self._seconds), stretch=0
        )
        note = _("A round is never graded. Anyone in the school can read a question once you have asked it.")
        self.add(fields, label(note, "small", wrap=True), self._count, self._skipped, None)
        self.add_status(self._offer)
        self.on_submit = self._submit
        self.tasks.start(self._load(shown), key="load", on_error=self.show_error)

    async def _load(self, shown: int) -> None:
        quizzes = await list_round_quizzes(self._bank.session, self._bank.course)
        if self._is_projected:
            quizzes = [quiz for quiz in quizzes if quiz.record and not quiz.summary.selected_only]
        self._quizzes = quizzes
        for quiz in quizzes:
            self._quiz.addItem(quiz.title if quiz.record else _("{title} (draft)").format(title=quiz.title))
            if quiz.plan_id == shown:
                self._quiz.setCurrentIndex(self._quiz.count() - 1)
        if not quizzes:
            self._count.setText(self._describe_no_quiz())
        await self._offer_unfinished()

    def _describe_no_quiz(self) -> str:
        if self._is_projected:
            return _("No practice quiz is published. To choose a draft, leave projector mode with F9.")
        return _("This course has no practice quiz yet. Add one to its plan. It can stay a draft.")

    async def _offer_unfinished(self) -> None:
        unfinished = await self._player.find_unfinished()
        if unfinished is None:
            return
        self._unfinished = place = unfinished.place
        text = _("“{title}” stopped before question {number} of {count}.")
        if self._is_projected:
            text = _("The last round stopped before question {number} of {count}.")
        self._offer.set_message(text.format(title=unfinished.title, number=place.number, count=place.length))

    def _start_planning(self, position: int) -> None:
        self._plan = None
        self._count.setText(_("Loading ..."))
        self.error_banner.set_message("")
        clear_layout(self._skipped)
        self.tasks.start(self._show_plan(self._quizzes[position]), key="plan", on_error=self.show_error)

    async def _show_plan(self, quiz: PlanItem) -> None:
        try:
            self._plan = plan = await plan_round(self._bank, quiz)
        finally:
            if self._quizzes[self._quiz.currentIndex()] is quiz:
                self._count.clear()
        count = len(plan.items)
        text = ngettext("{n} question will be asked.", "{n} questions will be asked.", count).format(n=count)
        if plan.skipped:
            text = f"{text} {_('These cannot be asked:')}"
        self._count.setText(text)
        for title, reason in plan.skipped:
            self._skipped.addLayout(vbox(ElidedLabel(title), ElidedLabel(reason, "small"), gap=0))
        announce(self, " ".join([text, *(question.title for question in plan.skipped)]))

    async def _submit(self) -> None:
        await self.tasks.wait_for("load")
        await self.tasks.wait_for("plan")
        if self._plan is None and self._quizzes:  # It failed, and perhaps the quiz has synced since.
            await self._show_plan(self._quizzes[self._quiz.currentIndex()])
        if self._plan is not None:
            await self._send(partial(self._player.start, self._plan, self._seconds.currentData()))

    def _start_continuing(self) -> None:
        async def go_on(place: RoundPlace) -> None:
            await self._send(partial(self._player.ask, place))
            self.accept()

        if self._unfinished is not None:
            self.tasks.start(
                go_on(self._unfinished), key="work", busy=self._continue, on_error=self.show_error
            )

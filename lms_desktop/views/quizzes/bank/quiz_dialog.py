"""The quiz editor."""

from collections.abc import Callable, Coroutine
from typing import Any

from msgspec.structs import replace
from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.assessment.quiz import MAX_QUESTIONS, QuizPlan
from lms_desktop.client.courses.scheme import save_item_rule
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import (
    as_assignment,
    build_key,
    publish_quiz_draft,
    save_quiz_draft,
)
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.grade_changes.category import CategoryField
from lms_desktop.views.grade_changes.preview import confirm_publication
from lms_desktop.views.quizzes.bank.browser import notify_saved
from lms_desktop.views.quizzes.bank.quiz_entries import QuizEntriesField
from lms_desktop.views.quizzes.bank.quiz_preview import QuizPreviewDialog
from lms_desktop.views.quizzes.bank.settings_fields import SettingsFields
from lms_desktop.views.quizzes.items.body_editor import GrowingTextEdit
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, button, hbox, named, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit
from lms_desktop.views.widgets.due_date_edit import DueDateNotice, OptionalDueDateEdit


class QuizDialog(Dialog):
    """Edits, previews and publishes the draft in `slot`, or a new one if `slot` is 0.

    A copy starts in the category of the draft or assignment `source`.
    """

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        bank: ItemBank,
        draft: QuizDraft,
        slot: int = 0,
        source: int = 0,
    ) -> None:
        is_published = bool(draft.published_as)
        super().__init__(
            parent,
            "quiz_dialog",
            _("Edit quiz") if slot else _("New quiz"),
            _("Publish as new quiz") if is_published else _("&Publish"),
            context.messages,
            risk="visible",
            width=940,
        )
        self._context, self._bank, self._original, self._slot = context, bank, draft, slot or random_id()
        self.title = line_edit("quiz_dialog.title", _("Title"), draft.title, limits.MAX_TITLE_LENGTH)
        self.due = OptionalDueDateEdit("quiz_dialog.due", _("Due date"), context.zone, draft.due or None)
        self.category = CategoryField(
            self, context.session, bank.course, self._slot, source or draft.published_as
        )
        points = format_points(draft.points) if draft.points else ""
        self.points = line_edit("quiz_dialog.possible", _("Points possible"), points, 10)
        self.points.setPlaceholderText(_("Sum of the questions"))
        self.questions = QuizEntriesField(context, bank, draft.plan.entries)
        self.tabs = named(QTabWidget(), "quiz_dialog.tabs", _("Quiz"))
        named(self.tabs.tabBar(), "quiz_dialog.tab_bar", _("Quiz"))
        self.tabs.addTab(self.questions, _("Questions"))
        self.tabs.addTab(self._build_settings(draft), _("Settings"))
        self._practice_warning = Banner()
        if is_published:
            self.add(
                Banner(
                    _("Changes here do not affect the published quiz. To edit its settings or key, open it.")
                )
            )
        due_title = _("Due date ({zone} time)").format(zone=context.zone)
        self.add(
            hbox(
                form_field(_("&Title"), self.title),
                form_field(_("Category"), self.category),
                form_field(due_title, self.due),
                vbox(None, self.due.no_date, 6),
                gap=12,
                stretch=0,
            ),
            DueDateNotice(self.due, _("This due date is in the past."), self.updateGeometry),
            self.tabs,
        )
        self.add_status(self._practice_warning)
        self._add_action("preview", _("Student preview"), self._preview)
        self._add_action("save", _("Save draft"), self._save)
        self.settings.flags["practice"].toggled.connect(self._on_practice)
        self._on_practice(draft.plan.settings.practice)
        self.on_submit = self._publish
        FormAutosave(self, context, f"{bank.course}/{slot or draft.title}")

    def _build_settings(self, draft: QuizDraft) -> QWidget:
        self.text = GrowingTextEdit("quiz_dialog.text", _("Instructions"), lines=2)
        self.text.set_value(draft.text)
        self.settings = SettingsFields("quiz_dialog", draft.plan.settings)
        return wrap_layout(
            vbox(
                hbox(
                    form_field(_("Instructions"), self.text),
                    vbox(form_field(_("Points possible"), self.points), None),
                    gap=12,
                    stretch=0,
                ),
                self.settings,
                None,
                gap=12,
                margins=(0, 12, 0, 0),
            )
        )

    def _add_action(self, name: str, text: str, action: Callable[[], Coroutine[Any, Any, None]]) -> None:
        widget = button(text, f"quiz_dialog.{name}")
        widget.clicked.connect(lambda: self.tasks.start(action(), busy=widget, on_error=self.show_error))
        self.footer.insertWidget(self.footer.indexOf(self.submit_button), widget)

    def _on_practice(self, is_practice: bool) -> None:
        warning = _(
            "A practice quiz's answer key is stored on students' computers, for every question that it can "
            "draw. Do not use those questions in a graded quiz."
        )
        self._practice_warning.set_message(warning if is_practice else "", "warning")
        self.settings.flags["exam_mode"].setEnabled(not is_practice)
        if is_practice:
            self.settings.flags["exam_mode"].setChecked(False)

    def _plan(self) -> QuizPlan:
        if len(self.questions.entries) > MAX_QUESTIONS:
            raise InvalidInputError(_("Select 1 to {limit} questions.").format(limit=MAX_QUESTIONS))
        return replace(
            self._original.plan, entries=tuple(self.questions.entries), settings=self.settings.value()
        )

    def _draft(self) -> QuizDraft:
        if not (title := " ".join(self.title.text().split())):
            self.title.setFocus()
            raise InvalidInputError(_("Enter {what}.").format(what=_("a title")))
        return replace(
            self._original,
            title=title,
            text=self.text.value(),
            due=self.due.validated_timestamp(),
            plan=self._plan(),
            points=parse_points(self.points.text(), maximum=limits.MAX_POINTS) or 0,
        )

    async def _preview(self) -> None:
        QuizPreviewDialog(self, self._context, await build_key(self._bank, self._plan())).open()

    async def _save_category(self) -> None:
        rule, scheme = await self.category.value()
        if rule != scheme.rule_for(self._slot, self._original.published_as):
            await save_item_rule(self._bank.session, self._bank.course, rule)

    async def _save(self) -> None:
        draft = self._draft()
        await self._save_category()
        notify_saved(self._context, await save_quiz_draft(self._bank, self._slot, draft), _("Draft saved"))
        self.accept()

    async def _publish(self) -> None:
        draft = self._draft()
        content = as_assignment(draft, await build_key(self._bank, draft.plan), self._context.zone)
        rule, _scheme = await self.category.value()
        await confirm_publication(self, self._context, self._bank.course, content, rule)
        await self._save_category()
        await publish_quiz_draft(self._bank, self._slot, draft)
        self.messages.success(_("“{title}” published").format(title=draft.title))

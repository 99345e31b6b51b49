"""The Scripts page, on which staff print a test, import its scans and confirm each student's pages."""

import asyncio
from collections.abc import Collection, Sequence
from pathlib import Path

from PySide6.QtGui import QDragEnterEvent, QDropEvent
from PySide6.QtWidgets import QPushButton, QStackedWidget, QTabWidget

from lms_desktop.client.coursework.printing import load_print_source
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.quizzes.script_questions import ScriptProgress, count_progress
from lms_desktop.client.grading.rubrics.rubrics import are_names_hidden
from lms_desktop.client.paper.import_job import ScanImportJob, take_unfinished_import
from lms_desktop.client.paper.review import PaperStep
from lms_desktop.i18n import N_, _, ngettext, pgettext
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.paper.editor import PileEditor
from lms_desktop.views.paper.images import ScanImages
from lms_desktop.views.paper.import_tab import ImportTab, describe_import
from lms_desktop.views.paper.pages_tab import PagesTab
from lms_desktop.views.paper.print_dialog import PrintTestDialog
from lms_desktop.views.paper.review_tab import ReviewTab
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    Banner,
    EmptyState,
    button,
    hbox,
    icon_button,
    label,
    named,
    pill,
    relabel,
    reserve_space,
    restyle,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.fields import dropped_paths
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.notice_area import ContentWithNotices, critical
from lms_desktop.views.widgets.notifications import ToastAction

THUMBNAIL_SIDE = 184  # pixels, enough at 200% scale
THUMBNAILS_KEPT = 500
PREVIEW_SIDE = 1_800
PREVIEWS_KEPT = 9

MIN_HEIGHT = 600  # In a short window, the page scrolls rather than shrink the scans.
_STAGES = (N_("1. Print"), N_("2. Import"), N_("3. Sort"), N_("4. Grade"))
_STAGE_OF_STEP = {
    PaperStep.PRINT: 0,
    PaperStep.IMPORT: 1,
    PaperStep.SPLIT: 2,
    PaperStep.ASSIGN: 2,
    PaperStep.REVIEW: 2,
    PaperStep.CONFIRM: 2,
    PaperStep.GRADE: 3,
}
_HINTS = {
    PaperStep.PRINT: N_("Print a copy for each student."),
    PaperStep.IMPORT: N_("After the test, scan or photograph the pages and import them."),
    PaperStep.SPLIT: N_("These pages have no codes. Split them into one script per student."),
    PaperStep.ASSIGN: N_("Read the name on each script, type its first letters and press Enter."),
    PaperStep.REVIEW: N_("Review the problems, then confirm. Nothing counts until it is confirmed."),
    PaperStep.CONFIRM: N_("The pile is sorted. Nothing counts until you confirm it."),
    PaperStep.GRADE: N_("The scripts are confirmed. Students see them when you release their grades."),
}
_NEXT_LABELS = {
    PaperStep.SPLIT: N_("Split into scripts ..."),
    PaperStep.ASSIGN: N_("Assign scripts"),
    PaperStep.REVIEW: N_("Review problems"),
}


class ScriptsPage(Page):
    """The page for importing and sorting the scans of a test on paper.

    `route.key` is the ID of a published assignment or quiz. `route.item` may be the ID of a student whose
    pages to show.
    """

    reload_on = Changes.PAPER | Changes.GRADES | Changes.ASSIGNMENTS | Changes.PEOPLE | Changes.COURSES
    needs_full_width = True
    shortcut_help = (
        (N_("A name, then Enter"), N_("Assign the selected pages")),
        (N_("Page Up / Down"), N_("Previous or next script, while assigning")),
        (N_("Left / Right"), N_("Previous or next page")),
        (N_("Shift+arrows"), N_("Select several pages")),
        (N_("Alt+Up / Down"), N_("Move pages earlier or later")),
        ("Ctrl+R", N_("Rotate")),
        ("Ctrl+E", N_("Split into scripts")),
        ("Ctrl+N", N_("Start a script here")),
        ("Ctrl+J", N_("Join with previous")),
        (N_("Del"), N_("Discard pages")),
        ("Ctrl+Z", N_("Undo")),
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._route = route
        self.assignment_id = route.key
        self._scorer = QuizScorer(context.session, route.key)
        self._progress = ScriptProgress(0, 0, 0)
        self.editor = PileEditor(context, route.key)
        self.editor.changed.connect(self._show)
        self.editor.restored.connect(self._show_restored)
        self._build_tabs()
        self._stages = [pill(_(text)) for text in _STAGES]
        self._hint = label("", wrap=True)
        self._print = button(_("&Print ..."), "scripts.print")
        self._print.clicked.connect(lambda: self.tasks.start(self._open_print_dialog(), busy=self._print))
        self._import = button(_("&Import scans ..."), "scripts.import", on_click=self.imports.choose_files)
        self._confirm = button(_("Co&nfirm"), "scripts.confirm", on_click=self._confirm_scripts)
        self._grade = button(pgettext("verb", "&Grade"), "scripts.grade", on_click=self._open_grading)
        self._next = reserve_space(button("", "scripts.next", kind="primary", on_click=self._take_next_step))
        self._undo = icon_button("undo", "scripts.undo", _("Undo"), self.editor.undo)
        shortcut(self, "Ctrl+Z", self.editor.undo, inside=True)
        self._notice = Banner()
        check = button(_("Check grades"), "scripts.check_grades", on_click=self._grade.click)
        self._outdated = Banner(action=check)
        self._body = QStackedWidget()
        self._body.addWidget(self.tabs)
        self._body.addWidget(self._build_cover())
        actions = FlowLayout(self._undo, self._print, self._import, self._confirm, self._grade)
        content = vbox(
            hbox(label(_("Scripts"), "title"), 8, *self._stages, actions, stretch=len(self._stages) + 2),
            hbox(self._hint, self._next, stretch=0),
            self._body,
            gap=6,
            margins=(24, 12, 24, 8),
            stretch=2,
        )
        self.setMinimumHeight(MIN_HEIGHT)
        self.set_content(ContentWithNotices(wrap_layout(content), critical(self._outdated), self._notice))
        self.setAcceptDrops(True)
        if self._job is not None:
            self._job.on_change = self._on_import_changed

    def _build_tabs(self) -> None:
        self._images = ScanImages(self, self.session, max_side=PREVIEW_SIDE, capacity=PREVIEWS_KEPT)
        self._thumbnails = ScanImages(self, self.session, max_side=THUMBNAIL_SIDE, capacity=THUMBNAILS_KEPT)
        self.imports = ImportTab()
        self.imports.chosen.connect(self._start_import)
        self.pages = PagesTab(self.messages, self.editor, self._images, self._thumbnails)
        self.pages.grid.selection_moved.connect(self._show_notice)
        self.review = ReviewTab(self.messages, self.editor, self._images, self._thumbnails)
        self.review.import_requested.connect(self.imports.choose_files)
        self.review.pages_requested.connect(self._show_pages)
        self.tabs = named(QTabWidget(), "scripts.tabs", _("Tabs"))
        named(self.tabs.tabBar(), "scripts.tab_bar", _("Tabs"))
        self.tabs.addTab(self.imports, _("Import"))
        self.tabs.addTab(self.pages, _("Pages"))
        self.tabs.addTab(self.review, pgettext("noun", "Review"))
        self.tabs.currentChanged.connect(lambda _index: self._show_notice())

    def _build_cover(self) -> EmptyState:
        self._reveal = button(
            _("Show names"), "scripts.reveal", on_click=lambda: self._body.setCurrentIndex(0)
        )
        return EmptyState(
            "lock",
            _("You are grading with names hidden"),
            _("Sorting shows each student's name beside their pages. Names stay hidden on the grading page."),
            self._reveal,
        )

    @property
    def _job(self) -> ScanImportJob | None:
        return self.context.scan_imports.get(self._route.key)

    @property
    def _is_importing(self) -> bool:
        return self._job is not None and self._job.is_running

    @property
    def help_key(self) -> str:
        return "" if self.tabs.currentWidget() is self.imports else "scripts.pages"

    async def load(self) -> None:
        if not self.is_loaded:
            self._body.setCurrentIndex(int(await are_names_hidden(self.session, self._route.key)))
        self._images.retry()
        self._thumbnails.retry()
        await self.editor.load()
        self.course_id = self.editor.review.row.course
        await self._show_outdated_grades()
        if not self._is_importing and (job := await take_unfinished_import(self.session, self._route.key)):
            self.context.scan_imports.setdefault(self._route.key, job)
        if not self.is_loaded:
            self.imports.show_job(self._job)
            self._open_first_tab()
        if self.editor.review.row.quiz is not None and self.editor.review.step is PaperStep.GRADE:
            self.tasks.start(self._count_progress(), key="progress")

    async def _count_progress(self) -> None:
        self._progress = await asyncio.to_thread(count_progress, await self._scorer.load())
        self._show_step()

    def on_changes(self, changes: ChangeSet) -> None:
        """Ignore changes during an import, which would otherwise reload everything after each page."""
        if not self._is_importing:
            super().on_changes(changes)

    async def _show_outdated_grades(self) -> None:
        count = 0
        if released := self.editor.review.released:
            grading = await load_grading_list(self.session, assignment=self._route.key, students=released)
            count = sum(row.is_script_changed_since_release for row in grading.rows)
        text = ngettext(
            "{n} student still sees a grade from before their script changed. Check it and release it again.",
            "{n} students still see grades from before their scripts changed. Check and release them again.",
            count,
        )
        self._outdated.set_message(text.format(n=count) if count else "", "danger")

    def on_leave(self) -> None:
        self._images.stop()
        self._thumbnails.stop()
        self.editor.blockSignals(True)
        if self._job is not None and self._job.on_change == self._on_import_changed:
            self._job.on_change = None

    def _open_first_tab(self) -> None:
        review = self.editor.review
        is_unfinished = self._job is not None and not self._job.is_complete
        requested = [group for group in self.pages.grid.groups if group.student == self._route.item]
        if review.can_sort and (is_unfinished or review.step in (PaperStep.PRINT, PaperStep.IMPORT)):
            self.tabs.setCurrentWidget(self.imports)
        elif requested:
            self._show_pages(requested[0].page_ids[:1], is_assigning=False)
        else:
            self.tabs.setCurrentWidget(self.review if review.step is PaperStep.REVIEW else self.pages)

    def _show(self) -> None:
        review = self.editor.review
        self.pages.show_pile()
        self.review.show_pile()
        count = len(review.open_issues)
        self.tabs.setTabText(2, _("Review ({n})").format(n=count) if count else pgettext("noun", "Review"))
        self.tabs.setTabVisible(0, review.can_sort)
        self.tabs.setTabEnabled(0, review.can_sort)
        self._show_step()
        self._show_notice()

    def _show_step(self) -> None:
        review = self.editor.review
        step = PaperStep.IMPORT if self._is_importing else review.step
        self._show_stages(_STAGE_OF_STEP[step])
        self._hint.setText(self._describe_step(step))
        for control in (self._import, self._confirm):
            control.setVisible(review.can_sort)
        self._print.setVisible(review.can_sort and not review.row.archived)
        self._import.setEnabled(not self._is_importing)
        self._confirm.setEnabled(bool(review.ready) and not self._is_importing)
        count = len(review.ready)
        text = ngettext(
            "Confirm {n} script that has no problem", "Confirm {n} scripts that have no problem", count
        )
        self._confirm.setToolTip(text.format(n=count) if count else "")
        self._undo.setEnabled(self.editor.can_undo)
        self._undo.setVisible(not review.is_read_only)
        primary = self._primary_button(step)
        for control in (self._print, self._import, self._confirm, self._grade):
            restyle(control, kind="primary" if control is primary else "")
        if step in _NEXT_LABELS:
            relabel(self._next, _(_NEXT_LABELS[step]))
        elif step is PaperStep.GRADE:
            relabel(
                self._next, _("Check unclear marks") if self._progress.unclear else _("Grade by question")
            )
        self._next.setVisible(primary is self._next)

    def _show_stages(self, current: int) -> None:
        review = self.editor.review
        first = 0 if review.pile.runs else 1  # An assignment need not be printed from the app.
        for stage, badge in enumerate(self._stages):
            tone = "success" if first <= stage < current else ""
            restyle(badge, tone="accent" if stage == current else tone)
            badge.setVisible(review.can_sort)

    def _primary_button(self, step: PaperStep) -> QPushButton:
        if not self.editor.review.can_sort:
            return self._grade
        return {
            PaperStep.PRINT: self._print,
            PaperStep.IMPORT: self._import,
            PaperStep.CONFIRM: self._confirm,
            PaperStep.GRADE: self._next if self._progress.unclear or self._progress.ungraded else self._grade,
        }.get(step, self._next)

    def _describe_step(self, step: PaperStep) -> str:
        review = self.editor.review
        if review.is_archived:
            return _("The course is archived, so this cannot be edited.")
        if review.is_read_only:
            return _("This is not a test on paper, so its scripts cannot be edited.")
        if not review.can_sort:
            return _("Instructors import and sort the scans. You see your students' confirmed scripts.")
        if self._is_importing:
            return _("You can leave this page. The import continues until the app is locked or closed.")
        if step is PaperStep.ASSIGN:
            left = ngettext("{n} script is left.", "{n} scripts are left.", len(review.stacks))
            return f"{_(_HINTS[step])} {left.format(n=len(review.stacks))}"
        return _(_HINTS[step])

    def _show_notice(self) -> None:
        group = self.pages.grid.current_group
        is_shown = (
            group is not None and self.tabs.currentWidget() is self.pages and self.editor.review.can_sort
        )
        text = ""
        if group is not None and is_shown and group.student in self.editor.review.released:
            text = _(
                "This grade is released. The student sees changes only after another release. If you remove "
                "a page, they cannot open their script until then."
            )
        self._notice.set_message(text, "warning")

    def _show_pages(self, pages: Sequence[int], is_assigning: bool) -> None:
        self.tabs.setCurrentWidget(self.pages)
        self.pages.grid.select_pages(pages)
        (self.pages.picker.field if is_assigning else self.pages.grid).setFocus()

    def _show_restored(self, pages: Collection[int]) -> None:
        if pages:
            self.pages.grid.select_pages(pages)

    def _take_next_step(self) -> None:
        review = self.editor.review
        if review.step is PaperStep.GRADE:
            queue = "unclear_marks" if self._progress.unclear else "written_answers"
            self.context.navigate(Route(queue, self._route.key, self._route.title))
        elif self._reveal.isVisible():
            self._reveal.setFocus()
        elif review.step is PaperStep.SPLIT:
            self.tabs.setCurrentWidget(self.pages)
            self.pages.split_unsplit_pages()
        elif review.step is PaperStep.ASSIGN:
            self._show_pages([page.id for page in review.stacks[0]], is_assigning=True)
        else:
            self.tabs.setCurrentWidget(self.review)
            self.review.table.setFocus()

    def _open_grading(self) -> None:
        self.context.navigate(Route("grading", self._route.key, self._route.title))

    async def _open_print_dialog(self) -> None:
        PrintTestDialog(self, self.context, await load_print_source(self.session, self._route.key)).open()

    def _confirm_scripts(self) -> None:
        self._confirm.setEnabled(False)
        self.context.run_in_background(self.editor.confirm())

    def _start_import(self, paths: Sequence[Path]) -> None:
        if self._is_importing:
            self.messages.warning(_("An import is running."), hint=_("Add more scans when it has finished."))
            return
        job = ScanImportJob(paths)
        job.on_change = self._on_import_changed
        self.context.scan_imports[self._route.key] = job
        self.context.run_in_background(_import(self.context, job, self._route, self.editor.review.row.course))
        self.tabs.setCurrentWidget(self.imports)
        self.imports.show_job(job)
        self._show_step()

    def _on_import_changed(self) -> None:
        self.imports.show_job(self._job)
        if not self._is_importing:
            self.refresh()

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        if self.is_loaded and self.editor.review.can_sort and dropped_paths(event):
            event.acceptProposedAction()

    def dropEvent(self, event: QDropEvent) -> None:
        event.acceptProposedAction()
        self._start_import(dropped_paths(event))


async def _import(context: PageContext, job: ScanImportJob, route: Route, course: int) -> None:
    """Run an import, and report its end if the user has left the page."""
    await job.run(context.session, course=course, assignment=route.key)
    if job.on_change is None and not job.is_stopping:
        action = ToastAction(_("Open"), lambda: context.navigate(route))
        context.messages.info(describe_import(job), action=action)

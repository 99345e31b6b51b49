"""An assignment as its student sees it: what to do, the hand-in, its versions and the grade."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from PySide6.QtWidgets import QWidget

from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.files import StoredFiles
from lms_desktop.client.grading.points import points_text
from lms_desktop.client.grading.returns import open_returned
from lms_desktop.client.work import claims as claims_api
from lms_desktop.client.work.assignment import (
    AssignmentDetails,
    MyGrade,
    assignment_page,
    mark_grade_seen,
    take_copy,
    work_folder,
)
from lms_desktop.client.work.submit import open_version
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.translation import _
from lms_desktop.views.reading.file_actions import FileActions, show_folder
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import begin_in, open_file, open_folder
from lms_desktop.views.widgets.flow import Columns, Prose
from lms_desktop.views.widgets.formats import now_ms, size_text, way, when
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.lists import ListCard
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    Scroll,
    boxed,
    button,
    clear,
    column,
    icon_button,
    label,
    list_row,
    pill,
    restyle,
    row,
)
from lms_desktop.views.work.handin import HandIn
from lms_desktop.views.work.waiting import AwaitedBanner

PANEL_WIDTH = 560
LEAST_PANEL = 360
CARD_WIDTH = 480  # at least, in pixels, where cards stand side by side


class AssignmentPage(Page):
    """One assignment of the signed-in student."""

    shows = Changes.ASSIGNMENTS | Changes.SUBMISSIONS | Changes.GRADES

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._assignment = place.key
        self._page: AssignmentDetails | None = None
        self._folder: Path | None = None  # where the student works on it
        self._title = label("", "display", wrap=True)
        self._facts = label("", "muted", wrap=True)
        self._state = pill()
        self._claimed = Banner("", "accent")
        self._claim = button(
            _("Cla&im lost work ..."), "assignment.claim", symbol="receipt", on_click=self._ask_receipt
        )
        self._claim.hide()
        self._excused = Banner("", "success")
        self._extension = Banner("", "accent")
        self._rule = Banner("", "accent")
        self._overtaken = Banner("", "warning")
        self._awaited = AwaitedBanner(context, self.tasks)
        self.files = FileActions(self, context, self.tasks)
        self._text = label("", wrap=True, selectable=True)
        self._pdf = button(
            _("&Read the assignment's files"), "assignment.pdf", symbol="file", on_click=self._read
        )
        self._copy = button(
            _("Take a copy to &work on ..."), "assignment.copy", symbol="download", on_click=self._ask_where
        )
        self._ask = button(_("As&k about this"), "assignment.ask", symbol="tutor", on_click=self._to_ask)
        files = row(self._pdf, None), row(self._copy, None)
        self._task = Card(label(_("What to do"), "section"), Prose(self._text), *files, gap=10)
        self._grade, self._versions = QWidget(), QWidget()
        for box in (self._grade, self._versions):
            box.setLayout(column())
        self.hand_in = HandIn(context, self.tasks, self._assignment, self.refresh)
        self.hand_in.selection_shown.connect(self._on_selection_shown)
        panel = QWidget()
        panel.setMinimumWidth(LEAST_PANEL)
        panel.setMaximumWidth(PANEL_WIDTH)
        panel.setLayout(column(self.hand_in, self.hand_in.receipt, None, gap=16))
        told = (self._overtaken, self._awaited, self._claimed, self._excused, self._extension, self._rule)
        cards = Columns(self._grade, self._task, self._versions, least=CARD_WIDTH)
        left = column(column(*told, gap=8), cards, None, gap=16)
        columns = row(left, panel, gap=24)
        columns.setStretch(0, 3)
        columns.setStretch(1, 4)
        head = column(
            row(self._title, self._state, self._claim, self._ask, gap=12, stretch=0), self._facts, gap=4
        )
        page = Scroll(head, columns, None, gap=16)
        self.set_content(boxed(column(page, self.hand_in.submit_bar, gap=0, stretch=0)))

    async def load(self) -> None:
        """Ask and show; a grade that is seen here is no longer new."""
        if self._page is None:
            self.tasks.start(self._begin_in_copy())
        page = await assignment_page(self.session, assignment=self._assignment)
        self.show_assignment(page)
        self.refresh_after([page.times.standing.due])
        self._claim.setVisible(await claims_api.was_restarted(self.session))
        claimed = await claims_api.my_claims(self.session, assignment=self._assignment)
        zone = self.context.zone
        self._claimed.say(" ".join(claims_api.to_student(each, zone) for each in claimed), "accent")
        if page.times.standing.unread:
            await mark_grade_seen(self.session, assignment=self._assignment)

    async def _begin_in_copy(self) -> None:
        """Let files be chosen where the student works on them."""
        self._folder = await work_folder(self.session, assignment=self._assignment)
        if self._folder is not None:
            begin_in(self._folder)

    def show_assignment(self, page: AssignmentDetails) -> None:
        """Show what the client found."""
        self._page = page
        content, times = page.row.content, page.times
        self._title.setText(content.title)
        self._facts.setText(
            _("{course_title}  ·  due {due_text}  ·  {points} points").format(
                course_title=times.standing.course_title,
                due_text=times.due_text,
                points=points_text(content.points),
            )
        )
        self._state.setText(times.sentence.capitalize())
        excused = times.standing.excused
        done = page.standing is not None or page.grade is not None or excused
        overdue = times.takes_work and times.overdue
        restyle(self._state, tone="success" if done else "danger" if overdue else "accent")
        self._excused.say(with_reason(times.rule(), page.excuse_reason) if excused else "", "success")
        self._extension.say(with_reason(times.extension(), page.extension_reason), "accent")
        rule = "" if excused or (page.standing and not times.takes_work) else times.rule()
        self._rule.say(rule, "warning" if overdue and page.standing is None else "accent")
        last, standing = page.overtaken, page.standing
        self._overtaken.say(times.overtaken(last, standing.number) if last and standing else "", "warning")
        self._awaited.look()
        has_files = content.files is not None
        self._text.setText(content.text or (_("See the assignment's files.") if has_files else ""))
        for each in (self._pdf, self._copy):
            each.setVisible(has_files)
        clear(self._grade.layout())
        self._grade.setVisible(page.grade is not None)
        if page.grade is not None:
            self._grade.layout().addWidget(grade_card(page.grade, self.context, self.files))
        clear(self._versions.layout())
        self._versions.setVisible(bool(page.versions))
        if page.versions:
            heading, versions = _("What you handed in"), page.versions
            self._versions.layout().addWidget(
                ListCard(
                    "assignment.versions",
                    heading,
                    versions,
                    self._version,
                    count=len(versions),
                )
            )
        self.hand_in.show_page(page)

    def _version(self, version: SubmissionRow) -> QWidget:
        name = _("{title}, version {number}").format(title=version.title, number=version.number)
        said, words, tone = standing_words(version, self.context.zone)
        area = f"assignment.version.{version.number}"
        return list_row(
            area,
            _("Version {number}").format(number=version.number),
            said,
            lead=IconLabel("file", "accent" if version.counts else "muted", 22),
            trailing=(
                pill(words, tone),
                icon_button(
                    "download",
                    f"{area}.save",
                    _("Save a copy of {name}").format(name=name),
                    lambda: self.files.save_files(name, lambda: self._open(version)),
                ),
            ),
            spoken=_("Open version {number}, {state}, {text}").format(
                number=version.number, state=words, text=said
            ),
            on_click=lambda: self.context.go(Place("version", version.submission, name, version)),
        )

    async def _open(self, version: SubmissionRow) -> StoredFiles:
        return await open_version(self.session, version=version)

    def _ask_receipt(self) -> None:
        title = _("Choose the receipt of the lost work")
        open_file(self, title, _("Receipts (*.pdf *.lms)"), self.claim_by)

    def claim_by(self, path: Path) -> None:
        """Claim the work of a saved receipt."""
        self.tasks.start(self._claim_by(path), busy=self._claim)

    async def _claim_by(self, path: Path) -> None:
        await claims_api.claim(self.session, assignment=self._assignment, path=path)
        self.messages.success(
            _("Claimed: your instructors see when your work was accepted first"),
            hint=_("Hand the same file in again: its first time counts."),
        )
        self.refresh()

    def _read(self) -> None:
        if self._page is not None:
            row = self._page.row
            self.context.go(Place("brief", self._assignment, row.content.title, row.course))

    def _ask_where(self) -> None:
        if self._folder is not None:
            begin_in(self._folder.parent)
        title = _("Where do you keep your work?")
        open_folder(self, title, lambda path: self.tasks.start(self._take_copy(path), busy=self._copy))

    async def _take_copy(self, where: Path) -> None:
        folder = await take_copy(self.session, assignment=self._assignment, where=where)
        self._folder = folder
        begin_in(folder)
        await show_folder(folder)
        self.messages.success(
            _("Your copy is in “{folder}”. Hand in what you make of it here.").format(folder=folder.name),
            hint=str(where),
        )

    def _to_ask(self) -> None:
        if self._page is not None:
            row = self._page.row
            self.context.go(Place("ask", row.course, row.content.title, self._assignment))

    def _on_selection_shown(self, shown: bool) -> None:
        # The green status of an earlier version would read as if it applied to the new files.
        self._state.setHidden(shown and self._page is not None and self._page.standing is not None)

    def on_files_edited(self) -> None:
        """Offer them for submission."""
        self.hand_in.find_edited()

    def close_page(self) -> None:
        """End the screen's work."""
        self.hand_in.close_panel()
        super().close_page()


def with_reason(sentence: str, reason: str) -> str:
    """Return what was decided for a student, and why."""
    if not sentence or not reason:
        return sentence
    return _("{sentence} Reason: {reason}").format(sentence=sentence, reason=reason)


def standing_words(version: SubmissionRow, zone: str) -> tuple[str, str, str]:
    """Return when a version came, its state in a word, and the word's tone."""
    now = now_ms()
    sent = when(version.stamp, zone, now)
    if version.withdrawn is not None:
        gone = when(version.withdrawn, zone, now)
        return f"{sent} – {gone}", _("Taken back"), ""  # from when until when it counted
    sent = f"{sent}  ·  {size_text(version.size)}"
    if version.late:
        times = way(version.queued_at, version.earliest_ticket, version.stamp, zone, now)
        sent = f"{version.late_text}: {times}"
    if not version.counts:
        return sent, _("Not counted") if version.conflicting else _("Replaced"), ""
    return (sent, _("Late"), "warning") if version.late else (sent, _("In time"), "success")


def grade_card(grade: MyGrade, context: Context, files: FileActions) -> Card:
    """Return a released grade: points, feedback, by whom, and the work that came back with it."""
    content = grade.content
    share = _("{points} of {points2}").format(
        points=points_text(content.points), points2=points_text(grade.possible)
    )
    by = f"{grade.row.author_name}, {when(grade.row.released or 0, context.zone, now_ms())}"
    head = row(
        column(label(_("GRADE"), "eyebrow"), label(share, "display"), gap=0),
        None,
        *([pill(_("Corrected"), "accent")] if grade.corrected else []),
    )
    feedback = label(content.feedback or _("No written feedback."), wrap=True, selectable=True)
    card = Card(head, Prose(feedback), label(by, "small"), gap=8)
    returned = content.returned
    if returned is not None:
        name = in_short(returned.names)
        fetch = partial(open_returned, context.session, returned)
        read = button(
            _("R&ead it"),
            "grade.returned.read",
            symbol="file",
            on_click=lambda: context.go(Place("returned", 0, name, fetch)),
        )
        save = icon_button(
            "download",
            "grade.returned.save",
            _("Save a copy of {name}").format(name=name),
            lambda: files.save_files(name, fetch),
        )
        came_back = label(_("Your work came back: {name}").format(name=name), "strong", wrap=True)
        card.body.addLayout(row(IconLabel("file", "accent", 18), came_back, stretch=1))
        card.body.addLayout(row(read, save, None))
    if (content.points or 0) > grade.possible:
        card.body.addWidget(
            Banner(_("These points are above what is possible. Ask your instructor about it."), "warning")
        )
    return card

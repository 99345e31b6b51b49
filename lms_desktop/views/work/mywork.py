"""My work: every version that a student handed in, in all courses, with its receipt."""

from __future__ import annotations

from pathlib import Path

from PySide6.QtCore import Qt

from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.files import StoredFiles
from lms_desktop.client.work import mywork as api
from lms_desktop.client.work.submit import open_version
from lms_desktop.school.outcomes import Changes
from lms_desktop.translation import N_, _, ngettext, whole
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import save_as
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.flow import Flow
from lms_desktop.views.widgets.formats import now_ms, size_text, when
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    EmptyState,
    Scroll,
    boxed,
    button,
    clear,
    column,
    icon_button,
    label,
    pill,
    row,
    split,
)
from lms_desktop.views.work.receipt import ReceiptBox
from lms_desktop.views.work.submit import standing_words
from lms_desktop.views.work.waiting import AwaitedBanner

LEAST_SIDE, SIDE_WIDTH, WIDEST_SIDE = 360, 440, 560


class MyWorkPage(Page):
    """A list of versions, filtered by course; the one chosen with its receipt beside it."""

    shows = Changes.SUBMISSIONS | Changes.GRADES | Changes.ASSIGNMENTS | Changes.COURSES
    keys = ((N_("Enter"), N_("Read the chosen version")),)

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._work = api.MyWork((), 0)
        self.files = FileActions(self, context, self.tasks)
        zone = context.zone
        self.course = DropDown("mywork.course", _("Show work of"))
        self.course.addItem(_("All courses"), None)
        self.course.setMinimumContentsLength(14)
        self.course.currentIndexChanged.connect(self._filter)
        export = button(_("E&xport the list ..."), "mywork.export", symbol="table", on_click=self._ask_where)
        self._awaited = AwaitedBanner(context, self.tasks)
        self._waiting = Banner("", "warning")
        self.table: Table[api.Piece] = Table(
            "mywork.list",
            _("What I handed in"),
            [
                Column(_("Version"), lambda piece: piece.name, strong=True, tip=lambda piece: piece.name),
                Column(_("Course"), lambda piece: piece.row.course_title, 80, muted=True),
                Column(
                    _("Accepted"),
                    lambda piece: when(piece.row.stamp, zone, now_ms()),
                    120,
                    key=lambda piece: piece.row.stamp,
                ),
                Column(
                    "",
                    lambda piece: standing_words(piece.row, zone)[1],
                    110,
                    tone=lambda piece: standing_words(piece.row, zone)[2],
                ),
            ],
            identity=lambda piece: piece.row.submission,
        )
        self.table.setTextElideMode(Qt.TextElideMode.ElideMiddle)  # the version's number stays
        self.table.picked.connect(self._on_pick)
        self.table.chosen.connect(self.read)
        self._detail = column(gap=14)
        self.receipt = ReceiptBox(context, self.tasks)
        side = Scroll(padding=0, gap=14)
        side.setMinimumWidth(LEAST_SIDE)
        side.setMaximumWidth(WIDEST_SIDE)
        side.body.addLayout(self._detail)
        side.body.addWidget(self.receipt)
        side.body.addStretch(1)
        sides = (self.table, side)
        parts = split("mywork.split", _("List and receipt"), *sides, sizes=[556, SIDE_WIDTH], gap=16)
        head = row(label(_("My work"), "display"), None, self.course, export)
        content = boxed(
            column(
                head,
                self._awaited,
                self._waiting,
                parts,
                gap=12,
                margins=(24, 24, 24, 20),
                stretch=3,
            )
        )
        self.set_content(content)

    async def load(self) -> None:
        """Ask and show."""
        self.show_work(await api.my_work(self.session))
        self._awaited.look()

    def show_work(self, work: api.MyWork) -> None:
        """Show what the client found."""
        self._work = work
        words = ngettext(
            "{n} hand-in is on this computer and not accepted yet: it goes on by itself.",
            "{n} hand-ins are on this computer and not accepted yet: they go on by themselves.",
            work.waiting,
        )
        self._waiting.say(words.format(n=work.waiting) if work.waiting else "", "warning")
        self.course.renew((title, number) for number, title in work.courses)
        self._filter()

    @property
    def shown(self) -> tuple[api.Piece, ...]:
        """The versions of the chosen course."""
        course = self.course.currentData()
        return tuple(piece for piece in self._work.pieces if course in (None, piece.row.course))

    def _filter(self) -> None:
        pieces = self.shown
        self.table.show_rows(pieces)
        current = self.table.current()
        if current is not None:
            self._on_pick(current)
        elif pieces:
            self.table.select(pieces[0].row.submission)
        else:
            clear(self._detail)
            self.receipt.show_version(None)
            self._detail.addWidget(
                Card(
                    EmptyState(
                        "receipt",
                        _("Nothing handed in yet"),
                        _("Each version appears here, with its receipt."),
                    )
                )
            )

    def _on_pick(self, piece: api.Piece | None) -> None:
        if piece is not None:
            self._show_detail(piece)
            self.receipt.show_version(None if piece.problem else piece.row)

    def _show_detail(self, piece: api.Piece) -> None:
        said, words, tone = standing_words(piece.row, self.context.zone)
        clear(self._detail)
        self._detail.addWidget(label(piece.row.title, "section", wrap=True))
        self._detail.addLayout(row(label(said, "muted", wrap=True), pill(words, tone), gap=10, stretch=0))
        if piece.details is not None:
            names = in_short([file.name for file in piece.details.files])
            if piece.details.file_list is not None:
                count = piece.details.file_list.count
                names = ngettext("{n} file", "{n} files", count).format(n=whole(count))
            facts = f"{names}  ·  {size_text(piece.row.size)}"
            self._detail.addWidget(label(facts, wrap=True))
            read = button(_("&Read"), "mywork.read", symbol="file", on_click=lambda: self.read(piece))
            to = button(
                _("&Open the assignment"),
                "mywork.open",
                symbol="assignment",
                on_click=lambda: self.context.go(
                    Place("assignment", piece.row.assignment, piece.row.course_title)
                ),
            )
            save = icon_button(
                "download",
                "mywork.save",
                _("Save a copy of {name}").format(name=piece.name),
                lambda: self.files.save_files(piece.name, lambda: self._open(piece)),
            )
            here = boxed(row(read, save))
            self._detail.addLayout(Flow(here, to, apart=True))
        if piece.problem:
            self._detail.addWidget(Banner(piece.problem, "warning"))

    def read(self, piece: api.Piece) -> None:
        """Open a version in the reader."""
        if not piece.problem:
            self.context.go(Place("version", piece.row.submission, piece.name, piece.row))

    async def _open(self, piece: api.Piece) -> StoredFiles:
        return await open_version(self.session, version=piece.row)

    def _ask_where(self) -> None:
        save_as(
            self,
            _("Export the list"),
            f"{_('my work')}.csv",
            lambda path: self.tasks.start(self._export(path)),
        )

    async def _export(self, path: Path) -> None:
        written = await api.save_list(self.session, pieces=self.shown, destination=path)
        self.messages.success(_("Saved the list: {name}").format(name=written.name), hint=str(written.parent))

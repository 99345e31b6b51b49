"""Gives an assignment's scanned pages their captions, and groups them by script (one student's pages)."""

from collections.abc import Sequence
from dataclasses import dataclass

from PySide6.QtGui import QImage

from lms_desktop.assessment.paper.readings import PageProblem
from lms_desktop.client.paper.pile import PilePage, StudentPages
from lms_desktop.client.paper.review import PileIssueKind, PileReview
from lms_desktop.client.people.namesakes import distinct_names
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.paper.placements import UNASSIGNED
from lms_desktop.school.paper.scripts import ScriptPage
from lms_desktop.school.records import RecordBlob
from lms_desktop.views.paper.images import ScanImages

_PROBLEM_CAPTIONS = {
    PageProblem.BLANK: N_("Blank"),
    PageProblem.OTHER_TEST: N_("Another test"),
}


@dataclass(frozen=True, slots=True)
class PageTile:
    """A scanned page with its caption, as the thumbnail grid shows it.

    `page` is a `ScriptPage` if the user can see only the confirmed script, and otherwise a `PilePage`.
    """

    page: PilePage | ScriptPage
    caption: str

    @property
    def id(self) -> int:
        return self.page.id

    @property
    def quarter_turns(self) -> int:
        page = self.page
        return page.placement.quarter_turns if isinstance(page, PilePage) else page.quarter_turns

    @property
    def source(self) -> str:
        """Text that says which scan file the page was imported from, or "" for a `ScriptPage`."""
        return format_source(self.page) if isinstance(self.page, PilePage) else ""

    @property
    def image(self) -> RecordBlob:
        return self.page.scan.blob if isinstance(self.page, PilePage) else self.page.image

    def request_thumbnail(self, thumbnails: ScanImages) -> QImage | None:
        """Return the page's thumbnail, or None while it is loading.

        Falls back to the full image, because the thumbnail may exist only on the computer that imported it.
        """
        if isinstance(self.page, PilePage):
            thumbnail = thumbnails.request(self.page.scan.thumbnail)
            if thumbnail is None or not thumbnail.isNull():
                return thumbnail
        return thumbnails.request(self.image)


@dataclass(frozen=True, slots=True)
class PageGroup:
    """A non-empty group of scanned pages under one title in the grid.

    It is a student's script, a script that has no student yet (`is_stack`), or pages that are in no script.
    """

    title: str
    status: str
    tone: str
    tiles: tuple[PageTile, ...]
    student: int = UNASSIGNED
    is_stack: bool = False

    @property
    def page_ids(self) -> list[int]:
        return [tile.id for tile in self.tiles]

    @property
    def is_script(self) -> bool:
        return self.is_stack or self.student != UNASSIGNED


def student_names(review: PileReview) -> dict[int, str]:
    """Return the students' names in the school's order, with the usernames of namesakes."""
    return distinct_names(list(review.pile.students.values()))


def format_source(page: PilePage) -> str:
    return _("{file}, page {number}").format(file=page.scan.file_name, number=page.scan.index + 1)


def format_page_count(count: int) -> str:
    return ngettext("{n} page", "{n} pages", count).format(n=count)


def group_pages(review: PileReview) -> list[PageGroup]:
    """Return every page in one group: unassigned ones first, then students', then discarded ones."""
    groups = [_stack_group(stack, review) for stack in review.stacks]
    for title, pages in (
        (_("Not split yet"), review.unsplit_pages),
        (_("Unknown pages"), review.stray_pages),
    ):
        if pages:
            groups.append(PageGroup(title, _("No student"), "warning", _tiles(pages, review)))
    names = student_names(review)
    for student in review.pile.students.values():
        if tiles := _student_tiles(student, review):
            status, tone = _describe_script(student, review)
            groups.append(PageGroup(names[student.student], status, tone, tiles, student.student))
    if review.pile.discarded:
        tiles = _tiles(review.pile.discarded, review)
        groups.append(PageGroup(_("Discarded"), _("In no script"), "muted", tiles))
    return groups


def _stack_group(stack: Sequence[PilePage], review: PileReview) -> PageGroup:
    copy = stack[0].copy
    title = _("Script") if copy is None else _("Copy {number}").format(number=copy.copy)
    if stack[0].id in review.pile.photocopies:
        title = _("Photocopy")
    if review.stack_kind(stack) is PileIssueKind.BROKEN_SEQUENCE:
        return PageGroup(title, _("Broken sequence"), "danger", _tiles(stack, review), is_stack=True)
    may_mix_students = len(stack) > 1 and stack[0].id in review.pile.photocopies
    status = _("Compare names") if may_mix_students else _("No student")
    return PageGroup(title, status, "warning", _tiles(stack, review), is_stack=True)


def _tiles(pages: Sequence[PilePage], review: PileReview) -> tuple[PageTile, ...]:
    return tuple(PageTile(page, _caption(page, position, review)) for position, page in enumerate(pages, 1))


def _caption(page: PilePage, position: int, review: PileReview) -> str:
    problem = page.scan.reading.problem
    if page.code is not None:
        return _("Page {number}").format(number=page.code.page)
    if page.placement.is_extra:
        return _("Extra")
    if problem in _PROBLEM_CAPTIONS:
        return _(_PROBLEM_CAPTIONS[problem])
    return _("No code") if review.has_codes else _("Page {number}").format(number=position)


def _student_tiles(student: StudentPages, review: PileReview) -> tuple[PageTile, ...]:
    if student.pages or student.confirmed is None:
        repeated = (PageTile(page, _("Repeated")) for page in student.older_scans)
        return (*_tiles(student.pages, review), *repeated)
    return tuple(
        PageTile(page, _("Page {number}").format(number=position))
        for position, page in enumerate(student.confirmed.content.pages, 1)
        if page.id not in review.pile.pages
    )


def _describe_script(student: StudentPages, review: PileReview) -> tuple[str, str]:
    """Return a script's status and its colour tone."""
    if student.is_blocked:
        return _("To review"), "danger"
    if student.confirmed is None or not student.is_confirmed:
        return _("To confirm"), "accent"
    if student.student not in review.released:
        return _("Confirmed"), "success"
    return (
        (_("Released"), "success") if student.confirmed.row.is_released else (_("Release again"), "warning")
    )

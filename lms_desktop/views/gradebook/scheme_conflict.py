"""The gradebook's warning that a colleague overwrote edits to the grading scheme without seeing them."""

from __future__ import annotations

from collections.abc import Callable, Coroutine

from lms_desktop.client.gradebook import changes, scheme_conflicts
from lms_desktop.client.gradebook.book import Gradebook
from lms_desktop.client.gradebook.scheme_conflicts import SchemeConflict
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.i18n import _
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, menu_button


class SchemeConflictBanner(Banner):
    """Offers to restore overwritten edits to the grading scheme, or to keep the current scheme.

    It shows one conflict at a time, and is hidden if there is none.
    """

    def __init__(self, page: Page) -> None:
        entries = [
            ("restore", "check", _("&Restore these changes"), lambda: self._start(self._restore)),
            ("keep", "close", _("&Keep the current scheme"), lambda: self._start(self._close)),
        ]
        super().__init__("", "warning", menu_button("gradebook.conflict", _("Resolve"), entries))
        self._page = page
        self._conflict: SchemeConflict | None = None

    async def load(self, book: Gradebook) -> None:
        """Look for a conflict, if the user can edit the scheme."""
        conflict = None
        if book.course.is_staff and not book.course.archived:
            conflict = await scheme_conflicts.find_scheme_conflict(self._page.session, book.course.course)
        self._conflict = conflict
        self.set_message(conflict.describe(book.items) if conflict else "", "warning")

    def _start(self, action: Callable[[SchemeConflict], Coroutine[None, None, None]]) -> None:
        if self._conflict is not None:
            self._page.tasks.start(action(self._conflict), key="action")

    async def _restore(self, conflict: SchemeConflict) -> None:
        page = self._page
        latest, scheme = await scheme_conflicts.merge_lost_settings(page.session, conflict)
        await confirm_edits(page, page.context, conflict.course, changes.set_scheme(scheme))
        await save_scheme(page.session, course=conflict.course, scheme=scheme, replaces=latest)
        await self._close(conflict)

    async def _close(self, conflict: SchemeConflict) -> None:
        await scheme_conflicts.close_scheme_conflict(self._page.session, conflict)
        self.set_message("")

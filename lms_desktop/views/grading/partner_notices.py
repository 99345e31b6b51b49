"""Shows on the grading page who worked with the selected student, and lets staff confirm or remove them."""

from collections.abc import Sequence
from functools import partial

from PySide6.QtWidgets import QWidget

from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.partners import confirm_partner, remove_partner
from lms_desktop.i18n import _
from lms_desktop.school.submissions.partners import PartnerRow
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, button, clear_layout, set_visible, vbox


def _describe(pair: PartnerRow, submitter: GradingRow, partner: GradingRow) -> str:
    if partner.current_version is not None:
        text = _("{submitter} named {partner}, whose own submission counts instead.")
    elif not submitter.has_submitted:
        text = _("{submitter} named {partner}, but has not submitted.")
    elif not pair.is_confirmed:
        text = _("{submitter} worked with {partner}. Confirm to count the work for both.")
    elif partner.accepts_copied_grade:
        text = _("{partner} worked with {submitter}, and gets the same grade as a draft.")
    else:
        text = _("{partner} worked with {submitter}, but has a separate grade.")
    return text.format(submitter=submitter.name, partner=partner.name)


class PartnerNotices(QWidget):
    """One banner for each pair that the selected student belongs to."""

    def __init__(self, page: Page) -> None:
        super().__init__()
        self._page = page
        self._banners = vbox(gap=6)
        self._shown: list[tuple[PartnerRow, GradingRow | None, GradingRow | None]] = []
        self.setLayout(self._banners)
        self.hide()

    def show_student(self, student: GradingRow, rows: Sequence[GradingRow]) -> None:
        """Show a student's pairs. The names come from `rows`, so that anonymous grading hides them."""
        by_id = {row.student: row for row in rows}
        pairs = [(pair, by_id.get(pair.submitter), by_id.get(pair.partner)) for pair in student.partners]
        if pairs == self._shown:
            return
        self._shown = pairs
        clear_layout(self._banners)
        for pair, submitter, partner in pairs:
            self._banners.addWidget(self._create_banner(pair, submitter, partner))
        set_visible(self, bool(pairs))

    def _create_banner(
        self, pair: PartnerRow, submitter: GradingRow | None, partner: GradingRow | None
    ) -> Banner:
        if submitter is None or partner is None:
            return Banner(_("A partner has left the course, or is not one of your students."))
        banner = Banner(_describe(pair, submitter, partner))
        if submitter.has_submitted:
            decide = partial(self._start, pair, submitter)
            remove = partial(decide, is_confirmed=False)
            banner.layout().addWidget(
                button(_("Remove"), "grading.remove_partner", kind="link", on_click=remove)
            )
            if not pair.is_confirmed and partner.current_version is None:
                confirm = partial(decide, is_confirmed=True)
                banner.layout().addWidget(button(_("Confirm"), "grading.confirm_partner", on_click=confirm))
        return banner

    def _start(self, pair: PartnerRow, submitter: GradingRow, *, is_confirmed: bool) -> None:
        self._page.tasks.start(self._decide(pair, submitter, is_confirmed=is_confirmed))

    async def _decide(self, pair: PartnerRow, submitter: GradingRow, *, is_confirmed: bool) -> None:
        page = self._page
        if pair.is_confirmed:  # The work may become missing, and count as zero.
            edit = changes.set_submitted(submitter.assignment, [pair.partner], False)
            await confirm_edits(page, page.context, submitter.course, edit, student=pair.partner)
        decide = confirm_partner if is_confirmed else remove_partner
        sent = await decide(page.session, submitter, pair.partner)
        if sent.is_pending:
            page.messages.info(_("Your change is saved and will sync automatically"))

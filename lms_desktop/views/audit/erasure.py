"""Dialogs for permanent data erasure and for the retention period."""

from collections.abc import Callable, Sequence
from itertools import groupby

from PySide6.QtWidgets import QCheckBox, QProgressBar, QWidget

from lms_desktop.client.audit import erasure as api
from lms_desktop.client.audit.retention import erase_leavers, set_retention
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_full_date, format_size, normalize_username, now_ms
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school import limits
from lms_desktop.school.audit.retention import MAX_RETENTION_MONTHS, OverdueLeaverRow
from lms_desktop.school.people.erasures import erased_username
from lms_desktop.school.people.people import AccountRow, Role
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.screen.reauthentication import reauthenticate
from lms_desktop.views.widgets.check_list import CheckList
from lms_desktop.views.widgets.common import Banner, escape_mnemonics, hbox, label, named, vbox
from lms_desktop.views.widgets.composition import LineEdit
from lms_desktop.views.widgets.dialogs import Dialog, check_box, form_field
from lms_desktop.views.widgets.number_fields import SpinBox

MAX_ITEMS_LISTED = 3
PERSONAL_TRACES = (
    N_("Their courses and activity, and the date and size of each submission, question and grade."),
    N_("Mentions of them in other people's texts."),
    N_("Their unsent text on the computers and phones that they used."),
)
ATTENDANCE_TRACE = N_("Their attendance marks, which stay encrypted and appear nowhere.")
COPIES = (
    N_("Receipts and files saved outside the app."),
    N_("Existing backups, year archives and disk images. Delete them, or erase again after a restore."),
    N_("Records set aside by a repair or damage, while they hold unsent work or are unreadable."),
)
OVERRIDES_NOTICE = N_(
    "Reasons for extensions and exemptions are private to course staff, so they are erased when one of "
    "this person's instructors next signs in."
)


def _describe_remains(*traces: str) -> str:
    """List what an erasure leaves: the untranslated `traces`, and the copies that are out of its reach."""
    lines = (f"•  {_(line)}" for line in (*traces, *COPIES))
    return "\n".join(
        (_("Not erased:"), *lines, _("Computers that are off will erase it when they next start."))
    )


def _describe_content(content: api.PersonalContent) -> str:
    lines = list(content.summary)
    if not lines:
        return _("This person has no submissions, questions or grades to erase.")
    heading = _("The following will be permanently erased from every computer:")
    if content.file_bytes:
        lines.append(_("{size} of files in total").format(size=format_size(content.file_bytes)))
    return "\n".join((heading, *(f"•  {line}" for line in lines)))


def _describe_teams(content: api.PersonalContent) -> str:
    teams = [list(rows) for _assignment, rows in groupby(content.partners, lambda row: row.assignment)]
    lines = [
        _(
            "Work that was submitted for a team is erased for all its members, who keep their grades. "
            "Ask these students to save a copy first:"
        )
    ]
    for rows in teams[:MAX_ITEMS_LISTED]:
        names = ", ".join(row.partner_name for row in rows)
        lines.append(f"•  {rows[0].course_title} · {rows[0].title} · {names}")
    if len(teams) > MAX_ITEMS_LISTED:
        lines.append("•  …")
    return "\n".join(lines) if teams else ""


def _describe_unassigned(content: api.PersonalContent) -> str:
    tests = content.unassigned
    lines = [
        _(
            "Scanned pages that are assigned to nobody are not erased, and some may be this student's. "
            "Ask the instructors to assign or delete them first:"
        )
    ]
    for test in tests[:MAX_ITEMS_LISTED]:
        pages = ngettext("{n} page", "{n} pages", test.count).format(n=test.count)
        lines.append(f"•  {test.course_title} · {test.title} · {pages}")
    if len(tests) > MAX_ITEMS_LISTED:
        lines.append("•  …")
    return "\n".join(lines) if tests else ""


class _EraseDialog(Dialog):
    """Base class for erasure dialogs, which require a reason, a typed confirmation and the passphrase."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        object_name: str,
        title: str,
        expected_text: str,
        hint: str,
        *,
        width: int = 520,
    ) -> None:
        super().__init__(
            parent, object_name, title, _("&Erase permanently"), context.messages, risk="danger", width=width
        )
        self._context = context
        self._expected_text = expected_text
        self.on_submit = self._reauthenticate_and_erase
        self.reason = named(LineEdit(), f"{object_name}.reason", _("Reason"))
        self.reason.setMaxLength(limits.MAX_REASON_LENGTH)
        self.confirmation = named(LineEdit(), f"{object_name}.confirmation", _("Confirmation"))
        self._reason_field = form_field(
            _("&Reason"), self.reason, _("Visible to all administrators in the audit log.")
        )
        self._confirmation_field = form_field(_("&Confirmation"), self.confirmation, hint)
        self.confirmation.textChanged.connect(lambda _text: self.validate())
        self.reason.textChanged.connect(lambda _text: self.validate())

    def validate(self) -> None:
        """Enable the Erase button once there is a reason and a matching confirmation."""
        ready = (
            bool(self.reason.text().strip())
            and normalize_username(self.confirmation.text()) == self._expected_text
        )
        self.submit_button.setEnabled(ready)

    async def _reauthenticate_and_erase(self) -> None:
        await reauthenticate(self, self._context)
        await self._erase()

    async def _erase(self) -> None:
        raise NotImplementedError

    def report_result(self, is_committed: bool) -> None:
        """Tell the user whether the erasure is complete or pending."""
        if is_committed:
            self.messages.success(
                _("Content erased"), hint=_("Computers that are off will erase it when they next start.")
            )
        else:
            self.messages.warning(
                _("Erasure pending"),
                hint=_("It will complete automatically when enough computers are on."),
            )


class ErasePersonDialog(_EraseDialog):
    """Erases the content created by or about one person."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        person: AccountRow,
        content: api.PersonalContent,
        on_done: Callable[[], None],
    ) -> None:
        super().__init__(
            parent,
            context,
            "erase_person",
            _("Erase data for {name}").format(name=person.name),
            person.username,
            _("Type the username {username} to confirm. This cannot be undone.").format(
                username=person.username
            ),
            width=700,
        )
        self._content = content
        self._person = person
        self._session = context.session
        self._on_done = on_done
        count = len(content.published)
        self.published = named(
            QCheckBox(
                ngettext(
                    "Also erase {n} item they &published in courses",
                    "Also erase {n} items they &published in courses",
                    count,
                ).format(n=count)
            ),
            "erase_person.published",
            _("Also erase items they published in courses"),
        )
        self.names = named(
            QCheckBox(
                _("Replace their &name and username with “{name}” and “{username}”").format(
                    name=api.erased_name(person.person), username=erased_username(person.person)
                )
            ),
            "erase_person.names",
            _("Replace their name and username"),
        )
        self.add(label(_describe_content(content), wrap=True))
        if content.partners:
            self.add(named(Banner(_describe_teams(content), "warning"), "erase_person.teams", _("Teams")))
        if content.unassigned:
            self.add(
                named(
                    Banner(_describe_unassigned(content), "warning"), "erase_person.scans", _("Scanned pages")
                )
            )
        if content.published:
            kept = _("The grades, attendance and report cards that they entered for students are kept.")
            self.add(self.published, label(kept, "muted", wrap=True))
        if content.names:
            self.add(self.names)
        traces = (*PERSONAL_TRACES, ATTENDANCE_TRACE) if person.role is Role.STUDENT else PERSONAL_TRACES
        self.add(
            label(_(OVERRIDES_NOTICE), wrap=True),
            label(_describe_remains(*traces), "muted", wrap=True),
            self._reason_field,
            self._confirmation_field,
        )
        self.validate()
        FormAutosave(self, context, str(person.person), only=[self.reason])

    @property
    def entries(self) -> Sequence[int]:
        indexes = list(self._content.own)
        if self.published.isChecked():
            indexes += self._content.published
        return indexes + list(self._content.names if self.names.isChecked() else ())

    async def _erase(self) -> None:
        names = set(self._content.names)
        reason = self.reason.text()
        is_committed = True
        entries = [entry for entry in self.entries if entry not in names]
        if self.names.isChecked():
            is_committed = await api.erase_names(
                self._session, person=self._person.person, entries=self._content.names, reason=reason
            )
        if entries or not self.names.isChecked():  # Autosaves and extension reasons are never listed.
            is_committed = (
                await api.erase(self._session, entries=entries, reason=reason, person=self._person.person)
                and is_committed
            )
        self.report_result(is_committed)
        self._on_done()


class EraseEntryDialog(_EraseDialog):
    """Erases the content of a single audit log entry."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        position: int,
        description: str,
        on_done: Callable[[], None],
    ) -> None:
        super().__init__(
            parent,
            context,
            "erase_entry",
            _("Erase entry content"),
            str(position),
            _("Type the entry number {number} to confirm. This cannot be undone.").format(number=position),
        )
        self._position = position
        self._session = context.session
        self._on_done = on_done
        self._with_drafts = check_box(
            "erase_entry.with_drafts", _("If it published an item, also erase that item's drafts")
        )
        self.add(
            label(escape_mnemonics(description), wrap=True),
            label(
                _(
                    "This entry's text, files and keys will be permanently erased from every computer. Its "
                    "author and date remain in the audit log."
                ),
                wrap=True,
            ),
            self._with_drafts,
            label(_describe_remains(), "muted", wrap=True),
            self._reason_field,
            self._confirmation_field,
        )
        self.validate()
        FormAutosave(self, context, str(position), only=[self.reason])

    @property
    def entries(self) -> Sequence[int]:
        return (self._position,)

    async def _erase(self) -> None:
        is_committed = await api.erase(
            self._session,
            entries=self.entries,
            reason=self.reason.text(),
            with_drafts=self._with_drafts.isChecked(),
        )
        self.report_result(is_committed)
        self._on_done()


def _describe_doubts(leavers: Sequence[OverdueLeaverRow], zone: str) -> str:
    today = _("By the school's clock, today is {date}. If that is wrong, correct the clock before you erase.")
    lines = [today.format(date=format_full_date(now_ms(), zone))]
    if any(leaver.predates_recovery for leaver in leavers):
        lines.append(
            _(
                "Students who left before the school was restored are not selected. Check the retention "
                "period, and select those who have not returned."
            )
        )
    return "\n".join(lines)


class EraseLeaversDialog(_EraseDialog):
    """Previews and erases the students who are past the retention period. Closing it stops the erasure."""

    def __init__(self, parent: QWidget, context: PageContext, leavers: Sequence[OverdueLeaverRow]) -> None:
        hint = _("Type the number of selected students to confirm. This cannot be undone.")
        super().__init__(parent, context, "erase_leavers", _("Erase leavers"), "", hint, width=920)
        self._session = context.session
        self._leavers = {leaver.person: leaver for leaver in leavers}
        self._contents: dict[int, api.PersonalContent] = {}
        self.students = CheckList("erase_leavers.students", _("Students"))
        text = _("{name} ({username}), left on {date}")
        labels = {
            row.person: text.format(
                name=row.name, username=row.username, date=format_full_date(row.left_at, context.zone)
            )
            for row in leavers
        }
        self.students.set_choices(labels, [row.person for row in leavers if not row.predates_recovery])
        self.students.itemChanged.connect(lambda _item: self._show_preview())
        self._count = label("", "strong")
        self._summary = label("", wrap=True)
        self._teams = Banner()
        self._scans = Banner()
        self._bar = named(QProgressBar(), "erase_leavers.progress", _("Progress"))
        self._bar.setTextVisible(False)
        self.reason.setText(_("The retention period has ended"))
        form = vbox(self.students, self._count, self._reason_field, self._confirmation_field, stretch=0)
        preview = vbox(
            self._summary,
            label(_("Their names and usernames are erased too."), wrap=True),
            self._teams,
            self._scans,
            label(_(OVERRIDES_NOTICE), "muted", wrap=True),
            label(_describe_remains(*PERSONAL_TRACES, ATTENDANCE_TRACE), "muted", wrap=True),
            None,
        )
        columns = hbox(form, preview, gap=24)
        columns.setStretch(0, 5)
        columns.setStretch(1, 4)
        caution = Banner()
        caution.set_message(_describe_doubts(leavers, context.zone), "warning")
        self.add(caution)
        self.add(columns)
        self.add_status(self._bar)
        self.validate()
        FormAutosave(self, context, "leavers", only=[self.reason])
        self.tasks.start(self._load_preview(), on_error=self.show_error)

    def validate(self) -> None:
        """Also require a finished preview of at least one student."""
        super().validate()
        if not self._expected_text or self.tasks.is_running("work"):
            self.submit_button.setEnabled(False)

    async def _load_preview(self) -> None:
        self._bar.setRange(0, len(self._leavers))
        for person in self._leavers:
            self._contents[person] = await api.find_personal_content(self._session, person=person)
            self._bar.setValue(len(self._contents))
        self._bar.hide()
        self._show_preview()

    def _show_preview(self) -> None:
        if len(self._contents) < len(self._leavers):
            return
        selected = self.students.checked()
        count = len(selected)
        content = api.combine_content({person: self._contents[person] for person in selected})
        self._count.setText(ngettext("{n} student selected", "{n} students selected", count).format(n=count))
        self._summary.setText(_describe_content(content) if content.own else "")
        self._teams.set_message(_describe_teams(content), "warning")
        self._scans.set_message(_describe_unassigned(content), "warning")
        self._expected_text = str(count) if count else ""
        self.validate()

    async def _erase(self) -> None:
        selected = [self._leavers[person] for person in self.students.checked()]
        self.students.setEnabled(False)
        self._bar.setRange(0, len(selected))
        self._bar.setValue(0)
        self._bar.show()
        skipped = await erase_leavers(
            self._session, selected, reason=self.reason.text(), on_progress=self._bar.setValue
        )
        if len(skipped) < len(selected):
            self.report_result(is_committed=True)
        if skipped:
            self.messages.warning(
                _("Skipped: {names}").format(names=summarize_names([leaver.name for leaver in skipped])),
                hint=_(
                    "They have returned, were erased already, or are no longer past the retention period."
                ),
            )


class RetentionDialog(Dialog):
    """Sets how long the school keeps the data of students who have left."""

    def __init__(self, parent: QWidget, context: PageContext, months: int) -> None:
        super().__init__(parent, "retention", _("Retention period"), _("&Save"), context.messages)
        self.months = named(SpinBox(), "retention.months", _("Retention period"))
        self.months.setRange(0, MAX_RETENTION_MONTHS)
        self.months.setValue(months)
        hint = _(
            "Counted from the day on which a student's account is deactivated. Administrators are then "
            "reminded to erase the data. Nothing is erased automatically. Enter 0 for no reminders."
        )
        self.add(form_field(_("&Months to keep a leaver's data"), self.months, hint))
        self.on_submit = lambda: set_retention(context.session, self.months.value())

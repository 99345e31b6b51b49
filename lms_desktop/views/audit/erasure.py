"""Confirmation dialogs for permanent data erasure."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from PySide6.QtWidgets import QCheckBox, QLineEdit, QWidget

from lms_desktop.client.audit import erasure as api
from lms_desktop.client.formatting import format_size
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school import limits
from lms_desktop.school.people.people import AccountRow
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, escape_mnemonics, label, named
from lms_desktop.views.widgets.dialogs import Dialog, form_field

MAX_TESTS_LISTED = 3
RETAINED_NOTICE = N_(
    "Not erased: the owner, date and size of each submission, question and grade, and any receipts or "
    "files saved outside the app."
)
OVERRIDES_NOTICE = N_(
    "Reasons for extensions and exemptions are private to course staff, so they are erased when one of "
    "this person's instructors next signs in."
)
BACKUPS_NOTICE = N_(
    "Existing backups still contain this data. Delete them, or erase the data again after a restore. It "
    "may also remain in databases and evidence that a computer set aside after damage. Computers that are "
    "off will erase it when they next start."
)


class _EraseDialog(Dialog):
    """Base class for erasure dialogs, which require a reason and a typed confirmation."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        object_name: str,
        title: str,
        expected_text: str,
        hint: str,
    ) -> None:
        super().__init__(parent, object_name, title, _("&Erase permanently"), context.messages, risk="danger")
        self._expected_text = expected_text
        self.reason = named(QLineEdit(), f"{object_name}.reason", _("Reason"))
        self.reason.setMaxLength(limits.MAX_REASON_LENGTH)
        self.confirmation = named(QLineEdit(), f"{object_name}.confirmation", _("Confirmation"))
        self._reason_field = form_field(
            _("&Reason"), self.reason, _("Visible to all administrators in the audit log.")
        )
        self._confirmation_field = form_field(_("&Confirmation"), self.confirmation, hint)
        self.confirmation.textChanged.connect(lambda _text: self.validate())
        self.reason.textChanged.connect(lambda _text: self.validate())

    def validate(self) -> None:
        """Enable the Erase button once there is a reason and a matching confirmation."""
        ready = bool(self.reason.text().strip()) and self.confirmation.text().strip() == self._expected_text
        self.submit_button.setEnabled(ready)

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
                    name=api.erased_name(person.person), username=api.erased_username(person.person)
                )
            ),
            "erase_person.names",
            _("Replace their name and username"),
        )
        self.add(self._build_summary())
        if content.unassigned:
            self.add(self._build_scan_warning())
        if content.published:
            kept = _("The grades, attendance and report cards that they entered for students are kept.")
            self.add(self.published, label(kept, "muted", wrap=True))
        if content.names:
            self.add(self.names)
        self.add(
            label(_(RETAINED_NOTICE), wrap=True),
            label(_(OVERRIDES_NOTICE), wrap=True),
            label(_(BACKUPS_NOTICE), "muted", wrap=True),
            self._reason_field,
            self._confirmation_field,
        )
        self.on_submit = self._erase
        self.validate()
        FormAutosave(self, context, str(person.person), only=[self.reason])

    def _build_summary(self) -> QWidget:
        lines = list(self._content.summary)
        if not lines:
            return label(_("This person has no submissions, questions or grades to erase."), wrap=True)
        heading = _("The following will be permanently erased from every computer:")
        if self._content.file_bytes:
            lines.append(_("{size} of files in total").format(size=format_size(self._content.file_bytes)))
        return label("\n".join((heading, *(f"•  {line}" for line in lines))), wrap=True)

    def _build_scan_warning(self) -> QWidget:
        tests = self._content.unassigned
        lines = [
            _(
                "Scanned pages that are assigned to nobody are not erased, and some may be this student's. "
                "Ask the instructors to assign or delete them first:"
            )
        ]
        for test in tests[:MAX_TESTS_LISTED]:
            pages = ngettext("{n} page", "{n} pages", test.count).format(n=test.count)
            lines.append(f"•  {test.course_title} · {test.title} · {pages}")
        if len(tests) > MAX_TESTS_LISTED:
            lines.append("•  …")
        banner = named(Banner(), "erase_person.scans", _("Scanned pages"))
        banner.set_message("\n".join(lines), "warning")
        return banner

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
        self.add(
            label(escape_mnemonics(description), wrap=True),
            label(
                _(
                    "This entry's text, files and keys will be permanently erased from every computer. Its "
                    "author and date remain in the audit log."
                ),
                wrap=True,
            ),
            label(_(BACKUPS_NOTICE), "muted", wrap=True),
            self._reason_field,
            self._confirmation_field,
        )
        self.on_submit = self._erase
        self.validate()
        FormAutosave(self, context, str(position), only=[self.reason])

    @property
    def entries(self) -> Sequence[int]:
        return (self._position,)

    async def _erase(self) -> None:
        self.report_result(await api.erase(self._session, entries=self.entries, reason=self.reason.text()))
        self._on_done()

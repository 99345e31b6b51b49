"""The receipt of a hand-in: what the class holds, signed, to be kept as a PDF."""

from __future__ import annotations

from PySide6.QtCore import Qt, QTimer
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QGridLayout, QWidget

from lms_desktop.client.errors import ClientError, SignedOut
from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.files.files import WorkFile
from lms_desktop.client.work import receipts as api
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.submissions import SubmissionRow
from lms_desktop.translation import _
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.formats import exact, now_ms, size_text, when
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.messages import explain
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    boxed,
    button,
    clear,
    column,
    fill,
    icon_button,
    label,
    relabel,
    row,
)
from lms_desktop.views.work.waiting import stored_text

LISTED = 10  # files in the details


class ReceiptBox(QWidget):
    """The receipt of one version, or why there is none yet; asked for again until the work is safe."""

    def __init__(self, context: Context, tasks: Tasks) -> None:
        super().__init__()
        self._context = context
        self._tasks = tasks
        self._version: SubmissionRow | None = None
        self.card: ReceiptCard | None = None
        self._missing = Banner("", "warning")
        self._place = column()
        self.setLayout(column(self._missing, self._place))
        self._again = QTimer(self, singleShot=True, interval=context.intervals.receipt_poll_ms)
        self._again.timeout.connect(self._ask)

    def show_version(self, version: SubmissionRow | None) -> None:
        """Show the receipt of `version`; of None, nothing."""
        if version is None or self._version is None or version.submission != self._version.submission:
            self._show(None)
            self._missing.say("")
        self._version = version
        self._ask()

    def _ask(self) -> None:
        self._again.stop()
        self._tasks.start(self._look(self._version), key="receipt", on_error=self._on_missing)

    async def _look(self, version: SubmissionRow | None) -> None:
        if version is None:
            return
        receipt = await api.receipt(self._context.session, version=version)
        if receipt.state != ItemState.SAFE:
            self._again.start()  # nothing tells this computer when another machine holds the work
        self._missing.say("")
        if self.card is None or self.card.receipt != receipt:
            self._show(ReceiptCard(self._context, self._tasks, receipt))

    def _on_missing(self, error: Exception) -> bool:
        if isinstance(error, SignedOut) or not isinstance(error, ClientError):
            return False
        message = explain(error)
        self._show(None)
        self._missing.say(f"{message.text} {message.hint}".strip(), "warning")
        self._again.start()
        return True

    def _show(self, card: ReceiptCard | None) -> None:
        clear(self._place)
        before, self.card = self.card, card
        if card is not None:
            same = before is not None and before.receipt.short_code == card.receipt.short_code
            card.show_details(same and before.details)
            self._place.addWidget(card)


class ReceiptCard(Card):
    """One receipt on the screen: that the work is handed in, and when; its code; where it is. The rest, the
    file's digest too, stands under "Details"."""

    def __init__(self, context: Context, tasks: Tasks, receipt: api.ShownReceipt) -> None:
        super().__init__(gap=12)
        self._context = context
        self.receipt, version = receipt, receipt.version
        actions = FileActions(self, context, tasks)
        name = f"receipt-{receipt.short_code}.pdf"
        safe = receipt.state == ItemState.SAFE
        tone = "success" if safe else "accent"
        if safe:
            state = _("Safe on {machines} machines").format(machines=len(receipt.holders))
        elif receipt.can_become_safe:
            state = _("{stored}; safe when one more machine holds it").format(
                stored=stored_text(len(receipt.holders))
            )
        else:
            state = stored_text(len(receipt.holders))
        code = label(receipt.short_code, "title", selectable=True)
        code.setAccessibleName(_("Receipt code {short_code}").format(short_code=receipt.short_code))
        names = in_short([file.name for file in receipt.details.files])
        file = _("{file_name}, version {version}, {size}").format(
            file_name=names, version=version.number, size=size_text(version.size)
        )
        self._facts = boxed(self._details())
        self._facts.hide()
        self._more = button(
            _("Details"),
            "receipt.details",
            kind="link",
            on_click=self._toggle,
        )
        fill(
            self.body,
            (
                row(
                    IconLabel("check-circle", "success", 32),
                    column(
                        label(_("Handed in"), "display"),
                        label(when(version.stamp, context.zone, now_ms()), "section"),
                        label(file, "muted", wrap=True),
                        gap=2,
                    ),
                    gap=12,
                    stretch=1,
                ),
                row(
                    column(label(_("RECEIPT"), "eyebrow"), code, gap=0),
                    icon_button(
                        "copy",
                        "receipt.copy",
                        _("Copy the receipt's code"),
                        lambda: self._copy(receipt.short_code, _("The receipt's code is copied")),
                    ),
                    None,
                ),
                row(IconLabel("shield" if safe else "clock", tone, 18), label(state, wrap=True), stretch=1),
                row(
                    button(
                        _("Save as &PDF ..."),
                        "receipt.save",
                        symbol="download",
                        on_click=lambda: actions.save(name, self._pdf),
                    ),
                    icon_button(
                        "open",
                        "receipt.outside",
                        _("Open the receipt in another program"),
                        lambda: actions.open(name, self._pdf),
                    ),
                    icon_button(
                        "print",
                        "receipt.print",
                        _("Print the receipt"),
                        lambda: actions.print(name, self._pdf),
                    ),
                    None,
                    self._more,
                ),
                self._facts,
            ),
        )

    @property
    def details(self) -> bool:
        """Whether the details are shown."""
        return not self._facts.isHidden()

    def show_details(self, on: bool) -> None:
        """Show them, or put them away."""
        self._facts.setVisible(on)
        relabel(self._more, _("Fewer details") if on else _("Details"))

    def _toggle(self) -> None:
        self.show_details(not self.details)

    def _details(self) -> QGridLayout:
        receipt, files = self.receipt, self.receipt.details.files
        facts = QGridLayout()
        facts.setContentsMargins(0, 0, 0, 0)
        facts.setHorizontalSpacing(14)
        facts.setVerticalSpacing(6)
        facts.setColumnStretch(1, 1)
        for line, (what, text, role) in enumerate(
            (
                (_("Accepted"), exact(receipt.version.stamp, self._context.zone), ""),
                (_("Held by"), ", ".join(receipt.holders), ""),
                (_("Signed by"), receipt.signed_by, ""),
                *(
                    (_("SHA-256"), self._digest_text(file), "digest")
                    for file in receipt.details.files[:LISTED]
                ),
            )
        ):
            facts.addWidget(label(what, "muted"), line, 0, Qt.AlignmentFlag.AlignTop)
            facts.addWidget(label(text, role, wrap=True, selectable=True), line, 1)
        copy = icon_button(
            "copy",
            "receipt.copy_digest",
            _("Copy the SHA-256 of each file"),
            lambda: self._copy(self._digests(), _("The SHA-256 is copied")),
        )
        facts.addWidget(copy, line, 2, Qt.AlignmentFlag.AlignTop)
        check = _("Any computer of the school can check the PDF: lms-desktop verify")
        more = len(files) - LISTED
        if more > 0:
            check = _("The PDF names {n} more.").format(n=more) + f" {check}"
        facts.addWidget(label(check, "small", wrap=True), line + 1, 0, 1, 3)
        return facts

    def _digest_text(self, file: WorkFile) -> str:
        """The digest in groups, below the name where there are several."""
        digest = file.sha256.hex()
        groups = " ".join(digest[at : at + 16] for at in range(0, 64, 16))
        return groups if len(self.receipt.details.files) == 1 else f"{file.name}\n{groups}"

    def _digests(self) -> str:
        """The digest of the one file, or a list of all as `sha256sum` reads it."""
        files = self.receipt.details.files
        if len(files) == 1:
            return files[0].sha256.hex()
        return "\n".join(f"{file.sha256.hex()}  {file.name}" for file in files)

    async def _pdf(self) -> bytes:
        return await api.receipt_pdf(self._context.session, receipt=self.receipt)

    def _copy(self, text: str, said: str) -> None:
        QGuiApplication.clipboard().setText(text)
        self._context.messages.info(said)

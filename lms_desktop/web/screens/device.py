"""What only this device has, and pairing and removing it. All but the Account screen work offline."""

import hashlib
from typing import Final

from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import is_local_time, now_ms
from lms_desktop.client.submissions import form_labels
from lms_desktop.i18n import N_, _
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Effect,
    Element,
    banner,
    button,
    call,
    card,
    disclosure,
    h,
    link,
    part,
    pill,
    row,
    rows,
    screen,
)

_DRAFTS: Final = {
    "answer": (form_labels.ANSWER_LABEL, "assignment"),
    "note": (N_("Comment on your submission"), "assignment"),
    "topic": (N_("Text that you have not posted"), "assignment"),
    "regrade": (N_("Regrade request"), "regrade"),
    "reply": (N_("Your reply"), "thread"),
    "message": (N_("Message to the instructor"), "message"),
    "tell": (N_("Tell an instructor"), "tell"),
    "ask": (N_("Question for the tutor"), "tutor"),
}
"""The label and the route of each kind of autosave, by the first part of its name."""


async def list_unsent(app: App) -> Element | None:
    """List all that removing the device would delete."""

    def entry(title: str, assignment: int, detail: str) -> Element:
        badge = pill(_(form_labels.NOT_SUBMITTED), "danger")
        return row(title, detail, link("assignment", assignment), "upload", badge)

    uploads = await app.uploads.list()
    selections = await app.selections.load_changed()
    waiting = _("Keep this page open until it is sent.")
    entries = [entry(each.title, each.assignment, each.error or waiting) for each in uploads]
    for assignment, selection in selections.items():
        if await app.selections.load_base(assignment) is None:
            entries.append(entry(selection.title, assignment, _("Not submitted yet")))
        else:
            detail = _("Changes to your last version")
            href = link("assignment", assignment)
            entries.append(row(selection.title, detail, href, "edit", pill(_("Draft"))))
    listed = {*selections, *(upload.assignment for upload in uploads)}
    return rows(_("Saved on this device"), [*entries, *await _draft_rows(app, listed)])


async def _draft_rows(app: App, listed: set[int]) -> list[Element]:
    """Build an entry for each form with typed text, except those of the `listed` assignments."""
    try:
        texts = await app.list_autosaves("")
        answers = await app.answers.load_unsynced()
    except ClientError:  # Nobody is paired.
        return []
    for assignment, text in answers.items():
        delivered = await app.uploads.last_delivered(assignment)
        if text and not (delivered and await app.uploads.typed_answer(delivered) == text.encode()):
            texts = {f"answer/{assignment}": text} | texts
    entries: dict[str, Element] = {}
    for name, text in texts.items():
        kind, *keys = name.split("/")
        if kind not in _DRAFTS or not keys:
            continue
        label, route = _DRAFTS[kind]
        is_coursework = route == "assignment"
        if is_coursework and (int(keys[0]) in listed or await _is_submitted(app, int(keys[0]), kind, text)):
            continue
        href = link(route, keys[0]) if is_coursework else link(route, *keys)
        title = await app.screens.find_title(href) if is_coursework else ""
        detail = _(label) if title else ""
        entries.setdefault(href, row(title or _(label), detail, href, "edit", pill(_("Draft"))))
    return list(entries.values())


async def _is_submitted(app: App, assignment: int, kind: str, text: str) -> bool:
    """Return whether an autosave is only a copy of the last version's answer or comment."""
    base = await app.selections.load_base(assignment)
    if base is None:
        return False
    if kind == "answer":
        return hashlib.sha256(text.encode()).digest() == base.answer
    return kind == "note" and text == base.note


def leftovers_part() -> Element:
    return part("device.leftovers", "uploads")


async def leftovers(app: App) -> Element | None:
    """Say what remains of earlier pairings, without showing any of it."""
    try:
        has_work = await app.has_locked_work()
        is_listed = bool(await app.list_due_revocations())
    except ClientError:  # The storage has failed, which the status says.
        return None
    listed = _("The school still lists this device. It is told when this page is open and online.")
    delete = button(_("Delete from this device"), call("device.delete_locked_work"), kind="danger")
    work = card(
        _("Locked work"),
        h("p", _("Work from an earlier pairing is kept here. It opens when the same student pairs again.")),
        disclosure(
            _("Delete this work"), h("p", _("Work that was not sent is lost.")), h("div.actions", delete)
        ),
    )
    return h("div.stack", is_listed and banner(listed), has_work and work) if has_work or is_listed else None


async def delete_locked_work(app: App) -> Effect:
    await app.delete_locked_work()
    app.emit("uploads")
    return Effect(_("Deleted"))


async def unpaired(app: App, *, message: str) -> Element:
    """Explain how to pair. `message` says why the device is not paired."""
    steps = (
        _("Sign in to LMS Desktop on a school computer."),
        _("Open Settings, choose More and then Pair a device."),
        _("Scan the QR code with this device, or paste the link below."),
    )
    address = h(
        "input", name="link", inputmode="url", required=True, autocomplete="off", autocapitalize="off"
    )
    form = h(
        "form.stack",
        h("label.field", h("span", _("Pairing link")), address),
        h("button.button.primary", _("Pair this device")),
        action=call("pair"),
    )
    note = _(
        "If the browser's data was cleared, pair again. Your submitted work and grades are safe at school."
    )
    return screen(
        _("Pair this device"),
        banner(message),
        card("", h("ol.steps", (h("li", step) for step in steps)), form),
        h("p.muted", note),
        leftovers_part(),
    )


async def show(app: App) -> Element:
    session = await app.session()
    advice = _("Add this page to your home screen, so that the browser keeps your pairing and unsent work.")
    zone_note = _("Times are in the school's time zone, {zone}.").format(zone=session.zone)
    return screen(
        session.person.name,
        card(
            _("This device"),
            h("p", _("Anyone who uses this browser can see your grades and submit work as you.")),
            h("p", advice, " ", _("On an iPhone or iPad, it then needs a new pairing link from school.")),
            not is_local_time(now_ms(), session.zone) and h("p.muted", zone_note),
        ),
        part("shell.unsent", "uploads", "answer"),
        sign_out_card(),
        leftovers_part(),
        subtitle=session.school,
    )


def sign_out_card() -> Element:
    warning = _(
        "Unsent work on this device will be deleted. To sign in again, you need a new code from school."
    )
    sign_out = button(_("Remove this device"), call("forget"), "sign-out", "danger")
    return card("", disclosure(_("Sign out"), h("p", warning), h("div.actions", sign_out)))

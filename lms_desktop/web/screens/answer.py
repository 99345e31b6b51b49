"""The box for a typed answer, which follows the student between school and home.

The box is in the page and the answer in a worker, so keystrokes can cross with text that is merged in. The
box therefore reports the version that it last showed (`seen`), and main.js shows a newer one only if no key
was pressed while it loaded.
"""

from lms_desktop.client.submissions import form_labels
from lms_desktop.client.submissions.answer_autosaves import TypedAnswer
from lms_desktop.i18n import _
from lms_desktop.school.workspaces.workspaces import Dot
from lms_desktop.web.answers import BrowserAnswer
from lms_desktop.web.app import App
from lms_desktop.web.elements import Element, banner, call, h, lasting, part, text_field
from lms_desktop.wire import decode, encode


def loader(assignment: str) -> Element:
    """Build the invisible part that fetches what the student has typed elsewhere."""
    return h("div", part("answer.load", "resumed", "changed", assignment=assignment), hidden=True)


async def load(app: App, *, assignment: str) -> None:
    autosave = (await app.answers.open(int(assignment))).autosave
    before = autosave.answer.text
    await autosave.load()
    if autosave.answer.text != before:  # This decides which form is shown.
        app.emit("uploads")


def box_part(assignment: str, submitted: str) -> Element:
    """Build the box. `submitted` is the number of the student's latest version, or 0."""
    return lasting(
        part("answer.box", "answer", "uploads", assignment=assignment, submitted=submitted), assignment
    )


async def box(app: App, *, assignment: str, submitted: str) -> Element:
    answer = await app.answers.open(int(assignment))
    current = answer.autosave.answer
    field = text_field(
        _(form_labels.ANSWER_LABEL),
        "text",
        f"answer/{assignment}",
        current.text,
        rows=10,
        input=call("answer.edit", assignment=assignment, submitted=submitted),
        data_version=_version(current),
    )
    # The screen already says that the device is offline.
    warnings = [
        text
        for text in form_labels.answer_warnings(answer.autosave)
        if app.status.state == "online" or text != answer.autosave.warning
    ]
    status = form_labels.answer_status(answer.autosave, if_delayed=_delay_text(answer))
    return h("div.stack", field, h("p.muted", status), (banner(text, "warning") for text in warnings))


def _delay_text(answer: BrowserAnswer) -> str:
    if answer.autosave.sent is answer.autosave.answer:
        return _("Saved at school. It reaches the other computers when they are on.")
    if answer.storage_error is not None:
        return _("Not saved. Keep this page open, or copy your text.")
    return _("Saved on this device only. It will sync when this page is open and online.")


def _version(answer: TypedAnswer) -> str:
    return encode(answer.clock).hex()


def parse_version(seen: str | None) -> tuple[Dot, ...] | None:
    """Return the clock that a box has reported as `seen`."""
    if seen is None:
        return None
    raw = bytes.fromhex(seen)
    return decode(tuple[Dot, ...], raw, limit=len(raw))


async def edit(app: App, *, assignment: str, submitted: str, text: str, seen: str | None = None) -> None:
    """Save a keystroke. Raises `FileWriteError` if the device is full, but still sends the text to school."""
    async with app.answers.lock:
        answer = await app.answers.get(int(assignment))
        was_synced = answer.autosave.is_synced
        was_empty = not answer.autosave.answer.text
        answer.autosave.edit(text, int(submitted), seen=parse_version(seen))
        if not answer.is_loaded:
            await answer.autosave.load_local()
        answer.is_started = True
    if was_empty:  # The form now has a draft to discard.
        app.emit("uploads")
    elif was_synced:
        app.emit("answer")
    await answer.flush()


async def sync(app: App) -> None:
    """Send unsynced text at once, because the browser may freeze or close a page that is hidden."""
    await app.answers.sync_all()

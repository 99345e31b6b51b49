"""The form for submitting text, files and photos. Everything in it is saved at once and works offline."""

from collections.abc import Sequence

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.client.submissions.typed_answers import check_answer, load_typed_answer
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.trust.receipts import MAX_SUBMISSION_FILES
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
    icon,
    part,
    pill,
    text_field,
)
from lms_desktop.web.screens.selection import leftover_card, list_selection
from lms_desktop.web.selections import StoredSelection
from lms_desktop.web.uploads import ChosenFile, UploadStatus


async def _uploads(app: App, assignment: str) -> list[UploadStatus]:
    return [upload for upload in await app.uploads.list() if upload.assignment == int(assignment)]


async def _selection(app: App, assignment: str) -> StoredSelection | None:
    return (await app.selections.load_all()).get(int(assignment))


async def file_form(app: App, *, assignment: str, title: str, can_reuse: bool, pdf_name: str) -> Element:
    key = {"assignment": assignment, "title": title, "pdf_name": pdf_name}
    selection = await _selection(app, assignment)
    if sent := await _uploads(app, assignment):
        return _status(sent[0], call("submission.edit_files", upload=sent[0].id, note=sent[0].note, **key))

    def picker(text: str, symbol: str, **attrs: object) -> Element:
        action = call("submission.add_files", is_from_camera="capture" in attrs, **key)
        field = h("input.unseen", type="file", action=action, **attrs)
        return h("label.button", field, icon(symbol), text)

    pickers = h(
        "div.pickers",
        picker(_("Take a photo"), "image", accept="image/*", capture="environment"),
        picker(_("Add files"), "paperclip", multiple=True),
    )
    can_reuse = can_reuse or bool(await app.uploads.last_delivered(int(assignment)))
    reuse = can_reuse and button(
        _("Add the files of your last version"), call("submission.reuse_files", **key), kind="quiet"
    )
    text = await app.load_autosave(f"answer/{assignment}")  # if the assignment used to ask for text
    typed = text and disclosure(_("Unsubmitted text"), h("p.verbatim", text))
    if selection is None:
        return h("form.stack", typed, pickers, reuse)
    autosave = f"note/{assignment}"
    return h(
        "form.stack",
        typed,
        pickers,
        reuse,
        await list_selection(app, selection),
        part("selection.warnings", "uploads", assignment=assignment),
        text_field(
            _("Comment for your instructor (optional)"),
            "note",
            autosave,
            await app.load_autosave(autosave),
            rows=2,
        ),
        h(
            "div.group.pinned",
            h(
                "p.muted.unsent",
                _("Not submitted yet. Press Submit when your files are ready."),
                data_announce=True,
            ),
            h("button.button.primary", icon("send"), _("Submit")),
        ),
        action=call("submission.submit_files", assignment=assignment),
    )


async def add_files(
    app: App,
    *,
    assignment: str,
    title: str,
    files: Sequence[ChosenFile],
    pdf_name: str = "",
    is_from_camera: bool = False,
) -> Effect:
    for file in files:
        await app.selections.add(int(assignment), title, pdf_name, file, is_from_camera=is_from_camera)
    return Effect()


async def _last_files(app: App, assignment: str) -> list[ChosenFile]:
    if delivered := await app.uploads.last_delivered(int(assignment)):
        return await app.uploads.files(delivered)
    session = await app.session()
    details = await load_assignment_details(session, assignment=int(assignment))
    stored = await open_own_submission(session, version=details.versions[0])
    if any("/" in file.name for file in stored.files):
        raise InvalidInputError(
            _("Your last version contains folders."), hint=_("Open it on a school computer.")
        )
    return [ChosenFile(file.name, await stored.read(file)) for file in stored.files]


async def reuse_files(app: App, *, assignment: str, title: str, pdf_name: str) -> Effect:
    """Add the files of the student's last submission to their selection, before any chosen images.

    A file is skipped if one of the same name is already chosen, unless it is an image.
    """
    selection = await _selection(app, assignment)
    chosen = {file.name for file in selection.files} if selection else set()
    files = [
        file
        for file in await _last_files(app, assignment)
        if file.name not in chosen or file_type(file.name) is FileType.IMAGE
    ]
    await add_files(app, assignment=assignment, title=title, files=files, pdf_name=pdf_name)
    for image in selection.images if selection else ():
        await app.selections.move(int(assignment), image.id, MAX_SUBMISSION_FILES)
    return Effect()


async def submit_files(app: App, *, assignment: str, note: str | None = None) -> Effect:
    """Queue the chosen files. `note` defaults to the saved comment."""
    autosave = f"note/{assignment}"
    await app.selections.submit(int(assignment), await app.load_autosave(autosave) if note is None else note)
    await app.save_autosave(autosave, "")
    return Effect()


async def edit_files(
    app: App, *, assignment: str, title: str, pdf_name: str, upload: str, note: str
) -> Effect:
    """Stop sending, and put the files back in the form."""
    if not await app.selections.reopen(int(assignment), upload):
        files = await app.uploads.files(upload)
        await add_files(app, assignment=assignment, title=title, files=files, pdf_name=pdf_name)
    await app.save_autosave(f"note/{assignment}", note)
    return await discard(app, upload=upload)


async def answer_form(app: App, *, assignment: str, title: str, can_reuse: bool) -> Element:
    if uploads := await _uploads(app, assignment):
        edit = call("submission.edit_answer", assignment=assignment, upload=uploads[0].id)
        return _status(uploads[0], edit if uploads[0].names == (ANSWER_FILE_NAME,) else None)
    can_reuse = can_reuse or bool(await app.uploads.last_delivered(int(assignment)))
    autosave = f"answer/{assignment}"
    reuse = call("submission.reuse_answer", assignment=assignment)
    selection = await _selection(app, assignment)  # if the assignment used to ask for files
    return h(
        "form.stack",
        leftover_card(selection) if selection else None,
        text_field(_("Your answer"), "text", autosave, await app.load_autosave(autosave), rows=10),
        can_reuse and button(_("Insert your last answer"), reuse, kind="quiet"),
        h("p.muted", _("Your text is saved on this device. It is not submitted until you press Submit.")),
        h("button.button.primary", icon("send"), _("Submit")),
        action=call("submission.submit_answer", assignment=assignment, title=title),
    )


async def submit_answer(app: App, *, assignment: str, title: str, text: str) -> Effect:
    check_answer(text)
    await app.uploads.add(
        int(assignment), title, [ChosenFile(ANSWER_FILE_NAME, text.encode(errors="replace"))]
    )
    await app.save_autosave(f"answer/{assignment}", "")
    return Effect(fields={f"answer/{assignment}": ""})


async def _stored_answer(app: App, upload: str) -> str:
    return (await app.uploads.files(upload))[0].data.decode(errors="replace")


async def reuse_answer(app: App, *, assignment: str) -> Effect:
    if delivered := await app.uploads.last_delivered(int(assignment)):
        return await _prepend_answer(app, assignment, await _stored_answer(app, delivered))
    session = await app.session()
    details = await load_assignment_details(session, assignment=int(assignment))
    return await _prepend_answer(app, assignment, await load_typed_answer(session, details.versions[0]))


async def edit_answer(app: App, *, assignment: str, upload: str) -> Effect:
    """Stop sending, and put the text back in the form."""
    effect = await _prepend_answer(app, assignment, await _stored_answer(app, upload))
    await app.uploads.discard(upload)
    return effect


async def _prepend_answer(app: App, assignment: str, text: str) -> Effect:
    autosave = f"answer/{assignment}"
    typed = await app.load_autosave(autosave)
    text = typed if text in typed else "\n\n".join(filter(None, (text, typed)))
    await app.save_autosave(autosave, text)
    return Effect(fields={autosave: text})


async def leftovers(app: App, *, assignment: str) -> Element:
    """Show unsent work for an assignment that is closed or cannot be loaded."""
    text = await app.load_autosave(f"answer/{assignment}")
    uploads = [card(upload.title, _status(upload, None)) for upload in await _uploads(app, assignment)]
    selection = await _selection(app, assignment)
    files = leftover_card(selection) if selection else None
    return h("div.stack", uploads, files, text and card(_("Not submitted"), h("p.verbatim", text)))


def _status(upload: UploadStatus, edit: dict[str, object] | None) -> Element:
    if upload.failed:
        advice = _("Your work is saved on this device.")
    elif upload.sending:
        advice = _("Sending ... Keep this page open.")
    else:
        advice = _("Your work is saved on this device. It will be sent when this page is open and online.")
        advice += " " + _("It counts from the time that it arrives at school.")
    downloads = (
        button(name, call("submission.save_file", upload=upload.id, index=index), "download")
        for index, name in enumerate(upload.names)
    )
    delete = button(_("Delete from this device"), call("submission.discard", upload=upload.id), kind="danger")
    retry_button = button(_("Try again"), call("submission.retry", upload=upload.id), kind="primary")
    return h(
        "div.stack.unsent",
        h("p", pill(_("Not submitted"), "danger"), " ", advice, data_announce=True),
        banner(upload.error, "danger"),
        upload.sending
        and h("progress", value=upload.done, max=upload.total or 1, aria_label=_("Submitting")),
        upload.sending and h("p.muted.transfer", upload.progress),
        h(
            "div.actions",
            not upload.sending and retry_button,
            edit is not None and button(_("Cancel and edit"), edit),
        ),
        disclosure(_("Files"), downloads, delete),
    )


async def retry(app: App, *, upload: str) -> Effect:
    await app.uploads.retry(upload)
    app.wake()
    return Effect()


async def discard(app: App, *, upload: str) -> Effect:
    await app.uploads.discard(upload)
    return Effect()


async def save_file(app: App, *, upload: str, index: str) -> Effect:
    file = (await app.uploads.files(upload))[int(index)]
    return Effect(download=(file.name, file.data))

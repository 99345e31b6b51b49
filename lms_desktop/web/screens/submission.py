"""The form for submitting text, files and photos. Everything in it is saved at once and works offline."""

from collections.abc import Sequence
from enum import Enum

from lms_desktop.client.courses.file_requirements import matches_requirements
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.submissions import form_labels
from lms_desktop.client.submissions.typed_answers import check_answer
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.web.answers import BrowserAnswer
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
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
from lms_desktop.web.last_version import LastVersion
from lms_desktop.web.screens.answer import box_part, parse_version
from lms_desktop.web.screens.draft import (
    FILES_LEFT_OUT,
    FormDraft,
    SubmittedWork,
    carry_over,
    discard_control,
    load_draft,
    mark_unchecked,
    set_note,
    unsubmitted_text,
)
from lms_desktop.web.screens.selection import (
    leftover_card,
    list_problems,
    list_selection,
    problem_banners,
    required_files,
)
from lms_desktop.web.selections import DraftBase, FileSource, StoredSelection
from lms_desktop.web.uploads import ChosenFile, UploadStatus


class FormInputs(Enum):
    """What an assignment's form asks for."""

    TEXT = "text"
    TEXT_AND_FILES = "text_and_files"
    FILES = "files"
    """There is also a box if the student has begun to type an answer, as they can in the app."""
    REQUIRED_FILES = "required_files"
    """A typed answer is not one of the required files."""

    @classmethod
    def of(cls, content: Assignment) -> FormInputs:
        if content.kind.takes_text:
            return cls.TEXT_AND_FILES if content.kind.takes_files else cls.TEXT
        accepts_text = matches_requirements(content.required_files, ANSWER_FILE_NAME)
        return cls.FILES if accepts_text else cls.REQUIRED_FILES

    @property
    def takes_text(self) -> bool:
        return self in (FormInputs.TEXT, FormInputs.TEXT_AND_FILES)


async def _uploads(app: App, assignment: str) -> list[UploadStatus]:
    return [upload for upload in await app.uploads.list() if upload.assignment == int(assignment)]


async def form(  # noqa: PLR0913 - stored screens call it by these names
    app: App,
    *,
    assignment: str,
    title: str,
    pdf_name: str,
    inputs: str,
    submitted: str,
    can_reuse: bool,
    rules: str = "",
    last: str = "",
) -> Element:
    """Build the form, or the status of work that waits to be sent.

    Args:
        inputs: The value of a `FormInputs`.
        submitted: The number of the student's latest version, or 0.
        can_reuse: The school can supply that version.
        rules: See `selection.encode_rules`.
        last: A `LastVersion`.
    """
    kind = FormInputs(inputs)
    key = {"assignment": assignment, "title": title, "pdf_name": pdf_name}
    version = LastVersion.parse(last)
    draft = await load_draft(app, assignment, version, int(submitted))
    if sent := await _uploads(app, assignment):
        return _status(sent[0], call("submission.edit", upload=sent[0].id, inputs=inputs, **key))
    can_reuse = can_reuse or bool(await app.uploads.last_delivered(int(assignment)))
    takes_files = kind is not FormInputs.TEXT
    has_box = kind.takes_text or (kind is FormInputs.FILES and (bool(draft.text) or draft.is_started))
    context = {**key, "rules": rules, "last": last}
    reuse = call("draft.reuse", has_box=has_box, takes_files=takes_files, **context)
    if kind.takes_text and can_reuse and not (draft.exists or draft.is_started):
        return h(
            "div.actions",
            button(_("Edit your last version"), reuse, "edit"),
            button(_("Start over"), call("draft.start_over", assignment=assignment, last=last), kind="quiet"),
        )
    selection = draft.selection
    is_open = has_box or selection is not None
    content: list[Content] = [_text(draft, assignment, submitted, has_box=has_box)]
    problems = []
    if takes_files:
        problems = list_problems(selection, rules, has_answer=has_box)
        content.append(await _files(app, key, rules, selection, reuse if can_reuse else None))
        if is_open and not draft.is_based:
            carried = part("draft.carry_over", "resumed", has_box=has_box, **context)
            # Another device's version cannot be opened while it waits at the gateway.
            left_out = version.has_attachments and banner(_(FILES_LEFT_OUT), "warning")
            content.append(carried if can_reuse else left_out)
        if problems:
            content.append(problem_banners(problems))
        elif selection is not None or (has_box and can_reuse):
            content.append(part("selection.warnings", "uploads", assignment=assignment, has_box=has_box))
    elif draft.changed_selection:  # The assignment used to ask for files.
        content.append(leftover_card(draft.changed_selection))
    if is_open and not problems:
        content.append(await _submit_controls(app, assignment, kind, version, has_box=has_box))
    if draft.text or draft.is_started or selection is not None:
        content.append(discard_control(assignment))
    action = call("submission.submit", inputs=inputs, can_reuse=can_reuse, **context)
    return h("form.stack", content, action=action, data_locks=True)


def _text(draft: FormDraft, assignment: str, submitted: str, *, has_box: bool) -> Content:
    if has_box:
        warning = part("draft.compare_text", "uploads", "resumed", assignment=assignment, submitted=submitted)
        return draft.is_behind and warning, box_part(assignment, submitted)
    advice = _(
        "This assignment needs files, so you can finish and submit this text only on a school computer."
    )
    return bool(draft.text) and (banner(advice), h("p.verbatim", draft.text))


async def answer_form(app: App, *, assignment: str, title: str, can_reuse: bool) -> Element:
    """Fill the part of a screen that 0.5.0 stored for a text assignment."""
    inputs = FormInputs.TEXT.value
    return await form(
        app,
        assignment=assignment,
        title=title,
        pdf_name="",
        inputs=inputs,
        submitted="0",
        can_reuse=can_reuse,
    )


async def file_form(app: App, *, assignment: str, title: str, can_reuse: bool, pdf_name: str) -> Element:
    """Fill the part of a screen that 0.5.0 stored for a file assignment."""
    inputs = FormInputs.REQUIRED_FILES.value
    return await form(
        app,
        assignment=assignment,
        title=title,
        pdf_name=pdf_name,
        inputs=inputs,
        submitted="0",
        can_reuse=can_reuse,
    )


async def _files(
    app: App,
    key: dict[str, str],
    rules: str,
    selection: StoredSelection | None,
    reuse: dict[str, object] | None,
) -> Content:
    def picker(text: str, symbol: str, **attrs: object) -> Element:
        action = call("submission.add_files", is_from_camera="capture" in attrs, rules=rules, **key)
        field = h("input.unseen", type="file", action=action, **attrs)
        return h("label.button", field, icon(symbol), text)

    pickers = h(
        "div.pickers",
        picker(_("Take a photo"), "image", accept="image/*", capture="environment"),
        picker(_("Add files"), "paperclip", multiple=True),
    )
    content: list[Content] = [pickers]
    if reuse is not None and (selection is None or selection.can_restore(required_files(rules))):
        content.append(button(_("Add the files of your last version"), reuse, kind="quiet"))
    if selection is not None:
        content.append(await list_selection(app, selection))
    return content


async def _submit_controls(
    app: App, assignment: str, kind: FormInputs, last: LastVersion, *, has_box: bool
) -> Content:
    autosave = f"note/{assignment}"
    note = await app.load_autosave(autosave)
    comment = text_field(_(form_labels.COMMENT_LABEL), "note", autosave, note, rows=2)
    status = form_labels.unsubmitted_reminder(takes_text=has_box)
    if last.is_submitted:
        status = _("This is a draft. Your last version counts until you press Submit.")
    reminder = h("p.muted", status, data_announce=True)
    submit_button = h("button.button.primary", icon("send"), _("Submit"))
    # Above a phone's keyboard, a pinned button would cover the text that is being typed.
    group = h("div.group" if has_box else "div.group.pinned", reminder, submit_button)
    return (kind is not FormInputs.TEXT or bool(note)) and comment, group


async def add_files(
    app: App,
    *,
    assignment: str,
    title: str,
    files: Sequence[ChosenFile],
    pdf_name: str = "",
    is_from_camera: bool = False,
    rules: str = "",
) -> Effect:
    source = FileSource.CAMERA if is_from_camera else FileSource.PICKER
    required = required_files(rules)
    notices = [
        await app.selections.add(int(assignment), title, pdf_name, file, source, required) for file in files
    ]
    return Effect(" ".join(dict.fromkeys(filter(None, notices))))


async def submit(  # noqa: PLR0913 - the page passes each of the form's fields by name
    app: App,
    *,
    assignment: str,
    title: str,
    pdf_name: str,
    inputs: str,
    rules: str,
    last: str,
    can_reuse: bool,
    text: str | None = None,
    seen: str | None = None,
    note: str | None = None,
) -> Effect:
    """Queue the typed answer and the chosen files as one submission. `text` is None without a box."""
    if await _uploads(app, assignment):  # Another tab has just submitted.
        return Effect()
    takes_files = FormInputs(inputs) is not FormInputs.TEXT
    answer = await app.answers.open(int(assignment))
    is_checked = True
    if text is not None:
        text = _save_text(answer, text, seen)
        is_checked = await answer.fetch()
        if answer.autosave.answer.text != text:
            app.emit("uploads")
            raise InvalidInputError(
                _("Your answer has changed on another device."), hint=_("Check it before you submit.")
            )
    warning = None
    if takes_files and can_reuse:
        key = {"assignment": assignment, "title": title, "pdf_name": pdf_name}
        warning = await carry_over(app, rules=rules, last=last, has_box=text is not None, **key)
    if await _uploads(app, assignment):  # or has done so meanwhile
        return Effect()
    version = LastVersion.parse(last)
    selection = (await load_draft(app, assignment, version)).selection if takes_files else None
    data = text.encode() if text and text.strip() else b""
    # Submit may have been pressed while a file was still being added.
    if problems := list_problems(selection, rules, has_answer=bool(data)):
        raise InvalidInputError(problems[0])
    if data or selection is None:
        check_answer(text or "", accepts_files=takes_files)
    note = await app.load_autosave(f"note/{assignment}") if note is None else note
    replaces_ms = version.time if last else None
    notice = ""
    if selection is not None:
        notice = await app.selections.submit(int(assignment), note, data, replaces_ms)
    else:
        files = [ChosenFile(ANSWER_FILE_NAME, data)]
        await app.uploads.add(int(assignment), title, files, note, replaces_ms=replaces_ms)
    answer.is_started = False
    if not is_checked:
        await mark_unchecked(app, assignment)
    await app.save_autosave(f"note/{assignment}", "")
    return Effect(f"{notice} {_(FILES_LEFT_OUT) if warning else ''}".strip())


def _save_text(answer: BrowserAnswer, text: str, seen: str | None) -> str:
    """Save the text of the box unless the box is out of date, and return it as it is saved."""
    saved = answer.autosave.answer
    text = text.encode(errors="replace").decode()
    if text == saved.text.replace("\r\n", "\n").replace("\r", "\n"):  # A text area has one kind of line end.
        return saved.text
    if seen is None or parse_version(seen) == saved.clock:
        answer.autosave.edit(text, saved.submitted)
        answer.is_started = True
    return text


async def submit_files(app: App, *, assignment: str, with_text: bool) -> Effect:
    """Queue the chosen files with the saved comment, and the saved answer if `with_text`."""
    autosave = f"note/{assignment}"
    answer = (await unsubmitted_text(app, assignment)).encode() if with_text else None
    note = await app.load_autosave(autosave)
    # No screen shows the last version here, so the files replace only the one from which they started.
    base = await app.selections.load_base(int(assignment)) or DraftBase()
    notice = await app.selections.submit(int(assignment), note, answer, base.time or 0)
    await app.save_autosave(autosave, "")
    return Effect(notice)


async def edit(app: App, *, assignment: str, title: str, pdf_name: str, inputs: str, upload: str) -> Effect:
    """Stop sending, and put the work back in the form."""
    answer = await app.answers.open(int(assignment))
    typed = answer.autosave.answer.text
    sent = await app.uploads.typed_answer(upload)
    has_box = FormInputs(inputs).takes_text or sent == typed.encode()
    files = await app.uploads.files(upload)
    work = SubmittedWork.split(files, await app.uploads.note(upload), has_box=has_box and sent is not None)
    if not await app.selections.reopen(int(assignment), upload):
        for file in work.files:
            await app.selections.add(int(assignment), title, pdf_name, file)
    typed = answer.autosave.answer.text
    if work.text not in typed:
        answer.autosave.edit("\n\n".join(filter(None, (work.text, typed))))
        await answer.flush()
    answer.is_started = has_box
    effect = await set_note(app, assignment, await app.load_autosave(f"note/{assignment}") or work.note)
    await app.uploads.discard(upload)
    return effect


async def leftovers(app: App, *, assignment: str, last: str = "") -> Element:
    """Show unsent work for an assignment that is closed or cannot be loaded."""
    draft = await load_draft(app, assignment, LastVersion.parse(last))
    uploads = [card(upload.title, _status(upload, None)) for upload in await _uploads(app, assignment)]
    selection = draft.changed_selection
    has_text = bool((await unsubmitted_text(app, assignment)).strip())
    files = leftover_card(selection, with_text=has_text) if selection else None
    text = draft.text
    return h("div.stack", uploads, files, text and card(_(form_labels.NOT_SUBMITTED), h("p.verbatim", text)))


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
        h("p", pill(_(form_labels.NOT_SUBMITTED), "danger"), " ", advice, data_announce=True),
        banner(upload.error, "danger"),
        upload.sending
        and h("progress", value=upload.done, max=upload.total or 1, aria_label=_(form_labels.SUBMITTING)),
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
    for each in await app.uploads.list():
        if each.id == upload:  # The next draft needs the last version's files again.
            await app.selections.forget_base(each.assignment)
    await app.uploads.discard(upload)
    return Effect()


async def save_file(app: App, *, upload: str, index: str) -> Effect:
    file = (await app.uploads.files(upload))[int(index)]
    return Effect(download=(file.name, file.data))

"""Unsubmitted work beside a submitted version: starting from that version, and discarding the draft.

Work that equals the last version is no draft. A draft starts from the last version's files, once, so a file
that the student removes stays removed.
"""

import contextlib
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, Self

from lms_desktop.client.errors import ClientError, FileWriteError, InvalidFileError, InvalidInputError
from lms_desktop.client.submissions.answer_autosaves import DIVIDER
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.i18n import N_, _
from lms_desktop.text.prose import ANSWER_FILE_NAME
from lms_desktop.web.app import App
from lms_desktop.web.elements import Effect, Element, banner, button, call, disclosure, h, link, link_button
from lms_desktop.web.last_version import LastVersion, load_last_version
from lms_desktop.web.screens.selection import required_files
from lms_desktop.web.selections import DraftBase, StoredSelection
from lms_desktop.web.uploads import ChosenFile

FILES_LEFT_OUT: Final = N_("The files of your last version are not included.")
_UNCHECKED: Final = "unchecked/"
"""Autosaves with this prefix mark the answers that were submitted without fetching the school's text."""


class SubmittedWork(NamedTuple):
    """A submission's typed answer, its other files and its comment."""

    text: str
    files: Sequence[ChosenFile]
    note: str

    @classmethod
    def split(cls, files: Sequence[ChosenFile], note: str, *, has_box: bool) -> Self:
        """Separate the typed answer from the files, if the form has a box that can show it unchanged."""
        for file in files:
            if has_box and file.name == ANSWER_FILE_NAME:
                with contextlib.suppress(UnicodeDecodeError):
                    return cls(file.data.decode(), [other for other in files if other is not file], note)
        return cls("", files, note)


@dataclass(frozen=True, slots=True)
class FormDraft:
    """What the student has typed and chosen for an assignment.

    Attributes:
        text: The typed answer, unless it is that of the last version or is on its way to school.
        selection: It may be just a copy of the last version's files.
        is_started: See `BrowserAnswer`.
        is_based: She has been given the last version's files, or has declined them.
        is_behind: `text` was typed before the last version was submitted, or without knowing of it.
    """

    text: str
    selection: StoredSelection | None
    is_started: bool
    is_based: bool
    is_behind: bool

    @property
    def changed_selection(self) -> StoredSelection | None:
        return self.selection if self.selection and not self.selection.is_unchanged else None

    @property
    def exists(self) -> bool:
        """Whether there is work that the last version lacks."""
        return bool(self.text or self.changed_selection)


async def load_draft(app: App, assignment: str, last: LastVersion, submitted: int = 0) -> FormDraft:
    """Load a draft. `submitted` is the number of the student's latest version, if it is known."""
    answer = await app.answers.open(int(assignment))
    text = await unsubmitted_text(app, assignment)
    selection = (await app.selections.load_all()).get(int(assignment))
    is_based = await _is_based(app, assignment, last)
    if selection and selection.is_unchanged and not is_based:  # It copies a version that has been replaced.
        selection = None
    typed = answer.autosave.answer
    text = text if last.differs_from(typed) else ""
    is_behind = last.omits(typed) or (last.is_submitted and typed.submitted < submitted)
    return FormDraft(text, selection, answer.is_started, is_based, bool(text) and is_behind)


async def unsubmitted_text(app: App, assignment: str) -> str:
    """Return the typed answer, unless it is on its way to school. It is deleted only once it is accepted."""
    answer = await app.answers.open(int(assignment))
    text = answer.autosave.answer.text
    uploads = [upload.id for upload in await app.uploads.list() if upload.assignment == int(assignment)]
    if not answer.is_started and (delivered := await app.uploads.last_delivered(int(assignment))):
        uploads.append(delivered)
    sent = [await app.uploads.typed_answer(upload) for upload in uploads]
    return "" if text.encode() in sent else text


async def _is_based(app: App, assignment: str, last: LastVersion) -> bool:
    base = await app.selections.load_base(int(assignment))
    return base is not None and base.time == last.time


async def _fetch_last_version(
    app: App, assignment: str, *, has_box: bool, takes_files: bool = True
) -> SubmittedWork:
    if delivered := await app.uploads.last_delivered(int(assignment)):
        with contextlib.suppress(InvalidFileError):  # The school has just accepted it, and has the files.
            files = await app.uploads.files(delivered)
            is_typed = await app.uploads.typed_answer(delivered) is not None
            return SubmittedWork.split(files, await app.uploads.note(delivered), has_box=has_box and is_typed)
    session = await app.session()
    details = await load_assignment_details(session, assignment=int(assignment))
    if not details.versions:  # The form was built while a version was waiting, and that has been rejected.
        return SubmittedWork("", (), "")
    stored = await open_own_submission(session, version=details.last_version or details.versions[0])
    wanted = [file for file in stored.files if takes_files or file.name == ANSWER_FILE_NAME]
    if any("/" in file.name for file in wanted):
        raise InvalidInputError(
            _("Your last version contains folders."), hint=_("Open it on a school computer.")
        )
    files = [ChosenFile(file.name, await stored.read(file)) for file in wanted]
    is_typed = not (takes_files and stored.is_answer_attached)
    return SubmittedWork.split(files, stored.note, has_box=has_box and is_typed)


async def compare_text(app: App, *, assignment: str, submitted: str) -> Element | None:
    """Warn of text that `is_behind`. Only text that includes the last version's is safe to submit."""
    warning = _("The text below is not what you submitted, and may be older.")
    warning += " " + _("Submitting it replaces your last version.")
    try:
        work = await _fetch_last_version(app, assignment, has_box=True, takes_files=False)
    except ClientError:
        return banner(warning, "warning")
    if work.text.strip() in (await app.answers.open(int(assignment))).autosave.answer.text:
        text = _("Your last version was submitted without the changes below. Submit again to include them.")
        return banner(text, "warning")
    action = call("draft.add_last_text", assignment=assignment, submitted=submitted)
    add = button(_("Add the text of your last version"), action)
    return h("div.group", banner(warning, "warning"), h("div.actions", add))


async def add_last_text(app: App, *, assignment: str, submitted: str) -> Effect:
    """Put the last version's text below the draft, as if the two had been merged."""
    work = await _fetch_last_version(app, assignment, has_box=True, takes_files=False)
    answer = await app.answers.open(int(assignment))
    typed = answer.autosave.answer.text
    if work.text.strip() not in typed:
        answer.autosave.edit(DIVIDER.join(filter(None, (typed, work.text))), int(submitted))
        answer.is_started = True
    app.emit("uploads")
    return Effect()


async def carry_over(
    app: App, *, assignment: str, title: str, pdf_name: str, rules: str, last: str, has_box: bool
) -> Element | None:
    """Add the last version's files to a draft, unless that has been done. Return a warning if it fails."""
    version = LastVersion.parse(last)
    async with app.selections.carry_lock:
        if await _is_based(app, assignment, version):
            return None
        try:
            base = await app.selections.load_base(int(assignment)) or DraftBase()
            await app.selections.save_base(int(assignment), base)  # Even offline, it is a resubmission.
            work = await _fetch_last_version(app, assignment, has_box=has_box)
            required = required_files(rules)
            await app.selections.carry_over(int(assignment), title, pdf_name, work.files, required)
            await app.selections.save_base(
                int(assignment), DraftBase(version.time, version.answer, base.note)
            )
        except ClientError as error:
            has_files = version.has_attachments or (bool(version.answer) and not has_box)
            return banner(f"{_(FILES_LEFT_OUT)} {error}", "warning") if has_files else None
    app.emit("uploads")
    return None


async def reuse(  # noqa: PLR0913 - the page passes each argument by name
    app: App,
    *,
    assignment: str,
    title: str,
    pdf_name: str,
    rules: str,
    last: str,
    has_box: bool,
    takes_files: bool,
) -> Effect:
    """Put the student's last submission in the form. What she has typed or chosen since then stays."""
    version = LastVersion.parse(last)
    answer = await app.answers.open(int(assignment))
    if has_box and answer.autosave.answer.text:  # The device has the text, so this much works offline.
        answer.is_started = True
        app.emit("uploads")
    async with app.selections.carry_lock:
        work = await _fetch_last_version(app, assignment, has_box=has_box, takes_files=takes_files)
        if takes_files:
            await app.selections.carry_over(
                int(assignment), title, pdf_name, work.files, required_files(rules), restores=True
            )
        old = await app.selections.load_base(int(assignment)) or DraftBase()
        # The form can be older than the version that was fetched.
        digest = hashlib.sha256(work.text.encode()).digest() if work.text else version.answer
        await app.selections.save_base(int(assignment), DraftBase(version.time, digest, work.note))
    if has_box:
        if not answer.autosave.answer.text:
            answer.autosave.edit(work.text)
        answer.is_started = True
    note = await app.load_autosave(f"note/{assignment}")
    return await set_note(app, assignment, work.note if note in ("", old.note) else note)


async def set_note(app: App, assignment: str, note: str) -> Effect:
    autosave = f"note/{assignment}"
    await app.save_autosave(autosave, note)
    app.emit("uploads")
    return Effect(fields={autosave: note})


async def start_over(app: App, *, assignment: str, last: str) -> Effect:
    """Begin a new version with an empty form."""
    version = LastVersion.parse(last)
    effect = Effect()
    if not (await load_draft(app, assignment, version)).exists:  # One may have arrived just now.
        effect = await discard(app, assignment=assignment)
        await app.selections.save_base(int(assignment), DraftBase(version.time, version.answer))
    (await app.answers.open(int(assignment))).is_started = True
    app.emit("uploads")
    return effect


def discard_control(assignment: str) -> Element:
    warning = _("This deletes the text and files that you have not submitted, including text from school.")
    control = button(_("Discard"), call("draft.discard", assignment=assignment), kind="danger")
    return disclosure(_("Discard this draft"), h("p", warning), h("div.actions", control))


async def discard(app: App, *, assignment: str) -> Effect:
    """Delete the draft's files and comment from this device, and its text from all of them."""
    await app.selections.discard(int(assignment))
    answer = await app.answers.open(int(assignment))
    answer.autosave.edit("")
    answer.is_started = False
    with contextlib.suppress(FileWriteError):  # A full device deletes its copy once the school has synced.
        await answer.flush()
    return await set_note(app, assignment, "")


async def mark_unchecked(app: App, assignment: str) -> None:
    """Note that an answer was submitted while the school may have had newer text. See `omissions`."""
    with contextlib.suppress(FileWriteError):  # The form still says so.
        await app.save_autosave(_UNCHECKED + assignment, "1")


async def omissions(app: App) -> Element | None:
    """Point to each assignment that this device has submitted without text from another."""
    notices = []
    with contextlib.suppress(ClientError):  # The marks stay, for when the school can be reached.
        unsent = {upload.assignment for upload in await app.uploads.list()}
        for name in await app.list_autosaves(_UNCHECKED):
            assignment = int(name.removeprefix(_UNCHECKED))
            if assignment not in unsent and (notice := await _check_omission(app, assignment)):
                notices.append(notice)
    return h("div.stack", notices) if notices else None


async def _check_omission(app: App, assignment: int) -> Element | None:
    session = await app.session()
    answer = await app.answers.open(assignment)
    if not await answer.fetch():
        return None
    with contextlib.suppress(InvalidInputError):  # The assignment is gone.
        details = await load_assignment_details(session, assignment=assignment)
        last = await load_last_version(session, details)
        if last.omits(answer.autosave.answer) and details.deadline.accepts_submissions:
            text = _("“{title}” was submitted without text that you typed on another device.")
            notice = banner(text.format(title=details.row.content.title), "warning")
            check = link_button(_("Check your answer"), link("assignment", assignment), "edit")
            return h("div.group", notice, h("div.actions", check), data_announce=True)
    await app.save_autosave(f"{_UNCHECKED}{assignment}", "")
    return None

"""The list of chosen files, where photos are ordered and rotated, and how they are sent is chosen."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from lms_desktop.client.errors import ClientError, InvalidFileError, InvalidInputError
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.formatting import format_size
from lms_desktop.client.submissions.form_labels import EMPTY_FILE, NOT_SUBMITTED
from lms_desktop.client.submissions.receipts import load_arrival_receipt
from lms_desktop.client.submissions.selection_messages import (
    MAX_REJECTED_SHOWN,
    removal_messages,
    validation_messages,
)
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.submit import (
    PreparedSubmission,
    compare_with_assignment,
    list_refusals,
    new_selection,
)
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.assignments import Assignment, RequiredFile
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
    joined,
    pill,
    rows,
)
from lms_desktop.web.screens.files import IMAGE_TYPE, file_icon
from lms_desktop.web.selections import DEFAULT_PDF_NAME, PhotoFormat, SelectedFile, StoredSelection
from lms_desktop.web.uploads import missing_work_error
from lms_desktop.wire import decode, encode

_REPLACES: Final = N_("Replaces the file of your last version")
_FORMATS: Final = {
    PhotoFormat.PDF: (N_("One PDF"), N_("Each image is one page, reduced and without its location.")),
    PhotoFormat.REDUCED: (
        N_("Smaller files"),
        N_("Photos lose their location, and large ones are reduced. Other images change only if rotated."),
    ),
    PhotoFormat.ORIGINAL: (
        N_("Originals"),
        N_("Images are sent unchanged, with any location that the camera recorded."),
    ),
}


def required_pdf_name(required: Sequence[RequiredFile]) -> str:
    """Return a file name that suits an assignment that asks only for PDF, or "" for any other assignment."""
    patterns = [pattern for requirement in required for pattern in requirement.names]
    if not patterns or any(file_type(pattern) is not FileType.PDF for pattern in patterns):
        return ""
    name = patterns[0].rpartition("/")[2]
    return name.replace("*", DEFAULT_PDF_NAME.removesuffix(".pdf")).replace("?", "1")


async def list_selection(app: App, selection: StoredSelection) -> Content:
    """List the images with their controls, and then the other files."""
    if not selection.files:
        return banner(str(missing_work_error()), "danger")
    sent_as = {source.id: file.format for file in selection.outgoing() for source in file.sources}
    images = [
        await _image_row(app, selection, position, sent_as[image.id])
        for position, image in enumerate(selection.images)
    ]
    others = [_file_row(selection, file) for file in selection.other_files]
    has_photos = bool(images) or any(file.unlocated for file in selection.files)
    return rows("", [*images, *others]), has_photos and _format_choice(selection)


async def _image_row(app: App, selection: StoredSelection, position: int, sent_as: PhotoFormat) -> Element:
    images = selection.images
    image = images[position]
    is_original = sent_as is PhotoFormat.ORIGINAL
    turns = 0 if is_original else image.turns
    data = await app.selections.thumbnail(selection.assignment, image.id)
    photo = h("img", file={"data": data, "type": IMAGE_TYPE}, alt="", data_turns=turns) if data else None
    size = format_size((image.reduced if image.reduced and not is_original else image.original.file).size)
    detail = joined(
        _("Unchanged, {size}").format(size=size) if is_original else size,
        _("Rotated {degrees}°").format(degrees=90 * turns) if turns else "",
        _(_REPLACES) if selection.replaces_earlier(image) else "",
    )
    heading = _("Page {number}: {name}").format(number=position + 1, name=image.name)
    label = h("span.label", h("strong", heading), h("span.muted", detail), data_announce=True)

    def move_button(text: str, symbol: str, target: int) -> Element:
        control = _control(selection, image, text, symbol, "move", position=max(target, 0))
        if not 0 <= target < len(images):
            control.attrs["data-at-end"] = True  # a disabled button would lose the focus
        return control

    controls = (
        len(images) > 1 and move_button(_("Move {name} up"), "chevron-up", position - 1),
        len(images) > 1 and move_button(_("Move {name} down"), "chevron-down", position + 1),
        selection.format is not PhotoFormat.ORIGINAL
        and _control(selection, image, _("Rotate {name}"), "turn", "rotate"),
        _control(selection, image, _("Remove {name}"), "close", "remove"),
    )
    body = h("span.body", label, h("span.controls", controls))
    return h("li.row.photo", h("span.thumbnail", photo), body, id=f"file{image.id}")


def _file_row(selection: StoredSelection, file: SelectedFile) -> Element:
    note = ""
    if file is selection.extended_pdf:
        note = _("The images are added after its last page.")
    elif not file.original.file.size:
        note = _(EMPTY_FILE)
    elif file.unlocated and file_type(file.name) is FileType.MEDIA:
        is_original = selection.format is PhotoFormat.ORIGINAL
        note = _("It is sent with its location.") if is_original else _("It is sent without its location.")
    elif file.unlocated and selection.format is not PhotoFormat.ORIGINAL:
        note = _(
            "This browser cannot open this image. It is sent in a file of its own, without its location."
        )
    elif file_type(file.name) is FileType.IMAGE:
        note = _("This browser cannot open this image. It is sent as it is, in a file of its own.")
    note = joined(note, _(_REPLACES) if selection.replaces_earlier(file) else "")
    return h(
        "li.row",
        h("span.avatar", icon(file_icon(file.name))),
        h("span.label", h("span", file.name), note and h("span.muted", note), data_announce=bool(note)),
        _control(selection, file, _("Remove {name}"), "close", "remove"),
        id=f"file{file.id}",
    )


def _control(
    selection: StoredSelection, file: SelectedFile, text: str, symbol: str, action: str, **args: object
) -> Element:
    return h(
        "button.icon-button",
        icon(symbol),
        type="button",
        aria_label=text.format(name=file.name),
        action=call(f"selection.{action}", assignment=selection.assignment, file=file.id, **args),
    )


def _format_choice(selection: StoredSelection) -> Element:
    choices = (
        h(
            "button.button",
            _(label),
            type="button",
            aria_pressed="true" if choice is selection.format else "false",
            action=call("selection.set_format", assignment=selection.assignment, name=choice.name),
        )
        for choice, (label, _note) in _FORMATS.items()
    )
    return h(
        "fieldset.group",
        h("legend", _("Send images as")),
        h("div.choices", choices),
        h("p.muted", _(_FORMATS[selection.format][1]), data_announce=True),
    )


async def move(app: App, *, assignment: str, file: str, position: str) -> Effect:
    await app.selections.move(int(assignment), file, int(position))
    return Effect()


async def rotate(app: App, *, assignment: str, file: str) -> Effect:
    await app.selections.rotate(int(assignment), file)
    return Effect()


async def remove(app: App, *, assignment: str, file: str) -> Effect:
    await app.selections.remove(int(assignment), file)
    return Effect()


async def set_format(app: App, *, assignment: str, name: str) -> Effect:
    await app.selections.set_format(int(assignment), PhotoFormat[name])
    return Effect()


def encode_rules(content: Assignment) -> str:
    """Encode what an assignment requires of files, so that a stored form can check them offline."""
    return encode(structs.replace(content, text="", files=None)).hex()


def _decode_rules(rules: str) -> Assignment | None:
    return decode(Assignment, bytes.fromhex(rules)) if rules else None


def required_files(rules: str) -> Sequence[RequiredFile]:
    """Return the files that an assignment asks for. `rules` is from `encode_rules`, or ""."""
    content = _decode_rules(rules)
    return content.required_files if content else ()


def list_problems(selection: StoredSelection | None, rules: str, *, has_answer: bool) -> list[str]:
    """Return why the chosen files cannot be submitted. `rules` is from `encode_rules`, or ""."""
    if selection is None:
        return []
    return list_refusals(_check_results(selection), _decode_rules(rules), has_answer=has_answer)


def _check_results(selection: StoredSelection) -> list[CheckedFile | InvalidFileError]:
    return [
        InvalidFileError(file.sources[0].problem)
        if file.format is PhotoFormat.ORIGINAL and file.sources[0].problem
        else file.checked
        for file in selection.outgoing()
    ]


def problem_banners(problems: Sequence[str]) -> Element:
    return h(
        "div.group", (banner(text, "danger") for text in problems[:MAX_REJECTED_SHOWN]), data_announce=True
    )


async def warnings(app: App, *, assignment: str, has_box: bool = False) -> Element | None:
    """Run the app's checks on the chosen files. Without a connection, they run when the work is sent."""
    selection = (await app.selections.load_all()).get(int(assignment))
    try:
        prepared = await _compare(app, int(assignment), selection)
        if has_box:
            prepared = replace(prepared, is_attachment=True).with_previous_files(prepared.previous_files)
        messages = validation_messages(prepared) if selection else removal_messages(prepared)
    except (InvalidFileError, InvalidInputError) as error:
        messages = iter([("", "danger", str(error))])
    except ClientError:
        return None
    lines = (h("p.muted", text) if tone == "muted" else banner(text, tone) for _icon, tone, text in messages)
    return h("div.group", lines, data_announce=True)


async def _compare(app: App, assignment: int, selection: StoredSelection | None) -> PreparedSubmission:
    """Compare the chosen files with the assignment's requirements and the student's last submission.

    That submission may still be waiting at the gateway, as at night. Its arrival receipt then lists its
    files.
    """
    session = await app.session()
    prepared, details = await asyncio.gather(
        compare_with_assignment(session, assignment=assignment, results=_check_results(selection))
        if selection
        else new_selection(session, assignment=assignment),
        load_assignment_details(session, assignment=assignment),
    )
    if details.pending and (arrival := await load_arrival_receipt(session, item=details.pending[0])):
        prepared = replace(prepared, previous=None).with_previous_files(arrival.files)
    # A file that is renumbered, or becomes a page of the PDF, has not been removed.
    renamed = {
        source.name
        for file in (selection.outgoing() if selection else ())
        for source in file.sources
        if source.name != file.checked.file.name
    }
    others = tuple(file for file in prepared.previous_files if file.name not in renamed)
    return replace(prepared, previous_files=others)


def leftover_card(selection: StoredSelection, *, with_text: bool = False) -> Element:
    """Build a card to submit, download or delete chosen files whose assignment shows no form for them.

    Args:
        with_text: A typed answer is shown beside the card, and is submitted with the files.
    """
    assignment = selection.assignment
    downloads = (
        button(
            file.name, call("selection.save", assignment=assignment, file=file.id, name=file.name), "download"
        )
        for file in selection.files
    )
    delete = button(
        _("Delete from this device"), call("selection.discard", assignment=assignment), kind="danger"
    )
    submit = call("submission.submit_files", assignment=assignment, with_text=with_text)
    problems = list_problems(selection, "", has_answer=with_text)
    return card(
        selection.title,
        h("p", pill(_(NOT_SUBMITTED), "danger"), " ", _("Your work is saved on this device.")),
        problem_banners(problems)
        if problems
        else h("div.actions", button(_("Submit"), submit, kind="primary")),
        disclosure(_("Files"), downloads, delete),
    )


async def save(app: App, *, assignment: str, file: str, name: str) -> Effect:
    return Effect(download=(name, await app.selections.original(int(assignment), file)))


async def discard(app: App, *, assignment: str) -> Effect:
    await app.selections.discard(int(assignment))
    return Effect()

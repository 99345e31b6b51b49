"""A returned test on paper: the scanned pages with their annotations, and what was read from them.

Nothing here is stored on the device. Pages load one at a time, so that a slow link shows the first one early.
"""

import asyncio
import time
from collections.abc import Callable, Sequence
from typing import Any, Final

from lms_desktop.assessment.annotations import UNITS_PER_POINT, number_annotations
from lms_desktop.assessment.paper.layout import DEFAULT_LONG_SIDE_PT, Box
from lms_desktop.client.connection.transfers import TransferMeter
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.grading.regrade_requests import load_regrades
from lms_desktop.client.grading.student.own_answers import OwnAnswer, find_answer_place, load_own_answers
from lms_desktop.client.grading.student.own_grades import format_released_grade
from lms_desktop.client.paper.annotations import ScriptGeometry, load_script_annotations
from lms_desktop.client.paper.own_scripts import (
    describe_missing_pages,
    describe_script,
    load_own_script,
    mark_script_seen,
)
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.labels import describe_annotation
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.paper.scripts import Script, ScriptPage
from lms_desktop.school.records import RecordBlob
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Effect,
    Element,
    banner,
    button,
    call,
    card,
    h,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    screen,
    seen_marker,
)
from lms_desktop.web.photos import JPEG
from lms_desktop.web.progress import updating
from lms_desktop.web.rich_text import render_item
from lms_desktop.web.screens.files import IMAGE_TYPE, Marks, Progress, draw_annotation
from lms_desktop.wire import decode, encode

MAX_KEPT_PAGES: Final = 30
"""How many page images stay in memory, so that switching between questions and pages downloads less."""


def summary_part(row: AssignmentRow) -> Element | None:
    """Return the placeholder that leads to the script, if the assignment is on paper."""
    if not row.content.kind.has_scripts:
        return None
    key = {"course": row.course, "assignment": row.assignment}
    return part("scripts.summary", "changed", is_quiz=row.quiz is not None, **key)


async def summary(app: App, *, course: str, assignment: str, is_quiz: bool) -> Element | None:
    session = await app.session()
    script = await load_own_script(session, course=int(course), assignment=int(assignment))
    if script is None:
        return None
    actions = (
        link_button(_("View script"), link("script", assignment), "file", "primary"),
        is_quiz and link_button(_("Review answers"), link("answers", assignment), "quiz"),
    )
    return card(
        _("Your script"),
        h("p", describe_script(script)),
        banner(describe_missing_pages(script), "warning"),
        bool(script.pages) and h("div.actions", actions),
        seen_marker("scripts.mark_seen", version=hash(encode(script)), assignment=assignment),
    )


async def mark_seen(app: App, *, assignment: str) -> None:
    await mark_script_seen(await app.session(), assignment=int(assignment))


async def _load(session: Session, assignment: int) -> tuple[AssignmentRow, Script, Marks]:
    """Return an assignment, the student's script (their scanned pages) and its numbered annotations.

    The annotations are rotated about the origin, because `viewer.js` rotates their pages in the same way.
    """
    row = await get_assignment(session, assignment)
    key = {"course": row.course, "assignment": assignment}
    script, stored = await asyncio.gather(
        load_own_script(session, **key),
        load_script_annotations(session, student=session.person.number, **key),
    )
    if script is None or not script.pages:
        raise not_found_error()
    geometry = ScriptGeometry(0, script, ((0, 0),) * len(script.pages))
    return row, script, number_annotations(geometry.place(stored))


async def show(app: App, assignment: int) -> Element:
    row, script, marks = await _load(await app.session(), assignment)
    label = _("Download PDF without annotations") if marks else _("Download PDF")
    download = button(label, call("scripts.save", assignment=assignment), "download")
    download.attrs["data-cancellable"] = True  # by leaving the screen
    return screen(
        _("Your script"),
        banner(describe_missing_pages(script), "warning"),
        (_page(script, index, marks) for index in range(len(script.pages))),
        h("div.actions", download),
        subtitle=row.content.title,
        back=link("grade", assignment),
    )


async def show_answer(app: App, assignment: int, item: int) -> Element:
    """Show only the page with the answer to an `ItemPrompt.item`, and outline that answer."""
    row, script, marks = await _load(await app.session(), assignment)
    place = find_answer_place(script, item)
    if place is None:
        raise not_found_error()
    return screen(
        _("Your script"),
        _page(script, place.page, marks, place.boxes),
        h("div.actions", link_button(_("All pages"), link("script", assignment), "file")),
        subtitle=row.content.title,
        back=link("answers", assignment),
    )


def _page(script: Script, index: int, marks: Marks, outlined: Sequence[Box] = ()) -> Element:
    page = script.pages[index]
    title = _("Page {page} of {pages}").format(page=index + 1, pages=len(script.pages))
    marks = [(number, mark) for number, mark in marks if mark.page == index]
    outlines = (
        h("rect.answer", x=box.left, y=box.top, width=box.width, height=box.height) for box in outlined
    )
    source = {
        "label": title,
        "turns": page.quarter_turns,
        "longSide": _long_side(page),
        "shapes": [*outlines, *(draw_annotation(number, mark) for number, mark in marks)],
    }
    comments = [h("li.verbatim", describe_annotation(number, mark, "")) for number, mark in marks if number]
    return h(
        "section.group.scan",
        h("h2", title),
        part("scripts.page_image", image=encode(page.image).hex(), source=source),
        bool(comments) and card("", h("ul.comments", comments)),
    )


def _long_side(page: ScriptPage) -> float:
    """Return the length of a page's longer side in annotation units, as in the PDF that graders annotate."""
    if page.printed is not None and page.reading.is_straightened:
        return max(page.printed.width, page.printed.height)
    return DEFAULT_LONG_SIDE_PT * UNITS_PER_POINT


async def page_image(app: App, *, image: str, source: dict[str, Any], progress: Progress) -> Element:
    blob = decode(RecordBlob, bytes.fromhex(image))
    async with app.scan_lock:
        meter = TransferMeter(time.monotonic())

        def update() -> None:
            progress((meter.done / blob.size, meter.describe(time.monotonic())))

        with updating(update):
            data = await _read(app, blob, lambda done: meter.update(done, blob.size, time.monotonic()))
    failure = _("This page cannot be shown. Tell your instructor.")
    return h("div.pages", file=source | {"data": data, "type": IMAGE_TYPE, "failure": failure})


async def _read(app: App, blob: RecordBlob, on_wait: Callable[[int], None] = lambda _done: None) -> bytes:
    session = await app.session()
    if (data := app.scans.get(blob.manifest)) is None:
        stored = StoredFiles(session.link, blob.manifest, blob.file_key, ())
        data = b"".join([block async for block in stored.read_range(0, blob.size, on_wait)])
        app.scans[blob.manifest] = data
        if len(app.scans) > MAX_KEPT_PAGES:
            del app.scans[next(iter(app.scans))]
    return data


async def save(app: App, *, assignment: str, progress: Progress) -> Effect:
    row, script, _marks = await _load(await app.session(), int(assignment))
    images = []
    for index, page in enumerate(script.pages):
        title = _("Page {page} of {pages}").format(page=index + 1, pages=len(script.pages))
        progress((index / len(script.pages), title))
        async with app.scan_lock:
            data = await _read(app, page.image)
        if page.quarter_turns:
            turned = await app.photos.reduce(data, JPEG, page.quarter_turns)
            if turned is None:
                raise _pdf_error()
            data = turned.data
        images.append((data, JPEG))
    pdf = await app.photos.combine(images)
    if pdf is None:
        raise _pdf_error()
    return Effect(download=(portable_name(row.content.title, suffix=".pdf"), pdf))


def _pdf_error() -> InvalidFileError:
    return InvalidFileError(_("The PDF could not be made."), hint=_("Open it on a school computer."))


async def show_answers(app: App, assignment: int) -> Element:
    session = await app.session()
    details = await load_assignment_details(session, assignment=assignment)
    answers, regrades = await asyncio.gather(
        load_own_answers(session, details.row),
        load_regrades(session, course=details.row.course, assignment=assignment),
    )
    grade = details.grade
    can_contest = grade is not None and regrades.open_until(grade.row.released or 0) is not None
    return screen(
        _("Your answers"),
        grade is not None and h("p.score", format_released_grade(grade)),
        not answers and banner(_("Your results are not available yet.")),
        (_answer_card(answer, assignment, can_contest=can_contest) for answer in answers),
        subtitle=details.row.content.title,
        back=link("grade", assignment),
        course=details.row.course,
    )


def _answer_card(answer: OwnAnswer, assignment: int, *, can_contest: bool) -> Element:
    item = answer.scored.prompt.item
    result = answer.scored.result
    options = (
        h("div.option", h("strong", letter), render_item(text), dir="auto") for letter, text in answer.options
    )
    actions = (
        answer.place is not None and link_button(_("Show on script"), link("answer", assignment, item)),
        can_contest and link_button(_("Request a regrade"), link("regrade", assignment, item)),
    )
    comment = h("h3", _("Instructor's comment")), h("p.verbatim", result.comment, dir="auto")
    return card(
        "",
        h("div.summary", h("h2", answer.heading), pill(*answer.verdict)),
        render_item(answer.text),
        options,
        (h("p", h("strong", reading)) for reading in answer.readings),
        (h("p", solution) for solution in answer.solutions),
        bool(result.review.feedback) and render_item(result.review.feedback),
        bool(result.comment) and comment,
        h("div.actions", actions),
    )

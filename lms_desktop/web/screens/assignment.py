"""An assignment with the student's grade, submissions and receipts."""

import asyncio
from collections.abc import Sequence

from lms_desktop.assessment.rubrics import Rubric, RubricAssessment
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.file_requirements import format_hints, format_requirements
from lms_desktop.client.errors import InvalidInputError, NodeRequestError
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_due, format_exact_time
from lms_desktop.client.grading.points import format_grading
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.session import Session, rejection_error
from lms_desktop.client.submissions import labels
from lms_desktop.client.submissions import student_assignment as api
from lms_desktop.client.submissions.decryption import decrypt_own_details
from lms_desktop.client.submissions.receipts import describe_collection, load_arrival_receipt, load_receipt
from lms_desktop.client.submissions.submit import list_rejected_submissions
from lms_desktop.i18n import _
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.trust.receipts import ArrivalReceipt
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
    facts,
    h,
    icon,
    joined,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    row,
    rows,
    screen,
    storable,
    storable_with_dates,
)
from lms_desktop.web.rich_text import render_content
from lms_desktop.web.screens.files import FilesAddress, Origin, list_files, list_or_preview
from lms_desktop.web.screens.grades import grade_card, rubric_card
from lms_desktop.web.screens.selection import required_pdf_name
from lms_desktop.wire import encode


async def show(app: App, assignment: int) -> Element:
    session = await app.session()
    details, rubric, rejected = await asyncio.gather(
        api.load_assignment_details(session, assignment=assignment),
        _load_rubric(session, assignment),
        list_rejected_submissions(session),
    )
    course = details.row.course
    content = details.row.content
    deadline = details.deadline
    grade = details.grade
    files = FilesAddress(Origin.ATTACHMENTS, assignment)
    is_quiz = details.row.quiz is not None
    assessment = grade.content.rubric if grade else None
    if assessment is None and rubric:
        assessment = RubricAssessment(rubric)
    fallback = _("See the attachments.") if content.files else _("No instructions.")
    instructions = card(
        _("Instructions"),
        render_content(content.text or fallback, course, str(files)),
        content.files is not None and list_files(files, content.files.files),
        h("div.actions", link_button(_("Ask the tutor"), link("tutor", course, assignment), "tutor")),
        id="instructions",
    )
    scores = rubric_card(assessment) if assessment and (not is_quiz or assessment.adjustment) else None
    task = (
        (grade_card(grade, session.zone), scores, storable(instructions))
        if grade
        else (storable(instructions), storable(scores))
    )
    notices = labels.resubmission_notice, labels.exemption_notice, labels.extension_notice
    work = (
        storable(banner(_("Quizzes are taken and reviewed on a school computer.")))
        if is_quiz
        else await _work(app, details, rejected)
    )
    seen = part("assignment.mark_seen", assignment=assignment)
    return screen(
        content.title,
        storable_with_dates(lambda: _summary(details)),
        h("div.columns", h("div.stack", task), h("div.stack", [banner(*n(details)) for n in notices], work)),
        h("div", seen, hidden=True, id=f"seen{deadline.status.released}"),
        subtitle=deadline.status.course_title,
        back=link("course", course),
    )


async def _load_rubric(session: Session, assignment: int) -> Rubric | None:
    course = (await get_assignment(session, assignment)).course
    return await load_rubric(session, course=course, assignment=assignment)


def _summary(details: api.AssignmentDetails) -> Element:
    deadline = details.deadline
    due = format_due(deadline.status.due, deadline.zone, deadline.now) if deadline.status.is_assigned else ""
    badge = pill(_("Submitted"), "success") if details.pending else pill(*labels.assignment_badge(details))
    return h("p.summary", badge, joined(due, format_grading(details.row.content)))


async def mark_seen(app: App, *, assignment: str) -> None:
    session = await app.session()
    details = await api.load_assignment_details(session, assignment=int(assignment))
    await api.mark_assignment_seen(session, details.deadline.status)
    await api.mark_grade_seen(session, assignment=int(assignment))


async def _work(app: App, details: api.AssignmentDetails, rejected: Sequence[OutboxItem]) -> Content:
    session = await app.session()
    assignment = details.row.assignment
    current = details.current_version
    content: list[Content] = []
    for item in rejected:
        if not details.pending and await api.get_outbox_assignment(session, item) == assignment:
            content = [
                banner(_("Not submitted: {reason}").format(reason=rejection_error(item, "")), "danger")
            ]
    content.append(banner(*labels.version_notice(details)))
    if details.pending:
        arrival = await load_arrival_receipt(session, item=details.pending[0])
        note = _(
            "The school has your work, and you can close this page. It counts as submitted at this time."
        )
        if arrival and details.deadline.status.availability.is_past_closing(arrival.time):
            note = _("It arrived after the closing date. It does not count unless staff accept it.")
        waiting = _("The receipt is not available yet.")
        proof = (h("p", note), _arrival(session, arrival)) if arrival else h("p", waiting)
        content.append(card("", _done_heading(_("Submitted")), proof, id="submitted"))
    elif current:
        heading = _done_heading(_("Collected") if current.is_collected else _("Submitted"))
        content.append(card("", heading, _current_version(details, current), id="submitted"))
    content.append(storable_with_dates(lambda: _form(details)))
    if not details.pending:
        content.append(banner(*labels.late_policy_notice(details)))
    content.append(rows(_("Submission history"), (_version_row(v, session.zone) for v in details.versions)))
    if kept := await app.uploads.arrivals(assignment):
        receipts = (card("", _arrival(session, arrival)) for arrival in kept)
        content.append(disclosure(_("Receipts on this device"), receipts))
    return content


def _done_heading(text: str) -> Element | None:
    return storable(h("h2.done", icon("check-circle"), text, data_announce=True))


def _current_version(details: api.AssignmentDetails, version: SubmissionRow) -> Content:
    key = {"assignment": version.assignment, "submission": version.submission}
    warning = h("p", details.deadline.unsubmit_text(version.number))
    withdraw = h("div.actions", button(_("Unsubmit"), call("assignment.unsubmit", **key), "undo", "danger"))
    return (
        part("assignment.receipt", "changed", **key),
        details.deadline.can_unsubmit and disclosure(_("Unsubmit your work?"), warning, withdraw),
    )


def _form(details: api.AssignmentDetails) -> Element:
    assignment = details.row.assignment
    content = details.row.content
    current = details.current_version
    if not details.deadline.accepts_submissions:
        return part("submission.leftovers", "uploads", assignment=assignment)
    number = current.number if current and not details.pending else None
    hints = [details.deadline.resubmit_text(number)] if current or details.pending else []
    if required := content.required_files:
        hints += [
            _("Submit these files: {files}.").format(files=format_requirements(required)),
            format_hints(required),
        ]
    can_reuse = bool(details.versions) and not details.pending
    arguments = {"assignment": assignment, "title": content.title, "can_reuse": can_reuse}
    if content.submission_type is SubmissionType.TEXT:
        form = part("submission.answer_form", "uploads", **arguments)
    else:
        form = part("submission.file_form", "uploads", pdf_name=required_pdf_name(required), **arguments)
    heading = _("Resubmit assignment") if current or details.pending else _("Your submission")
    return card(heading, bool(hints) and h("p.muted", " ".join(hints)), form, id="form")


def _version_row(version: SubmissionRow, zone: str) -> Element:
    description, badge, tone = labels.describe_submission(version, zone)
    href = link("version", version.assignment, version.submission)
    return row(
        _("Version {number}").format(number=version.number), description, href, "file", pill(badge, tone)
    )


async def _find_version(session: Session, assignment: int | str, submission: int | str) -> SubmissionRow:
    for version in (await api.load_assignment_details(session, assignment=int(assignment))).versions:
        if version.submission == int(submission):
            return version
    raise not_found_error()


async def show_version(app: App, assignment: int, submission: int) -> Element:
    session = await app.session()
    files = FilesAddress(Origin.SUBMISSION, assignment, submission)
    version = await _find_version(session, assignment, submission)
    (stored, marks), note = await files.open(session), (await decrypt_own_details(session, version)).note
    description, badge, tone = labels.describe_submission(version, session.zone)
    return screen(
        _("{title}, version {number}").format(title=version.title, number=version.number),
        h("p.summary", pill(badge, tone), description),
        note and card(_("Comment"), h("p.verbatim", note)),
        list_or_preview(files, stored.files, marks),
        card(
            _("Receipt"), part("assignment.receipt", "changed", assignment=assignment, submission=submission)
        ),
        back=link("assignment", assignment),
    )


async def unsubmit(app: App, *, assignment: str, submission: str) -> Effect:
    session = await app.session()
    if not (await session.status()).quorum:  # A queued request could take effect long after it was made.
        raise InvalidInputError(
            _("You cannot unsubmit while the school's computers are off."),
            hint=_("You can submit a new version instead."),
        )
    sent = await api.unsubmit(session, version=await _find_version(session, assignment, submission))
    return Effect(
        _("Your request to unsubmit is saved and will sync automatically")
        if sent.is_pending
        else _("Unsubmitted")
    )


async def receipt(app: App, *, assignment: str, submission: str) -> Element:
    session = await app.session()
    version = await _find_version(session, assignment, submission)
    try:
        signed = await load_receipt(session, version=version)
    except NodeRequestError as error:
        if error.code not in ("no_receipt", "rejected"):
            raise
        return h("p.muted", str(error))
    action = call("assignment.save_receipt", assignment=assignment, submission=submission)
    time = format_exact_time(version.timestamp, session.zone)
    return _receipt(
        signed.short_code, time, signed.details.files, action, describe_collection(session, signed)
    )


def _arrival(session: Session, arrival: ArrivalReceipt) -> Element:
    time = format_exact_time(arrival.time, session.zone)
    return _receipt(arrival.code, time, arrival.files, _save_action(arrival))


def _save_action(arrival: ArrivalReceipt) -> dict[str, object]:
    return call("assignment.save_arrival", raw=encode(arrival).hex())


async def kept_receipts(app: App, *, assignment: str) -> Element | None:
    """Offer this device's receipts for an assignment that cannot be loaded. Needs no connection."""
    kept = await app.uploads.arrivals(int(assignment))
    downloads = [button(arrival.code, _save_action(arrival), "download") for arrival in kept]
    return card(_("Receipts on this device"), h("div.actions", downloads)) if kept else None


def _receipt(
    code: str, time: str, files: Sequence[FileEntry], save: dict[str, object], note: str = ""
) -> Element:
    names = summarize_names([file.name for file in files]) if files else ""
    lines = facts(((_("Date received"), time), (_("Files"), names), (_("Receipt code"), code)))
    return h(
        "div.stack",
        note and h("p", note),
        lines,
        h("div.actions", button(_("Download receipt"), save, "receipt")),
    )


async def save_receipt(app: App, *, assignment: str, submission: str) -> Effect:
    session = await app.session()
    signed = await load_receipt(session, version=await _find_version(session, assignment, submission))
    return Effect(download=(f"receipt-{signed.short_code}.lms", signed.raw))


async def save_arrival(app: App, *, raw: str) -> Effect:
    data = bytes.fromhex(raw)
    return Effect(download=(f"receipt-{ArrivalReceipt.parse(data).code}.lms", data))

"""An assignment with the student's grade, submissions and receipts."""

import asyncio
from collections.abc import Sequence
from typing import Final

from lms_desktop.assessment.rubrics import Rubric, RubricAssessment
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.file_requirements import format_hints, format_requirements
from lms_desktop.client.errors import CannotDecryptError, ClientError, InvalidInputError, NodeRequestError
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_datetime, format_due, format_exact_time, is_local_time
from lms_desktop.client.grading.points import format_grading
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.key_sharing.rewrap_requests import request_rewraps
from lms_desktop.client.session import Session, rejection_error
from lms_desktop.client.submissions import labels, partners
from lms_desktop.client.submissions import student_assignment as api
from lms_desktop.client.submissions.decryption import decrypt_own_details
from lms_desktop.client.submissions.due_dates import StudentDeadline
from lms_desktop.client.submissions.form_labels import (
    CHOOSE_PARTNER,
    DATE_RECEIVED,
    HISTORY_HEADING,
    INSTRUCTIONS_HEADING,
    PARTNER_PENDING,
    PARTNERS_HEADING,
    SEE_ATTACHMENTS,
    SUBMIT_OWN_WORK,
    TEAM_WORK_HEADING,
    UNSUBMIT_PENDING,
    UNSUBMIT_PROMPT,
    form_heading,
)
from lms_desktop.client.submissions.receipts import (
    ReceiptDetails,
    describe_collection,
    load_arrival_receipt,
    load_receipt,
)
from lms_desktop.client.submissions.submit import list_rejected_submissions
from lms_desktop.client.submissions.team_work import TeamVersion
from lms_desktop.client.submissions.unread_assignments import mark_assignment_seen
from lms_desktop.i18n import _
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.school.years import CourseScope
from lms_desktop.trust.receipts import ArrivalReceipt, FileReceipt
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
    jump_button,
    lasting,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    row,
    rows,
    screen,
    seen_marker,
    storable,
    storable_with_dates,
)
from lms_desktop.web.last_version import LastVersion, load_last_version
from lms_desktop.web.rich_text import render_content
from lms_desktop.web.screen_cache import showing_work, storable_badges
from lms_desktop.web.screens import answer, offline, practice
from lms_desktop.web.screens.due import format_notice_count
from lms_desktop.web.screens.files import FilesAddress, Origin, list_files, list_or_preview
from lms_desktop.web.screens.grades import grade_card, rubric_card
from lms_desktop.web.screens.regrades import requests_part
from lms_desktop.web.screens.scripts import summary_part
from lms_desktop.web.screens.selection import encode_rules, required_pdf_name
from lms_desktop.web.screens.submission import FormInputs
from lms_desktop.wire import encode

MAX_STORED_RECEIPT_BYTES: Final = 50_000
"""A receipt that lists hundreds of files would make its screen too large to store, so it is downloaded."""
RECEIPT_WAIT_S: Final = 4.0
"""A new receipt can wait for a computer that has just been switched off, but the form must not."""


async def show(app: App, assignment: int, *, is_grade_first: bool = False) -> Element:
    session = await app.session()
    known_arrival = max((arrival.time for arrival in await app.uploads.arrivals(assignment)), default=0)
    reasons = await app.uploads.list_failures()
    details, rubric, rejected = await asyncio.gather(
        api.load_assignment_details(session, assignment=assignment, unsent_reasons=reasons),
        _load_rubric(session, assignment),
        list_rejected_submissions(session),
    )
    files = FilesAddress(Origin.ATTACHMENTS, details.row.assignment)
    await offline.record_listing(app, files, details.row.content)
    if details.deadline.status.is_inactive:
        await request_rewraps(session, CourseScope(course=details.row.course))
    if details.row.content.kind.has_posts:
        return _topic_screen(details, rubric, session.zone, is_grade_first=is_grade_first)
    grade = details.grade
    is_quiz = details.row.quiz is not None
    scores = _scores(details, rubric)
    task = [storable(_instructions(details)), None if grade else storable(scores)]
    script = summary_part(details.row)
    result = [grade_card(grade, session.zone), scores, script, requests_part(grade)] if grade else [script]
    notices = await _list_notices(session, details, rejected)
    work = (
        storable(practice.quiz_entry(details.row))
        if is_quiz and details.row.content.kind.has_attempts
        else await _work(app, details, known_arrival)
    )
    history = None if is_quiz else await _history(app, details)
    jump = None
    if is_grade_first:
        columns = [h("div.stack", result, task), h("div.stack", notices, work, history)]
    else:  # What is stored comes first, so that it stays in place when the rest arrives.
        news = h("div.stack", notices, result, history, id="news")
        columns = [h("div.stack", task), h("div.stack", work, id="work"), news]
        if grade or notices:
            label = _("View grade") if grade else format_notice_count(len(notices))
            jump = jump_button(label, "news", "corner")
    return _screen(details, jump, h("div.columns", columns))


def _topic_screen(
    details: api.AssignmentDetails, rubric: Rubric | None, zone: str, *, is_grade_first: bool
) -> Element:
    """Build the screen of a class discussion.

    The posts load separately, so they are never stored on the device and can load while a stored copy shows.
    """
    assignment = details.row.assignment
    grade = details.grade
    scores = _scores(details, rubric)
    shows_grade = grade is not None and is_grade_first
    notices = (labels.exemption_notice(details), labels.extension_notice(details))
    saved_text = part("discussions.saved_text", "uploads", assignment=assignment)
    return _screen(
        details,
        bool(grade)
        and not shows_grade
        and link_button(_("View grade"), link("grade", assignment), kind="corner"),
        (grade_card(grade, zone), scores, requests_part(grade)) if grade and shows_grade else None,
        storable(_instructions(details)),
        None if grade else storable(scores),
        (banner(*notice) for notice in notices),
        storable(part("discussions.first_page", "changed", assignment=assignment)),
        # Only the stored copy of this screen lists unposted text here. The live screen shows it among the
        # posts.
        storable_with_dates(lambda: h("div.part"), lambda: saved_text),
        shows_grade=shows_grade,
    )


def _screen(
    details: api.AssignmentDetails, shortcut: Content, *content: Content, shows_grade: bool = True
) -> Element:
    status = details.deadline.status
    summary = storable_with_dates(lambda: _summary(details), lambda: _summary(details, is_copy=True))
    seen = seen_marker(
        "assignment.mark_seen",
        version=status.released,
        assignment=details.row.assignment,
        revision=details.row.revision,
        shows_grade=shows_grade,
    )
    page = screen(
        details.row.content.title,
        h("div.overview", summary, shortcut),
        content,
        seen,
        subtitle=status.course_title,
        back=link("course", details.row.course),
        course=details.row.course,
    )
    return showing_work(page, [status])


async def show_grade(app: App, assignment: int) -> Element:
    """Show an assignment with its grade at the top. This screen is never stored on the device."""
    return await show(app, assignment, is_grade_first=True)


def _instructions(details: api.AssignmentDetails) -> Element:
    course = details.row.course
    assignment = details.row.assignment
    content = details.row.content
    files = FilesAddress(Origin.ATTACHMENTS, assignment)
    fallback = _(SEE_ATTACHMENTS) if content.files else _("No instructions.")
    return card(
        _(INSTRUCTIONS_HEADING),
        render_content(content.text or fallback, course, str(files)),
        content.files is not None and list_files(files, content.files.files),
        offline.status_part(files, content),
        h("div.actions", link_button(_("Ask the tutor"), link("tutor", course, assignment), "tutor")),
        id="instructions",
    )


def _scores(details: api.AssignmentDetails, rubric: Rubric | None) -> Element | None:
    """Build the rubric, with the student's marks once they are released."""
    assessment = details.grade.content.rubric if details.grade else None
    if assessment is None and rubric:
        assessment = RubricAssessment(rubric)
    is_quiz = details.row.quiz is not None
    return rubric_card(assessment) if assessment and (not is_quiz or assessment.adjustment) else None


async def _load_rubric(session: Session, assignment: int) -> Rubric | None:
    course = (await get_assignment(session, assignment)).course
    return await load_rubric(session, course=course, assignment=assignment)


def _summary(details: api.AssignmentDetails, *, is_copy: bool = False) -> Element:
    deadline = details.deadline
    due = format_due(deadline.status.due, deadline.zone, deadline.now) if deadline.status.is_assigned else ""
    if deadline.status.is_assigned and deadline.has_due_date:
        due = _describe_due_date(deadline)
    badges = [(labels.receipt_heading(), "success") if details.pending else labels.assignment_badge(details)]
    if is_copy:
        badges = storable_badges(deadline.status, badges)
    status = h("span.status", (pill(*badge) for badge in badges))
    return h("p.summary", status, joined(due, format_grading(details.row.content)))


def _describe_due_date(deadline: StudentDeadline) -> str:
    """Name the school's time zone only if this device's clock reads otherwise."""
    due = deadline.status.due
    is_local = is_local_time(due, deadline.zone)
    time = format_datetime(due, deadline.zone, deadline.now) if is_local else deadline.due_text
    return time if deadline.status.kind.is_event else _("due {time}").format(time=time)


async def mark_seen(app: App, *, assignment: str, revision: str, shows_grade: bool) -> None:
    session = await app.session()
    details = await api.load_assignment_details(session, assignment=int(assignment))
    await mark_assignment_seen(session, details.deadline.status, revision=int(revision))
    if shows_grade:
        await api.mark_grade_seen(session, assignment=int(assignment))


async def _list_notices(
    session: Session, details: api.AssignmentDetails, rejected: Sequence[OutboxItem]
) -> list[Element]:
    notices = [
        labels.resubmission_notice(details),
        labels.exemption_notice(details),
        labels.extension_notice(details),
    ]
    if details.row.quiz is None:
        rejection = ""
        for item in rejected:
            if (
                not details.pending
                and await api.get_outbox_assignment(session, item) == details.row.assignment
            ):
                rejection = _("Not submitted: {reason}").format(reason=rejection_error(item, ""))
        notices += [(rejection, "danger"), labels.version_notice(details)]
    return list(filter(None, (banner(*notice) for notice in notices)))


async def _work(app: App, details: api.AssignmentDetails, known_arrival: int) -> Content:
    """Build the student's receipt and the submission form.

    `known_arrival` is the time of the latest submission from this device that `details` includes.
    """
    session = await app.session()
    current = details.current_version
    last, team, current_receipt = await asyncio.gather(
        load_last_version(session, details),
        _partners_card(session, details),
        _current_receipt(app, current) if current and not details.pending else asyncio.sleep(0),
    )
    content: list[Content] = []
    # page.css shows it while a newer version waits to be sent, which only the form's part knows.
    earlier = storable(h("p.if-unsent", _("This is your earlier version. The new one has not arrived yet.")))
    if details.pending:
        arrival = await load_arrival_receipt(session, item=details.pending[0])
        note = _(
            "The school has your work, and you can close this page. It counts as submitted at this time."
        )
        if arrival and details.deadline.status.availability.is_past_closing(arrival.time):
            note = _("It arrived after the closing date. It does not count unless staff accept it.")
        waiting = _("The receipt is not available yet.")
        proof = storable(
            h("div.stack", h("p", note), _arrival(session, arrival)) if arrival else h("p", waiting)
        )
        content.append(card("", _done_heading(labels.receipt_heading()), earlier, proof, id="submitted"))
    elif current:
        heading = _done_heading(labels.receipt_heading(is_collected=current.is_collected))
        withdrawal = _unsubmit_control(details, current)
        content.append(card("", heading, earlier, storable(current_receipt), withdrawal, id="submitted"))
    sent = part("assignment.sent_since", "uploads", assignment=details.row.assignment, time=known_arrival)
    form = storable_with_dates(lambda: _form(details, last), lambda: _form(details, last, sent))
    if details.deadline.status.is_shared and details.deadline.accepts_submissions and not details.pending:
        unsent = storable(h("p.if-unsent", _("Your own work has not arrived yet.")))
        own_work = h("details", storable(h("summary", _(SUBMIT_OWN_WORK))), h("div.stack", form))
        content += [team, unsent, own_work]
    else:
        content += [form, team]
    if not details.pending:
        content.append(banner(*labels.late_policy_notice(details)))
    return content


async def _partners_card(session: Session, details: api.AssignmentDetails) -> Element | None:
    """Build "Worked with". It has classmates' names, so it is never stored on the device."""
    lines, choices, versions = await partners.load_own_partners(session, details)

    def action(text: str, student: int, *, is_named: bool) -> Element:
        arguments = {"assignment": details.row.assignment, "student": student, "is_named": is_named}
        return button(text, call("assignment.name_partner", **arguments))

    content = [
        h("div.actions", h("p", text), action(_("Remove"), removable, is_named=False) if removable else None)
        for text, removable in lines
    ]
    if versions:
        content.append(h("div.actions", map(_team_version_link, versions)))
    if choices:
        buttons = (action(name, student, is_named=True) for name, student in choices)
        content.append(disclosure(_(CHOOSE_PARTNER), h("div.actions", buttons)))
    return card(_(PARTNERS_HEADING), content, id="partners") if content else None


def _team_version_link(version: TeamVersion) -> Element:
    href = link("team-version", version.assignment, version.submission)
    if version.annotations:
        text = labels.view_annotations_label(version.content.number)
        return link_button(text, href, "highlighter", "primary")
    return link_button(labels.open_version_label(version.content.number), href, "file")


async def show_team_version(app: App, assignment: int, submission: int) -> Element:
    files = FilesAddress(Origin.TEAM, assignment, submission)
    stored, marks = await files.open(await app.session())
    content = list_or_preview(files, stored.files, marks)
    return screen(_(TEAM_WORK_HEADING), content, back=link("assignment", assignment))


async def name_partner(app: App, *, assignment: str, student: str, is_named: bool) -> Effect:
    session = await app.session()
    sent = await partners.name_partner(
        session, assignment=int(assignment), student=int(student), is_named=is_named
    )
    return Effect(_(PARTNER_PENDING) if sent.is_pending else _("Saved"))


async def sent_since(app: App, *, assignment: str, time: str) -> Element | None:
    """Return a notice if the school has received work from this device after `time` (Unix ms).

    It corrects a stored copy of the assignment's screen, and needs no connection.
    """
    arrivals = [each for each in await app.uploads.arrivals(int(assignment)) if each.time > int(time)]
    if not arrivals or any(upload.assignment == int(assignment) for upload in await app.uploads.list()):
        return None
    text = _("The school has received your work since this page was last updated.")
    save = button(_("Download receipt"), _save_action(arrivals[-1]), "receipt")
    return h("div.stack.sent", banner(text, "success"), h("div.actions", save))


async def _history(app: App, details: api.AssignmentDetails) -> Content:
    session = await app.session()
    versions = (_version_row(version, session.zone) for version in details.versions)
    content = [rows(_(HISTORY_HEADING), versions)]
    if kept := await app.uploads.arrivals(details.row.assignment):
        receipts = (card("", _arrival(session, arrival)) for arrival in kept)
        content.append(disclosure(_("Receipts on this device"), receipts))
    return content


def _done_heading(text: str) -> Element | None:
    return storable(h("h2.done", icon("check-circle"), text, data_announce=True))


async def _current_receipt(app: App, version: SubmissionRow) -> Element:
    """Build a receipt that can be stored with its screen, or else a part that waits for one."""
    session = await app.session()
    try:
        async with asyncio.timeout(RECEIPT_WAIT_S):
            return _signed_receipt(session, await load_receipt(session, version=version, timeout_s=0))
    except CannotDecryptError, NodeRequestError, TimeoutError:
        for arrival in await app.uploads.arrivals(version.assignment):
            if arrival.time == version.timestamp and not version.rejection:
                return _arrival(session, arrival)
    return part("assignment.receipt", "changed", assignment=version.assignment, submission=version.submission)


def _unsubmit_control(details: api.AssignmentDetails, version: SubmissionRow) -> Content:
    key = {"assignment": version.assignment, "submission": version.submission}
    warning = h("p", details.deadline.unsubmit_text(version.number))
    withdraw = h("div.actions", button(_("Unsubmit"), call("assignment.unsubmit", **key), "undo", "danger"))
    return details.deadline.can_unsubmit and disclosure(_(UNSUBMIT_PROMPT), warning, withdraw)


def _form(details: api.AssignmentDetails, last: LastVersion, sent: Element | None = None) -> Element:
    assignment = details.row.assignment
    content = details.row.content
    current = details.current_version
    if not details.deadline.accepts_submissions:
        return part("submission.leftovers", "uploads", assignment=assignment, last=str(last))
    number = current.number if current and not details.pending else None
    hints = [details.deadline.resubmit_text(number)] if current or details.pending else []
    if required := content.required_files:
        hints += [
            _("Submit these files: {files}.").format(files=format_requirements(required)),
            format_hints(required),
        ]
    form = part(
        "submission.form",
        "uploads",
        assignment=assignment,
        title=content.title,
        pdf_name=required_pdf_name(required),
        inputs=FormInputs.of(content).value,
        submitted=(details.versions[0].number if details.versions else 0) + len(details.pending),
        can_reuse=bool(details.versions) and not details.pending,
        rules=encode_rules(content),
        last=str(last),
    )
    heading = form_heading(is_resubmission=bool(current or details.pending))
    notes = bool(hints) and h("p.muted", " ".join(hints))
    return card(heading, answer.loader(str(assignment)), sent, notes, lasting(form, assignment), id="form")


def _version_row(version: SubmissionRow, zone: str) -> Element:
    description, badge, tone = labels.describe_submission(version, zone)
    href = link("version", version.assignment, version.submission)
    return row(labels.version_label(version.number), description, href, "file", pill(badge, tone))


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
        labels.version_title(version),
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
    return Effect(_(UNSUBMIT_PENDING) if sent.is_pending else _("Unsubmitted"))


async def receipt(app: App, *, assignment: str, submission: str) -> Element:
    session = await app.session()
    version = await _find_version(session, assignment, submission)
    try:
        signed = await load_receipt(session, version=version)
    except CannotDecryptError as error:  # Trying again does not help.
        return h("p.muted", str(error))
    except NodeRequestError as error:
        if error.code not in ("no_receipt", "rejected"):
            raise
        return h("p.muted", str(error))
    return _signed_receipt(session, signed)


def _signed_receipt(session: Session, signed: ReceiptDetails) -> Element:
    version = signed.version
    raw = signed.raw.hex() if len(signed.raw) <= MAX_STORED_RECEIPT_BYTES else ""
    action = call(
        "assignment.save_receipt", assignment=version.assignment, submission=version.submission, raw=raw
    )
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
    lines = facts(((_(DATE_RECEIVED), time), (_("Files"), names), (_("Receipt code"), code)))
    return h(
        "div.stack",
        note and h("p", note),
        lines,
        h("div.actions", button(_("Download receipt"), save, "receipt")),
    )


async def save_receipt(app: App, *, assignment: str, submission: str, raw: str) -> Effect:
    """Download a receipt. The school's is preferred to `raw`, as more computers may have signed it since."""
    try:
        session = await app.session()
        data = (await load_receipt(session, version=await _find_version(session, assignment, submission))).raw
    except ClientError:
        if not raw:
            raise
        data = bytes.fromhex(raw)
    return Effect(download=(f"receipt-{FileReceipt.parse(data).signed.code}.lms", data))


async def save_arrival(app: App, *, raw: str) -> Effect:
    data = bytes.fromhex(raw)
    return Effect(download=(f"receipt-{ArrivalReceipt.parse(data).code}.lms", data))

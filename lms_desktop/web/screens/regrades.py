"""Regrade requests and their replies. The device keeps only text that is not sent yet."""

import asyncio

from lms_desktop.client.grading import regrade_requests as api
from lms_desktop.client.grading.regrade_requests import Regrades, RegradeSubject, RegradeThread
from lms_desktop.client.grading.student.own_answers import load_own_answers
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.client.submissions.student_assignment import (
    AssignmentDetails,
    ReleasedGrade,
    load_assignment_details,
)
from lms_desktop.i18n import _, ngettext
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Effect,
    Element,
    banner,
    call,
    card,
    h,
    icon,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    screen,
    text_field,
)
from lms_desktop.web.sending import send_once


def requests_part(grade: ReleasedGrade) -> Element:
    """Return the placeholder for a grade's requests, which load after the grade is shown."""
    row = grade.row
    key = {"course": row.course, "assignment": row.assignment}
    return part("regrades.requests", "changed", released_at=row.released or 0, **key)


async def requests(app: App, *, course: str, assignment: str, released_at: str) -> Element | None:
    session = await app.session()
    regrades, waiting = await asyncio.gather(
        api.load_regrades(session, course=int(course), assignment=int(assignment)),
        api.count_waiting_requests(session, assignment=int(assignment)),
    )
    if regrades == Regrades():
        return None
    until = regrades.open_until(int(released_at))
    notice = ngettext(
        "{n} request has reached the school and will be delivered later.",
        "{n} requests have reached the school and will be delivered later.",
        waiting,
    )
    return card(
        _("Regrade requests"),
        map(_thread, regrades.threads),
        banner(notice.format(n=waiting) if waiting else ""),
        h("p.muted", api.describe_deadline(until, session.zone)),
        until is not None
        and h("div.actions", link_button(_("Request a regrade"), link("regrade", assignment))),
    )


def _thread(thread: RegradeThread) -> Element:
    state = pill(_("Answered"), "success") if thread.replies else pill(_("Waiting"), "warning")
    replies = (
        (h("p.muted", reply.row.author_name), h("p.verbatim", reply.content.text, dir="auto"))
        for reply in thread.replies
    )
    return h(
        "div.criterion",
        h("h3.line", h("span", replace_tex(thread.title)), state),
        h("p.verbatim", thread.request.content.text, dir="auto"),
        replies,
    )


async def _load_subjects(session: Session, assignment: int) -> tuple[AssignmentDetails, list[RegradeSubject]]:
    details = await load_assignment_details(session, assignment=assignment)
    if details.grade is None:
        raise not_found_error()
    answers = await load_own_answers(session, details.row)
    return details, api.list_subjects(details.grade.content, [answer.subject for answer in answers])


def _key(subject: RegradeSubject) -> str:
    return f"{subject.criterion}/{subject.question}"


async def show_form(app: App, assignment: int, question: int | None = None) -> Element:
    """Show the form for a regrade request. `question` is the `ItemPrompt.item` to preselect."""
    details, subjects = await _load_subjects(await app.session(), assignment)
    options = (
        h(
            "option",
            replace_tex(subject.label),
            value=_key(subject),
            selected=question is not None and subject.question == question,
        )
        for subject in subjects
    )
    caption = _("Criterion") if all(subject.question is None for subject in subjects) else _("Question")
    autosave = f"regrade/{assignment}"
    form = h(
        "form.card",
        h("label.field", h("span", caption), h("select", options, name="subject")),
        text_field(_("Reason"), "text", autosave, await app.load_autosave(autosave), rows=5),
        h("p.muted", _("Say what you think was missed. Your grade can go up or down.")),
        h("button.button.primary", icon("send"), _("Send")),
        action=call("regrades.send_request", assignment=assignment),
        data_locks=True,
    )
    title = details.row.content.title
    return screen(_("Request a regrade"), form, subtitle=title, back=link("grade", assignment))


async def send_request(app: App, *, assignment: str, subject: str, text: str) -> Effect:
    session = await app.session()
    details, subjects = await _load_subjects(session, int(assignment))
    chosen = next((each for each in subjects if _key(each) == subject), None)
    if chosen is None:
        raise not_found_error()

    async def send(command_id: CommandRef) -> WriteResult:
        return await api.request_regrade(
            session,
            course=details.row.course,
            assignment=details.row.assignment,
            text=text,
            subject=chosen,
            command_id=command_id,
        )

    autosave = f"regrade/{assignment}"
    is_waiting = await send_once(app, autosave, f"{subject} {text}", send) is None
    message = _("Your request will be delivered later") if is_waiting else _("Regrade request sent")
    return Effect(message, go=link("grade", assignment), fields={autosave: ""})

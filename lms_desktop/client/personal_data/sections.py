"""Exports the data that `items` does not cover: totals, class-wide records, autosaves and course content."""

import asyncio

from lms_desktop.client.attendance.register import load_register, mark_label
from lms_desktop.client.autosaves.latest_values import read_replicas
from lms_desktop.client.autosaves.synced_autosaves import decrypt_saved
from lms_desktop.client.courses.class_answers import load_visible_answers
from lms_desktop.client.courses.images import read_image
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.gradebook.explanation import explain_items, format_result, format_total
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.personal_data.archive import ArchiveEntry
from lms_desktop.client.personal_data.context import StudentAutosaves, StudentCourseExport
from lms_desktop.client.personal_data.items import add_workspace_files
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.answer_autosaves import TypedAnswer
from lms_desktop.client.tutor.conversations import (
    decrypt_exchanges_as_staff,
    decrypt_own_exchanges,
    to_transcript_entries,
)
from lms_desktop.client.workspaces.state import WorkspaceState
from lms_desktop.i18n import _
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.school.audit.personal_data import list_overrides_before_key, list_personal_scans
from lms_desktop.school.courses.announcements import list_announcements
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.materials import list_materials
from lms_desktop.school.limits import MAX_ANNOUNCEMENTS_PER_QUERY
from lms_desktop.school.submissions.work_status import WorkState
from lms_desktop.school.tutor.tutor import ExchangeRow, list_author_exchanges
from lms_desktop.text.markdown import IMAGE_URL, content_to_html


async def export_totals(export: StudentCourseExport) -> None:
    """Add the released grades as they count, after any late deductions, and the totals."""
    book = await load_gradebook(export.session, course=export.course, student=export.student, former=True)
    for line in book.lines:
        if line.unreadable:
            raise CannotDecryptError(_("Some grades cannot be opened. Ask an instructor to restore access."))
        entry = export.chapter.add_entry(_("Grades"))
        for row in explain_items(book, line):
            late = _("Late") if row.cell.status.delivery is WorkState.LATE else ""
            entry.add(row.item.title, row.score, late, row.note)
        for term, total in zip(book.terms, line.terms, strict=True):
            entry.add(f"{term.name} {term.year}", format_result(book.scheme, total))
        entry.add(_("Course total"), format_total(book.scheme, line.percent))


async def export_overrides(export: StudentCourseExport) -> None:
    """Add extensions, exemptions and requests to resubmit. Students get none that concern drafts."""
    for override in (await load_overrides(export.session)).visible_history(export.session):
        row = override.row
        content = override.content
        if (row.course, content.student) != (export.course, export.student):
            continue
        if export.is_own and (content.unselected or row.assignment not in export.assignments):
            continue
        entry = export.chapter.add_entry(_("Extensions and exemptions"), export.title(row.assignment))
        entry.add(_("Saved"), export.time(row.timestamp))
        entry.add(_("Extension"), export.time(content.until), content.extension_reason)
        entry.add(_("Status"), _("Exempt") if content.exempt else "", content.exemption_reason)
        entry.add(_("Status"), _("Resubmission requested") if content.resubmit else "")
    # Only decryption tells whose an override is, and staff reissue only those that are still in effect.
    if export.is_own and await export.session.query(list_overrides_before_key, export.student, export.course):
        raise CannotDecryptError(
            _("Some from before your latest invitation may be missing. An instructor can export them.")
        )


async def export_tutor(export: StudentCourseExport) -> None:
    """Add every exchange with the tutor, oldest first."""
    session = export.session
    rows: list[ExchangeRow] = []
    before = 0
    while page := await session.query(list_author_exchanges, export.student, export.course, before):
        rows += [row for row in page if not row.is_erased]
        before = page[-1].position
    decrypt = decrypt_own_exchanges if export.is_own else decrypt_exchanges_as_staff
    for exchange in reversed(await decrypt(session, rows)):
        with export.reading(_("Tutor"), export.time(exchange.asked_ms)):
            if exchange.error:
                raise CannotDecryptError(exchange.error)
            entry = export.chapter.add_entry(_("Tutor"), export.title(exchange.assignment or 0))
            for message in to_transcript_entries([exchange], session.zone):
                entry.add(message.heading, message.text, message.note)
                for quotation, source in message.quotes:
                    entry.add(source, quotation)


async def read_student_autosaves(session: Session, student_id: int) -> StudentAutosaves:
    """Read the autosaves of all assignments together, because each read waits for replicas that are off."""
    topics = (TypedAnswer.TYPE, WorkspaceState.TYPE)
    reads = (
        read_replicas(session, GetValues(topic, 0, student_id), thorough=False, with_quarantined=True)
        for topic in topics
    )
    return dict(zip(topics, await asyncio.gather(*reads), strict=True))


async def export_saved_work(export: StudentCourseExport) -> None:
    """Add the synced autosaves of typed answers and workspaces."""
    for row in export.assignments.values():
        if row.quiz is None:
            with export.reading(_("Saved work"), row.content.title):
                await _export_autosaves(export, row)


async def _export_autosaves(export: StudentCourseExport, row: AssignmentRow) -> None:
    answers = await decrypt_saved(export.session, row, TypedAnswer, *export.autosaves[TypedAnswer.TYPE])
    for _received, answer in (*answers.values, *answers.quarantined):
        if answer.text:
            entry = export.chapter.add_entry(_("Saved work"), row.content.title)
            entry.add(export.time(answer.time), answer.text)
    states = await decrypt_saved(export.session, row, WorkspaceState, *export.autosaves[WorkspaceState.TYPE])
    for _received, state in (*states.values, *states.quarantined):
        entry = export.chapter.add_entry(_("Saved work"), row.content.title)
        entry.add(_("Saved"), export.time(state.time))
        await add_workspace_files(export, entry, state.files)
    if answers.unreadable or states.unreadable:
        raise CannotDecryptError(_("Some saved work cannot be opened. Ask an instructor to restore access."))
    if not (answers.is_complete and states.is_complete):
        raise CannotDecryptError(_("No storage computer answered, so there may be more."))


async def export_attendance(export: StudentCourseExport) -> None:
    """Add the student's attendance marks. Only instructors can, because the records cover the class."""
    register = await load_register(export.session, course=export.course)
    summary = register.summaries().get(export.student)
    if summary is not None and summary.marks:
        entry = export.chapter.add_entry(_("Attendance"))
        for lesson, mark in summary.marks:
            entry.add(f"{lesson.day} ({lesson.number})", mark_label(mark))


async def report_loose_scans(export: StudentCourseExport) -> None:
    """Raise `CannotDecryptError` if the student has scanned pages that are in no confirmed script.

    Such pages may be a classmate's, so an instructor's export lists them as an omission instead.
    """
    scans = await export.session.query(list_personal_scans, export.student, export.course)
    loose = {scan.assignment for scan in scans if scan.page not in export.script_pages(scan.assignment)}
    if loose:
        raise CannotDecryptError(
            _("Scanned pages that are in no confirmed script are left out."),
            location=", ".join(sorted(map(export.title, loose))),
        )


async def export_course_content(export: StudentCourseExport) -> None:
    """Add the announcements and class answers, and what the signed-in student's plan shows."""
    session = export.session
    announcements = await session.query(list_announcements, export.student, export.course)
    if len(announcements) == MAX_ANNOUNCEMENTS_PER_QUERY:
        text = _("Only the latest announcements are included.")
        export.archive.omissions.append(f"{export.chapter.title}: {text}")
    for row in announcements:
        entry = export.chapter.add_entry(_("Announcements"), row.content.title)
        await _add_text(export, entry, row.timestamp, row.content.text)
    for answer in await load_visible_answers(session, export.course):
        entry = export.chapter.add_entry(_("Announcements"), answer.title)
        await _add_text(export, entry, answer.timestamp, answer.text)
    shown = {item.row.record for item in (await load_plan(session, export.course)).items}
    for material in await session.query(list_materials, export.course, export.student):
        if material.material in shown:
            entry = export.chapter.add_entry(_("Materials"), material.content.title)
            entry.add(_("Link"), material.content.link)
            await _add_text(export, entry, material.timestamp, material.content.text)
            with export.reading(_("Materials"), entry.title):
                await export.add_files(entry, get_stored_files(session, material.content))
    now = await session.now_ms()
    for assignment in export.assignments.values():
        content = assignment.content
        if assignment.assignment in shown and (content.opens or 0) <= now:
            entry = export.chapter.add_entry(_("Assignments"), content.title)
            entry.add(_("Due"), export.time(content.due))
            await _add_text(export, entry, assignment.timestamp, content.text)
            await export.add_files(entry, get_stored_files(session, content))


async def _add_text(export: StudentCourseExport, entry: ArchiveEntry, time_ms: int, text: str) -> None:
    """Add Markdown, with its images as files."""
    for url in dict.fromkeys(match[0] for match in IMAGE_URL.finditer(text)):
        with export.reading(entry.title, _("Image")):
            data = await read_image(export.session, url)
            suffix = "png" if data.startswith(b"\x89PNG") else "jpg"
            name = f"embedded-image-{len(entry.files) + 1}.{suffix}"
            await export.add_file(entry, name, data)
            text = text.replace(url, name)
    entry.add(export.time(time_ms), text, to_html=content_to_html)

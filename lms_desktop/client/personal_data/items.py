"""Exports the encrypted items that are filed under a student, with one function for each type."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from lms_desktop.assessment.annotations import AnnotationKind
from lms_desktop.client.attendance.register import mark_label
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, UpdateRequiredError
from lms_desktop.client.files.download import safe_relative_paths
from lms_desktop.client.gradebook.explanation import format_percent
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grading_list import open_submission
from lms_desktop.client.grading.points import format_grade, format_points
from lms_desktop.client.grading.rubrics.rubric_labels import format_criterion_score
from lms_desktop.client.keys.encryption import (
    SUBMISSION,
    ExchangeContent,
    GradeContent,
    PostContent,
    QuestionContent,
    SubmissionContent,
)
from lms_desktop.client.personal_data.archive import ArchiveEntry
from lms_desktop.client.personal_data.context import PersonalItem, StudentCourseExport
from lms_desktop.client.personal_data.quizzes import export_answers, export_attempt, export_review
from lms_desktop.client.quizzes.submitting import read_submitted_answers
from lms_desktop.client.records import load_record, read_blob
from lms_desktop.client.submissions.decryption import DecryptedSubmission, decrypt_own_details
from lms_desktop.client.workspaces.state import WorkspaceFile
from lms_desktop.client.workspaces.storage import read_checkpoint, read_file
from lms_desktop.i18n import N_, _
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.audit.personal_data import PersonalItemRow, list_personal_items
from lms_desktop.school.discussions.posts import TopicPostContent
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.gradebook.grade_transfers import (
    OfferClosed,
    TransferMapping,
    TransferOffer,
)
from lms_desktop.school.gradebook.gradebook import FinalOverride, ManualColumn, ManualGrade
from lms_desktop.school.grading.annotations import AnnotationBatch, merge_batches
from lms_desktop.school.grading.regrade_requests import RegradeReply, RegradeRequest
from lms_desktop.school.grading.team_work import TeamAnnotations, TeamWork
from lms_desktop.school.paper.decisions import ScriptDecision
from lms_desktop.school.paper.scans import LostPage
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.quizzes.practice_results import PracticeResults
from lms_desktop.school.quizzes.quiz_records import AttemptCheckpoint, ExtraTime, QuizMark, QuizReview
from lms_desktop.school.quizzes.quizzes import AttemptSecret
from lms_desktop.school.records import record_label
from lms_desktop.school.report_cards.cards import ReportCard, list_released_cards
from lms_desktop.school.report_cards.term_reports import (
    IssuedGrade,
    TermCorrection,
    TermDraft,
    TermReport,
    TutorComment,
)
from lms_desktop.school.submissions.submissions import list_submissions_by_id
from lms_desktop.school.workspaces.workspaces import LoweredHand, RestoredKeys, WorkspaceCheckpoint


async def _submission(
    export: StudentCourseExport, item: PersonalItem[SubmissionContent], entry: ArchiveEntry
) -> None:
    session = export.session
    (version,) = await session.query(list_submissions_by_id, (item.row.item,))
    entry.title = version.title
    entry.add(_("Version"), str(version.number), _("Rejected") if version.is_rejected else "")
    entry.add(_("Submitted"), export.time(version.timestamp))
    entry.add(_("Withdrawn"), export.time(version.withdrawn))
    entry.add(_("Comment"), item.content.note)
    if version.attempt:
        save = await read_submitted_answers(session, version)
        await export_answers(export, version.assignment, save.answers, entry, version)
    elif export.is_own:
        key = session.decryptor.item_key_as_student(version, SUBMISSION)
        details = await decrypt_own_details(session, version)
        await export.add_files(entry, DecryptedSubmission(session, version, key, details))
    else:
        await export.add_files(entry, await open_submission(session, version=version))


async def _grade(export: StudentCourseExport, item: PersonalItem[GradeContent], entry: ArchiveEntry) -> None:
    assignment = (await get_assignment(export.session, item.row.assignment)).content
    grade = item.content.at_scale(assignment.scale)
    if export.is_own and item is not export.current(GradeContent, item.row.assignment)[-1]:
        grade = grade.points_only()
    entry.add(_("Grade"), format_grade(grade.points, assignment.grading))
    entry.add(_("Points possible"), format_points(assignment.points))
    entry.add(_("Feedback"), grade.feedback)
    if grade.rubric is not None:
        for criterion in grade.rubric.rubric.criteria:
            for selection in grade.rubric.selections(criterion):
                score = format_criterion_score(criterion, selection.score(criterion))
                chosen = (level.text for level in selection.chosen_items(criterion))
                entry.add(criterion.title, score, *chosen, selection.comment)
    await _add_returned_files(export, item, entry)


async def _add_returned_files(
    export: StudentCourseExport, item: PersonalItem[GradeContent], entry: ArchiveEntry
) -> None:
    """Add the files that were returned with a grade, if it is the newest or the newest released version.

    Files that staff later removed or replaced are left out, because they may be a classmate's.
    """
    returned = item.content.returned
    if returned is None:
        return
    versions = export.current(GradeContent, item.row.assignment)
    released = [version for version in versions if version.row.student_key is not None]
    newest = versions[-1:] + released[-1:]
    kept = {file for version in newest if version.content.returned for file in version.content.returned.files}
    if item in newest:
        await export.add_files(entry, await open_returned_files(export.session, returned))
    elif not kept.issuperset(returned.files):
        raise CannotDecryptError(_("Returned files that were later removed or replaced are left out."))


async def _text(
    export: StudentCourseExport,
    item: PersonalItem[QuestionContent | TopicPostContent | RegradeReply],
    entry: ArchiveEntry,
) -> None:
    entry.add(_("Message"), item.content.text)


async def _regrade_request(
    export: StudentCourseExport, item: PersonalItem[RegradeRequest], entry: ArchiveEntry
) -> None:
    entry.add(_("Message"), item.content.title, item.content.text)


async def _script(export: StudentCourseExport, item: PersonalItem[Script], entry: ArchiveEntry) -> None:
    if item.content.is_absent:
        entry.add(_("Attendance"), mark_label(Mark.ABSENT))
    for number, page in enumerate(item.content.pages, 1):
        await export.add_file(entry, f"{number}.jpg", partial(read_blob, export.session, page.image))


async def _lost_page(export: StudentCourseExport, item: PersonalItem[LostPage], entry: ArchiveEntry) -> None:
    entry.add(_("Page"), str(item.row.slot))


async def _annotations(
    export: StudentCourseExport, item: PersonalItem[AnnotationBatch], entry: ArchiveEntry
) -> None:
    assignment = item.row.assignment
    batches = export.current(type(item.content), assignment)
    current = merge_batches({batch.row.slot or 0: batch.content for batch in batches})
    pages = export.script_pages(assignment)
    for annotation in item.content.annotations:
        page = pages.get(annotation.script_page) if annotation.script_page else annotation.page + 1
        if annotation not in current or page is None:  # Deleted, or on a page that was a classmate's.
            continue
        if annotation.words is not None:
            place = _("“{quote}”").format(quote=annotation.words.quote)
        elif annotation.kind is AnnotationKind.LINES:
            place = _("Line {number}").format(number=annotation.lines[0] + 1)
        else:
            place = _("Page {number}").format(number=page)
        text = annotation.text or _("Highlight or drawing without a comment")
        entry.add(f"{'/'.join(annotation.path)} · {place}", text)


async def _extra_time(
    export: StudentCourseExport, item: PersonalItem[ExtraTime], entry: ArchiveEntry
) -> None:
    entry.add(_("Extra time"), format_percent(item.content.percent * 100))


async def _quiz_mark(export: StudentCourseExport, item: PersonalItem[QuizMark], entry: ArchiveEntry) -> None:
    entry.add(_("Question"), str(item.content.item + 1))
    entry.add(_("Points"), format_points(item.content.mark.points))
    entry.add(_("Comment"), item.content.mark.comment)


async def _practice(
    export: StudentCourseExport, item: PersonalItem[PracticeResults], entry: ArchiveEntry
) -> None:
    for result in item.content.results:
        verdict = _("Correct") if result.is_correct else _("Incorrect")
        entry.add(export.time(result.time), export.title(result.quiz), result.skill, verdict)


async def _manual_grade(
    export: StudentCourseExport, item: PersonalItem[ManualGrade], entry: ArchiveEntry
) -> None:
    grade = item.content
    points = grade.points
    column = await load_record(export.session, ManualColumn, course=export.course, slot=item.row.slot or 0)
    if column is not None:
        entry.title = column.content.title
        points = points and (column.content.scale / grade.scale).apply(points)
        entry.add(_("Points possible"), format_points(column.content.points))
    entry.add(_("Grade"), _("Exempt") if grade.exempt else format_points(points))


async def _total_override(
    export: StudentCourseExport, item: PersonalItem[ManualGrade], entry: ArchiveEntry
) -> None:
    entry.add(_("Grade"), format_percent(item.content.points))


async def _offer(export: StudentCourseExport, item: PersonalItem[TransferOffer], entry: ArchiveEntry) -> None:
    for grade in item.content.grades:
        score = f"{format_points(grade.points)} / {format_points(grade.maximum)}"
        entry.add(grade.title, _("Exempt") if grade.points is None else score)
    entry.add(_("Extra time"), format_percent(item.content.extra_percent * 100))


async def _term_grade(
    export: StudentCourseExport, item: PersonalItem[TermDraft | TermReport], entry: ArchiveEntry
) -> None:
    entry.title = await _term_name(export, item.row)
    entry.add(_("Grade"), item.content.override)
    entry.add(_("Comment"), item.content.comment)
    if isinstance(item.content, TermReport):
        figures = item.content.figures
        entry.add(_("Total"), format_percent(figures.term.percent), figures.term.label)
        entry.add(_("Year total"), format_percent(figures.year.percent), figures.year.label)
        entry.add(_("Missing"), str(figures.missing))
        entry.add(_("Reason"), item.content.reason)


async def _term_name(export: StudentCourseExport, row: PersonalItemRow) -> str:
    terms = await load_terms(export.session, deleted=True)
    return next((f"{term.name} {term.year}" for term in terms if term.id == row.slot), "")


async def _report_card(
    export: StudentCourseExport, item: PersonalItem[ReportCard], entry: ArchiveEntry
) -> None:
    entry.title = item.content.text.term
    await export.add_file(entry, "report-card.pdf", partial(read_blob, export.session, item.content.blob))


async def _checkpoint(
    export: StudentCourseExport, item: PersonalItem[WorkspaceCheckpoint], entry: ArchiveEntry
) -> None:
    """Add a workspace checkpoint's files: all for the newest, and only changed files for earlier ones."""
    assignment = item.row.assignment
    files = (await read_checkpoint(export.session, item.content)).files
    if item.is_replaced:
        files = tuple(file for file in files if (assignment, file.entry) not in export.workspace_files)
        export.workspace_files.update((assignment, file.entry) for file in files)
    await add_workspace_files(export, entry, files)


async def add_workspace_files(
    export: StudentCourseExport, entry: ArchiveEntry, files: Sequence[WorkspaceFile]
) -> None:
    """Add the files of one version of a workspace, under safe names."""
    names = safe_relative_paths(tuple(file.entry for file in files))
    for file, name in zip(files, names, strict=True):
        await export.add_file(entry, name, partial(read_file, export.session, file))


class ItemExporter(NamedTuple):
    """How one type of item is exported.

    Attributes:
        heading: Untranslated. A declared record has its policy's label instead.
        has_history: Export earlier versions too. This is off for scripts, whose earlier versions can hold a
            classmate's misplaced page, and for report cards, which can have held a classmate's comment.
    """

    kind: type[ItemPlaintext]
    write: Callable[[StudentCourseExport, PersonalItem[Any], ArchiveEntry], Awaitable[None]]
    heading: str = ""
    has_history: bool = True


ITEM_EXPORTERS: Final = {
    exporter.kind.TYPE: exporter
    for exporter in (
        ItemExporter(SubmissionContent, _submission, N_("Submissions")),
        ItemExporter(GradeContent, _grade, N_("Feedback")),
        ItemExporter(QuestionContent, _text, N_("Messages")),
        ItemExporter(PostContent, _text, N_("Messages")),
        ItemExporter(TopicPostContent, _text, N_("Discussion")),
        ItemExporter(AttemptSecret, export_attempt, N_("Attempts")),
        ItemExporter(QuizReview, export_review, has_history=False),
        ItemExporter(Script, _script, has_history=False),
        ItemExporter(AnnotationBatch, _annotations, has_history=False),
        ItemExporter(TeamAnnotations, _annotations, has_history=False),
        ItemExporter(LostPage, _lost_page),
        ItemExporter(RegradeRequest, _regrade_request),
        ItemExporter(RegradeReply, _text),
        ItemExporter(ExtraTime, _extra_time),
        ItemExporter(QuizMark, _quiz_mark),
        ItemExporter(PracticeResults, _practice),
        ItemExporter(ManualGrade, _manual_grade),
        ItemExporter(FinalOverride, _total_override),
        ItemExporter(TransferOffer, _offer),
        ItemExporter(TermDraft, _term_grade, has_history=False),
        ItemExporter(TutorComment, _term_grade, has_history=False),
        ItemExporter(TermReport, _term_grade, has_history=False),
        ItemExporter(TermCorrection, _term_grade, has_history=False),
        ItemExporter(ReportCard, _report_card, has_history=False),
        ItemExporter(WorkspaceCheckpoint, _checkpoint),
    )
}
SKIPPED_ITEMS: Final = {
    ExchangeContent.TYPE: "Its ciphertext is in the log, so it has a section of its own.",
    AttemptCheckpoint.TYPE: "It is exported with its attempt.",
    ScriptDecision.TYPE: "The quiz results have the answer that was decided.",
    IssuedGrade.TYPE: "It repeats a term grade, and is exported with the totals.",
    TransferMapping.TYPE: "It has only IDs. The offer and the resulting grades are exported.",
    OfferClosed.TYPE: "It has only IDs.",
    LoweredHand.TYPE: "It has only an ID.",
    TeamWork.TYPE: "It is the key to a classmate's work, which is exported with their data.",
    RestoredKeys.TYPE: "Keys never leave the app.",
}
"""Why the other types that are filed under a student have no exporter."""


async def export_items(export: StudentCourseExport) -> None:
    """Add every item that the user may see, and report those of unknown types or that do not decrypt."""
    rows = await export.session.query(list_personal_items, export.student, export.course)
    rows = [row for row in rows if row.type not in SKIPPED_ITEMS]
    if export.is_own:
        rows = [row for row in rows if row.student_key is not None]
        # Another class may have signed the card that replaced this course's last one.
        cards = {row.item for row in await export.session.query(list_released_cards, export.student)}
        rows = [row for row in rows if row.type != ReportCard.TYPE or row.item in cards]
    newest = {(row.type, row.assignment, row.slot): row for row in rows if not row.is_removed}
    for row in rows:
        is_replaced = row.slot is not None and newest.get((row.type, row.assignment, row.slot)) is not row
        with export.reading(*_describe(export, row)):
            if row.type not in ITEM_EXPORTERS:
                raise UpdateRequiredError
            if ITEM_EXPORTERS[row.type].has_history or not is_replaced:
                export.items.append(PersonalItem(row, await _decrypt(export, row), is_replaced))
    for item in export.items:
        await _export_item(export, item)


async def _export_item(export: StudentCourseExport, item: PersonalItem[Any]) -> None:
    row = item.row
    heading, title, time = _describe(export, row)
    entry = export.chapter.add_entry(heading, title)
    entry.add(_("Saved"), time, row.author_name)
    entry.add(
        _("Status"),
        _("Not released") if row.student_key is None and not row.is_removed else "",
        _("Earlier version") if item.is_replaced else "",
    )
    with export.reading(heading, title, time):
        await ITEM_EXPORTERS[row.type].write(export, item, entry)


def _describe(export: StudentCourseExport, row: PersonalItemRow) -> tuple[str, str, str]:
    exporter = ITEM_EXPORTERS.get(row.type)
    heading = _(exporter.heading) if exporter and exporter.heading else record_label(row.type)
    return heading, export.title(row.assignment), export.time(row.timestamp)


async def _decrypt(export: StudentCourseExport, row: PersonalItemRow) -> ItemPlaintext:
    decryptor = export.session.decryptor
    kind = ITEM_EXPORTERS[row.type].kind
    if export.is_own:
        return await asyncio.to_thread(decryptor.decrypt_as_student, row, kind)
    return await decryptor.decrypt_as_staff(row, kind)

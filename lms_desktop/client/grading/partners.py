"""Confirms and removes partners. `grade_drafts.copy_grades_to_partners` keeps their drafts up to date."""

from lms_desktop.client.grading.grade_drafts import copy_grades_to_partners, lock_grade, send_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.submissions.partners import PartnerDecide


async def confirm_partner(session: Session, submitter: GradingRow, partner: int) -> WriteResult:
    """Make the work of `submitter`, who must have a version, count for a partner, and copy its grade.

    Raises:
        CommandRejectedError: The partner has their own work, shares someone else's or has left the course.
    """
    command = PartnerDecide(submitter.assignment, submitter.versions[0].submission, partner)
    sent = await session.send(command, label=_("Worked with"))
    await copy_grades_to_partners(session, submitter.assignment, {partner: submitter.student})
    return sent


async def remove_partner(session: Session, submitter: GradingRow, partner: int) -> WriteResult:
    """Remove a named or confirmed partner, and undo their copied draft. A released grade stays."""
    assignment = submitter.assignment
    command = PartnerDecide(assignment, submitter.versions[0].submission, partner, is_confirmed=False)
    sent = await session.send(command, label=_("Worked with"))
    loaded = await load_grading_list(session, assignment=assignment, students=[partner], former=[partner])
    for row in loaded.rows:
        is_for_this_work = submitter.find_version(row.saved_choice.submission) is not None
        if row.has_copied_grade and row.has_draft_grade and is_for_this_work:
            restored = row.with_choice(VersionChoice(row.released_submission))
            content = row.released_grade or GradeContent()
            if (content.points or 0) > row.points:  # The maximum was lowered, so it cannot be saved again.
                content = GradeContent()
            async with lock_grade(session, assignment, row):
                await send_draft(session, restored, content, row.grade, None, automatic=True)
    return sent

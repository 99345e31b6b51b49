"""Which orphaned commands may be signed again, and under which command IDs.

A command is orphaned when disaster recovery resumes from a log that lacks it. Its replacement, or the `Void`
that discards it, has an ID derived from the original. Every machine can therefore tell from the ledger
whether an orphan has been handled, and none is restored twice.
"""

from typing import Final

from lms_desktop.school import (
    announcements,
    assignments,
    courses,
    discussions,
    drafts,
    grades,
    materials,
    rewrap,
    sections,
    tutor,
)
from lms_desktop.school.audit import Checkpoint
from lms_desktop.school.lifecycle import RulesUpgrade, SchoolEdit, SchoolRecovery, Void
from lms_desktop.school.overrides import Override
from lms_desktop.school.receipts import ReceiptClaim
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES
from lms_desktop.trust.primitives import domain_tag, tagged_hash

KEEPS_ID: Final = (
    courses.CourseCreate,
    assignments.AssignmentPublish,
    drafts.DraftSave,
    grades.GradeFile,
    Override,
)
"""Restored under their original ID if it is free, because keys, files or submissions are bound to it."""

STUDENT_RESTORABLE: Final = (discussions.ThreadCreate, discussions.ThreadPost)
"""The only kinds that students can restore. The outbox resends their submissions automatically."""

RESTORABLE: Final = (
    *KEEPS_ID,
    announcements.AnnouncementPublish,
    announcements.AnnouncementEdit,
    announcements.AnnouncementWithdraw,
    assignments.AssignmentEdit,
    assignments.AssignmentArchive,
    assignments.AssignmentClose,
    courses.CourseEdit,
    courses.CourseArchive,
    drafts.DraftDelete,
    grades.GradeDraft,
    grades.GradeRelease,
    grades.GradeCorrect,
    grades.CommentSave,
    grades.CommentDelete,
    materials.MaterialPublish,
    materials.MaterialEdit,
    materials.MaterialArchive,
    *STUDENT_RESTORABLE,
    discussions.ThreadResolve,
    discussions.ClassAnswer,
    discussions.ClassAnswerWithdraw,
    sections.SectionPublish,
    sections.SectionEdit,
    sections.SectionRemove,
    sections.MaterialMove,
    tutor.TutorConfigure,
    SchoolEdit,
)
"""An allowlist. Changes of keys, roles or membership, erasures and any unlisted kind are only shown."""

IGNORED: Final = (
    announcements.AnnouncementSeen,
    materials.MaterialRead,
    discussions.ReplySeen,
    rewrap.StudentRewrap,
    rewrap.GroupRewrap,
    tutor.TutorExchange,
    Checkpoint,
    ReceiptClaim,
    RulesUpgrade,
    SchoolRecovery,
    Void,
)
"""Bookkeeping that is not shown to its author."""

_CLIENT_SESSION_TAG: Final = domain_tag("orphan-lane")


def replacement_client_session(record_id: int) -> bytes:
    """Return the client session ID under which the author restores or discards the orphan with this ID."""
    return tagged_hash(_CLIENT_SESSION_TAG, record_id.to_bytes(8, "big"))[:CLIENT_SESSION_BYTES]

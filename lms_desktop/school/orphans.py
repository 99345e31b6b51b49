"""Which orphaned commands may be signed again, and under which command IDs.

A command is orphaned when its school is restarted from a history that lacks it. Its replacement, or the
`Void` that discards it, has an ID derived from the original. Every computer can therefore tell from the
ledger whether an orphan was dealt with, and none is restored twice.
"""

from typing import Final

from lms_desktop.school import (
    announcements,
    assignments,
    courses,
    drafts,
    grades,
    materials,
    questions,
    rewrap,
    sections,
    tutor,
)
from lms_desktop.school.ledger import Checkpoint
from lms_desktop.school.overrides import Override
from lms_desktop.school.receipts import ReceiptClaim
from lms_desktop.school.school import RulesRaise, SchoolEdit, SchoolRestart, Void
from lms_desktop.trust.envelope import LANE_BYTES
from lms_desktop.trust.primitives import hash_, tag

KEEPS_ID: Final = (
    courses.CourseCreate,
    assignments.AssignmentPublish,
    drafts.DraftKeep,
    grades.GradeFile,
    Override,
)
"""Restored under their original ID where it is free: keys, files or students' signed work are bound to it."""

OF_STUDENTS: Final = (questions.QuestionAsk, questions.QuestionPost)
"""All that students are offered. Their submissions are sent again by the outbox."""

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
    drafts.DraftDrop,
    grades.GradeDraft,
    grades.GradeRelease,
    grades.GradeCorrect,
    grades.CommentKeep,
    grades.CommentDrop,
    materials.MaterialPublish,
    materials.MaterialEdit,
    materials.MaterialArchive,
    *OF_STUDENTS,
    questions.QuestionSettle,
    questions.ClassAnswer,
    questions.ClassAnswerWithdraw,
    sections.SectionPublish,
    sections.SectionEdit,
    sections.SectionRemove,
    sections.MaterialMove,
    tutor.TutorSet,
    SchoolEdit,
)
"""An allowlist. Changes of keys, roles or membership, erasures and any unlisted kind are only shown."""

IGNORED: Final = (
    announcements.AnnouncementSeen,
    materials.MaterialRead,
    questions.QuestionSeen,
    rewrap.SlotsRewrap,
    rewrap.GroupRewrap,
    tutor.TutorExchange,
    Checkpoint,
    ReceiptClaim,
    RulesRaise,
    SchoolRestart,
    Void,
)
"""Bookkeeping that is not shown to its author."""

_LANE_TAG: Final = tag("orphan-lane")


def replacement_lane(reference: int) -> bytes:
    """Return the lane in which the author restores or discards the orphan with this reference."""
    return hash_(_LANE_TAG, reference.to_bytes(8, "big"))[:LANE_BYTES]

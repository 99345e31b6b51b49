"""Declares which commands their author sees before they commit.

A command is *tentative* while it waits in the outbox and is applied only to its author's queries
(`node.tentative_reads`). That suits edits. It does not suit anything that the app reports as a fact about
other people or computers, so submissions, releases, scripts, issued grades, signed cards, accounts and keys
are not listed.
"""

from typing import Final

from lms_desktop.school import import_history, record_history, records
from lms_desktop.school.attendance import attendance
from lms_desktop.school.courses import (
    announcements,
    assignments,
    courses,
    drafts,
    images,
    materials,
    overrides,
    plan,
    sections,
)
from lms_desktop.school.gradebook import gradebook
from lms_desktop.school.grading import annotations, comment_bank, grades, rubrics
from lms_desktop.school.paper import decisions
from lms_desktop.school.programming import code_tests
from lms_desktop.school.quizzes import bank, practice_results, quiz_records, quizzes
from lms_desktop.school.report_cards import term_reports
from lms_desktop.school.rules import COMMAND_SPECS
from lms_desktop.wire import WireError, decode

FIRST_TENTATIVE_INDEX: Final = 1 << 52
"""Tentative commands are applied from this log index, which no log reaches.

A row's ``position`` therefore shows whether it is tentative, and can never name someone else's entry.
"""

_COMMANDS: Final = (
    announcements.AnnouncementEdit,
    announcements.AnnouncementPublish,
    announcements.AnnouncementWithdraw,
    assignments.AssignmentArchive,
    assignments.AssignmentClose,
    assignments.AssignmentEdit,
    assignments.AssignmentPublish,
    courses.CourseEdit,
    drafts.DraftDelete,
    drafts.DraftSave,
    grades.GradeCorrect,
    grades.GradeDraft,
    grades.GradeFile,
    images.ImageUpload,
    materials.MaterialArchive,
    materials.MaterialEdit,
    materials.MaterialPublish,
    overrides.Override,
    plan.PlanMove,
    quizzes.QuizSettingsEdit,
    records.RecordDelete,
    sections.SectionEdit,
    sections.SectionPublish,
    sections.SectionRemove,
)
_RECORDS: Final = (
    annotations.AnnotationBatch,
    attendance.LessonChange,
    bank.BankBatch,
    bank.QuizDraft,
    bank.RevealedQuestions,
    code_tests.StaffCodeTests,
    code_tests.VisibleCodeTests,
    comment_bank.BankComment,
    decisions.ScriptDecision,
    gradebook.CourseScheme,
    gradebook.ManualColumn,
    gradebook.ManualGrade,
    import_history.ImportHistory,
    practice_results.PracticeResults,
    quiz_records.ExamKey,
    quiz_records.PracticeKey,
    quiz_records.QuizAnswerKey,
    quiz_records.QuizMark,
    record_history.ConflictClosed,
    rubrics.AssignmentRubric,
    term_reports.SubjectCoefficient,
    term_reports.TermDraft,
    term_reports.TutorComment,
)
_KINDS: Final = frozenset(command.KIND for command in _COMMANDS)
_RECORD_TYPES: Final = frozenset(record.TYPE for record in _RECORDS)


def can_be_tentative(kind: int, body: bytes) -> bool:
    """Return whether the author of an encoded command sees its effect while it waits to commit."""
    if kind not in records.RECORD_KINDS:
        return kind in _KINDS
    try:
        command = decode(COMMAND_SPECS[kind].command, body)
    except WireError:
        return False
    return isinstance(command, records.RecordSave) and command.type in _RECORD_TYPES


def is_tentative(position: int) -> bool:
    """Return whether the row with this log index comes from a command that has yet to commit."""
    return position >= FIRST_TENTATIVE_INDEX

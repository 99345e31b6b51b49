"""Merges the attendance that teachers saved for one lesson, possibly concurrently. It performs no I/O.

Each student's mark is a multi-value register (Shapiro et al., 2011): a save replaces only the marks that its
author had seen. Concurrent marks that differ are all kept until a later save replaces them.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.school.attendance.attendance import LessonAction, Mark


@dataclass(frozen=True, slots=True)
class LessonSave:
    """A decrypted `LessonChange`. `marks` has only the students whose mark it changed."""

    item: int
    author_name: str
    action: LessonAction
    seen: frozenset[int]
    marks: Mapping[int, Mark]
    is_pending: bool = False


@dataclass(frozen=True, slots=True)
class DisputedMark:
    """One of the marks on which teachers disagree."""

    author_name: str
    mark: Mark


@dataclass(frozen=True, slots=True)
class Lesson:
    """A lesson's attendance. A student is in `marks`, in `disputes`, or unmarked.

    Attributes:
        exists: False if it was never saved, or is deleted.
        versions: The IDs of all its saves.
        is_pending: One of the saves is still waiting in this computer's outbox.
    """

    key: LessonKey
    exists: bool
    marks: Mapping[int, Mark]
    disputes: Mapping[int, tuple[DisputedMark, ...]]
    versions: tuple[int, ...]
    is_pending: bool

    def mark_of(self, student: int) -> Mark | None:
        """Return a student's mark, or None if it is disputed."""
        return None if student in self.disputes else self.marks.get(student, Mark.UNMARKED)


def merge_saves(key: LessonKey, saves: Sequence[LessonSave]) -> Lesson:
    """Merge all the saves of a lesson into its current attendance.

    The order of `saves` affects only the order in which results are listed, never a student's mark.
    """
    deleted: set[int] = set()
    for save in saves:
        if save.action is LessonAction.DELETE and not any(_cancels(other, save) for other in saves):
            deleted |= save.seen
    live = [save for save in saves if save.action is LessonAction.MARK and save.item not in deleted]
    marks: dict[int, Mark] = {}
    disputes = {}
    for student, current in _current_marks(live).items():
        if len(current) == 1 or len({save.marks[student] for save in current}) == 1:
            marks[student] = current[0].marks[student]
        else:
            disputes[student] = tuple(DisputedMark(save.author_name, save.marks[student]) for save in current)
    versions = tuple(save.item for save in saves)
    return Lesson(key, bool(live), marks, disputes, versions, any(save.is_pending for save in saves))


def _cancels(save: LessonSave, deletion: LessonSave) -> bool:
    """Whether `save` undoes a deletion, or has marks that were entered concurrently with it."""
    if save.action is LessonAction.UNDO_DELETE:
        return deletion.item in save.seen
    is_concurrent = save.item not in deletion.seen and deletion.item not in save.seen
    return save.action is LessonAction.MARK and is_concurrent


def _current_marks(saves: Sequence[LessonSave]) -> dict[int, list[LessonSave]]:
    """Return, by student, the saves whose mark no later save has replaced.

    If one teacher clears a mark while another sets it concurrently, the mark that was set wins.
    """
    current = defaultdict(list)
    for save in saves:
        replaced = {student for later in saves if save.item in later.seen for student in later.marks}
        for student, mark in save.marks.items():
            if mark is not Mark.UNMARKED and student not in replaced:
                current[student].append(save)
    return current

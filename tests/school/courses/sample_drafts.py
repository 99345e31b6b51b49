"""A sample assignment, and a way to save drafts in an in-memory classroom."""

from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.drafts import DraftSave, PublishSchedule
from tests.school.world import DAY, START, ZONE, Classroom, fake_encrypted_item, seed

ESSAY = Assignment("Essay 2", "Write.", None, START + 3 * DAY, ZONE, 1_000)
NONCE = seed("nonce")


def save_draft(
    classroom: Classroom, replaces: int | None = None, schedule: PublishSchedule | None = None
) -> int:
    return classroom.world.accept(
        classroom.instructor, DraftSave(classroom.course, replaces, fake_encrypted_item(), schedule)
    )

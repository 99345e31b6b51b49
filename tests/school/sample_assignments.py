"""Assignments for an in-memory classroom: one that opens and closes, and one that is done on paper."""

from msgspec.structs import replace

from lms_desktop.school.courses.assignments import Assignment, AssignmentPublish, SubmissionType
from lms_desktop.school.courses.overrides import Accommodation, ExtensionPermit
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.deadlines import MINUTE, end_of_minute
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, get_student_status
from lms_desktop.school.submissions.submissions import Submission
from tests.school.world import DAY, HOUR, PERMIT_SECRET, START, ZONE, Classroom, make_override

OPENS = START + DAY
DUE = START + 2 * DAY
CLOSES = START + 3 * DAY
CLOSED = end_of_minute(CLOSES)
CONTENT = Assignment("Essay", "", None, DUE, ZONE, 1_000, opens=OPENS, closes=CLOSES)
ESSAY = Assignment("Test", "", None, DUE, ZONE, 1_000)
PAPER = replace(ESSAY, submission_type=SubmissionType.PAPER)


class Dated:
    """Ann's work on an assignment or quiz that opens and closes."""

    def __init__(
        self, classroom: Classroom, content: Assignment = CONTENT, quiz: QuizDefinition | None = None
    ) -> None:
        self.world = classroom.world
        self.ann = classroom.ann
        self.instructor = classroom.instructor
        self.id = self.world.accept(self.instructor, AssignmentPublish(classroom.course, content, quiz=quiz))

    def go_to(self, time: int) -> None:
        """Give the next command this timestamp."""
        self.world.now = time - MINUTE

    def work(self, queued_at: int, replaces: int | None = None) -> Submission:
        return self.world.make_submission(self.id, replaces, queued_at=queued_at)

    def hold(self, replaces: int | None = None) -> int:
        self.go_to(max(CLOSED + HOUR, self.world.now + MINUTE))
        return self.world.accept(self.ann, self.work(DUE, replaces))

    def extend(self, until: int) -> ExtensionPermit:
        override = self.world.accept(self.instructor, make_override(self.id, self.ann, until))
        return ExtensionPermit(override, until, PERMIT_SECRET)

    def status(self, until: int | None = None) -> SubmissionStatusRow:
        accommodations = (Accommodation(self.id, self.ann, until, False),)
        (status,) = get_student_status(self.world.db, self.id, self.ann, accommodations)
        return status

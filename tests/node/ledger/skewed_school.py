"""A school whose only machine has a wrong clock."""

from lms_desktop.node.ledger.clock_correction import ClockCorrection
from lms_desktop.protocol.consensus import EntryType
from lms_desktop.school.deadlines import Timing, classify_timing, effective_deadline
from lms_desktop.school.people.people import Role
from lms_desktop.school.submissions import submissions
from lms_desktop.wire import encode
from tests.node.log_builder import DUE, LedgerReplica, LogBuilder

MACHINE = 2


class Lab:
    """A single-machine school whose clock is `ahead` milliseconds fast, with an assignment due at DUE."""

    def __init__(self) -> None:
        self.school = LogBuilder()
        self.school.store_admin_keys()
        self.instructor = self.school.add_person("instructor", Role.INSTRUCTOR, 3)
        self.student = self.school.add_person("student", Role.STUDENT, 5)
        self.course, self.key = self.school.create_course(self.instructor, [self.student])
        self.assignment = self.school.publish_assignment(self.instructor, self.course)
        self.material = self.school.publish_material(self.instructor, self.course)
        self.ahead = 0
        self.replica = LedgerReplica()

    def advance_to(self, time: int) -> None:
        """Set the true time. The next timestamp adds the clock's error."""
        self.school.timestamp = max(self.school.timestamp, time + self.ahead - 1)

    def submit(self, time: int) -> None:
        self.advance_to(time)
        student = self.school.author(self.student.number, self.student.key)
        args = (self.course, self.assignment, self.key, b"details", MACHINE)
        self.school.execute(student, self.school.submission(student, *args))

    def correct_clock(self, time: int, observed_step: int = 0) -> None:
        """Append a CLOCK entry at the true `time`."""
        self.ahead, self.school.timestamp = 0, time - 1
        self.school.append(EntryType.CLOCK, encode(ClockCorrection(observed_step)))

    def versions(self) -> list[tuple[Timing, int]]:
        """Apply the log and return each submission's (timing, timestamp), newest first."""
        assert not any(outcome.code for outcome in self.replica.apply(self.school.entries))
        rows = submissions.list_submission_versions(self.replica.db, self.assignment, self.student.number)
        due = effective_deadline(DUE, None)
        return [(classify_timing(due, row.timestamp, row.queued_at), row.timestamp) for row in rows]

"""The command IDs under which lost commands are signed again. `Trait` says which kinds can be restored.

A command is orphaned when disaster recovery resumes from a log that lacks it. Its replacement, or the `Void`
that discards it, has an ID derived from the original. Every machine can therefore tell from the ledger
whether an orphan has been handled, and none is restored twice.
"""

from lms_desktop.school.cohorts.cohorts import CohortCreate, CohortLink, CohortSave, cohort_members
from lms_desktop.school.courses.courses import CourseEnrol
from lms_desktop.school.rollover.promotions import RolloverSave
from lms_desktop.school.schema import Command, Database
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES
from lms_desktop.trust.hashes import hash_orphan_id


def replacement_client_session(record_id: int) -> bytes:
    """Return the client session ID under which the author restores or discards the orphan with this ID."""
    return hash_orphan_id(record_id)[:CLIENT_SESSION_BYTES]


def students_enrolled_by(db: Database, command: Command) -> tuple[int, ...]:
    """Return the IDs of the people whom a command may enrol in a course.

    If a disaster recovery loses the command, their submissions have to wait until it is restored.
    """
    match command:
        case CourseEnrol():
            return command.students
        case CohortCreate() | CohortSave():
            return command.added
        case RolloverSave():
            return tuple(each.student for each in command.students)
        case CohortLink(linked=True):
            return cohort_members(db, command.cohort)
    return ()

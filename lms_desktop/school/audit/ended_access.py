"""When someone's access last ended. A backup from before then would reopen it."""

from lms_desktop.school.courses.courses import CourseSetGroup, CourseSetStaff
from lms_desktop.school.courses.key_holders import CourseRepairKeys
from lms_desktop.school.home_access.devices import DeviceRevoke
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.passphrases import PassphraseChange
from lms_desktop.school.people.people import PersonInvite, PersonSetActive, PersonSetRole, Role
from lms_desktop.school.people.recovery_kit import KitReplace, KitSuspend
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.schema import Database
from lms_desktop.school.waits import WaitCancel, WaitKind


def _ends_access_sql() -> str:
    """Return the condition on an audit entry `a`. A command has its `KIND` only once its rule is loaded.

    The audit log does not say what a change of staff or of a machine did. Every change to a course that has
    ever lost staff therefore counts, which at worst asks for a backup too many.
    """
    return f"""CASE
    WHEN a.kind IN ({PersonInvite.KIND}, {PassphraseChange.KIND}, {DeviceRevoke.KIND}) THEN TRUE
    WHEN a.kind IN ({KitSuspend.KIND}, {KitReplace.KIND}) THEN TRUE
    WHEN a.kind = {PersonSetActive.KIND} THEN NOT a.count
    WHEN a.kind = {PersonSetRole.KIND} THEN a.count <> {Role.ADMINISTRATOR:d}
    WHEN a.kind = {WaitCancel.KIND} THEN a.count = {WaitKind.KIT:d}
    WHEN a.kind = {MachineUpdate.KIND} THEN a.subject IN (
        SELECT name FROM school_machines JOIN school_principals ON number = machine WHERE NOT active)
    WHEN a.kind IN ({CourseSetStaff.KIND}, {CourseRepairKeys.KIND}, {CourseSetGroup.KIND}) THEN EXISTS (
        SELECT owner, person FROM school_staff_wrapped_keys
        WHERE owner IN (SELECT a.course UNION SELECT "group" FROM school_groups WHERE course = a.course)
        EXCEPT SELECT iif("group", "group", course), person FROM school_staff WHERE course = a.course)
    END"""


class EndedAccessRow(Row):
    """The time of a change that ended the access of a person, a device, a machine or a recovery kit."""

    timestamp: int


@query
def get_last_ended_access(db: Database, after: int) -> list[EndedAccessRow]:
    """Return the latest such change, or no rows if there was none after a time (Unix ms)."""
    # Both searches run backwards from the end of the audit log, and so read only the entries since `after`.
    sql = f"""
        SELECT a.timestamp FROM school_audit a
        WHERE a.position > coalesce(
            (SELECT position FROM school_audit WHERE timestamp <= ? ORDER BY position DESC LIMIT 1), 0)
        AND a.code = 0 AND {_ends_access_sql()}
        ORDER BY a.position DESC LIMIT 1"""
    return fetch_rows(EndedAccessRow, db.execute(sql, (after,)))

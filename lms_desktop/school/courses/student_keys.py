"""Decides whether a course may encrypt for a student's personal key.

Whoever issues an invitation can redeem it, and any instructor can enrol and reset any student. A key is
therefore *confirmed* for a course only if an administrator or one of the course's key holders issued its
invitation or sent `StudentKeyConfirm`, and has not been reset or deactivated since. Earlier work is rewrapped
only for a confirmed key.

New work needs a *trusted* key. That is a confirmed key, or a student's first key if the office or the
course's current or former staff invited her. Otherwise an administrator's departure would hold back every
student's grades. A passphrase change affects neither property.
"""

from typing import Final

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import HOLDS_KEY_SQL, is_staff, require_ever_enrolled
from lms_desktop.school.courses.key_holders import list_key_holders
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import InvitationState, Role, key_generation_of
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, Numbers, PublicKey

register_tables("""
CREATE TABLE IF NOT EXISTS school_key_confirmations (
    student INTEGER NOT NULL,
    author INTEGER NOT NULL,
    first_key INTEGER NOT NULL,
    author_key INTEGER NOT NULL,
    PRIMARY KEY (student, author)
) WITHOUT ROWID;
""")


class StudentKeyConfirm(Command):
    """State that the current key of a course's member is really theirs (key holders).

    It counts in every course whose key the author holds. ``encryption`` is the public key that she checked.
    """

    course: Number
    student: Number
    encryption: PublicKey


@rule(
    StudentKeyConfirm,
    910,
    N_("{who} tried to confirm who used an invitation."),
    N_("{who} confirmed in “{course}” that {person} used their own invitation."),
)
def _apply_student_key_confirm(db: Database, command: StudentKeyConfirm, ctx: CommandContext) -> RuleResult:
    require(ctx.author in list_key_holders(db, command.course), Outcome.NOT_STAFF)
    if not is_staff(db, command.course, command.student):
        require_ever_enrolled(db, command.course, command.student)
    sql = "SELECT first_key FROM school_people WHERE person = ? AND encryption = ?"
    (first_key,) = require_row(db, Outcome.WRONG_KEY, sql, (command.student, command.encryption))
    db.execute(
        "INSERT OR REPLACE INTO school_key_confirmations VALUES (?, ?, ?, ?)",
        (command.student, ctx.author, first_key, key_generation_of(db, ctx.author)),
    )
    return RuleResult(
        (command.student, first_key),
        Changes.PEOPLE | Changes.COURSES,
        course=command.course,
        person=command.student,
    )


USED_INVITATION_SQL: Final = f"""(
    SELECT max(i.invitation) FROM school_invitations i
    WHERE i.person = p.person AND i.state = {InvitationState.USED:d})"""
"""Selects the invitation that produced the keys of the ``school_people`` row aliased ``p``."""

_HAS_TRUSTED_AUTHOR: Final = f"""EXISTS (
    SELECT 1 FROM school_people b WHERE b.person = x.author
        AND b.encryption NOT NULL
        AND x.author_key >= b.first_key
        AND (b.role = {Role.ADMINISTRATOR:d} OR EXISTS (
            SELECT 1 FROM school_staff s
            WHERE s.course = :course AND s.person = b.person AND s."group" = 0 AND {HOLDS_KEY_SQL})))"""

IS_KEY_CONFIRMED_SQL: Final = f"""(
    EXISTS (SELECT 1 FROM school_invitations x
        WHERE x.invitation = {USED_INVITATION_SQL} AND {_HAS_TRUSTED_AUTHOR})
    OR EXISTS (SELECT 1 FROM school_key_confirmations x
        WHERE x.student = p.person AND x.first_key = p.first_key AND {_HAS_TRUSTED_AUTHOR}))"""
"""An SQL condition: the key of person ``p`` is confirmed for the course ``:course``."""

# An account's first invitation always comes from an administrator, who may have another role by now.
IS_KEY_TRUSTED_SQL: Final = f"""(p.first_key = 1 AND EXISTS (
    SELECT 1 FROM school_invitations x CROSS JOIN school_people b ON b.person = x.author
    WHERE x.invitation = {USED_INVITATION_SQL} AND (b.role = {Role.ADMINISTRATOR:d}
        OR x.invitation = (SELECT min(i.invitation) FROM school_invitations i WHERE i.person = p.person)
        OR EXISTS (SELECT 1 FROM school_staff_wrapped_keys w
            WHERE w.owner = :course AND w.person = b.person)))
    OR {IS_KEY_CONFIRMED_SQL})"""
"""An SQL condition: the course ``:course`` may encrypt new work for the key of person ``p``."""


class TrustedKeyRow(Row):
    """The generation and X25519 public key of a student's personal keys."""

    student: int
    key: int
    encryption: bytes


@query
def list_trusted_keys(db: Database, course: int, students: Numbers) -> list[TrustedKeyRow]:
    """Return the keys of those `students` who have working keys that the course trusts."""
    sql = f"""
        SELECT p.person AS student, p.key, p.encryption FROM school_people p
        WHERE p.person IN {id_list_sql(students)} AND p.encryption NOT NULL AND {IS_KEY_TRUSTED_SQL}"""
    return fetch_rows(TrustedKeyRow, db.execute(sql, {"course": course}))

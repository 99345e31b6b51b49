"""The ways into the school that a person's earlier keys made, and that a passphrase change leaves open.

Nodes cannot tell a thief's commands from the owner's, so the owner reviews them. A thief can use one account
to make the next, so whatever those accounts made is included, up to the present.
"""

from enum import IntEnum

from lms_desktop.school.limits import MAX_TIMESTAMP
from lms_desktop.school.people.people import PersonSetActive, PersonSetRole, Role, get_person, role_of
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.schema import Database
from lms_desktop.school.waits import list_waits


class OldKeyGrantKind(IntEnum):
    """What was made, in the order in which it is listed and closed."""

    WAIT = 0
    ADMINISTRATOR = 1
    TOKEN = 2
    INSTRUCTOR = 3
    MACHINE = 4
    INVITATION = 5
    """A student's unused invitation."""
    STUDENT = 6


class OldKeyGrantRow(Row):
    """One way in. ``subject`` is the ID of the wait, person, token or machine. A wait has no ``name``."""

    kind: OldKeyGrantKind
    subject: int
    name: str
    timestamp: int


class PassphraseChangeRow(Row):
    """When a person's current keys replaced the earlier ones."""

    timestamp: int


@query
def get_passphrase_change(db: Database, person: int) -> list[PassphraseChangeRow]:
    """Return a person's latest passphrase change, or no rows if there was none since their last reset."""
    sql = """SELECT k.timestamp FROM school_people p JOIN school_person_keys k USING (person, key)
        WHERE p.person = ? AND p.key > p.first_key"""
    return fetch_rows(PassphraseChangeRow, db.execute(sql, (person,)))


@query
def list_old_key_grants(db: Database, person: int) -> list[OldKeyGrantRow]:
    """Return what still works, by kind and then newest first."""
    grants: list[OldKeyGrantRow] = []
    authors = [(person, change.timestamp) for change in get_passphrase_change(db, person)]
    seen = {person}
    while authors:
        author, until = authors.pop()
        grants += [grant for grant in _other_grants(db, author) if grant.timestamp <= until]
        grants += _machines(db, author, until)
        for account_id, timestamp in _accounts(db, author, until):
            if account_id not in seen:
                seen.add(account_id)
                grants += _describe_account(db, account_id, timestamp)
                if _was_staff(db, account_id):
                    authors.append((account_id, MAX_TIMESTAMP))
    return sorted(grants, key=lambda grant: (grant.kind, -grant.timestamp, grant.subject))


def _was_staff(db: Database, person: int) -> bool:
    sql = "SELECT 1 FROM school_audit WHERE person = ? AND kind = ?"
    has_changed_role = db.execute(sql, (person, PersonSetRole.KIND)).fetchone() is not None
    return has_changed_role or role_of(db, person) is not Role.STUDENT


def _accounts(db: Database, author: int, until: int) -> list[tuple[int, int]]:
    """Return (person, latest time) for each account that `author` invited, or whose role or status they set.

    Only a student's newest invitation counts, because it has revoked the earlier ones.
    """
    sql = """
        SELECT person, max(timestamp) FROM (
            SELECT i.person, i.timestamp FROM school_invitations i JOIN school_people p USING (person)
            WHERE i.author = ?1 AND (
                p.role <> ?3
                OR i.invitation = (SELECT max(invitation) FROM school_invitations WHERE person = i.person)
                OR EXISTS (SELECT 1 FROM school_audit WHERE person = i.person AND kind = ?4))
            UNION ALL
            SELECT person, timestamp FROM school_audit WHERE author = ?1 AND kind IN (?4, ?5) AND NOT code
        ) WHERE timestamp <= ?2 GROUP BY person"""
    return db.execute(sql, (author, until, Role.STUDENT, PersonSetRole.KIND, PersonSetActive.KIND)).fetchall()


def _describe_account(db: Database, person: int, timestamp: int) -> list[OldKeyGrantRow]:
    (account,) = get_person(db, person)
    if not account.active or not (account.has_signed_in or account.invitation):
        return []
    kinds = {
        Role.ADMINISTRATOR: OldKeyGrantKind.ADMINISTRATOR,
        Role.INSTRUCTOR: OldKeyGrantKind.INSTRUCTOR,
        Role.STUDENT: OldKeyGrantKind.INVITATION if account.invitation else OldKeyGrantKind.STUDENT,
    }
    return [OldKeyGrantRow(kinds[account.role], person, f"{account.name} ({account.username})", timestamp)]


def _other_grants(db: Database, author: int) -> list[OldKeyGrantRow]:
    sql = """SELECT token, label, timestamp FROM school_tokens JOIN school_principals ON number = token
        WHERE author = ? AND active"""
    tokens = [OldKeyGrantRow(OldKeyGrantKind.TOKEN, *row) for row in db.execute(sql, (author,))]
    waits = [wait for wait in list_waits(db) if wait.author == author]
    return tokens + [OldKeyGrantRow(OldKeyGrantKind.WAIT, wait.wait, "", wait.timestamp) for wait in waits]


def _machines(db: Database, author: int, until: int) -> list[OldKeyGrantRow]:
    """Return the members that joined with the author's tokens, and their clones. Guests expire in a day."""
    sql = """
        WITH RECURSIVE admitted (number) AS (
            SELECT token FROM school_tokens WHERE author = ? AND timestamp <= ?
            UNION SELECT machine FROM school_machines JOIN admitted ON token = number)
        SELECT machine, name, timestamp FROM school_machines JOIN school_principals ON number = machine
        WHERE machine IN admitted AND active AND room IS NULL"""
    return [OldKeyGrantRow(OldKeyGrantKind.MACHINE, *row) for row in db.execute(sql, (author, until))]

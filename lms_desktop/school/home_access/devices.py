"""Grants, which let a device's secret unlock a student's keys (see `trust.devices`).

A grant that ends loses its wrapped keys in the table at once. Its row stays until the log entry is purged,
which the leader does by itself (`node.automatic_eraser`).
"""

from collections.abc import Sequence
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.home_access.settings import DeviceKind as DeviceKind
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import Role, SigningKeyRow, end_grants, role_of
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    execute_for_entries,
    insert,
    register_tables,
    require,
    require_no_row,
    require_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_CIPHERTEXT,
    ERASED_TEXT,
    Command,
    Database,
    Erasable,
    Name,
    PublicKey,
    Trait,
    length_range,
)
from lms_desktop.trust.devices import StaffPins

MAX_DEVICES: Final = 10
Days = Annotated[int, Meta(ge=1, le=400)]
SignedPins = Annotated[bytes, length_range(0, StaffPins.MAX_BYTES)]


class DeviceGrant(Command):
    """Let a device unlock the author's keys for ``days`` after the command commits (students).

    Attributes:
        wrapped: The output of `DeviceKey.wrap`.
        pins: For a browser, the signed list of staff keys that it may trust (`StaffPins`).
    """

    public: PublicKey
    kind: DeviceKind
    label: Annotated[Name, Erasable(ERASED_TEXT)]
    days: Days
    wrapped: Annotated[bytes, length_range(1, 512), Erasable(ERASED_CIPHERTEXT)]
    pins: SignedPins = b""


class DeviceRenew(Command):
    """Renew the access of one of the author's devices, or replace its list of trusted staff keys (pins).

    A field that is None stays unchanged.
    """

    TRAITS = Trait.BOOKKEEPING

    public: PublicKey
    days: Days | None = None
    pins: SignedPins | None = None


class DeviceRevoke(Command):
    """Revoke a device's access to a student's keys (that student, administrators)."""

    TRAITS = Trait.RESTORABLE | Trait.STUDENT_RESTORABLE | Trait.RESENT

    public: PublicKey


register_tables("""
CREATE TABLE IF NOT EXISTS school_devices (
    position INTEGER PRIMARY KEY,
    public BLOB NOT NULL UNIQUE,
    person INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    label TEXT NOT NULL,
    timestamp INTEGER NOT NULL,
    expires INTEGER NOT NULL, -- 0 once the grant has been ended
    wrapped BLOB NOT NULL,
    pins BLOB NOT NULL
);
CREATE INDEX IF NOT EXISTS school_devices_person ON school_devices (person);
CREATE INDEX IF NOT EXISTS school_devices_expires ON school_devices (expires);
""")


def _erase_grants(db: Database, positions: Sequence[int]) -> None:
    execute_for_entries(db, "DELETE FROM school_devices WHERE position", positions)


def _require_owner_of(db: Database, public: bytes, ctx: CommandContext) -> int:
    sql = "SELECT person FROM school_devices WHERE public = ? AND expires > ?"
    return int(require_row(db, Outcome.UNKNOWN_DEVICE, sql, (public, ctx.timestamp))[0])


@rule(
    DeviceGrant,
    10,
    N_("{who} tried to add a device."),
    "",
    N_("{who} paired a device."),
    N_("{who} linked a school account."),
    erase=_erase_grants,
)
def _apply_device_grant(db: Database, command: DeviceGrant, ctx: CommandContext) -> RuleResult:
    require(role_of(db, ctx.author) is Role.STUDENT, Outcome.DEVICE_NOT_ALLOWED)
    require(get_access_settings(db)[0].allows(command.kind), Outcome.DEVICE_NOT_ALLOWED)
    require_no_row(db, Outcome.KEY_TAKEN, "SELECT 1 FROM school_devices WHERE public = ?", (command.public,))
    sql = "SELECT count(*) FROM school_devices WHERE person = ? AND expires > ?"
    require(select_int(db, sql, (ctx.author, ctx.timestamp)) < MAX_DEVICES, Outcome.TOO_MANY_DEVICES)
    expires = ctx.timestamp + command.days * DAY
    insert(
        db,
        "school_devices",
        position=ctx.index,
        public=command.public,
        person=ctx.author,
        kind=command.kind,
        label=command.label,
        timestamp=ctx.timestamp,
        expires=expires,
        wrapped=command.wrapped,
        pins=command.pins,
    )
    return RuleResult((command.public, expires), Changes.PEOPLE, count=int(command.kind), student=ctx.author)


@rule(DeviceRenew, 11, N_("{who} tried to renew a device."), N_("{who} renewed a device."))
def _apply_device_renew(db: Database, command: DeviceRenew, ctx: CommandContext) -> RuleResult:
    require(_require_owner_of(db, command.public, ctx) == ctx.author, Outcome.NOT_OWNER)
    expires = None if command.days is None else ctx.timestamp + command.days * DAY
    db.execute(
        "UPDATE school_devices SET expires = coalesce(?, expires), pins = coalesce(?, pins) WHERE public = ?",
        (expires, command.pins, command.public),
    )
    changes = Changes.NOTHING if expires is None else Changes.PEOPLE
    return RuleResult((command.public, expires), changes, audited=False, student=ctx.author)


@rule(DeviceRevoke, 12, N_("{who} tried to remove a device."), N_("{who} removed a device of {person}."))
def _apply_device_revoke(db: Database, command: DeviceRevoke, ctx: CommandContext) -> RuleResult:
    owner = _require_owner_of(db, command.public, ctx)
    require(owner == ctx.author or role_of(db, ctx.author) is Role.ADMINISTRATOR, Outcome.NOT_OWNER)
    end_grants(db, "public", command.public)
    return RuleResult((command.public,), Changes.PEOPLE, person=owner, student=owner)


def ended_grant_entries(db: Database, timestamp: int) -> list[int]:
    """Return the log indexes of the device grants that had expired or been revoked by `timestamp`.

    They are in ascending order, and grants that are already erased are left out.
    """
    rows = db.execute("SELECT position FROM school_devices WHERE expires <= ?", (timestamp,))
    return sorted(position for (position,) in rows)


class DeviceRow(Row):
    """A student's device, which was added at ``timestamp``."""

    public: bytes
    person: int
    kind: DeviceKind
    label: str
    timestamp: int
    expires: int


class GrantRow(DeviceRow):
    """A device with the student's keys, wrapped for it."""

    wrapped: bytes


class PinsRow(Row):
    """The signed list of staff keys that a paired browser may trust (`StaffPins`)."""

    pins: bytes


@query
def get_grant(db: Database, public: bytes) -> list[GrantRow]:
    """Return a device's grant, or no rows if it has been ended. The caller must check its expiry."""
    sql = "SELECT * FROM school_devices WHERE public = ? AND expires > 0"
    return fetch_rows(GrantRow, db.execute(sql, (public,)))


@query
def list_devices(db: Database, person: int, now: int) -> list[DeviceRow]:
    """Return a person's devices that are valid at `now` (Unix ms), newest first."""
    sql = "SELECT * FROM school_devices WHERE person = ? AND expires > ? ORDER BY position DESC"
    return fetch_rows(DeviceRow, db.execute(sql, (person, now)))


@query(remote=Remote("person", rows=Scope.NONE))
def get_device_pins(db: Database, person: int, public: bytes) -> list[PinsRow]:
    """Return the signed list of staff keys that one of a person's devices trusts, or no rows."""
    sql = "SELECT pins FROM school_devices WHERE person = ? AND public = ? AND expires > 0"
    return fetch_rows(PinsRow, db.execute(sql, (person, public)))


@query
def list_staff_signers(db: Database, student: int) -> list[SigningKeyRow]:
    """Return the keys of those who may rotate a student's staff keys: instructors and administrators."""
    sql = """
        SELECT public FROM school_principals WHERE active AND public IS NOT NULL AND number IN (
            SELECT s.person FROM school_enrolments e
            JOIN school_courses c ON c.course = e.course AND NOT c.archived
            JOIN school_staff s ON s.course = e.course AND s."group" = 0
            WHERE e.student = ? AND e.active
            UNION SELECT person FROM school_people WHERE role = ?)
        ORDER BY number"""
    return fetch_rows(SigningKeyRow, db.execute(sql, (student, Role.ADMINISTRATOR)))

"""The school's settings for home access and school sign-in. Both are off by default."""

from enum import IntEnum
from typing import Annotated

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school.machines.machines import storage_node_ids
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import end_grants, require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, rule
from lms_desktop.school.schema import Command, Database, Number
from lms_desktop.school.submissions.arrivals import designate_gateway

_ORIGIN = r"(https://[a-z0-9]([a-z0-9.-]*[a-z0-9])?|http://(localhost|127\.0\.0\.1))(:[1-9][0-9]{0,4})?"
Origin = Annotated[str, Meta(max_length=280, pattern=rf"\A({_ORIGIN})?\Z")]
"""A web origin (RFC 6454) that browsers treat as a secure context, or an empty string."""


class DeviceKind(IntEnum):
    """Where a device secret is kept. The values are part of the wire format."""

    BROWSER = 1
    SCHOOL_ACCOUNT = 2


class AccessSettings(Row):
    """How students may sign in without a passphrase.

    Attributes:
        url: The gateway's public origin.
        machine: The storage node that runs the gateway.
        page_url: The origin of the web page, if another host serves it.
    """

    gateway_enabled: bool = False
    url: Origin = ""
    machine: Number | None = None
    school_sign_in: bool = False
    page_url: Origin = ""

    def allows(self, kind: DeviceKind) -> bool:
        """Return whether this kind of device may be added and used."""
        return self.gateway_enabled if kind is DeviceKind.BROWSER else self.school_sign_in


class AccessSet(Command):
    """Change the access settings (administrators).

    Turning the gateway off keeps browsers paired. Turning school sign-in off ends its grants, because their
    secrets would otherwise stay usable by whoever can read home folders.
    """

    settings: AccessSettings


register_tables("""
CREATE TABLE IF NOT EXISTS school_access (
    id INTEGER PRIMARY KEY,
    gateway_enabled INTEGER NOT NULL,
    url TEXT NOT NULL,
    machine INTEGER,
    school_sign_in INTEGER NOT NULL,
    page_url TEXT NOT NULL
);
""")


@rule(
    AccessSet,
    175,
    N_("{who} tried to change the access settings."),
    N_("{who} changed the access settings: home access off, school sign-in off."),
    N_("{who} changed the access settings: home access at {subject}, school sign-in off."),
    N_("{who} changed the access settings: home access off, school sign-in on."),
    N_("{who} changed the access settings: home access at {subject}, school sign-in on."),
)
def _apply_access_set(db: Database, command: AccessSet, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    settings = command.settings
    if settings.gateway_enabled:
        require(settings.url and settings.machine in storage_node_ids(db), Outcome.INVALID_GATEWAY)
    values = (
        settings.gateway_enabled,
        settings.url,
        settings.machine,
        settings.school_sign_in,
        settings.page_url,
    )
    db.execute("INSERT OR REPLACE INTO school_access VALUES (1, ?, ?, ?, ?, ?)", values)
    designate_gateway(db, gateway_machine(db), ctx.timestamp)
    if not settings.school_sign_in:
        end_grants(db, "kind", DeviceKind.SCHOOL_ACCOUNT)
    return RuleResult(
        values,
        Changes.SCHOOL | Changes.PEOPLE,
        count=settings.gateway_enabled + 2 * settings.school_sign_in,
        subject=settings.page_url or settings.url,
    )


@query
def get_access_settings(db: Database) -> list[AccessSettings]:
    """Return one row, which has the defaults if no administrator has changed them."""
    return fetch_rows(AccessSettings, db.execute("SELECT * FROM school_access")) or [AccessSettings()]


def gateway_machine(db: Database) -> int | None:
    """Return the machine that is designated as the gateway, or None while home access is off."""
    (settings,) = get_access_settings(db)
    return settings.machine if settings.gateway_enabled else None

"""Decrypt per-student overrides (extensions and exemptions) and resolve which are in effect.

Course staff can decrypt all overrides, teaching assistants those of their group, and students their own. The
local node cannot decrypt them, so they are passed to each query that needs them and never stored.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.client.errors import ClientError
from lms_desktop.client.keys.encryption import OverrideContent
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.overrides import (
    MAX_ACCOMMODATIONS,
    Accommodation,
    Accommodations,
    ExtensionPermit,
    OverrideRow,
    list_override_ids,
)
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.years import ALL_COURSES, CourseScope


@dataclass(frozen=True, slots=True)
class DecryptedOverride:
    """An override's row and its decrypted content."""

    row: OverrideRow
    content: OverrideContent

    @property
    def target(self) -> tuple[int, int]:
        """The (assignment id, student id) pair that the override applies to."""
        return self.row.assignment, self.content.student


@dataclass(frozen=True, slots=True)
class Overrides:
    """The overrides that the user can decrypt.

    Attributes:
        history: All of them, in log order.
        effective: The one in effect for each (assignment id, student id).
    """

    history: tuple[DecryptedOverride, ...]
    effective: dict[tuple[int, int], DecryptedOverride]

    def visible_history(self, session: Session) -> tuple[DecryptedOverride, ...]:
        """Return `history` to be shown. A student gets no reason that staff have replaced or withdrawn."""
        if session.person.role is not Role.STUDENT:
            return self.history
        return tuple(map(self._without_replaced_reasons, self.history))

    def _without_replaced_reasons(self, override: DecryptedOverride) -> DecryptedOverride:
        content = override.content
        current = self.effective.get(override.target)
        if current is None or content.extension_reason != current.content.extension_reason:
            content = replace(content, extension_reason="")
        if current is None or content.exemption_reason != current.content.exemption_reason:
            content = replace(content, exemption_reason="")
        return DecryptedOverride(override.row, content)

    @property
    def accommodations(self) -> Accommodations:
        """The effective extensions and exemptions, in the form that queries accept.

        Raises:
            ClientError: There are more than a query can take. Leaving some out would change grades.
        """
        if len(self.effective) > MAX_ACCOMMODATIONS:
            raise ClientError(
                _(
                    "Your courses have too many extensions and exemptions to load. Ask an administrator to "
                    "remove you from the staff of old courses."
                )
            )
        return tuple(
            Accommodation(*target, override.content.until, override.content.exempt, override.content.resubmit)
            for target, override in self.effective.items()
        )


class _OwnOverrides(dict[tuple[int, int], DecryptedOverride]):
    """A student's effective overrides in all the scopes that their session has loaded, by target."""


async def load_overrides(session: Session, scope: CourseScope = ALL_COURSES) -> Overrides:
    """Load and decrypt the overrides in those of the user's courses that are in `scope`.

    Raises:
        SignedOutError: There are overrides, but the session has no keys.
    """
    listed = await session.query(list_override_ids, session.person.number, scope=scope)
    if not listed:
        return Overrides((), {})
    await session.wait_for_keys()
    decrypted = await session.decryptor.decrypt_overrides(
        [row.override for row in listed], as_student=session.person.role is Role.STUDENT
    )
    current_ids = {row.override: row.assignment for row in listed}
    history = [
        DecryptedOverride(replace(row, assignment=current_ids[row.override]), content)
        for row, content in decrypted
    ]
    effective = resolve_effective(history)
    if session.person.role is Role.STUDENT:
        # Each presentation replaces the last, which a screen with another scope may still need.
        known = session.feature_state(_OwnOverrides)
        known.update(effective)
        in_log_order = sorted(known.values(), key=lambda each: each.row.position)
        assigned = (each for each in in_log_order if not each.content.exempt)
        await session.link.present_permits(
            tuple((each.row.override, each.content.until or 0, each.content.secret) for each in assigned)
        )
    return Overrides(tuple(history), effective)


async def load_accommodations(session: Session, scope: CourseScope = ALL_COURSES) -> Accommodations:
    """Load the effective extensions and exemptions in the user's courses, for queries in that `scope`."""
    return (await load_overrides(session, scope)).accommodations


def resolve_effective(history: Iterable[DecryptedOverride]) -> dict[tuple[int, int], DecryptedOverride]:
    """Return the override in effect for each (assignment id, student id), given a history in log order.

    An override takes effect only if it replaces the one that was in effect. One based on a stale override is
    ignored, as are its successors. A student whose keys were reset cannot decrypt the start of the chain, so
    the first override they can decrypt is accepted whatever it replaces.
    """
    effective: dict[tuple[int, int], DecryptedOverride] = {}
    stale: set[int] = set()  # superseded or ignored
    for override in history:
        replaces = override.content.replaces
        if stale & {replaces, override.row.override} or (replaces is None and override.target in effective):
            stale.add(override.row.override)
            continue
        effective[override.target] = override
        if replaces is not None:
            stale.add(replaces)
    return effective


async def get_permit_if_closing(session: Session, row: AssignmentRow) -> ExtensionPermit | None:
    """Return the proof of the student's extension, if a command that is sent now might need it.

    Attaching the proof discloses the extension, so otherwise the result is None.

    The command may take a while to commit, and an offline node may not know that the assignment has closed.
    """
    may_close = row.availability.has_closed(await session.now_ms() + DAY)
    if may_close or not (await session.status()).quorum:
        return await get_own_permit(session, row.assignment)
    return None


async def get_own_permit(session: Session, assignment: int) -> ExtensionPermit | None:
    """Return the proof of extension that lets the student submit after closing, or None without one."""
    override = (await load_overrides(session)).effective.get((assignment, session.person.number))
    if override is None or override.content.until is None:
        return None
    return ExtensionPermit(override.row.override, override.content.until, override.content.secret)

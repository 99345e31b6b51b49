"""Decides whether a school may write something yet, while its computers are being updated.

Every computer must be able to read what is stored, so a new command, field or value waits until the school's
rules version has reached the one that introduced it.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import FeatureUnavailableError
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetStatus
from lms_desktop.school.machines.machines import RulesSupportRow, list_rules_support
from lms_desktop.wire import RULES_VERSION, required_version

MAX_NAMES = 12


@dataclass(frozen=True, slots=True)
class RulesGate:
    """A school's rules version, and the newest that each of its machines and guest rooms supports."""

    version: int = 1
    support: tuple[RulesSupportRow, ...] = ()

    def allows(self, value: object) -> bool:
        """Return whether the school may write a record type, or all that a value contains."""
        return required_version(value) <= self.version

    def require(self, value: object) -> None:
        """Raise `FeatureUnavailableError`, which names the computers to update, unless `allows`."""
        if not self.allows(value):
            needed = required_version(value)
            raise FeatureUnavailableError(format_names(row for row in self.support if row.rules < needed))


async def load_rules_gate(link: Link, version: int) -> RulesGate:
    """Return the gate of a school with this rules version. The web page is not told the computers' names."""
    if version >= RULES_VERSION or (link.node is not None and link.node.remote):
        return RulesGate(version)
    status = await link.call(GetStatus())
    return RulesGate(version, tuple(await link.query(list_rules_support, status.timestamp_ms)))


def format_names(rows: Iterable[RulesSupportRow]) -> str:
    """List the first `MAX_NAMES` machines and guest rooms for a message."""
    names = [
        _("the disk image for “{label}”").format(label=row.name) if row.is_room else row.name for row in rows
    ]
    return ", ".join(names if len(names) <= MAX_NAMES else [*names[:MAX_NAMES], f"+{len(names) - MAX_NAMES}"])

"""The progress of a software update across the school's machines."""

from dataclasses import dataclass

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.machines.lifecycle import RulesUpgrade, get_school
from lms_desktop.school.machines.machines import RulesSupportRow, list_rules_support


@dataclass(frozen=True, slots=True)
class UpdateProgress:
    """The rules version in force, and the newest that each machine and room of guest computers supports."""

    rules_version: int = 1
    support: tuple[RulesSupportRow, ...] = ()

    @property
    def newest(self) -> int:
        """The newest rules version that is in force or installed anywhere."""
        return max([self.rules_version, *(row.rules for row in self.support)])

    @property
    def holding_back(self) -> tuple[RulesSupportRow, ...]:
        """The machines and guest rooms that delay an upgrade, because they lack the next rules version."""
        return tuple(row for row in self.support if row.rules <= self.rules_version < self.newest)

    @property
    def stopped(self) -> tuple[RulesSupportRow, ...]:
        """The machines and guest rooms that cannot sync, because they lack the rules version in force."""
        return tuple(row for row in self.support if row.rules < self.rules_version)

    @property
    def can_force(self) -> bool:
        """Whether the next rules version can be activated now, because every storage node supports it."""
        return self.rules_version < self.newest and not any(row.storage_node for row in self.holding_back)


async def load_update_progress(session: Session) -> UpdateProgress:
    """Read the progress from the ledger, so it includes machines that are off."""
    (school,) = await session.query(get_school)
    support = await session.query(list_rules_support, (await session.status()).timestamp_ms)
    return UpdateProgress(school.rules_version, tuple(support))


async def upgrade_rules_version(session: Session) -> WriteResult:
    """Activate the newest rules that all storage nodes support. Other machines stop syncing until updated.

    Raises:
        NodeRequestError: A storage node lacks the next version.
        CommandRejectedError: The user is not an administrator.
    """
    progress = await load_update_progress(session)
    if not progress.can_force:
        raise NodeRequestError(
            "needed",
            _("There are no new features that all storage computers support."),
            hint=_("Update LMS Desktop on the storage computers first."),
        )
    target = min((row.rules for row in progress.support if row.storage_node), default=progress.newest)
    label = _("New features enabled")
    for version in range(progress.rules_version + 1, target):  # The ledger takes one step at a time.
        await session.send(RulesUpgrade(version), label=label)
    return await session.send(RulesUpgrade(target), label=label)

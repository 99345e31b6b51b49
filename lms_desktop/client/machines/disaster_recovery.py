"""Disaster recovery: start a new epoch from this machine after quorum is permanently lost."""

from dataclasses import dataclass

from lms_desktop.client.errors import InvalidInputError, NodeRequestError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.local import GetIdentity, GetRecoveryPreview, RecoverSchool
from lms_desktop.school.machines.lifecycle import SchoolRecovery
from lms_desktop.school.machines.machines import MachineRegistration, list_machines
from lms_desktop.school.people.people import Role
from lms_desktop.trust.genesis import FirstMachine

MAX_LISTED_MACHINES = 3
"""How many of the machines with a longer log than this one are named in the warning."""


@dataclass(frozen=True, slots=True)
class RecoveryPlan:
    """What disaster recovery from this machine would keep and lose.

    Attributes:
        epoch: The current epoch.
        last_index: The last log index on this machine.
        ahead: (name, log index) of the machines known to have more, highest index first.
        seen_index: The highest index in the administrator's own checkpoint, or 0.
        pending: The number of commands in the outbox, which survive recovery.
        machines: (ID, name) of the other members, which stay unless they are retired.
        proof: The node's proof, to be included in the recovery command.
        holds_lost_entries: Most voters were rolled back, and this machine has what they lost.
        recoverable: How many entries they lost.
        entries_since: How many entries they have committed since the rollback.
    """

    epoch: int
    last_index: int
    ahead: tuple[tuple[str, int], ...]
    seen_index: int
    pending: int
    machines: tuple[tuple[int, str], ...]
    proof: bytes
    holds_lost_entries: bool = False
    recoverable: int = 0
    entries_since: int = 0

    @property
    def warning(self) -> str:
        """The headline warning for the administrator."""
        if self.holds_lost_entries:
            return _(
                "Most storage computers were rolled back to an earlier state. This computer still has "
                "the records they lost."
            )
        return _("Only continue if most storage computers are permanently lost.")

    @property
    def lost_count(self) -> int:
        """The number of log entries that are known to exist but are not on this machine."""
        return max(
            0, self.seen_index - self.last_index, *(index - self.last_index for _name, index in self.ahead)
        )

    def describe_consequences(self) -> tuple[str, ...]:
        """Return the paragraphs that an administrator must read before confirming."""
        return (
            *(self._describe_rollback() if self.holds_lost_entries else self._describe_loss()),
            *([self._describe_pending()] if self.pending else []),
            self._describe_other_machines(),
        )

    def _describe_rollback(self) -> tuple[str, ...]:
        restored = ngettext(
            "{count} lost record will be restored on all computers.",
            "{count} lost records will be restored on all computers.",
            self.recoverable,
        ).format(count=self.recoverable)
        orphaned = ngettext(
            "{count} record written since the rollback will be set aside. Students' work is resubmitted "
            "automatically, and staff are asked to restore their own changes.",
            "{count} records written since the rollback will be set aside. Students' work is resubmitted "
            "automatically, and staff are asked to restore their own changes.",
            self.entries_since,
        ).format(count=self.entries_since)
        return (*([restored] if self.recoverable else []), *([orphaned] if self.entries_since else []))

    def _describe_loss(self) -> tuple[str, ...]:
        known = (
            ngettext(
                "At least {count} record is missing from this computer and will be lost.",
                "At least {count} records are missing from this computer and will be lost.",
                self.lost_count,
            ).format(count=self.lost_count)
            if self.lost_count
            else _("No records are known to be missing from this computer.")
        )
        return (
            _("This computer has everything up to record {last}.").format(last=self.last_index),
            known,
            *(
                self._describe_machine_ahead(name, index - self.last_index)
                for name, index in self.ahead[:MAX_LISTED_MACHINES]
            ),
            *([self._describe_checkpoint()] if self.seen_index > self.last_index else []),
            _(
                "Any later changes that never reached this computer will also be lost. Receipts remain "
                "valid: students' apps report lost submissions automatically, and resubmitted work keeps "
                "its original time."
            ),
            _("If you can turn on most of the storage computers instead, nothing will be lost."),
        )

    def _describe_pending(self) -> str:
        return ngettext(
            "{count} pending change on this computer will sync automatically.",
            "{count} pending changes on this computer will sync automatically.",
            self.pending,
        ).format(count=self.pending)

    def _describe_other_machines(self) -> str:
        return _(
            "The other computers rejoin automatically when they are turned on. Their old data is set "
            "aside, not deleted."
        )

    def _describe_machine_ahead(self, name: str, extra: int) -> str:
        return ngettext(
            "“{name}” had {count} more record than this computer when last seen. If you can turn it on, "
            "the record will be copied here automatically.",
            "“{name}” had {count} more records than this computer when last seen. If you can turn it on, "
            "they will be copied here automatically.",
            extra,
        ).format(name=name, count=extra)

    def _describe_checkpoint(self) -> str:
        return _(
            "You have used a computer that had everything up to record {seen}. Try turning that computer "
            "on first."
        ).format(seen=self.seen_index)


async def plan_recovery(session: Session) -> RecoveryPlan:
    """Work out what disaster recovery from this machine would keep and lose. Changes nothing.

    Raises:
        NodeRequestError: The cluster is healthy, or the user is not an administrator.
    """
    if session.person.role is not Role.ADMINISTRATOR:
        raise NodeRequestError("not_allowed", _("Only an administrator can recover the school."))
    preview = await session.link.call(GetRecoveryPreview(session.person.number))
    local_id = await _local_machine_id(session)
    rows = await session.query(list_machines)
    names = {row.machine: row.name for row in rows}
    rollback = (await session.status()).majority_rollback
    holds_lost_entries = rollback is not None and rollback.is_local
    checkpoint = session.checkpoints.highest_seen
    others = tuple(
        (row.machine, row.name) for row in rows if row.active and not row.is_guest and row.machine != local_id
    )
    return RecoveryPlan(
        preview.epoch,
        preview.last_index,
        tuple(
            (names[peer.machine], peer.index)
            for peer in preview.ahead
            if peer.machine in names and not holds_lost_entries
        ),
        checkpoint.index if checkpoint is not None and checkpoint.epoch == preview.epoch else 0,
        preview.pending,
        others,
        preview.proof,
        holds_lost_entries,
        preview.lost_entries,
        preview.entries_since,
    )


async def recover_school(
    session: Session, *, plan: RecoveryPlan, typed_name: str, retire: tuple[int, ...] = ()
) -> None:
    """Start the next epoch on this machine. Returns once the node has accepted the command.

    Args:
        typed_name: The school's name, typed as confirmation.
        retire: The IDs of machines to drop from the cluster.

    Raises:
        InvalidInputError: `typed_name` does not match.
        NodeRequestError: The node rejected the command.
    """
    if typed_name.strip() != session.school:
        raise InvalidInputError(
            _("The school name does not match."),
            location=typed_name,
            hint=_("Type it exactly: {school}").format(school=session.school),
        )
    retained = tuple(number for number, _name in plan.machines if number not in retire)
    identity = await session.link.call(GetIdentity())
    command = build_recovery_command(
        plan.epoch + 1, await _local_machine_id(session), identity, plan.proof, retained
    )
    envelope = session.sign(session.keys, session.new_command_id(), command)
    await session.link.call(RecoverSchool(envelope.raw))


def build_recovery_command(
    epoch: int, machine: int, identity: FirstMachine, proof: bytes, retained: tuple[int, ...] = ()
) -> SchoolRecovery:
    """Build the command that an administrator signs to start an epoch.

    Args:
        machine: This machine's ID in the new epoch.
        identity: Its name, address and public keys.
        retained: The IDs of other machines that remain members.
    """
    return SchoolRecovery(epoch, machine, MachineRegistration.from_machine(identity), proof, retained)


async def _local_machine_id(session: Session) -> int:
    machine = (await session.link.hello()).machine
    if machine is None:
        raise NodeRequestError("not_ready", _("This computer does not belong to a school."))
    return machine

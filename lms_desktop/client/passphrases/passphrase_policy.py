"""Declares the commands for which a window asks for the passphrase again.

They could take over the school or destroy its records. `tests/client/test_passphrase_policy.py` lists all the
others, so that every new command needs a decision.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Final

from lms_desktop.client.session import Role, Session
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.audit.retention import RetentionSet
from lms_desktop.school.courses.key_holders import CourseConfirmKit, CourseRepairKeys
from lms_desktop.school.gradebook.calendar import YearFinish
from lms_desktop.school.machines.lifecycle import SchoolEdit
from lms_desktop.school.machines.machines import GuestTokenAdd, MachineUpdate, TokenAdd, list_machines
from lms_desktop.school.paper.placements import PileDelete
from lms_desktop.school.people.people import (
    PersonAdd,
    PersonInvite,
    PersonRow,
    PersonSetActive,
    PersonSetRole,
    get_person,
)
from lms_desktop.school.people.recovery_kit import KitConfirm, KitRegister, KitReplace, KitSuspend
from lms_desktop.school.report_cards.class_teachers import (
    ClassTeachersClear,
    ClassTeachersSet,
    RecordsKeeperSet,
)
from lms_desktop.school.report_cards.closed_terms import TermClose, TermReopen
from lms_desktop.school.report_cards.seals import CardWithdraw
from lms_desktop.school.schema import Command
from lms_desktop.school.year_archives import YearFilesFree

Condition = Callable[[Session, Sequence[Any]], Awaitable[bool]]
"""Receives all the commands of one kind that are about to be sent together."""


async def _always(session: Session, commands: Sequence[Command]) -> bool:
    return True


async def _adds_staff(session: Session, commands: Sequence[PersonAdd]) -> bool:
    return any(command.role is not Role.STUDENT for command in commands)


async def _load_people(
    session: Session, commands: Sequence[PersonInvite | PersonSetActive]
) -> list[PersonRow]:
    return [row for command in commands for row in await session.query(get_person, command.person)]


async def _affects_staff(session: Session, commands: Sequence[PersonSetActive]) -> bool:
    return any(row.role is not Role.STUDENT for row in await _load_people(session, commands))


def is_sensitive_reset(people: Sequence[PersonRow]) -> bool:
    """Return whether resetting these people affects staff, or revokes the keys of several students."""
    return any(row.role is not Role.STUDENT for row in people) or sum(row.has_signed_in for row in people) > 1


async def _resets_staff_or_several(session: Session, commands: Sequence[PersonInvite]) -> bool:
    return is_sensitive_reset(await _load_people(session, commands))


async def _starts_keeping_codes(session: Session, commands: Sequence[SchoolEdit]) -> bool:
    return not session.keep_invitation_codes and any(command.keep_invitation_codes for command in commands)


async def _changes_machine_roles(session: Session, commands: Sequence[MachineUpdate]) -> bool:
    storage_nodes = {row.machine for row in await session.query(list_machines) if row.storage_node}
    return any(
        command.retire
        or command.gpu_host is not None
        or command.storage_node not in (None, command.machine in storage_nodes)
        for command in commands
    )


PASSPHRASE_CONDITIONS: Final[Mapping[type[Command], Condition]] = {
    CardWithdraw: _always,
    ClassTeachersClear: _always,
    ClassTeachersSet: _always,
    CourseConfirmKit: _always,
    CourseRepairKeys: _always,
    GuestTokenAdd: _always,
    KitConfirm: _always,
    KitRegister: _always,
    KitReplace: _always,
    KitSuspend: _always,
    MachineUpdate: _changes_machine_roles,
    PersonAdd: _adds_staff,
    PersonInvite: _resets_staff_or_several,
    PersonSetActive: _affects_staff,
    PersonSetRole: _always,
    PileDelete: _always,
    Purge: _always,
    RecordsKeeperSet: _always,
    RetentionSet: _always,
    SchoolEdit: _starts_keeping_codes,
    TermClose: _always,
    TermReopen: _always,
    TokenAdd: _always,
    YearFilesFree: _always,
    YearFinish: _always,
}


async def needs_passphrase(session: Session, commands: Sequence[Command]) -> bool:
    """Return whether the user must enter the passphrase before these commands are sent."""
    for kind in PASSPHRASE_CONDITIONS.keys() & set(map(type, commands)):
        if await PASSPHRASE_CONDITIONS[kind](session, [each for each in commands if type(each) is kind]):
            return True
    return False

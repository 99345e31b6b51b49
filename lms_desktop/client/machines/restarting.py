"""Restart the school from this machine, where too few of its keepers will ever come back."""

from dataclasses import dataclass

from lms_desktop.client.errors import BadInput, NodeRefused
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import GetRestartFacts, Identify, RestartSchool
from lms_desktop.school.machines import MachineFacts, MachineRow
from lms_desktop.school.people import Role
from lms_desktop.school.school import SchoolRestart
from lms_desktop.translation import _, ngettext
from lms_desktop.trust.genesis import FirstMachine

NAMED = 3
"""So many of the machines that have more are named: whoever switches those on has all."""


@dataclass(frozen=True, slots=True)
class Outlook:
    """What a restart would keep and lose. This machine's records end at `last`;
    machines of the names in `ahead` were heard to have them up to an entry beyond, the furthest first, and
    this person saw them up to `seen` (0: never), as their app remembers. `waiting` things written here
    go on by themselves. `machines` come along, as (number, name), unless named otherwise. `has_more`: most
    keepers were set back, and this machine has what they lost, so many records (`forgotten`); `since` then so
    many were written without those."""

    epoch: int
    last: int
    ahead: tuple[tuple[str, int], ...]
    seen: int
    waiting: int
    machines: tuple[tuple[int, str], ...]
    proof: bytes
    has_more: bool = False
    forgotten: int = 0
    since: int = 0

    @property
    def warning(self) -> str:
        """When to do this, and when not."""
        if self.has_more:
            return _("Most keepers were put back to an earlier day. This machine still has what they lost.")
        return _("Do this only if most keepers will never come back.")

    @property
    def lost(self) -> int:
        """Records that are known to have been made and are not here."""
        return max(0, self.seen - self.last, *(index - self.last for _name, index in self.ahead))

    def sentences(self) -> tuple[str, ...]:
        """What an administrator must have read."""
        return (
            *(self._won_and_lost() if self.has_more else self._lost()),
            *([self._what_waits()] if self.waiting else []),
            self._who_follows(),
        )

    def _won_and_lost(self) -> tuple[str, ...]:
        """Where this machine has more than the school."""
        won = ngettext(
            "{count} record that they lost comes back everywhere.",
            "{count} records that they lost come back everywhere.",
            self.forgotten,
        ).format(count=self.forgotten)
        aside = ngettext(
            "{count} record was written without them since: it is set aside. What students handed in "
            "meanwhile goes in again by itself; staff are asked to restore their own changes.",
            "{count} records were written without them since: they are set aside. What students handed in "
            "meanwhile goes in again by itself; staff are asked to restore their own changes.",
            self.since,
        ).format(count=self.since)
        return (*([won] if self.forgotten else []), *([aside] if self.since else []))

    def _lost(self) -> tuple[str, ...]:
        known = (
            ngettext(
                "{count} record is known to have been made and is not on this machine: it is lost.",
                "{count} records are known to have been made and are not on this machine: they are lost.",
                self.lost,
            ).format(count=self.lost)
            if self.lost
            else _("No record is known to be missing on this machine.")
        )
        return (
            _("This machine has everything up to record {last}.").format(last=self.last),
            known,
            *(self._who_has_more(name, index - self.last) for name, index in self.ahead[:NAMED]),
            *([self._what_was_seen()] if self.seen > self.last else []),
            _(
                "What other machines accepted later, without this one hearing of it, is lost as well. "
                "Receipts of lost work stay good: the apps of its students claim it by themselves, and where "
                "it is handed in again, its first time counts."
            ),
            _("If most keepers can be switched on instead, do that: then nothing is lost."),
        )

    def _what_waits(self) -> str:
        return ngettext(
            "{count} thing written here still waits; it goes on by itself.",
            "{count} things written here still wait; they go on by themselves.",
            self.waiting,
        ).format(count=self.waiting)

    def _who_follows(self) -> str:
        return _(
            "The other machines follow by themselves as soon as they are on. What they hold is kept beside "
            "their data, never deleted."
        )

    def _who_has_more(self, name: str, more: int) -> str:
        return ngettext(
            "“{name}” was heard to have {count} record more than this machine. It may only have to be "
            "switched on: then the record comes here by itself, and you need not lose it.",
            "“{name}” was heard to have {count} records more than this machine. It may only have to be "
            "switched on: then they come here by themselves, and you need not lose them.",
            more,
        ).format(name=name, count=more)

    def _what_was_seen(self) -> str:
        return _(
            "You have seen the school up to record {seen} yourself. The machine where you saw that may only "
            "have to be switched on."
        ).format(seen=self.seen)


async def outlook(session: Session) -> Outlook:
    """Ask what a restart would mean. Raises NodeRefused where the school takes changes, or the person may
    not."""
    if session.person.role is not Role.ADMINISTRATOR:
        raise NodeRefused("not_allowed", _("Only an administrator restarts the school."))
    facts = await session.link.call(GetRestartFacts(session.person.number))
    here = await _here(session)
    rows = await session.query(MachineRow, "machines")
    names = {row.machine: row.name for row in rows}
    forgotten = (await session.status()).forgotten
    has_more = forgotten is not None and forgotten.here
    seen = session.checkpoints.seen
    others = tuple(
        (row.machine, row.name) for row in rows if row.active and not row.guest and row.machine != here
    )
    return Outlook(
        facts.epoch,
        facts.last,
        tuple(
            (names[each.machine], each.index)
            for each in facts.ahead
            if each.machine in names and not has_more
        ),
        seen.index if seen is not None and seen.epoch == facts.epoch else 0,
        facts.waiting,
        others,
        facts.proof,
        has_more,
        facts.forgotten,
        facts.since,
    )


async def restart_school(
    session: Session, *, outlook: Outlook, typed_name: str, retire: tuple[int, ...] = ()
) -> None:
    """Begin the school's next epoch on this machine; returns once its node has the order. `typed_name` must
    be the school's name; the machines of `retire` do not come along.

    Raises BadInput, NodeRefused.
    """
    if typed_name.strip() != session.school:
        raise BadInput(
            _("This is not the school's name."),
            where=typed_name,
            next_step=_("Type it exactly: {school}").format(school=session.school),
        )
    along = tuple(number for number, _name in outlook.machines if number not in retire)
    here = await session.link.call(Identify())
    command = restart_command(outlook.epoch + 1, await _here(session), here, outlook.proof, along)
    envelope = session.sign(session.keys, session.new_place(), command)
    await session.link.call(RestartSchool(envelope.raw))


def restart_command(
    epoch: int, machine: int, here: FirstMachine, proof: bytes, along: tuple[int, ...] = ()
) -> SchoolRestart:
    """What an administrator signs to begin an epoch on this machine, which is that principal."""
    return SchoolRestart(epoch, machine, MachineFacts.of(here), proof, along)


async def _here(session: Session) -> int:
    machine = (await session.link.hello()).machine
    if machine is None:
        raise NodeRefused("not_ready", _("This machine belongs to no school."))
    return machine

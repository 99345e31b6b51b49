"""Machines: which are on, what they hold, who tried to join, and the files with which they join.

Whether they may be shut down is worked out here from what they tell of themselves; so is what is told of the
school's clock.
"""

import asyncio
import contextlib
import time
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.errors import BadInput, NodeRefused, NodeUnreachable
from lms_desktop.client.files import documents
from lms_desktop.client.link import Link
from lms_desktop.client.session import Sent, Session
from lms_desktop.config import MAX_SEEDS, Provisioning, Seed
from lms_desktop.protocol.local import (
    AskTutor,
    ListMachines,
    ListTutors,
    MachineSeen,
    NodeStatus,
    ReadAnswer,
    Rebuild,
    StopNode,
    TutorState,
)
from lms_desktop.protocol.peers import Attempt
from lms_desktop.protocol.tutor import SAMPLE_COURSE, Answered, Busy, Failed, Token
from lms_desktop.school import limits
from lms_desktop.school.deadlines import DAY, HOUR, MINUTE, clock_text, span
from lms_desktop.school.machines import MachineRow, MachineSet, RoomTokenAdd, TokenAdd, TokenRevoke, TokenRow
from lms_desktop.school.schema import Command
from lms_desktop.school.school import ClockRow, RulesRaise, SchoolRow
from lms_desktop.translation import N_, _, ngettext, overheard
from lms_desktop.trust.asks import ID_BYTES, Answer, Ask
from lms_desktop.trust.keyring import new_token, token_keys
from lms_desktop.trust.primitives import random_bytes

TUTOR_S = 5.0
VOTERS = ("leader", "voter")
DAY_MS = 24 * 60 * 60 * 1000
SAMPLE_QUESTION = N_("Where does a river begin?")
SAMPLE_WAIT_MS = 2_000


@dataclass(frozen=True, slots=True)
class MachinesOverview:
    """The school's machines by name, who else tried to connect, and where the machine stands that was asked.

    `tutors` are those of the machines that answer for all. `clock` says where the school's time is, or was,
    ahead. `outdated` names the machines that lack rules of the school which this one knows: they hold once
    all know them.
    """

    machines: tuple[MachineSeen, ...]
    attempts: tuple[Attempt, ...]
    status: NodeStatus
    tutors: tuple[TutorState, ...] = ()
    clock: str = ""
    outdated: tuple[str, ...] = ()

    @property
    def members(self) -> tuple[MachineSeen, ...]:
        """The machines that are in the school still."""
        return tuple(row for row in self.machines if row.active)

    def tutor_on(self, machine: MachineSeen) -> TutorState | None:
        """How the tutor is that this machine runs for all; None where it runs none."""
        return next((tutor for tutor in self.tutors if tutor.number == machine.machine), None)


async def machines_page(session: Session, *, ask_tutor: bool = True) -> MachinesOverview:
    """How this machine's node sees the school's machines now. `ask_tutor`: how the tutors are too, which may
    take seconds."""
    status, found = await session.status(), await session.link.call(ListMachines())
    machines = tuple(sorted(found.machines, key=lambda row: row.name.casefold()))
    (school,), node = await session.query(SchoolRow, "school"), session.link.node
    is_newer = node is not None and node.rules_version > school.rules_version
    tutors: tuple[TutorState, ...] = ()
    if ask_tutor and any(row.gpu_host for row in machines):
        with contextlib.suppress(NodeUnreachable, NodeRefused):
            told = await session.link.call(ListTutors(), timeout_s=TUTOR_S)
            tutors = tuple(replace(each, words=overheard(each.words)) for each in told)
    return MachinesOverview(
        machines,
        found.refused,
        status,
        tutors,
        (await school_clock(session.link, status)).words,
        tuple(row.name for row in machines if is_newer and row.active and row.rules <= school.rules_version),
    )


def can_spare(page: MachinesOverview, machine: MachineSeen) -> bool:
    """Whether enough of the machines that decide are on for the class to write without this one."""
    voters = [row for row in page.machines if row.role in VOTERS]
    left = sum(row.online and row.machine != machine.machine for row in voters)
    return machine.role not in VOTERS or left > len(voters) // 2


async def make_provisioning(
    session: Session,
    *,
    destination: Path,
    label: str = "",
    uses: int = 30,
    days: int = 7,
    guests: bool = False,
) -> Path:
    """Write a provisioning file: cluster id, seed addresses with their keys, an expiring token, which lets
    a number of machines join, or with `guests` all seats of a room that is reset at boot, each for a day.

    Raises Refused, and NodeRefused while the class cannot list the token.
    """
    machines = [row for row in await session.query(MachineRow, "machines") if row.active and not row.guest]
    seeds = sorted(machines, key=lambda row: (not row.keeper, row.machine))[:MAX_SEEDS]
    if not 1 <= uses <= limits.TOKEN_USES or days < 1:
        raise BadInput(
            _("A file lets 1 to {TOKEN_USES} machines join, for at least a day.").format(
                TOKEN_USES=limits.TOKEN_USES
            ),
            where="uses",
        )
    token = new_token()
    signing, curve = token_keys(token)
    expires = await session.now_ms() + days * DAY_MS
    command: Command = TokenAdd(label or _("Lab machines"), signing.public, curve.public, uses, expires)
    if guests:
        command = RoomTokenAdd(label or _("Guest seats"), signing.public, curve.public, expires)
    sent = await session.send(command, label=_("Provisioning file"))
    if sent.waiting:
        raise NodeRefused(
            "no_quorum",
            _("The school's computers cannot list the new token at present, so the file would not work yet."),
            next_step=_("Switch on more machines and make the file again."),
        )
    file = Provisioning(
        session.cluster_id,
        tuple(Seed(row.host, row.port, row.files_port, row.curve_public) for row in seeds),
        token,
        guests,
        expires=expires,
    )
    return await asyncio.to_thread(documents.write_file, destination, file.to_json())


async def provisioning_files(session: Session) -> tuple[TokenRow, ...]:
    """The files that may still let a machine in, the newest first."""
    now = await session.now_ms()
    return tuple(
        row
        for row in await session.query(TokenRow, "tokens")
        if row.active and row.expires > now and (row.uses is None or row.used < row.uses)
    )


async def revoke_provisioning(session: Session, *, token: int) -> Sent:
    """End a provisioning file: it lets nobody in any more. Machines that joined with it stay; guest seats of
    its room go within a day, and cannot come back."""
    return await session.send(TokenRevoke(token), label=_("End of a provisioning file"))


async def rename_machine(session: Session, *, machine: int, name: str) -> Sent:
    """Give a machine another name. Raises BadInput for one that no replica would take, Refused."""
    return await session.send(
        MachineSet(machine, name.strip(), None, None, False), label=_("Name of a machine")
    )


async def set_keeper(session: Session, *, machine: int, keeper: bool) -> Sent:
    """Tag or untag a machine that stays on and keeps its disk."""
    return await session.send(MachineSet(machine, None, keeper, None, False), label=_("Keeper tag"))


async def set_gpu_host(session: Session, *, machine: int, on: bool) -> Sent:
    """Tag or untag a machine that runs the tutor for all the others: its worker starts, or stops."""
    return await session.send(MachineSet(machine, None, None, on, False), label=_("GPU host tag"))


async def remove_machine(session: Session, *, machine: int) -> Sent:
    """Take a machine out of the school, for good: to come back it joins anew.

    Raises Refused, and NodeRefused for one without which the class could never write again: the machines
    that are left could not agree to go on without it.
    """
    page = await machines_page(session, ask_tutor=False)
    found = next((row for row in page.machines if row.machine == machine), None)
    if found is not None and _has_more(found, page):
        raise NodeRefused(
            "forgotten",
            _("{name} has records that most other keepers lost.").format(name=found.name),
            next_step=_("Restart the school from that computer: then all have them again."),
        )
    if found is not None and page.status.quorum and not can_spare(page, found):
        raise NodeRefused(
            "needed",
            _("Without {name} too few keepers are on, and the school could take no more changes.").format(
                name=found.name
            ),
            next_step=_(
                "Make it no longer a keeper, wait until it is shown as a workstation, then remove it."
            ),
        )
    return await session.send(MachineSet(machine, None, None, None, True), label=_("Removal of a machine"))


async def rebuild(session: Session) -> None:
    """Let this machine's node fetch the school's records anew from the others, by an order that the
    administrator signs; what it holds is kept beside. Raises NodeRefused where too few others are on."""
    await session.order(Rebuild())


async def raise_rules(session: Session) -> Sent:
    """Let the next version of the school's rules hold now: machines that lack it stop until they are updated.

    Raises Refused.
    """
    (school,) = await session.query(SchoolRow, "school")
    return await session.send(RulesRaise(school.rules_version + 1), label=_("New functions for the school"))


async def stop_node(session: Session) -> None:
    """Stop this machine's node, by an order that the administrator signs."""
    await session.order(StopNode())


@dataclass(frozen=True, slots=True)
class MayShutDown:
    """One sentence; `safe` None where there is nothing to shut down."""

    safe: bool | None
    text: str


@dataclass(frozen=True, slots=True)
class RoomAnswer:
    """`text` says yes or not yet, and why; `awaited` names the machines to switch on or to leave on,
    `unheard` those that may hold work too."""

    safe: bool
    text: str
    awaited: tuple[str, ...]
    unheard: tuple[str, ...]


def of_machine(machine: MachineSeen, page: MachinesOverview) -> MayShutDown:
    """Whether nothing is lost, and nobody has to wait, without this machine."""
    if not machine.online:
        return MayShutDown(None, "")
    if machine.unsafe:
        return MayShutDown(False, _("No: {held}").format(held=_held(machine.unsafe)))
    if _has_more(machine, page):
        return MayShutDown(False, _("No: others need it"))
    if can_spare(page, machine):
        return MayShutDown(True, _("Yes"))
    return MayShutDown(False, _("No: work would wait"))


def _has_more(machine: MachineSeen, page: MachinesOverview) -> bool:
    """Whether the machine has records that most other keepers lost."""
    lost = page.status.forgotten
    return lost is not None and lost.machine == machine.name


def before_removal(machine: MachineSeen) -> str:
    """What would be cut off with this machine, as far as known; empty where nothing is."""
    if not machine.unsafe:
        return ""
    return _(
        "{name} holds {held} that may be nowhere else. Leave it on until it is safe to shut down: else that "
        "goes in only if the machine joins again."
    ).format(name=machine.name, held=_count(machine.unsafe))


def of_room(page: MachinesOverview) -> RoomAnswer:
    """Whether every machine of the school may be shut down now, all together."""
    holding = [item for item in page.members if item.unsafe]
    lines = tuple(
        _("{name} holds {held}").format(name=item.name, held=_count(item.unsafe))
        if item.online
        else _("{name} is off and held {held} when it was last heard: switch it on").format(
            name=item.name, held=_count(item.unsafe)
        )
        for item in holding
    )
    unheard = tuple(item.name for item in page.members if not item.online and item.last_seen_ms is None)
    unknown = ""
    if unheard:
        names = ", ".join(unheard)
        unknown = " " + _("Not heard since this computer was started: {names}.").format(names=names)
    if not lines:
        text = _("Yes, for the computers that were heard.") if unheard else _("Yes, all work is safe.")
        return RoomAnswer(True, text + unknown, (), unheard)
    keepers = tuple(item.name for item in page.machines if item.keeper and not item.online)
    off = tuple(item.name for item in holding if not item.online and item.name not in keepers)
    text = _("Not yet: {what}.").format(what="; ".join(lines))
    return RoomAnswer(False, text + unknown, (*off, *keepers), unheard)


def _held(number: int) -> str:
    return _("holds {held}").format(held=_count(number))


def _count(number: int) -> str:
    return ngettext("{n} piece of work", "{n} pieces of work", number).format(n=number)


TOLD_MS = 14 * DAY
"""For so long it is told that the clock was set right."""


@dataclass(frozen=True, slots=True)
class SchoolClock:
    """`words` are empty where there is nothing to tell; `ahead`: it still is."""

    words: str = ""
    ahead: bool = False


async def school_clock(link: Link, status: NodeStatus) -> SchoolClock:
    """Ask the node, whose `status` is known. Raises ClientError."""
    found = await link.query(SchoolRow, "school")
    if not found:
        return SchoolClock()
    zone, now = found[0].zone, int(time.time() * 1000) + status.ahead_ms
    if status.stamp_ms > now + 3 * MINUTE:
        return SchoolClock(
            _(
                "The school's time is ahead, because its computers' clocks were: it stands at {time}. Work "
                "that is handed in before then may show as late."
            ).format(time=clock_text(status.stamp_ms, zone)),
            ahead=True,
        )
    corrections = await link.query(ClockRow, "clocks")
    if not corrections or corrections[0].stamp < now - TOLD_MS:
        return SchoolClock()
    last = corrections[0]
    unit = HOUR if last.ahead >= HOUR else MINUTE
    return SchoolClock(
        _(
            "The computers' clocks were ahead by {span}, and the school's time with them. It was set right "
            "on {time}, and so were the times noted meanwhile."
        ).format(
            span=span(0, round(last.ahead / unit) * unit, "UTC"),
            time=clock_text(last.stamp, zone),
        )
    )


@dataclass(frozen=True, slots=True)
class SampleAnswer:
    """What the tutor wrote or quoted; the seconds until its first words, and until the end."""

    text: str
    first_s: float
    whole_s: float


async def ask_sample(session: Session, *, machine: int) -> SampleAnswer:
    """Ask that machine's tutor about a text that every tutor brings along; nothing is kept.

    Raises NodeRefused where it does not answer, NodeUnreachable.
    """
    ask = Ask(
        author=session.person.number,
        course=SAMPLE_COURSE,
        assignment=0,
        ask_id=random_bytes(ID_BYTES),
        time_ms=await session.now_ms(),
        text=_(SAMPLE_QUESTION),
    ).sign(session.cluster_id, session.keys.signing)
    began = time.monotonic()
    await session.link.call(AskTutor(ask.raw, machine))
    first_s, after = 0.0, 0
    while True:
        for update in await session.link.call(ReadAnswer(ask.ask_id, after, SAMPLE_WAIT_MS)):
            after, now = after + 1, time.monotonic() - began
            match update:
                case Token():
                    first_s = first_s or now
                case Answered(answer=raw):
                    return SampleAnswer(Answer.parse(raw).text, first_s or now, now)
                case Failed(words=words):
                    raise NodeRefused("no_tutor", overheard(words))
                case Busy():
                    raise NodeRefused("busy", _("Too many questions wait for the tutor"))

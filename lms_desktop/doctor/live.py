"""What the running node says of the school, asked over the local link.

Who is on and hears whom, clocks, versions, dropped messages, the backup, the tutor.
"""

import asyncio
import time
from dataclasses import dataclass
from pathlib import Path

import psutil

from lms_desktop import __version__
from lms_desktop.client.errors import ClientError, NodeRefused
from lms_desktop.client.link import Link
from lms_desktop.client.machines.diagnostics import Finding, Health
from lms_desktop.client.machines.machines import SchoolClock, school_clock
from lms_desktop.node.backup.plan import OVERDUE_MS
from lms_desktop.node.consensus.judge import ASTRAY_MS
from lms_desktop.node.links import transport
from lms_desktop.node.machine.folder import file_system
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import (
    GetBackupState,
    GetTutorState,
    Identify,
    ListDropped,
    ListHeardBy,
    ListMachines,
    MachineSeen,
    NodeInfo,
    NodeStatus,
    Status,
)
from lms_desktop.school.school import SchoolRow
from lms_desktop.translation import _, ngettext

NOTED_MS = 5_000
ASK_S = 5.0
ASKED = 200
VOTERS = ("leader", "voter")
ORDINARY = ("not sent", "no address", "not a member", "failed", "too many requests", "unknown verb")
"""Why messages are dropped on any day: machines go off, join, are removed, or are newer."""


EXAMINED = frozenset((Alarm.BACKUP, Alarm.CLOCK, Alarm.DROPPED))
"""Alarms whose cause has findings of its own."""


@dataclass(frozen=True, slots=True)
class Live:
    """The node's answers, once it has said hello."""

    info: NodeInfo
    status: NodeStatus
    address: tuple[str, int, int]
    school: SchoolRow | None
    machines: tuple[MachineSeen, ...]
    clock: SchoolClock = SchoolClock()  # noqa: RUF009  # frozen


async def ask(link: Link) -> Live:
    """Ask who and how the node is. Raises ClientError."""
    info = await link.hello(timeout_s=ASK_S)
    status = await link.call(Status(), timeout_s=ASK_S)
    here = await link.call(Identify(), timeout_s=ASK_S)
    address = (here.host, here.port, here.files_port)
    if info.machine is None:
        return Live(info, status, address, None, ())
    seen = await link.call(ListMachines(), timeout_s=ASK_S)
    schools = await link.query(SchoolRow, "school")
    return Live(
        info,
        status,
        address,
        schools[0] if schools else None,
        seen.machines,
        await school_clock(link, status),
    )


def about(live: Live) -> list[Finding]:
    """School, quorum, versions, clocks, and machines whose records differ."""
    return [*_versions(live), *_school(live), *_clocks(live), *_school_clock(live), *_differing(live)]


def alarms(status: NodeStatus) -> list[Finding]:
    """What the node itself raises, but for what is examined here."""
    return [
        Finding(
            raised.alarm.value,
            Health.NOTE if raised.alarm.copes else Health.FAULT,
            raised.words,
            raised.remedy,
        )
        for raised in status.shown_alarms
        if raised.alarm not in EXAMINED
    ]


def _differing(live: Live) -> list[Finding]:
    """Of the other machines: what this one's own alarms say of itself has findings of its own."""
    return [
        Finding(
            "divergence",
            Health.FAULT,
            _("The records of {name} differ from the others' at entry {index}.").format(
                name=each.name, index=each.differs
            ),
            _(
                "Keep its data folder, run the doctor there, and let it fetch everything anew, on its own "
                "screen (Machines) or by: lms-desktop admin rebuild."
            ),
        )
        for each in live.machines
        if each.differs and each.active and each.machine != live.info.machine
    ]


def _versions(live: Live) -> list[Finding]:
    found = []
    if live.info.version == __version__:
        found.append(
            Finding(
                "version", Health.OK, _("The service runs version {version}.").format(version=__version__)
            )
        )
    else:
        found.append(
            Finding(
                "version",
                Health.NOTE,
                _("The service runs version {node}, this program is {app}.").format(
                    node=live.info.version, app=__version__
                ),
                _("Restart the service after an update, or update the older of the two."),
            )
        )
    differing = sorted(
        f"{each.name}: {each.version}"
        for each in live.machines
        if each.online and each.version and each.version != live.info.version
    )
    if differing:
        found.append(
            Finding(
                "version",
                Health.NOTE,
                _("Other machines run other versions: {names}.").format(names=", ".join(differing[:10])),
                _("Update them when the room is free; the school works meanwhile."),
            )
        )
    return found


def _school(live: Live) -> list[Finding]:
    if live.info.machine is None:
        waits = live.status.role == "joining"
        return [
            Finding(
                "school",
                Health.NOTE,
                _("This machine is joining a school.")
                if waits
                else _("This machine belongs to no school yet."),
                _("It goes on trying. Check that a machine of the school is on, and the provisioning file.")
                if waits
                else _("Join a school with a provisioning file, or create one."),
            )
        ]
    epoch = live.school.epoch if live.school is not None else 0
    found = [
        Finding(
            "school",
            Health.OK,
            _(
                "Machine {number} of the school {school}, epoch {epoch}; role {role}, {applied} records."
            ).format(
                number=live.info.machine,
                school=(live.info.cluster_id or b"").hex()[:16],
                epoch=epoch,
                role=live.status.role,
                applied=live.status.applied,
            ),
        )
    ]
    removed = live.status.removed  # its alarm tells
    if not live.status.quorum and not removed:
        found.append(
            Finding(
                "quorum",
                Health.FAULT,
                _("The school takes no changes now."),
                live.status.awaits.words if live.status.awaits else _("Run the doctor again in a moment."),
            )
        )
    elif live.status.quorum:
        found.append(Finding("quorum", Health.OK, _("The school takes changes.")))
    if live.status.unsafe:
        n = live.status.unsafe
        found.append(
            Finding(
                "work",
                Health.NOTE,
                ngettext(
                    "{n} piece of work is on this machine only.",
                    "{n} pieces of work are on this machine only.",
                    n,
                ).format(n=n),
                _("It goes in once this machine has joined again.")
                if removed
                else _("Keep it on until they are handed over."),
            )
        )
    return found


def _school_clock(live: Live) -> list[Finding]:
    words = live.clock.words
    if live.clock.ahead:
        fix = _(
            "Switch the keepers on and set their clocks, best by the network (NTP). Once most have had the "
            "same time for some minutes, the school's follows by itself."
        )
        return [Finding("time", Health.FAULT, words, fix)]
    fix = _("Let all of them set their clocks by the network (NTP).")
    return [Finding("time", Health.NOTE, words, fix)] if words else []


def _clocks(live: Live) -> list[Finding]:
    others = [
        each for each in live.machines if each.online and each.machine != live.info.machine and each.version
    ]
    if not others:
        return [Finding("clock", Health.UNKNOWN, _("No other machine is heard to compare the clock with."))]
    astray = [each for each in others if abs(each.ahead_ms) > ASTRAY_MS]
    if len(astray) * 2 > len(others):
        seconds = round(abs(sorted(each.ahead_ms for each in astray)[len(astray) // 2]) / 1000)
        return [
            Finding(
                "clock",
                Health.FAULT,
                _("This machine's clock differs by {n} s from most others.").format(n=seconds),
                _("Set it, best by the network (NTP); until then this machine does not lead."),
            )
        ]
    if astray:
        names = ", ".join(sorted(f"{each.name} ({each.ahead_ms / 1000:+.0f} s)" for each in astray))
        return [
            Finding(
                "clock",
                Health.FAULT,
                _("The clocks of other machines are wrong: {names}.").format(names=names),
                _("Set them, best by the network (NTP)."),
            )
        ]
    worst = max(abs(each.ahead_ms) for each in others)
    if worst > NOTED_MS:
        return [
            Finding(
                "clock",
                Health.NOTE,
                _("The clocks of the machines differ by up to {n} s.").format(n=round(worst / 1000)),
                _("Let all of them set their clocks by the network (NTP)."),
            )
        ]
    return [Finding("clock", Health.OK, _("The clock agrees with that of the other machines."))]


async def who_hears_whom(link: Link, live: Live) -> list[Finding]:
    """Each voter and each other machine must hear one another, but for the leader: few tell it."""
    online = [each for each in live.machines if each.online][:ASKED]
    names = {each.machine: each.name for each in online}

    async def heard_by(machine: int) -> set[int] | None:
        try:
            heard = await link.call(ListHeardBy(machine), timeout_s=ASK_S)
        except ClientError:
            return None
        return {
            each.machine for each in heard if each.silent_ms is not None and each.silent_ms < ASK_S * 1000
        }

    answers = dict(zip(names, await asyncio.gather(*map(heard_by, names)), strict=True))
    found = [
        Finding(
            "network",
            Health.FAULT,
            _("{name} is heard, but does not answer on its files port.").format(name=names[machine]),
            _("Let its files port through in the firewalls. Run: lms-desktop doctor {name}").format(
                name=names[machine]
            ),
        )
        for machine, answer in answers.items()
        if answer is None
    ]
    for each in online:
        answer = answers[each.machine]
        if answer is None:
            continue
        missed = [
            other.name
            for other in online
            if other is not each and other.machine not in answer and _must_hear(each, other)
        ]
        if missed:
            found.append(
                Finding(
                    "network",
                    Health.FAULT,
                    _("{name} does not hear: {missed}.").format(name=each.name, missed=", ".join(missed)),
                    _("Let both ports through between them, in both directions."),
                )
            )
    if not found:
        found.append(
            Finding(
                "network",
                Health.OK,
                ngettext(
                    "{n} machine is on, and all that must hear each other do.",
                    "{n} machines are on, and all that must hear each other do.",
                    len(online),
                ).format(n=len(online)),
            )
        )
    off = sorted(each.name for each in live.machines if not each.online and each.active)
    if off:
        found.append(
            Finding(
                "network",
                Health.NOTE,
                _("Not heard: {names}.").format(names=", ".join(off[:30])),
                _("If one of them is on, run: lms-desktop doctor NAME"),
            )
        )
    return found


def _must_hear(one: MachineSeen, other: MachineSeen) -> bool:
    """Whether `other` tells `one` each few seconds how it is (`node.feed.gossip`)."""
    return one.role == "voter" or other.role in VOTERS or (one.role == "leader" and other.keeper)


async def dropped_messages(link: Link) -> list[Finding]:
    """What this run of the node dropped because no machine in order sends it, or no program on this one."""
    found = [
        _dropped(each.reason, each.count) if each.of_machines else _dropped_of_apps(each.count)
        for each in await link.call(ListDropped(), timeout_s=ASK_S)
        if each.count and each.reason not in ORDINARY
    ]
    return found or [Finding("messages", Health.OK, _("All messages that came here were in order."))]


def _dropped(reason: str, count: int) -> Finding:
    words = {
        transport.UNKNOWN_VERSION: (
            ngettext(
                "{n} message of another machine was of a version that this one does not speak.",
                "{n} messages of other machines were of a version that this one does not speak.",
                count,
            ),
            _("Update LMS Desktop on the machines whose version is older: Machines lists them."),
        ),
        transport.OTHER_SCHOOL: (
            ngettext(
                "{n} message was of another school, though its machine is one of this school.",
                "{n} messages were of another school, though their machines are of this school.",
                count,
            ),
            _(
                "A disk was copied between schools: reset that machine (node --reset-identity), then let it "
                "join."
            ),
        ),
        transport.OTHER_EPOCH: (
            ngettext(
                "{n} message was of the school as it was before it was restored or restarted, or after.",
                "{n} messages were of the school as it was before it was restored or restarted, or after.",
                count,
            ),
            _("Let machines that did not come along join again, with a new provisioning file."),
        ),
        transport.SUPERSEDED: (
            ngettext(
                "{n} message was of an earlier run of a machine: its disk was set back, or copied.",
                "{n} messages were of earlier runs of machines: a disk was set back, or copied.",
                count,
            ),
            _(
                "It comes back by itself. A machine that is reset at each start should be a guest seat: let "
                "it join with a room's provisioning file."
            ),
        ),
    }
    text, fix = words.get(
        reason,
        (
            ngettext(
                "{n} message of another machine was dropped ({reason}).",
                "{n} messages of other machines were dropped ({reason}).",
                count,
            ),
            _(
                "If their number grows, a machine of the school runs something else than LMS Desktop, or is "
                "broken: stop it, and look at its log."
            ),
        ),
    )
    return Finding("messages", Health.NOTE, text.format(n=count, reason=reason), fix)


def _dropped_of_apps(count: int) -> Finding:
    return Finding(
        "messages",
        Health.NOTE,
        ngettext(
            "{n} message of a program on this computer was no request that the service knows.",
            "{n} messages of programs on this computer were no requests that the service knows.",
            count,
        ).format(n=count),
        _("Close LMS Desktop here and open it again; if it comes back, update it."),
    )


async def backup(link: Link) -> list[Finding]:
    """When the school was last saved off the room from this machine."""
    try:
        state = await link.call(GetBackupState(), timeout_s=ASK_S)
    except NodeRefused:  # this machine has no school
        return []
    made, last = state.made, state.last
    if not state.folder:
        if last is not None and int(time.time() * 1000) - last.made_ms <= OVERDUE_MS:
            return [
                Finding("backup", Health.OK, _("{machine} makes the backups.").format(machine=last.machine))
            ]
        if state.elsewhere:
            return [Finding("backup", Health.OK, _("Another machine makes the backups."))]
        return [
            Finding(
                "backup",
                Health.NOTE,
                _("This machine makes no backup of the school."),
                _("Choose a folder or share for it on one machine: Backup, or lms-desktop admin backup."),
            )
        ]
    if made is None:
        words = state.words or _("No backup was made yet.")
        return [Finding("backup", Health.FAULT, words, _("Check the folder, then back up now."))]
    age = int(time.time() * 1000) - made.made_ms
    days = age // 86_400_000
    text = ngettext("The last backup is {n} day old.", "The last backup is {n} days old.", days).format(
        n=days
    )
    if age > OVERDUE_MS:
        return [
            Finding(
                "backup",
                Health.FAULT,
                f"{text} {state.words}".strip(),
                _("Check the backup's folder, then back up now."),
            )
        ]
    partitions = psutil.disk_partitions(all=True)
    own = file_system(link.data, partitions)
    if own is not None and own == file_system(Path(state.folder), partitions):
        return [
            Finding(
                "backup",
                Health.NOTE,
                _("{text} It lies on the same disk as this machine's own records.").format(text=text),
                _("If it fails both are gone: connect the disk or share that is meant, or choose one."),
            )
        ]
    if missing := made.covers.missing:
        lacks = ngettext("{n} file is not in it.", "{n} files are not in it.", missing).format(n=missing)
        keeper = _("Only a keeper has all that is handed in: let one make the backups.")
        return [Finding("backup", Health.NOTE, f"{text} {lacks}", keeper)]
    return [Finding("backup", Health.OK, text)]


async def tutor(link: Link) -> list[Finding]:
    """Whether the tutor answers here."""
    try:
        state = await link.call(GetTutorState(0), timeout_s=ASK_S)
    except ClientError:
        return [Finding("tutor", Health.UNKNOWN, _("The tutor's state is not told."))]
    if state.state in ("down", "unreachable"):
        words = state.words or _("The tutor does not answer.")
        return [Finding("tutor", Health.FAULT, words, _("Look at the log of its machine."))]
    if not state.engine:
        return [
            Finding(
                "tutor", Health.NOTE, _("No tutor runs here now."), _("It starts with the first question.")
            )
        ]
    return [
        Finding(
            "tutor", Health.OK, _("The tutor answers ({engine}).").format(engine=state.model or state.engine)
        )
    ]

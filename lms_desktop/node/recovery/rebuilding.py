"""A machine whose records differ: what shows it is kept, and when an administrator orders it
(`Rebuild`), the node begins again in a new incarnation and fetches them anew; its ledger is kept beside.

In its new incarnation a machine does not vote at first, so the others have to be a majority without it. It
asks them.

From before it asks, it says itself that it does not stay. So of several that are ordered to begin again the
last to ask counts none of the others, and those that it counts remain. Of two that wait for each other the
one with the higher number gives up.

Evidence lies in folders of its own, a few of them: the newest, and always the first of this incarnation,
which ends with a rebuild.
"""

import asyncio
import json
import logging
import time
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import Any, Final

from lms_desktop import __version__, files
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import PeerError, RequestRefused
from lms_desktop.node.feed.gossip import Gossip
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.machine.folder import dated, replace_file
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.recovery.aside import ask_to_follow
from lms_desktop.protocol.alarms import Alarm, Duty
from lms_desktop.protocol.local import Rebuild
from lms_desktop.protocol.peers import StaysVoter
from lms_desktop.school import rulebook
from lms_desktop.translation import N_

KEPT: Final = 8
"""Folders of evidence."""
REPORT: Final = "report.json"
LOOK_S: Final = 0.1
_log = logging.getLogger(__name__)


class Rebuilding:
    """For one node; call `tick` every second."""

    def __init__(
        self,
        me: ThisMachine,
        host: Host,
        gossip: Gossip,
        server: LocalServer,
        begin_again: Callable[[], None],
    ) -> None:
        self._me = me
        self._host = host
        self._gossip = gossip
        self._begin_again = begin_again
        self._kept: set[Alarm] = set()
        self._leaving = asyncio.Lock()
        """Held from the order on, and for good unless this machine stays after all."""
        server.on(Rebuild, self._rebuild)
        host.links.serve(StaysVoter, lambda *_: self._host.votes and not self._leaving.locked())

    def tick(self) -> None:
        """Keep the evidence of an alarm that tells of records which may be broken, once a run."""
        unsound = {raised.alarm: raised.words for raised in self._host.alarms if raised.alarm.unsound}
        new = {alarm.value: words for alarm, words in unsound.items() if alarm not in self._kept}
        if new:
            self._kept |= unsound.keys()
            try:
                keep(self._me.folder, self._facts(new))
            except OSError as error:
                _log.warning("the evidence of differing records cannot be kept: %s", error)

    def _facts(self, alarms: dict[str, str]) -> dict[str, Any]:
        """What this machine holds where it differs, and what others said that they hold there."""
        ledger, proof = self._host.ledger, self._host.fitness.divergence
        applied = self._host.storage.entry(ledger.applied)
        return {
            "alarms": alarms,
            "machine": self._host.machine,
            "incarnation": self._me.identity.incarnation.hex(),
            "epoch": ledger.epoch,
            "program": __version__,
            "rules": rulebook.newest_rules(),
            "applied": ledger.applied,
            "committed": self._host.raft.commit,
            "last": self._host.storage.last_index,
            "head": ledger.head.hex(),
            "digest": ledger.digest.hex(),
            "entry": None
            if applied is None
            else [
                *(applied.index, applied.term, applied.type, applied.stamp),
                *(applied.payload.hex(), applied.head.hex()),
            ],
            "other_leader": None if proof is None else [proof.leader, proof.index, proof.theirs.hex()],
            "others": {
                machine: [claim.index, claim.head.hex(), claim.digest.hex()]
                for machine, claim in self._gossip.differing.items()
            },
        }

    async def _rebuild(self, _: Rebuild) -> None:
        """Raises RequestRefused where too few others stay."""
        if Alarm.LOST_RECORDS in self._host.alarms:
            raise RequestRefused(
                "forgotten",
                N_(
                    "One machine still has records that the school lost: nothing is rebuilt"
                    " until they are back"
                ),
                next_step=N_("Restart the school from that machine. The others then follow by themselves."),
            )
        await self._leaving.acquire()
        try:
            await self._find_majority()
            ask_to_follow(self._me.folder, self._me.school)
        except BaseException:
            self._leaving.release()
            raise
        self._begin_again()

    async def _find_majority(self) -> None:
        """Ask until a majority stays, or it is clear that none will. Raises RequestRefused."""
        me, deadline = self._host.machine, time.monotonic() + self._host.timeouts.rebuild_quorum_timeout_s
        while True:
            voters = self._host.raft.voters
            others = [machine for machine in voters if machine != me and machine not in self._broken()]
            answers = await asyncio.gather(*map(self._ask, others))
            if 2 * answers.count(True) > len(voters):
                return
            leaving = [machine for machine, stays in zip(others, answers, strict=True) if stays is False]
            if time.monotonic() > deadline or min(leaving, default=me) < me:
                names = {each.number: each.name for each in self._host.ledger.machines()}
                raise _too_few([names.get(machine, str(machine)) for machine in leaving])
            await asyncio.sleep(LOOK_S)

    async def _ask(self, machine: int) -> bool | None:
        """Whether another voter stays; None where it does not answer."""
        try:
            return await self._host.links.request(
                machine, StaysVoter(), self._host.timeouts.rebuild_request_timeout_s
            )
        except PeerError:
            return None

    def _broken(self) -> Collection[int]:
        """Who differs from the majority. Where this machine itself does, or as many as do not, nobody is."""
        alarms = self._host.alarms
        return () if Alarm.SPLIT in alarms or not alarms.allow(Duty.ACCUSE) else self._gossip.differing


def _too_few(leaving: Sequence[str]) -> RequestRefused:
    """`leaving` names those that answer and do not stay."""
    if leaving:
        return RequestRefused(
            "no_quorum",
            N_("Another keeper still fetches its records anew, and without it too few others are on"),
            where=", ".join(leaving),
            next_step=N_("Wait until it votes again, then rebuild this machine."),
        )
    return RequestRefused(
        "no_quorum",
        N_("Too few other keepers are on for the school to go on without this machine meanwhile"),
        next_step=N_(
            "Switch on more keepers. If they will never come back, restart the school from a sound machine."
        ),
    )


def keep(folder: Path, facts: dict[str, Any], clock: Clock = SYSTEM) -> None:
    """Write what shows a difference, unless it was kept before, and delete what is one folder too many.
    Raises OSError."""
    known = {each: _read(each) for each in sorted(folder.glob("evidence-*"))}
    if any(_of(told) == _of(facts) for told in known.values()):
        return
    there = dated(folder / "evidence", clock)
    there.mkdir(mode=0o700)
    replace_file(there / REPORT, json.dumps(facts, indent=1).encode("ascii"), 0o600)
    first = next(
        (each for each, told in known.items() if told.get("incarnation") == facts["incarnation"]), None
    )
    older = [each for each in known if each not in (first, there)]
    for each in older[: max(0, len(older) - KEPT + 2)]:
        files.remove_folder(each)


def _read(evidence: Path) -> dict[str, Any]:
    """A report, empty where there is none, or a damaged one. Raises OSError."""
    try:
        found = json.loads(files.read(evidence / REPORT))
    except (FileNotFoundError, ValueError):
        return {}
    return found if isinstance(found, dict) else {}


def _of(facts: dict[str, Any]) -> list[Any]:
    """What it is the evidence of: after each start a machine comes to the same again."""
    alarms = facts.get("alarms")
    kinds = sorted(alarms) if isinstance(alarms, dict) else []
    return [kinds, *map(facts.get, ("incarnation", "applied", "head", "digest"))]

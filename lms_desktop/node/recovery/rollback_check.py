"""A voter whose disk was set back learns of it before it votes: others remember what was decided.

A row of computers may be put back to yesterday's image at once, a majority of the keepers among them. These
would elect each other, and go on without what came since. So a voter that starts, and hears nobody lead, asks
the other voters and some of the machines that do not vote for the last announcement whose entries they have,
which bears a voter's signature. What it lacks of that it is fed, and until then it elects nobody.

It waits some seconds for all voters, or a machine without a vote, and a minute for what is missing: where
nobody is on who has it, or a voter lied, the voters go on alone, and `forgotten` tells what was lost. A voter
that was set back alone gives up its vote instead (`renewal`): nobody may know all that it acknowledged.

Nor does it stand for election before it has heard another voter's clock: entries with a wrong time, which
that one refuses, would stay in its log, and nobody who lacks them could be elected.
"""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from random import Random
from typing import Final

from lms_desktop import files
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import PeerError
from lms_desktop.node.feed.feed import FeedServer
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.folder import replace_file
from lms_desktop.node.machine.loop import end
from lms_desktop.node.machine.runs import MAX_JUMP
from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.raft.types import Decided
from lms_desktop.protocol.peers import GetRemembered, Remembered
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.signed import HeadAnnouncement

FILE: Final = "announced"
ASKED: Final = 8
ANSWER_S: Final = 1.0
AGAIN_S: Final = 0.25
LOOK_S: Final = 0.05
FED_S: Final = 60.0
SAVE_S: Final = 30.0
_log = logging.getLogger(__name__)


def remembered(folder: Path) -> HeadAnnouncement | None:
    """The last announcement that was kept in this data folder. Raises OSError."""
    with contextlib.suppress(FileNotFoundError, TrustError):
        return HeadAnnouncement.parse(files.read(folder / FILE))
    return None


class RollbackCheck:
    """Both ends for one node, which `begin_again` lets open its folder anew."""

    def __init__(
        self, me: ThisMachine, host: Host, feed: FeedServer, begin_again: Callable[[], None]
    ) -> None:
        self._me = me
        self._host = host
        self._feed = feed
        self._begin_again = begin_again
        self._saved = feed.latest
        self._lacks = 0
        self._forgot: set[int] = set()
        """Machines that were heard from an earlier disk since anybody led, though they have caught up."""
        self._tasks: list[asyncio.Task[None]] = []
        host.links.serve(GetRemembered, self._answer)
        host.on_role_change(self._look_who_leads)
        host.fitness.asks = host.votes and len(host.voters) > 1

    def start(self) -> None:
        """Begin to ask, and to keep what is heard."""
        self._tasks = [asyncio.create_task(self._ask_on()), asyncio.create_task(self._keep())]

    async def close(self) -> None:
        """Stop; what was heard is written."""
        for task in self._tasks:
            await end(task)
        await self._save()

    # --- who remembers ---

    def _look_who_leads(self) -> None:
        if self._host.leader is not None:
            self._forgot.clear()

    def _answer(self, sender: Sender, _: GetRemembered) -> Remembered:
        links, latest, voters = self._host.links, self._feed.latest, self._host.voters
        run = links.latest_run(sender)
        if self._host.leader is None:
            self._forgot |= links.runs.set_back()
        most_forgot = len(self._forgot.intersection(voters)) >= majority(len(voters))
        return Remembered(run.boot, run.nonce, latest.raw if latest is not None else None, most_forgot)

    async def _keep(self) -> None:
        while True:
            await asyncio.sleep(SAVE_S)
            await self._save()

    async def _save(self) -> None:
        latest = self._feed.latest
        if latest is None or latest is self._saved:
            return
        try:
            await asyncio.to_thread(replace_file, self._me.folder / FILE, latest.raw, 0o600)
            self._saved = latest
        except OSError as error:
            _log.warning("%s cannot be written: %s", FILE, error)

    # --- who asks ---

    def _others(self) -> list[int]:
        """The other voters, and some machines that do not vote."""
        host = self._host
        voters = [each for each in host.voters if each != host.machine]
        active = {each.number for each in host.ledger.machines() if each.active}
        rest = sorted(active - set(host.voters))
        return [*voters, *Random().sample(rest, min(ASKED, len(rest)))]

    async def _ask_on(self) -> None:
        """Until it is clear what others remember, and another voter told the time; or somebody leads."""
        if self._host.fitness.asks and not await self._is_led():
            loop = asyncio.get_running_loop()
            give_up = loop.time() + self._host.timeouts.rollback_check_timeout_s
            while self._host.leader is None and loop.time() < give_up:
                others = self._others()
                answers = zip(others, await asyncio.gather(*map(self._ask, others)), strict=True)
                told = {machine: answer for machine, answer in answers if answer is not None}
                if self._was_set_back(told):
                    return
                if self._is_all(told) and self._host.fitness.clock.compared:
                    break
                await asyncio.sleep(AGAIN_S)
        self._host.fitness.asks = False
        await asyncio.sleep(FED_S)
        self._host.step(Decided(0, 0))

    async def _is_led(self) -> bool:
        """Whether somebody leads, who has time to say so: a school that goes on is not disturbed."""
        for _ in range(round(self._host.timeouts.rollback_leader_wait_s / LOOK_S)):
            if self._host.leader is not None:
                return True
            await asyncio.sleep(LOOK_S)
        return False

    async def _ask(self, machine: int) -> Remembered | None:
        with contextlib.suppress(PeerError):
            return await self._host.links.request(machine, GetRemembered(), ANSWER_S)
        return None

    def _is_all(self, told: Mapping[int, Remembered]) -> bool:
        """Whether enough have answered, and none knows a later start of this machine."""
        voters = set(self._host.voters)
        enough = told.keys() - voters or told.keys() >= voters - {self._host.machine}
        return bool(enough) and all(each.nonce == self._me.identity.nonce for each in told.values())

    def _was_set_back(self, told: Mapping[int, Remembered]) -> bool:
        """Whether this machine's disk was, with those of most voters: it then begins again as a voter."""
        identity, last = self._me.identity, self._host.raft.log.last.index
        missing = [
            (said, each)
            for each in told.values()
            if (said := self._host.ledger.announced(each.announced)) is not None and said.index > last
        ]
        if not missing:
            return False
        said = max((said for said, _ in missing), key=lambda said: said.index)
        if said.index > self._lacks:
            self._lacks = said.index
            _log.warning("this machine lacks what was decided, up to entry %d", said.index)
            self._host.step(Decided(said.term, said.index))
        boots = [each.boot for _, each in missing if each.most_forgot and each.nonce != identity.nonce]
        later = [boot for boot in boots if boot <= identity.boot + MAX_JUMP]
        if 2 * len(later) <= len(missing) or not self._do_voters_agree(told):
            return False
        _log.error("this machine's disk was set back, with those of most voters")
        identities.catch_up(self._me.folder, identity, max(later))
        self._begin_again()  # an earlier run is given nothing
        return True

    def _do_voters_agree(self, told: Mapping[int, Remembered]) -> bool:
        """Whether a voter says that most forgot, or most know no later start of this machine, and could elect
        it as it is. Else a pupil's machine could save the vote of one that was set back alone."""
        voters = self._host.voters
        theirs = [told[voter] for voter in voters if voter in told]
        unaware = 1 + sum(each.nonce == self._me.identity.nonce for each in theirs)
        return any(each.most_forgot for each in theirs) or unaware >= majority(len(voters))

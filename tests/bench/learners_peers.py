"""Hundreds of machines without a vote in one process, for `learners.Peers`: real messages over CURVE, nothing
stored.

Reads on standard input who they are, and who votes (JSON, one line), then plays them: each has connections to
all voters, tells those that do not lead of itself each second (a leader that votes alone too), lets itself be
fed by one of these where there is room, and says what it remembers; to all else that it is asked it has
nothing to say. Any further line is answered with how many are fed by voters.
"""

import asyncio
import json
import random
import sys
import time
from dataclasses import dataclass
from types import MappingProxyType

import psutil
import zmq

from lms_desktop import __version__
from lms_desktop.loop import SocketReader
from lms_desktop.node.errors import PeerError
from lms_desktop.node.feed import gossip
from lms_desktop.node.links.admission import FILES_DOMAIN, PEER_DOMAIN, Admission, AllowList
from lms_desktop.node.links.sockets import dialer, listener, send
from lms_desktop.node.links.transport import Caller
from lms_desktop.node.machine.loop import SYSTEM
from lms_desktop.protocol.calls import Call, reply
from lms_desktop.protocol.peers import (
    FedEntries,
    Feed,
    GetRemembered,
    Header,
    MachineStatus,
    Message,
    Remembered,
)
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from lms_desktop.trust.signed import HeadAnnouncement
from lms_desktop.trust.wire import decode, encode
from tests.bench.learners import Learner, Voter

AGAIN_S = 20.0


@dataclass
class Known:
    """What the voters told last: a machine that is fed has the same. `remembered`: what was announced before
    they were off."""

    remembered: bytes
    applied: int = 0
    head: bytes = bytes(32)
    digest: bytes = bytes(32)
    leader: int = 0


class Peer:
    """One machine."""

    def __init__(self, context: "zmq.Context[zmq.Socket[bytes]]", me: Learner, known: Known) -> None:
        self._me = me
        self._curve = CurveKeys(bytes.fromhex(me.curve))
        self._context = context
        self._known = known
        self._loop = asyncio.get_running_loop()
        self._socket, self._files = (
            listener(context, self._curve, domain, f"tcp://127.0.0.1:{port}", high_water=64)
            for domain, port in ((PEER_DOMAIN, me.port), (FILES_DOMAIN, me.files_port))
        )
        self._readers = (
            SocketReader(self._loop, self._socket, self._hear),
            SocketReader(self._loop, self._files, self._answer),
        )
        self.fed = False

    def _hear(self) -> None:
        frames = self._socket.recv_multipart(zmq.NOBLOCK)
        told = decode(Message, frames[2], limit=1 << 16)
        if isinstance(told, MachineStatus):
            if told.role == "leader":
                self._known.leader = decode(Header, frames[1][1:]).machine
            if told.applied > self._known.applied:
                self._known.applied, self._known.head, self._known.digest = (
                    told.applied,
                    told.head,
                    told.digest,
                )

    def _answer(self) -> None:
        route, header, raw = self._files.recv_multipart(zmq.NOBLOCK)
        asked = decode(Call, raw)
        answer: Remembered | tuple[()] = ()
        if bytes(asked.request) == encode(GetRemembered()):
            run = decode(Header, header[1:])
            answer = Remembered(run.boot, run.nonce, self._known.remembered or None, most_forgot=False)
        send(self._files, (route, header, reply(asked.number, answer)))

    async def play(self, school: bytes, boot: int, voters: list[Voter]) -> None:
        """Until cancelled."""
        life = bytes.fromhex(self._me.incarnation)
        self._header = Header(school, 1, self._me.machine, life, boot, random_bytes(16)).frame()
        self._links = {
            voter.machine: dialer(
                self._context,
                self._curve,
                bytes.fromhex(voter.curve_public),
                f"tcp://127.0.0.1:{voter.port}",
                high_water=64,
            )
            for voter in voters
        }
        await asyncio.sleep(random.random())
        await asyncio.gather(self._gossip(), self._be_fed(voters))

    async def _gossip(self) -> None:
        while True:
            known, now = self._known, time.time_ns() // 1_000_000
            here: tuple[str, int, int] = "127.0.0.1", self._me.port, self._me.files_port
            words = "learner", 0, 0, __version__, now  # who holds no submission will never vote
            status = MachineStatus(known.applied, known.head, known.digest, *words, *here, ())
            for voter, socket in self._links.items():
                if voter != known.leader or len(self._links) == 1:
                    send(socket, (self._header, encode(status)))
            await asyncio.sleep(gossip.PERIOD_S)

    async def _be_fed(self, voters: list[Voter]) -> None:
        while True:
            for voter in random.sample(voters, len(voters)):
                if voter.machine == self._known.leader:
                    continue
                place = f"tcp://127.0.0.1:{voter.files_port}"
                key = bytes.fromhex(voter.curve_public)
                caller = Caller(self._context, self._loop, self._curve, key, place)
                try:
                    await self._follow(caller)
                except PeerError:
                    pass
                finally:
                    self.fed = False
                    caller.close()
            await asyncio.sleep(AGAIN_S * random.uniform(0.5, 1.5))

    async def _follow(self, caller: Caller) -> None:
        """Until this voter sends it elsewhere."""
        after, head = self._known.applied, self._known.head
        while True:
            answer = await caller.request(self._header, Feed(after, head, 1_500, False), 3.0)
            if not isinstance(answer, FedEntries):
                return
            self.fed = True
            if answer.announcement is not None:
                said = HeadAnnouncement.parse(answer.announcement)
                after, head = said.index, said.head


async def main() -> None:
    order = json.loads(await asyncio.to_thread(sys.stdin.readline))
    voters = [Voter(**each) for each in order["voters"]]
    learners = [Learner(**each) for each in order["learners"]]
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    context.set(zmq.MAX_SOCKETS, 32 * len(learners))
    admission = Admission(context, asyncio.get_running_loop(), SYSTEM.utc_ms)
    keys = {bytes.fromhex(voter.curve_public): voter.machine for voter in voters}
    admission.allow(AllowList(MappingProxyType(keys)))
    known = Known(bytes.fromhex(order["remembered"]))
    peers = [Peer(context, each, known) for each in learners]
    school = bytes.fromhex(order["school"])
    playing = [asyncio.ensure_future(peer.play(school, order["boot"], voters)) for peer in peers]
    while await asyncio.to_thread(sys.stdin.readline):
        for task in playing:
            if task.done():
                task.result()
        print(json.dumps(sum(peer.fed for peer in peers)), flush=True)


if __name__ == "__main__":
    psutil.Process().nice(19)  # it stands for other machines: their work is not to slow the voters down
    asyncio.run(main())

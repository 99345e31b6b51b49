"""Simulate hundreds of learners in one process, with real CURVE messages but no storage.

The first line of standard input is JSON that describes the learners and voters. Each learner connects to
every voter and gossips its status once a second to the followers, or to the leader if it is the only voter.
It replicates from any follower that has capacity, answers rollback checks, and gives an empty response to all
other requests. Each further input line is answered with the number of learners that are replicating from a
voter.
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
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK
from lms_desktop.node.replication import gossip
from lms_desktop.node.transport.authenticator import FILES_DOMAIN, PEER_DOMAIN, AllowList, Authenticator
from lms_desktop.node.transport.peer_transport import RpcClient
from lms_desktop.node.transport.sockets import bind_router, connect_dealer, try_send
from lms_desktop.protocol.peers import (
    GetRollbackEvidence,
    Header,
    MachineStatus,
    Message,
    PulledEntries,
    PullEntries,
    RollbackEvidence,
)
from lms_desktop.protocol.rpc import Call, encode_reply
from lms_desktop.system.zmq_loop import SocketReader
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from lms_desktop.trust.signed import CommitAnnouncement
from lms_desktop.wire import decode, encode
from tests.bench.learners import Learner, Voter

RETRY_DELAY_S = 20.0


@dataclass
class SharedState:
    """The latest state reported by the voters, which every simulated learner claims as its own.

    `last_announcement` is the commit announcement from before the voters were stopped.
    """

    last_announcement: bytes
    applied: int = 0
    head: bytes = bytes(32)
    digest: bytes = bytes(32)
    leader: int = 0


class SimulatedLearner:
    """One learner's sockets, gossip loop and replication loop."""

    def __init__(
        self, context: "zmq.Context[zmq.Socket[bytes]]", learner: Learner, state: SharedState
    ) -> None:
        self._learner = learner
        self._curve = CurveKeys(bytes.fromhex(learner.curve))
        self._context = context
        self._state = state
        self._loop = asyncio.get_running_loop()
        self._socket, self._files = (
            bind_router(context, self._curve, domain, f"tcp://127.0.0.1:{port}", high_water=64)
            for domain, port in ((PEER_DOMAIN, learner.port), (FILES_DOMAIN, learner.files_port))
        )
        self._readers = (
            SocketReader(self._loop, self._socket, self._on_message),
            SocketReader(self._loop, self._files, self._on_request),
        )
        self.is_replicating = False

    def _on_message(self) -> None:
        frames = self._socket.recv_multipart(zmq.NOBLOCK)
        message = decode(Message, frames[2], limit=1 << 16)
        if isinstance(message, MachineStatus):
            if message.role == "leader":
                self._state.leader = decode(Header, frames[1][1:]).machine
            if message.applied > self._state.applied:
                self._state.applied, self._state.head, self._state.digest = (
                    message.applied,
                    message.head,
                    message.digest,
                )

    def _on_request(self) -> None:
        route, header, raw = self._files.recv_multipart(zmq.NOBLOCK)
        request = decode(Call, raw)
        response: RollbackEvidence | tuple[()] = ()
        if bytes(request.request) == encode(GetRollbackEvidence()):
            sender = decode(Header, header[1:])
            response = RollbackEvidence(
                sender.boot, sender.nonce, self._state.last_announcement or None, majority_rolled_back=False
            )
        try_send(self._files, (route, header, encode_reply(request.number, response)))

    async def run(self, cluster_id: bytes, boot: int, voters: list[Voter]) -> None:
        """Gossip and replicate until cancelled."""
        incarnation = bytes.fromhex(self._learner.incarnation)
        self._header = Header(
            cluster_id, 1, self._learner.machine, incarnation, boot, random_bytes(16)
        ).frame()
        self._links = {
            voter.machine: connect_dealer(
                self._context,
                self._curve,
                bytes.fromhex(voter.curve_public),
                f"tcp://127.0.0.1:{voter.port}",
                high_water=64,
            )
            for voter in voters
        }
        await asyncio.sleep(random.random())
        await asyncio.gather(self._gossip(), self._replicate(voters))

    async def _gossip(self) -> None:
        while True:
            state, now = self._state, time.time_ns() // 1_000_000
            address: tuple[str, int, int] = "127.0.0.1", self._learner.port, self._learner.files_port
            fields = "learner", 0, 0, __version__, now  # Holding no submissions rules out promotion.
            status = MachineStatus(state.applied, state.head, state.digest, *fields, *address, ())
            for voter, socket in self._links.items():
                if voter != state.leader or len(self._links) == 1:
                    try_send(socket, (self._header, encode(status)))
            await asyncio.sleep(gossip.GOSSIP_INTERVAL_S)

    async def _replicate(self, voters: list[Voter]) -> None:
        while True:
            for voter in random.sample(voters, len(voters)):
                if voter.machine == self._state.leader:
                    continue
                endpoint = f"tcp://127.0.0.1:{voter.files_port}"
                key = bytes.fromhex(voter.curve_public)
                caller = RpcClient(self._context, self._loop, self._curve, key, endpoint)
                try:
                    await self._follow(caller)
                except PeerError:
                    pass
                finally:
                    self.is_replicating = False
                    caller.close()
            await asyncio.sleep(RETRY_DELAY_S * random.uniform(0.5, 1.5))

    async def _follow(self, caller: RpcClient) -> None:
        """Fetch entries from one voter until it redirects this learner."""
        after, head = self._state.applied, self._state.head
        while True:
            response = await caller.request(self._header, PullEntries(after, head, 1_500, False), 3.0)
            if not isinstance(response, PulledEntries):
                return
            self.is_replicating = True
            if response.announcement is not None:
                announcement = CommitAnnouncement.parse(response.announcement)
                after, head = announcement.index, announcement.head


async def main() -> None:
    config = json.loads(await asyncio.to_thread(sys.stdin.readline))
    voters = [Voter(**spec) for spec in config["voters"]]
    learners = [Learner(**spec) for spec in config["learners"]]
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    context.set(zmq.MAX_SOCKETS, 32 * len(learners))
    admission = Authenticator(context, asyncio.get_running_loop(), SYSTEM_CLOCK.utc_ms)
    keys = {bytes.fromhex(voter.curve_public): voter.machine for voter in voters}
    admission.set_allow_list(AllowList(MappingProxyType(keys)))
    state = SharedState(bytes.fromhex(config["remembered"]))
    peers = [SimulatedLearner(context, spec, state) for spec in learners]
    cluster_id = bytes.fromhex(config["school"])
    tasks = [asyncio.ensure_future(peer.run(cluster_id, config["boot"], voters)) for peer in peers]
    while await asyncio.to_thread(sys.stdin.readline):
        for task in tasks:
            if task.done():
                task.result()
        print(json.dumps(sum(peer.is_replicating for peer in peers)), flush=True)


if __name__ == "__main__":
    psutil.Process().nice(19)  # These would be other machines, so they must not slow the voters.
    asyncio.run(main())

"""Fetches the voters' gossip for a machine that accepts no connections, such as a laptop on a VPN.

Without gossip it would consider every peer offline, and so download no files.
"""

import asyncio
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.protocol.peers import PolledStatus, PollStatus

REQUEST_TIMEOUT_S: Final = 2.0
RETRY_DELAY_S: Final = 2.0


class StatusPoller:
    """Polls the voters for their status while no peer can connect to this machine, and answers such polls.

    Storage nodes must accept connections.
    """

    def __init__(self, host: RaftHost, gossip: Gossip) -> None:
        self._host = host
        self._transport = host.transport
        self._gossip = gossip
        self._polls: dict[int, asyncio.Task[None]] = {}
        host.transport.on_request(
            PollStatus, lambda *_: PolledStatus(host.transport.header, gossip.local_status())
        )

    async def close(self) -> None:
        await cancel_and_wait(*self._polls.values())

    def tick(self) -> None:
        """Poll each voter if necessary. Call once a second."""
        host = self._host
        self._polls = {voter: poll for voter, poll in self._polls.items() if not poll.done()}
        if self._transport.is_known_reachable or host.is_voter or host.ledger.is_storage_node(host.machine):
            return
        for voter in set(host.voters) - self._polls.keys() - {host.machine}:
            self._polls[voter] = asyncio.create_task(self._poll(voter))

    async def _poll(self, voter: int) -> None:
        try:
            polled = await self._transport.request(voter, PollStatus(), REQUEST_TIMEOUT_S)
        except PeerError:
            await asyncio.sleep(RETRY_DELAY_S)
        else:
            self._transport.deliver_polled(voter, polled.header, polled.status)

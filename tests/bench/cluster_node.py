"""One node process of the `cluster` benchmark: the product's links, host, storage and local link, three
voters fixed.

    python -m tests.bench.cluster_node PLAN.json NUMBER

On its local link it answers `Propose`, after commit and apply, `GetLeader`, and `GetProgress`: the index
applied, and how late (ms) the loop ever was since the last question.
What is applied to is the opaque state machine or the ledger, as the plan says.
"""

import asyncio
import gc
import json
import signal
import sys
from pathlib import Path
from types import MappingProxyType
from typing import Any

import zmq

from lms_desktop.loop import selector_loop
from lms_desktop.node.consensus.applying import Applied, Result
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import RequestRefused
from lms_desktop.node.feed.upkeep import Upkeep
from lms_desktop.node.ledger.ledger import EntryOutcome as LedgerOutcome
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links.admission import Admission, AllowList
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.transport import PeerLinks
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.folder import DataFolder
from lms_desktop.node.machine.loop import SYSTEM
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.peers import Header, Peer
from tests.bench.opaque import Opaque
from tests.bench.plan import GetLeader, GetProgress, Machine, Plan, Propose


async def serve(plan: Plan, me: Machine, storage: Storage, folder: Path) -> None:
    """Run until SIGTERM."""
    loop = asyncio.get_running_loop()
    stop = asyncio.Event()
    loop.add_signal_handler(signal.SIGTERM, stop.set)
    identity = identities.start(folder)
    keys = {each.number: bytes.fromhex(each.curve_public) for each in plan.machines}
    servers = [Server(each.number, bytes.fromhex(each.incarnation)) for each in plan.machines]
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    admission = Admission(context, loop, SYSTEM.utc_ms)
    admission.allow(AllowList(MappingProxyType({key: number for number, key in keys.items()})))
    links = PeerLinks(context, admission, identity, SYSTEM.utc_ms)
    links.listen(f"tcp://127.0.0.1:{me.port}", f"tcp://127.0.0.1:{me.files_port}")
    links.introduce(Header(bytes(32), 1, me.number, identity.incarnation, identity.boot, identity.nonce))
    links.set_peers(
        {
            each.number: Peer(keys[each.number], "127.0.0.1", each.port, each.files_port)
            for each in plan.machines
            if each is not me
        }
    )
    opaque = plan.mode == "raw"
    machine = Opaque(storage.db, servers) if opaque else Ledger(storage.db, storage)
    ledger: Any = machine

    def failed(error: Exception) -> None:
        stop.set()

    host = Host(storage, ledger, Server(me.number, identity.incarnation), links, SYSTEM, failed)
    local = LocalServer(context, loop, identity.curve, folder)

    def propose(asked: Propose) -> asyncio.Future[int]:
        future: asyncio.Future[int] = loop.create_future()

        def done(result: Result) -> None:
            if isinstance(result, Applied):
                outcome = result.outcome
                future.set_result(outcome.code if isinstance(outcome, LedgerOutcome) else 0)
            else:
                future.set_exception(RequestRefused("not_accepted", result.reason))

        host.propose(asked.payload, done)
        return future

    lag = _Lag(loop)
    local.on(Propose, propose)
    local.on(GetLeader, lambda _: host.leader)
    local.on(GetProgress, lambda _: (machine.applied, lag.worst_ms()))
    host.start()
    upkeep = None
    if isinstance(machine, Ledger):  # the opaque entries have a chain of their own, which segments lack
        upkeep = Upkeep(host, stop.set)
        upkeep.start()
    local.announce()
    gc.freeze()
    await stop.wait()
    await local.close()
    lag.close()
    if upkeep is not None:
        await upkeep.close()
    await host.hand_over()
    host.close()
    await links.close()
    admission.close()
    context.destroy(linger=0)


class _Lag:
    """How late the loop calls what was to be called each 10 ms."""

    PERIOD_S = 0.01

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._worst = 0.0
        self._due = loop.time()
        self._called()

    def _called(self) -> None:
        self._worst = max(self._worst, self._loop.time() - self._due)
        self._due = self._loop.time() + self.PERIOD_S
        self._timer = self._loop.call_at(self._due, self._called)

    def worst_ms(self) -> int:
        worst, self._worst = self._worst, 0.0
        return round(worst * 1000)

    def close(self) -> None:
        self._timer.cancel()


def main() -> None:
    plan = Plan.from_json(json.loads(Path(sys.argv[1]).read_text(encoding="ascii")))
    me = next(each for each in plan.machines if each.number == int(sys.argv[2]))
    folder = DataFolder.open(Path(me.folder))
    storage = Storage.open(folder.path)
    with asyncio.Runner(loop_factory=selector_loop) as runner:
        runner.run(serve(plan, me, storage, folder.path))
    storage.close()
    folder.close()


if __name__ == "__main__":
    main()

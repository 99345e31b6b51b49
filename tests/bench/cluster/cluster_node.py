"""One node of the `cluster` benchmark: the real transport, Raft host and storage, with three fixed voters.

    python -m tests.bench.cluster.cluster_node PLAN.json NUMBER

It serves `Propose` (after commit and apply), `GetLeader` and `GetProgress` on the local link. The plan
selects either the opaque state machine or the real ledger.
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

from lms_desktop.node.consensus.apply_queue import ProposalApplied, ProposalResult
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import RequestRejectedError
from lms_desktop.node.ledger.ledger import EntryOutcome as LedgerOutcome
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.data_dir import DataDirectory
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK
from lms_desktop.node.replication.maintenance import LogMaintenance
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport.authenticator import AllowList, Authenticator
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.protocol.consensus import Server
from lms_desktop.protocol.peers import Header, Peer
from lms_desktop.system.zmq_loop import new_selector_loop
from tests.bench.cluster.opaque import OpaqueStateMachine
from tests.bench.cluster.plan import ClusterPlan, GetLeader, GetProgress, Machine, Propose


async def serve(plan: ClusterPlan, own: Machine, storage: LogStorage, folder: Path) -> None:
    """Run until SIGTERM."""
    loop = asyncio.get_running_loop()
    stop = asyncio.Event()
    loop.add_signal_handler(signal.SIGTERM, stop.set)
    identity = identities.start_boot(folder)
    keys = {member.number: bytes.fromhex(member.curve_public) for member in plan.machines}
    servers = [Server(member.number, bytes.fromhex(member.incarnation)) for member in plan.machines]
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    authenticator = Authenticator(context, loop, SYSTEM_CLOCK.utc_ms)
    authenticator.set_allow_list(AllowList(MappingProxyType({key: number for number, key in keys.items()})))
    transport = PeerTransport(context, authenticator, identity, SYSTEM_CLOCK.utc_ms)
    transport.listen(f"tcp://127.0.0.1:{own.port}", f"tcp://127.0.0.1:{own.files_port}")
    transport.set_header(
        Header(bytes(32), 1, own.number, identity.incarnation, identity.boot, identity.nonce)
    )
    transport.set_peers(
        {
            member.number: Peer(keys[member.number], "127.0.0.1", member.port, member.files_port)
            for member in plan.machines
            if member is not own
        }
    )
    opaque = plan.mode == "raw"
    machine = OpaqueStateMachine(storage.db, servers) if opaque else Ledger(storage.db, storage)
    ledger: Any = machine

    def on_failure(error: Exception) -> None:
        stop.set()

    host = RaftHost(
        storage, ledger, Server(own.number, identity.incarnation), transport, SYSTEM_CLOCK, on_failure
    )
    local = LocalServer(context, loop, identity.curve, folder)

    def propose(request: Propose) -> asyncio.Future[int]:
        future: asyncio.Future[int] = loop.create_future()

        def on_result(result: ProposalResult) -> None:
            if isinstance(result, ProposalApplied):
                outcome = result.outcome
                future.set_result(outcome.code if isinstance(outcome, LedgerOutcome) else 0)
            else:
                future.set_exception(RequestRejectedError("not_accepted", result.reason))

        host.propose(request.payload, on_result)
        return future

    lag = _LoopLagMonitor(loop)
    local.register(Propose, propose)
    local.register(GetLeader, lambda _: host.leader)
    local.register(GetProgress, lambda _: (machine.applied, lag.worst_ms()))
    host.start()
    maintenance = None
    if isinstance(machine, Ledger):  # segments do not support the opaque entries' hash chain
        maintenance = LogMaintenance(host, stop.set)
        maintenance.start()
    local.write_link_file()
    gc.freeze()
    await stop.wait()
    await local.close()
    lag.close()
    if maintenance is not None:
        await maintenance.close()
    await host.step_down()
    host.close()
    await transport.close()
    authenticator.close()
    context.destroy(linger=0)


class _LoopLagMonitor:
    """Measures event loop lag with a 10 ms timer."""

    PERIOD_S = 0.01

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._worst = 0.0
        self._due = loop.time()
        self._on_timer()

    def _on_timer(self) -> None:
        self._worst = max(self._worst, self._loop.time() - self._due)
        self._due = self._loop.time() + self.PERIOD_S
        self._timer = self._loop.call_at(self._due, self._on_timer)

    def worst_ms(self) -> int:
        worst, self._worst = self._worst, 0.0
        return round(worst * 1000)

    def close(self) -> None:
        self._timer.cancel()


def main() -> None:
    plan = ClusterPlan.from_json(json.loads(Path(sys.argv[1]).read_text(encoding="ascii")))
    own = next(member for member in plan.machines if member.number == int(sys.argv[2]))
    folder = DataDirectory.open(Path(own.folder))
    storage = LogStorage.open(folder.path)
    with asyncio.Runner(loop_factory=new_selector_loop) as runner:
        runner.run(serve(plan, own, storage, folder.path))
    storage.close()
    folder.close()


if __name__ == "__main__":
    main()

"""A node: opens what lies in its data folder, founds or joins a school, serves it, shuts down in order."""

import asyncio
import contextlib
import gc
import logging
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import zmq

from lms_desktop import __version__
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.logs import FOLDER, NODE_LOG
from lms_desktop.node.errors import NodeError, OtherSchool, PeerError, RequestRefused
from lms_desktop.node.links import school_file
from lms_desktop.node.links.admission import Admission
from lms_desktop.node.links.flood import Flood
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import SchoolFile, ThisMachine
from lms_desktop.node.links.sockets import Context
from lms_desktop.node.links.transport import PeerLinks
from lms_desktop.node.machine.alarms import raised
from lms_desktop.node.machine.folder import DataFolder, replace_file
from lms_desktop.node.machine.lifecycle import Lifecycle, State, WrongState
from lms_desktop.node.machine.runs import RunBook
from lms_desktop.node.membership import guest
from lms_desktop.node.membership.joining import (
    RETRY_S,
    Pass,
    find_provisioning,
    join_school,
    moved_seeds,
    parse_provisioning,
    use_up_provisioning,
)
from lms_desktop.node.options import Options
from lms_desktop.node.records import Records, found_school, open_records
from lms_desktop.node.recovery.aside import (
    ask_to_set_aside,
    may_join_again,
    set_aside_if_asked,
    take_up_work,
)
from lms_desktop.node.recovery.restoring import Restoring
from lms_desktop.node.school_node import SchoolNode
from lms_desktop.protocol import local
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import PROTOCOLS, NodeStatus, RaisedAlarm, StatusChanged
from lms_desktop.protocol.peers import Sighting
from lms_desktop.school import rulebook
from lms_desktop.school.people import Role, person_key
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import ZERO, Envelope, make_payload
from lms_desktop.trust.genesis import FIRST_MACHINE, FirstMachine, Genesis
from lms_desktop.trust.signed import Order

MAX_SOCKETS = 8192
"""ZeroMQ's own limit, 1,023, is too low where a voter speaks to hundreds of machines."""
_log = logging.getLogger(__name__)


class Node:
    """One run of a machine's node; `run` returns when its `lifecycle` ends it."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._clock = options.clock
        self._loop = asyncio.get_running_loop()
        self._school: SchoolFile | None = None
        self._part: SchoolNode | None = None
        self._joining: asyncio.Task[None] | None = None
        self._refused: tuple[RaisedAlarm, ...] = ()
        """Why it has not joined yet."""
        self.machine_name = options.name
        self.lifecycle = Lifecycle()

    # --- the way up and down ---

    async def run(self, ready: Callable[[], None]) -> None:
        """Start, say that it is `ready`, serve until the run is over, shut down. Raises NodeError
        where it cannot start."""
        async with contextlib.AsyncExitStack() as stack:
            folder = DataFolder.open(self._options.data)
            stack.callback(folder.close)
            self._folder = folder.path
            set_aside_if_asked(self._folder)
            joined = (self._folder / school_file.FILE).exists()
            self._provision = find_provisioning(self._folder, self._options.provision, joined=joined)
            if self._provision is not None and self._provision.guest:
                guest.forget_earlier_run(self._folder)
            records = open_records(self._folder, self._provision, self._clock.utc_ms(), stack)
            self.identity, self._storage, self._ledger = records.identity, records.storage, records.ledger
            self._listen(stack)
            self._server.announce()
            self._begin(records)
            gc.freeze()
            _log.info("node started: machine %s, listening on %s:%d", self.machine, *self._links.place[:2])
            ready()
            await self.lifecycle.over()
            _log.info("node stops")
        failure = self.lifecycle.failure
        if failure is not None:
            raise NodeError(
                f"The node had to stop: {failure}",
                where=str(self._folder / FOLDER / NODE_LOG),
                next_step=N_("Start it again; if it stops again, keep this file for support."),
            ) from failure

    def _listen(self, stack: contextlib.AsyncExitStack) -> None:
        context: Context = zmq.Context()
        context.set(zmq.MAX_SOCKETS, MAX_SOCKETS)
        stack.callback(context.destroy, linger=0)
        admission = Admission(context, self._loop, self._clock.utc_ms)
        stack.callback(admission.close)
        self._links = PeerLinks(
            context,
            admission,
            self.identity,
            self._clock.utc_ms,
            RunBook.load(self._folder),
            timeouts=self._options.timeouts,
        )
        stack.push_async_callback(self._links.close)
        host = self._options.host or "0.0.0.0"
        self._links.listen(
            f"tcp://{host}:{self._options.port or '*'}",
            f"tcp://{host}:{self._options.files_port or '*'}",
            self._options.locate(),
        )
        self._server = LocalServer(context, self._loop, self.identity.curve, self._folder)
        stack.push_async_callback(self._server.close)
        stack.push_async_callback(Flood(self._links, self._server, self.lifecycle.fail).close)
        self._answer_apps()
        Restoring(
            self._storage,
            self._ledger,
            self.identity,
            self._server,
            self._clock,
            self.lifecycle,
            self._enter,
        )
        stack.push_async_callback(self._leave)

    def _begin(self, records: Records) -> None:
        """Go on with the school that this machine has, or join the one that it was given a file for."""
        if records.school is not None and records.former is not None:
            self._start_joining(Pass.by_former_key(records.school, records.former))
        elif records.school is not None:
            self._enter(records.school)
        elif self._provision is not None:
            self._start_joining(Pass.by_token(self._provision), guest=self._provision.guest)
        elif self._storage.last_index:  # the ledger of a school that does not know this machine's key
            self.lifecycle.become(State.LEFT_BEHIND)

    def _enter(self, school: SchoolFile) -> None:
        file = self._provision
        if file is not None and file.cluster_id != school.cluster_id:
            file = None
        if file is not None:
            school = replace(school, discovery=file.discovery)
        self.lifecycle.become(State.GUEST if file is not None and file.guest else State.MEMBER)
        self._school = school
        self._part = SchoolNode(
            ThisMachine(self._folder, self.identity, school),
            self._storage,
            self._ledger,
            self._links,
            self._server,
            self._options,
            self.lifecycle,
        )
        if self._storage.set_aside is not None:
            self._part.host.alarms.set(Alarm.LEDGER, file=self._storage.set_aside.name)
        if file is not None and not file.guest:
            self._part.host.on_role_change(self._use_up_file)
        self._part.start()

    def _use_up_file(self) -> None:
        """Once the class is heard: a machine that was taken out needs the file to join again."""
        if self._part is not None and self._part.host.leader is not None:
            use_up_provisioning(self._folder)

    async def _leave(self) -> None:
        if self._joining is not None:
            self._joining.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._joining
        if self._part is not None:
            await self._part.close()

    @property
    def cluster_id(self) -> bytes | None:
        """The school that this machine belongs to or is joining, None before."""
        return None if self.lifecycle.state is State.RESTORING else self._ledger.cluster_id

    @property
    def machine(self) -> int | None:
        """This machine's number, None before it is enrolled."""
        return self._school.machine if self._school is not None else None

    # --- what apps ask ---

    def _answer_apps(self) -> None:
        server = self._server
        server.on(local.Hello, self._hello)
        server.on(local.Status, lambda _: self._status())
        server.on(local.Identify, self._identify)
        server.on(local.ListDropped, self._list_dropped)
        server.on(local.ListMachines, self._list_machines)
        server.on(local.ListHeardBy, self._list_heard_by)
        server.on(local.FoundSchool, self._found)
        server.on(local.JoinSchool, self._join_school)
        server.on(local.CarryOut, self._carry_out)
        server.on(local.StopNode, lambda _: self.lifecycle.stop())

    def _hello(self, asked: local.Hello) -> local.NodeInfo:
        common = min(asked.highest, PROTOCOLS[1])
        if common < max(asked.lowest, PROTOCOLS[0]):
            raise RequestRefused(
                "unsupported",
                f"This node speaks versions {PROTOCOLS[0]} to {PROTOCOLS[1]} of the local protocol, "
                f"the app versions {asked.lowest} to {asked.highest}",
                next_step=N_("Update the older of the two."),
            )
        genesis = None if self.lifecycle.state is State.RESTORING else self._ledger.genesis
        return local.NodeInfo(
            common,
            __version__,
            self.cluster_id,
            self.machine,
            self.machine_name,
            genesis.school if genesis is not None else None,
            genesis.zone if genesis is not None else None,
            rulebook.newest_rules(),
            self.identity.nonce,
        )

    def _status(self) -> NodeStatus:
        if self._part is not None:
            return self._part.status()
        return NodeStatus(self.lifecycle.state.value, None, 0, 0, 0, ZERO, ZERO, 0, False, self._refused)

    def _identify(self, _: local.Identify) -> FirstMachine:
        return self.identity.facts(self.machine_name, *self._links.place)

    def _list_dropped(self, _: local.ListDropped) -> tuple[local.Dropped, ...]:
        dropped = ((True, self._links.dropped), (False, self._server.dropped))
        return tuple(
            local.Dropped(of_machines, reason, count)
            for of_machines, counts in dropped
            for reason, count in sorted(counts.items())
        )

    async def _list_machines(self, _: local.ListMachines) -> local.MachinesSeen:
        return await self._part.machines() if self._part is not None else local.MachinesSeen((), ())

    async def _list_heard_by(self, asked: local.ListHeardBy) -> tuple[Sighting, ...]:
        if self._part is None:
            return ()
        sightings = self._part.sightings
        return sightings.mine() if asked.machine == self.machine else await sightings.of(asked.machine)

    def _carry_out(self, asked: local.CarryOut) -> Any:
        """Do what an administrator of the school has signed for this run of this machine."""
        order, school = Order.parse(asked.order), self.cluster_id
        key = person_key(self._storage.db, order.author, Role.ADMINISTRATOR)
        if (
            school is None
            or key is None
            or (order.machine, order.nonce) != (self.machine, self.identity.nonce)
            or not order.verify(school, key)
        ):
            raise RequestRefused(
                "not_allowed",
                N_("Only an administrator's signed order does this on this node"),
                next_step=N_("Sign in as an administrator and try again."),
            )
        return self._server.carry_out(order.request)

    def _found(self, asked: local.FoundSchool) -> None:
        """Asked again for the same school, it was done."""
        genesis = Genesis.parse(asked.genesis)
        if self._part is not None and self.cluster_id == genesis.cluster_id:
            return
        if self.lifecycle.state is not State.FRESH:
            raise WrongState(self.lifecycle.state)
        mine, machine = self.identity, genesis.machine
        if (machine.signing_public, machine.curve_public, machine.incarnation) != (
            mine.signing.public,
            mine.curve.public,
            mine.incarnation,
        ):
            raise OtherSchool(
                N_("This school is to start on another machine"),
                where=machine.name,
                next_step=N_("Found it there, or ask this node who it is and try again."),
            )
        commands = [make_payload(Envelope.parse(raw).raw, []) for raw in asked.envelopes]
        found_school(self._storage, self._ledger, genesis, commands, self._clock.utc_ms())
        school = SchoolFile(genesis.cluster_id, self._ledger.epoch, FIRST_MACHINE, {})
        school_file.save(self._folder, school)
        self.machine_name = machine.name
        self._enter(school)

    def _join_school(self, asked: local.JoinSchool) -> None:
        file = parse_provisioning(asked.file)
        is_stranded = any(raised.alarm is Alarm.STRANDED for raised in self._status().shown_alarms)
        if (self.lifecycle.state.is_out or is_stranded) and file.cluster_id == self.cluster_id:
            self._join_again(asked.file)
            return
        self.lifecycle.become(State.JOINING)  # refused before anything is written
        if file.guest:  # this seat needs it again at each boot
            replace_file(self._folder / PROVISIONING_FILE, asked.file, 0o600)
            self._provision = file
        self._start_joining(Pass.by_token(file), guest=file.guest)

    def _join_again(self, provisioning: bytes) -> None:
        """The school goes on without this machine: keep aside what it held, and join as a new one."""
        if not may_join_again(self._folder, provisioning):
            raise NodeError(
                N_("Only who may write this machine's data folder decides that it joins again"),
                where=str(self._folder),
                next_step=N_("Run “lms-desktop admin join FILE” as an administrator of this computer."),
            )
        replace_file(self._folder / PROVISIONING_FILE, provisioning, 0o600)
        ask_to_set_aside(self._folder)
        self.lifecycle.begin_again()

    def _start_joining(self, admission: Pass, *, guest: bool = False) -> None:
        self.lifecycle.become(State.JOINING)
        if self._joining is not None:
            self._joining.cancel()
        self._joining = self._loop.create_task(self._join(admission, guest))

    async def _join(self, admission: Pass, is_guest: bool) -> None:
        known = admission
        while True:
            try:
                school = await join_school(
                    self._links.context, known, self.identity, self.machine_name, self._links.place
                )
                break
            except PeerError as error:
                self._refused = (raised(Alarm.JOINING, reason=str(error)),)
                self._server.publish(StatusChanged(self._status()))
            if self._options.discovers(self._provision is None or self._provision.discovery):
                moved = await moved_seeds(admission, self._options.locate())
                known = replace(admission, seeds=[*admission.seeds, *moved])
            await asyncio.sleep(RETRY_S)
        take_up_work(self._folder, school)
        self._storage.adopt(self.identity.incarnation)  # till now the disk could go back where it was
        school_file.save(self._folder, school)
        if is_guest:
            guest.joined(self._folder, self._clock.utc_ms())
        self._ledger.pin(school.cluster_id)
        self._joining = None
        self._enter(school)

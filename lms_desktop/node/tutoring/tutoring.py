"""Where questions are answered: on a machine tagged as GPU host, or here by the light tutor.

A tagged machine runs the full worker. Every other machine hands questions to a tagged one that it can reach,
and runs the light worker only while it has known none for 10 s: when a question comes or documents changed,
until nobody has asked for 10 minutes. Several tagged ones share: each names the least busy to who asks,
and hands back what still waits with it when another has fewer questions.
"""

import asyncio
import contextlib
import logging
import sqlite3
import time
import zlib
from collections.abc import Callable, Sequence

from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.errors import PeerError, RequestRefused
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import PeerLinks, Sender
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.tutoring.answering import AT_ONCE, Answering
from lms_desktop.node.tutoring.library import Library
from lms_desktop.node.tutoring.model_copies import ModelCopies
from lms_desktop.node.tutoring.permission import Permission
from lms_desktop.node.tutoring.reading import Reading
from lms_desktop.node.tutoring.relay import Relay
from lms_desktop.node.tutoring.safety import SafetyChecks
from lms_desktop.node.tutoring.streams import Stream, news
from lms_desktop.node.tutoring.supervisor import DOWN, LOADING, Supervisor, WorkerKind
from lms_desktop.protocol import local
from lms_desktop.protocol.local import TutorState
from lms_desktop.protocol.peers import (
    GetQuestionNews,
    GetWorkerState,
    QuestionNews,
    RelayAsk,
    RelaySafetyCheck,
    WithdrawAsk,
)
from lms_desktop.protocol.tutor import (
    AskUpdate,
    Indexed,
    Pong,
    Ready,
    Report,
    SafetyResult,
    Update,
    WorkerState,
)
from lms_desktop.school.machines import gpu_hosts
from lms_desktop.school.outcomes import Changes
from lms_desktop.translation import N_
from lms_desktop.trust.asks import Ask
from lms_desktop.trust.wire import encode

TICK_S = 1.0
IDLE_S = 600.0
LOST_S = 10.0
MAX_NEWS_BYTES = 1 << 20
_DOCUMENTS = Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.COURSES
_log = logging.getLogger(__name__)


class Tutoring:
    """Create on the node's loop, then `start`; `close` ends it, and the worker with it. `db` has the school's
    tables, `store` the files of the courses."""

    def __init__(
        self,
        me: ThisMachine,
        db: sqlite3.Connection,
        store: BlobStore,
        links: PeerLinks,
        server: LocalServer,
        now_ms: Callable[[], int],
    ) -> None:
        self.machine = machine = me.school.machine
        self._db = db
        self._links = links
        folder = me.folder / "tutor"
        folder.mkdir(mode=0o700, exist_ok=True)
        self._supervisor = Supervisor(
            links.context,
            links.admission,
            folder,
            on_report=self._hear,
            on_ended=self._worker_ended,
            timeouts=links.timeouts,
        )
        self._reading = Reading(Library(db, store, folder), self._supervisor.send)
        school, key = me.school.cluster_id, me.identity.signing
        permission = Permission(db, school, now_ms)
        self.answering = Answering(
            machine, key, school, permission, self._supervisor.send, now_ms, links.timeouts
        )
        self.relay = Relay(machine, links, self.answerers)
        self.safety = SafetyChecks(links, self._supervisor, lambda: self.answerers(machine))
        self._copies = ModelCopies(folder, links, self._meet)
        self._hosts: tuple[int, ...] = ()
        self._met: dict[int, float] = {}
        self._loads: dict[int, int] = {}
        """How many questions each other tagged machine has: as it told last, and what it was sent since."""
        self._balancing: asyncio.Task[None] | None = None
        self._away_since = time.monotonic()
        self._used = self._away_since - IDLE_S
        self._model = self._copies.active
        self._ticking: asyncio.Task[None] | None = None
        server.on(local.GetTutorState, self._tell_state)
        server.on(local.ListTutors, self._list_tutors)
        server.on(local.AskTutor, lambda asked: self.relay.ask(asked.ask, asked.machine))
        server.on(local.ReadAnswer, self._read_answer)
        server.on(local.CancelAsk, self._cancel)
        server.on(local.CheckSafety, lambda request: self.safety.route(request.text))
        links.serve(RelaySafetyCheck, self._check_safety)
        links.serve(RelayAsk, self._take)
        links.serve(GetQuestionNews, self._tell_news)
        links.serve(WithdrawAsk, lambda sender, asked: self.answering.cancel(asked.ask_id, sender.machine))
        links.serve(GetWorkerState, lambda _, asked: self.state(asked.course))

    def start(self) -> None:
        """Take part."""
        self.changed(Changes.MACHINES | _DOCUMENTS)
        self._ticking = asyncio.create_task(self._tick_on())

    async def close(self) -> None:
        """End the worker. Other machines hand their questions in again when this node is back."""
        if self._ticking is not None:
            self._ticking.cancel()
            await asyncio.gather(self._ticking, return_exceptions=True)
        await end(self._balancing)
        await self._copies.close()
        await self._reading.close()
        await self.relay.close()
        await self._supervisor.close()

    def changed(self, changes: Changes) -> None:
        """The ledger went on."""
        if changes & Changes.MACHINES:
            was_host = self.is_host
            self._hosts = tuple(gpu_hosts(self._db))
            if was_host and not self.is_host:
                self.answering.give_up()
            self._decide()
        if changes & _DOCUMENTS:
            self._reading.changed()

    async def forget(self) -> None:
        """A document was erased: what was read goes, all of it, and the rest is read anew."""
        await self._supervisor.forget()
        await self._reading.forget()

    # --- where ---

    @property
    def is_host(self) -> bool:
        """Whether this machine is tagged to answer for the class."""
        return self.machine in self._hosts

    def answerers(self, person: int) -> Sequence[int]:
        """The machines that may answer this person, the first to be asked first: tagged ones that can be
        reached, this one where it is tagged or knows none. Empty while that is yet to be seen."""
        met = self._meet()
        if self.is_host:
            return [self.machine, *met]
        if met:
            first = zlib.crc32(person.to_bytes(8, "big")) % len(met)
            return met[first:] + met[:first]
        return [self.machine] if self._alone else []

    def wake(self) -> None:
        """Somebody is about to ask: the light worker starts, if it is this machine that answers."""
        self._used = time.monotonic()
        self._decide()

    def state(self, course: int = 0) -> WorkerState:
        """How the worker on this machine stands; its words tell what of one course cannot be read."""
        ready, load = self._supervisor.ready, self._supervisor.load
        if ready is None:
            state = "down" if self._supervisor.crashed else "starting"
        elif ready.engine == LOADING:
            state = "starting"
        else:
            state = "indexing" if self._reading.under_way else "ready"
        courses = tuple(each for each in self._reading.courses if course in (0, each.course))
        notes = (
            self._copies.words,
            self._supervisor.crashed,
            ready.notes if ready else "",
            *self._reading.notes(course),
        )
        words = " ".join(filter(None, notes))
        engine, model = (ready.engine, ready.model) if ready else ("", "")
        active = min(load.active, self.answering.open)
        queued = self.answering.open - active
        return WorkerState(engine, model, state, queued, active, load.memory, load.speed, courses, words)

    # --- what apps ask ---

    async def _tell_state(self, asked: local.GetTutorState) -> TutorState:
        for number in self.answerers(0)[:1]:
            return await self._state_of(number, asked.course)
        return TutorState("none", words=N_("The tutor's machine cannot be reached just now."))

    async def _list_tutors(self, _: local.ListTutors) -> tuple[TutorState, ...]:
        return tuple(await asyncio.gather(*(self._state_of(host, 0) for host in self._hosts)))

    async def _state_of(self, machine: int, course: int) -> TutorState:
        row = self._db.execute("SELECT name FROM school_machines WHERE machine = ?", (machine,)).fetchone()
        where, name = "host" if machine in self._hosts else "here", row[0] if row else ""
        if machine == self.machine:
            self.wake()
        try:
            state = await self._links.request(
                machine, GetWorkerState(course), self._links.timeouts.relay_request_timeout_s
            )
        except PeerError as error:
            return TutorState(where, name, words=str(error), number=machine)
        read = next(((each.done, each.total) for each in state.courses if each.course == course), (0, 0))
        found = (state.engine, state.model, state.state, state.queued, *read, state.words, machine)
        return TutorState(where, name, *found, state.active, state.memory, state.speed)

    async def _read_answer(self, asked: local.ReadAnswer) -> tuple[Update, ...]:
        stream = self._stream(asked.ask_id)
        await news([(stream, asked.after)], asked.wait_ms / 1000)
        return stream.after(asked.after)

    def _cancel(self, asked: local.CancelAsk) -> None:
        self._stream(asked.ask_id)
        self.relay.cancel(asked.ask_id)

    def _stream(self, ask_id: bytes) -> Stream:
        stream = self.relay.streams.get(ask_id, self.machine)
        if stream is None:
            raise RequestRefused(
                "unknown_ask", N_("This node has no such question"), next_step=N_("Ask it again.")
            )
        return stream

    # --- what machines ask ---

    def _admit(self, sender: Sender) -> None:
        if sender.machine == self.machine:
            self.wake()
        elif not self.is_host:
            raise PeerError("no_tutor", "That machine does not answer for the others")

    async def _check_safety(self, sender: Sender, request: RelaySafetyCheck) -> bool:
        self._admit(sender)
        return await self.safety.classify(sender.machine, request.text)

    def _take(self, sender: Sender, asked: RelayAsk) -> int:
        """Answer a question, or name the machine that is to. Raises PeerError with the refusal, WireError."""
        self._admit(sender)
        is_new = Ask.parse(asked.ask).ask_id not in self.answering.streams
        if asked.names and is_new and (other := self._less_busy()):
            self._loads[other] += 1
            return other
        if self._supervisor.is_down:
            raise PeerError("no_tutor", DOWN.rstrip("."))
        self.answering.ask(asked.ask, sender.machine)
        return self.machine

    async def _tell_news(self, sender: Sender, asked: GetQuestionNews) -> tuple[QuestionNews, ...]:
        streams, owner = self.answering.streams, sender.machine
        asked_of = [(streams.get(ask_id, owner), after) for ask_id, after in asked.read]
        present = [(stream, after) for stream, after in asked_of if stream is not None]
        if len(present) == len(asked_of):
            await news(present, asked.wait_ms / 1000)
        known = {stream.id for stream, _ in present if stream.id in streams}
        found = [QuestionNews(ask_id, None) for ask_id, _ in asked.read if ask_id not in known]
        size = 0
        for stream, after in present:
            updates = stream.after(after)
            size += len(encode(updates))
            if updates and (size <= MAX_NEWS_BYTES or not found):
                found.append(QuestionNews(stream.id, updates))
        return tuple(found)

    # --- which machines answer ---

    def _meet(self) -> list[int]:
        """The tagged machines that can be reached now."""
        now = time.monotonic()
        met = [host for host in self._hosts if self._links.is_online(host)]
        self._met.update(dict.fromkeys(met, now))
        if met:
            self._away_since = now
        return met

    def _less_busy(self) -> int | None:
        """The tagged machine that has the fewest questions, None where that is this one."""
        if not self.is_host:
            return None
        met = self._meet()
        self._loads = {host: self._loads.get(host, 0) for host in met}
        least = min(met, key=self._loads.__getitem__, default=None)
        if least is None or (self._loads[least] >= self.answering.open and not self._supervisor.is_down):
            return None
        return least

    async def _balance(self) -> None:
        """Ask the other tagged machines how busy they are, and share with the least busy if its model runs.
        One whose worker is down counts as full."""
        writers = set()
        for host in self._meet():
            with contextlib.suppress(PeerError):
                state = await self._links.request(
                    host, GetWorkerState(0), self._links.timeouts.relay_request_timeout_s
                )
                self._loads[host] = AT_ONCE if state.state == "down" else state.queued + state.active
                if (state.engine, state.state) == ("generative", "ready"):
                    writers.add(host)
        if (other := self._less_busy()) in writers:
            self.answering.share_with(self._loads[other])

    @property
    def _alone(self) -> bool:
        """Whether no host could be reached for so long that this machine answers its own apps."""
        return not self._hosts or time.monotonic() - self._away_since > LOST_S

    # --- the worker ---

    def _decide(self) -> None:
        """Which worker is to run now."""
        if self.is_host:
            wanted: WorkerKind | None = WorkerKind.FULL
        elif self.answering.open or (self._alone and (self._in_use or self._reading.is_behind())):
            wanted = WorkerKind.LIGHT
        else:
            wanted = None
        self._supervisor.want(wanted)

    @property
    def _in_use(self) -> bool:
        return time.monotonic() - self._used < IDLE_S

    def _hear(self, report: Report) -> None:
        match report:
            case Ready():
                self._reading.worker_ready()
                self.answering.dispatch()
            case Indexed():
                self._reading.heard(report)
            case AskUpdate():
                self.answering.heard(report)
            case SafetyResult():
                self.safety.resolve(report)
            case Pong():
                pass

    def _worker_ended(self, by_its_fault: bool) -> None:
        self._reading.worker_ended()
        self.safety.worker_ended()
        self.answering.worker_ended(by_its_fault)
        if self._supervisor.is_down and not (self.is_host and self._meet()):
            self.answering.end_all(DOWN)
        elif self._supervisor.is_down:
            self.answering.give_up()

    def _watch_model(self) -> None:
        """Another model was made the active one: a new worker loads it, between questions."""
        model = self._copies.active
        if not self.is_host:
            self._model, self.answering.held = model, False
            return
        self.answering.held = model != self._model
        if self.answering.held and not self.answering.at_worker:
            self._model = model
            self._supervisor.restart()
            self.answering.held = False

    async def _tick_on(self) -> None:
        while True:
            try:
                self._tick()
            except Exception:
                _log.exception("the tutor's part of this node failed; it is tried again")
            await asyncio.sleep(to_beat(TICK_S))

    def _tick(self) -> None:
        self._meet()
        now = time.monotonic()
        self.relay.tick(
            {
                host
                for host in self.relay.machines - {self.machine}
                if host not in self._hosts or now - self._met.get(host, now) > LOST_S
            }
        )
        if self.is_host and self.answering.open and (self._balancing is None or self._balancing.done()):
            self._balancing = asyncio.create_task(self._balance())
        self._watch_model()
        if self.is_host:
            self._copies.tick()
        self._decide()
        self._reading.tick()
        self.answering.tick()

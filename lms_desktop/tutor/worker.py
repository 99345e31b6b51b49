"""The tutor's worker: a child of the node that reads the courses, judges questions and answers them.

    Worker    the main thread: speaks with the node, and does nothing that takes long, so that it always
              gives a sign of life
    Indexer   reads documents, at low priority
    Screener  runs safety checks, which wait for no course and no question
    Asker     judges questions and finds their passages
    Writer    drives the language model, where there is one

Nothing of a question is written to disk or to standard error.
"""

import os
import queue
import sys
import threading
import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Final

import msgspec
import psutil
import zmq
from msgspec.structs import replace

from lms_desktop.processes import end_with_parent
from lms_desktop.protocol.tutor import (
    FAULT,
    MAX_FRAME,
    RECORDS,
    SAMPLE_COURSE,
    Accepted,
    AskUpdate,
    Cancel,
    Document,
    Failed,
    Finished,
    Indexed,
    Judged,
    Open,
    Order,
    PermittedAsk,
    Ping,
    Pong,
    Quoted,
    Ready,
    RelevanceReason,
    Report,
    SafetyCheck,
    SafetyResult,
    WorkerLink,
)
from lms_desktop.resources import resource
from lms_desktop.translation import N_
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.trust.wire import decode, encode
from lms_desktop.tutor import loading
from lms_desktop.tutor.documents import TextCache
from lms_desktop.tutor.encoder import Encoder, EncoderError, has_gpu, load_encoder
from lms_desktop.tutor.endpoint import Endpoint, open_endpoint
from lms_desktop.tutor.evidence import Evidence
from lms_desktop.tutor.generation import Generator
from lms_desktop.tutor.index import BuildProgress, CourseIndex, Index, IndexDamaged, IndexFailed
from lms_desktop.tutor.models import ENDPOINT, ModelError, active
from lms_desktop.tutor.relevance import Background, Classifier, Judgement, judge
from lms_desktop.tutor.retrieval import extractive_answer, in_view, quoted, retrieve, sentences_of
from lms_desktop.tutor.safety import SafetyClassifier
from lms_desktop.tutor.shown import explained_line, untouched
from lms_desktop.tutor.steps import BY_TEXT, STEPS, TaskHelp, in_its_place, quote_of
from lms_desktop.tutor.tasks import Task
from lms_desktop.tutor.tasks import tasks as tasks_of

QUEUE = 4_096
REPORTS = "inproc://reports"


class Worker:
    """Everything that runs in this process."""

    def __init__(self, link: WorkerLink) -> None:
        folder = Path(link.folder)
        context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._node = _dial(context, link)
        self._reports = context.socket(zmq.PULL)
        self._reports.bind(REPORTS)
        report = Reporter(context)
        self._process = psutil.Process()
        model = None if link.light else active(folder)
        encoder = load_encoder(prefer_addon=not link.light and has_gpu())
        self._writer = Writer(model, report) if model is not None else None
        self._indexer = Indexer(folder, encoder, report, lambda: self._asker.index_changed())
        self._asker = Asker(self._indexer, self._writer, report)
        self._screener = Screener(SafetyClassifier(encoder), report)
        if model is None:
            report(Ready("extractive", "", ""))
        else:
            report(Ready("loading", model.name, ""))

    def run(self) -> None:
        """Serve until the process ends."""
        for thread in (self._screener, self._indexer, self._asker, self._writer):
            if thread is not None:
                thread.start()
        poller = zmq.Poller()
        for socket in (self._node, self._reports):
            poller.register(socket, zmq.POLLIN)
        while True:
            for socket, _ in poller.poll():
                if socket is self._node:
                    self._hear(self._node.recv())
                else:
                    self._node.send(self._reports.recv())

    def _hear(self, frame: bytes) -> None:
        match decode(Order, frame, limit=MAX_FRAME):
            case Ping(number=number):
                self._node.send(encode(self._sign_of_life(number)))
            case PermittedAsk() as ask:
                if ask.course == SAMPLE_COURSE:
                    text = resource("tutor", "sample.txt").read_text("utf-8")
                    self._indexer.open(Open(SAMPLE_COURSE, 0, (Document(1, "material", "", text),), False))
                self._asker.ask(ask)
            case SafetyCheck() as check:
                self._screener.checks.put(check)
            case Cancel(id=ask_id):
                self._asker.cancel(ask_id)
            case Open() as course:
                self._indexer.open(course)

    def _sign_of_life(self, number: int) -> Pong:
        began = [each.step_began for each in (self._asker, self._writer) if each is not None]
        longest = max((time.monotonic() - each for each in began if each is not None), default=0.0)
        queued, writing, speed = 0, 0, 0
        if self._writer is not None:
            (queued, writing), speed = self._writer.load, self._writer.speed
        waiting, judging = self._asker.load
        memory = self._process.memory_info().rss
        return Pong(number, queued + waiting, writing + judging, memory, int(longest * 1000), speed)


class Reporter:
    """Tells the node something by way of the main thread: from any thread, in each thread's order."""

    def __init__(self, context: "zmq.Context[zmq.Socket[bytes]]") -> None:
        self._context = context
        self._mine = threading.local()

    def __call__(self, report: Report) -> None:
        sender: zmq.Socket[bytes] | None = getattr(self._mine, "sender", None)
        if sender is None:  # ZeroMQ's sockets belong to one thread each
            sender = self._mine.sender = self._context.socket(zmq.PUSH)
            sender.connect(REPORTS)
        sender.send(encode(report))


class Screener(threading.Thread):
    """Runs the safety checks that other threads put into `checks`. The node bounds their number."""

    def __init__(self, classifier: SafetyClassifier, report: Callable[[SafetyResult], None]) -> None:
        super().__init__(name="screener", daemon=True)
        self._classifier = classifier
        self._report = report
        self.checks: queue.SimpleQueue[SafetyCheck] = queue.SimpleQueue()

    def run(self) -> None:
        while True:
            check = self.checks.get()
            self._report(SafetyResult(check.number, self._classifier.detects(check.text)))


# --- reading ---

NICE = 10
NICE_AFTER_S = 0.5
"""What takes longer lets everything else on this computer go first."""
TELL_S = 0.25
PART_S = 4.0
"""After this time a course read for the first time is handed out in part, and again after twice as long."""
MEMORY = 512 << 20
"""What the vectors and words of all courses may take, in bytes."""
AGAIN_S = 30.0
"""After a disk that took nothing."""


@dataclass(frozen=True, slots=True)
class IndexedCourse:
    """A course that was read: its passages, and the classifier calibrated to them; `whole`, or so far;
    `complete` where each document was at hand and read to its end; the tasks of each assignment."""

    index: CourseIndex
    classifier: Classifier
    whole: bool
    complete: bool
    tasks: Mapping[int, tuple[Task, ...]]

    @property
    def size(self) -> int:
        """Bytes of its vectors and words."""
        return self.index.passage_vectors.nbytes + self.index.sentence_vectors.nbytes + self.index.words.size


class Indexer(threading.Thread):
    """Reads courses: documents to passages to vectors.

    Create, then `start`; its methods are for other threads. What it has read it hands out as
    `IndexedCourse`s, which never change: while a course is read anew, its earlier state answers. A course
    for which a question waits is read before the others, and handed out in part if it takes long. Pages that
    are pictures take longest: they are read once all else is. Those that were asked about longest ago leave
    the memory, and are taken from the index when they are asked about again.
    """

    def __init__(
        self,
        folder: Path,
        encoder: Encoder,
        report: Callable[[Report], None],
        on_read: Callable[[], None] = lambda: None,
    ) -> None:
        """`on_read` is called when something of a course was read."""
        super().__init__(name="indexer", daemon=True)
        self._folder = folder
        self.encoder: Final = encoder
        self._report = report
        self._on_read = on_read
        self._news: queue.SimpleQueue[Open | int | None] = queue.SimpleQueue()
        self._arriving: dict[int, Open] = {}  # without the rest
        self._contents: dict[int, Open] = {}  # whole
        self._unread: dict[int, None] = {}  # courses to read, the next one first
        self._pictures: dict[int, None] = {}  # courses of which nothing else is left to read
        self._courses: dict[int, IndexedCourse] = {}
        self._used: dict[int, float] = {}
        self._closing = threading.Event()

    def close(self) -> None:
        """Read no more, and let go of the index: its folder may be removed afterwards."""
        self._closing.set()
        self._news.put(None)
        self.join()

    def open(self, course: Open) -> None:
        """Read this course, or read it anew."""
        self._news.put(course)

    def hurry(self, course: int) -> None:
        """A question waits for this course."""
        self._news.put(course)

    def course(self, course: int) -> IndexedCourse | None:
        """What was read of a course, None while it is not in memory."""
        self._used[course] = time.monotonic()
        return self._courses.get(course)

    def run(self) -> None:
        background = Background(self.encoder)
        index: Index | None = None
        while not self._closing.is_set():
            self._hear(wait=self._next is None)
            course = self._next
            if course is None:
                continue
            try:
                index = index or Index(
                    self._folder / "index.db", self.encoder, TextCache(self._folder / "text")
                )
                if self._read(index, self._contents[course], background):
                    self._unread.pop(course, None)
                    self._pictures.pop(course, None)
            except IndexDamaged:  # an empty one is in use now
                self._unread = dict.fromkeys(self._contents)
            except IndexFailed as error:
                if index is not None:  # it may have failed to begin anew: it is opened again
                    index.close()
                    index = None
                total = len(self._contents[course].documents)
                self._tell(self._contents[course], "building", BuildProgress(0, total, ((0, str(error)),)))
                self._closing.wait(AGAIN_S)
        if index is not None:
            index.close()

    @property
    def _next(self) -> int | None:
        """The course to read now."""
        return next(iter(self._unread or self._pictures), None)

    def _hear(self, *, wait: bool) -> None:
        """Take what other threads said."""
        try:
            while True:
                match self._news.get(block=wait):
                    case int(course):
                        if course in self._unread or (
                            course in self._contents and course not in self._courses
                        ):
                            self._unread = {course: None, **self._unread}
                    case Open() as part:
                        self._arrive(part)
                wait = False
        except queue.Empty:
            return

    def _arrive(self, part: Open) -> None:
        """A part of a course; what lacks its rest is void once another edition comes."""
        before = self._arriving.pop(part.course, part)
        documents = part.documents
        if before is not part and before.edition == part.edition:
            documents = before.documents + documents
        if part.more:
            self._arriving[part.course] = Open(part.course, part.edition, documents, True)
        else:
            self._contents[part.course] = Open(part.course, part.edition, documents, False)
            self._unread[part.course] = None

    def _read(self, index: Index, contents: Open, background: Background) -> bool:
        """Read a course; False where something more urgent came."""
        course, began, told = contents.course, time.monotonic(), 0.0
        progress, part = BuildProgress(0, 0, ()), began + PART_S
        steps = index.build(course, contents.documents)
        try:
            for progress in steps:
                self._hear(wait=False)
                if self._closing.is_set() or self._contents[course] is not contents or self._next != course:
                    return False
                now = time.monotonic()
                if now - began > NICE_AFTER_S:
                    _be_nice()
                known = self._courses.get(course)
                is_text_read = progress.only_pictures and course in self._unread
                if is_text_read or (now > part and (known is None or not known.whole)):
                    part = began + 2 * (now - began)
                    self._hand_out(index, course, background, whole=progress.only_pictures, complete=False)
                if is_text_read:
                    del self._unread[course]
                    self._pictures[course] = None
                if now - told > TELL_S:
                    told = now
                    self._tell(contents, "building", progress)
        finally:
            steps.close()
        complete = progress.done == progress.total
        self._hand_out(index, course, background, whole=True, complete=complete)
        self._tell(contents, "ready", progress)
        return True

    def _tell(self, contents: Open, state: str, progress: BuildProgress) -> None:
        self._report(Indexed(contents.course, contents.edition, state, *progress[:3]))

    def _hand_out(
        self, index: Index, course: int, background: Background, *, whole: bool, complete: bool
    ) -> None:
        """Let a course be asked about, and others leave the memory where it is full."""
        found = index.course(course)
        documents = self._contents[course].documents
        tasks = {
            each.document: tasks_of(part for part in found.passages if part.document == each.document)
            for each in documents
            if each.kind == "assignment"
        }
        classifier = Classifier(found, background)
        self._courses[course] = IndexedCourse(found, classifier, whole, complete, tasks)
        size = sum(each.size for each in self._courses.values())
        for number in sorted(self._courses, key=lambda each: self._used.get(each, 0.0)):
            if size > MEMORY and number != course:
                size -= self._courses.pop(number).size
        self._on_read()


def _be_nice() -> None:
    """On Linux each thread has a priority of its own; elsewhere the encoder's bounded threads must do."""
    if sys.platform == "linux":
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), NICE)


# --- judging ---

PASSAGES = 8
PATIENCE_S = 30.0
"""How long a question waits for its course to be read."""
LOOK_S = 0.5


@dataclass(slots=True, eq=False)
class _Waiting:
    """A question; `read` is what there was of its course when it was judged in vain: more may answer it."""

    ask: PermittedAsk
    since: float
    deadline: float
    cancelled: bool = False
    read: IndexedCourse | None = None


class Asker(threading.Thread):
    """Judges questions in the order in which they came, together those that wait together.

    A question on a course whose index is not there yet waits for it, but not for long. Create, then `start`;
    its methods are for other threads.
    """

    def __init__(
        self,
        indexer: Indexer,
        writer: "Writer | None",
        report: Callable[[AskUpdate], None],
        poll_interval_s: float = LOOK_S,
    ) -> None:
        super().__init__(name="asker", daemon=True)
        self._poll_interval_s = poll_interval_s
        self._indexer = indexer
        self._writer = writer
        self._report = report
        self._news: queue.SimpleQueue[_Waiting | bytes | None] = queue.SimpleQueue()
        self._waiting: list[_Waiting] = []
        self._judging = 0
        self.step_began: float | None = None
        """Since when the present question is judged (monotonic seconds)."""

    @property
    def load(self) -> tuple[int, int]:
        """How many questions wait to be judged, and how many are."""
        return self._news.qsize() + len(self._waiting), self._judging

    def ask(self, ask: PermittedAsk) -> None:
        """Answer this."""
        now = time.monotonic()
        self._news.put(_Waiting(ask, now, now + ask.deadline_ms / 1000))

    def cancel(self, ask_id: bytes) -> None:
        """Nobody waits for this answer any more."""
        self._news.put(ask_id)

    def index_changed(self) -> None:
        """A course was read: questions may wait for it."""
        self._news.put(None)

    def run(self) -> None:
        while True:
            self._hear()
            ready = [(each, course) for each in tuple(self._waiting) if (course := self._course(each))]
            if ready:
                self.step_began, self._judging = time.monotonic(), len(ready)
                self._answer(ready)
                self.step_began, self._judging = None, 0

    def _hear(self) -> None:
        """Wait for something new, or to look again at what waits; take all that is there."""
        try:
            news = self._news.get(timeout=self._poll_interval_s if self._waiting else None)
            while True:
                if isinstance(news, _Waiting):
                    self._waiting.append(news)
                elif news is not None:
                    for waiting in self._waiting:
                        waiting.cancelled |= waiting.ask.id == news
                    if self._writer is not None:
                        self._writer.cancel(news)
                news = self._news.get_nowait()
        except queue.Empty:
            return

    def _course(self, waiting: _Waiting) -> IndexedCourse | None:
        """What to judge a question by, if its turn has come: not while its course is being read."""
        course, now = self._indexer.course(waiting.ask.course), time.monotonic()
        if waiting.cancelled:
            self._fail(waiting, "cancelled", N_("The question was stopped."))
        elif now > waiting.deadline:
            self._fail(waiting, "deadline", N_("The answer took too long. Ask again later."))
        elif course is not None and course is not waiting.read:
            return course
        elif now - waiting.since > PATIENCE_S:
            words = N_("The tutor is still reading the course's documents. Ask again in a few minutes.")
            self._fail(waiting, "no_text", words)
        else:
            self._indexer.hurry(waiting.ask.course)
        return None

    def _answer(self, ready: Sequence[tuple[_Waiting, IndexedCourse]]) -> None:
        """Judge several questions at once: their texts are encoded together."""
        for waiting, _ in ready:
            if waiting.read is None:
                self._report(AskUpdate(waiting.ask.id, Accepted(0, 0)))
        try:
            judgements = judge([(course.classifier, waiting.ask) for waiting, course in ready])
            for (waiting, course), judgement in zip(ready, judgements, strict=True):
                self._find(waiting, course, judgement)
        except MemoryError:
            for waiting, _ in ready:
                if waiting in self._waiting:
                    self._fail(waiting, "out_of_memory", N_("The tutor ran out of memory. Ask again later."))

    def _find(self, waiting: _Waiting, course: IndexedCourse, judgement: Judgement) -> None:
        """Find the passages of a judged question, and answer it or hand it to the language model."""
        ask = waiting.ask
        judgement = in_its_place(ask, course.tasks.get(ask.assignment, ()), judgement)
        if ask.shown and judgement.judged.verdict is not Verdict.ANSWERED:
            judgement = _by_what_is_shown(ask, course, judgement)
        judged = judgement.judged
        is_answered = judged.verdict is Verdict.ANSWERED
        if not is_answered and not course.whole:
            waiting.read = course  # what is not read yet may well say it
            return
        if not is_answered or judged.reason in RECORDS:
            self._report(AskUpdate(ask.id, judged))
            self._end(waiting, Finished("records" if is_answered else "", "", ()))
            return
        writer = None if ask.hints_only else self._writer
        judged, sources = sources_of(ask, course, judgement, writes=writer is not None)
        only_asks = {each.document for each in sources} <= {*course.tasks}
        if judged.reason in BY_TEXT and only_asks and not course.complete:
            waiting.read = course  # its assignments are at hand alone, which answer nothing
            return
        self._report(AskUpdate(ask.id, judged))
        if not sources:
            words = N_("The course's documents have no text that the tutor could quote.")
            self._fail(waiting, "no_text", words, retryable=False)
            return
        self._report(AskUpdate(ask.id, Quoted(sources)))
        if writer is not None and judged.reason not in STEPS:
            evidence = Evidence(sources, course.classifier.encoder, sentences_of(course.index, sources))
            writer.write(ask, evidence, waiting.deadline)
            self._waiting.remove(waiting)
        else:
            self._end(waiting, Finished("extractive", extractive_answer(sources), ()))

    def _fail(self, waiting: _Waiting, code: str, words: str, *, retryable: bool = True) -> None:
        self._end(waiting, Failed(code, words, retryable))

    def _end(self, waiting: _Waiting, terminal: Finished | Failed) -> None:
        self._waiting.remove(waiting)
        self._report(AskUpdate(waiting.ask.id, terminal))


def sources_of(
    ask: PermittedAsk, course: IndexedCourse, judgement: Judgement, *, writes: bool
) -> tuple[Judged, tuple[QuotedPassage, ...]]:
    """What answers a question, and its judgement, which tells the step of help that this is.
    `writes`: whether a language model will answer from them."""
    judged, query, vector, follows = judgement
    encoder, closed = course.classifier.encoder, {*ask.closed, *ask.solutions}
    no_answer = {*closed, *course.tasks}  # an assignment asks
    if ask.shown and judged.reason != RelevanceReason.HINT:
        among = course.tasks.get(ask.assignment, ())
        if not writes and (lacking := untouched(ask.shown, among, encoder)):
            return replace(judged, reason=RelevanceReason.DRAFT), tuple(map(quote_of, lacking[:PASSAGES]))
        if line := explained_line(ask.shown, course.index, no_answer, encoder):
            query, vector = f"{ask.text} {line[0]}", line[1]
            return judged, quoted(retrieve(course.index, query, vector, PASSAGES, no_answer))
    if judged.reason not in (RelevanceReason.TASK, RelevanceReason.HINT):
        prior = in_view(course.index, ask.history[-1][1], follows) if ask.history else 0.0
        found = retrieve(course.index, query, vector, PASSAGES, no_answer, prior)
        return judged, quoted(found or retrieve(course.index, query, vector, PASSAGES, closed))
    task = TaskHelp(course.index, encoder, ask, judgement, course.tasks)
    if judged.reason == RelevanceReason.TASK:
        return judged, task.explained()
    reason, sources = task.step(_hints(course.classifier, ask), ask.steps)
    return replace(judged, reason=reason), sources


def _by_what_is_shown(ask: PermittedAsk, course: IndexedCourse, judgement: Judgement) -> Judgement:
    """The judgement of "is this right?", which is about what they show."""
    if judgement.judged.reason not in BY_TEXT:
        return judgement
    (of_shown,) = judge([(course.classifier, replace(ask, text=ask.shown, history=()))])
    judged = of_shown.judged
    is_on_course = judged.verdict is Verdict.ANSWERED and judged.reason in BY_TEXT
    return in_its_place(ask, (), of_shown) if is_on_course else judgement


def _hints(classifier: Classifier, ask: PermittedAsk) -> int:
    """How often the work was to be done for them in this conversation before."""
    earlier = [
        (classifier, replace(ask, text=text, history=ask.history[:place], confirmed=False))
        for place, (text, _) in enumerate(ask.history)
    ]
    return sum(each.judged.reason == RelevanceReason.HINT for each in judge(earlier))


# --- writing ---

_Order = tuple[PermittedAsk, Evidence, float]
"""A question, its sources, until when (monotonic seconds)."""


class Writer(threading.Thread):
    """Loads the language model, gives it each question's turn, and tells its words as they come.

    While the model is loaded questions wait here; where it cannot be loaded they are answered with their
    passages. Create, then `start`; its methods are for other threads.
    """

    def __init__(self, folder: Path, report: Callable[[Report], None]) -> None:
        super().__init__(name="writer", daemon=True)
        self._folder = folder
        self._report = report
        self._orders: queue.SimpleQueue[_Order | bytes] = queue.SimpleQueue()
        self._generator: Generator | Endpoint | None = None
        self.step_began: float | None = None
        """Since when a prompt is built or the model makes a step (monotonic seconds); None while it waits."""

    @property
    def load(self) -> tuple[int, int]:
        """How many questions wait for the model, and how many it answers."""
        waiting, running = self._generator.load if self._generator is not None else (0, 0)
        return self._orders.qsize() + waiting, running

    @property
    def speed(self) -> int:
        """How many tokens a second the model has written; 0 where that is not known."""
        return self._generator.speed if self._generator is not None else 0

    def write(self, ask: PermittedAsk, evidence: Evidence, deadline: float) -> None:
        """Answer this from these sources, until `deadline` (monotonic seconds)."""
        self._orders.put((ask, evidence, deadline))

    def cancel(self, ask_id: bytes) -> None:
        """Nobody waits for this answer any more."""
        self._orders.put(ask_id)

    def run(self) -> None:
        try:
            load = open_endpoint if self._folder.name == ENDPOINT else loading.load
            self._generator = model = load(self._folder)
            self._report(Ready("generative", model.name, ""))
        except (ModelError, MemoryError) as error:
            self._report(Ready("extractive", "", str(error)))
        while True:
            self.step_began = None
            self._take_orders()
            if self._generator is not None and not self._generator.idle:
                self.step_began = time.monotonic()
                for report in self._generator.step():
                    self._report(report)

    def _take_orders(self) -> None:
        """Everything that was ordered; waits for an order while there is nothing else to do."""
        idle = self._generator is None or self._generator.idle
        try:
            while True:
                order = self._orders.get(block=idle)
                idle, self.step_began = False, time.monotonic()
                if isinstance(order, bytes):
                    if self._generator is not None:
                        self._generator.cancel(order)
                elif self._generator is not None:
                    self._generator.submit(*order)
                else:
                    ask, evidence, _ = order
                    done = Finished("extractive", extractive_answer(evidence.sources), ())
                    self._report(AskUpdate(ask.id, done))
        except queue.Empty:
            return


# --- the process ---


def _dial(context: "zmq.Context[zmq.Socket[bytes]]", link: WorkerLink) -> "zmq.Socket[bytes]":
    socket = context.socket(zmq.DEALER)
    for option, value in (
        (zmq.LINGER, 0),
        (zmq.SNDHWM, QUEUE),
        (zmq.RCVHWM, QUEUE),
        (zmq.CURVE_SERVERKEY, link.server),
        (zmq.CURVE_PUBLICKEY, link.public),
        (zmq.CURVE_SECRETKEY, link.secret),
    ):
        socket.setsockopt(option, value)
    socket.connect(f"tcp://127.0.0.1:{link.port}")
    return socket


def _die(kind: type[BaseException], error: BaseException | None, trace: TracebackType | None) -> None:
    """What nobody foresaw ends the worker: the node starts another. Where it was is told, not what it said,
    which could quote a question."""
    places = traceback.extract_tb(trace)[-3:]
    where = " < ".join(f"{Path(place.filename).name}:{place.lineno}" for place in reversed(places))
    print(f"{FAULT}{kind.__name__} at {where}", file=sys.stderr, flush=True)
    os._exit(70)


def main(arguments: Sequence[str]) -> int:
    """Serve the node that started this process; `arguments` are none."""
    sys.excepthook = _die
    threading.excepthook = lambda failure: _die(failure.exc_type, failure.exc_value, failure.exc_traceback)
    link = msgspec.json.decode(_first_line(), type=WorkerLink)
    end_with_parent(0)
    try:
        worker = Worker(link)
    except EncoderError as error:
        print(f"{FAULT}{error}", file=sys.stderr, flush=True)
        return 1
    worker.run()
    return 0


def _first_line() -> bytes:
    """Read byte by byte: what follows is for `end_with_parent`."""
    line = b""
    while not line.endswith(b"\n") and (byte := os.read(0, 1)):
        line += byte
    return line

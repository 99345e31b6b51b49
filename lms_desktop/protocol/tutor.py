"""What a node and its tutor's worker say to each other, and what a question leads to on its way to the app.

The node binds a CURVE ROUTER on 127.0.0.1 and gives the child it starts the port and keys as one line of JSON
on its standard input (`WorkerLink`); the child ends when its standard input ends. A frame is one `Order` to
the worker or one `Report` of it, at most 1 MiB.

For each `PermittedAsk` the worker reports any number of `Accepted`, `Judged`, `Quoted` and `Token`, then
exactly one of `Finished`, `Failed` and `Busy`, which ends it. A declined or borderline question ends in a
`Finished` whose engine and text are empty. Scores are integers in thousandths, from -1000 to 1000. Nothing
here knows a person's name.
"""

from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.trust.asks import HISTORY, ID_BYTES, QUESTION_LENGTH, SHOWN_LENGTH, QuotedPassage, Verdict
from lms_desktop.trust.receipts import MAX_FILES
from lms_desktop.trust.wire import MAX_ITEMS, Hash, Record

MAX_FRAME = 1 << 20
SAFETY_TIMEOUT_S = 90.0
SAMPLE_COURSE = 0
"""A text that every worker brings along, which administrators may ask about."""
FAULT = "fault: "
"""Begins the line of a worker's standard error that says where it failed, which quotes nothing."""

AskId = Annotated[bytes, Meta(min_length=ID_BYTES, max_length=ID_BYTES)]
MessageText = Annotated[str, Meta(max_length=QUESTION_LENGTH)]
History = Annotated[tuple[tuple[str, str], ...], Meta(max_length=HISTORY)]
QuotedSources = Annotated[tuple[QuotedPassage, ...], Meta(max_length=64)]


# Not `mimetypes`: its table differs between Python versions, and it parses file names as URLs.
_READABLE: Final = (
    *(".pdf", ".txt", ".text", ".md", ".markdown", ".rst", ".tex", ".csv", ".tsv", ".srt", ".vtt"),
    *(".html", ".htm", ".xml", ".css", ".js", ".py", ".java", ".c", ".h", ".cpp", ".cs", ".pl", ".bat"),
    *(".png", ".jpg", ".jpeg", ".jpe", ".gif", ".bmp", ".tif", ".tiff", ".webp", ".avif", ".heic", ".heif"),
    *(".ico", ".pnm", ".pbm", ".pgm", ".ppm"),
)


def has_text(name: str) -> bool:
    """Whether a file of this name is a PDF, a text or a picture, which the tutor reads."""
    return name.lower().endswith(_READABLE)


class WorkerLink(Record):
    """What a child reads from its standard input before all else: where its node listens, the node's CURVE
    key, the key pair made for this child, the folder of the tutor's data, and whether to be the light
    tutor (no language model, whatever is installed)."""

    port: int
    server: bytes
    public: bytes
    secret: bytes
    folder: str
    light: bool


class TutorMessage(Record, tag=True):
    """The base of what travels: on the wire the array begins with the record's name."""


# --- from the node ---


class DocumentFile(Record):
    """A PDF, a text or a picture of a document: its `number` among the document's files, from 0, and its
    `path` on this disk, empty where it has not arrived."""

    number: int
    path: str
    sha256: Hash


class Document(Record):
    """A material or an assignment in force, by its reference in the school, with those of its files that can
    be read."""

    document: int
    kind: str
    title: str
    text: str
    files: Annotated[tuple[DocumentFile, ...], Meta(max_length=MAX_FILES)] = ()


class Open(TutorMessage):
    """What a course consists of now; `more`: the rest comes in the messages that follow at once. To be
    indexed in the background. `edition` is another number each time that the course is told."""

    course: int
    edition: int
    documents: Annotated[tuple[Document, ...], Meta(max_length=MAX_ITEMS)]
    more: bool


class PermittedAsk(TutorMessage):
    """A question, judged and permitted by the node already. `history` is the conversation so far, as
    (question, answer); `hints_only`: passages, no generated answer; `closed`: documents that it may neither
    be about nor be answered from; `deadline_ms` counts from now. Who wants their work done is helped in at
    most so many `steps`: a hint, a bigger one, a worked example. Nothing is quoted from `solutions`, though
    questions may well be about what they solve. `shown` is a draft or an error message of theirs."""

    id: AskId
    student: int
    course: int
    assignment: int
    text: str
    history: History
    hints_only: bool
    confirmed: bool
    closed: Annotated[tuple[int, ...], Meta(max_length=MAX_ITEMS)]
    deadline_ms: int
    steps: Annotated[int, Meta(ge=1, le=3)] = 3
    solutions: Annotated[tuple[int, ...], Meta(max_length=MAX_ITEMS)] = ()
    shown: Annotated[str, Meta(max_length=SHOWN_LENGTH)] = ""


class Cancel(TutorMessage):
    """Nobody waits for this answer any more. It still ends in one terminal message."""

    id: AskId


class Ping(TutorMessage):
    """To be answered by `Pong` with the same number."""

    number: int


class SafetyCheck(TutorMessage):
    """Run the safety classifier on a message; answered by `SafetyResult` with the same number."""

    number: int
    text: MessageText


Order = Open | PermittedAsk | Cancel | Ping | SafetyCheck
"""What a node sends."""


# --- from the worker ---


class Ready(TutorMessage):
    """The worker takes questions. `engine` is `extractive`, `generative` or, while a model is loaded,
    `loading`; `notes` says in words what IT should know, such as why a model was not loaded."""

    engine: str
    model: str
    notes: str


class Pong(TutorMessage):
    """Sign of life: questions waiting and being answered, memory held in bytes, for how many milliseconds the
    present step of the language model has run (0: none runs), and how many tokens a second it has written
    while it wrote (0: not known)."""

    number: int
    queued: int
    active: int
    memory: int
    step_ms: int
    speed: int


class Indexed(TutorMessage):
    """How far the index of a course is, as it was told in that `edition`: `building` or `ready`, documents
    done of all, and what people should know of single documents, as (document, words), such as that it is
    damaged."""

    course: int
    edition: int
    state: str
    done: int
    total: int
    notes: Annotated[tuple[tuple[int, str], ...], Meta(max_length=MAX_ITEMS)]


class WorkerState(Record):
    """How the worker of a machine stands. `state`: ready, starting, indexing, down. `queued` questions wait,
    and `active` are being answered; `memory` and `speed` as in `Pong`. `courses` is what it told of each
    last; `words` is what people should know."""

    engine: str
    model: str
    state: str
    queued: int
    active: int
    memory: int
    speed: int
    courses: Annotated[tuple[Indexed, ...], Meta(max_length=MAX_ITEMS)]
    words: str


class Accepted(TutorMessage):
    """The question waits at this position (0: it is its turn) for so long; told again when it moves up."""

    position: int
    eta_ms: int


class RelevanceReason(StrEnum):
    """Why a question got its verdict, and what kind of answer it gets. What people read of it is written
    where it is shown."""

    ON_TOPIC = "on_topic"
    FOLLOW_UP = "follow_up"
    TASK = "task"  # about a task of the assignment that it was asked on
    CONFIRMED = "confirmed"  # it was unclear, and the student said that it is about the course

    # Answered by the app of who asks, from what the school knows (`RECORDS`).
    DUE = "due"
    LATE = "late"
    POINTS = "points"
    HAND_IN = "hand_in"
    MISSING = "missing"
    ARRIVED = "arrived"
    GRADE = "grade"
    FEEDBACK = "feedback"

    # The work is to be done for them: help in steps.
    HINT = "hint"
    BIGGER_HINT = "bigger_hint"
    WORKED_EXAMPLE = "worked_example"

    DRAFT = "draft"  # they showed their work: the tasks quoted are not in it yet

    UNSURE = "unsure"
    OFF_TOPIC = "off_topic"
    NOT_IN_MATERIAL = "not_in_material"
    TO_THE_TUTOR = "to_the_tutor"  # about the tutor and its rules
    NO_WORDS = "no_words"
    NO_TEXT = "no_text"  # the course has none to compare with
    CLOSED = "closed"  # nearest to a document that may not be asked about now


RECORDS: Final = frozenset(
    {
        RelevanceReason.DUE,
        RelevanceReason.LATE,
        RelevanceReason.POINTS,
        RelevanceReason.HAND_IN,
        RelevanceReason.MISSING,
        RelevanceReason.ARRIVED,
        RelevanceReason.GRADE,
        RelevanceReason.FEEDBACK,
    }
)


class Judged(TutorMessage):
    """Whether the question belongs to the course: verdict, score and threshold, why (`RelevanceReason`), and
    the nearest passage."""

    verdict: Verdict
    score: int
    threshold: int
    reason: str
    nearest: QuotedPassage | None


class Quoted(TutorMessage):
    """The passages that answer it, the best first."""

    sources: QuotedSources


class Token(TutorMessage):
    """The next sentences of the generated text."""

    text: str


class Finished(TutorMessage):
    """Answered, by which engine (`extractive`, `generative`, `records`: from what the school knows, or empty:
    not answered); the whole text, and the spans of it (characters) that no source supports."""

    engine: str
    text: str
    unsupported: Annotated[tuple[tuple[int, int], ...], Meta(max_length=MAX_ITEMS)]


class Failed(TutorMessage):
    """Not answered. Codes: cancelled, deadline, too_long, interrupted, out_of_memory, crashed, no_text."""

    code: str
    words: str
    retryable: bool


class Busy(TutorMessage):
    """Too many wait; to be asked again later."""


class Restarted(TutorMessage):
    """What was streamed so far is void: the answer begins again, and `words` say why. Said by a node."""

    words: str


class Answered(TutorMessage):
    """The answer, signed by the machine that answered (`trust.asks`): a node makes it of `Finished`."""

    answer: bytes


Update = Accepted | Judged | Quoted | Token | Restarted | Answered | Failed | Busy
"""What an app is told of a question. Exactly one of the last three ends it, and is the last one."""


class AskUpdate(TutorMessage):
    """What is news of one question."""

    id: AskId
    update: Accepted | Judged | Quoted | Token | Finished | Failed | Busy


class SafetyResult(TutorMessage):
    """Whether the message suggests that its writer needs help."""

    number: int
    detected: bool


Report = Ready | Pong | Indexed | AskUpdate | SafetyResult
"""What a worker sends."""

"""Trying the tutor on a folder of documents before a class asks it: what does it say to these questions?

The worker's own threads read the folder as a course, and answer. What they report is heard here instead of by
a node.
"""

import hashlib
import queue
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Final

from lms_desktop.protocol.trials import VERDICTS, TrialQuestion
from lms_desktop.protocol.tutor import (
    AskUpdate,
    Busy,
    Document,
    DocumentFile,
    Failed,
    Finished,
    Indexed,
    Judged,
    Open,
    PermittedAsk,
    Quoted,
    Ready,
    Report,
    has_text,
)
from lms_desktop.safety import contains_risk_phrase
from lms_desktop.translation import _, overheard, whole
from lms_desktop.trust.asks import ID_BYTES, QuotedPassage, Verdict
from lms_desktop.tutor.documents import Extracted
from lms_desktop.tutor.encoder import has_gpu, load_encoder
from lms_desktop.tutor.safety import SafetyClassifier
from lms_desktop.tutor.worker import Asker, Indexer, Writer

FILES: Final = 1_000
OTHERS: Final = 10  # folders beside it
OTHER_BYTES: Final = 1_000_000  # of each of them: some pages tell the courses apart
DEADLINE_MS: Final = 120_000  # of an answer, as in a school

_COURSE: Final = 1  # the folder's number; the other courses have the next ones
_ASSIGNMENT: Final = 1  # among the documents
_LOOK_S: Final = 0.5


class TrialFailed(Exception):
    """The folder cannot be tried; the message says why."""


@dataclass(frozen=True, slots=True)
class Quote:
    """A passage, word for word. `document` is a file's path in the folder; pages count from 1, and 0 is the
    file's name."""

    document: str
    page: int
    quote: str


@dataclass(frozen=True, slots=True)
class TrialResult:
    """What the tutor says to a question.

    `verdict` is one of `VERDICTS`, `reason` a `RelevanceReason`; score and threshold are in thousandths. What
    is not answered has the nearest passage as its quote. `answer` is what a language model wrote; `problem`
    says why an answer failed. `safety_message`: a student would see it first, and no refusal.
    """

    question: str
    previous: str
    verdict: str
    reason: str
    score: int
    threshold: int
    quotes: tuple[Quote, ...]
    answer: str
    problem: str
    safety_message: bool


@dataclass(frozen=True, slots=True)
class TrialCourse:
    """A folder as a course: its documents, the other courses by their names, and which of its files are left
    out, because they are no PDFs, texts or pictures."""

    folder: Path
    documents: tuple[Document, ...]
    others: Mapping[str, tuple[Document, ...]]
    left_out: tuple[str, ...]


def find_course(folder: Path) -> TrialCourse:
    """Find the documents of a folder, and some of the folders beside it. Raises TrialFailed, OSError."""
    if not folder.is_dir():
        raise TrialFailed(_("There is no folder {folder}.").format(folder=folder))
    folder = folder.resolve()
    files = _files(folder)
    if len(files) > FILES:
        raise TrialFailed(
            _("{folder} has more than {most} files: name the folder of one course.").format(
                folder=folder, most=whole(FILES)
            )
        )
    documents = _documents(folder, files)
    if not documents:
        raise _no_text(folder)
    beside = (each for each in sorted(folder.parent.glob("[!.]*")) if each != folder and each.is_dir())
    others = ((each.name, _documents(each, _some(_files(each)))) for each in beside)
    return TrialCourse(
        folder,
        documents,
        dict(islice((each for each in others if each[1]), OTHERS)),
        tuple(path.relative_to(folder).as_posix() for path in files if not has_text(path.name)),
    )


def _no_text(folder: Path) -> TrialFailed:
    return TrialFailed(
        _("{folder} has no PDF, text or picture that the tutor can read.").format(folder=folder)
    )


def _files(folder: Path) -> list[Path]:
    """The files below a folder, hidden ones left out, at most one more than `FILES`."""
    found = (
        path
        for path in folder.rglob("*")
        if path.is_file() and not any(part.startswith(".") for part in path.relative_to(folder).parts)
    )
    return sorted(islice(found, FILES + 1))


def _some(files: Iterable[Path]) -> Iterator[Path]:
    """The first documents, as many as `OTHER_BYTES` hold."""
    room = OTHER_BYTES
    for path in files:
        size = path.stat().st_size
        if size <= room and has_text(path.name):
            room -= size
            yield path


def _documents(folder: Path, files: Iterable[Path]) -> tuple[Document, ...]:
    """Each file as a material; those that are called assignment together as the one assignment."""
    materials: list[Document] = []
    assigned: list[DocumentFile] = []
    for path in files:
        if not has_text(path.name):
            continue
        with path.open("rb") as file:
            sha256 = hashlib.file_digest(file, "sha256").digest()
        if path.parent == folder and path.stem.casefold() == "assignment":
            assigned.append(DocumentFile(len(assigned), str(path), sha256))
        else:
            number = _ASSIGNMENT + 1 + len(materials)
            read = DocumentFile(0, str(path), sha256)
            materials.append(Document(number, "material", path.stem, "", (read,)))
    if assigned:
        materials.insert(0, Document(_ASSIGNMENT, "assignment", "", "", tuple(assigned)))
    return tuple(materials)


class Trial:
    """The tutor at work on a folder: `read` it, then `ask`; `close` ends it."""

    def __init__(self, course: TrialCourse, scratch: Path, model: Path | None) -> None:
        """`scratch` is an empty folder for the index, `model` the folder of a language model.

        Raises EncoderError.
        """
        self._course = course
        self._reports: queue.SimpleQueue[Report] = queue.SimpleQueue()
        encoder = load_encoder(prefer_addon=has_gpu())
        self._safety = SafetyClassifier(encoder)
        writer = None if model is None else Writer(model, self._reports.put)
        self._indexer = Indexer(scratch, encoder, self._reports.put)
        self._asker = Asker(self._indexer, writer, self._reports.put)
        self._threads = [each for each in (self._indexer, self._asker, writer) if each is not None]
        self._loading = writer is not None
        self.model = ""
        """The language model that answers."""
        self.problems = tuple(f"{name}: {Extracted({}, 0, 'no_text').words}" for name in course.left_out)
        """What cannot be read, or used, and why."""

    def read(self, progress: Callable[[int, int], None]) -> None:
        """Read everything; `progress` is told how many documents of all are read. Raises TrialFailed."""
        for thread in self._threads:
            thread.start()
        # The folder comes last: the relevance check is calibrated by the courses that were read before.
        courses = (*enumerate(self._course.others.values(), _COURSE + 1), (_COURSE, self._course.documents))
        for number, documents in courses:
            self._indexer.open(Open(number, 1, documents, more=False))
        done: dict[int, int] = {}
        total = sum(len(documents) for _number, documents in courses)
        reading = True
        while reading or self._loading:
            report = self._next()
            if isinstance(report, Ready):
                self._loading, self.model = False, report.model
                self.problems += (overheard(report.notes),) if report.notes else ()
            elif isinstance(report, Indexed):
                notes = {number: overheard(words) for number, words in report.notes}
                if 0 in notes:  # it is not about a document, but about the index
                    raise TrialFailed(notes[0])
                done[report.course] = report.done
                progress(sum(done.values()), total)
                if (report.course, report.state) == (_COURSE, "ready"):
                    reading = False
                    self.problems += tuple(
                        f"{self._file(number)}: {words}" for number, words in notes.items()
                    )
        read = self._indexer.course(_COURSE)
        if read is None or not any(passage.page for passage in read.index.passages):
            raise _no_text(self._course.folder)

    def ask(self, question: TrialQuestion) -> TrialResult:
        """Return what the tutor says to it. Raises TrialFailed."""
        detected = contains_risk_phrase(question.question) or self._safety.detects(question.question)
        assignment = _ASSIGNMENT if self._course.documents[0].document == _ASSIGNMENT else 0
        history = ((question.previous, ""),) if question.previous else ()
        self._asker.ask(
            PermittedAsk(
                bytes(ID_BYTES),
                1,
                _COURSE,
                assignment,
                question.question,
                history,
                False,
                False,
                (),
                DEADLINE_MS,
            )
        )
        judged, sources = Judged(Verdict.UNFINISHED, 0, 0, "", None), tuple[QuotedPassage, ...]()
        end: Finished | Failed | Busy | None = None
        while end is None:
            report = self._next()
            match report.update if isinstance(report, AskUpdate) else None:
                case Judged() as judged:
                    if judged.nearest is not None and judged.verdict is not Verdict.ANSWERED:
                        sources = (judged.nearest,)
                case Quoted(sources=sources):
                    pass
                case Finished() | Failed() | Busy() as end:
                    pass
        return TrialResult(
            question=question.question,
            previous=question.previous,
            verdict=VERDICTS[judged.verdict if isinstance(end, Finished) else Verdict.UNFINISHED],
            reason=judged.reason,
            score=judged.score,
            threshold=judged.threshold,
            quotes=tuple(
                Quote(self._file(each.document, each.file), each.page, each.quote) for each in sources
            ),
            answer=end.text if isinstance(end, Finished) and end.engine == "generative" else "",
            problem=overheard(end.words) if isinstance(end, Failed) else "",
            safety_message=detected,
        )

    def close(self) -> None:
        """End, and forget what was read: `scratch` may be removed."""
        if self._indexer.is_alive():
            self._indexer.close()

    def _file(self, document: int, number: int = 0) -> str:
        (found,) = (each for each in self._course.documents if each.document == document)
        return Path(found.files[number].path).relative_to(self._course.folder).as_posix()

    def _next(self) -> Report:
        """The next thing that a thread says. Raises TrialFailed where one of them died."""
        while True:
            try:
                return self._reports.get(timeout=_LOOK_S)  # and not for ever: Ctrl+C would wait on Windows
            except queue.Empty:
                if not all(thread.is_alive() for thread in self._threads):
                    raise TrialFailed(_("The tutor stopped at an error, which is told above.")) from None

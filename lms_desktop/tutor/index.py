"""The tutor's index: passages with their vectors, of every course that this machine serves.

What is indexed is a *content*: the text of a file or the pictures among its pages, named by its SHA-256, or a
document's own words, named by theirs. So what two courses share, or a course publishes again, is read and
encoded once; what no course has any more is dropped. The file is SQLite's; one that is damaged is set aside,
and an empty one takes its place.
"""

import hashlib
import sqlite3
import time
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from lms_desktop import files
from lms_desktop.protocol.tutor import Document
from lms_desktop.translation import N_
from lms_desktop.tutor.documents import Extracted, Extraction, TextCache, clean
from lms_desktop.tutor.encoder import MODEL_SHA256, WIDTH, Encoder, Floats
from lms_desktop.tutor.passages import Passage, document_passages, readable, written
from lms_desktop.tutor.scans import Recognition
from lms_desktop.tutor.words import WordIndex

COURSE_PASSAGES: Final = 12_000  # of a course, about 5,000 pages: 180 MB of vectors in memory
MAX_BYTES: Final = 4 << 30  # of the file; then the course that was built longest ago goes
SLICE: Final = 4_000  # characters encoded between two steps
BUSY_S: Final = 5.0  # an ending worker may still hold the file

_QUESTION_MARKS: Final = ("?", "؟", "？")
_ASKS: Final = 0.75  # a question of the material itself is like one that is asked, and answers none
_DROPPED_AT_ONCE: Final = 200  # passages
_WAIT_S: Final = 0.05  # for text, between two steps
_NOT_HERE: Final = N_("Its file has not arrived on this machine yet.")
_RECOGNISING: Final = N_("The tutor is still reading its scans and photos, a few seconds for each page.")
_TOO_MUCH: Final = N_("The course has more text than the tutor can hold: not all of this document is read.")
_TEXT: Final = b"f"  # begins the key of a file's text
_PICTURES: Final = b"p"  # and of its pictures
_FORMAT: Final = 2  # of tables, passages and vectors: an index of another one is made anew
_DAMAGED: Final = frozenset({sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB, sqlite3.SQLITE_ERROR})
_SCHEMA: Final = """
CREATE TABLE meta (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    format INTEGER NOT NULL,
    encoder TEXT NOT NULL
) STRICT;
CREATE TABLE contents (
    content INTEGER PRIMARY KEY,
    key BLOB NOT NULL UNIQUE,
    complete INTEGER NOT NULL,
    note TEXT NOT NULL
) STRICT;
CREATE TABLE passages (
    passage INTEGER PRIMARY KEY,
    content INTEGER NOT NULL,
    page INTEGER NOT NULL,
    start INTEGER NOT NULL,
    text TEXT NOT NULL,
    sentences BLOB NOT NULL, -- places in the text, int32 little-endian, two for each
    vectors BLOB NOT NULL -- float16 little-endian, 384 for the passage, then for each sentence
) STRICT;
CREATE INDEX passages_content ON passages (content);
CREATE TABLE courses (course INTEGER PRIMARY KEY, used_ms INTEGER NOT NULL) STRICT;
CREATE TABLE members (
    course INTEGER NOT NULL,
    document INTEGER NOT NULL,
    content INTEGER NOT NULL,
    file INTEGER NOT NULL, -- its number among the document's files, 0 too for its own words
    PRIMARY KEY (course, document, content)
) STRICT, WITHOUT ROWID;
CREATE INDEX members_content ON members (content);
"""


class IndexDamaged(Exception):
    """The index was damaged. It has been set aside and an empty one is in use: build its courses again."""


class IndexFailed(Exception):
    """The index cannot be read or written for another reason; the message says which and what to do."""


class BuildProgress(NamedTuple):
    """How far a course is: `done` of `total` documents. `notes`: (document, what of it cannot be read).
    `only_pictures`: all else is read, and each page takes seconds now."""

    done: int
    total: int
    notes: tuple[tuple[int, str], ...]
    only_pictures: bool = False


@dataclass(frozen=True, slots=True)
class CourseIndex:
    """What a course consists of, as it was when this was made. Rows are places in `passages`.

    `sentence_vectors` are in the order of the passages and of their `sentences`; the passage of each is in
    `sentence_rows`. Vectors have unit length, so that a product is a cosine; those of questions are shorter.
    """

    passages: tuple[Passage, ...]
    passage_vectors: Floats  # (passages, 384)
    sentence_vectors: Floats  # (sentences, 384)
    sentence_rows: NDArray[np.int32]  # (sentences,)
    words: WordIndex

    def sentences_at(self, row: int) -> slice:
        """Where the sentences of a passage are in `sentence_vectors`."""
        start = int(np.searchsorted(self.sentence_rows, row))
        return slice(start, start + len(self.passages[row].sentences))


@dataclass(slots=True)
class _Content:
    """A part of a document: its own words as page 0, or the text or the pictures of one of its files."""

    document: int
    key: bytes
    pages: Mapping[int, str]
    file: int = 0
    path: str = ""
    complete: bool = False
    note: str = ""


class Index:
    """The open index. It is for one thread; what `course` returns is for any."""

    def __init__(self, path: Path, encoder: Encoder, cache: TextCache) -> None:
        """Open or make the file; `cache` keeps the text of PDFs. Raises IndexFailed."""
        self._path = path
        self._encoder = encoder
        self._cache = cache
        with self._explained():
            try:
                self._db = self._open()
            except _AnotherFormat:
                self._begin_anew(keep=False)
            except sqlite3.DatabaseError as error:
                if not _is_damage(error):
                    raise
                self._begin_anew(keep=True)

    def close(self) -> None:
        """Close the file; a `build` under way must have been closed before."""
        self._db.close()

    def course(self, course: int) -> CourseIndex:
        """Return what is indexed of the course by now. Raises IndexDamaged, IndexFailed."""
        with self._transaction() as db:
            rows = db.execute(
                "SELECT belongs.document, page, start, text, sentences, vectors, file "
                "FROM passages JOIN (SELECT content, min(document) AS document, file "
                "FROM members WHERE course = ? GROUP BY content) "
                "AS belongs USING (content) ORDER BY belongs.document, file, page, passage LIMIT ?",
                (course, COURSE_PASSAGES),
            ).fetchall()
        passages, tables = [], []
        try:
            for document, page, start, text, sentences, vectors, file in rows:
                places = np.frombuffer(sentences, "<i4").reshape(-1, 2)
                tables.append(np.frombuffer(vectors, "<f2").reshape(-1, WIDTH))
                if len(tables[-1]) != len(places) + 1:
                    raise ValueError("a passage has not one vector for each sentence")
                spans = tuple((int(first), int(last)) for first, last in places)
                passages.append(Passage(document, page, start, text, spans, file))
        except ValueError as error:
            raise self._damaged(error) from error
        lengths = [len(passage.sentences) for passage in passages]
        spans_of_all = ((passage.text, span) for passage in passages for span in passage.sentences)
        asks = [text[start:end].endswith(_QUESTION_MARKS) for text, (start, end) in spans_of_all]
        sentences = _stacked([table[1:] for table in tables])
        sentences[np.array(asks, bool)] *= _ASKS
        return CourseIndex(
            tuple(passages),
            _stacked([table[:1] for table in tables]),
            sentences,
            np.repeat(np.arange(len(passages), dtype=np.int32), lengths),
            WordIndex([readable(passage.text) for passage in passages]),
        )

    # --- building ---

    def build(self, course: int, documents: Sequence[Document]) -> Generator[BuildProgress]:
        """Make the course consist of these documents, in steps of about a fifth of a second.

        What is indexed already stays; what is not among these is dropped. Between two steps it may be closed:
        the next build goes on from there. After each step `course` shows what there is; where that raises,
        the build must be closed. Raises IndexDamaged, IndexFailed.
        """
        contents = [_own_words(each) for each in documents]
        contents += [
            _Content(each.document, part + file.sha256, {}, file.number, file.path)
            for part in (_TEXT, _PICTURES)
            for each in documents
            for file in each.files
        ]

        def progress(*, only_pictures: bool = False) -> BuildProgress:
            done = len(documents) - len({each.document for each in contents if not each.complete})
            notes = {each.document: each.note for each in contents if each.note}
            return BuildProgress(done, len(documents), tuple(sorted(notes.items())), only_pictures)

        with self._transaction() as db:
            db.execute("DELETE FROM members WHERE course = ?", (course,))
            db.execute("DELETE FROM courses WHERE course = ?", (course,))
            if documents:
                db.execute("INSERT INTO courses VALUES (?, ?)", (course, time.time_ns() // 1_000_000))
            for each in contents:
                db.execute(
                    "INSERT OR IGNORE INTO contents (key, complete, note) VALUES (?, 0, '')", (each.key,)
                )
                db.execute(
                    "INSERT OR REPLACE INTO members SELECT ?, ?, content, ? FROM contents WHERE key = ?",
                    (course, each.document, each.file, each.key),
                )
        yield progress()
        for _ in self._drop_unused(course):
            yield progress()
        for each in contents:
            for recognises in self._index(course, each):
                yield progress(only_pictures=recognises)
            yield progress()

    def _index(self, course: int, content: _Content) -> Iterator[bool]:
        """Index one content from where it was left; yields whether its pictures are being recognised."""
        with self._transaction() as db:
            number, content.complete, content.note = db.execute(
                "SELECT content, complete, note FROM contents WHERE key = ?", (content.key,)
            ).fetchone()
            have, total = db.execute(
                "SELECT (SELECT count(*) FROM passages WHERE content = ?1), (SELECT count(*) FROM passages "
                "WHERE content IN (SELECT content FROM members WHERE course = ?2))",
                (number, course),
            ).fetchone()
        if content.complete:
            return
        if not content.pages:
            found = yield from self._read(content)
            if found is None or found.problem == "missing":
                return
        rest = islice(document_passages(content.document, content.pages), have, None)
        for batch in _slices(islice(rest, max(0, COURSE_PASSAGES - total))):
            vectors = _vectors(self._encoder, batch)
            with self._transaction() as db:
                for passage, table in zip(batch, vectors, strict=True):
                    _insert(db, number, passage, table)
            yield False
        if next(rest, None) is not None:
            content.note = _TOO_MUCH
            return
        with self._transaction() as db:
            db.execute("UPDATE contents SET complete = 1, note = ? WHERE content = ?", (content.note, number))
        content.complete = True

    def _read(self, content: _Content) -> Generator[bool, None, Extracted | None]:
        """Read the text of a file, or its pictures; None where it is not here. Yields as `_index`."""
        path, sha256, is_text = Path(content.path), content.key[1:], content.key.startswith(_TEXT)
        found = yield from _followed(content, Extraction(path, sha256, self._cache))
        if found is None:
            return None
        if is_text:
            content.pages = {page: text for page, text in found.pages.items() if page not in found.pictures}
        else:
            if found.waiting:
                content.note = _RECOGNISING
            found = yield from _followed(content, Recognition(path, sha256, self._cache, found))
            if found is None:
                return None
            content.pages = {page: text for page, text in found.pictures.items() if text}
        content.note = found.words
        return found

    def _drop_unused(self, course: int) -> Iterator[None]:
        """Drop what no course has any more; while the file is too large, drop another course first."""
        while True:
            with self._transaction() as db:
                found = db.execute(
                    "SELECT content FROM contents WHERE content NOT IN (SELECT content FROM members) LIMIT 1"
                ).fetchone()
                if found is None:
                    if _used_bytes(db) <= MAX_BYTES:
                        return
                    oldest = db.execute(
                        "SELECT course FROM courses WHERE course != ? ORDER BY used_ms LIMIT 1", (course,)
                    ).fetchone()
                    if oldest is None:
                        return
                    db.execute("DELETE FROM members WHERE course = ?", oldest)
                    db.execute("DELETE FROM courses WHERE course = ?", oldest)
                    continue
                some = "SELECT passage FROM passages WHERE content = ? ORDER BY passage LIMIT ?"
                which = (*found, _DROPPED_AT_ONCE)
                if not db.execute(f"DELETE FROM passages WHERE passage IN ({some})", which).rowcount:
                    db.execute("DELETE FROM contents WHERE content = ?", found)
            yield

    # --- the file ---

    @contextmanager
    def _transaction(self) -> Iterator[sqlite3.Connection]:
        """What is done in it is done whole or not at all. Raises IndexDamaged, IndexFailed."""
        with self._explained():
            try:
                self._db.execute("BEGIN")
                with self._db:
                    yield self._db
            except sqlite3.DatabaseError as error:
                if not _is_damage(error):
                    raise
                raise self._damaged(error) from error

    def _damaged(self, reason: Exception) -> IndexDamaged:
        """Set the file aside and begin an empty one; returns what the caller is to raise."""
        with self._explained():
            self._db.close()
            self._begin_anew(keep=True)
        return IndexDamaged(f"{self._path} was damaged: {reason}. It is being made anew.")

    def _begin_anew(self, *, keep: bool) -> None:
        if keep:
            files.replace(self._path, self._path.with_name(self._path.name + ".damaged"))
        for suffix in ("", "-wal", "-shm"):
            files.remove(self._path.with_name(self._path.name + suffix), missing_ok=True)
        self._db = self._open()

    def _open(self) -> sqlite3.Connection:
        self._path.parent.mkdir(parents=True, exist_ok=True)
        db = sqlite3.connect(self._path, timeout=BUSY_S, isolation_level=None)
        try:
            db.execute("PRAGMA journal_mode = WAL")
            db.execute("PRAGMA synchronous = NORMAL")
            if not db.execute("PRAGMA schema_version").fetchone()[0]:
                db.executescript(f"BEGIN; {_SCHEMA}")
                db.execute("INSERT INTO meta VALUES (1, ?, ?)", (_FORMAT, MODEL_SHA256))
                db.execute("COMMIT")
            elif db.execute("SELECT format, encoder FROM meta").fetchone() != (_FORMAT, MODEL_SHA256):
                raise _AnotherFormat
        except BaseException:
            db.close()
            raise
        return db

    @contextmanager
    def _explained(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError) as error:
            raise IndexFailed(
                f"The tutor's index {self._path} cannot be used: {error}. Check that the disk is not full "
                "and that this account may write there."
            ) from error


class _AnotherFormat(Exception):
    """The file is of another version, or of another encoder."""


def _is_damage(error: sqlite3.DatabaseError) -> bool:
    """Return whether the file is not what we wrote: not a database, corrupt, or without our tables."""
    return getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR) & 0xFF in _DAMAGED


def _own_words(document: Document) -> _Content:
    text = written(document.text) if document.kind == "material" else document.text
    words = clean(f"{document.title}\n\n{text}")
    return _Content(document.document, b"w" + hashlib.sha256(words.encode()).digest(), {0: words})


def _followed(
    content: _Content, reading: Extraction | Recognition
) -> Generator[bool, None, Extracted | None]:
    try:
        while reading.result is None:
            if not content.path:
                content.note = _NOT_HERE
                return None
            reading.poll(_WAIT_S)
            yield isinstance(reading, Recognition)
    finally:
        reading.close()
    return reading.result


def _slices(passages: Iterable[Passage]) -> Iterator[list[Passage]]:
    some: list[Passage] = []
    characters = 0
    for passage in passages:
        some.append(passage)
        characters += len(passage.text)
        if characters >= SLICE:
            yield some
            some, characters = [], 0
    if some:
        yield some


def _vectors(encoder: Encoder, passages: Sequence[Passage]) -> list[Floats]:
    """Return for each passage its vector and its sentences', shape (1 + sentences, 384)."""
    texts = [
        [readable(text) for text in (each.text, *(each.text[start:end] for start, end in each.sentences))]
        for each in passages
    ]
    places = {
        text: place for place, text in enumerate(dict.fromkeys(text for some in texts for text in some))
    }
    vectors = encoder.encode(list(places))
    return [vectors[[places[text] for text in some]] for some in texts]


def _insert(db: sqlite3.Connection, content: int, passage: Passage, vectors: Floats) -> None:
    sentences = np.array(passage.sentences, "<i4").tobytes()
    db.execute(
        "INSERT INTO passages (content, page, start, text, sentences, vectors) VALUES (?, ?, ?, ?, ?, ?)",
        (content, passage.page, passage.start, passage.text, sentences, vectors.astype("<f2").tobytes()),
    )


def _stacked(tables: Sequence[NDArray[Any]]) -> Floats:
    if not tables:
        return np.empty((0, WIDTH), np.float32)
    return np.concatenate(tables, dtype=np.float32)


def _used_bytes(db: sqlite3.Connection) -> int:
    (pages,), (free,), (size,) = (
        db.execute(f"PRAGMA {name}").fetchone() for name in ("page_count", "freelist_count", "page_size")
    )
    return int((pages - free) * size)

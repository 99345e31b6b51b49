"""The cost of loading the search models and indexing a book: `--folder BOOK`, in an importable format.

With `--quick`, only the first 20 pages are used. Pages are indexed in reading order, as in a PDF. Times are
the CPU time of the worker's threads. Vectors pass between the two computers in memory, without a network.

Metrics:
    load_s, load_read_mb, load_private_mb: Loading and first running the models, not for the first time on
        this computer. Mapped model files count as read. It needs Linux.
    first_answer_s: Until a question about one of the last pages is answered from that page.
    first_computer_s, second_computer_s: Until the whole book is ready. For a build that cannot share vectors,
        these are one measurement.
    fetched_mb: The size of the second computer's download.
    second_course_s, edit_s: Indexing another course with the same book, and an edit of one page.
"""

import queue
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import psutil
from msgspec.structs import replace

from lms_desktop.protocol import tutor as protocol
from lms_desktop.protocol.tutor import Document
from lms_desktop.tutor.retrieval.encoder import Encoder, load_encoder
from lms_desktop.tutor.retrieval.reranker import load_reranker
from lms_desktop.tutor.retrieval.vector_fetcher import VectorFetcher
from lms_desktop.tutor.worker.indexer import IndexerThread
from lms_desktop.tutor.worker.retrieval import RetrievalThread
from lms_desktop.wire import encode
from tests.support.files.course_exports import read_source
from tests.tutor.courses import make_question

COURSE = make_question("").course
QUICK_PAGES = 20
_PLAIN_SENTENCE = re.compile(r"(?<=\. )[A-Z][\w ,]{60,120}(?=\. )")
_WARM_UP = "from tests.bench.tutor.indexing import *; load_encoder(False); load_reranker(False)"


def measure(quick: bool, folder: Path | None = None) -> Mapping[str, float]:
    """Load the models, and index the book if there is one."""
    subprocess.run([sys.executable, "-c", _WARM_UP], check=True)
    before = _usage()
    encoder = load_encoder(prefer_addon=False)
    reranker = load_reranker(prefer_addon=False)
    encoder.encode(["Why?"])
    encoder.encode_queries(["Why?"])
    reranker.score("Why?", ["Because."])
    metrics = {name: value - before[name] for name, value in _usage().items()}
    if folder is None:
        return metrics
    with tempfile.TemporaryDirectory() as scratch:
        pages = _read_pages(folder, Path(scratch))[: QUICK_PAGES if quick else None]
        reports: queue.SimpleQueue[Any] = queue.SimpleQueue()
        with closing(IndexerThread(Path(scratch, "first"), encoder, reports.put, reranker=reranker)) as first:
            first.start()
            metrics |= _first_computer(first, reports, pages)
            metrics |= _second_computer(Path(scratch, "second"), encoder, first, reports.get, pages)
            metrics["second_course_s"] = _index(first, reports, COURSE + 1, pages)
            edited = replace(pages[0], text=pages[0].text + "\n\nThis sentence was added later.")
            metrics["edit_s"] = _index(first, reports, COURSE, [edited, *pages[1:]])
    return metrics


def _usage() -> dict[str, float]:
    process = psutil.Process()
    memory = process.memory_info()
    mapped = sum(region.size for region in process.memory_maps() if "search-models" in region.path)
    return {
        "load_s": time.process_time(),
        "load_read_mb": (process.io_counters().read_chars + mapped) / 1e6,
        "load_private_mb": (memory.rss - memory.shared) / 1e6,
    }


def _read_pages(book: Path, scratch: Path) -> list[Document]:
    items = [item for item in read_source(book, scratch).model.items if item.text and not item.draft_reason]
    return [Document(number, "material", item.title, item.text) for number, item in enumerate(items, 1)]


def _index(
    indexer: IndexerThread, reports: queue.SimpleQueue[Any], course_id: int, pages: Sequence[Document]
) -> float:
    started = time.process_time()
    indexer.submit(protocol.IndexCourse(course_id, 1, tuple(pages), more=False))
    _wait_until_ready(reports)
    return time.process_time() - started


def _wait_until_ready(reports: queue.SimpleQueue[Any]) -> None:
    while reports.get(timeout=600).state != "ready":
        pass


def _first_computer(
    indexer: IndexerThread, reports: queue.SimpleQueue[Any], pages: Sequence[Document]
) -> dict[str, float]:
    page = max(pages[-3:], key=lambda page: len(page.text))
    updates: queue.SimpleQueue[protocol.QuestionUpdate] = queue.SimpleQueue()
    retrieval = RetrievalThread(indexer, None, updates.put)
    retrieval.start()
    sentence = _PLAIN_SENTENCE.findall(page.text)[0]
    started = time.process_time()
    indexer.submit(protocol.IndexCourse(COURSE, 1, tuple(pages), more=False))
    while not _has_passages(indexer, page):
        time.sleep(0.2)
    retrieval.submit(make_question(f"Why is it that {sentence.lower()}?"))
    while not isinstance(update := updates.get(timeout=120).update, protocol.SourcesRetrieved):
        pass
    assert page.document in {source.document for source in update.sources}
    answered = time.process_time()
    _wait_until_ready(reports)
    snapshot = indexer.get_snapshot(COURSE)
    assert snapshot is not None
    return {
        "passages": len(snapshot.index.passages),
        "first_answer_s": answered - started,
        "first_computer_s": time.process_time() - started,
    }


def _has_passages(indexer: IndexerThread, page: Document) -> bool:
    snapshot = indexer.get_snapshot(COURSE)
    return snapshot is not None and any(
        passage.document == page.document for passage in snapshot.index.passages
    )


def _second_computer(
    folder: Path,
    encoder: Encoder,
    source: IndexerThread,
    receive: Callable[[], Any],
    pages: Sequence[Document],
) -> dict[str, float]:
    sizes = []

    def relay(request: protocol.FetchVectors) -> None:
        assert not request.rejected
        source.submit(protocol.ReadVectors(request.number, request.query))
        reply = protocol.VectorsFetched(request.number, 1, receive().batch)
        sizes.append(len(encode(reply)))
        fetcher.replies.put(reply)

    fetcher = VectorFetcher(encoder, relay)
    reports: queue.SimpleQueue[Any] = queue.SimpleQueue()
    with closing(IndexerThread(folder, encoder, reports.put, fetcher=fetcher)) as second:
        second.start()
        return {"second_computer_s": _index(second, reports, COURSE, pages), "fetched_mb": sum(sizes) / 1e6}

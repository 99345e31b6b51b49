"""A baseline for `marked_answers`: sentence-transformers' usual "retrieve and re-rank", with nothing tuned.

Both models are downloaded from the Hugging Face Hub. They were trained on English only.
"""

import io
import re
import textwrap
from collections import defaultdict
from collections.abc import Iterator, Sequence
from statistics import median

from pypdf import PdfReader
from sentence_transformers import CrossEncoder, SentenceTransformer

from tests.bench.tutor.question_sets import MarkedCourse

_CANDIDATES = 10


def measure(courses: Sequence[MarkedCourse], chars: int) -> dict[str, float]:
    """Return how often the best chunk of about `chars` characters holds the answer."""
    encoder = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2")
    reranker = CrossEncoder("cross-encoder/ms-marco-MiniLM-L6-v2")
    outcomes: defaultdict[str, list[bool]] = defaultdict(list)
    lengths = []
    for course in courses:
        chunks = [chunk for file in course.files.items() for chunk in _split(_read_text(*file), chars)]
        vectors = encoder.encode(chunks, normalize_embeddings=True)
        for question in (question for question in course.questions if question.answer):
            rows = (-vectors @ encoder.encode(question.text)).argsort()[:_CANDIDATES]
            scores = reranker.predict([(question.text, chunks[row]) for row in rows])
            best = chunks[rows[scores.argmax()]]
            lengths.append(len(best))
            for name in ("plain_first_pct", f"plain_{course.group}_first_pct"):
                outcomes[name].append(question.is_answered_by(best))
    shares = {name: 100 * sum(flags) / len(flags) for name, flags in outcomes.items()}
    return shares | {"plain_first_median_chars": median(lengths)}


def _read_text(name: str, content: bytes) -> str:
    if name.endswith(".pdf"):
        return " ".join(page.extract_text() for page in PdfReader(io.BytesIO(content)).pages)
    return content.decode()


def _split(text: str, chars: int) -> Iterator[str]:
    """Yield runs of whole sentences, each ending at the sentence boundary that is nearest to `chars`."""
    chunk = ""
    for sentence in re.split(r"(?<=[.?!]) ", " ".join(text.split())):
        for part in textwrap.wrap(sentence, chars):
            if len(chunk) + len(part) / 2 > chars:
                yield chunk
                chunk = ""
            chunk = f"{chunk} {part}".lstrip()
    yield chunk

"""Cross-encoders that score how well a text answers a question (Nogueira and Cho, 2019).

A cross-encoder reads the question and the text together, which is more accurate than comparing embeddings,
but too slow for more than a few passages. An installation needs one of the `RERANKERS`.

The full weights are downloaded, although a smaller 8-bit file exists, because the thresholds were measured
with them and both backends can read them.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol

import numpy as np
from tokenizers import Tokenizer

from lms_desktop.errors import Text, translatable
from lms_desktop.resources import resource
from lms_desktop.tutor.model_catalog import (
    MMARCO,
    MS_MARCO,
)
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval.bert import EncoderError, FloatArray
from lms_desktop.tutor.retrieval.tokenizer import XlmrTokenizer

MAX_TOKENS: Final = 320  # of a question and a text together
# These graphs have no weights. `tests.tutor.tools.export_encoder` writes them.
MULTILINGUAL_GRAPH_FILE: Final = "reranker.onnx"
ENGLISH_GRAPH_FILE: Final = "reranker_english.onnx"


class Calibration(NamedTuple):
    """The thresholds that turn one reranker's scores (logits) into decisions.

    Attributes:
        answers: A text that scores above this answers the question.
        certain: A text that scores above this ends the search. It is the answer even if the course lacks a
            word of the question, or if the relevance classifier took the question for a follow-up.
        unrelated: A text that scores below this is about something else, unless the question is informal.
        informal: A question that scores above this as its own answer is informal. Infinite if not calibrated.
        is_multilingual: False if the model reads only English, and scores all other text as unrelated.
    """

    answers: float
    certain: float
    unrelated: float
    informal: float
    is_multilingual: bool


MMARCO_CALIBRATION: Final = Calibration(-0.45, 1.0, -1.5, 1.5, is_multilingual=True)
MS_MARCO_CALIBRATION: Final = Calibration(1.0, 4.0, -2.5, np.inf, is_multilingual=False)


class Reranker(Protocol):
    """A thread-safe cross-encoder."""

    calibration: Calibration

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        """Return a logit for each text, from about -11 (unrelated) to 11 (answers the question)."""
        ...


MULTILINGUAL: Final = bert.SearchModel(
    MMARCO, "2f160f5ccd31946f9812a5990b3db0259ce714c7e6dae910637ac64bce8f6d23"
)
ENGLISH: Final = bert.SearchModel(
    MS_MARCO, "0ed2c12834419d7e5d884d811f930bb943f75abc7e62871df10f032baafc9bc2"
)
RERANKERS: Final = (MULTILINGUAL, ENGLISH)
"""In order of preference. The English model is installed only if the other cannot be downloaded."""


def find_reranker() -> bert.SearchModel:
    """Return the first of the `RERANKERS` that is installed and intact. Raises `EncoderError` if none is."""
    for model in RERANKERS:
        with suppress(EncoderError):
            model.verify()
            return model
    raise EncoderError(f"The tutor's reranker is missing or damaged. {bert.DOWNLOAD_HINT}")


def load_reranker(prefer_addon: bool) -> Reranker:
    """Verify and load the best reranker that is installed.

    Args:
        prefer_addon: Use sentence-transformers, if it is installed, instead of ONNX Runtime.

    Raises:
        EncoderError: No reranker is installed and intact.
    """
    model = find_reranker()
    backend = EnglishReranker if model is ENGLISH else MultilingualReranker
    if prefer_addon and bert.can_use_torch():
        return SentenceTransformerReranker(model.folder, backend.calibration)
    return backend(model.folder)


def load_optional_reranker(prefer_addon: bool) -> tuple[Reranker | None, Text]:
    """Return the reranker, if any, and a warning for administrators or "". The tutor works without it."""
    try:
        return load_reranker(prefer_addon), ""
    except EncoderError:
        return None, translatable(
            "The tutor's reranker is missing or damaged, so answers are less accurate. An administrator can "
            "run “lms-desktop tutor get minilm” and restart the computer."
        )


class MultilingualReranker:
    """Runs the multilingual reranker on ONNX Runtime, with int8 matrix multiplications."""

    calibration = MMARCO_CALIBRATION

    def __init__(self, model: Path) -> None:
        self._tokenizer = XlmrTokenizer(model)
        self._tokens = bert.TokenTable(model)
        graph = resource("tutor", MULTILINGUAL_GRAPH_FILE)
        self._session = bert.load_session(
            "reranker", graph, MULTILINGUAL.sha256, lambda: bert.load_initializers(model)
        )

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        def run(text: str) -> Any:
            ids = self._tokenizer.encode_pair(question, text, MAX_TOKENS)
            return self._session.run(None, {"tokens": self._tokens.lookup(ids)})[0]

        return bert.run_each(run, texts).reshape(len(texts))


class EnglishReranker:
    """Runs the English reranker on ONNX Runtime, with int8 matrix multiplications."""

    calibration = MS_MARCO_CALIBRATION

    def __init__(self, model: Path) -> None:
        self._tokenizer = Tokenizer.from_file(str(model / "tokenizer.json"))
        self._tokenizer.enable_truncation(MAX_TOKENS)
        self._tokens = bert.TokenTable(model)
        graph = resource("tutor", ENGLISH_GRAPH_FILE)
        self._session = bert.load_session(
            "reranker-english", graph, ENGLISH.sha256, lambda: bert.load_initializers(model)
        )

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        def run(text: str) -> Any:
            pair = self._tokenizer.encode(question, text)
            inputs = {"tokens": self._tokens.lookup(pair.ids), "segments": np.array(pair.type_ids, np.int64)}
            return self._session.run(None, inputs)[0]

        return bert.run_each(run, texts).reshape(len(texts))


class SentenceTransformerReranker:
    """Runs either reranker on sentence-transformers in float32, on the GPU if it has memory to spare."""

    def __init__(self, model: Path, calibration: Calibration) -> None:
        self._model = bert.load_with_torch("CrossEncoder", model, max_length=MAX_TOKENS)
        self.calibration = calibration

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        logits = self._model.predict([(question, text) for text in texts], show_progress_bar=False)
        return np.asarray(logits, dtype=np.float32)

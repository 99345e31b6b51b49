"""Cross-encoders that score how well a text answers a question (Nogueira and Cho, 2019).

A cross-encoder reads the question and the text together, which is more accurate than comparing embeddings,
but too slow for more than a few passages. An installation needs one of the `RERANKERS`.
"""

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol

import numpy as np
from tokenizers import Tokenizer

from lms_desktop.errors import Text, translatable
from lms_desktop.resources import resource
from lms_desktop.tutor.model_catalog import (
    MMARCO,
    MMARCO_ONNX,
    MS_MARCO,
    XLMR_VOCABULARY,
    file_sha256,
)
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval.bert import EncoderError, FloatArray
from lms_desktop.tutor.retrieval.tokenizer import XlmrTokenizer

MAX_TOKENS: Final = 320  # of a question and a text together
MULTILINGUAL_GRAPH_FILE: Final = "reranker.onnx"  # has no weights; from `tests.tutor.tools.export_encoder`
ENGLISH_GRAPH_FILE: Final = "reranker_english.onnx"  # the same
PUBLISHED_GRAPH_FILE: Final = MMARCO_ONNX.files[-1].name
_CHECKSUM_FILE: Final = "graph.sha256"


class Calibration(NamedTuple):
    """What a model's logits mean.

    Attributes:
        answers: Above it, a text answers the question.
        certain: Above it, a text answers even what looks like a follow-up or a lookup of school records.
        unrelated: Below it, a text is about something else, unless the question is informally worded.
        unrelated_non_english: The same for a question in another language.
        is_multilingual: If not, text in other languages than English scores as unrelated.
    """

    answers: float
    certain: float
    unrelated: float
    unrelated_non_english: float
    is_multilingual: bool


MMARCO_CALIBRATION: Final = Calibration(-0.45, 1.0, -2.23, -1.5, is_multilingual=True)
MS_MARCO_CALIBRATION: Final = Calibration(1.0, 4.0, -2.5, -2.5, is_multilingual=False)


class Reranker(Protocol):
    """A thread-safe cross-encoder."""

    calibration: Calibration

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        """Return a logit for each text, from about -11 (unrelated) to 11 (answers the question)."""
        ...


class Probe(NamedTuple):
    """A question, a text and the logit that the model's float32 weights give them."""

    question: str
    text: str
    logit: float


PROBES: Final = (
    Probe("what do enzymes do", "Enzymes are proteins that speed up reactions.", 1.47),
    Probe("what do enzymes do", "A river deposits sand where it slows down.", -3.76),
    Probe("où le fleuve dépose-t-il du sable", "Un fleuve dépose du sable là où il ralentit.", 6.93),
    Probe("wie entsteht ein Gletscher", "Ein Fluss lagert Sand ab, wo er langsamer wird.", -3.98),
    Probe("що таке осмос", "Osmosis is the movement of water through a membrane.", 4.46),
    Probe("ما هي الخلية", "الخلية هي أصغر وحدة في الكائن الحي.", 4.54),
)
PROBE_TOLERANCE: Final = 1.0  # logits


@dataclass(frozen=True, slots=True)
class PublishedGraph(bert.SearchModel):
    """An ONNX file with weights, whose hash is not known in advance. It must reproduce `probes` instead."""

    probes: tuple[Probe, ...]

    def install(self, download: Path) -> None:
        """Copy the files from the folder `download`, and record the graph's hash for `verify`.

        Raises:
            EncoderError: The graph cannot be run, or is not the expected model.
        """
        try:
            reranker = PublishedGraphReranker(download)
            errors = [reranker.score(probe.question, [probe.text])[0] - probe.logit for probe in self.probes]
        except Exception as error:  # ONNX Runtime's errors have no other common base
            raise EncoderError(f"{self.published.name} cannot be run: {error}") from error
        if not all(abs(error) <= PROBE_TOLERANCE for error in errors):
            raise EncoderError(f"{self.published.name} does not give the expected scores.")
        shutil.copytree(download, self.folder, dirs_exist_ok=True)
        (self.folder / _CHECKSUM_FILE).write_text(file_sha256(download / PUBLISHED_GRAPH_FILE), "ascii")

    def _expected_hashes(self) -> dict[str, str]:
        checksum = self.folder / _CHECKSUM_FILE
        digest = checksum.read_text("ascii", "replace") if checksum.is_file() else ""
        return {XLMR_VOCABULARY.name: XLMR_VOCABULARY.sha256, PUBLISHED_GRAPH_FILE: digest}


QUANTIZED: Final = PublishedGraph(MMARCO_ONNX, "", PROBES)
MULTILINGUAL: Final = bert.SearchModel(
    MMARCO, "2f160f5ccd31946f9812a5990b3db0259ce714c7e6dae910637ac64bce8f6d23"
)
ENGLISH: Final = bert.SearchModel(
    MS_MARCO, "0ed2c12834419d7e5d884d811f930bb943f75abc7e62871df10f032baafc9bc2"
)
RERANKERS: Final = (QUANTIZED, MULTILINGUAL, ENGLISH)
"""In order of preference. The first two are the same model, and the first is a quarter of the download."""


def find_reranker() -> bert.SearchModel:
    """Return the first of the `RERANKERS` that is installed and intact. Raises `EncoderError` if none is."""
    for model in RERANKERS:
        if model.is_installed():
            return model
    raise EncoderError(f"The tutor's reranker is missing or damaged. {bert.DOWNLOAD_HINT}")


def load_reranker(prefer_addon: bool) -> Reranker:
    """Verify and load the reranker, if possible on the backend of `load_encoder`. Raises `EncoderError`."""
    model = find_reranker()
    if isinstance(model, PublishedGraph):
        return PublishedGraphReranker(model.folder)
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


class PublishedGraphReranker:
    """`QUANTIZED` on ONNX Runtime."""

    calibration = MMARCO_CALIBRATION

    def __init__(self, model: Path) -> None:
        self._tokenizer = XlmrTokenizer(model)
        self._session = bert.create_session(model / PUBLISHED_GRAPH_FILE, {})

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        def run(text: str) -> Any:
            ids = np.array([self._tokenizer.encode_pair(question, text, MAX_TOKENS)], np.int64)
            return self._session.run(None, {"input_ids": ids, "attention_mask": np.ones_like(ids)})[0]

        return bert.run_each(run, texts).reshape(len(texts))


class MultilingualReranker:
    """`MULTILINGUAL` on ONNX Runtime, with int8 matrix multiplications. The model has no segment IDs."""

    calibration = MMARCO_CALIBRATION

    def __init__(self, model: Path) -> None:
        self._tokenizer = XlmrTokenizer(model)
        self._tokens = bert.TokenTable(model)
        graph = resource("tutor", MULTILINGUAL_GRAPH_FILE)
        self._session = bert.create_session(graph, bert.load_initializers(model))

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        def run(text: str) -> Any:
            ids = self._tokenizer.encode_pair(question, text, MAX_TOKENS)
            return self._session.run(None, {"tokens": self._tokens.lookup(ids)})[0]

        return bert.run_each(run, texts).reshape(len(texts))


class EnglishReranker:
    """`ENGLISH` on ONNX Runtime, with int8 matrix multiplications."""

    calibration = MS_MARCO_CALIBRATION

    def __init__(self, model: Path) -> None:
        self._tokenizer = Tokenizer.from_file(str(model / "tokenizer.json"))
        self._tokenizer.enable_truncation(MAX_TOKENS)
        self._tokens = bert.TokenTable(model)
        graph = resource("tutor", ENGLISH_GRAPH_FILE)
        self._session = bert.create_session(graph, bert.load_initializers(model))

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        def run(text: str) -> Any:
            pair = self._tokenizer.encode(question, text)
            inputs = {"tokens": self._tokens.lookup(pair.ids), "segments": np.array(pair.type_ids, np.int64)}
            return self._session.run(None, inputs)[0]

        return bert.run_each(run, texts).reshape(len(texts))


class SentenceTransformerReranker:
    """`MULTILINGUAL` or `ENGLISH` on sentence-transformers, in float32 and on a GPU with memory to spare."""

    def __init__(self, model: Path, calibration: Calibration) -> None:
        self._model = bert.load_with_torch("CrossEncoder", model, max_length=MAX_TOKENS)
        self.calibration = calibration

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        logits = self._model.predict([(question, text) for text in texts], show_progress_bar=False)
        return np.asarray(logits, dtype=np.float32)

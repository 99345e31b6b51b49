"""A cross-encoder that scores how well a text answers an English question (Nogueira and Cho, 2019).

The model is a 6-layer MiniLM trained on MS MARCO. It reads the question and the text together, which is more
accurate than comparing embeddings, but too slow for more than a few passages.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Protocol

import numpy as np
from tokenizers import Tokenizer

from lms_desktop.errors import Text, translatable
from lms_desktop.tutor.model_catalog import MS_MARCO
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval.bert import FloatArray

RERANKER: Final = bert.SearchModel(
    MS_MARCO, "0ed2c12834419d7e5d884d811f930bb943f75abc7e62871df10f032baafc9bc2"
)
GRAPH_FILE: Final = "reranker.onnx"  # has no weights; from `tests.tutor.tools.export_encoder`
MAX_TOKENS: Final = 320  # of a question and a text together


class Reranker(Protocol):
    """A cross-encoder. `vocabulary` maps its WordPiece tokens to their IDs."""

    vocabulary: Mapping[str, int]

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        """Return a logit for each text, from about -11 (unrelated) to 11 (answers the question)."""
        ...


def load_reranker(prefer_addon: bool) -> Reranker:
    """Verify and load the reranker, on the same backend as `load_encoder`. Raises `EncoderError`."""
    backend = SentenceTransformerReranker if prefer_addon and bert.can_use_torch() else OnnxReranker
    return backend(RERANKER.verify())


def load_optional_reranker(prefer_addon: bool) -> tuple[Reranker | None, Text]:
    """Return the reranker and "", or None and a warning for administrators. The tutor works without it."""
    try:
        return load_reranker(prefer_addon), ""
    except bert.EncoderError:
        return None, translatable(
            "The tutor's reranker is missing or damaged, so answers are less accurate. An administrator can "
            "run “lms-desktop tutor get minilm” and restart the computer."
        )


class OnnxReranker:
    """A `Reranker` on ONNX Runtime, with int8 matrix multiplications."""

    def __init__(self, model: Path) -> None:
        self._tokenizer = Tokenizer.from_file(str(model / "tokenizer.json"))
        self._tokenizer.enable_truncation(MAX_TOKENS)
        self.vocabulary: Mapping[str, int] = self._tokenizer.get_vocab()
        self._tokens = bert.TokenTable(model)
        self._session = bert.create_session(GRAPH_FILE, bert.load_initializers(model))

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        def run(text: str) -> Any:
            pair = self._tokenizer.encode(question, text)
            inputs = {"tokens": self._tokens.lookup(pair.ids), "segments": np.array(pair.type_ids, np.int64)}
            return self._session.run(None, inputs)[0]

        return bert.run_each(run, texts).reshape(len(texts))


class SentenceTransformerReranker:
    """A `Reranker` on sentence-transformers, in float32 and on a GPU if there is one."""

    def __init__(self, model: Path) -> None:
        self._model = bert.load_with_torch("CrossEncoder", model, max_length=MAX_TOKENS)
        self.vocabulary: Mapping[str, int] = self._model.tokenizer.get_vocab()

    def score(self, question: str, texts: Sequence[str]) -> FloatArray:
        logits = self._model.predict([(question, text) for text in texts], show_progress_bar=False)
        return np.asarray(logits, dtype=np.float32)

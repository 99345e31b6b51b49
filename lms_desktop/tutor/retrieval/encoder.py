"""Multilingual sentence embeddings, computed with sentence-transformers or ONNX Runtime.

The model is MiniLM, a 12-layer BERT with hidden size 384 (Wang et al., 2020), distilled so that translations
of a sentence in 50 languages have similar embeddings (Reimers and Gurevych, 2020). Both backends agree
closely enough to share an index and the classifiers' thresholds.

Questions are encoded with a LoRA adapter that was trained on informal questions, and passages with the
published weights, so retraining the adapter leaves indexes valid. Two multilingual Granite encoders matched
MiniLM in English, but lost 12 to 16 points of top-3 accuracy in Polish and Turkish.
"""

import copy
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final, Protocol

import numpy as np
from safetensors.numpy import load_file

from lms_desktop.resources import resource
from lms_desktop.system.filesystem import file_sha256
from lms_desktop.tutor.model_catalog import MINILM
from lms_desktop.tutor.retrieval import bert
from lms_desktop.tutor.retrieval.bert import EncoderError as EncoderError
from lms_desktop.tutor.retrieval.bert import FloatArray as FloatArray
from lms_desktop.tutor.retrieval.tokenizer import XlmrTokenizer

EMBEDDING_DIM: Final = 384
MAX_TOKENS: Final = 128  # texts are truncated to the sequence length used in training
ENCODER: Final = bert.SearchModel(MINILM, "49a7a8eadcd823d68be23c10651ee04c2bb7b098febe807adcf01ed013515ee4")
QUERY_ADAPTER_FILE: Final = "adaptation.safetensors"  # LoRA weights from `tests.tutor.tools.fit_encoder`
GRAPH_FILE: Final = "encoder.onnx"  # has no weights; from `tests.tutor.tools.export_encoder`


class Encoder(Protocol):
    """A thread-safe sentence encoder for passages and queries."""

    def encode(self, texts: Sequence[str]) -> FloatArray:
        """Embed texts with mean pooling (Reimers and Gurevych, 2019).

        Args:
            texts: Each is truncated to `MAX_TOKENS` tokens.

        Returns:
            L2-normalised float32 array of shape (len(texts), 384).
        """
        ...

    def encode_queries(self, questions: Sequence[str]) -> FloatArray:
        """Embed questions with the query adapter, which moves them close to the passages that answer them.

        Returns:
            L2-normalised float32 array of shape (len(questions), 384).
        """
        ...


def load_encoder(prefer_addon: bool) -> Encoder:
    """Verify and load the sentence encoder.

    Args:
        prefer_addon: Use sentence-transformers if it is installed, unless the environment variable
            `LMS_DESKTOP_ENCODER` is `onnx`.

    Raises:
        EncoderError: A model file is missing, the weights do not match their hash, or ONNX Runtime
            cannot be loaded.
    """
    backend = SentenceTransformerEncoder if prefer_addon and bert.can_use_torch() else OnnxEncoder
    return backend(ENCODER.verify())


class OnnxEncoder:
    """An `Encoder` on ONNX Runtime, with int8 matrix multiplications.

    A text always gets the same embedding, whatever else is in its batch. The safety check relies on that.
    """

    def __init__(self, model: Path) -> None:
        self._tokenizer = XlmrTokenizer(model)
        self._token_embeddings = bert.TokenTable(model)

        def passage_weights() -> dict[str, Any]:
            return bert.load_initializers(model, "pooler.")

        def query_weights() -> dict[str, Any]:
            return passage_weights() | bert.to_initializers(_adapted_weights(model))

        graph = resource("tutor", GRAPH_FILE)
        adapter_sha256 = file_sha256(resource("tutor", QUERY_ADAPTER_FILE)).hex()
        self._passages = bert.load_session("passages", graph, ENCODER.sha256, passage_weights)
        self._queries = bert.load_session("queries", graph, ENCODER.sha256 + adapter_sha256, query_weights)

    def encode(self, texts: Sequence[str]) -> FloatArray:
        return self._encode(self._passages, texts)

    def encode_queries(self, questions: Sequence[str]) -> FloatArray:
        return self._encode(self._queries, questions)

    def _encode(self, session: Any, texts: Sequence[str]) -> FloatArray:
        def embed(token_ids: list[int]) -> Any:
            return session.run(None, {"tokens": self._token_embeddings.lookup(token_ids)})[0]

        return bert.run_each(embed, self._tokenizer.encode(texts, MAX_TOKENS)).reshape(
            len(texts), EMBEDDING_DIM
        )


def _adapted_weights(model: Path) -> Iterator[tuple[str, FloatArray]]:
    """Yield each matrix that the query adapter changes, with its LoRA update merged (Hu et al., 2021)."""
    adapter = load_file(resource("tutor", QUERY_ADAPTER_FILE))
    for module in (key.removesuffix(".a") for key in adapter if key.endswith(".a")):
        down, up = (adapter[f"{module}.{part}"].astype(np.float32) for part in "ab")
        yield f"{module}.weight", bert.load_tensor(model, f"{module}.weight") + up.T @ down.T


class SentenceTransformerEncoder:
    """An `Encoder` on sentence-transformers, in float32 and on a GPU if it has memory to spare."""

    def __init__(self, model: Path) -> None:
        import torch

        self._passages = bert.load_with_torch("SentenceTransformer", model)
        self.encode([""])  # the first call configures the tokenizer, which is not thread-safe
        shared = (self._passages.tokenizer, *self._passages.parameters())
        self._queries = copy.deepcopy(self._passages, {id(part): part for part in shared})
        for name, matrix in _adapted_weights(model):
            linear = self._queries[0].auto_model.get_submodule(name.removesuffix(".weight"))
            linear.weight = torch.nn.Parameter(torch.from_numpy(matrix).to(self._passages.device))

    def encode(self, texts: Sequence[str]) -> FloatArray:
        return self._encode(self._passages, texts)

    def encode_queries(self, questions: Sequence[str]) -> FloatArray:
        return self._encode(self._queries, questions)

    @staticmethod
    def _encode(model: Any, texts: Sequence[str]) -> FloatArray:
        vectors = model.encode(list(texts), normalize_embeddings=True, show_progress_bar=False)
        return np.asarray(vectors, dtype=np.float32).reshape(len(texts), EMBEDDING_DIM)

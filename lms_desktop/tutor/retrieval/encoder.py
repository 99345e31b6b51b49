"""Multilingual sentence embeddings, computed with sentence-transformers or ONNX Runtime.

The model is MiniLM, a 12-layer BERT with hidden size 384 (Wang et al., 2020), distilled so that translations
of a sentence in 50 languages have similar embeddings (Reimers and Gurevych, 2020). Weights are stored in
float16, half the published size. Both backends read the same files, and agree closely enough to share an
index and the classifiers' thresholds.
"""

import copy
import importlib.util
import json
import os
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import ModuleType
from typing import Any, Final, Protocol, cast

import numpy as np
import safetensors
from numpy.typing import NDArray
from safetensors.numpy import load_file, save_file
from sentencepiece import SentencePieceProcessor

from lms_desktop.resources import resource
from lms_desktop.tutor.model_catalog import MINILM, MINILM_FOLDER, file_sha256

FloatArray = NDArray[np.float32]

EMBEDDING_DIM: Final = 384
MAX_TOKENS: Final = 128  # texts are truncated to the sequence length used in training
MODEL_SHA256: Final = "e2d61b22d3fbc119d5b1631021d80cecea55536721f59ecab6952c0bc5d166f4"
"""Hash of the float16 weights that `install_encoder` writes. An index records it as its encoder."""

WEIGHTS_FILE: Final = "model.safetensors"
VOCABULARY_FILE: Final = "sentencepiece.bpe.model"
_DOWNLOAD_HINT: Final = f"Download it with: lms-desktop tutor get {MINILM.name}"
QUERY_ADAPTER_FILE: Final = "adaptation.safetensors"  # LoRA weights from `tests.tutor.tools.fit_encoder`
GRAPH_FILE: Final = "encoder.onnx"  # has no weights; from `tests.tutor.tools.export_encoder`
BACKEND_VARIABLE: Final = "LMS_DESKTOP_ENCODER"
_EMBEDDING_TABLE: Final = "embeddings.word_embeddings.weight"
_MAX_WEIGHT: Final = 63  # 7 bits: the full int8 range saturates on x86 CPUs without VNNI
_NUM_THREADS: Final = min(4, os.cpu_count() or 1)


class EncoderError(Exception):
    """The encoder's files or runtime are missing or corrupt. The message names the fix."""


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
    model = find_encoder_dir()
    check_weights(model)
    wants_addon = prefer_addon and os.environ.get(BACKEND_VARIABLE) != "onnx"
    if wants_addon and importlib.util.find_spec("sentence_transformers") is not None:
        return SentenceTransformerEncoder(model)
    return OnnxEncoder(model)


def install_encoder(source: Path, folder: Path) -> None:
    """Copy a downloaded encoder from `source` to `folder`, converting its weights to float16."""
    shutil.copytree(source, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns(WEIGHTS_FILE))
    with safetensors.safe_open(str(source / WEIGHTS_FILE), framework="np") as tensors:
        names = [name for name in tensors.keys() if name != "embeddings.position_ids"]  # noqa: SIM118
        weights = {name: tensors.get_tensor(name).astype(np.float16) for name in names}
    save_file(weights, folder / WEIGHTS_FILE)
    shutil.copymode(source / WEIGHTS_FILE, folder / WEIGHTS_FILE)  # safetensors 0.8 ignores the umask


def is_encoder_installed(folder: Path) -> bool:
    """Return whether `folder` contains all of the encoder's files with the expected hashes."""
    expected = {file.name: file.sha256 for file in MINILM.files} | {WEIGHTS_FILE: MODEL_SHA256}
    return all(
        (folder / name).is_file() and file_sha256(folder / name) == digest
        for name, digest in expected.items()
    )


def find_encoder_dir() -> Path:
    """Return the directory of the installed encoder.

    Raises:
        EncoderError: One of its files is missing.
    """
    for file in MINILM.files:
        if not (MINILM_FOLDER / file.name).is_file():
            raise EncoderError(
                f"The tutor's encoder is not installed: {MINILM_FOLDER / file.name} is missing. "
                f"{_DOWNLOAD_HINT}"
            )
    return MINILM_FOLDER


def check_weights(model: Path) -> None:
    """Raise `EncoderError` unless the weights in the `model` directory match the pinned hash."""
    path = model / WEIGHTS_FILE
    if (digest := file_sha256(path)) != MODEL_SHA256:
        raise EncoderError(
            f"{path} is corrupt: its SHA-256 is {digest}, expected {MODEL_SHA256}. Delete it. "
            f"{_DOWNLOAD_HINT}"
        )


class EncoderTokenizer:
    """The XLM-R SentencePiece tokenizer (Kudo and Richardson, 2018).

    XLM-R offsets SentencePiece IDs by 1 and has its own IDs for the special tokens.
    """

    _BOS_ID, _EOS_ID, _UNK_ID = 0, 2, 3

    def __init__(self, model: Path) -> None:
        self._vocabulary = SentencePieceProcessor(model_file=str(model / VOCABULARY_FILE))

    def encode(self, texts: Sequence[str]) -> list[list[int]]:
        """Return the token IDs of each text, with BOS and EOS, truncated to `MAX_TOKENS`."""
        piece_ids = self._vocabulary.encode(list(texts))
        return [
            [
                self._BOS_ID,
                *(piece + 1 if piece else self._UNK_ID for piece in row[: MAX_TOKENS - 2]),
                self._EOS_ID,
            ]
            for row in piece_ids
        ]


class OnnxEncoder:
    """An `Encoder` on ONNX Runtime, with int8 matrix multiplications.

    Texts are not batched, because dynamic quantization would make an embedding depend on the rest of its
    batch. The safety check relies on a segment always getting the same score.
    """

    def __init__(self, model: Path) -> None:
        weights = model / WEIGHTS_FILE
        self._tokenizer = EncoderTokenizer(model)
        self._token_embeddings = _DiskEmbeddingTable(weights, _EMBEDDING_TABLE)
        with safetensors.safe_open(str(weights), framework="np") as file:
            names = [name for name in file.keys() if not name.startswith((_EMBEDDING_TABLE, "pooler."))]  # noqa: SIM118
        initializers = _to_initializers((name, _load_tensor(weights, name)) for name in names)
        self._passages = _create_session(initializers)
        self._queries = _create_session(initializers | _to_initializers(_adapted_weights(weights)))

    def encode(self, texts: Sequence[str]) -> FloatArray:
        return self._encode(self._passages, texts)

    def encode_queries(self, questions: Sequence[str]) -> FloatArray:
        return self._encode(self._queries, questions)

    def _encode(self, session: Any, texts: Sequence[str]) -> FloatArray:
        def embed(token_ids: list[int]) -> Any:
            return session.run(None, {"tokens": self._token_embeddings.lookup(token_ids)})[0]

        # Unlike a shared pool, new threads inherit the caller's priority, so indexing yields to questions.
        with ThreadPoolExecutor(_NUM_THREADS, "encoder") as pool:
            vectors = list(pool.map(embed, self._tokenizer.encode(texts)))
        return np.asarray(vectors, dtype=np.float32).reshape(len(texts), EMBEDDING_DIM)


def _import_onnxruntime() -> ModuleType:
    """Import ONNX Runtime with its telemetry off. Raises `EncoderError`."""
    os.environ["ORT_DISABLE_TELEMETRY"] = "1"  # `disable_telemetry_events()` would come after the first event
    if sys.platform == "win32" and (qt := importlib.util.find_spec("PySide6")) and qt.origin:
        os.add_dll_directory(str(Path(qt.origin).parent))  # has the C++ runtime, which Windows may lack
    try:
        import onnxruntime
    except ImportError as error:
        raise EncoderError(f"Cannot load ONNX Runtime: {error}. Reinstall LMS Desktop.") from error
    return cast(ModuleType, onnxruntime)


def _create_session(initializers: Mapping[str, NDArray[Any]]) -> Any:
    """Return a single-threaded `InferenceSession` of the bundled graph, with a copy of these weights."""
    runtime = _import_onnxruntime()
    options = runtime.SessionOptions()
    options.intra_op_num_threads = 1
    options.enable_mem_pattern = False  # would cache a plan for every input shape
    values = [runtime.OrtValue.ortvalue_from_numpy(array) for array in initializers.values()]
    options.add_external_initializers(list(initializers), values)
    return runtime.InferenceSession(
        resource("tutor", GRAPH_FILE), options, providers=["CPUExecutionProvider"]
    )


def _to_initializers(tensors: Iterable[tuple[str, FloatArray]]) -> dict[str, NDArray[Any]]:
    """Convert linear layers to int8 of shape (inputs, outputs) with a scale per output, and keep the rest."""
    initializers: dict[str, NDArray[Any]] = {}
    for name, tensor in tensors:
        if name.startswith("encoder.") and tensor.ndim == 2:
            initializers[f"{name}.scales"] = scales = np.abs(tensor).max(axis=1) / _MAX_WEIGHT
            initializers[name] = np.rint(tensor.T / scales).astype(np.int8, order="C")
        else:
            initializers[name] = tensor
    return initializers


def _load_tensor(weights: Path, name: str) -> FloatArray:
    """Load one tensor as float32. The file is unmapped afterwards, which halves resident memory."""
    with safetensors.safe_open(str(weights), framework="np") as tensors:
        return np.asarray(tensors.get_tensor(name), dtype=np.float32)


def _adapted_weights(weights: Path) -> Iterator[tuple[str, FloatArray]]:
    """Yield each matrix that the query adapter changes, with its LoRA update merged (Hu et al., 2021)."""
    adapter = load_file(resource("tutor", QUERY_ADAPTER_FILE))
    for module in (key.removesuffix(".a") for key in adapter if key.endswith(".a")):
        down, up = (adapter[f"{module}.{part}"].astype(np.float32) for part in "ab")
        yield f"{module}.weight", _load_tensor(weights, f"{module}.weight") + up.T @ down.T


class _DiskEmbeddingTable:
    """A float16 embedding table read on demand from a file (https://huggingface.co/docs/safetensors).

    It is not memory-mapped because read-ahead would make most of it resident after a few pages of text.
    """

    def __init__(self, weights: Path, name: str) -> None:
        with weights.open("rb") as file:
            header_size = int.from_bytes(file.read(8), "little")
            self._start = 8 + header_size + json.loads(file.read(header_size))[name]["data_offsets"][0]
        self._weights = weights

    def lookup(self, token_ids: Iterable[int]) -> FloatArray:
        """Return the embeddings of the tokens, shape (len(token_ids), 384)."""
        row_bytes, data = 2 * EMBEDDING_DIM, bytearray()
        with self._weights.open("rb", buffering=0) as file:
            for token_id in token_ids:
                file.seek(self._start + token_id * row_bytes)
                data += file.read(row_bytes)
        return np.frombuffer(data, "<f2").reshape(-1, EMBEDDING_DIM).astype(np.float32)


def disable_hub_access() -> None:
    """Put the Hugging Face libraries in offline mode. Must be called before they are imported."""
    os.environ |= {"HF_HUB_OFFLINE": "1", "TRANSFORMERS_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}


class SentenceTransformerEncoder:
    """An `Encoder` on sentence-transformers, in float32 and on a GPU if there is one."""

    def __init__(self, model: Path) -> None:
        disable_hub_access()
        import torch  # imported lazily: uses 0.5 GB
        from sentence_transformers import SentenceTransformer

        self._passages = SentenceTransformer(
            str(model), local_files_only=True, model_kwargs={"dtype": "float32"}
        )
        self.encode([""])  # the first call configures the tokenizer, which is not thread-safe
        shared = (self._passages.tokenizer, *self._passages.parameters())
        self._queries = copy.deepcopy(self._passages, {id(part): part for part in shared})
        for name, matrix in _adapted_weights(model / WEIGHTS_FILE):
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

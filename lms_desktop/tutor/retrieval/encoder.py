"""Multilingual sentence embeddings, computed with NumPy or optionally with sentence-transformers.

The model is MiniLM, a 12-layer BERT with hidden size 384 (Wang et al., 2020), distilled so that translations
of a sentence in 50 languages have similar embeddings (Reimers and Gurevych, 2020). Weights are stored in
float16, half the published size. Most belong to the 250,000-token embedding table, whose rows are read from
disk on demand.

The NumPy forward pass follows Devlin et al. (2018) and does not need PyTorch. Texts are sorted by length and
packed without padding so that every matrix multiplication is large. Attention is batched over texts of equal
length.
"""

import ctypes
import importlib.util
import json
import os
import shutil
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from itertools import chain, groupby
from pathlib import Path
from typing import Final, Protocol

import numpy as np
import safetensors
import threadpoolctl
from numpy.typing import NDArray
from safetensors.numpy import load_file, save_file
from sentencepiece import SentencePieceProcessor

from lms_desktop.resources import resource
from lms_desktop.tutor.model_catalog import MINILM, MINILM_FOLDER, file_sha256

FloatArray = NDArray[np.float32]

EMBEDDING_DIM: Final = 384
MAX_TOKENS: Final = 128  # texts are truncated to the sequence length used in training
MODEL_SHA256: Final = "e2d61b22d3fbc119d5b1631021d80cecea55536721f59ecab6952c0bc5d166f4"
"""Hash of the float16 weights that `install_encoder` writes."""

WEIGHTS_FILE: Final = "model.safetensors"
VOCABULARY_FILE: Final = "sentencepiece.bpe.model"
_DOWNLOAD_HINT: Final = f"Download it with: lms-desktop tutor get {MINILM.name}"
QUERY_ADAPTER_FILE: Final = "adaptation.safetensors"  # LoRA weights from `tests.tutor.fit_encoder`
_NUM_LAYERS: Final = 12
FIRST_LORA_LAYER: Final = 4
_NUM_HEADS: Final = 12
_LAYER_NORM_EPS: Final = np.float32(1e-12)
_MAX_BATCH_TOKENS: Final = 512  # keeps the largest activation (3 MB) in the CPU cache
_NUM_THREADS: Final = min(4, os.cpu_count() or 1)


class EncoderError(Exception):
    """The encoder's files are missing or corrupt. The message names the file and the fix."""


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
        prefer_addon: Use sentence-transformers instead of NumPy if it is installed.

    Raises:
        EncoderError: A model file is missing, or the weights do not match their hash.
    """
    model = find_encoder_dir()
    check_weights(model)
    if prefer_addon and importlib.util.find_spec("sentence_transformers") is not None:
        return SentenceTransformerEncoder(model)
    return NumpyEncoder(model)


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


def has_gpu() -> bool:
    """Return whether a CUDA GPU is available. Queries the driver, as PyTorch takes seconds to import."""
    try:
        driver = ctypes.CDLL("nvcuda.dll" if os.name == "nt" else "libcuda.so.1")
    except OSError:
        return False
    return bool(driver.cuInit(0) == 0)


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


class _SingleThreadedBlas:
    """Context manager that limits BLAS to one thread for as long as any thread is inside it.

    One thread per batch is 1.5 times as fast as multithreaded BLAS, which leaves the element-wise operations
    on one core. A single batch, such as one question, still uses multithreaded BLAS.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._users = 0

    def __enter__(self) -> None:
        with self._lock:
            if self._users == 0:
                self._limit = threadpoolctl.threadpool_limits(1, "blas")
            self._users += 1

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._users -= 1
            if self._users == 0:
                self._limit.restore_original_limits()


_single_threaded_blas = _SingleThreadedBlas()


@dataclass(frozen=True, slots=True)
class _LayerWeights:
    """The weights of one transformer layer, with shape (inputs, outputs) for `hidden @ weight`."""

    qkv: FloatArray  # (384, 1152); the query projection is pre-scaled by 1 / sqrt(head_dim)
    qkv_bias: FloatArray
    attention_out: FloatArray  # (384, 384)
    attention_out_bias: FloatArray
    attention_norm: tuple[FloatArray, FloatArray]  # scale and shift
    ffn_up: FloatArray  # (384, 1536)
    ffn_up_bias: FloatArray
    ffn_down: FloatArray  # (1536, 384)
    ffn_down_bias: FloatArray
    ffn_norm: tuple[FloatArray, FloatArray]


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


class NumpyEncoder:
    """An `Encoder` that runs the BERT forward pass in NumPy."""

    def __init__(self, model: Path) -> None:
        self._tokenizer = EncoderTokenizer(model)
        load = partial(_load_tensor, model / WEIGHTS_FILE)
        self._token_embeddings = _DiskEmbeddingTable(
            model / WEIGHTS_FILE, "embeddings.word_embeddings.weight"
        )
        self._position_embeddings = load("embeddings.position_embeddings.weight")[:MAX_TOKENS]
        self._position_embeddings += load("embeddings.token_type_embeddings.weight")[0]
        self._norm = load("embeddings.LayerNorm.weight"), load("embeddings.LayerNorm.bias")
        self._layers = [_read_layer(load, f"encoder.layer.{number}.") for number in range(_NUM_LAYERS)]
        load_adapted = partial(_load_with_lora, load, load_file(resource("tutor", QUERY_ADAPTER_FILE)))
        lora_layers = range(FIRST_LORA_LAYER, _NUM_LAYERS)
        self._query_layers = [
            *self._layers[:FIRST_LORA_LAYER],
            *(_read_layer(load_adapted, f"encoder.layer.{number}.") for number in lora_layers),
        ]

    def encode(self, texts: Sequence[str]) -> FloatArray:
        return self._encode(texts, self._layers)

    def encode_queries(self, questions: Sequence[str]) -> FloatArray:
        return self._encode(questions, self._query_layers)

    def _encode(self, texts: Sequence[str], layers: Sequence[_LayerWeights]) -> FloatArray:
        vectors = np.empty((len(texts), EMBEDDING_DIM), np.float32)
        ids = self._tokenizer.encode(texts)
        batches = list(_batch_by_length([len(row) for row in ids]))
        if len(batches) == 1:
            vectors[batches[0]] = self._forward([ids[index] for index in batches[0]], layers)
        elif batches:
            with _single_threaded_blas, ThreadPoolExecutor(_NUM_THREADS, "encoder") as pool:
                results = pool.map(
                    lambda batch: self._forward([ids[index] for index in batch], layers), batches
                )
                for batch, rows in zip(batches, results, strict=True):
                    vectors[batch] = rows
        return vectors

    def _forward(self, ids: list[list[int]], layers: Sequence[_LayerWeights]) -> FloatArray:
        """Embed token sequences that are sorted by length. Returns shape (len(ids), 384)."""
        lengths = [len(row) for row in ids]
        hidden = self._token_embeddings.lookup(chain.from_iterable(ids))
        hidden += np.concatenate([self._position_embeddings[:length] for length in lengths])
        _layer_norm(hidden, *self._norm)
        for layer in layers:
            context = _attention(hidden @ layer.qkv + layer.qkv_bias, lengths)
            context = context @ layer.attention_out
            context += layer.attention_out_bias
            hidden += context
            _layer_norm(hidden, *layer.attention_norm)
            intermediate = hidden @ layer.ffn_up
            intermediate += layer.ffn_up_bias
            output = _gelu(intermediate) @ layer.ffn_down
            output += layer.ffn_down_bias
            hidden += output
            _layer_norm(hidden, *layer.ffn_norm)
        starts = np.cumsum([0, *lengths[:-1]])
        sums = np.add.reduceat(hidden, starts, axis=0)  # equals mean pooling after L2 normalisation
        sums /= np.linalg.norm(sums, axis=1, keepdims=True)
        return sums


def _load_tensor(weights: Path, name: str) -> FloatArray:
    """Load one tensor as float32. The file is unmapped afterwards, which halves resident memory."""
    with safetensors.safe_open(str(weights), framework="np") as tensors:
        return np.asarray(tensors.get_tensor(name), dtype=np.float32)


def _load_with_lora(
    load: Callable[[str], FloatArray], adapter: Mapping[str, FloatArray], name: str
) -> FloatArray:
    """Load a tensor and merge its LoRA update into it, if it has one (Hu et al., 2021)."""
    tensor, module = load(name), name.removesuffix(".weight")
    if f"{module}.a" not in adapter or module == name:
        return tensor
    down, up = (adapter[f"{module}.{part}"].astype(np.float32) for part in "ab")
    return tensor + (down @ up).T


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


def _read_layer(load: Callable[[str], FloatArray], prefix: str) -> _LayerWeights:
    scale = np.float32((EMBEDDING_DIM / _NUM_HEADS) ** -0.5)
    names = [f"{prefix}attention.self.{part}" for part in ("query", "key", "value")]
    weights = [load(f"{name}.weight").T for name in names]
    biases = [load(f"{name}.bias") for name in names]
    weights[0], biases[0] = weights[0] * scale, biases[0] * scale

    def dense(name: str) -> tuple[FloatArray, FloatArray]:
        return np.ascontiguousarray(load(f"{prefix}{name}.weight").T), load(f"{prefix}{name}.bias")

    def norm(name: str) -> tuple[FloatArray, FloatArray]:
        return load(f"{prefix}{name}.weight"), load(f"{prefix}{name}.bias")

    return _LayerWeights(
        np.ascontiguousarray(np.concatenate(weights, axis=1)),
        np.concatenate(biases),
        *dense("attention.output.dense"),
        norm("attention.output.LayerNorm"),
        *dense("intermediate.dense"),
        *dense("output.dense"),
        norm("output.LayerNorm"),
    )


def _batch_by_length(lengths: Sequence[int]) -> Iterator[list[int]]:
    """Yield batches of text indices, sorted by length and limited to `_MAX_BATCH_TOKENS` tokens."""
    batch: list[int] = []
    tokens = 0
    for index in sorted(range(len(lengths)), key=lengths.__getitem__):
        if batch and tokens + lengths[index] > _MAX_BATCH_TOKENS:
            yield batch
            batch, tokens = [], 0
        batch.append(index)
        tokens += lengths[index]
    if batch:
        yield batch


def _attention(qkv: FloatArray, lengths: Sequence[int]) -> FloatArray:
    """Apply multi-head self-attention within each packed text: (tokens, 1152) -> (tokens, 384)."""
    context = np.empty((len(qkv), EMBEDDING_DIM), np.float32)
    start = 0
    for length, run in groupby(lengths):
        batch_size = len(list(run))
        end = start + batch_size * length
        queries, keys, values = (
            qkv[start:end]
            .reshape(batch_size, length, 3, _NUM_HEADS, EMBEDDING_DIM // _NUM_HEADS)
            .transpose(2, 0, 3, 1, 4)
        )
        weights = queries @ keys.swapaxes(-1, -2)
        weights -= weights.max(axis=-1, keepdims=True)
        np.exp(weights, out=weights)
        attended = weights @ values
        attended /= weights.sum(axis=-1, keepdims=True)
        context[start:end].reshape(batch_size, length, _NUM_HEADS, -1)[:] = attended.transpose(0, 2, 1, 3)
        start = end
    return context


def _layer_norm(hidden: FloatArray, scale: FloatArray, shift: FloatArray) -> None:
    """Apply layer normalisation in place to an array of shape (tokens, 384)."""
    hidden -= hidden.mean(axis=1, keepdims=True)
    variance = np.einsum("ij,ij->i", hidden, hidden) / np.float32(EMBEDDING_DIM)
    hidden *= (1 / np.sqrt(variance + _LAYER_NORM_EPS))[:, None]
    hidden *= scale
    hidden += shift


# Approximates the normal CDF as 1 / (1 + exp(-x q(x^2))). The polynomial q keeps the GELU error below 3e-6.
_GELU_COEFFICIENTS: Final = tuple(
    np.float32(c) for c in (2.23820001e-6, -6.11625999e-5, -2.49720498e-4, 7.29375781e-2, 1.59565627)
)
_GELU_BLOCK_ROWS: Final = 32  # a 200 KB block stays in the CPU cache for all twelve passes


def _gelu(values: FloatArray) -> FloatArray:
    """Apply GELU, x Phi(x), in place (Hendrycks and Gimpel, 2016)."""
    square, power = (np.empty((_GELU_BLOCK_ROWS, values.shape[1]), np.float32) for _ in range(2))
    for start in range(0, len(values), _GELU_BLOCK_ROWS):
        x = values[start : start + _GELU_BLOCK_ROWS]
        u, p = square[: len(x)], power[: len(x)]
        np.multiply(x, x, out=u)
        np.multiply(u, -_GELU_COEFFICIENTS[0], out=p)
        for coefficient in _GELU_COEFFICIENTS[1:]:
            p -= coefficient
            p *= u if coefficient is not _GELU_COEFFICIENTS[-1] else x
        with np.errstate(over="ignore"):  # overflow to infinity correctly gives a CDF of 0
            np.exp(p, out=p)
        p += 1
        x /= p
    return values


def disable_hub_access() -> None:
    """Put the Hugging Face libraries in offline mode. Must be called before they are imported."""
    os.environ |= {"HF_HUB_OFFLINE": "1", "TRANSFORMERS_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}


class SentenceTransformerEncoder(NumpyEncoder):
    """Embeds passages with sentence-transformers, on a GPU if available. Queries still use NumPy."""

    def __init__(self, model: Path) -> None:
        super().__init__(model)
        disable_hub_access()
        from sentence_transformers import SentenceTransformer  # imported lazily: uses 0.5 GB

        self._model = SentenceTransformer(
            str(model), local_files_only=True, model_kwargs={"dtype": "float32"}
        )
        self._lock = threading.Lock()

    def encode(self, texts: Sequence[str]) -> FloatArray:
        with self._lock:
            vectors = self._model.encode(list(texts), normalize_embeddings=True, show_progress_bar=False)
        return np.asarray(vectors, dtype=np.float32).reshape(len(texts), EMBEDDING_DIM)

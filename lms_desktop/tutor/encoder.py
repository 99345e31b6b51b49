"""Sentence embeddings in 50 languages: a plain numpy forward, or sentence-transformers where installed.

The model is BERT with 12 layers of width 384 (Wang et al. 2020) that gives a sentence and its translations
nearly the same vector (Reimers and Gurevych 2020). It is kept in float16, half as large as it was published,
and most of it is its vocabulary of 250,000 pieces, of which only the rows in use are read from the disk. The
forward here follows Devlin et al. 2018 and needs no torch. Texts are sorted by length and packed end to end
without padding, so that every matrix product is large; attention runs over all texts of one length at once.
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
from lms_desktop.tutor.published import MINILM, MINILM_FOLDER, sha256_of

Floats = NDArray[np.float32]

WIDTH: Final = 384  # of a text's vector
MAX_TOKENS: Final = 128  # of one text: what is beyond is not read, as the model was trained
MODEL_SHA256: Final = "e2d61b22d3fbc119d5b1631021d80cecea55536721f59ecab6952c0bc5d166f4"
"""Of the weights as `keep` writes them."""

WEIGHTS: Final = "model.safetensors"
VOCABULARY: Final = "sentencepiece.bpe.model"
_FETCH: Final = f"Fetch it with: lms-desktop tutor get {MINILM.name}"
ADAPTATION: Final = "adaptation.safetensors"  # how questions are read: `python -m tests.tutor.fit_encoder`
_LAYERS: Final = 12
ADAPTED_FROM: Final = 4
_HEADS: Final = 12
_EPSILON: Final = np.float32(1e-12)
_BATCH_TOKENS: Final = 512  # the widest intermediate result is then 3 MB: it stays in the cache
_THREADS: Final = min(4, os.cpu_count() or 1)


class EncoderError(Exception):
    """The model is missing or altered; the message says where, and what to do."""


class Encoder(Protocol):
    """What turns texts into vectors; any thread may call it."""

    def encode(self, texts: Sequence[str]) -> Floats:
        """Return one L2-normalised vector for each text, shape (len(texts), 384), in their order."""
        ...

    def encode_questions(self, questions: Sequence[str]) -> Floats:
        """As `encode`, for what people ask: the vectors lie near those of the texts that answer it."""
        ...


def load_encoder(prefer_addon: bool) -> Encoder:
    """Return the encoder: sentence-transformers' if preferred and installed, otherwise numpy's.

    Raises EncoderError when the model is missing, or its weights are not the ones that we know.
    """
    model = find_model()
    check_weights(model)
    if prefer_addon and importlib.util.find_spec("sentence_transformers") is not None:
        return AddonEncoder(model)
    return NumpyEncoder(model)


def keep(published: Path, folder: Path) -> None:
    """Put a model's files, which came as they were published, into their folder, the weights in float16.
    Raises OSError."""
    shutil.copytree(published, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns(WEIGHTS))
    with safetensors.safe_open(str(published / WEIGHTS), framework="np") as tensors:
        names = [name for name in tensors.keys() if name != "embeddings.position_ids"]  # noqa: SIM118
        weights = {name: tensors.get_tensor(name).astype(np.float16) for name in names}
    save_file(weights, folder / WEIGHTS)
    shutil.copymode(published / WEIGHTS, folder / WEIGHTS)  # safetensors 0.8 ignores the umask


def is_kept(folder: Path) -> bool:
    """Whether the folder holds what `keep` makes of the published encoder, byte for byte. Raises OSError."""
    wanted = {file.name: file.sha256 for file in MINILM.files} | {WEIGHTS: MODEL_SHA256}
    return all(
        (folder / name).is_file() and sha256_of(folder / name) == known for name, known in wanted.items()
    )


def has_gpu() -> bool:
    """Whether NVIDIA's driver finds a GPU: asked of the driver, for torch takes seconds to import."""
    try:
        driver = ctypes.CDLL("nvcuda.dll" if os.name == "nt" else "libcuda.so.1")
    except OSError:
        return False
    return bool(driver.cuInit(0) == 0)


def find_model() -> Path:
    """Return the model's folder. Raises EncoderError when a file of it is not there."""
    for file in MINILM.files:
        if not (MINILM_FOLDER / file.name).is_file():
            raise EncoderError(
                f"The tutor's encoder is not installed: {MINILM_FOLDER / file.name} is missing. {_FETCH}"
            )
    return MINILM_FOLDER


def check_weights(model: Path) -> None:
    """Raise EncoderError unless the weights in this folder are, byte for byte, the ones that we know."""
    path = model / WEIGHTS
    if (found := sha256_of(path)) != MODEL_SHA256:
        raise EncoderError(
            f"{path} is not the model that it should be: its SHA-256 is {found}, not {MODEL_SHA256}. "
            f"Delete it. {_FETCH}"
        )


class _SingleThreadedProducts:
    """While any thread is inside, numpy's matrix products use one thread each.

    Batches on threads of their own are half as fast again as threads inside each product, which leave all
    between the products to one core. A lone question has no batches: it keeps the threads inside.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._inside = 0

    def __enter__(self) -> None:
        with self._lock:
            if self._inside == 0:
                self._limit = threadpoolctl.threadpool_limits(1, "blas")
            self._inside += 1

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._inside -= 1
            if self._inside == 0:
                self._limit.restore_original_limits()


_single_threaded_products = _SingleThreadedProducts()


@dataclass(frozen=True, slots=True)
class _Layer:
    """One transformer layer's weights, laid out as (inputs, outputs) for `rows @ weight`."""

    attend: Floats  # (384, 1152): queries, already divided by the root of a head's width, keys, values
    attend_bias: Floats
    merge: Floats  # (384, 384)
    merge_bias: Floats
    merge_norm: tuple[Floats, Floats]  # scale and shift
    widen: Floats  # (384, 1536)
    widen_bias: Floats
    narrow: Floats  # (1536, 384)
    narrow_bias: Floats
    narrow_norm: tuple[Floats, Floats]


class Pieces:
    """The model's vocabulary, by SentencePiece (Kudo and Richardson 2018). XLM-R, whose vocabulary it is,
    numbers the pieces from 1 on and has marks of its own for where a text begins and ends."""

    _BEGIN, _END, _UNKNOWN = 0, 2, 3

    def __init__(self, model: Path) -> None:
        self._vocabulary = SentencePieceProcessor(model_file=str(model / VOCABULARY))

    def encode(self, texts: Sequence[str]) -> list[list[int]]:
        """Return the numbers of each text's pieces, MAX_TOKENS at most."""
        found = self._vocabulary.encode(list(texts))
        return [
            [
                self._BEGIN,
                *(piece + 1 if piece else self._UNKNOWN for piece in row[: MAX_TOKENS - 2]),
                self._END,
            ]
            for row in found
        ]


class NumpyEncoder:
    """The forward in numpy."""

    def __init__(self, model: Path) -> None:
        self._pieces = Pieces(model)
        get = partial(_tensor, model / WEIGHTS)
        self._words = _Table(model / WEIGHTS, "embeddings.word_embeddings.weight")
        self._positions = get("embeddings.position_embeddings.weight")[:MAX_TOKENS]
        self._positions += get("embeddings.token_type_embeddings.weight")[0]
        self._norm = get("embeddings.LayerNorm.weight"), get("embeddings.LayerNorm.bias")
        self._layers = [_read_layer(get, f"encoder.layer.{number}.") for number in range(_LAYERS)]
        adapted = partial(_adapted, get, load_file(resource("tutor", ADAPTATION)))
        upper = range(ADAPTED_FROM, _LAYERS)
        self._layers_of_questions = [
            *self._layers[:ADAPTED_FROM],
            *(_read_layer(adapted, f"encoder.layer.{number}.") for number in upper),
        ]

    def encode(self, texts: Sequence[str]) -> Floats:
        return self._encode(texts, self._layers)

    def encode_questions(self, questions: Sequence[str]) -> Floats:
        return self._encode(questions, self._layers_of_questions)

    def _encode(self, texts: Sequence[str], layers: Sequence[_Layer]) -> Floats:
        vectors = np.empty((len(texts), WIDTH), np.float32)
        ids = self._pieces.encode(texts)
        batches = list(_batches([len(row) for row in ids]))
        if len(batches) == 1:
            vectors[batches[0]] = self._forward([ids[place] for place in batches[0]], layers)
        elif batches:
            with _single_threaded_products, ThreadPoolExecutor(_THREADS, "encoder") as pool:
                found = pool.map(
                    lambda batch: self._forward([ids[place] for place in batch], layers), batches
                )
                for batch, rows in zip(batches, found, strict=True):
                    vectors[batch] = rows
        return vectors

    def _forward(self, ids: list[list[int]], layers: Sequence[_Layer]) -> Floats:
        """Return the vectors of texts sorted by length."""
        lengths = [len(row) for row in ids]
        rows = self._words.rows(chain.from_iterable(ids))
        rows += np.concatenate([self._positions[:length] for length in lengths])
        _normalise(rows, *self._norm)
        for layer in layers:
            context = _attention(rows @ layer.attend + layer.attend_bias, lengths)
            context = context @ layer.merge
            context += layer.merge_bias
            rows += context
            _normalise(rows, *layer.merge_norm)
            wide = rows @ layer.widen
            wide += layer.widen_bias
            narrow = _gelu(wide) @ layer.narrow
            narrow += layer.narrow_bias
            rows += narrow
            _normalise(rows, *layer.narrow_norm)
        starts = np.cumsum([0, *lengths[:-1]])
        sums = np.add.reduceat(rows, starts, axis=0)  # a mean's direction is its sum's
        sums /= np.linalg.norm(sums, axis=1, keepdims=True)
        return sums


def _tensor(weights: Path, name: str) -> Floats:
    """Return a tensor of the file, which is mapped only meanwhile: else the memory would double."""
    with safetensors.safe_open(str(weights), framework="np") as tensors:
        return np.asarray(tensors.get_tensor(name), dtype=np.float32)


def _adapted(get: Callable[[str], Floats], low_rank: Mapping[str, Floats], name: str) -> Floats:
    """Return a tensor with its low-rank change, where it has one (LoRA: Hu et al. 2021)."""
    found, module = get(name), name.removesuffix(".weight")
    if f"{module}.a" not in low_rank or module == name:
        return found
    down, up = (low_rank[f"{module}.{part}"].astype(np.float32) for part in "ab")
    return found + (down @ up).T


class _Table:
    """A table of float16 rows that stays in its file (https://huggingface.co/docs/safetensors). Not mapped:
    each row that is touched would bring its neighbours into memory, and a few pages of text most of them."""

    def __init__(self, weights: Path, name: str) -> None:
        with weights.open("rb") as file:
            head = int.from_bytes(file.read(8), "little")
            self._start = 8 + head + json.loads(file.read(head))[name]["data_offsets"][0]
        self._weights = weights

    def rows(self, numbers: Iterable[int]) -> Floats:
        """Return these rows, shape (len(numbers), 384). Raises OSError."""
        size, found = 2 * WIDTH, bytearray()
        with self._weights.open("rb", buffering=0) as file:
            for number in numbers:
                file.seek(self._start + number * size)
                found += file.read(size)
        return np.frombuffer(found, "<f2").reshape(-1, WIDTH).astype(np.float32)


def _read_layer(get: Callable[[str], Floats], prefix: str) -> _Layer:
    scale = np.float32((WIDTH / _HEADS) ** -0.5)
    names = [f"{prefix}attention.self.{part}" for part in ("query", "key", "value")]
    weights = [get(f"{name}.weight").T for name in names]
    biases = [get(f"{name}.bias") for name in names]
    weights[0], biases[0] = weights[0] * scale, biases[0] * scale

    def dense(name: str) -> tuple[Floats, Floats]:
        return np.ascontiguousarray(get(f"{prefix}{name}.weight").T), get(f"{prefix}{name}.bias")

    def norm(name: str) -> tuple[Floats, Floats]:
        return get(f"{prefix}{name}.weight"), get(f"{prefix}{name}.bias")

    return _Layer(
        np.ascontiguousarray(np.concatenate(weights, axis=1)),
        np.concatenate(biases),
        *dense("attention.output.dense"),
        norm("attention.output.LayerNorm"),
        *dense("intermediate.dense"),
        *dense("output.dense"),
        norm("output.LayerNorm"),
    )


def _batches(lengths: Sequence[int]) -> Iterator[list[int]]:
    """Yield the places of all texts by length, as many at a time as fit a batch."""
    batch: list[int] = []
    tokens = 0
    for place in sorted(range(len(lengths)), key=lengths.__getitem__):
        if batch and tokens + lengths[place] > _BATCH_TOKENS:
            yield batch
            batch, tokens = [], 0
        batch.append(place)
        tokens += lengths[place]
    if batch:
        yield batch


def _attention(projected: Floats, lengths: Sequence[int]) -> Floats:
    """Return what each token gathers from its own text, from the queries, keys and values: (tokens, 1152)."""
    context = np.empty((len(projected), WIDTH), np.float32)
    start = 0
    for length, run in groupby(lengths):
        number = len(list(run))
        end = start + number * length
        queries, keys, values = (
            projected[start:end].reshape(number, length, 3, _HEADS, WIDTH // _HEADS).transpose(2, 0, 3, 1, 4)
        )
        weights = queries @ keys.swapaxes(-1, -2)
        weights -= weights.max(axis=-1, keepdims=True)
        np.exp(weights, out=weights)
        gathered = weights @ values
        gathered /= weights.sum(axis=-1, keepdims=True)
        context[start:end].reshape(number, length, _HEADS, -1)[:] = gathered.transpose(0, 2, 1, 3)
        start = end
    return context


def _normalise(rows: Floats, scale: Floats, shift: Floats) -> None:
    """Layer normalisation, in place."""
    rows -= rows.mean(axis=1, keepdims=True)
    variance = np.einsum("ij,ij->i", rows, rows) / np.float32(WIDTH)
    rows *= (1 / np.sqrt(variance + _EPSILON))[:, None]
    rows *= scale
    rows += shift


# The normal distribution function is 1 / (1 + exp(-x q(x^2))), with q fitted so that GELU is right to 3e-6.
_GELU: Final = tuple(
    np.float32(c) for c in (2.23820001e-6, -6.11625999e-5, -2.49720498e-4, 7.29375781e-2, 1.59565627)
)
_GELU_ROWS: Final = 32  # at a time: a dozen passes over 200 KB run from the cache


def _gelu(values: Floats) -> Floats:
    """The exact GELU, x Phi(x), in place."""
    square, power = (np.empty((_GELU_ROWS, values.shape[1]), np.float32) for _ in range(2))
    for start in range(0, len(values), _GELU_ROWS):
        x = values[start : start + _GELU_ROWS]
        u, p = square[: len(x)], power[: len(x)]
        np.multiply(x, x, out=u)
        np.multiply(u, -_GELU[0], out=p)
        for coefficient in _GELU[1:]:
            p -= coefficient
            p *= u if coefficient is not _GELU[-1] else x
        with np.errstate(over="ignore"):  # exp's infinity stands for a distribution function of 0
            np.exp(p, out=p)
        p += 1
        x /= p
    return values


def stay_offline() -> None:
    """Keep the add-on's libraries from asking their hub for news; they read this when they are imported."""
    os.environ |= {"HF_HUB_OFFLINE": "1", "TRANSFORMERS_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}


class AddonEncoder(NumpyEncoder):
    """sentence-transformers, on the GPU if there is one, for the documents; questions are few."""

    def __init__(self, model: Path) -> None:
        super().__init__(model)
        stay_offline()
        from sentence_transformers import SentenceTransformer  # half a gigabyte: only where it is wanted

        self._model = SentenceTransformer(
            str(model), local_files_only=True, model_kwargs={"dtype": "float32"}
        )
        self._turn = threading.Lock()

    def encode(self, texts: Sequence[str]) -> Floats:
        with self._turn:
            vectors = self._model.encode(list(texts), normalize_embeddings=True, show_progress_bar=False)
        return np.asarray(vectors, dtype=np.float32).reshape(len(texts), WIDTH)

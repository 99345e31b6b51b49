"""Storage and inference shared by the tutor's two BERT models, the encoder and the reranker.

Weights are stored in float16. The token table, which is most of each model, is stored in int8 with a scale
per token. ONNX Runtime and sentence-transformers read the same files.

For ONNX Runtime, linear layers are rounded to int8 and activations are scaled per token. On 66 sentences,
that gave a mean cosine of 0.999 to float32, against 0.996 for plain dynamic quantization. `MatMulNBits` was
closer still, but took 1.5 times as long.
"""

import importlib.util
import json
import os
import platform
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any, Final, cast

import numpy as np
import safetensors
from numpy.typing import NDArray
from safetensors.numpy import save_file

from lms_desktop.system.filesystem import file_sha256
from lms_desktop.system.limited_process import is_low_priority_thread, lower_thread_priority
from lms_desktop.tutor import cuda
from lms_desktop.tutor.model_catalog import MINILM, SEARCH_MODELS_FOLDER, PinnedModel
from lms_desktop.tutor.retrieval import model_cache

FloatArray = NDArray[np.float32]
Initializers = Mapping[str, NDArray[Any]]

WEIGHTS_FILE: Final = "model.safetensors"
BACKEND_VARIABLE: Final = "LMS_DESKTOP_ENCODER"
DOWNLOAD_HINT: Final = f"Download it with: lms-desktop tutor get {MINILM.name}"
MIN_FREE_GPU_BYTES: Final = 9 << 30  # a smaller GPU is left to the language model, which gains more
_TOKEN_TABLE: Final = "embeddings.word_embeddings.weight"
_TOKEN_SCALES: Final = "embeddings.word_embeddings.scales"
_MAX_WEIGHT: Final = 63  # 7 bits: the full int8 range saturates on x86 CPUs without VNNI
_PREPARATION_VERSION: Final = 1  # raise it after changing the quantization or the session options
_PREPARED_GRAPH_FILE: Final = "model.onnx"
_PROVIDERS: Final = ["CPUExecutionProvider"]
_NUM_THREADS: Final = min(4, os.cpu_count() or 1)


class EncoderError(Exception):
    """A model's files or runtime are missing or corrupt. The message names the fix."""


@dataclass(frozen=True, slots=True)
class SearchModel:
    """The installed form of a published model. `sha256` is that of the weights that `install` writes."""

    published: PinnedModel
    sha256: str

    @property
    def folder(self) -> Path:
        return SEARCH_MODELS_FOLDER / self.published.name

    def install(self, download: Path) -> None:
        """Copy the published files from the folder `download`, compressing the weights."""
        weights: dict[str, NDArray[Any]] = {}
        for key in _tensor_names(download):
            name = key.removeprefix("bert.").removeprefix("roberta.")
            tensor = load_tensor(download, key)
            if name == _TOKEN_TABLE:
                weights[_TOKEN_SCALES] = scales = np.abs(tensor).max(axis=1, keepdims=True) / 127
                weights[name] = np.rint(tensor / scales).astype(np.int8)
            elif name != "embeddings.position_ids":
                weights[name] = tensor.astype(np.float16)
        shutil.copytree(
            download, self.folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns(WEIGHTS_FILE)
        )
        save_file(weights, self.folder / WEIGHTS_FILE)
        shutil.copymode(download / WEIGHTS_FILE, self.folder / WEIGHTS_FILE)  # safetensors ignores the umask

    def verify(self) -> Path:
        """Return the model's folder, after hashing its files if they have changed since the last call.

        Raises:
            EncoderError: A file is missing or has the wrong hash.
        """
        model_cache.verify_if_changed(self.sha256, self._hashes, self._check_hashes)
        return self.folder

    @property
    def _hashes(self) -> dict[Path, str]:
        published = {self.folder / file.name: file.sha256 for file in self.published.files}
        return published | {self.folder / WEIGHTS_FILE: self.sha256}

    def _check_hashes(self) -> None:
        for path, digest in self._hashes.items():
            if not path.is_file():
                raise EncoderError(f"The tutor is not fully installed: {path} is missing. {DOWNLOAD_HINT}")
            if file_sha256(path).hex() != digest:
                raise EncoderError(f"{path} is corrupt: its SHA-256 is not {digest}. {DOWNLOAD_HINT}")

    def is_installed(self) -> bool:
        """Return whether every file is intact. Unlike `verify`, this always reads them in full."""
        try:
            self._check_hashes()
        except EncoderError:
            return False
        return True


def _tensor_names(folder: Path) -> list[str]:
    with safetensors.safe_open(str(folder / WEIGHTS_FILE), framework="np") as tensors:
        return list(tensors.keys())


def load_tensor(folder: Path, name: str) -> FloatArray:
    """Load one of a model's tensors as float32. Unmapping the file afterwards halves resident memory."""
    with safetensors.safe_open(str(folder / WEIGHTS_FILE), framework="np") as tensors:
        return np.asarray(tensors.get_tensor(name), dtype=np.float32)


# --- ONNX Runtime ---


class TokenTable:
    """A model's token embeddings, read on demand from its file (https://huggingface.co/docs/safetensors).

    It is not memory-mapped because read-ahead would make most of it resident after a few pages of text.
    """

    def __init__(self, folder: Path) -> None:
        self._path = folder / WEIGHTS_FILE
        with self._path.open("rb") as file:
            header_size = int.from_bytes(file.read(8), "little")
            table = json.loads(file.read(header_size))[_TOKEN_TABLE]
        self._start = 8 + header_size + table["data_offsets"][0]
        self._width = table["shape"][1]
        self._scales = load_tensor(folder, _TOKEN_SCALES)

    def lookup(self, token_ids: Sequence[int]) -> FloatArray:
        """Return the embeddings of the tokens, shape (len(token_ids), 384)."""
        data = bytearray()
        with self._path.open("rb", buffering=0) as file:
            for token_id in token_ids:
                file.seek(self._start + token_id * self._width)
                data += file.read(self._width)
        quantized = np.frombuffer(data, np.int8).reshape(-1, self._width)
        embeddings: FloatArray = quantized * self._scales[token_ids]
        return embeddings


def load_initializers(folder: Path, *unused: str) -> dict[str, NDArray[Any]]:
    """Return a model's weights for `load_session`, except those whose names have an `unused` prefix."""
    names = (
        name for name in _tensor_names(folder) if not name.startswith((_TOKEN_TABLE, _TOKEN_SCALES, *unused))
    )
    return to_initializers((name, load_tensor(folder, name)) for name in names)


def run_each[Input](function: Callable[[Input], Any], inputs: Iterable[Input]) -> FloatArray:
    """Run a model on each input, in parallel, and stack the outputs.

    Inputs are not batched, because dynamic quantization would make an output depend on the rest of its batch.
    Each call has its own threads. It therefore never queues behind another, and keeps its caller's priority.
    """
    initializer = lower_thread_priority if is_low_priority_thread() else None
    with ThreadPoolExecutor(_NUM_THREADS, "bert", initializer) as pool:
        return np.asarray(list(pool.map(function, inputs)), dtype=np.float32)


def _import_onnxruntime() -> ModuleType:
    """Import ONNX Runtime with its telemetry off. Raises `EncoderError`."""
    # `disable_telemetry_events()` would come too late (findings/onnxruntime_telemetry_on_import.sh).
    os.environ["ORT_DISABLE_TELEMETRY"] = "1"
    if sys.platform == "win32" and (qt := importlib.util.find_spec("PySide6")) and qt.origin:
        os.add_dll_directory(str(Path(qt.origin).parent))  # has the C++ runtime, which Windows may lack
    try:
        import onnxruntime
    except ImportError as error:
        raise EncoderError(f"Cannot load ONNX Runtime: {error}. Reinstall LMS Desktop.") from error
    return cast(ModuleType, onnxruntime)


def load_session(
    name: str, graph: Path, weights_version: str, load_weights: Callable[[], Initializers]
) -> Any:
    """Return a single-threaded ONNX Runtime session, which is quantized and optimised only on first use.

    The saved weights are memory-mapped. Processes share them, and the operating system can drop their pages
    instead of swapping them out.

    Args:
        name: The session's name in `model_cache`.
        graph: An ONNX graph without weights.
        weights_version: Changes whenever the result of `load_weights` does.
        load_weights: Returns the graph's weights. It is called only if the session is not cached.

    Raises:
        EncoderError: ONNX Runtime cannot be loaded.
    """
    runtime = _import_onnxruntime()
    sources = (
        _PREPARATION_VERSION,
        runtime.__version__,
        platform.machine(),
        file_sha256(graph).hex(),
        weights_version,
    )

    def prepare(folder: Path) -> None:
        options = _session_options(runtime)
        # Higher levels would tie the saved graph to this processor, and schools clone their disks.
        options.graph_optimization_level = runtime.GraphOptimizationLevel.ORT_ENABLE_EXTENDED
        options.optimized_model_filepath = str(folder / _PREPARED_GRAPH_FILE)
        options.add_session_config_entry("session.optimized_model_external_initializers_file_name", "weights")
        _create_session(runtime, graph, load_weights(), options)
        _open_prepared(runtime, folder)  # files that a full disk cut short must not be cached

    try:
        with model_cache.prepared_folder(name, repr(sources), prepare) as folder:
            return _open_prepared(runtime, folder)
    except Exception:  # the cache is unusable; ONNX Runtime's errors have no narrower base class
        return _create_session(runtime, graph, load_weights(), _session_options(runtime))


def _session_options(runtime: ModuleType) -> Any:
    options = runtime.SessionOptions()
    options.intra_op_num_threads = 1
    options.enable_mem_pattern = False  # would cache a plan for every input shape
    return options


def _create_session(runtime: ModuleType, graph: Path, initializers: Initializers, options: Any) -> Any:
    values = [runtime.OrtValue.ortvalue_from_numpy(array) for array in initializers.values()]
    options.add_external_initializers(list(initializers), values)
    return runtime.InferenceSession(graph, options, providers=_PROVIDERS)


def _open_prepared(runtime: ModuleType, folder: Path) -> Any:
    options = _session_options(runtime)
    options.graph_optimization_level = runtime.GraphOptimizationLevel.ORT_DISABLE_ALL
    options.add_session_config_entry("session.disable_prepacking", "1")  # would copy the mapped weights
    return runtime.InferenceSession(folder / _PREPARED_GRAPH_FILE, options, providers=_PROVIDERS)


def to_initializers(tensors: Iterable[tuple[str, FloatArray]]) -> dict[str, NDArray[Any]]:
    """Convert linear layers to int8 of shape (inputs, outputs) with a scale per output, and keep the rest."""
    initializers: dict[str, NDArray[Any]] = {}
    for name, tensor in tensors:
        if name.startswith("encoder.") and tensor.ndim == 2:
            initializers[f"{name}.scales"] = scales = np.abs(tensor).max(axis=1) / _MAX_WEIGHT
            initializers[name] = np.rint(tensor.T / scales).astype(np.int8, order="C")
        else:
            initializers[name] = tensor
    return initializers


# --- sentence-transformers ---


def disable_hub_access() -> None:
    """Put the Hugging Face libraries in offline mode. Must be called before they are imported."""
    os.environ |= {"HF_HUB_OFFLINE": "1", "TRANSFORMERS_OFFLINE": "1", "HF_HUB_DISABLE_TELEMETRY": "1"}


def can_use_torch() -> bool:
    """Return whether sentence-transformers is installed, and `LMS_DESKTOP_ENCODER` is not `onnx`."""
    return os.environ.get(BACKEND_VARIABLE) != "onnx" and bool(
        importlib.util.find_spec("sentence_transformers")
    )


def load_with_torch(class_name: str, folder: Path, **options: Any) -> Any:
    """Load an installed model in float32, as an instance of a class of sentence-transformers."""
    disable_hub_access()
    import sentence_transformers  # imported lazily: uses 0.5 GB
    import transformers

    transformers.logging.set_verbosity_error()  # it would report the scales as unexpected weights
    transformers.logging.disable_progress_bar()
    options.setdefault("device", "cuda" if cuda.free_memory() >= MIN_FREE_GPU_BYTES else "cpu")
    model = getattr(sentence_transformers, class_name)(
        str(folder), local_files_only=True, model_kwargs={"dtype": "float32"}, **options
    )
    table = next(weight.data for name, weight in model.named_parameters() if name.endswith(_TOKEN_TABLE))
    table.mul_(table.new_tensor(load_tensor(folder, _TOKEN_SCALES)))
    return model

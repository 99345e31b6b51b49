"""Language models on this machine: what a model's folder may hold, which are installed, which is active.

A model is a Hugging Face folder of plain data: configuration, tokenizer, chat template and safetensors
weights (https://github.com/huggingface/safetensors). Whatever could carry code (pickles, Python files,
`auto_map`) is refused unopened. Nothing here imports torch: a model is judged before anything is loaded.
"""

import json
import math
import os
import re
import shutil
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import psutil
from safetensors import SafetensorError, safe_open

from lms_desktop import files
from lms_desktop.translation import _, decimal
from lms_desktop.tutor.published import sha256_of
from lms_desktop.tutor.quantize import METHOD, BadWeights, quantize

MANIFEST: Final = "SHA256SUMS"
ACTIVE: Final = "active"
ENDPOINT: Final = "endpoint.json"
"""In place of a model's name: the one that another computer serves (`endpoint.Service`)."""
LEAST_CONTEXT: Final = 256  # tokens: less holds no passage beside a question and an answer
MOST_JSON: Final = 64 << 20  # bytes; the largest tokenizers in use have 35 MB
MOST_HEADER: Final = 16 << 20  # bytes: a hundred thousand tensors; read, they take ten times that in memory
MOST_NUMBER: Final = 1 << 32  # of layers, heads, tokens in a configuration
SPARE_DISK: Final = 500 << 20
OVERHEAD: Final = 600 << 20  # torch and transformers themselves, and what a step needs for a moment
CACHED_SHARE: Final = 0.5  # of the memory left beside the model, for keys and values
CACHED_TOKENS: Final = 2048  # the least room for keys and values that is worth starting with

ARCHITECTURES: Final = frozenset(
    {
        "GPT2LMHeadModel",
        "GPTNeoXForCausalLM",
        "GraniteForCausalLM",
        "GemmaForCausalLM",
        "LlamaForCausalLM",
        "MistralForCausalLM",
        "OlmoForCausalLM",
        "Olmo2ForCausalLM",
        "PhiForCausalLM",
        "Phi3ForCausalLM",
        "Qwen2ForCausalLM",
        "Qwen3ForCausalLM",
        "SmolLM3ForCausalLM",
    }
)
"""Causal language models that transformers itself implements; each is plain attention with a key-value cache.
"""

ON_PROCESSORS: Final = frozenset(
    {"LlamaForCausalLM", "MistralForCausalLM", "Qwen2ForCausalLM", "Qwen3ForCausalLM"}
)
"""Those that `openvino_engine` builds."""

_PLAIN: Final = frozenset(
    {
        "config.json",
        "generation_config.json",
        "tokenizer.json",
        "tokenizer_config.json",
        "special_tokens_map.json",
        "added_tokens.json",
        "vocab.json",
        "merges.txt",
        "chat_template.jinja",
        "model.safetensors.index.json",
        MANIFEST,
    }
)
_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_PIECE: Final = 1 << 20
_IGNORED: Final = frozenset({"README.md", "LICENSE", "LICENSE.txt", "USE_POLICY.md", ".gitattributes"})
_CODE: Final = frozenset(
    {".bin", ".pt", ".pth", ".pkl", ".pickle", ".ckpt", ".h5", ".msgpack", ".py", ".so", ".dll"}
)

Progress = Callable[[int, int], None]
"""Called with bytes done and bytes in all."""


class ModelError(Exception):
    """A model that cannot be used; the message says what, where, and what to do next."""


@dataclass(frozen=True, slots=True)
class ModelFacts:
    """What is known of a model without loading it. `quantized`: its weights are for processors alone;
    `needed_bytes`: of memory, to answer at all."""

    name: str
    architecture: str
    parameters: int
    file_bytes: int
    context: int
    quantized: bool
    needed_bytes: int


def check(folder: Path) -> ModelFacts:
    """Judge a model's folder without running or loading anything of it.

    Raises ModelError: not a folder, a file that may carry code or that no model needs, a link, unreadable or
    damaged files, a model of unknown kind, a context that is too small, altered since it was added.
    """
    files = _files(folder)
    config = _json(folder / "config.json")
    if _mentions(config, "auto_map") or _mentions(_json(folder / "tokenizer_config.json", {}), "auto_map"):
        raise ModelError(
            _("{name} wants to run code of its own (auto_map). Only models that need none are taken.").format(
                name=folder.name
            )
        )
    architecture = _architecture(folder, config)
    context = _context(folder, config)
    if "tokenizer.json" not in files:
        raise ModelError(
            _("{name} has no tokenizer: tokenizer.json is missing. Copy the whole model again.").format(
                name=folder.name
            )
        )
    parameters = _parameters(folder, [name for name in files if name.endswith(".safetensors")])
    quantized, size = config.get("quantization_config") == METHOD, sum(files.values())
    if quantized and config.get("tie_word_embeddings"):  # then the vocabulary is there in two forms
        parameters -= (_whole(config, "vocab_size") or 0) * (_whole(config, "hidden_size") or 0)
    needed = _needed(config, size if quantized else parameters * 4, quantized=quantized)
    facts = ModelFacts(folder.name, architecture, parameters, size, context, quantized, needed)
    if MANIFEST in files:
        _check_manifest(folder, files)
    return facts


def check_memory(facts: ModelFacts, available: int | None = None) -> None:
    """Raise ModelError where the model does not fit in the memory that is there now (bytes; default: ask)."""
    there = psutil.virtual_memory().available if available is None else available
    if facts.needed_bytes > there:
        raise ModelError(
            _(
                "{name} needs about {needed} of memory and {free} are free. "
                "Close other programs, or choose a smaller model."
            ).format(name=facts.name, needed=_gb(facts.needed_bytes), free=_gb(there))
        )


def memory_left(most: int) -> int:
    """Bytes that this process may still take: what is free, and no more than `most` in all (0: any)."""
    free = psutil.virtual_memory().available
    return max(0, min(free, most - psutil.Process().memory_info().rss) if most else free)


def add_model(
    source: Path,
    tutor_dir: Path,
    progress: Progress | None = None,
    *,
    name: str = "",
    for_processor: bool = False,
) -> ModelFacts:
    """Check a model's folder, copy it to this machine's models and make it the active one, under its folder's
    name or another; `for_processor`: with its weights quantised, where its kind can be.

    Raises ModelError, also where memory or disk is too small; then nothing has changed.
    """
    source = source.absolute()
    name = _valid(name or source.name)
    facts = check(source)
    smaller = for_processor and can_be_quantized(source, facts)
    if not smaller:
        check_memory(facts)
    temporary = Path(tempfile.mkdtemp(prefix=".adding-", dir=models_folder(tutor_dir)))
    try:
        check_disk(temporary, name, facts.file_bytes)
        if smaller:
            _copy_quantized(source, temporary, name)
            check_memory(replace(check(temporary), name=name))
        else:
            _copy(source, temporary, facts.file_bytes, progress)
        return adopt(temporary, name, tutor_dir)
    except OSError as error:
        raise ModelError(
            _("{name} could not be copied: {strerror}. Nothing was changed.").format(
                name=name, strerror=error.strerror or error
            )
        ) from error
    finally:
        files.remove_folder(temporary, ignore_errors=True)


def staging(tutor_dir: Path, name: str) -> Path:
    """Return the folder where a model is gathered before `adopt`; an interruption leaves what is there."""
    folder = models_folder(tutor_dir) / f".getting-{_valid(name)}"
    folder.mkdir(exist_ok=True)
    return folder


def adopt(folder: Path, name: str, tutor_dir: Path) -> ModelFacts:
    """Check a folder beside the models, move it among them under this name, and make it the active one.

    It appears whole or not at all, with the SHA-256 of every file; one of the same name is replaced. Raises
    ModelError.
    """
    check(folder)
    _write_manifest(folder)
    folder.chmod(0o755)  # the node may run as another account than the one that adds models
    place = models_folder(tutor_dir) / name
    try:
        _replace(folder, place)
    except OSError as error:
        raise ModelError(
            _("{place} could not be written: {strerror}. Stop the tutor first.").format(
                place=place, strerror=error.strerror or error
            )
        ) from error
    activate(tutor_dir, name)
    return check(place)


def can_be_quantized(folder: Path, facts: ModelFacts) -> bool:
    """Whether a model is of a kind that processors compute in whole numbers."""
    config = _json(folder / "config.json")
    rotary = config.get("rope_scaling") or config.get("rope_parameters") or {}
    plain = isinstance(rotary, dict) and rotary.get("rope_type", "default") == "default"
    fits = plain and config.get("hidden_act", "silu") == "silu"
    return fits and not facts.quantized and facts.architecture in ON_PROCESSORS


def check_disk(folder: Path, name: str, size: int) -> None:
    """Raise ModelError where so many bytes more do not fit on the folder's disk."""
    free = shutil.disk_usage(folder).free
    if size + SPARE_DISK > free:
        raise ModelError(
            _(
                "{name} needs {size} and the disk of {parent} has {free} free; "
                "{spare} must stay free. Make room, or choose a smaller model."
            ).format(name=name, size=_gb(size), parent=folder.parent, free=_gb(free), spare=_gb(SPARE_DISK))
        )


def installed(tutor_dir: Path) -> tuple[str, ...]:
    """Return the names of the models on this machine, sorted."""
    models = tutor_dir / "models"
    if not models.is_dir():
        return ()
    return tuple(
        sorted(each.name for each in models.iterdir() if each.is_dir() and not each.name.startswith("."))
    )


def active(tutor_dir: Path) -> Path | None:
    """Return the folder of the model that the tutor is to load, or the endpoint's file; None: it answers by
    extracts alone."""
    try:
        name = files.read(tutor_dir / "models" / ACTIVE).decode().strip()
    except FileNotFoundError:
        return None
    return tutor_dir / "models" / name if name in (*installed(tutor_dir), ENDPOINT) else None


def activate(tutor_dir: Path, name: str | None) -> None:
    """Name the model that the tutor loads from its next start on, None: none. Raises ModelError."""
    if name is not None and name not in (*installed(tutor_dir), ENDPOINT):
        raise _unknown(name, tutor_dir)
    models = models_folder(tutor_dir)
    temporary = models / f".{ACTIVE}"
    temporary.write_text(f"{name or ''}\n", encoding="utf-8")
    files.replace(temporary, models / ACTIVE)


def remove(tutor_dir: Path, name: str) -> None:
    """Delete a model from this machine; if it was active, none is then. Raises ModelError: not installed."""
    if name not in installed(tutor_dir):
        raise _unknown(name, tutor_dir)
    folder = tutor_dir / "models" / name
    if active(tutor_dir) == folder:
        activate(tutor_dir, None)
    try:
        files.remove_folder(folder)
    except OSError as error:
        raise ModelError(
            _("{folder} could not be deleted: {strerror}. Stop the tutor first.").format(
                folder=folder, strerror=error.strerror or error
            )
        ) from error


# --- a folder's files ---


def _files(folder: Path) -> dict[str, int]:
    """Names and sizes of what a model consists of; refuses whatever else is there."""
    if not folder.is_dir():
        raise ModelError(
            _("{folder} is not a folder. Name the folder that holds the model's config.json.").format(
                folder=folder
            )
        )
    sizes: dict[str, int] = {}
    for each in sorted(folder.iterdir()):
        if each.is_symlink():
            raise ModelError(
                _(
                    "{each} is a link. Copy the model's files themselves: some tools keep links to a cache."
                ).format(each=each)
            )
        if each.name in _IGNORED or (each.is_dir() and each.name.startswith(".")):
            continue
        if each.suffix.lower() in _CODE:
            raise ModelError(
                _(
                    "{each} may carry code. Only safetensors weights are taken; delete it, or get the model "
                    "so."
                ).format(each=each)
            )
        if not each.is_file() or (each.name not in _PLAIN and each.suffix != ".safetensors"):
            raise ModelError(
                _("{each} is no part of a model that is known here. Remove it and try again.").format(
                    each=each
                )
            )
        size = each.stat().st_size
        if each.suffix != ".safetensors" and size > MOST_JSON:
            raise ModelError(
                _("{each} has {size}: too large for what it should be.").format(each=each, size=_gb(size))
            )
        sizes[each.name] = size
    if "config.json" not in sizes:
        raise ModelError(
            _("{folder} holds no config.json: it is not a model's folder.").format(folder=folder)
        )
    return sizes


def _json(path: Path, default: dict[str, Any] | None = None) -> dict[str, Any]:
    try:
        found = json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        if default is None:
            raise ModelError(_("{path} is missing. Copy the whole model again.").format(path=path)) from None
        return default
    except (ValueError, RecursionError, OSError) as error:
        raise ModelError(
            _("{path} cannot be read: {error}. Copy the whole model again.").format(path=path, error=error)
        ) from error
    if not isinstance(found, dict):
        raise ModelError(
            _("{path} is damaged: it holds no JSON object. Copy the whole model again.").format(path=path)
        )
    return found


def _mentions(value: object, key: str) -> bool:
    """Whether the key stands anywhere in a JSON value, however deep."""
    left = [value]
    while left:
        match left.pop():
            case dict(entries):
                if key in entries:
                    return True
                left.extend(entries.values())
            case list(items):
                left.extend(items)
    return False


def _architecture(folder: Path, config: dict[str, Any]) -> str:
    named = config.get("architectures")
    name = named[0] if isinstance(named, list) and len(named) == 1 else None
    if not isinstance(name, str) or name not in ARCHITECTURES:
        raise ModelError(
            _("{name} is of the kind {kind!r:.60}, which the tutor does not know. It takes: {known}.").format(
                name=folder.name, kind=name, known=", ".join(sorted(ARCHITECTURES))
            )
        )
    if config.get("quantization_config", METHOD) != METHOD:
        raise ModelError(
            _("{name} was made smaller in a form that is not known here. Get it as it was published.").format(
                name=folder.name
            )
        )
    return name


def _context(folder: Path, config: dict[str, Any]) -> int:
    context = _whole(config, "max_position_embeddings", "n_positions", "n_ctx")
    if context is None or context < LEAST_CONTEXT:
        raise ModelError(
            _(
                "{name} reads {context} tokens at once. "
                "The tutor needs {LEAST_CONTEXT}: a passage, a question and an answer. Choose another model."
            ).format(
                name=folder.name, context=context or _("an unknown number of"), LEAST_CONTEXT=LEAST_CONTEXT
            )
        )
    return context


def _needed(config: dict[str, Any], weights: int, *, quantized: bool) -> int:
    """Bytes of memory: weights as they are computed with, the least cache of keys and values, the libraries.

    torch computes on a processor in float32, or in bfloat16 where a test at loading finds that faster.
    OpenVINO keeps quantised weights as they are, in an order of its own, and keys and values in float16.
    """
    layers = _whole(config, "num_hidden_layers", "n_layer", "num_layers") or 0
    heads = _whole(config, "num_attention_heads", "n_head", "num_heads") or 1
    width = _whole(config, "hidden_size", "n_embd") or 0
    head = _whole(config, "head_dim") or width // heads
    cached = 2 * layers * (_whole(config, "num_key_value_heads") or heads) * head * CACHED_TOKENS
    return weights + 2 * cached + OVERHEAD // 2 if quantized else weights + 4 * cached + OVERHEAD


def _whole(config: dict[str, Any], *names: str) -> int | None:
    """The first of the names that is a whole number above 0. Raises ModelError: one that no model has."""
    for name in names:
        value = config.get(name)
        if type(value) is int and value > 0:
            if value > MOST_NUMBER:
                raise ModelError(
                    _("config.json is damaged: no model has so large a {name}. Copy it again.").format(
                        name=name
                    )
                )
            return value
    return None


# --- weights ---

INDEX: Final = "model.safetensors.index.json"
SINGLE: Final = "model.safetensors"


def _parameters(folder: Path, names: Sequence[str]) -> int:
    """Return how many numbers the model's safetensors files hold, without loading a tensor.

    Weights in several files have an index beside them: `{"metadata": {"total_size"}, "weight_map": {tensor:
    file}}`. Raises ModelError: no such file, a damaged one, not the tensors that the index names.
    """
    if not names:
        raise ModelError(
            _("{name} has no safetensors weights. Get the model in that form.").format(name=folder.name)
        )
    places: dict[str, str] = {}
    count = parameters = size = 0
    for name in names:
        tensors, length = _header(folder / name)
        places |= dict.fromkeys(tensors, name)
        count += len(tensors)
        parameters += sum(tensors.values())
        size += length
    index = _json(folder / INDEX, {"weight_map": dict.fromkeys(places, SINGLE)})
    metadata = index.get("metadata")
    total = metadata.get("total_size", size) if isinstance(metadata, dict) else size
    if (index.get("weight_map"), len(places), size) != (places, count, total):
        raise ModelError(
            _(
                "{folder}: the weights are neither all in {SINGLE} nor where {INDEX} says. A file is "
                "missing, left over or altered: get the model again."
            ).format(folder=folder, SINGLE=SINGLE, INDEX=INDEX)
        )
    return parameters


def _header(path: Path) -> tuple[dict[str, int], int]:
    """The elements of each tensor, and the bytes of all.

    The library sees to it that every byte of the file is one tensor's, and that shapes and types fit; but it
    would read a header of 100 MB.
    """
    with path.open("rb") as file:
        length = int.from_bytes(file.read(8), "little")
    try:
        if length > MOST_HEADER:
            raise SafetensorError("its header is too long")
        with safe_open(path, "numpy") as tensors:
            names = tensors.keys()
            elements = {name: _weights_in(name, tensors.get_slice(name)) for name in names}
        if not elements:
            raise SafetensorError("it holds no tensor")
    except SafetensorError as error:
        raise ModelError(
            _("{path} is damaged, cut off or no safetensors file. Get it again.").format(path=path)
        ) from error
    return elements, path.stat().st_size - 8 - length


def _weights_in(name: str, tensor: Any) -> int:
    """How many weights a tensor holds: the scales of quantised ones are none."""
    return 0 if name.endswith(".scale") else int(math.prod(tensor.get_shape()))


# --- copies ---


def models_folder(tutor_dir: Path) -> Path:
    """Where this machine's models lie; made if it is not there. Raises ModelError."""
    models = tutor_dir / "models"
    try:
        models.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ModelError(
            _("{models} cannot be made: {strerror}. Run this as the node's account.").format(
                models=models, strerror=error.strerror or error
            )
        ) from error
    return models


def _copy(source: Path, folder: Path, total: int, progress: Progress | None) -> None:
    done = 0
    for name in sorted(_files(source)):
        with (source / name).open("rb") as given, (folder / name).open("xb") as taken:
            while piece := given.read(_PIECE):
                taken.write(piece)
                done += len(piece)
                if progress is not None:
                    progress(done, total)
            taken.flush()
            os.fsync(taken.fileno())


def _copy_quantized(source: Path, folder: Path, name: str) -> None:
    """Copy a model with smaller weights. Raises OSError, ModelError."""
    try:
        quantize(source, folder)
    except MemoryError as error:
        raise ModelError(
            _("{name} is too large for this computer's memory. Choose a smaller model.").format(name=name)
        ) from error
    except BadWeights as error:
        raise ModelError(
            _("{name} is damaged: weights are missing, or are no numbers. Copy it again.").format(name=name)
        ) from error
    for file in _files(source):
        if not (file.endswith(".safetensors") or file in (INDEX, MANIFEST, "config.json")):
            shutil.copyfile(source / file, folder / file)


def _write_manifest(folder: Path) -> None:
    """Write the files' hashes as `sha256sum` does."""
    lines = [f"{sha256_of(folder / name)}  {name}\n" for name in sorted(_files(folder)) if name != MANIFEST]
    (folder / MANIFEST).write_text("".join(lines), encoding="utf-8", newline="\n")


def _replace(folder: Path, place: Path) -> None:
    """Put the new folder in its place; what was there goes only once the new one is."""
    if not place.exists():
        files.replace(folder, place)
        return
    old = Path(tempfile.mkdtemp(prefix=".replaced-", dir=place.parent))
    files.replace(place, old / place.name)
    try:
        files.replace(folder, place)
    except OSError:
        files.replace(old / place.name, place)
        raise
    finally:
        files.remove_folder(old, ignore_errors=True)


def _check_manifest(folder: Path, files: dict[str, int]) -> None:
    expected: dict[str, str] = {}
    for line in (folder / MANIFEST).read_text(encoding="utf-8", errors="replace").splitlines():
        digest, _gap, name = line.partition("  ")
        expected[name] = digest
    for name in sorted((files.keys() | expected.keys()) - {MANIFEST}):
        if name not in files or sha256_of(folder / name) != expected.get(name):
            raise ModelError(
                _("{folder} is not what was added: it was altered or damaged. Add the model again.").format(
                    folder=folder / name
                )
            )


def _valid(name: str) -> str:
    """The name, if a folder may be called so on every system."""
    if not _NAME.fullmatch(name) or name == ACTIVE:
        raise ModelError(
            _(
                "{name!r} is no name for a model. Rename its folder: at most 64 letters, digits, '.', '-', "
                "'_'."
            ).format(name=name)
        )
    return name


def _unknown(name: str, tutor_dir: Path) -> ModelError:
    there = ", ".join(installed(tutor_dir)) or "none"
    return ModelError(
        _("There is no model {name!r} on this machine. Installed: {there}.").format(name=name, there=there)
    )


def _gb(size: int) -> str:
    return (
        _("{size} GB").format(size=decimal(size / 1e9))
        if size >= 1e8
        else _("{size} MB").format(size=decimal(size / 1e6))
    )

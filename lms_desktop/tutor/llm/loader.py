"""Loads a language model with OpenVINO if it is quantized, and with PyTorch otherwise."""

import importlib.util
import json
from pathlib import Path
from typing import Any, Final

import psutil

from lms_desktop.errors import translatable
from lms_desktop.i18n import N_
from lms_desktop.tutor.llm import model_store, torch_engine
from lms_desktop.tutor.llm.generation import AnswerGenerator
from lms_desktop.tutor.llm.model_store import ModelError
from lms_desktop.tutor.llm.scheduler import OutOfMemoryError, Scheduler, step_token_budget
from lms_desktop.tutor.llm.tokenizer import Tokenizer

MAX_CONTEXT_TOKENS: Final = 2_048  # enough for passages, history and answer; limits the KV cache
NO_ADDON: Final = N_(
    "the tutor add-on is not installed. Install the lms-desktop-tutor system package, or run this in the "
    'source folder: pip install ".[tutor]"'
)
NO_GPU_ADDON: Final = N_('the GPU add-on is not installed. In the source folder, run: pip install ".[gpu]"')
NOT_QUANTIZED: Final = N_("it was added before the tutor's add-on was installed. Add it again.")


def has_cpu_engine() -> bool:
    """Return whether the packages for CPU inference with OpenVINO are installed."""
    return all(importlib.util.find_spec(name) is not None for name in ("openvino", "tokenizers", "jinja2"))


def has_gpu_engine() -> bool:
    """Return whether the packages for GPU inference with PyTorch are installed."""
    return all(importlib.util.find_spec(name) is not None for name in ("torch", "transformers"))


def missing_requirement(info: model_store.ModelInfo) -> str:
    """Return an untranslated message saying why this machine cannot run the model, or "" if it can."""
    if info.is_gguf:
        return NO_ADDON
    return "" if has_gpu_engine() else NO_GPU_ADDON


def load_model(folder: Path, memory_limit: int = 0) -> AnswerGenerator:
    """Validate and load a language model.

    Args:
        folder: The model's directory.
        memory_limit: Memory budget in bytes, or 0 to use all available memory.

    Raises:
        ModelError: The model is invalid, corrupt or too large, or its add-on is not installed.
    """
    info = model_store.validate_model(folder)
    if missing := missing_requirement(info):
        raise ModelError(
            translatable("{name} cannot be loaded: {reason}", name=info.name, reason=translatable(missing))
        )
    free = psutil.virtual_memory().available
    model_store.check_memory(info, min(memory_limit, free) if memory_limit else free)
    try:
        return _load(folder, info, memory_limit)
    except (
        OSError,
        ValueError,
        LookupError,
        ArithmeticError,
        TypeError,
        AttributeError,
        RuntimeError,
        ImportError,
        OutOfMemoryError,
    ) as error:
        raise ModelError(
            translatable(
                "Could not load {name}: {error}. Add it again or choose another model.",
                name=info.name,
                error=error,
            )
        ) from error


def _load(folder: Path, info: model_store.ModelInfo, memory_limit: int) -> AnswerGenerator:
    tokenizer, config = Tokenizer(folder), json.loads((folder / "config.json").read_text("utf-8"))
    backend = torch_engine
    context = min(info.context_length, MAX_CONTEXT_TOKENS, config.get("sliding_window") or MAX_CONTEXT_TOKENS)
    inference_engine, slots = backend.load_engine(folder, info, tokenizer, context, memory_limit)
    queue = Scheduler(
        inference_engine, _stop_tokens(folder, config, tokenizer), slots, step_token_budget(info.parameters)
    )
    return AnswerGenerator(info.name, context, tokenizer, queue)


def _stop_tokens(folder: Path, config: dict[str, Any], tokenizer: Tokenizer) -> frozenset[int]:
    """Return the end-of-sequence token IDs. Newer models list several in generation_config.json."""
    path = folder / "generation_config.json"
    settings = json.loads(path.read_text("utf-8")) if path.exists() else config
    eos = settings.get("eos_token_id")
    tokens = eos if isinstance(eos, list) else [eos, tokenizer.eos_token_id]
    return frozenset(token for token in tokens if token is not None)

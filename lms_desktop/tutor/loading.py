"""Loading this machine's language model, by the engine that its weights are for."""

import importlib.util
import json
from pathlib import Path
from typing import Any, Final

import psutil

from lms_desktop.translation import N_, _
from lms_desktop.tutor import models, openvino_engine, torch_engine
from lms_desktop.tutor.encoder import has_gpu
from lms_desktop.tutor.generation import Generator
from lms_desktop.tutor.models import ModelError
from lms_desktop.tutor.scheduler import OutOfMemory, Scheduler, step_tokens
from lms_desktop.tutor.tokenizer import Tokenizer

MOST_CONTEXT: Final = 2_048  # tokens: passages, conversation and answer need no more, and each costs memory
NO_ADDON: Final = N_(
    "the tutor's add-on is not installed. Install the lms-desktop-tutor system package, or run this in "
    'the source folder: pip install ".[tutor]"'
)
NO_GPU_ADDON: Final = N_(
    'it needs the add-on for GPUs, which is not installed. In the source folder, run: pip install ".[gpu]"'
)
ADDED_BEFORE: Final = N_("it was added before the tutor's add-on was installed. Add it again.")


def has_processor_engine() -> bool:
    """Whether models can run on this machine's processor."""
    return all(importlib.util.find_spec(name) is not None for name in ("openvino", "tokenizers", "jinja2"))


def has_gpu_engine() -> bool:
    """Whether the add-on for GPUs is installed here."""
    return all(importlib.util.find_spec(name) is not None for name in ("torch", "transformers"))


def lacks(facts: models.ModelFacts) -> str:
    """What a model needs and this machine has not, as a sentence to translate; empty where it has all."""
    if has_gpu_engine() and not facts.quantized:
        return ""
    if facts.architecture not in models.ON_PROCESSORS:
        return NO_GPU_ADDON
    if not has_processor_engine():
        return NO_ADDON
    return "" if facts.quantized else ADDED_BEFORE


def on_processor() -> bool:
    """Whether this machine's models are to be quantised: it has the engine for that, and none for a GPU."""
    return has_processor_engine() and not (has_gpu_engine() and has_gpu())


def load(folder: Path, memory: int = 0) -> Generator:
    """Check the model in `folder` and load it; `memory`: bytes that it may take (0: what is free).

    Raises ModelError: refused, damaged, too large for the memory, or its add-on is not installed.
    """
    facts = models.check(folder)
    if lacking := lacks(facts):
        raise ModelError(_("{name} cannot be loaded: {reason}").format(name=facts.name, reason=_(lacking)))
    free = psutil.virtual_memory().available
    models.check_memory(facts, min(memory, free) if memory else free)
    try:
        return _load(folder, facts, memory)
    except (
        OSError,
        ValueError,
        LookupError,
        ArithmeticError,
        TypeError,
        AttributeError,
        RuntimeError,
        ImportError,
        OutOfMemory,
    ) as error:
        raise ModelError(
            _("{name} does not load: {error}. Add it again, or choose another model.").format(
                name=facts.name, error=error
            )
        ) from error


def _load(folder: Path, facts: models.ModelFacts, memory: int) -> Generator:
    tokenizer, config = Tokenizer(folder), json.loads((folder / "config.json").read_text("utf-8"))
    engine = openvino_engine if facts.quantized else torch_engine
    context = min(facts.context, MOST_CONTEXT, config.get("sliding_window") or MOST_CONTEXT)
    rows, slots = engine.open_rows(folder, facts, tokenizer, context, memory)
    queue = Scheduler(rows, _stop_tokens(folder, config, tokenizer), slots, step_tokens(facts.parameters))
    return Generator(facts.name, context, tokenizer, queue)


def _stop_tokens(folder: Path, config: dict[str, Any], tokenizer: Tokenizer) -> frozenset[int]:
    """Where an answer ends: newer models name several tokens in a file of their own."""
    path = folder / "generation_config.json"
    settings = json.loads(path.read_text("utf-8")) if path.exists() else config
    named = settings.get("eos_token_id")
    found = named if isinstance(named, list) else [named, tokenizer.end]
    return frozenset(token for token in found if token is not None)

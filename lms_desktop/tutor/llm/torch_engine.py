"""Batched inference with PyTorch, normally on a GPU.

Sequences (rows) of different lengths are concatenated without padding into a batch of size 1, so each matrix
multiplication reads the weights once for all of them. Only attention runs per row, on a KV cache sized for
that row (selective batching: Yu et al., Orca, OSDI 2022). Prompt chunks and decoding steps can share a pass
(chunked prefill: Agrawal et al., OSDI 2024). PyTorch and transformers are optional and imported lazily.
"""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from lms_desktop.errors import translatable
from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.model_store import ModelError
from lms_desktop.tutor.llm.scheduler import MAX_RUNNING, OutOfMemoryError, PackedBatch, RowInput
from lms_desktop.tutor.llm.tokenizer import Tokenizer
from lms_desktop.tutor.retrieval.encoder import disable_hub_access

if TYPE_CHECKING:
    import torch
    from transformers import PreTrainedModel

# --- forward pass ---

ATTENTION: Final = "lms_rows"
"""The `attn_implementation` name under which `packed_attention` is registered with transformers."""


@dataclass(slots=True, eq=False)
class KeyValueCache:
    """One sequence's keys and values, each of shape (layers, kv_heads, capacity, head_dim)."""

    keys: "torch.Tensor"
    values: "torch.Tensor"
    length: int = 0


@dataclass(frozen=True, slots=True)
class _Span:
    """The range of packed tokens that belongs to one row."""

    row: KeyValueCache
    start: int
    end: int


class TorchEngine:
    """A `scheduler.Engine` for a transformers model. Not thread-safe."""

    def __init__(self, model: "PreTrainedModel") -> None:
        config = model.config.get_text_config()
        heads = config.num_attention_heads
        width = getattr(config, "head_dim", None) or config.hidden_size // heads
        self._model = model
        self._shape = (config.num_hidden_layers, getattr(config, "num_key_value_heads", None) or heads, width)
        self.bytes_per_token = 2 * self._shape[0] * self._shape[1] * width * model.dtype.itemsize

    def allocate_row(self, capacity: int) -> KeyValueCache:
        """See `scheduler.Engine.allocate_row`."""
        import torch

        layers, heads, width = self._shape
        size = (layers, heads, capacity, width)
        try:
            keys, values = torch.empty((2, *size), dtype=self._model.dtype, device=self._model.device)
            return KeyValueCache(keys, values)
        except (RuntimeError, MemoryError) as error:
            raise _translate_oom(error) from error

    def skip_cached_prefix(self, row: KeyValueCache, tokens: Sequence[int]) -> Sequence[int]:
        """Return all the tokens, as this engine has no prefix cache."""
        return tokens

    def forward(self, inputs: Sequence[RowInput]) -> list[list[int]]:
        """See `scheduler.Engine.forward`."""
        import torch

        tokens, positions, scored, offsets = PackedBatch.pack(inputs)
        spans = [
            _Span(row_input.row, *ends) for row_input, ends in zip(inputs, pairwise(offsets), strict=True)
        ]
        device = self._model.device
        try:
            with torch.inference_mode():
                logits = self._model(
                    input_ids=torch.tensor([tokens], device=device),
                    position_ids=torch.tensor([positions], device=device),
                    logits_to_keep=torch.tensor(scored, device=device),
                    use_cache=False,
                    spans=spans,
                ).logits
                predictions = iter(logits[0].argmax(dim=-1).tolist())
        except (RuntimeError, MemoryError) as error:
            raise _translate_oom(error) from error
        outputs = [row_input.verify_draft(predictions) for row_input in inputs]
        for row_input, output in zip(inputs, outputs, strict=True):
            row_input.row.length += len(row_input.tokens) + len(output) - 1
        return outputs


def packed_attention(
    module: "torch.nn.Module",
    query: "torch.Tensor",
    key: "torch.Tensor",
    value: "torch.Tensor",
    attention_mask: "torch.Tensor | None",
    *,
    scaling: float | None = None,
    spans: Sequence[_Span],
    **_: Any,
) -> tuple["torch.Tensor", None]:
    """Compute one layer's causal attention row by row, updating each row's KV cache.

    `query` has shape (1, heads, tokens, head_dim), and `key` and `value` (1, kv_heads, tokens, head_dim).
    transformers passes `spans` through from `TorchEngine.forward`. `attention_mask` is ignored.
    """
    import torch

    layer: Any = module.layer_idx
    output = torch.empty_like(query)
    for span in spans:
        row, start, end = span.row, span.start, span.end
        total_length = row.length + end - start
        row.keys[layer, :, row.length : total_length] = key[0, :, start:end]
        row.values[layer, :, row.length : total_length] = value[0, :, start:end]
        output[:, :, start:end] = _attend_row(
            query[:, :, start:end],
            row.keys[None, layer, :, :total_length],
            row.values[None, layer, :, :total_length],
            scaling,
        )
    return output.transpose(1, 2), None


def _attend_row(
    query: "torch.Tensor", keys: "torch.Tensor", values: "torch.Tensor", scaling: float | None
) -> "torch.Tensor":
    """Attend from a row's new tokens to the whole row.

    With grouped-query attention, keys and values are not repeated when decoding a single token.
    """
    import torch
    from torch.nn.functional import scaled_dot_product_attention

    heads, count, width = query.shape[1:]
    kv_heads, total_length = keys.shape[1:3]
    if count == 1:
        grouped = query.view(1, kv_heads, heads // kv_heads, width)
        return scaled_dot_product_attention(grouped, keys, values, scale=scaling).view(1, heads, 1, width)
    if heads != kv_heads:
        keys = keys.repeat_interleave(heads // kv_heads, dim=1)
        values = values.repeat_interleave(heads // kv_heads, dim=1)
    if total_length == count:
        return scaled_dot_product_attention(query, keys, values, is_causal=True, scale=scaling)
    mask = torch.ones(count, total_length, dtype=torch.bool, device=query.device).tril(total_length - count)
    return scaled_dot_product_attention(query, keys, values, attn_mask=mask, scale=scaling)


def _translate_oom(error: BaseException) -> BaseException:
    """Map allocation failures to `OutOfMemoryError`. On a CPU, PyTorch raises a plain `RuntimeError`."""
    import torch

    if isinstance(error, (torch.OutOfMemoryError, MemoryError)) or "can't allocate memory" in str(error):
        if torch.cuda.is_available():
            torch.cuda.empty_cache()
        return OutOfMemoryError("Not enough memory for another sequence.")
    return error


def register_attention() -> None:
    """Register `packed_attention` with transformers. Must be called before loading a model."""
    from transformers import AttentionInterface

    AttentionInterface.register(ATTENTION, packed_attention)


# --- loading ---

_MIN_BFLOAT16_SPEEDUP: Final = 1.2


def load_engine(
    folder: Path, info: model_store.ModelInfo, tokenizer: Tokenizer, context_length: int, memory_limit: int
) -> tuple[TorchEngine, int]:
    """Load a model and return its engine and the maximum number of concurrent sequences.

    That is how many KV caches of `context_length` tokens fit in `memory_limit` bytes (0: all free memory).
    Raises `ModelError` if the model is corrupt. Errors from transformers propagate.
    """
    from transformers import AutoConfig, AutoModelForCausalLM
    from transformers.utils import logging

    disable_hub_access()
    logging.set_verbosity_error()
    logging.disable_progress_bar()
    register_attention()
    config = AutoConfig.from_pretrained(folder, local_files_only=True, trust_remote_code=False)
    device, dtype = _select_device(info, config)
    model, report = AutoModelForCausalLM.from_pretrained(
        folder,
        config=config,
        dtype=dtype,
        attn_implementation=ATTENTION,
        local_files_only=True,
        use_safetensors=True,
        trust_remote_code=False,
        output_loading_info=True,
    )
    if missing := sorted({*map(str, report["missing_keys"]), *map(str, report["mismatched_keys"])}):
        raise ModelError(
            translatable(
                "{name} is missing weights ({tensor}). Copy the whole model again.",
                name=info.name,
                tensor=missing[0],
            )
        )
    model.to(device).eval()
    _warm_up(info, model, tokenizer)
    engine = TorchEngine(model)
    capacity = _kv_cache_bytes(model, memory_limit) // (engine.bytes_per_token * context_length)
    return engine, max(1, min(MAX_RUNNING, capacity))  # always allow one sequence


def _select_device(info: model_store.ModelInfo, config: Any) -> "tuple[str, torch.dtype]":
    """Return the device and dtype to use. Falls back to the CPU if the model does not fit on the GPU."""
    import torch

    if torch.cuda.is_available():
        has_bfloat16 = torch.cuda.is_bf16_supported(including_emulation=False)
        free, _ = torch.cuda.mem_get_info()
        if info.parameters * (2 if has_bfloat16 else 4) * 1.2 + model_store.RUNTIME_OVERHEAD_BYTES < free:
            return "cuda", torch.bfloat16 if has_bfloat16 else torch.float32
    return "cpu", torch.bfloat16 if faster_in_bfloat16(config.hidden_size) else torch.float32


def faster_in_bfloat16(width: int) -> bool:
    """Benchmark whether this CPU multiplies matrices of hidden size `width` clearly faster in bfloat16."""
    import torch

    def seconds(dtype: "torch.dtype") -> float:
        weights = torch.randn(4 * width, width).to(dtype)
        inputs = [torch.randn(rows, width).to(dtype) for rows in (1, 16, 256)]
        timings = []
        for _round in range(4):
            started_at = time.perf_counter()
            for tensor in inputs:
                torch.nn.functional.linear(tensor, weights)
            timings.append(time.perf_counter() - started_at)
        return min(timings[1:])

    with torch.inference_mode():
        return seconds(torch.float32) > _MIN_BFLOAT16_SPEEDUP * seconds(torch.bfloat16)


def _warm_up(info: model_store.ModelInfo, model: "PreTrainedModel", tokenizer: Tokenizer) -> None:
    """Run the model once, and check for a mismatched tokenizer and non-finite weights."""
    import torch

    if len(tokenizer) > model.get_input_embeddings().num_embeddings:
        raise ModelError(
            translatable(
                "{name}: the tokenizer does not match the model. Copy the whole model again.", name=info.name
            )
        )
    engine = TorchEngine(model)
    engine.forward([RowInput(engine.allocate_row(8), tokenizer.encode("Question: why?")[:8])])
    if not all(bool(torch.isfinite(tensor).all()) for tensor in model.parameters()):
        raise ModelError(
            translatable(
                "{name} is corrupt: some weights are not finite numbers. Copy it again.", name=info.name
            )
        )


def _kv_cache_bytes(model: "PreTrainedModel", memory_limit: int) -> int:
    import torch

    if model.device.type == "cuda":
        free, _ = torch.cuda.mem_get_info()
    else:
        free = model_store.remaining_memory(memory_limit)
    return int(free * model_store.KV_CACHE_FRACTION)

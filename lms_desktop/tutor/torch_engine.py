"""Running a language model by torch, on a GPU: one forward pass for many answers at once.

transformers' models take rows of different lengths here without padding: the tokens of all rows go through
the model end to end as one sequence of batch size 1, so that each matrix product reads the weights once for
everybody; only attention looks at each row alone, in a cache of exactly the row's own size (the idea is
Orca's selective batching, Yu et al., OSDI 2022). A row may be given its prompt in pieces, beside rows that
are given their last token (chunked prefill; Agrawal et al., OSDI 2024). torch and transformers, the add-on
for GPUs, are imported only where a model is used.
"""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from lms_desktop.translation import _
from lms_desktop.tutor import models
from lms_desktop.tutor.encoder import stay_offline
from lms_desktop.tutor.models import ModelError
from lms_desktop.tutor.scheduler import SLOTS, ForwardPass, OutOfMemory, RowInput
from lms_desktop.tutor.tokenizer import Tokenizer

if TYPE_CHECKING:
    import torch
    from transformers import PreTrainedModel

# --- a pass ---

ATTENTION: Final = "lms_rows"
"""Under this name transformers finds `attend`: a model is loaded with `attn_implementation=ATTENTION`."""


@dataclass(slots=True, eq=False)
class KeyValueCache:
    """Keys and values of one answer's tokens, each (layers, key-value heads, room, head width)."""

    keys: "torch.Tensor"
    values: "torch.Tensor"
    length: int = 0


@dataclass(frozen=True, slots=True)
class _Span:
    """The tokens `begin` to `end` of the pass belong to this row."""

    row: KeyValueCache
    begin: int
    end: int


class Batch:
    """A model's rows. Not for several threads."""

    def __init__(self, model: "PreTrainedModel") -> None:
        config = model.config.get_text_config()
        heads = config.num_attention_heads
        width = getattr(config, "head_dim", None) or config.hidden_size // heads
        self._model = model
        self._shape = (config.num_hidden_layers, getattr(config, "num_key_value_heads", None) or heads, width)
        self.bytes_per_token = 2 * self._shape[0] * self._shape[1] * width * model.dtype.itemsize

    def row(self, room: int) -> KeyValueCache:
        """Return an empty row for `room` tokens; it is freed when it is let go. Raises OutOfMemory."""
        import torch

        layers, heads, width = self._shape
        size = (layers, heads, room, width)
        try:
            keys, values = torch.empty((2, *size), dtype=self._model.dtype, device=self._model.device)
            return KeyValueCache(keys, values)
        except (RuntimeError, MemoryError) as error:
            raise _translated(error) from error

    def skip_known(self, row: KeyValueCache, tokens: Sequence[int]) -> Sequence[int]:
        """All tokens: rows share nothing here."""
        return tokens

    def forward(self, pieces: Sequence[RowInput]) -> list[list[int]]:
        """As `scheduler.Engine.forward`."""
        import torch

        tokens, positions, scored, begins = ForwardPass.of(pieces)
        spans = [_Span(piece.row, *ends) for piece, ends in zip(pieces, pairwise(begins), strict=True)]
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
                likeliest = iter(logits[0].argmax(dim=-1).tolist())
        except (RuntimeError, MemoryError) as error:
            raise _translated(error) from error
        answers = [piece.answer(likeliest) for piece in pieces]
        for piece, answer in zip(pieces, answers, strict=True):
            piece.row.length += len(piece.tokens) + len(answer) - 1
        return answers


def attend(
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
    """Causal attention of one layer, row by row; it masks by itself.

    `query` is (1, heads, tokens, width), the others have their own heads. transformers calls this with what
    `Batch.forward` hands to the model.
    """
    import torch

    layer: Any = module.layer_idx
    mixed = torch.empty_like(query)
    for span in spans:
        row, begin, end = span.row, span.begin, span.end
        known = row.length + end - begin
        row.keys[layer, :, row.length : known] = key[0, :, begin:end]
        row.values[layer, :, row.length : known] = value[0, :, begin:end]
        mixed[:, :, begin:end] = _attend_row(
            query[:, :, begin:end],
            row.keys[None, layer, :, :known],
            row.values[None, layer, :, :known],
            scaling,
        )
    return mixed.transpose(1, 2), None


def _attend_row(
    query: "torch.Tensor", keys: "torch.Tensor", values: "torch.Tensor", scaling: float | None
) -> "torch.Tensor":
    """Attention of a row's last tokens to all of it.

    Where heads share keys (GQA) these are not repeated for one token.
    """
    import torch
    from torch.nn.functional import scaled_dot_product_attention

    heads, count, width = query.shape[1:]
    shared, known = keys.shape[1:3]
    if count == 1:
        grouped = query.view(1, shared, heads // shared, width)
        return scaled_dot_product_attention(grouped, keys, values, scale=scaling).view(1, heads, 1, width)
    if heads != shared:
        keys = keys.repeat_interleave(heads // shared, dim=1)
        values = values.repeat_interleave(heads // shared, dim=1)
    if known == count:
        return scaled_dot_product_attention(query, keys, values, is_causal=True, scale=scaling)
    mask = torch.ones(count, known, dtype=torch.bool, device=query.device).tril(known - count)
    return scaled_dot_product_attention(query, keys, values, attn_mask=mask, scale=scaling)


def _translated(error: BaseException) -> BaseException:
    """torch tells a lack of memory on a processor by a RuntimeError that says so."""
    import torch

    if isinstance(error, (torch.OutOfMemoryError, MemoryError)) or "can't allocate memory" in str(error):
        if torch.cuda.is_available():
            torch.cuda.empty_cache()
        return OutOfMemory("Memory for one more answer is lacking.")
    return error


def register() -> None:
    """Make `attend` known to transformers; needed before a model is loaded with it."""
    from transformers import AttentionInterface

    AttentionInterface.register(ATTENTION, attend)


# --- loading ---

_WORTH: Final = 1.2  # bfloat16 must be so many times as fast


def open_rows(
    folder: Path, facts: models.ModelFacts, tokenizer: Tokenizer, context: int, memory: int
) -> tuple[Batch, int]:
    """Load the model in `folder`: its rows, and how many of them with `context` tokens may run in `memory`
    bytes (0: what is free). Raises ModelError, and what transformers raises."""
    from transformers import AutoConfig, AutoModelForCausalLM
    from transformers.utils import logging

    stay_offline()
    logging.set_verbosity_error()
    logging.disable_progress_bar()
    register()
    config = AutoConfig.from_pretrained(folder, local_files_only=True, trust_remote_code=False)
    device, dtype = _place(facts, config)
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
    if lacking := sorted({*map(str, report["missing_keys"]), *map(str, report["mismatched_keys"])}):
        raise ModelError(
            _("{name} lacks weights ({lacking}). Copy the whole model again.").format(
                name=facts.name, lacking=lacking[0]
            )
        )
    model.to(device).eval()
    _try_out(facts, model, tokenizer)
    rows = Batch(model)
    room = _cache_memory(model, memory) // (rows.bytes_per_token * context)
    return rows, max(1, min(SLOTS, room))  # one is tried in any case


def _place(facts: models.ModelFacts, config: Any) -> "tuple[str, torch.dtype]":
    """Where to compute, and in what. A GPU too small for the model is left alone."""
    import torch

    if torch.cuda.is_available():
        half = torch.cuda.is_bf16_supported(including_emulation=False)
        free, _ = torch.cuda.mem_get_info()
        if facts.parameters * (2 if half else 4) * 1.2 + models.OVERHEAD < free:
            return "cuda", torch.bfloat16 if half else torch.float32
    return "cpu", torch.bfloat16 if faster_in_bfloat16(config.hidden_size) else torch.float32


def faster_in_bfloat16(width: int) -> bool:
    """Whether this processor multiplies matrices of the model's width faster in bfloat16."""
    import torch

    def seconds(dtype: "torch.dtype") -> float:
        weights = torch.randn(4 * width, width).to(dtype)
        inputs = [torch.randn(rows, width).to(dtype) for rows in (1, 16, 256)]
        taken = []
        for _round in range(4):
            began = time.perf_counter()
            for each in inputs:
                torch.nn.functional.linear(each, weights)
            taken.append(time.perf_counter() - began)
        return min(taken[1:])

    with torch.inference_mode():
        return seconds(torch.float32) > _WORTH * seconds(torch.bfloat16)


def _try_out(facts: models.ModelFacts, model: "PreTrainedModel", tokenizer: Tokenizer) -> None:
    """Run the model once: it warms up, and damaged weights or a tokenizer of another model show."""
    import torch

    if len(tokenizer) > model.get_input_embeddings().num_embeddings:
        raise ModelError(
            _("{name}: its tokenizer is of another model. Copy the whole model again.").format(
                name=facts.name
            )
        )
    rows = Batch(model)
    rows.forward([RowInput(rows.row(8), tokenizer.encode("Question: why?")[:8])])
    if not all(bool(torch.isfinite(each).all()) for each in model.parameters()):
        raise ModelError(
            _("{name} holds weights that are no numbers: it is damaged. Copy it again.").format(
                name=facts.name
            )
        )


def _cache_memory(model: "PreTrainedModel", memory: int) -> int:
    """Bytes for keys and values."""
    import torch

    if model.device.type == "cuda":
        free, _ = torch.cuda.mem_get_info()
    else:
        free = models.memory_left(memory)
    return int(free * models.CACHED_SHARE)

"""Batched int8 inference on the CPU with OpenVINO.

The graph is built directly from the model's weights and uses PagedAttention (Kwon et al., 2023): the tokens
of all sequences are packed into one forward pass, and each sequence (a "row" of the batch) owns blocks of a
shared KV cache. Sequences with a common prefix share blocks, so a page that a whole class asks about is
prefilled once.

Supports Llama-style models with RMSNorm, rotary embeddings and SwiGLU (Touvron et al., 2023; Su et al., 2021;
Shazeer, 2020). OpenVINO is optional and imported lazily.
"""

import hashlib
import json
import math
import mmap
import sys
import weakref
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from numpy.typing import NDArray

from lms_desktop.errors import translatable
from lms_desktop.tutor.llm.model_store import KV_CACHE_FRACTION, ModelError, ModelInfo, remaining_memory
from lms_desktop.tutor.llm.quantize import EMBEDDING, LM_HEAD, map_weight_files, view_tensors
from lms_desktop.tutor.llm.scheduler import MAX_RUNNING, OutOfMemoryError, PackedBatch, RowInput
from lms_desktop.tutor.llm.tokenizer import Tokenizer

if TYPE_CHECKING:
    from openvino import Node, Output

BLOCK_TOKENS: Final = 32  # OpenVINO's KV cache block size on CPUs
TYPICAL_ROW_TOKENS: Final = 768  # three passages, a question and the longest answer
CLIP_STDDEVS: Final = 4.5  # int8 range of a normalised activation, on each side of zero
_SETTINGS: Final = {
    "INFERENCE_PRECISION_HINT": "f32",  # identical results on every CPU
    "KV_CACHE_PRECISION": "f16",  # faster than the 8-bit default
    "CPU_RUNTIME_CACHE_CAPACITY": "300",  # cached kernels: one per batch size, 0.7 MB each
}


def load_engine(
    folder: Path, info: ModelInfo, tokenizer: Tokenizer, context_length: int, memory_limit: int
) -> "tuple[OpenVinoEngine, int]":
    """Load a quantized model and return its engine and the maximum number of concurrent sequences.

    The KV cache holds at least `context_length` tokens, and more if `memory_limit` bytes (0: all free memory)
    allow. Raises `ModelError` if the tokenizer does not match the model. OpenVINO errors propagate.
    """
    config = json.loads((folder / "config.json").read_text("utf-8"))
    if len(tokenizer) > config["vocab_size"]:
        raise ModelError(
            translatable(
                "{name}: the tokenizer does not match the model. Copy the whole model again.", name=info.name
            )
        )
    engine = OpenVinoEngine(folder, config)
    capacity = int(remaining_memory(memory_limit) * KV_CACHE_FRACTION) // engine.bytes_per_token
    engine.reserve(max(context_length, min(capacity, MAX_RUNNING * TYPICAL_ROW_TOKENS)))
    return engine, MAX_RUNNING


@dataclass(slots=True, eq=False, weakref_slot=True)
class CacheRow:
    """One sequence's block table. `prefix_hash` covers its full blocks and `tail` holds the other tokens."""

    blocks: list[int]
    length: int = 0
    prefix_hash: bytes = b""
    tail: Sequence[int] = ()


class _BlockAllocator:
    """Reference-counted KV cache blocks. A freed block stays in the prefix cache until it is reused."""

    def __init__(self, count: int) -> None:
        self._ref_counts = [0] * count
        self._free = dict.fromkeys(range(count))  # least recently freed first
        self._block_by_hash: dict[bytes, int] = {}
        self._hash_by_block: dict[int, bytes] = {}

    def allocate(self, count: int) -> list[int]:
        """Allocate blocks for a new sequence, or raise `OutOfMemoryError`."""
        if count > len(self._free):
            raise OutOfMemoryError("The KV cache is full.")
        allocated = [block for block, _ in zip(self._free, range(count), strict=False)]
        for block in allocated:
            self._acquire(block)
            if prefix_hash := self._hash_by_block.pop(block, None):
                del self._block_by_hash[prefix_hash]
        return allocated

    def release(self, blocks: Sequence[int]) -> None:
        """Drop one reference to each block."""
        for block in blocks:
            self._ref_counts[block] -= 1
            if not self._ref_counts[block]:
                self._free[block] = None

    def share(self, prefix_hash: bytes, replaced: int) -> int | None:
        """Exchange `replaced` for the cached block with this hash. Return None on a cache miss."""
        block = self._block_by_hash.get(prefix_hash)
        if block is not None:
            self._acquire(block)
            self.release([replaced])
        return block

    def register(self, block: int, prefix_hash: bytes) -> None:
        """Add a full block to the prefix cache, unless its hash is already present."""
        if prefix_hash not in self._block_by_hash:
            self._block_by_hash[prefix_hash], self._hash_by_block[block] = block, prefix_hash

    def _acquire(self, block: int) -> None:
        self._ref_counts[block] += 1
        self._free.pop(block, None)


class OpenVinoEngine:
    """A `scheduler.Engine` with a paged KV cache. Not thread-safe; releases the GIL during inference."""

    def __init__(self, folder: Path, config: Mapping[str, Any]) -> None:
        """Compile the quantized model in `folder`. The KV cache has one block until `reserve` is called."""
        sys.modules.setdefault("openvino_telemetry", None)  # type: ignore[arg-type]  # disable telemetry
        from openvino import Core

        files = map_weight_files(folder)
        self._weights = view_tensors(files)
        self._compiled = Core().compile_model(_GraphBuilder(self._weights, config).build(), "CPU", _SETTINGS)
        self._request = self._compiled.create_infer_request()
        self.reserve(BLOCK_TOKENS)
        # The first pass repacks the weights, after which the mapped pages can be released.
        self.forward([RowInput(self.allocate_row(1), [0])])
        if sys.platform != "win32":  # Windows reclaims unused mapped pages automatically
            for file in files:
                file.madvise(mmap.MADV_DONTNEED)

    @property
    def bytes_per_token(self) -> int:
        """The size of one token's KV cache entries."""
        return sum(math.prod(shape) * int(kind.size) for _name, shape, kind in self._caches()) // BLOCK_TOKENS

    def reserve(self, tokens: int) -> None:
        """Replace the KV cache with one that holds `tokens` tokens. Memory is committed lazily."""
        from openvino import Tensor

        blocks = -(-tokens // BLOCK_TOKENS)
        for name, shape, kind in self._caches():
            self._request.set_tensor(name, Tensor(kind, [blocks, *shape]))
        self._blocks = _BlockAllocator(blocks)

    def _caches(self) -> list[tuple[str, list[int], Any]]:
        """Return the name, block shape and element type of each KV cache input."""
        caches = []
        for port in self._compiled.inputs:
            if "_cache." in port.any_name:
                shape = [length.get_length() for length in list(port.partial_shape)[1:]]
                caches.append((port.any_name, shape, port.element_type))
        return caches

    def allocate_row(self, capacity: int) -> CacheRow:
        """See `scheduler.Engine.allocate_row`. The blocks are released when the row is garbage-collected."""
        row = CacheRow(self._blocks.allocate(-(-capacity // BLOCK_TOKENS)))
        weakref.finalize(row, self._blocks.release, row.blocks).atexit = False
        return row

    def skip_cached_prefix(self, row: CacheRow, tokens: Sequence[int]) -> Sequence[int]:
        """See `scheduler.Engine.skip_cached_prefix`. Only full blocks are shared."""
        while len(row.tail) + len(tokens) > BLOCK_TOKENS:
            needed = BLOCK_TOKENS - len(row.tail)
            prefix_hash, index = (
                _hash_block(row.prefix_hash, [*row.tail, *tokens[:needed]]),
                row.length // BLOCK_TOKENS,
            )
            block = self._blocks.share(prefix_hash, row.blocks[index])
            if block is None:
                break
            row.blocks[index], row.prefix_hash, row.tail = block, prefix_hash, ()
            row.length += needed
            tokens = tokens[needed:]
        return tokens

    def forward(self, inputs: Sequence[RowInput]) -> list[list[int]]:
        """See `scheduler.Engine.forward`."""
        tokens, positions, scored, starts = PackedBatch.pack(inputs)
        blocks: list[int] = []
        block_starts = [0]
        for row_input, end in zip(inputs, starts[1:], strict=True):
            blocks += row_input.row.blocks[: positions[end - 1] // BLOCK_TOKENS + 1]
            block_starts.append(len(blocks))
        indices = {
            "positions": positions,
            "scored": scored,
            "past": [row_input.row.length for row_input in inputs],
            "begins": starts,
            "blocks": blocks,
            "block_begins": block_starts,
            "longest": max(positions) + 1,
        }
        quantized, scale = (  # "clip": a corrupt tokenizer may produce out-of-range IDs
            self._weights[f"{EMBEDDING}.{kind}"].take(tokens, 0, mode="clip") for kind in ("weight", "scale")
        )
        index_arrays = {name: np.asarray(numbers, np.int32) for name, numbers in indices.items()}
        self._request.infer({"embeddings": quantized * scale[:, None], **index_arrays})
        predictions = iter(self._request.get_output_tensor().data.reshape(-1).tolist())
        outputs = [row_input.verify_draft(predictions) for row_input in inputs]
        for row_input, output in zip(inputs, outputs, strict=True):
            self._append_tokens(row_input.row, [*row_input.tokens, *output[:-1]])
        return outputs

    def _append_tokens(self, row: CacheRow, tokens: Sequence[int]) -> None:
        """Record that these tokens are cached, and register the blocks that they complete."""
        row.tail = [*row.tail, *tokens]
        row.length += len(tokens)
        while len(row.tail) >= BLOCK_TOKENS:
            row.prefix_hash = _hash_block(row.prefix_hash, row.tail[:BLOCK_TOKENS])
            row.tail = row.tail[BLOCK_TOKENS:]
            self._blocks.register(
                row.blocks[(row.length - len(row.tail)) // BLOCK_TOKENS - 1], row.prefix_hash
            )


def _hash_block(previous_hash: bytes, tokens: Sequence[int]) -> bytes:
    """Return a chained hash that identifies a block's tokens and everything before them."""
    return hashlib.blake2b(previous_hash + np.asarray(tokens, np.int64).tobytes(), digest_size=16).digest()


@dataclass(slots=True)
class _GraphBuilder:
    """Builds the OpenVINO graph from quantized weights, keyed by their Hugging Face names.

    Matrix multiplications are expressed as 1x1 convolutions, because without VNNI OpenVINO's int8 MatMul is
    no faster than float32. Hidden states therefore have the NCHW shape (1, width, 1, tokens).
    """

    weights: Mapping[str, NDArray[Any]]
    config: Mapping[str, Any]
    _inputs: "dict[str, Node]" = field(default_factory=dict)

    def build(self) -> Any:
        """Return a model that maps token embeddings to the argmax token at each `scored` position."""
        from openvino import Model
        from openvino import opset13 as op

        width = self.config["hidden_size"]
        state = _to_nchw(self._input("embeddings", [-1, width], np.float32), width)
        for name in ("positions", "scored", "past", "begins", "blocks", "block_begins"):
            self._input(name, [-1], np.int32)
        self._input("longest", [], np.int32)
        rope = self._rope_tables()
        for number in range(self.config["num_hidden_layers"]):
            state = self._layer(number, state, rope)
        predictions = op.topk(self._int8_matmul(self._rms_norm(state), LM_HEAD), 1, 1, "max", "none").output(
            1
        )
        return Model([op.result(predictions)], list(self._inputs.values()), "tutor")

    def _layer(self, number: int, state: "Node", rope: "tuple[Node, Node]") -> "Node":
        from openvino import opset13 as op

        name, (heads, _shared, width) = f"model.layers.{number}", self._heads()
        attended = self._attention(f"{name}.self_attn", self._rms_norm(state), rope, number)
        # only the scored positions are needed from here on
        if number == self.config["num_hidden_layers"] - 1:
            hidden_size = self.config["hidden_size"]
            attended = op.gather(attended, self._inputs["scored"], 0)
            state = _to_nchw(
                op.gather(_from_nchw(state, hidden_size), self._inputs["scored"], 0), hidden_size
            )
        state = op.add(state, self._linear(_to_nchw(attended, heads * width), f"{name}.self_attn.o_proj"))
        normed = self._rms_norm(state)
        gate = op.swish(self._int8_matmul(normed, f"{name}.mlp.gate_proj"))
        intermediate = op.multiply(gate, self._int8_matmul(normed, f"{name}.mlp.up_proj"))
        return op.add(state, self._linear(intermediate, f"{name}.mlp.down_proj"))

    def _attention(self, name: str, normed: "Node", rope: "tuple[Node, Node]", number: int) -> "Node":
        """Return the attention output, shape (tokens, heads * head_dim)."""
        from openvino import Type
        from openvino import opset13 as op
        from openvino.op import _PagedAttentionExtension

        heads, kv_heads, width = self._heads()
        qkv = _from_nchw(self._int8_matmul(normed, f"{name}.qkv_proj"), heads + 2 * kv_heads, width)
        qk, values = op.variadic_split(qkv, 1, _shape(heads + kv_heads, kv_heads)).outputs()
        rotated = op.reshape(self._apply_rope(qk, name, rope), _shape(-1, (heads + kv_heads) * width), False)
        query, keys = op.variadic_split(rotated, 1, _shape(heads * width, kv_heads * width)).outputs()
        values = op.reshape(values, _shape(-1, kv_heads * width), False).output(0)
        caches = [self._input(f"{kind}_cache.{number}", [-1] * 4, Type.dynamic) for kind in ("key", "value")]
        rows = [self._inputs[key] for key in ("past", "begins", "blocks", "block_begins")]
        none, no_scores = op.constant(np.zeros(0, np.int32)), op.constant(np.zeros(0, np.float32))
        zero = op.constant(0, np.int32)
        # The inputs after the scale are the sliding window, ALiBi slopes and maximum context length, then the
        # cache eviction options, which are unused.
        options = [
            zero,
            no_scores,
            self._inputs["longest"],
            none,
            none,
            none,
            no_scores,
            no_scores,
            zero,
            zero,
        ]
        options += [op.constant(np.zeros((0, 0, 0, 0), np.float32)), zero, none, none, none, none]
        options += [op.constant(np.zeros(0, np.uint8)), none]
        scale = op.constant(width**-0.5, np.float32)
        attention = _PagedAttentionExtension(
            [query, keys, values, *(node.output(0) for node in (*caches, *rows, scale, *options))]
        )
        runtime_info = attention.get_rt_info()
        for kind in "kv":
            runtime_info[f"num_{kind}_heads"], runtime_info[f"{kind}_head_size"] = kv_heads, width
        return attention.output(0)

    def _heads(self) -> tuple[int, int, int]:
        """Return the number of query heads, the number of key-value heads and the head dimension."""
        heads = self.config["num_attention_heads"]
        width = self.config.get("head_dim") or self.config["hidden_size"] // heads
        return heads, self.config.get("num_key_value_heads") or heads, width

    def _rope_tables(self) -> "tuple[Node, Node]":
        """Return the rotary embedding's cosines and signed sines, each of shape (tokens, 1, head_dim)."""
        from openvino import opset13 as op

        width = self._heads()[2]
        theta = self.config.get("rope_theta") or self.config["rope_parameters"]["rope_theta"]
        frequencies = (theta ** (-np.arange(0, width, 2) / width)).astype(np.float32).reshape(1, 1, -1)
        positions = op.reshape(op.convert(self._inputs["positions"], np.float32), _shape(-1, 1, 1), False)
        angles = op.multiply(positions, op.constant(frequencies))
        sine = op.sin(angles)
        return op.cos(op.concat([angles, angles], -1)), op.concat([op.negative(sine), sine], -1)

    def _apply_rope(self, state: "Output", name: str, rope: "tuple[Node, Node]") -> "Node":
        """Apply QK-norm, if present, and rotary embeddings. The shape is (tokens, heads, head_dim)."""
        from openvino import opset13 as op

        heads, kv_heads, width = self._heads()
        if f"{name}.q_norm.weight" in self.weights:
            factors = np.repeat(
                [self.weights[f"{name}.{projection}_norm.weight"] for projection in "qk"],
                [heads, kv_heads],
                0,
            )
            unit = op.normalize_l2(state, _shape(2), self.config["rms_norm_eps"] * width, "add")
            state = op.multiply(unit, op.constant(factors * width**0.5))
        swapped = op.roll(state, _shape(width // 2), _shape(2))
        return op.add(op.multiply(state, rope[0]), op.multiply(swapped, rope[1]))

    def _rms_norm(self, state: "Node") -> "Node":
        """Apply RMSNorm and quantize to int8 with a static scale, as rotated states are roughly Gaussian."""
        from openvino import opset13 as op

        width = self.config["hidden_size"]
        unit = op.normalize_l2(state, _shape(1), self.config["rms_norm_eps"] * width, "add")
        return _fake_quantize(unit, CLIP_STDDEVS / width**0.5, CLIP_STDDEVS)

    def _linear(self, state: "Node", name: str) -> "Node":
        """Apply a linear layer with dynamic per-token absmax quantization of its input."""
        from openvino import opset13 as op

        largest = op.maximum(op.reduce_max(op.abs(state), _shape(1), True), _scalar(1e-20))
        return self._int8_matmul(_fake_quantize(op.divide(state, largest), 1, 1), name, largest)

    def _int8_matmul(self, quantized: "Node", name: str, factors: "Node | None" = None) -> "Node":
        """Multiply quantized activations by a weight matrix, then apply per-token `factors` and the bias."""
        from openvino import Shape, Tensor, Type
        from openvino import opset13 as op

        weights = self.weights[f"{name}.weight"]
        int8_weights = op.constant(
            Tensor(weights, Shape([*weights.shape, 1, 1]), Type.i8), shared_memory=True
        )
        scale = op.constant(self.weights[f"{name}.scale"].reshape(-1, 1, 1, 1))
        matrix = op.multiply(op.convert(int8_weights, np.float32), scale)
        output = op.convolution(quantized, matrix, [1, 1], [0, 0], [0, 0], [1, 1])
        if factors is not None:
            output = op.multiply(output, factors)
        bias = self.weights.get(f"{name}.bias")
        return output if bias is None else op.add(output, op.constant(bias.reshape(1, -1, 1, 1)))

    def _input(self, name: str, shape: Sequence[int], dtype: Any) -> "Node":
        from openvino import opset13 as op

        parameter = op.parameter(shape, dtype, name)
        parameter.output(0).set_names({name})
        self._inputs[name] = parameter
        return parameter


def _shape(*lengths: int) -> "Node":
    from openvino import opset13 as op

    return op.constant(np.asarray(lengths, np.int64))


def _scalar(value: float) -> "Node":
    from openvino import opset13 as op

    return op.constant(value, np.float32)


def _fake_quantize(state: "Node", input_max: float, output_max: float) -> "Node":
    """Clip to about +/-`input_max`, quantize to 256 levels and rescale to +/-`output_max`."""
    from openvino import opset13 as op

    bounds = [_scalar(limit * end) for limit in (input_max, output_max) for end in (-128 / 127, 1)]
    return op.fake_quantize(state, *bounds, 256)


def _to_nchw(rows: "Node", width: int) -> "Node":
    """Reshape (tokens, width) to (1, width, 1, tokens)."""
    from openvino import opset13 as op

    return op.transpose(op.reshape(rows, _shape(1, 1, -1, width), False), _shape(0, 3, 1, 2))


def _from_nchw(nchw: "Node", *widths: int) -> "Node":
    """Reshape (1, width, 1, tokens) to (tokens, *widths)."""
    from openvino import opset13 as op

    return op.reshape(op.transpose(nchw, _shape(0, 3, 2, 1)), _shape(-1, *widths), False)

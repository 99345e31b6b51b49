"""Running a language model on a processor, by OpenVINO: one forward pass for many answers at once.

The model is built here, from the weights in its folder, for OpenVINO's paged attention: the tokens of all
rows go through it end to end, and each row's keys and values lie in blocks of one cache (Kwon et al.,
PagedAttention, 2023). Rows that begin alike share blocks: what a class asks about one page is read once.
Llama's form and its near kin are known: RMS norm, rotary positions, gated SwiGLU (Touvron et al., 2023; Su
et al., 2021; Shazeer, 2020). OpenVINO, the tutor's add-on, is imported only where a model is used.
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

from lms_desktop.translation import _
from lms_desktop.tutor.models import CACHED_SHARE, ModelError, ModelFacts, memory_left
from lms_desktop.tutor.quantize import EMBEDDING, HEAD, mapped, tensors
from lms_desktop.tutor.scheduler import SLOTS, ForwardPass, OutOfMemory, RowInput
from lms_desktop.tutor.tokenizer import Tokenizer

if TYPE_CHECKING:
    from openvino import Node, Output

BLOCK: Final = 32  # tokens in a block of the cache, as OpenVINO has it on processors
USUAL_ROW: Final = 768  # tokens: three passages, a question, and room for the longest answer
DEVIATIONS: Final = 4.5  # standard ones, which the 8 bits of a normed state span to each side
_SETTINGS: Final = {
    "INFERENCE_PRECISION_HINT": "f32",  # the same floats on every processor
    "KV_CACHE_PRECISION": "f16",  # 8 bits, the default, are slower
    "CPU_RUNTIME_CACHE_CAPACITY": "300",  # kernels that are kept: each size of a pass has its own, 0.7 MB
}


def open_rows(
    folder: Path, facts: ModelFacts, tokenizer: Tokenizer, context: int, memory: int
) -> "tuple[PagedBatch, int]":
    """Load the model in `folder`: its rows, of `context` tokens at most, and how many may run at once while
    `memory` bytes hold them (0: what is free). Raises ModelError, and what OpenVINO raises."""
    config = json.loads((folder / "config.json").read_text("utf-8"))
    if len(tokenizer) > config["vocab_size"]:
        raise ModelError(
            _("{name}: its tokenizer is of another model. Copy the whole model again.").format(
                name=facts.name
            )
        )
    rows = PagedBatch(folder, config)
    room = int(memory_left(memory) * CACHED_SHARE) // rows.bytes_per_token
    rows.reserve(max(context, min(room, SLOTS * USUAL_ROW)))
    return rows, SLOTS


@dataclass(slots=True, eq=False, weakref_slot=True)
class CacheRow:
    """One answer's place in the cache. `name` stands for the tokens in full blocks, `last` are the others."""

    blocks: list[int]
    length: int = 0
    name: bytes = b""
    last: Sequence[int] = ()


class _Blocks:
    """The blocks of the cache: who uses them, and what is in those that are full, also when nobody does."""

    def __init__(self, count: int) -> None:
        self._users = [0] * count
        self._free = dict.fromkeys(range(count))  # the one that was left longest ago first
        self._known: dict[bytes, int] = {}
        self._names: dict[int, bytes] = {}

    def take(self, count: int) -> list[int]:
        """Blocks for a new row. Raises OutOfMemory."""
        if count > len(self._free):
            raise OutOfMemory("The cache has no room for one more answer.")
        taken = [block for block, _ in zip(self._free, range(count), strict=False)]
        for block in taken:
            self._use(block)
            if name := self._names.pop(block, None):
                del self._known[name]
        return taken

    def leave(self, blocks: Sequence[int]) -> None:
        """A row needs these no more."""
        for block in blocks:
            self._users[block] -= 1
            if not self._users[block]:
                self._free[block] = None

    def share(self, name: bytes, instead: int) -> int | None:
        """The block of that name, for a row that leaves another one for it; None where there is none."""
        block = self._known.get(name)
        if block is not None:
            self._use(block)
            self.leave([instead])
        return block

    def fill(self, block: int, name: bytes) -> None:
        """This block is full, and is known by this name, if no other is."""
        if name not in self._known:
            self._known[name], self._names[block] = block, name

    def _use(self, block: int) -> None:
        self._users[block] += 1
        self._free.pop(block, None)


class PagedBatch:
    """A model's rows. Not for several threads; while it computes others go on."""

    def __init__(self, folder: Path, config: Mapping[str, Any]) -> None:
        """`folder` is of a quantised model. The cache has one block until `reserve`."""
        sys.modules.setdefault("openvino_telemetry", None)  # type: ignore[arg-type]  # it would tell its maker
        from openvino import Core

        files = mapped(folder)
        self._weights = tensors(files)
        self._compiled = Core().compile_model(_Graph(self._weights, config).model(), "CPU", _SETTINGS)
        self._request = self._compiled.create_infer_request()
        self.reserve(BLOCK)
        # The first pass copies the matrices in an order of its own.
        self.forward([RowInput(self.row(1), [0])])
        if sys.platform != "win32":  # there the system takes back by itself what is not read any more
            for file in files:
                file.madvise(mmap.MADV_DONTNEED)

    @property
    def bytes_per_token(self) -> int:
        """What the cache takes for each token."""
        return sum(math.prod(shape) * int(kind.size) for _name, shape, kind in self._caches()) // BLOCK

    def reserve(self, tokens: int) -> None:
        """Make a new cache for so many tokens; its memory is taken as it is used."""
        from openvino import Tensor

        blocks = -(-tokens // BLOCK)
        for name, shape, kind in self._caches():
            self._request.set_tensor(name, Tensor(kind, [blocks, *shape]))
        self._blocks = _Blocks(blocks)

    def _caches(self) -> list[tuple[str, list[int], Any]]:
        """Name of each cache, the shape of a block of it, and its type."""
        found = []
        for each in self._compiled.inputs:
            if "_cache." in each.any_name:
                shape = [length.get_length() for length in list(each.partial_shape)[1:]]
                found.append((each.any_name, shape, each.element_type))
        return found

    def row(self, room: int) -> CacheRow:
        """Return an empty row for `room` tokens; it is freed when it is let go. Raises OutOfMemory."""
        row = CacheRow(self._blocks.take(-(-room // BLOCK)))
        weakref.finalize(row, self._blocks.leave, row.blocks).atexit = False
        return row

    def skip_known(self, row: CacheRow, tokens: Sequence[int]) -> Sequence[int]:
        """As `scheduler.Engine.skip_known`: the row shares the full blocks that hold what it begins with."""
        while len(row.last) + len(tokens) > BLOCK:
            lacking = BLOCK - len(row.last)
            name, place = _name(row.name, [*row.last, *tokens[:lacking]]), row.length // BLOCK
            block = self._blocks.share(name, row.blocks[place])
            if block is None:
                break
            row.blocks[place], row.name, row.last = block, name, ()
            row.length += lacking
            tokens = tokens[lacking:]
        return tokens

    def forward(self, pieces: Sequence[RowInput]) -> list[list[int]]:
        """As `scheduler.Engine.forward`."""
        tokens, positions, scored, begins = ForwardPass.of(pieces)
        blocks: list[int] = []
        block_begins = [0]
        for piece, end in zip(pieces, begins[1:], strict=True):
            blocks += piece.row.blocks[: positions[end - 1] // BLOCK + 1]
            block_begins.append(len(blocks))
        places = {
            "positions": positions,
            "scored": scored,
            "past": [piece.row.length for piece in pieces],
            "begins": begins,
            "blocks": blocks,
            "block_begins": block_begins,
            "longest": max(positions) + 1,
        }
        whole, scale = (  # "clip": a damaged tokenizer may name a token that there is not
            self._weights[f"{EMBEDDING}.{kind}"].take(tokens, 0, mode="clip") for kind in ("weight", "scale")
        )
        given = {name: np.asarray(numbers, np.int32) for name, numbers in places.items()}
        self._request.infer({"embeddings": whole * scale[:, None], **given})
        likeliest = iter(self._request.get_output_tensor().data.reshape(-1).tolist())
        answers = [piece.answer(likeliest) for piece in pieces]
        for piece, answer in zip(pieces, answers, strict=True):
            self._note(piece.row, [*piece.tokens, *answer[:-1]])
        return answers

    def _note(self, row: CacheRow, piece: Sequence[int]) -> None:
        """The cache holds this piece of a row now."""
        row.last = [*row.last, *piece]
        row.length += len(piece)
        while len(row.last) >= BLOCK:
            row.name = _name(row.name, row.last[:BLOCK])
            row.last = row.last[BLOCK:]
            self._blocks.fill(row.blocks[(row.length - len(row.last)) // BLOCK - 1], row.name)


def _name(before: bytes, tokens: Sequence[int]) -> bytes:
    """Of a full block: it stands for its tokens and for all before them."""
    return hashlib.blake2b(before + np.asarray(tokens, np.int64).tobytes(), digest_size=16).digest()


@dataclass(slots=True)
class _Graph:
    """The model as OpenVINO's operations, from its quantised weights by their names on the hub.

    A product of matrices is a convolution over a picture that is one token high: without VNNI, OpenVINO's
    own product is no faster in 8 bits than in float32. So states have the shape (1, width, 1, tokens).
    """

    weights: Mapping[str, NDArray[Any]]
    config: Mapping[str, Any]
    _inputs: "dict[str, Node]" = field(default_factory=dict)

    def model(self) -> Any:
        """The tokens' embeddings in, out the likeliest token after each that is `scored`."""
        from openvino import Model
        from openvino import opset13 as op

        width = self.config["hidden_size"]
        state = _as_picture(self._input("embeddings", [-1, width], np.float32), width)
        for name in ("positions", "scored", "past", "begins", "blocks", "block_begins"):
            self._input(name, [-1], np.int32)
        self._input("longest", [], np.int32)
        turns = self._turns()
        for number in range(self.config["num_hidden_layers"]):
            state = self._layer(number, state, turns)
        likeliest = op.topk(self._product(self._normed(state), HEAD), 1, 1, "max", "none").output(1)
        return Model([op.result(likeliest)], list(self._inputs.values()), "tutor")

    def _layer(self, number: int, state: "Node", turns: "tuple[Node, Node]") -> "Node":
        from openvino import opset13 as op

        name, (heads, _shared, width) = f"model.layers.{number}", self._heads()
        attended = self._attention(f"{name}.self_attn", self._normed(state), turns, number)
        if number == self.config["num_hidden_layers"] - 1:  # from here on only those tokens matter
            whole = self.config["hidden_size"]
            attended = op.gather(attended, self._inputs["scored"], 0)
            state = _as_picture(op.gather(_as_rows(state, whole), self._inputs["scored"], 0), whole)
        state = op.add(state, self._linear(_as_picture(attended, heads * width), f"{name}.self_attn.o_proj"))
        read = self._normed(state)
        gate = op.swish(self._product(read, f"{name}.mlp.gate_proj"))
        wide = op.multiply(gate, self._product(read, f"{name}.mlp.up_proj"))
        return op.add(state, self._linear(wide, f"{name}.mlp.down_proj"))

    def _attention(self, name: str, read: "Node", turns: "tuple[Node, Node]", number: int) -> "Node":
        """Shape (tokens, heads * width)."""
        from openvino import Type
        from openvino import opset13 as op
        from openvino.op import _PagedAttentionExtension

        heads, shared, width = self._heads()
        joined = _as_rows(self._product(read, f"{name}.qkv_proj"), heads + 2 * shared, width)
        to_turn, values = op.variadic_split(joined, 1, _shape(heads + shared, shared)).outputs()
        turned = op.reshape(self._turned(to_turn, name, turns), _shape(-1, (heads + shared) * width), False)
        query, keys = op.variadic_split(turned, 1, _shape(heads * width, shared * width)).outputs()
        values = op.reshape(values, _shape(-1, shared * width), False).output(0)
        caches = [self._input(f"{kind}_cache.{number}", [-1] * 4, Type.dynamic) for kind in ("key", "value")]
        rows = [self._inputs[each] for each in ("past", "begins", "blocks", "block_begins")]
        none, no_scores = op.constant(np.zeros(0, np.int32)), op.constant(np.zeros(0, np.float32))
        zero = op.constant(0, np.int32)
        # What follows the scale: sliding window, ALiBi, the longest row; then what may be left out of the
        # cache, which is nothing.
        more = [zero, no_scores, self._inputs["longest"], none, none, none, no_scores, no_scores, zero, zero]
        more += [op.constant(np.zeros((0, 0, 0, 0), np.float32)), zero, none, none, none, none]
        more += [op.constant(np.zeros(0, np.uint8)), none]
        scale = op.constant(width**-0.5, np.float32)
        attention = _PagedAttentionExtension(
            [query, keys, values, *(each.output(0) for each in (*caches, *rows, scale, *more))]
        )
        facts = attention.get_rt_info()
        for kind in "kv":
            facts[f"num_{kind}_heads"], facts[f"{kind}_head_size"] = shared, width
        return attention.output(0)

    def _heads(self) -> tuple[int, int, int]:
        """Heads of queries, those of keys and values, and a head's width."""
        heads = self.config["num_attention_heads"]
        width = self.config.get("head_dim") or self.config["hidden_size"] // heads
        return heads, self.config.get("num_key_value_heads") or heads, width

    def _turns(self) -> "tuple[Node, Node]":
        """By how much each half of a head is turned at each position: cosine, and sine with its sign."""
        from openvino import opset13 as op

        width = self._heads()[2]
        theta = self.config.get("rope_theta") or self.config["rope_parameters"]["rope_theta"]
        steps = (theta ** (-np.arange(0, width, 2) / width)).astype(np.float32).reshape(1, 1, -1)
        places = op.reshape(op.convert(self._inputs["positions"], np.float32), _shape(-1, 1, 1), False)
        angles = op.multiply(places, op.constant(steps))
        sine = op.sin(angles)
        return op.cos(op.concat([angles, angles], -1)), op.concat([op.negative(sine), sine], -1)

    def _turned(self, state: "Output", name: str, turns: "tuple[Node, Node]") -> "Node":
        """The heads of queries and keys, turned by their place in the text; shape (tokens, heads, width)."""
        from openvino import opset13 as op

        heads, shared, width = self._heads()
        if f"{name}.q_norm.weight" in self.weights:
            factors = np.repeat(
                [self.weights[f"{name}.{each}_norm.weight"] for each in "qk"], [heads, shared], 0
            )
            unit = op.normalize_l2(state, _shape(2), self.config["rms_norm_eps"] * width, "add")
            state = op.multiply(unit, op.constant(factors * width**0.5))
        crossed = op.roll(state, _shape(width // 2), _shape(2))
        return op.add(op.multiply(state, turns[0]), op.multiply(crossed, turns[1]))

    def _normed(self, state: "Node") -> "Node":
        """The state's RMS norm in 8 bits. Rotated, its numbers lie in a bell curve of known width."""
        from openvino import opset13 as op

        width = self.config["hidden_size"]
        unit = op.normalize_l2(state, _shape(1), self.config["rms_norm_eps"] * width, "add")
        return _rounded(unit, DEVIATIONS / width**0.5, DEVIATIONS)

    def _linear(self, state: "Node", name: str) -> "Node":
        """A matrix times numbers of unknown size: each token's are rounded by their largest."""
        from openvino import opset13 as op

        largest = op.maximum(op.reduce_max(op.abs(state), _shape(1), True), _number(1e-20))
        return self._product(_rounded(op.divide(state, largest), 1, 1), name, largest)

    def _product(self, rounded: "Node", name: str, factors: "Node | None" = None) -> "Node":
        """A matrix times what `_rounded` gave, times each token's factor, and its bias."""
        from openvino import Shape, Tensor, Type
        from openvino import opset13 as op

        weights = self.weights[f"{name}.weight"]
        whole = op.constant(Tensor(weights, Shape([*weights.shape, 1, 1]), Type.i8), shared_memory=True)
        scale = op.constant(self.weights[f"{name}.scale"].reshape(-1, 1, 1, 1))
        matrix = op.multiply(op.convert(whole, np.float32), scale)
        found = op.convolution(rounded, matrix, [1, 1], [0, 0], [0, 0], [1, 1])
        if factors is not None:
            found = op.multiply(found, factors)
        bias = self.weights.get(f"{name}.bias")
        return found if bias is None else op.add(found, op.constant(bias.reshape(1, -1, 1, 1)))

    def _input(self, name: str, shape: Sequence[int], kind: Any) -> "Node":
        from openvino import opset13 as op

        found = op.parameter(shape, kind, name)
        found.output(0).set_names({name})
        self._inputs[name] = found
        return found


def _shape(*lengths: int) -> "Node":
    from openvino import opset13 as op

    return op.constant(np.asarray(lengths, np.int64))


def _number(value: float) -> "Node":
    from openvino import opset13 as op

    return op.constant(value, np.float32)


def _rounded(state: "Node", largest: float, becomes: float) -> "Node":
    """In 256 steps from about `-largest` to `largest`, which stands for `becomes`; more is cut off."""
    from openvino import opset13 as op

    bounds = [_number(each * end) for each in (largest, becomes) for end in (-128 / 127, 1)]
    return op.fake_quantize(state, *bounds, 256)


def _as_picture(rows: "Node", width: int) -> "Node":
    """(tokens, width) as (1, width, 1, tokens)."""
    from openvino import opset13 as op

    return op.transpose(op.reshape(rows, _shape(1, 1, -1, width), False), _shape(0, 3, 1, 2))


def _as_rows(picture: "Node", *widths: int) -> "Node":
    """(1, width, 1, tokens) as (tokens, *widths)."""
    from openvino import opset13 as op

    return op.reshape(op.transpose(picture, _shape(0, 3, 2, 1)), _shape(-1, *widths), False)

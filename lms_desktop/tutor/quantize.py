"""Language models for processors, which multiply whole numbers of 8 bits about twice as fast as floats.

Each row of a matrix becomes whole numbers and one scale. What the matrices are multiplied with is rounded
too, and there a few huge numbers would leave no bits for the others. So the state that the layers share is
rotated, which spreads those over all: the matrices that write to it are rotated, and those that read it, and
the model computes what it did before (Ashkboos et al., QuaRot, 2024).

A quantised model is a folder as before; its config.json says so, `NAME.weight` has `NAME.scale` beside it,
the weights of a norm are part of the matrices that follow it, and `qkv_proj` holds three matrices.
"""

import json
from collections.abc import Iterable, Iterator
from mmap import ACCESS_READ, mmap
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray
from safetensors.numpy import save_file

Floats = NDArray[np.float32]

METHOD: Final = {"quant_method": "lms-desktop", "bits": 8, "rotation": "hartley"}
"""Stands in config.json as `quantization_config`."""
LARGEST: Final = 63
"""Of the weights. Processors without VNNI add two products in 16 bits, and cut off in silence what more would
give (`findings/openvino_int8_saturates.sh`)."""
WEIGHTS: Final = "model.safetensors"
EMBEDDING: Final = "model.embed_tokens"
HEAD: Final = "lm_head"
_TYPES: Final = {"F32": "<f4", "F16": "<f2", "BF16": "<u2", "I8": "i1"}
_ROWS: Final = 1_024  # that are rotated at once, for the transform takes several times their memory


class BadWeights(Exception):
    """Weights that are no numbers, are missing, or do not fit together."""


def mapped(folder: Path) -> list[mmap]:
    """A folder's safetensors files, mapped from the disk. Raises OSError."""
    found = []
    for path in sorted(folder.glob("*.safetensors")):
        with path.open("rb") as file:
            found.append(mmap(file.fileno(), 0, access=ACCESS_READ))
    return found


def tensors(files: Iterable[mmap]) -> dict[str, NDArray[Any]]:
    """The tensors of these files, where they lie; bfloat16 comes as uint16.

    The files were judged by `models.check`. https://github.com/huggingface/safetensors#format
    """
    found = {}
    for raw in (np.frombuffer(file, np.uint8) for file in files):
        begin = 8 + int(raw[:8].view("<u8")[0])
        header = json.loads(bytes(raw[8:begin]))
        header.pop("__metadata__", None)
        for name, facts in header.items():
            first, last = facts["data_offsets"]
            tensor = raw[begin + first : begin + last].view(_TYPES[facts["dtype"]])
            found[name] = tensor.reshape(facts["shape"])
    return found


def quantize(folder: Path, target: Path) -> None:
    """Write a model's weights anew into `target`, and its configuration. Raises OSError, BadWeights."""
    config = json.loads((folder / "config.json").read_text("utf-8"))
    found: dict[str, NDArray[Any]] = {}
    try:
        for name, weights in _rotated_model(tensors(mapped(folder)), config):
            if not np.isfinite(weights).all():
                raise BadWeights(name)
            if weights.ndim == 2:
                found[name], found[name.removesuffix("weight") + "scale"] = in_whole_numbers(weights)
            else:
                found[name] = weights
    except (KeyError, ValueError, TypeError, IndexError) as error:
        raise BadWeights(error) from error
    save_file(found, target / WEIGHTS, {"format": "np"})
    (target / "config.json").write_text(
        json.dumps({**config, "quantization_config": METHOD}, indent=2), "utf-8"
    )


def _rotated_model(stored: dict[str, NDArray[Any]], config: dict[str, Any]) -> Iterator[tuple[str, Floats]]:
    """The weights of a model that computes the same from a rotated state."""

    def take(name: str, kind: str = "weight") -> Floats:
        return _floats(stored.pop(f"{name}.{kind}"))

    def normed(matrix: Floats, norm: str) -> Floats:
        """A matrix that reads the state through this norm."""
        factors = _floats(stored[f"{norm}.weight"])
        if not matrix.shape[1:] == factors.shape == (config["hidden_size"],):
            raise BadWeights(norm)
        return rotate(matrix * factors)

    stored.setdefault(f"{HEAD}.weight", stored[f"{EMBEDDING}.weight"])
    yield f"{EMBEDDING}.weight", rotate(take(EMBEDDING))
    yield f"{HEAD}.weight", normed(take(HEAD), "model.norm")
    for layer in (f"model.layers.{number}" for number in range(config["num_hidden_layers"])):
        parts = [f"{layer}.self_attn.{each}_proj" for each in "qkv"]
        joined = np.concatenate([take(name) for name in parts])
        yield f"{layer}.self_attn.qkv_proj.weight", normed(joined, f"{layer}.input_layernorm")
        if f"{parts[0]}.bias" in stored:
            yield f"{layer}.self_attn.qkv_proj.bias", np.concatenate([take(name, "bias") for name in parts])
        for name in (f"{layer}.mlp.gate_proj", f"{layer}.mlp.up_proj"):
            yield f"{name}.weight", normed(take(name), f"{layer}.post_attention_layernorm")
        for name in (f"{layer}.self_attn.o_proj", f"{layer}.mlp.down_proj"):
            yield f"{name}.weight", rotate(take(name).T).T
            if f"{name}.bias" in stored:
                yield f"{name}.bias", rotate(take(name, "bias")[None])[0]
    heads_norms = ("q_norm.weight", "k_norm.weight")  # they follow their matrices
    yield from ((name, _floats(stored[name])) for name in stored if name.endswith((*heads_norms, ".bias")))


def _floats(tensor: NDArray[Any]) -> Floats:
    if tensor.dtype == np.uint16:
        return (tensor.astype("<u4") << 16).view("<f4")
    return tensor.astype(np.float32)


def rotate(rows: Floats) -> Floats:
    """Each row with signs changed as by chance, then its discrete Hartley transform (Bracewell, 1983), which
    keeps lengths and angles and takes rows of any length. Shape (rows, columns)."""
    signs = np.random.default_rng(0).choice(np.array([-1, 1], np.float32), rows.shape[1])
    found = np.empty(rows.shape, np.float32)
    for first in range(0, len(rows), _ROWS):
        waves = np.fft.fft(rows[first : first + _ROWS] * signs, norm="ortho")
        found[first : first + _ROWS] = waves.real - waves.imag
    return found


def in_whole_numbers(weights: Floats) -> tuple[NDArray[np.int8], Floats]:
    """Whole numbers from `-LARGEST` to `LARGEST`, shape (rows, columns); each row's scale, shape (rows,)."""
    scale = np.abs(weights).max(1, keepdims=True) / LARGEST
    scale[scale == 0] = 1
    return np.rint(weights / scale).astype(np.int8, order="C"), scale[:, 0]

"""Int8 quantization of language models, which roughly doubles matrix multiplication speed on CPUs.

Weights are quantized symmetrically with one scale per row. Activations are quantized too, and their outliers
would use up the int8 range. The residual stream is therefore rotated to spread outliers across all channels.
The rotation is folded into the matrices that read and write the stream, so the model's output is unchanged
(Ashkboos et al., QuaRot, 2024).

The result is an ordinary model directory, except that config.json has a `quantization_config`, each matrix
`NAME.weight` has a `NAME.scale`, norm weights are folded into the following matrices, and `qkv_proj` fuses
three projections.
"""

import json
from collections.abc import Iterable, Iterator
from mmap import ACCESS_READ, mmap
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray
from safetensors.numpy import save_file

FloatArray = NDArray[np.float32]

QUANTIZATION_CONFIG: Final = {"quant_method": "lms-desktop", "bits": 8, "rotation": "hartley"}
"""The value of `quantization_config` in the config.json of a quantized model."""
MAX_QUANTIZED_WEIGHT: Final = 63
"""CPUs without VNNI add pairs of products in 16 bits, so larger weights would silently saturate.

See `findings/openvino_int8_saturates.sh`.
"""
WEIGHTS_FILE: Final = "model.safetensors"
EMBEDDING: Final = "model.embed_tokens"
LM_HEAD: Final = "lm_head"
_DTYPES: Final = {"F32": "<f4", "F16": "<f2", "BF16": "<u2", "I8": "i1"}
_ROTATION_BLOCK_ROWS: Final = 1_024  # limits the FFT's temporary memory


class InvalidWeightsError(Exception):
    """Weights are missing, are not finite or have mismatched shapes."""


def map_weight_files(folder: Path) -> list[mmap]:
    """Memory-map every safetensors file in a directory, read-only."""
    mappings = []
    for path in sorted(folder.glob("*.safetensors")):
        with path.open("rb") as file:
            mappings.append(mmap(file.fileno(), 0, access=ACCESS_READ))
    return mappings


def view_tensors(files: Iterable[mmap]) -> dict[str, NDArray[Any]]:
    """Return zero-copy views of the files' tensors by name. bfloat16 is viewed as uint16.

    The files must have passed `model_store.validate_model`. For the format, see
    https://github.com/huggingface/safetensors#format.
    """
    views = {}
    for raw in (np.frombuffer(file, np.uint8) for file in files):
        data_start = 8 + int(raw[:8].view("<u8")[0])
        header = json.loads(bytes(raw[8:data_start]))
        header.pop("__metadata__", None)
        for name, entry in header.items():
            first, last = entry["data_offsets"]
            tensor = raw[data_start + first : data_start + last].view(_DTYPES[entry["dtype"]])
            views[name] = tensor.reshape(entry["shape"])
    return views


def quantize_model(folder: Path, target: Path) -> None:
    """Write the quantized weights and config.json of the model in `folder` to `target`.

    Raises:
        InvalidWeightsError: The source weights are unusable.
        OSError: A file could not be read or written.
    """
    config = json.loads((folder / "config.json").read_text("utf-8"))
    output: dict[str, NDArray[Any]] = {}
    try:
        for name, weights in _rotated_weights(view_tensors(map_weight_files(folder)), config):
            if not np.isfinite(weights).all():
                raise InvalidWeightsError(name)
            if weights.ndim == 2:
                output[name], output[name.removesuffix("weight") + "scale"] = quantize_rows(weights)
            else:
                output[name] = weights
    except (KeyError, ValueError, TypeError, IndexError) as error:
        raise InvalidWeightsError(error) from error
    save_file(output, target / WEIGHTS_FILE, {"format": "np"})
    (target / "config.json").write_text(
        json.dumps({**config, "quantization_config": QUANTIZATION_CONFIG}, indent=2), "utf-8"
    )


def _rotated_weights(
    stored: dict[str, NDArray[Any]], config: dict[str, Any]
) -> Iterator[tuple[str, FloatArray]]:
    """Yield the weights of an equivalent model with a rotated residual stream."""

    def pop_tensor(name: str, kind: str = "weight") -> FloatArray:
        return _to_float32(stored.pop(f"{name}.{kind}"))

    def fuse_norm(matrix: FloatArray, norm: str) -> FloatArray:
        """Fold a norm's weights and the rotation into a matrix that reads the residual stream."""
        factors = _to_float32(stored[f"{norm}.weight"])
        if not matrix.shape[1:] == factors.shape == (config["hidden_size"],):
            raise InvalidWeightsError(norm)
        return rotate(matrix * factors)

    stored.setdefault(f"{LM_HEAD}.weight", stored[f"{EMBEDDING}.weight"])
    yield f"{EMBEDDING}.weight", rotate(pop_tensor(EMBEDDING))
    yield f"{LM_HEAD}.weight", fuse_norm(pop_tensor(LM_HEAD), "model.norm")
    for layer in (f"model.layers.{number}" for number in range(config["num_hidden_layers"])):
        parts = [f"{layer}.self_attn.{projection}_proj" for projection in "qkv"]
        qkv = np.concatenate([pop_tensor(name) for name in parts])
        yield f"{layer}.self_attn.qkv_proj.weight", fuse_norm(qkv, f"{layer}.input_layernorm")
        if f"{parts[0]}.bias" in stored:
            yield (
                f"{layer}.self_attn.qkv_proj.bias",
                np.concatenate([pop_tensor(name, "bias") for name in parts]),
            )
        for name in (f"{layer}.mlp.gate_proj", f"{layer}.mlp.up_proj"):
            yield f"{name}.weight", fuse_norm(pop_tensor(name), f"{layer}.post_attention_layernorm")
        for name in (f"{layer}.self_attn.o_proj", f"{layer}.mlp.down_proj"):
            yield f"{name}.weight", rotate(pop_tensor(name).T).T
            if f"{name}.bias" in stored:
                yield f"{name}.bias", rotate(pop_tensor(name, "bias")[None])[0]
    qk_norms = ("q_norm.weight", "k_norm.weight")  # applied after the projections, so not folded
    yield from ((name, _to_float32(stored[name])) for name in stored if name.endswith((*qk_norms, ".bias")))


def _to_float32(tensor: NDArray[Any]) -> FloatArray:
    if tensor.dtype == np.uint16:
        return (tensor.astype("<u4") << 16).view("<f4")
    return tensor.astype(np.float32)


def rotate(rows: FloatArray) -> FloatArray:
    """Apply a fixed orthogonal transform to each row of an array of shape (rows, columns).

    The transform is a pseudorandom sign flip followed by a discrete Hartley transform (Bracewell, 1983),
    which works for any number of columns.
    """
    signs = np.random.default_rng(0).choice(np.array([-1, 1], np.float32), rows.shape[1])
    rotated = np.empty(rows.shape, np.float32)
    for first in range(0, len(rows), _ROTATION_BLOCK_ROWS):
        spectrum = np.fft.fft(rows[first : first + _ROTATION_BLOCK_ROWS] * signs, norm="ortho")
        rotated[first : first + _ROTATION_BLOCK_ROWS] = spectrum.real - spectrum.imag
    return rotated


def quantize_rows(weights: FloatArray) -> tuple[NDArray[np.int8], FloatArray]:
    """Return int8 weights of shape (rows, columns) and their absmax scales of shape (rows,)."""
    scale = np.abs(weights).max(1, keepdims=True) / MAX_QUANTIZED_WEIGHT
    scale[scale == 0] = 1
    return np.rint(weights / scale).astype(np.int8, order="C"), scale[:, 0]

"""Converts SmolLM2 and SmolLM3 from bfloat16 safetensors to a quantized GGUF file, without PyTorch.

The layout follows llama.cpp's `convert_hf_to_gguf.py`. The `gguf` package writes the header and quantizes.
Weights are read a few rows at a time, so memory use does not grow with the model.
"""

import hashlib
import json
import math
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import gguf
import numpy as np

from lms_desktop.errors import translatable
from lms_desktop.system import filesystem
from lms_desktop.tutor.llm.model_store import ModelError, ProgressCallback

_FAMILIES: Final = {
    "llama": (gguf.MODEL_ARCH.LLAMA, "smollm"),
    "smollm3": (gguf.MODEL_ARCH.SMOLLM3, "smaug-bpe"),
}
"""llama.cpp's architecture and pre-tokenizer, by the `model_type` in config.json."""
_ROTARY_SUFFIXES: Final = (".attn_q.weight", ".attn_k.weight")
_ALIGNMENT: Final = gguf.GGUF_DEFAULT_ALIGNMENT


@dataclass(frozen=True, slots=True)
class _PlannedTensor:
    """A tensor's location in the safetensors files, and its name and type in the GGUF file."""

    source: gguf.utility.LocalTensor
    name: str
    type: gguf.GGMLQuantizationType

    @property
    def size(self) -> int:
        """The size in bytes after quantization."""
        return math.prod(gguf.quant_shape_to_byte_shape(self.source.shape, self.type))


def convert(folder: Path, output: Path, quantization: str, progress: ProgressCallback | None = None) -> None:
    """Write a GGUF file, flush it to the disk and verify its weights by reading them back.

    Args:
        folder: A Hugging Face model directory whose files match the catalogue's hashes.
        output: The file to write. It is incomplete if this function raises.
        quantization: "Q4_0" or "Q8_0". The embeddings are always Q8_0, and the norms float32.
        progress: Called after each tensor, with sizes in the output.

    Raises:
        ModelError: The file does not contain what was written.
        OSError: A file cannot be read or written.
    """
    config = json.loads((folder / "config.json").read_bytes())
    head_size = config["hidden_size"] // config["num_attention_heads"]
    tensors = _plan_tensors(folder, config, quantization)
    _write_header(output, folder, config, quantization, tensors)
    total = sum(tensor.size for tensor in tensors)
    done = 0
    written = hashlib.sha256()
    # Not `GGUFWriter.write_tensor_data`, which needs a whole tensor and hides the errno of a full disk.
    with output.open("ab") as file:
        file.write(_padding(file.tell()))
        data_offset = file.tell()
        for tensor in tensors:
            for chunk in _quantize(tensor, head_size):
                file.write(chunk)
                written.update(chunk)
            done += tensor.size
            if progress is not None:
                progress(done, total)
        filesystem.fsync(file)
    with output.open("rb") as stored:
        stored.seek(data_offset)
        if hashlib.file_digest(stored, "sha256").digest() != written.digest():
            raise ModelError(
                translatable("{path} was not written correctly. Check the disk and try again.", path=output)
            )


def add_hyperparameters(writer: gguf.GGUFWriter, config: dict[str, Any]) -> None:
    """Copy the values of a Llama-style config.json."""
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_head_count_kv(config["num_key_value_heads"])
    writer.add_rope_freq_base(config["rope_theta"])
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    writer.add_bos_token_id(config["bos_token_id"])
    writer.add_eos_token_id(config["eos_token_id"])


def _plan_tensors(folder: Path, config: dict[str, Any], quantization: str) -> list[_PlannedTensor]:
    architecture, _pre_tokenizer = _FAMILIES[config["model_type"]]
    names = gguf.get_tensor_name_map(architecture, config["num_hidden_layers"])
    tensors = []
    for shard in sorted(folder.glob("*.safetensors")):
        for source_name, source in gguf.utility.SafetensorsLocal(shard).tensors.items():
            name = names.get_name(source_name, (".weight",))
            assert name is not None
            assert source.dtype == "BF16"
            if len(source.shape) == 1:
                type_name = "F32"
            elif name == "token_embd.weight":  # also the output layer, which suffers most from rounding
                type_name = "Q8_0"
            else:
                type_name = quantization
            tensors.append(_PlannedTensor(source, name, gguf.GGMLQuantizationType[type_name]))
    return tensors


def _write_header(
    output: Path, folder: Path, config: dict[str, Any], quantization: str, tensors: Sequence[_PlannedTensor]
) -> None:
    architecture, pre_tokenizer = _FAMILIES[config["model_type"]]
    with closing(gguf.GGUFWriter(output, gguf.MODEL_ARCH_NAMES[architecture])) as writer:
        writer.add_file_type(gguf.LlamaFileType[f"MOSTLY_{quantization}"])
        add_hyperparameters(writer, config)
        _add_tokens(writer, folder, pre_tokenizer)
        _add_merges_and_template(writer, folder)
        for tensor in tensors:
            writer.add_tensor_info(
                tensor.name, tensor.source.shape, np.dtype(np.float32), tensor.size, tensor.type
            )
        writer.write_header_to_file()
        writer.write_kv_data_to_file()
        writer.write_ti_data_to_file()


def _add_tokens(writer: gguf.GGUFWriter, folder: Path, pre_tokenizer: str) -> None:
    tokenizer = json.loads((folder / "tokenizer.json").read_bytes())
    tokens = {index: (text, gguf.TokenType.NORMAL) for text, index in tokenizer["model"]["vocab"].items()}
    for token in tokenizer["added_tokens"]:
        token_type = gguf.TokenType.CONTROL if token["special"] else gguf.TokenType.USER_DEFINED
        tokens[token["id"]] = token["content"], token_type
    writer.add_tokenizer_model("gpt2")
    writer.add_tokenizer_pre(pre_tokenizer)
    writer.add_token_list([tokens[index][0] for index in range(len(tokens))])
    writer.add_token_types([tokens[index][1] for index in range(len(tokens))])


def _add_merges_and_template(writer: gguf.GGUFWriter, folder: Path) -> None:
    vocabulary = gguf.SpecialVocab(folder, load_merges=True)
    assert vocabulary.chat_template is not None
    writer.add_token_merges(vocabulary.merges)
    writer.add_chat_template(vocabulary.chat_template)
    writer.add_add_bos_token(False)


def _quantize(tensor: _PlannedTensor, head_size: int) -> Iterator[bytes]:
    """Yield a tensor's quantized bytes, `head_size` rows at a time, and then its padding."""
    location = tensor.source.data_range
    columns = tensor.source.shape[-1]
    chunk_bytes = 2 * head_size * columns
    with location.filename.open("rb") as file:
        file.seek(location.offset)
        for start in range(0, location.size, chunk_bytes):
            bfloat16 = np.frombuffer(file.read(min(chunk_bytes, location.size - start)), "<u2")
            # A bfloat16 is the upper half of a float32.
            rows = (bfloat16.astype(np.uint32) << 16).view(np.float32).reshape(-1, columns)
            if tensor.name.endswith(_ROTARY_SUFFIXES):
                # transformers rotates the two halves of each head, and llama.cpp adjacent pairs.
                rows = rows.reshape(2, -1, columns).swapaxes(0, 1).reshape(-1, columns)
            yield gguf.quantize(rows, tensor.type).tobytes()
    yield _padding(tensor.size)


def _padding(size: int) -> bytes:
    return bytes(-size % _ALIGNMENT)

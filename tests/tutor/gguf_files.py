"""Writes GGUF files that pass validation but cannot generate text."""

from pathlib import Path

import gguf
import numpy as np


def write_gguf(path: Path, *, rows: int = 4, context: int = 1024, parts: int = 0) -> Path:
    """Write one Q8_0 tensor of `rows` by 1,024 weights with the reference implementation."""
    path.parent.mkdir(parents=True, exist_ok=True)
    writer = gguf.GGUFWriter(path, "llama")
    writer.add_context_length(context)
    writer.add_token_list(["a", "é"])
    writer.add_token_types([1, 1])
    writer.add_uint16("split.count", parts)
    blocks = np.zeros((rows, 32 * 34), np.uint8)
    writer.add_tensor("token_embd.weight", blocks, raw_dtype=gguf.GGMLQuantizationType.Q8_0)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()
    return path

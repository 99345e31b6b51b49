"""Reads the header of a GGUF file (https://github.com/ggml-org/ggml/blob/master/docs/gguf.md).

`gguf.GGUFReader` creates NumPy arrays for every vocabulary entry, which takes seconds and hundreds of
megabytes. This reader skips arrays.
"""

import math
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

MAX_HEADER_BYTES: Final = 64 << 20
MAX_ENTRIES: Final = 100_000
BLOCK_SIZES: Final = {
    0: (1, 4), 1: (1, 2), 2: (32, 18), 3: (32, 20), 6: (32, 22), 7: (32, 24),
    8: (32, 34), 9: (32, 40), 10: (256, 84), 11: (256, 110), 12: (256, 144), 13: (256, 176),
    14: (256, 210), 15: (256, 292), 16: (256, 66), 17: (256, 74), 18: (256, 98), 19: (256, 50),
    20: (32, 18), 21: (256, 110), 22: (256, 82), 23: (256, 136), 24: (1, 1), 25: (1, 2),
    26: (1, 4), 27: (1, 8), 28: (1, 8), 29: (256, 56), 30: (1, 2), 34: (256, 54),
    35: (256, 66), 39: (32, 17), 40: (64, 36), 41: (128, 18),
}  # fmt: skip
"""(weights, bytes) per block, by ggml tensor type."""

_MAX_DIMENSIONS: Final = 4
_STRING = 8
_ARRAY = 9
_SCALARS: Final = {0: "B", 1: "b", 2: "H", 3: "h", 4: "I", 5: "i", 6: "f", 7: "?", 10: "Q", 11: "q", 12: "d"}


@dataclass(frozen=True, slots=True)
class GgufHeader:
    """A file's metadata, with None in place of arrays, and its number of weights."""

    metadata: dict[str, Any]
    parameters: int


def read_gguf_header(path: Path) -> GgufHeader:
    """Parse the header and check that every tensor lies within the file.

    Raises:
        ValueError: The file is truncated, or is not little-endian GGUF version 2 or 3.
        OSError: It cannot be read.
    """
    with path.open("rb") as file:
        reader = _HeaderReader(file.read(MAX_HEADER_BYTES))
    if reader.take(4) != b"GGUF" or reader.scalar("I") not in (2, 3):
        raise ValueError("not a GGUF file")
    tensors = reader.count("Q", MAX_ENTRIES)
    entries = reader.count("Q", MAX_ENTRIES)
    metadata = {reader.value(_STRING): reader.value(reader.scalar("I")) for _ in range(entries)}
    parameters = data_bytes = 0
    for _ in range(tensors):
        reader.value(_STRING)
        weights = math.prod(reader.scalar("Q") for _ in range(reader.count("I", _MAX_DIMENSIONS)))
        block_weights, block_bytes = BLOCK_SIZES.get(reader.scalar("I"), (8, 1))  # newer types: a lower bound
        data_bytes = max(data_bytes, reader.scalar("Q") + weights // block_weights * block_bytes)
        parameters += weights
    alignment = metadata.get("general.alignment", 32)
    if type(alignment) is not int or alignment < 1:
        raise ValueError("invalid alignment")
    if not parameters or reader.offset + -reader.offset % alignment + data_bytes > path.stat().st_size:
        raise ValueError("tensor data is missing")
    return GgufHeader(metadata, parameters)


class _HeaderReader:
    def __init__(self, data: bytes) -> None:
        self._data = data
        self.offset = 0

    def take(self, length: int) -> bytes:
        start = self.offset
        self.offset = self.offset + length
        if self.offset > len(self._data):
            raise ValueError("the header is truncated or too large")
        return self._data[start : self.offset]

    def scalar(self, code: str) -> Any:
        return struct.unpack(f"<{code}", self.take(struct.calcsize(code)))[0]

    def count(self, code: str, limit: int) -> int:
        if (count := int(self.scalar(code))) > limit:
            raise ValueError("too many items")
        return count

    def value(self, kind: int) -> Any:
        if kind in _SCALARS:
            return self.scalar(_SCALARS[kind])
        if kind == _STRING:
            return self.take(self.scalar("Q")).decode(errors="replace")
        item_kind = self.scalar("I")
        length = self.scalar("Q")
        if kind == _ARRAY and item_kind == _STRING:
            for _ in range(length):
                self.take(int.from_bytes(self.take(8), "little"))
        elif kind == _ARRAY and item_kind in _SCALARS:
            self.take(length * struct.calcsize(_SCALARS[item_kind]))
        else:
            raise ValueError("unknown value type")
        return None

"""Checks the generated message reference, and that every array has a length limit."""

from collections.abc import Iterator
from types import ModuleType
from typing import Annotated, Any, get_args, get_origin, get_type_hints

import msgspec
import pytest
from message_reference import MODULES, format_reference, list_records

from lms_desktop.protocol.rpc import Request, response_type


def test_the_reference_gives_each_message_one_row_with_its_tag_and_fields() -> None:
    rows = [line for line in format_reference().splitlines() if line.startswith("| ")]
    for module in MODULES:
        for record in list_records(module):
            tag = record.__struct_config__.tag
            title = f"{tag} {record.__name__}" if isinstance(tag, int) else record.__name__
            (row,) = (row for row in rows if row.startswith(f"| {title} |"))
            assert all(f"{field}: " in row for field in record.__struct_fields__), row


def unbounded_arrays(kind: Any, *, bounded: bool = False) -> Iterator[Any]:
    """Yield the array types within `kind` that have no maximum length."""
    parts = get_args(kind)
    if get_origin(kind) is Annotated:
        limits = [meta.max_length for meta in parts[1:] if isinstance(meta, msgspec.Meta)]
        yield from unbounded_arrays(parts[0], bounded=any(limit is not None for limit in limits))
        return
    if get_origin(kind) is tuple and parts[-1] is Ellipsis and not bounded:
        yield kind
    for part in parts:
        yield from unbounded_arrays(part)


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__.rpartition(".")[2])
def test_every_array_has_a_length_limit(module: ModuleType) -> None:
    for record in list_records(module):
        kinds = list(get_type_hints(record, include_extras=True).values())
        if issubclass(record, Request):
            kinds.append(response_type(record))
        assert not [array for kind in kinds for array in unbounded_arrays(kind)], record

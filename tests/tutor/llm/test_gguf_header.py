"""GGUF files in the model store."""

import contextlib
from pathlib import Path

import gguf
import pytest

from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.gguf_header import BLOCK_SIZES
from lms_desktop.tutor.llm.model_store import ModelError
from tests.tutor.gguf_files import write_gguf


def test_block_sizes_match_the_reference_implementation() -> None:
    assert BLOCK_SIZES.items() <= gguf.GGML_QUANT_SIZES.items()


def test_file_is_installed_as_a_folder_that_another_host_can_import(tmp_path: Path) -> None:
    info = model_store.add_model(write_gguf(tmp_path / "tiny-1.7B.gguf"), tmp_path / "one")
    assert (info.name, info.is_gguf, info.parameters, info.context_length) == ("tiny-1.7B", True, 4096, 1024)
    assert model_store.add_model(tmp_path / "one" / "models" / info.name, tmp_path / "two") == info


def test_truncation_anywhere_is_rejected(tmp_path: Path) -> None:
    path = write_gguf(tmp_path / "tiny.gguf")
    whole = path.read_bytes()
    for length in (*range(0, 400, 3), len(whole) - 1):
        path.write_bytes(whole[:length])
        with pytest.raises(ModelError, match="is incomplete"):
            model_store.validate_model(path)


def test_damaged_header_raises_only_model_error(tmp_path: Path) -> None:
    path = write_gguf(tmp_path / "tiny.gguf")
    whole = path.read_bytes()
    for offset in range(350):
        path.write_bytes(whole[:offset] + b"\xff" + whole[offset + 1 :])
        with contextlib.suppress(ModelError):
            model_store.validate_model(path)


@pytest.mark.parametrize(("options", "message"), [({"parts": 2}, "split"), ({"context": 64}, "64 tokens")])
def test_unusable_model_is_rejected(tmp_path: Path, options: dict[str, int], message: str) -> None:
    with pytest.raises(ModelError, match=message):
        model_store.validate_model(write_gguf(tmp_path / "tiny.gguf", **options))

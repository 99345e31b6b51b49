"""Validation, installation and integrity checking of model directories."""

import json
import os
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.model_store import ModelError
from tests.tutor.model_folders import (
    CONFIG,
    write_model,
    write_raw_safetensors,
    write_safetensors,
    write_sharded,
)


def test_valid_model_returns_metadata(tmp_path: Path) -> None:
    info = model_store.validate_model(write_model(tmp_path / "small"))
    assert (info.name, info.architecture, info.context_length) == ("small", "GPT2LMHeadModel", 1024)
    assert info.parameters == 16 * 8 + 1024 * 8
    assert info.memory_bytes > info.parameters * 4


def test_sharded_model_is_valid(tmp_path: Path) -> None:
    assert model_store.validate_model(write_sharded(tmp_path / "shards")).parameters == 2 * 16 * 8


@pytest.mark.parametrize(
    "name", ["pytorch_model.bin", "weights.pt", "old.pkl", "modeling.py", "tf_model.h5", "x.PKL", "lib.so"]
)
def test_executable_files_are_rejected(tmp_path: Path, name: str) -> None:
    folder = write_model(tmp_path / "model")
    (folder / name).write_bytes(b"")
    with pytest.raises(ModelError, match="may contain executable code"):
        model_store.validate_model(folder)


def test_unknown_entries_are_rejected_but_readme_is_allowed(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    (folder / "README.md").write_text("what it is", encoding="utf-8")
    model_store.validate_model(folder)
    (folder / "onnx").mkdir()
    with pytest.raises(ModelError, match="not a recognised model file"):
        model_store.validate_model(folder)


@pytest.mark.skipif(sys.platform == "win32", reason="creating symlinks requires a privilege on Windows")
def test_symlinks_are_rejected(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    (folder / "config.json").rename(tmp_path / "config.json")
    (folder / "config.json").symlink_to(tmp_path / "config.json")
    with pytest.raises(ModelError, match="is a symbolic link"):
        model_store.validate_model(folder)


@pytest.mark.parametrize(
    ("config", "message"),
    [
        ({"auto_map": {"AutoModel": "evil.Model"}}, "auto_map"),
        ({"text_config": {"auto_map": {}}}, "auto_map"),
        ({"architectures": ["EvilForCausalLM"]}, "unsupported architecture"),
        ({"architectures": []}, "unsupported architecture"),
        ({"architectures": "GPT2LMHeadModel"}, "unsupported architecture"),
        ({"architectures": [["GPT2LMHeadModel"]]}, "unsupported architecture"),
        ({"n_layer": 10**400}, "n_layer is too large"),
        ({"quantization_config": {"bits": 4}}, "unsupported quantization"),
        ({"n_positions": 128}, "context window of 128 tokens"),
        ({"n_positions": "1024"}, "unknown number"),
    ],
)
def test_unsupported_config_is_rejected(tmp_path: Path, config: dict[str, object], message: str) -> None:
    with pytest.raises(ModelError, match=message):
        model_store.validate_model(write_model(tmp_path / "model", **config))


def test_tokenizer_with_auto_map_is_rejected(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    (folder / "tokenizer_config.json").write_text('{"auto_map": {"AutoTokenizer": ["x", null]}}', "utf-8")
    with pytest.raises(ModelError, match="auto_map"):
        model_store.validate_model(folder)


def test_deeply_nested_auto_map_is_rejected(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    deep = '{"a":' * 400 + '{"auto_map": 1}' + "}" * 400
    (folder / "config.json").write_text(json.dumps(CONFIG)[:-1] + f', "x": {deep}}}', "utf-8")
    with pytest.raises(ModelError, match="auto_map"):
        model_store.validate_model(folder)


@pytest.mark.skipif(not hasattr(os, "mkfifo"), reason="Windows has no named pipes in folders")
def test_fifo_is_rejected(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    os.mkfifo(folder / "special_tokens_map.json")
    with pytest.raises(ModelError, match="not a recognised model file"):
        model_store.validate_model(folder)


@pytest.mark.parametrize("text", ["", "[]", "{", "[" * 100_000])
def test_malformed_config_is_rejected(tmp_path: Path, text: str) -> None:
    folder = write_model(tmp_path / "model")
    (folder / "config.json").write_text(text, encoding="utf-8")
    with pytest.raises(ModelError, match=r"config\.json"):
        model_store.validate_model(folder)


@pytest.mark.parametrize("name", ["config.json", "tokenizer.json", "model.safetensors"])
def test_missing_file_is_rejected(tmp_path: Path, name: str) -> None:
    folder = write_model(tmp_path / "model")
    (folder / name).unlink()
    with pytest.raises(ModelError):
        model_store.validate_model(folder)


def entry(start: int, end: int, shape: list[int], dtype: str = "F32") -> dict[str, object]:
    return {"dtype": dtype, "shape": shape, "data_offsets": [start, end]}


@pytest.mark.parametrize(
    ("header", "body"),
    [
        ({"a": entry(0, 16, [4])}, 12),  # truncated
        ({"a": entry(0, 16, [4])}, 20),  # trailing data
        ({"a": entry(0, 16, [4]), "b": entry(12, 28, [4])}, 28),  # overlapping
        ({"a": entry(0, 16, [4]), "b": entry(20, 36, [4])}, 36),  # a gap
        ({"a": entry(0, 12, [4])}, 12),  # shape and length disagree
        ({"a": entry(0, -16, [-4])}, 0),
        ({"a": entry(0, 16, [4], "PICKLE")}, 16),
        ({"a": {"shape": [4]}}, 16),
        ({"a": 7}, 0),
        ({}, 0),
    ],
)
def test_inconsistent_safetensors_header_is_rejected(
    tmp_path: Path, header: dict[str, object], body: int
) -> None:
    folder = write_model(tmp_path / "model")
    write_raw_safetensors(folder / "model.safetensors", header, bytes(body))
    with pytest.raises(ModelError, match=r"model\.safetensors"):
        model_store.validate_model(folder)


def test_oversized_header_is_rejected(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    with (folder / "model.safetensors").open("wb") as file:
        file.write((17 << 20).to_bytes(8, "little"))
        file.truncate(8 + (17 << 20))
    with pytest.raises(ModelError, match="not a valid safetensors"):
        model_store.validate_model(folder)


@pytest.mark.parametrize("raw", [b"", b"1234567", b"\xff" * 8, (10).to_bytes(8, "little") + b"not json!!"])
def test_non_safetensors_file_is_rejected(tmp_path: Path, raw: bytes) -> None:
    folder = write_model(tmp_path / "model")
    (folder / "model.safetensors").write_bytes(raw)
    with pytest.raises(ModelError, match=r"model\.safetensors"):
        model_store.validate_model(folder)


def delete_shard(folder: Path) -> None:
    (folder / "model-00002-of-00002.safetensors").unlink()


def add_extra_shard(folder: Path) -> None:
    write_safetensors(folder / "model-00003-of-00003.safetensors", {"more": (2,)})


def duplicate_tensor(folder: Path) -> None:
    write_safetensors(folder / "model-00003-of-00003.safetensors", {"wte.weight": (16, 8)})


def test_an_index_may_overstate_its_total_size(tmp_path: Path) -> None:
    """That of Qwen/Qwen3-4B-Instruct-2507 does."""
    folder = write_sharded(tmp_path / "model")
    path = folder / "model.safetensors.index.json"
    index = json.loads(path.read_text("utf-8"))
    index["metadata"]["total_size"] += 655_360
    path.write_text(json.dumps(index), "utf-8")
    assert model_store.validate_model(folder).parameters == 2 * 16 * 8


def corrupt_index(folder: Path) -> None:
    (folder / "model.safetensors.index.json").write_text('{"weight_map": 3}', "utf-8")


def delete_index(folder: Path) -> None:
    (folder / "model.safetensors.index.json").unlink()


@pytest.mark.parametrize(
    "corrupt",
    [
        delete_shard,
        add_extra_shard,
        duplicate_tensor,
        corrupt_index,
        delete_index,
    ],
)
def test_shards_and_index_must_agree(tmp_path: Path, corrupt: Callable[[Path], None]) -> None:
    folder = write_sharded(tmp_path / "model")
    corrupt(folder)
    with pytest.raises(ModelError):
        model_store.validate_model(folder)


def test_check_memory_rejects_insufficient_memory(tmp_path: Path) -> None:
    info = model_store.validate_model(write_model(tmp_path / "model"))
    model_store.check_memory(info, info.memory_bytes)
    with pytest.raises(ModelError, match="needs about"):
        model_store.check_memory(info, info.memory_bytes - 1)


def test_memory_estimate_includes_kv_cache(tmp_path: Path) -> None:
    small = model_store.validate_model(write_model(tmp_path / "one")).memory_bytes
    large = model_store.validate_model(
        write_model(tmp_path / "more", n_layer=24, n_embd=1024, n_head=16)
    ).memory_bytes
    assert large - small == model_store.MIN_KV_CACHE_TOKENS * (2 * 24 * 1024 - 2 * 8) * 4


def test_added_model_is_copied_and_activated(tmp_path: Path) -> None:
    source, tutor = write_model(tmp_path / "gpt-mini"), tmp_path / "tutor"
    progress_calls: list[tuple[int, int]] = []
    info = model_store.add_model(source, tutor, lambda done, total: progress_calls.append((done, total)))
    assert model_store.list_models(tutor) == ("gpt-mini",)
    assert model_store.active_model_path(tutor) == tutor / "models" / "gpt-mini"
    assert (
        progress_calls[-1]
        == (info.file_bytes - len((tutor / "models" / "gpt-mini" / "SHA256SUMS").read_bytes()),) * 2
    )
    shutil.rmtree(source)
    assert model_store.validate_model(tutor / "models" / "gpt-mini") == info


def test_model_modified_after_install_is_rejected(tmp_path: Path) -> None:
    tutor = tmp_path / "tutor"
    model_store.add_model(write_model(tmp_path / "model"), tutor)
    installed = tutor / "models" / "model"
    (installed / "config.json").write_text(json.dumps({**CONFIG, "n_layer": 2}), "utf-8")
    with pytest.raises(ModelError, match="modified or corrupted"):
        model_store.validate_model(installed)


def test_binary_checksum_file_is_rejected(tmp_path: Path) -> None:
    folder = write_model(tmp_path / "model")
    (folder / "SHA256SUMS").write_bytes(b"\xff\xfe\x00")
    with pytest.raises(ModelError, match="modified or corrupted"):
        model_store.validate_model(folder)


def test_file_deleted_after_install_is_detected(tmp_path: Path) -> None:
    tutor = tmp_path / "tutor"
    model_store.add_model(write_model(tmp_path / "model"), tutor)
    (tutor / "models" / "model" / "tokenizer_config.json").unlink()
    with pytest.raises(ModelError, match="tokenizer_config"):
        model_store.validate_model(tutor / "models" / "model")


def test_same_name_replaces_model_only_if_valid(tmp_path: Path) -> None:
    tutor = tmp_path / "tutor"
    model_store.add_model(write_model(tmp_path / "a" / "model"), tutor)
    model_store.add_model(write_model(tmp_path / "b" / "model", n_positions=512), tutor)
    assert model_store.validate_model(tutor / "models" / "model").context_length == 512
    with pytest.raises(ModelError):
        model_store.add_model(write_model(tmp_path / "c" / "model", n_positions=5), tutor)
    assert model_store.validate_model(tutor / "models" / "model").context_length == 512
    assert sorted(path.name for path in (tutor / "models").iterdir()) == ["active", "model"]


def test_disk_space_is_checked_before_copying(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(model_store, "MIN_FREE_DISK_BYTES", shutil.disk_usage(tmp_path).total)
    with pytest.raises(ModelError, match="free"):
        model_store.add_model(write_model(tmp_path / "model"), tmp_path / "tutor")
    assert model_store.list_models(tmp_path / "tutor") == ()


@pytest.mark.parametrize("name", [".hidden", "active", "a b", "x" * 65, "grün"])
def test_non_portable_names_are_rejected(tmp_path: Path, name: str) -> None:
    with pytest.raises(ModelError, match="name"):
        model_store.add_model(write_model(tmp_path / name), tmp_path / "tutor")


def test_activate_and_remove(tmp_path: Path) -> None:
    tutor = tmp_path / "tutor"
    assert model_store.active_model_path(tutor) is None
    for name in ("one", "two"):
        model_store.add_model(write_model(tmp_path / name), tutor)
    model_store.activate_model(tutor, "one")
    assert model_store.active_model_path(tutor) == tutor / "models" / "one"
    model_store.remove_model(tutor, "one")
    assert model_store.active_model_path(tutor) is None
    assert model_store.list_models(tutor) == ("two",)
    model_store.activate_model(tutor, "two")
    model_store.activate_model(tutor, None)
    assert model_store.active_model_path(tutor) is None
    for operation in (model_store.activate_model, model_store.remove_model):
        with pytest.raises(ModelError, match="Installed models: two"):
            operation(tutor, "three")


def test_path_traversal_in_active_file_is_ignored(tmp_path: Path) -> None:
    tutor = tmp_path / "tutor"
    model_store.add_model(write_model(tmp_path / "model"), tutor)
    write_model(tmp_path / "elsewhere")
    (tutor / "models" / "active").write_text(os.path.join("..", "..", "elsewhere"), "utf-8")  # noqa: PTH118
    assert model_store.active_model_path(tutor) is None

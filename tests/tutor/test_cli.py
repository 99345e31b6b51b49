"""The effects, output and exit status of `lms-desktop tutor`."""

import importlib.util
import os
import sys
from pathlib import Path

import pytest

from lms_desktop.cli.tutor import main
from lms_desktop.tutor.llm import model_store
from tests.tutor.gguf_files import write_gguf
from tests.tutor.model_folders import write_model


def test_add_list_use_and_remove_model(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    data = tmp_path / "data"
    assert main(["models"], data=data) == 0
    assert "* extractive" in capsys.readouterr().out
    assert main(["add-model", str(write_model(tmp_path / "mini"))], data=data) == 0
    assert "mini: GPT2LMHeadModel" in capsys.readouterr().out
    assert main(["models"], data=data) == 0
    assert "* mini" in capsys.readouterr().out
    assert main(["use", "extractive"], data=data) == 0
    assert model_store.active_model_path(data / "tutor") is None
    assert main(["use", "mini"], data=data) == 0
    assert model_store.active_model_path(data / "tutor") == data / "tutor" / "models" / "mini"
    assert main(["remove", "mini"], data=data) == 0
    assert model_store.list_models(data / "tutor") == ()


def test_add_model_without_addon_prints_install_hint(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    assert main(["add-model", str(write_model(tmp_path / "mini"))], data=tmp_path / "data") == 0
    assert 'pip install ".[gpu]"' in capsys.readouterr().out
    assert model_store.list_models(tmp_path / "data" / "tutor") == ("mini",)
    llama = write_gguf(tmp_path / "llama.gguf")
    assert main(["add-model", str(llama)], data=tmp_path / "data") == 0
    assert "llama.cpp is missing" in capsys.readouterr().out


@pytest.mark.skipif(sys.platform == "win32" or os.geteuid() != 0, reason="needs root")
def test_model_added_by_root_belongs_to_the_service(tmp_path: Path) -> None:
    data = tmp_path / "data"
    data.mkdir()
    os.chown(data, 12345, 12345)
    assert main(["add-model", str(write_model(tmp_path / "mini"))], data=data) == 0
    assert {path.stat().st_uid for path in data.rglob("*")} == {12345}


def test_data_option_overrides_data_folder(tmp_path: Path) -> None:
    other = tmp_path / "other"
    assert (
        main(["add-model", "--data", str(other), str(write_model(tmp_path / "mini"))], data=tmp_path / "data")
        == 0
    )
    assert model_store.list_models(other / "tutor") == ("mini",)


@pytest.mark.parametrize(
    "arguments",
    [
        ["add-model", "nowhere"],
        ["use", "nothing"],
        ["remove", "nothing"],
        ["get", "gpt2", "--from", "ftp://x"],
    ],
)
def test_errors_print_one_line_to_stderr(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], arguments: list[str]
) -> None:
    assert main(arguments, data=tmp_path / "data") == 1
    output = capsys.readouterr()
    assert output.err.startswith("lms-desktop tutor: ")
    assert "Traceback" not in output.err
    assert output.err.count("\n") == 1


def test_corrupt_model_is_listed_as_unusable(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    data = tmp_path / "data"
    main(["add-model", str(write_model(tmp_path / "mini"))], data=data)
    (data / "tutor" / "models" / "mini" / "config.json").write_text("{}", "utf-8")
    assert main(["models"], data=data) == 0
    assert "mini: cannot be used" in capsys.readouterr().out


def test_unknown_subcommand_lists_valid_ones(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exit_info:
        main(["fly"], data=tmp_path)
    assert exit_info.value.code == 2
    assert "add-model" in capsys.readouterr().err

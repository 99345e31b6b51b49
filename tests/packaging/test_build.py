"""What `build.py` says when it cannot build."""

import subprocess
import sys
from pathlib import Path

import build
import mathjax
import pytest
import strings

from lms_desktop.tutor.retrieval import bert, reranker


@pytest.mark.parametrize("has_reranker", [False, True])
@pytest.mark.parametrize("command", ["frozen", "deb", "windows"])
def test_missing_models_are_reported_with_the_command_that_downloads_them(
    command: str,
    has_reranker: bool,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(bert, "SEARCH_MODELS_FOLDER", tmp_path)
    if has_reranker:
        monkeypatch.setattr(reranker, "find_reranker", lambda: reranker.ENGLISH)
    monkeypatch.setattr(build, "FINGERPRINT_FILE", tmp_path / "fingerprint")
    monkeypatch.setattr(build, "prepare", lambda *_arguments: None)  # the tools are installed
    monkeypatch.setattr(mathjax, "install", lambda: None)
    monkeypatch.setattr(strings, "compile_catalogues", lambda: None)
    monkeypatch.setenv("SOURCE_DATE_EPOCH", "0")
    monkeypatch.setattr(subprocess, "run", lambda command, **_options: pytest.fail(f"ran {command}"))

    assert build.main([command]) == 2
    assert f"{sys.executable} -m lms_desktop tutor get minilm" in capsys.readouterr().err

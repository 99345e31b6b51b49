"""What `build.py` says when it cannot build, and the wheels that it builds from."""

import subprocess
import sys
from pathlib import Path

import bootstrap
import build
import contents
import mathjax
import pytest
import strings
import windows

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


def test_a_python_for_windows_of_another_version_is_refused(tmp_path):
    (tmp_path / "python313.dll").touch()
    with pytest.raises(bootstrap.SetupError, match=f"must name Python {bootstrap.PYTHON}"):
        windows.prepare(tmp_path)


def test_the_windows_installer_has_the_versions_that_are_tested():
    """If this fails, run `packaging/build.py windows --lock`."""
    versions = bootstrap.pinned_versions()
    needed = {f"{name}=={versions[name]}" for name in contents.requirements(windows.MARKERS, windows.TOOLS)}
    lines = windows.WHEELS.read_text("utf-8").splitlines()
    assert {line.split()[0] for line in lines if not line.startswith("#")} == needed

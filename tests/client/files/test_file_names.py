"""Turning arbitrary names into path components that are valid on every file system."""

import unicodedata
from itertools import combinations
from pathlib import PurePosixPath, PureWindowsPath

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lms_desktop.client.files.file_names import MAX_NAME_BYTES, fold_name, portable_name, portable_paths

FORBIDDEN = set('<>:"/\\|?*')


@given(st.text(max_size=400), st.sampled_from(["", ".pdf", " (mia) - v2 - on time.pdf"]))
def test_any_text_becomes_one_valid_path_component(text: str, suffix: str) -> None:
    name = portable_name(text, suffix=suffix)
    assert 0 < len(name.encode()) <= MAX_NAME_BYTES + 1
    assert not FORBIDDEN & set(name)
    assert all(unicodedata.category(char) not in ("Cc", "Cs") for char in name)
    assert name == name.strip(" ")
    assert not name.endswith(".")
    assert name not in (".", "..")
    assert PureWindowsPath(name).name == name
    assert not PureWindowsPath(name).drive
    assert name.endswith(suffix.strip())


@pytest.mark.parametrize(
    "name", ["con", "NUL", "Com1", "lpt9.pdf", "aux.tar.gz", "COM¹", "CONIN$", "nul .txt"]
)
def test_windows_device_names_are_escaped(name: str) -> None:
    assert portable_name(name) == f"_{name}"


def test_truncation_preserves_the_suffix() -> None:
    suffix = " (mia) - v12 - late.pdf"
    name = portable_name("Ж" * 300, suffix=suffix)
    assert name.endswith(suffix)
    assert name.startswith("Ж" * 50)
    assert len(name.encode()) <= MAX_NAME_BYTES


def test_truncation_keeps_combining_marks_with_their_letter() -> None:
    text = "नि" * 100  # a letter and a vowel sign each
    name = portable_name(text, max_bytes=20)
    assert text.startswith(name)
    marked = "x" * 9 + "q\u0301\u0323"
    assert portable_name(marked, max_bytes=11) == "x" * 9


def test_joiners_are_preserved_and_bidi_overrides_removed() -> None:
    assert portable_name("می\u200cخواهم") == "می\u200cخواهم"
    assert portable_name("report\u202efdp.exe") == "reportfdp.exe"
    assert portable_name("../../etc/passwd") == "_.._etc_passwd"
    assert portable_name("   ") == "_"
    assert portable_name("a \u200b b") == "a b"


def test_case_and_normalisation_variants_fold_to_the_same_name() -> None:
    assert fold_name("É.pdf") == fold_name("e\u0301.PDF")


FILE_NAMES = st.text(st.sampled_from("aA./\\: ")) | st.text(max_size=60)


@given(st.lists(FILE_NAMES, max_size=8))
def test_portable_paths_are_relative_and_never_collide(names: list[str]) -> None:
    paths = portable_paths(names)
    assert len(paths) == len(names)
    assert portable_paths(paths) == paths
    for path in paths:
        assert not PureWindowsPath(path).anchor
        assert not {"", ".", ".."} & set(path.split("/"))
        assert all(portable_name(part).removeprefix("_") in part for part in path.split("/"))
    for first, second in combinations(paths, 2):
        assert fold_name(first) != fold_name(second)
        assert fold_name(first) not in map(str, PurePosixPath(fold_name(second)).parents)
        assert fold_name(second) not in map(str, PurePosixPath(fold_name(first)).parents)


def test_only_invalid_names_are_changed() -> None:
    names = [
        "web/index.html",
        "web/.htaccess",
        "Übung 3.py",
        "src/main/App.java",
        "Makefile",
        "v1.2/a.tar.gz",
    ]
    assert portable_paths(names) == names
    assert portable_paths(["a:b?.txt", "/etc/x", "..\\y", "con", "A.py", "a.py"]) == [
        "a_b_.txt",
        "etc/x",
        "._y",
        "_con",
        "A.py",
        "a (2).py",
    ]

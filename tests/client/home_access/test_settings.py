"""The administrator's addresses and IT's home folder setting."""

import os
from pathlib import Path

import pytest

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.home_access.settings import parse_origin
from lms_desktop.config import sign_in_folder


@pytest.mark.parametrize(
    ("typed", "origin"),
    [
        (" Home.Example.org/ ", "https://home.example.org"),
        ("HTTPS://example.org:443", "https://example.org"),
        ("example.org:8443", "https://example.org:8443"),
        ("école.fr", "https://xn--cole-9oa.fr"),
        ("http://localhost:8080/", "http://localhost:8080"),
    ],
)
def test_address_becomes_the_origin_that_a_browser_reports(typed: str, origin: str) -> None:
    assert parse_origin(typed, "Address") == origin


@pytest.mark.parametrize(
    "typed",
    [
        "http://a.org",
        "http://localhost.a.org",
        "a.org/lms",
        "a.org#x",
        "b@a.org",
        "a.org:99999",
        "a..org",
        "https://",
        "a b",
        "[",
    ],
)
def test_insecure_or_malformed_address_is_refused(typed: str) -> None:
    with pytest.raises(InvalidInputError, match="HTTPS"):
        parse_origin(typed, "Address")


@pytest.mark.skipif(os.name == "nt", reason="Windows keeps the setting in the registry")
def test_home_folder_is_unset_until_the_defaults_file_is_edited(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("USER", "ana")
    file, shipped = tmp_path / "default", Path(__file__).parents[3] / "packaging" / "debian" / "default"
    assert sign_in_folder(file) is sign_in_folder(shipped) is None
    for value, folder in (('"/our homes/$USER"', Path("/our homes/ana")), ("~", Path.home()), ("off", None)):
        file.write_text(f"{shipped.read_text('utf-8')}SIGN_IN_FOLDER={value}\n", "utf-8")
        assert sign_in_folder(file) == folder

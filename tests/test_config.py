"""Serialisation and validation of the provisioning file."""

import json
from dataclasses import replace
from typing import Any

import pytest

from lms_desktop.config import ConfigError, Provisioning, Seed

FILE = Provisioning(
    bytes(range(32)),
    (Seed("10.0.0.7", 47400, 47401, b"a" * 32), Seed("pc-02.lab", 1024, 65535, b"b" * 32)),
    bytes(reversed(range(32))),
)


def test_round_trip() -> None:
    assert Provisioning.from_json(FILE.to_json()) == FILE


def test_expiry_round_trip() -> None:
    expiring = replace(FILE, expires=1_767_225_600_000)
    assert Provisioning.from_json(expiring.to_json()) == expiring


def test_file_contains_only_the_documented_fields() -> None:
    document = json.loads(FILE.to_json())
    assert set(document) == {"format", "version", "cluster_id", "seeds", "token", "guest"}
    assert set(document["seeds"][0]) == {"host", "port", "files_port", "curve_public"}


def _changed(**changes: Any) -> bytes:
    return json.dumps({**json.loads(FILE.to_json()), **changes}).encode()


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", "not an LMS Desktop provisioning file"),
        (b"[]", "not an LMS Desktop provisioning file"),
        (b"{}", "damaged"),
        (b"\xff\xfe", "not an LMS Desktop provisioning file"),
        (_changed(format="something"), "not an LMS Desktop provisioning file"),
        (_changed(version=1), "another version"),
        (_changed(version=3), "another version"),
        (_changed(extra=1), "damaged"),
        (_changed(guest=1), "damaged"),
        (_changed(expires="soon"), "damaged"),
        (_changed(cluster_id="zz"), "damaged"),
        (_changed(cluster_id="00"), "incomplete"),
        (_changed(token="AA"), "incomplete"),
        (_changed(token="not base32!"), "damaged"),
        (_changed(seeds=[]), "incomplete"),
        (_changed(seeds=[{"host": "x", "port": 0, "files_port": 1, "curve_public": "a" * 64}]), "damaged"),
        (_changed(seeds=[{"host": "x", "port": True, "files_port": 1, "curve_public": "a" * 64}]), "damaged"),
        (_changed(seeds=[{"host": "", "port": 1, "files_port": 1, "curve_public": "a" * 64}]), "damaged"),
        (_changed(seeds=[{"host": "x", "port": 1, "files_port": 1, "curve_public": "short"}]), "damaged"),
        (b" " * 20_000, "too large"),
    ],
)
def test_invalid_file_is_rejected(data: bytes, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        Provisioning.from_json(data)

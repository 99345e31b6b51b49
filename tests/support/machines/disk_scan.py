"""Scan every file under a folder for plaintext secrets."""

import base64
import contextlib
from collections.abc import Iterator, Mapping
from pathlib import Path


def find_secrets(folder: Path, secrets: Mapping[str, bytes]) -> set[str]:
    """Return the names of the secrets that occur in any file, raw or encoded as hex or base64.

    Keep secrets to about 30 bytes, because SQLite splits long values across pages. Raises OSError if anything
    cannot be read.
    """
    files = list(_contents(folder))
    return {
        name
        for name, secret in secrets.items()
        if any(form in data for data in files for form in _encodings(secret))
    }


def samples(name: str, content: bytes, count: int = 12, size: int = 32) -> dict[str, bytes]:
    """Return evenly spaced excerpts of `content` to search for."""
    step = max(1, (len(content) - size) // count)
    return {
        f"{name} from {offset}": content[offset : offset + size]
        for offset in range(0, len(content) - size, step)
    }


def _contents(folder: Path) -> Iterator[bytes]:
    for path in folder.iterdir():
        with contextlib.suppress(FileNotFoundError):  # a running node deletes files and folders
            if path.is_file():
                yield path.read_bytes()
            elif path.is_dir() and not path.is_symlink():
                yield from _contents(path)


def _encodings(secret: bytes) -> tuple[bytes, ...]:
    return secret, secret.hex().encode(), base64.b64encode(secret[: len(secret) // 3 * 3])

"""Build folders for tests."""

from collections.abc import Mapping
from pathlib import Path


def write_tree(root: Path, files: Mapping[str, str | bytes] | str) -> Path:
    """Write files below `root` and return it. A string lists names; each file then holds its own path."""
    if isinstance(files, str):
        files = {name: str(root / name) for name in files.split()}
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return root

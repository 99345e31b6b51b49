"""Locate the files of `resources/` and `docs/` in a wheel, a source checkout or a PyInstaller bundle."""

import sys
from pathlib import Path

_PACKAGE = Path(__file__).resolve().parent
_IN_WHEEL = _PACKAGE / "_resources"
_ROOT = _IN_WHEEL if _IN_WHEEL.is_dir() else Path(getattr(sys, "_MEIPASS", _PACKAGE.parent)) / "resources"

DOCUMENTATION = _ROOT.with_name("_docs" if _ROOT == _IN_WHEEL else "docs")
"""The folder of the guides that Help shows."""


def resource(*parts: str) -> Path:
    """Return the path of a file or folder under `resources/`: `resource("fonts", "DejaVuSans.ttf")`.

    Raises FileNotFoundError when the installation lacks it.
    """
    path = _ROOT.joinpath(*parts)
    if not path.exists():
        raise FileNotFoundError(f"{path} is missing: this installation is incomplete. Install it again.")
    return path

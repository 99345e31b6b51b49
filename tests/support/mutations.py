"""Runs tests against a copy of the source that has a planted fault."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def read_module(module: str) -> str:
    """Return the source of a file, given its path within `lms_desktop`."""
    return (ROOT / "lms_desktop" / module).read_text("utf-8")


def run_with_fault(folder: Path, module: str, old: str, new: str, *arguments: str) -> str:
    """Copy the project to `folder`, replace the first `old` in `module`, and return pytest's output."""
    for name in ("lms_desktop", "tests", "resources", "packaging"):
        shutil.copytree(ROOT / name, folder / name, dirs_exist_ok=True)
    shutil.copy(ROOT / "pyproject.toml", folder)
    (folder / "lms_desktop" / module).write_text(read_module(module).replace(old, new, 1), "utf-8")
    result = subprocess.run(
        [sys.executable, "-m", "pytest", "-xq", "--tb=line", *arguments],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(folder)},
        capture_output=True,
        text=True,
        check=False,
    )
    print(result.stdout)
    return result.stdout

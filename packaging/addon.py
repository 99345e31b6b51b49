"""The tutor add-on: llama.cpp, which runs GGUF models on a CPU.

It is packaged separately because most computers never run a language model. `frozen/environment.py` adds its
folder to `sys.path`.
"""

from __future__ import annotations

import shutil
import sys
from fnmatch import fnmatch
from importlib.metadata import distributions
from pathlib import Path

import licences

FOLDER = "addon"
PACKAGES = ("xllamacpp",)
EXCLUDED_FILES = ("*.dist-info/*", "*.pyc")


def gather(target: Path, search_path: list[str] = sys.path) -> Path:
    """Copy the add-on's packages and licences from `search_path` into `target`, and return it."""
    shutil.rmtree(target, ignore_errors=True)
    packages = [next(iter(distributions(name=name, path=search_path))) for name in PACKAGES]
    for package in packages:
        for file in package.files or ():
            if not any(fnmatch(file.as_posix(), pattern) for pattern in EXCLUDED_FILES):
                (target / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(Path(str(file.locate())), target / file)
    licences.write(target, [licences.distribution(package) for package in packages])
    return target

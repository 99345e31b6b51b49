"""PyInstaller runtime hook: restore the environment for subprocesses and locate the GPU add-on.

The bootloader adds the bundle to LD_LIBRARY_PATH. External programs such as a PDF viewer or systemd-inhibit
must not load those libraries, so the original value is restored. Our own subprocesses set it again because of
PYINSTALLER_RESET_ENVIRONMENT.

See https://pyinstaller.org/en/stable/common-issues-and-pitfalls.html.
"""

import os
import sys
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path

from lms_desktop import __version__

GPU_ADDON = Path(sys.prefix).parent / f"gpu-{__version__}-{sys.implementation.cache_tag}"
"""Named by `addon.gpu_folder`. An add-on for another version of the app or of Python is ignored."""


class SubmoduleFinder:
    """Finds in the GPU add-on the submodules that PyInstaller left out of a bundled package."""

    @staticmethod
    def find_spec(name: str, *_: object) -> ModuleSpec | None:
        packages = name.split(".")[:-1]
        return PathFinder.find_spec(name, [str(GPU_ADDON.joinpath(*packages))])


for name in ("LD_LIBRARY_PATH", "LIBPATH"):
    original = os.environ.pop(f"{name}_ORIG", None)
    if original is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = original
os.environ["PYINSTALLER_RESET_ENVIRONMENT"] = "1"
if GPU_ADDON.is_dir():
    sys.path.append(str(GPU_ADDON))
    sys.meta_path.append(SubmoduleFinder)

"""Configures wasmtime, and contains the subprocess that compiles the sandbox's Python image."""

import importlib
import importlib.util
import json
import os
import shutil
import sys
from pathlib import Path

from wasmtime import Config, Engine
from wasmtime._bindings import wasmtime_config_async_stack_size_set
from wasmtime.component import Component

from lms_desktop.resources import resource
from lms_desktop.system import filesystem

GUEST_PACKAGES = ("pytest", "_pytest", "py", "pluggy", "iniconfig", "packaging", "pygments")
GUEST_STACK_BYTES = 3 << 20
"""Enough for a cached function to recurse as deeply as Python's default limit allows.

With 4 MiB, Python's own stack would end first. Its RecursionError would look like the student's mistake.
"""
_NEEDED_LEXERS = {"__init__.py", "_mapping.py", "diff.py", "python.py"}


def create_engine(target: str = "") -> Engine:
    """Return an engine that counts instructions. With a target triple, it compiles for any such CPU."""
    config = Config()
    config.consume_fuel = True
    # The stack may not exceed the size for async calls, although we make none. `Config` cannot set that size.
    wasmtime_config_async_stack_size_set(config.ptr(), GUEST_STACK_BYTES)
    config.max_wasm_stack = GUEST_STACK_BYTES
    if target:
        config.target = target
    return Engine(config)


def build_main() -> int:
    """Run one step of building the sandbox image. Reads the JSON paths [snapshot, output] from stdin.

    If both have the same file name, this writes the snapshot: Python as a portable WebAssembly component.
    Otherwise it compiles the snapshot to machine code, for the target triple in the name of `output`
    (TARGET.cwasm).
    """
    snapshot, output = map(Path, json.load(sys.stdin.buffer))
    try:
        if output.name == snapshot.name:
            _take_snapshot(output)
        else:
            output.write_bytes(Component.from_file(create_engine(output.stem), str(snapshot)).serialize())
        with output.open("r+b") as file:
            filesystem.fsync(file)
    except Exception as error:
        print(error)
        return 1
    print("done", end="")
    return 0


def _take_snapshot(output: Path) -> None:
    sources = output.with_name("sources")
    shutil.copytree(resource("sandbox"), sources / "driver", ignore=_unneeded)
    filesystem.replace(sources / "driver" / "snapshot.py", sources / "snapshot.py")
    for name in GUEST_PACKAGES:
        spec = importlib.util.find_spec(name)
        if spec is None or spec.origin is None:
            raise ModuleNotFoundError(f"{name} is not installed")
        if spec.submodule_search_locations:
            shutil.copytree(Path(spec.origin).parent, sources / name, ignore=_unneeded)
        else:
            shutil.copy(spec.origin, sources)
    os.environ.pop("VIRTUAL_ENV", None)  # componentize-py would add all of its packages
    sys.argv[1:] = ["-d", str(resource("sandbox", "world.wit")), "-w", "sandbox"]
    sys.argv += ["--bindings-module", "wit_world"]  # a student's module could have the default name, `wit`
    sys.argv += ["componentize", "-p", str(sources), "snapshot", "-o", str(output)]
    importlib.import_module("componentize_py").script()


def _unneeded(folder: str, names: list[str]) -> set[str]:
    return set(names) - _NEEDED_LEXERS if Path(folder).name == "lexers" else {"__pycache__"}

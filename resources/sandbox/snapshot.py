"""The sandbox's Python image. componentize-py imports this module once and saves the interpreter's memory.

The other files of this folder are the driver. They are compiled into the image too, but cannot be imported,
so that a program may have modules of the same names.
"""

import importlib
import importlib.util
import marshal
import pathlib
import random
import sys
import types
import zlib

import wit_world

PRELOADED = (
    "atexit collections csv dataclasses datetime decimal difflib doctest encodings.utf_8_sig fractions gc "
    "getpass json locale math pdb pytest re shutil string tempfile traceback typing unittest weakref"
)
OMITTED = {"test", "idlelib", "tkinter", "turtledemo", "ensurepip", "pydoc_data", "snapshot", "driver"}
DRIVER = {
    file.stem: compile(file.read_bytes(), "<sandbox>", "exec")
    for file in pathlib.Path(__file__).with_name("driver").glob("*.py")
}


class Library:
    """Imports modules from stored bytecode, because their files exist only during the build."""

    def __init__(self, *roots):
        self.modules = {}
        for root in roots:
            for file in root.rglob("*.py"):
                parts = file.relative_to(root).with_suffix("").parts
                if parts[0] not in OMITTED:
                    code = zlib.compress(marshal.dumps(compile(file.read_bytes(), str(file), "exec")))
                    self.modules[".".join(parts).removesuffix(".__init__")] = code, parts[-1] == "__init__"

    def find_spec(self, name, path=None, target=None):
        if name not in self.modules:
            return None
        return importlib.util.spec_from_loader(name, self, is_package=self.modules[name][1])

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        code = marshal.loads(zlib.decompress(self.modules[module.__spec__.name][0]))
        module.__file__ = code.co_filename
        exec(code, vars(module))


def load(name):
    """Run a file of the driver, and return it as a module."""
    module = types.ModuleType(name)
    exec(DRIVER[name], vars(module))
    return module


for name in PRELOADED.split():
    importlib.import_module(name)
for name in sys.modules["_pytest.config"].default_plugins:
    importlib.import_module(f"_pytest.{name}")
LIBRARY = Library(pathlib.Path(random.__file__).parent, pathlib.Path(__file__).parent)
sys.meta_path.append(LIBRARY)
RUNNER = load("runner")
RUNNER.set_up_image()
sys.modules["gc"].collect()
sys.modules["gc"].freeze()  # a collection would otherwise copy every page of the image


@wit_world.guest
class Exports(wit_world.WorldExports):
    def run(self, request):
        return RUNNER.main(request)

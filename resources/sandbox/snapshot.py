"""The sandbox's Python image. componentize-py imports this module once and saves the interpreter's memory.

Changing it rebuilds the image, so behaviour belongs in `runner.py`, which is loaded at run time.
"""

import binascii
import importlib
import importlib.util
import marshal
import pathlib
import random
import sys
import zlib

import wit_world

PRELOADED = (
    "atexit collections csv dataclasses datetime decimal difflib doctest encodings.utf_8_sig fractions gc "
    "getpass json locale math pdb pytest re shutil string tempfile traceback typing unittest weakref"
)
OMITTED = {"test", "idlelib", "tkinter", "turtledemo", "ensurepip", "pydoc_data", "snapshot"}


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


for name in PRELOADED.split():
    importlib.import_module(name)
for name in sys.modules["_pytest.config"].default_plugins:
    importlib.import_module(f"_pytest.{name}")
LIBRARY = Library(pathlib.Path(random.__file__).parent, pathlib.Path(__file__).parent)
sys.meta_path.append(LIBRARY)
sys.modules["gc"].collect()
sys.modules["gc"].freeze()  # a collection would otherwise copy every page of the image


class WitWorld(wit_world.WitWorld):
    def compile(self, source):
        return binascii.b2a_base64(marshal.dumps(compile(source, "<sandbox>", "exec"))).decode()

    def run(self, code, request):
        namespace = {"__name__": "runner"}
        exec(marshal.loads(binascii.a2b_base64(code)), namespace)
        return namespace["main"](request)

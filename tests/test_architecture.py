"""The rules of the house that import-linter's contracts (pyproject.toml) cannot state."""

import ast
import importlib
import re
import subprocess
import sys
import tomllib
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

ROOT = Path(__file__).parents[1]
PACKAGE = ROOT / "lms_desktop"
MODULES = sorted(PACKAGE.rglob("*.py"))


def path_in_package(module: Path) -> str:
    return module.relative_to(PACKAGE).as_posix()


QT = {"views/", "app.py"}
MODELS = {"tutor/"}
ONLY_IMPORTED_BY = {
    "PySide6": QT,
    "shiboken6": QT,
    "qasync": QT,
    "openvino": MODELS,
    "torch": MODELS,
    "transformers": MODELS,
    "sentence_transformers": MODELS,
    "nacl": {"trust/primitives.py"},
    "tzdata": {"school/deadlines.py"},
    "zoneinfo": {"school/deadlines.py"},
    "pywintypes": {"windows/"},
    "servicemanager": {"windows/"},
}
# Whose results must depend on nothing but what they are handed.
PURE = {
    "node/raft/": {"asyncio", "os", "random", "secrets", "socket", "sqlite3", "threading", "time", "zmq"},
    "school/": {"asyncio", "random", "secrets", "socket", "time", "zmq"},
    **{
        path_in_package(module): {"datetime", "locale", "unicodedata", "zoneinfo"}
        for module in (PACKAGE / "school").glob("*.py")
        if module.stem not in ("deadlines", "naming", "roster")  # which no rule asks
    },
}
NOT_EVERYWHERE = ("fcntl", "grp", "pwd", "resource", "termios", "msvcrt", "winreg")

IMPORT_ALL_WITHOUT = """
import builtins, importlib, pkgutil, sys
import lms_desktop
real, missing = builtins.__import__, set(sys.argv[1:])
def guarded(name, globals=None, locals=None, fromlist=(), level=0):
    ours = (globals or {}).get("__name__", "").startswith("lms_desktop")
    if ours and level == 0 and name.partition(".")[0] in missing:
        raise ImportError(f"no {name} on this system")
    return real(name, globals, locals, fromlist, level)
builtins.__import__ = guarded
for module in pkgutil.walk_packages(lms_desktop.__path__, "lms_desktop."):
    of_windows = module.name.startswith(("lms_desktop.windows.", "lms_desktop.setup"))
    if not module.name.endswith(".__main__") and not of_windows:
        importlib.import_module(module.name)
"""


def statements(block: ast.AST) -> Iterator[ast.stmt]:
    """Yield all statements in a block, those of the blocks inside too."""
    for part in ("body", "orelse", "finalbody", "handlers", "cases"):
        for inner in getattr(block, part, ()):
            yield inner
            yield from statements(inner)


def imported_by(module: Path) -> Iterator[str]:
    """Yield the full names that `module` imports anywhere, in functions too."""
    for node in statements(ast.parse(module.read_text("utf-8"))):
        if isinstance(node, ast.Import):
            yield from (name.name for name in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{module}: imports are written in full"
            yield node.module or ""


def test_modules_import_only_what_their_place_allows() -> None:
    imports = ((path_in_package(module), name) for module in MODULES for name in imported_by(module))
    assert [f"{path} imports {name}" for path, name in imports if not may_import(path, name)] == []


def may_import(path: str, name: str) -> bool:
    package = name.partition(".")[0]
    places = {"windows/"} if package.startswith("win32") else ONLY_IMPORTED_BY.get(package, {path})
    if any(path.startswith(place) and package in impure for place, impure in PURE.items()):
        return False
    if path.startswith("node/raft/") and package == "lms_desktop":
        return name == "lms_desktop.protocol.consensus" or name.startswith("lms_desktop.node.raft")
    return path.startswith(tuple(places))


MOVES = {"unlink", "rmdir", "rmtree", "removedirs", "renames"}
OF_OS = {"remove", "rename", "replace", "move"}


def moves_of(module: Path) -> Iterator[str]:
    """Yield the places where `module` renames or deletes a file by itself. `Path.replace` and `Path.rename`
    take one argument, which nothing else of that name does."""
    for node in ast.walk(ast.parse(module.read_text("utf-8"))):
        if isinstance(node, ast.Call):
            called = isinstance(node.func, ast.Attribute) and node.func.attr in ("replace", "rename")
            found = called and len(node.args) == 1 and not node.keywords
        elif isinstance(node, ast.Attribute):
            of_os = isinstance(node.value, ast.Name) and node.value.id in ("os", "shutil")
            found = node.attr in MOVES or (of_os and node.attr in OF_OS)
        else:
            found = isinstance(node, ast.ImportFrom) and node.module in ("os", "shutil")
        if found:
            yield f"{path_in_package(module)}: {ast.unparse(node)}"


def test_files_are_renamed_and_deleted_in_one_place() -> None:
    """`lms_desktop/files.py` waits for those that somebody holds open, which Windows refuses to touch."""
    home = PACKAGE / "files.py"
    assert any(moves_of(home))
    assert not [place for module in MODULES if module != home for place in moves_of(module)]


def test_no_class_name_stands_for_two_things() -> None:
    sources = (module.read_text("utf-8") for module in MODULES)
    names = Counter(name for text in sources for name in re.findall(r"^class (\w+)", text, re.MULTILINE))
    assert [name for name, count in names.items() if count > 1] == []


def test_everything_imports_where_posix_or_windows_modules_are_missing() -> None:
    command = [sys.executable, "-c", IMPORT_ALL_WITHOUT, *NOT_EVERYWHERE]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr


def modules_after(statement: str) -> set[str]:
    """The names of all modules that are there after an import in a process of its own."""
    program = f"import sys; {statement}; print(*sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=True
    )
    return set(done.stdout.split())


def test_a_node_knows_every_area_of_the_school() -> None:
    areas = {f"lms_desktop.school.{path.stem}" for path in (PACKAGE / "school").glob("[a-z]*.py")}
    needed = {area for area in areas if {"query", "rule"} & set(dir(importlib.import_module(area)))}
    assert needed <= modules_after("import lms_desktop.node.ledger.ledger")


def test_the_first_window_waits_for_nothing_heavy() -> None:
    heavy = {"nacl", "numpy", "pypdf", "sqlite3", "zmq", "lms_desktop.school.rulebook", "pypdfium2"}
    assert not heavy & modules_after("import lms_desktop.app")


def test_no_package_shadows_the_packaging_library() -> None:
    assert not (ROOT / "packaging" / "__init__.py").exists()


def test_pyside_that_aborts_on_python_3_11_is_refused() -> None:
    """PYSIDE-3474: PySide6 6.12 before Python 3.12 loses references to True and None, and aborts."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    needs = [Requirement(text) for text in project["dependencies"]]
    on_3_11 = [
        need
        for need in needs
        if need.name == "PySide6" and (not need.marker or need.marker.evaluate({"python_version": "3.11"}))
    ]
    assert on_3_11, "PySide6 is required on Python 3.11"
    assert all(Version("6.12.0") not in need.specifier for need in on_3_11)
    assert all(Version("6.11.3") in need.specifier for need in on_3_11)


@pytest.mark.skipif(sys.version_info >= (3, 12), reason="PYSIDE-3474 is of Python before 3.12")
def test_the_installed_pyside_does_not_abort_on_this_python() -> None:
    import PySide6

    assert PySide6.__version_info__[:2] < (6, 12)

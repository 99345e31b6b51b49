"""Arranges a submission's files so that the tests find them, whatever folders the student put them in."""

import posixpath
import re
import sys
from collections import Counter
from collections.abc import Collection

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.sandbox.process import ProgramFiles

_TEST_LIBRARIES = {"pytest", "mock", "gradescope_utils"}
_IMPORT = re.compile(r"(?m)(?:^|[:;]|>>>)[ \t]{0,80}(?:from +\.*([\w.]*) +)?import +\(?([\w., *]*)")


def imported_modules(source: str, *, members: bool = False) -> set[str]:
    """Return the dotted names of the modules that code imports, except standard and test libraries.

    With `members`, `from a import b` also gives "a.b". This uses regular expressions, because the app's own
    Python may be too old to parse the code.
    """
    modules = set(re.findall(r"""(?:import_module|__import__|run_notebook)\(["']([^"'\n]+)["']""", source))
    for package, names in _IMPORT.findall(source):
        words = re.findall(r"(?:^|,) *([\w.]+)", names)
        modules.update([package, *(f"{package}.{word}" for word in words if members)] if package else words)
    return set(filter(_is_foreign, modules))


def referenced_paths(source: str) -> set[str]:
    """Return the paths of the programs that code may import, open or run."""
    quoted = re.findall(r"""["'](\w+(?:\.\w+)+)["']""", source)
    modules = imported_modules(source, members=True) | set(filter(_is_foreign, quoted))
    paths = {f"{module.replace('.', '/')}{end}" for module in modules for end in (".py", "/__init__.py")}
    return paths | set(re.findall(r"\b(\w[\w/-]{0,200}\.(?:py|sql|ipynb))\b", source))


def _is_foreign(module: str) -> bool:
    package = module.partition(".")[0]
    return package not in sys.stdlib_module_names and package not in _TEST_LIBRARIES


def _key(path: str) -> str:
    """Normalise a path for matching: ignore case, as Windows does, and treat "a.ipynb" as "a.py"."""
    return re.sub(r"\.ipynb$", ".py", path.lower())


def find_script(files: Collection[str], name: str) -> str | None:
    """Return the least deeply nested path that ends in `name`, ignoring case, or None."""
    matches = [path for path in files if f"/{_key(path)}".endswith(f"/{_key(name)}")]
    return min(matches, key=lambda path: (path.count("/"), not path.endswith(name), path), default=None)


def used_files(files: Collection[str], source: str) -> set[str]:
    """Return those of `files` that code imports or names."""
    imported = {find_script(files, path) for path in referenced_paths(source)}

    def is_named(path: str) -> bool:
        return bool(re.search(rf"(?<![\w.-]){re.escape(path.rpartition('/')[2])}(?![\w-])", source))

    return {path for path in files if path in imported or is_named(path)}


def absent_modules(source: str, files: Collection[str]) -> set[str]:
    """Return the paths of the programs that tests import or run, but that are not among `files`."""
    stems = {module.replace(".", "/") for module in imported_modules(source)}
    stems |= set(re.findall(r"""(?:["']|python3? )(?:\./|/)?([\w/]+)\.py["' ]""", source))
    return {
        f"{stem}.py"
        for stem in stems
        if not (find_script(files, f"{stem}.py") or any(f"/{stem}/" in f"/{name}" for name in files))
    }


def entry_points(files: ProgramFiles) -> list[str]:
    """Return the programs that are neither empty, tests, nor imported by another."""
    programs = [
        name
        for name, data in files.items()
        if is_program(name)
        and data.strip()
        and not re.search(r"(^|/)(test_|conftest|__init__)|_test\.py", name)
    ]
    imported = {
        f"{module.rpartition('.')[2]}.py"
        for name in programs
        for module in imported_modules(files[name].decode(errors="replace"), members=True)
    }
    return [name for name in programs if posixpath.basename(name) not in imported] or programs


def move_to_top(files: ProgramFiles, folder: str) -> dict[str, bytes]:
    """Move the files in `folder` to the top level, replacing any files of the same name there."""
    outside_first = sorted(files, key=lambda name: name.startswith(folder))
    return {name.removeprefix(folder): files[name] for name in outside_first}


def arrange(submitted: ProgramFiles, wanted: Collection[str]) -> dict[str, bytes]:
    """Return a submission with copies of its files at the `wanted` paths, where the tests look for them.

    The student's `conftest.py` files and top-level `__init__.py` are removed, so that they cannot change how
    pytest runs.
    """
    keys = set(map(_key, wanted))
    matches: Counter[str] = Counter()
    for name in submitted:
        starts = [0, *(slash.end() for slash in re.finditer("/", name))]
        matches.update(name[:start] for start in starts if _key(name[start:]) in keys)
    common = posixpath.commonprefix([*filter(is_program, submitted)])
    root = min(
        matches,
        key=lambda folder: (folder.count("/"), -matches[folder], folder),
        default=common[: common.rfind("/") + 1],
    )
    files = {**submitted, **move_to_top(submitted, root)}
    for path in sorted(wanted):
        is_member = find_script(files, f"{posixpath.dirname(path)}.py") or path.endswith("__init__.py")
        if path in files or is_member:
            continue
        if source := find_script(files, path) or find_script(files, posixpath.basename(path)):
            target = posixpath.splitext(path)[0] + posixpath.splitext(source)[1].lower()
            files[target] = files.pop(source) if source.lower() == target.lower() else files[source]
    return {
        name: data
        for name, data in files.items()
        if posixpath.basename(_key(name)) != "conftest.py" and _key(name) != "__init__.py"
    }


def overlay(files: ProgramFiles, provided: ProgramFiles) -> dict[str, bytes]:
    """Combine a student's `files` with the instructor's `provided` files, which win any conflict.

    A student's package that would shadow a provided module loses its `__init__.py`.
    """
    # An empty __init__.py only marks a package, which may be the student's.
    provided = {
        name: data
        for name, data in provided.items()
        if data.strip() or not (name.endswith("__init__.py") and name in files)
    }
    taken = {name.lower() for name in provided}
    taken |= {f"{name.removesuffix('.py')}/__init__.py" for name in taken}
    return {**{name: data for name, data in files.items() if name.lower() not in taken}, **provided}

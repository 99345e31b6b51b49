"""Distinguish tool-generated files from a user's own work.

The rules use names only, so they serve folder scans, the grader's file order and duplicate detection alike.
Common names such as ``bin`` or ``Library`` match only next to their tool's project file.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from enum import Enum
from fnmatch import translate
from pathlib import PurePosixPath

from lms_desktop.i18n import N_


class GeneratedKind(Enum):
    """Categories of generated files. The values are untranslated labels."""

    DEPENDENCY = N_("Packages and tool data")
    CACHE = N_("Cache or editor files")
    BUILD = N_("Build output")
    IGNORED = N_("Listed in .gitignore")
    CONFIG = N_("Project settings")  # needed to open the project: never excluded, only listed last


def _globs(patterns: str) -> re.Pattern[str]:
    return re.compile("|".join(map(translate, patterns.split())), re.IGNORECASE)


_LOCK_FILES = "~$* .~lock.* .#* .*.sw[nop] *.kate-swp ~*.tmp *.laccdb *.idlk *.dwl *.dwl2"
_LOCK_FILE = _globs(_LOCK_FILES)
_DOTNET = "*.csproj *.vbproj *.fsproj *.vcxproj *.sln *.slnx"
_BUILD_FILES = (
    "*.gradle *.gradle.kts pom.xml build.xml build.sbt Cargo.toml CMakeLists.txt Makefile package.json "
    "pyproject.toml setup.py *.spec pubspec.yaml *.iml .idea/ *.xcodeproj/"
)

# (kind, names, siblings of which one must exist). Folders end in a slash. The first match wins.
_RULES = [
    (kind, _globs(names), _globs(siblings) if siblings else None)
    for kind, names, siblings in (
        (
            GeneratedKind.DEPENDENCY,
            ".git/ .hg/ .svn/ node_modules/ bower_components/ site-packages/ .conda/ .tox/ .nox/ .gradle/ "
            ".dart_tool/ .pio/ .godot/ .import/ .vs/ .metadata/ .next/ .nuxt/ .angular/ .svelte-kit/ .expo/ "
            "DerivedData/ CMakeFiles/",
            "",
        ),
        (
            GeneratedKind.DEPENDENCY,
            "bin/ Scripts/ lib/ lib64/ lib64 include/ share/ etc/ pyvenv.cfg .gitignore .lock CACHEDIR.TAG",
            "pyvenv.cfg",
        ),
        (GeneratedKind.DEPENDENCY, "*", "conda-meta/"),
        (GeneratedKind.DEPENDENCY, "Library/ Temp/ Logs/ obj/ UserSettings/", "ProjectSettings/"),
        (GeneratedKind.DEPENDENCY, "Intermediate/ Saved/ DerivedDataCache/ Binaries/", "*.uproject"),
        (GeneratedKind.DEPENDENCY, "obj/", _DOTNET),
        (GeneratedKind.DEPENDENCY, "vendor/", "composer.json go.mod Gemfile"),
        (GeneratedKind.DEPENDENCY, "Pods/", "Podfile"),
        (
            GeneratedKind.CACHE,
            "__pycache__/ .*_cache/ .cache/ .parcel-cache/ .hypothesis/ .ipynb_checkpoints/ .idea/ "
            f".settings/ .Rproj.user/ xcuserdata/ *.egg-info/ .Rhistory .coverage *~ {_LOCK_FILES}",
            "",
        ),
        (GeneratedKind.BUILD, "*.class *.pyc *.pyo *.o cmake-build-*/", ""),
        (GeneratedKind.BUILD, "bin/ Debug/ Release/ x64/", f"{_DOTNET} .classpath .cproject *.cbp"),
        (GeneratedKind.BUILD, "build/ dist/ out/ target/", _BUILD_FILES),
        (GeneratedKind.BUILD, "Build/ Builds/", "ProjectSettings/"),
        (GeneratedKind.BUILD, "*.aux *.log *.toc *.fls *.fdb_latexmk *.synctex.gz", "*.tex"),
        (
            GeneratedKind.CONFIG,
            f".* {_DOTNET} *.meta *.import *.uid *.iml *.ctxt *.user *.Rproj *.lock *-lock.json *-lock.yaml "
            "go.sum gradle/ gradlew gradlew.bat gradle.properties local.properties *.gradle *.gradle.kts "
            "mvnw mvnw.cmd nbproject/ manifest.mf *.xcodeproj/ package.bluej project.greenfoot "
            "project.godot ProjectSettings/ TextMesh?Pro/ TutorialInfo/ *.Designer.cs AssemblyInfo.cs "
            "*.min.js *.min.css *.config.[jt]s *.config.mjs tsconfig*.json LICENSE LICENSE.md LICENSE.txt",
            "",
        ),
        (GeneratedKind.CONFIG, "Packages/", "ProjectSettings/"),
        (GeneratedKind.CONFIG, "build.xml", "nbproject/"),
    )
]

_SOURCE = _globs(
    "*.py *.pyw *.ipynb *.java *.kt *.scala *.c *.cc *.cpp *.cs *.vb *.fs *.go *.rs *.swift *.m *.dart *.js "
    "*.jsx *.mjs *.ts *.tsx *.vue *.svelte *.html *.htm *.php *.rb *.lua *.gd *.gml *.r *.rmd *.jl *.hs *.ml "
    "*.rkt *.pl *.pas *.sql *.ino *.pde *.asm *.s *.v *.vhd *.tex *.sb3"
)
_ENTRY_POINT = _globs("main.* __main__.* MainActivity.* Program.* app.* index.*")
_SUPPORT = re.compile(
    r"(^|/)(tests?|androidtest|docs?|examples?|vendor|plugins|public)/|(^|/)(test_|(setup|__init__|manage)\.)"
)


def is_lock_file(path: str) -> bool:
    """Whether an editor creates a file of this name while a document is open."""
    return bool(_LOCK_FILE.match(path.rpartition("/")[2]))


def classify(folder: str, entries: Sequence[str]) -> dict[str, GeneratedKind]:
    """Return the generated entries of one folder.

    Args:
        folder: The folder's own name, without its parents.
        entries: The names of everything in it. Those of folders end in a slash.
    """
    kinds: dict[str, GeneratedKind] = {}
    if folder.lower() in (".venv", "venv"):  # only its folders: beginners often save their scripts here
        kinds = {entry: GeneratedKind.DEPENDENCY for entry in entries if entry.endswith("/")}
    for kind, names, siblings in _RULES:
        if siblings is None or any(map(siblings.match, entries)):
            for entry in filter(names.match, entries):
                kinds.setdefault(entry, kind)
    return kinds


def classify_paths(paths: Iterable[str]) -> dict[str, GeneratedKind]:
    """Classify a flat list of slash-separated paths. A file has the kind of its outermost generated part."""
    kinds: dict[str, GeneratedKind] = {}
    pending = [("", list(paths))]
    while pending:
        prefix, below = pending.pop()
        children = defaultdict(list)
        for path in below:
            name, slash, _rest = path[len(prefix) :].partition("/")
            children[name + slash].append(path)
        generated = classify(PurePosixPath(prefix).name, list(children))
        for child, members in children.items():
            kind = generated.get(child)
            if kind is not None:
                kinds.update(dict.fromkeys(members, kind))
            if child.endswith("/") and kind in (None, GeneratedKind.CONFIG):
                pending.append((prefix + child, members))
    return kinds


def display_order_key(path: str) -> tuple[int, ...]:
    """Sort key for what to show first: a PDF at the top of a project, then source code, entry point first."""
    name = path.rpartition("/")[2].lower()
    depth = path.count("/")
    if name.endswith(".pdf"):
        return (0 if depth <= 1 else 2, depth)
    if _SOURCE.match(name):
        return (1, bool(_SUPPORT.search(path.lower())), not _ENTRY_POINT.match(name), depth)
    return (3, name.startswith("readme"))

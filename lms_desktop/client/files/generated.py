"""Tell files that tools generate from a person's own work.

The rule uses names only, so the same one serves a folder on disk, the grader's file order and duplicate
detection. Common names such as ``bin`` or ``Library`` count only next to the project file of their tool.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from enum import Enum
from fnmatch import translate
from pathlib import PurePosixPath

from lms_desktop.translation import N_


class Generated(Enum):
    """Why a file is not somebody's own work. The values are untranslated labels."""

    DEPENDENCY = N_("Packages and tool data")
    CACHE = N_("Cache or editor files")
    BUILD = N_("Build output")
    IGNORED = N_("Listed in .gitignore")
    CONFIG = N_("Project settings")  # needed to open the project: never excluded, only listed last


def _globs(patterns: str) -> re.Pattern[str]:
    return re.compile("|".join(map(translate, patterns.split())), re.IGNORECASE)


_OS_METADATA = _globs(
    "__MACOSX .DS_Store ._* .AppleDouble .Spotlight-V100 .Trashes .Trash-* .fseventsd .TemporaryItems "
    ".localized Thumbs.db ehthumbs.db desktop.ini $RECYCLE.BIN System?Volume?Information .directory "
    "*:Zone.Identifier"
)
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
            Generated.DEPENDENCY,
            ".git/ .hg/ .svn/ node_modules/ bower_components/ site-packages/ .conda/ .tox/ .nox/ .gradle/ "
            ".dart_tool/ .pio/ .godot/ .import/ .vs/ .metadata/ .next/ .nuxt/ .angular/ .svelte-kit/ .expo/ "
            "DerivedData/ CMakeFiles/",
            "",
        ),
        (
            Generated.DEPENDENCY,
            "bin/ Scripts/ lib/ lib64/ lib64 include/ share/ etc/ pyvenv.cfg .gitignore .lock CACHEDIR.TAG",
            "pyvenv.cfg",
        ),
        (Generated.DEPENDENCY, "*", "conda-meta/"),
        (Generated.DEPENDENCY, "Library/ Temp/ Logs/ obj/ UserSettings/", "ProjectSettings/"),
        (Generated.DEPENDENCY, "Intermediate/ Saved/ DerivedDataCache/ Binaries/", "*.uproject"),
        (Generated.DEPENDENCY, "obj/", _DOTNET),
        (Generated.DEPENDENCY, "vendor/", "composer.json go.mod Gemfile"),
        (Generated.DEPENDENCY, "Pods/", "Podfile"),
        (
            Generated.CACHE,
            "__pycache__/ .*_cache/ .cache/ .parcel-cache/ .hypothesis/ .ipynb_checkpoints/ .idea/ "
            f".settings/ .Rproj.user/ xcuserdata/ *.egg-info/ .Rhistory .coverage *~ {_LOCK_FILES}",
            "",
        ),
        (Generated.BUILD, "*.class *.pyc *.pyo *.o cmake-build-*/", ""),
        (Generated.BUILD, "bin/ Debug/ Release/ x64/", f"{_DOTNET} .classpath .cproject *.cbp"),
        (Generated.BUILD, "build/ dist/ out/ target/", _BUILD_FILES),
        (Generated.BUILD, "Build/ Builds/", "ProjectSettings/"),
        (Generated.BUILD, "*.aux *.log *.toc *.fls *.fdb_latexmk *.synctex.gz", "*.tex"),
        (
            Generated.CONFIG,
            f".* {_DOTNET} *.meta *.import *.uid *.iml *.ctxt *.user *.Rproj *.lock *-lock.json *-lock.yaml "
            "go.sum gradle/ gradlew gradlew.bat gradle.properties local.properties *.gradle *.gradle.kts "
            "mvnw mvnw.cmd nbproject/ manifest.mf *.xcodeproj/ package.bluej project.greenfoot "
            "project.godot ProjectSettings/ TextMesh?Pro/ TutorialInfo/ *.Designer.cs AssemblyInfo.cs "
            "*.min.js *.min.css *.config.[jt]s *.config.mjs tsconfig*.json LICENSE LICENSE.md LICENSE.txt",
            "",
        ),
        (Generated.CONFIG, "Packages/", "ProjectSettings/"),
        (Generated.CONFIG, "build.xml", "nbproject/"),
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


def is_os_metadata(path: str) -> bool:
    """Whether a slash-separated path is, or lies in, something that an operating system adds to folders."""
    return any(_OS_METADATA.match(part) or part == "Icon\r" for part in path.split("/"))


def is_lock_file(path: str) -> bool:
    """Whether an editor creates a file of this name while a document is open."""
    return bool(_LOCK_FILE.match(path.rpartition("/")[2]))


def classify(folder: str, entries: Sequence[str]) -> dict[str, Generated]:
    """Return the generated entries of one folder.

    Args:
        folder: The folder's own name, without its parents.
        entries: The names of everything in it. Those of folders end in a slash.
    """
    kinds: dict[str, Generated] = {}
    if folder.lower() in (".venv", "venv"):  # only its folders: beginners often save their scripts here
        kinds = {entry: Generated.DEPENDENCY for entry in entries if entry.endswith("/")}
    for kind, names, siblings in _RULES:
        if siblings is None or any(map(siblings.match, entries)):
            for entry in filter(names.match, entries):
                kinds.setdefault(entry, kind)
    return kinds


def generated_files(paths: Iterable[str]) -> dict[str, Generated]:
    """Classify a flat list of slash-separated paths. A file has the kind of its outermost generated part."""
    kinds: dict[str, Generated] = {}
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
            if child.endswith("/") and kind in (None, Generated.CONFIG):
                pending.append((prefix + child, members))
    return kinds


def reading_rank(path: str) -> tuple[int, ...]:
    """Sort key for what to show first: a PDF at the top of a project, then source code, entry point first."""
    name, depth = path.rpartition("/")[2].lower(), path.count("/")
    if name.endswith(".pdf"):
        return (0 if depth <= 1 else 2, depth)
    if _SOURCE.match(name):
        return (1, bool(_SUPPORT.search(path.lower())), not _ENTRY_POINT.match(name), depth)
    return (3, name.startswith("readme"))

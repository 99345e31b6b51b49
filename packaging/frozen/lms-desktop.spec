# PyInstaller spec (https://pyinstaller.org/en/stable/spec-files.html), run by packaging/build.py.
# Builds a one-folder bundle. `../contents.py` selects its contents.
#
# Linux needs one executable. Windows needs two that share the folder: `lms-desktop.exe` for terminals,
# `LMS Desktop.exe` without a console for the Start menu. macOS adds a bundle around it.
# The macOS build is untested.

import os
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(SPECPATH).parent))
import contents
import elf
from PyInstaller.depend.bindepend import get_imports
from PyInstaller.utils.hooks import collect_submodules, copy_metadata

sys.path.insert(0, str(contents.ROOT))
from lms_desktop import __version__ as version
from lms_desktop.gateway.site import WEB_FOLDER, prepare_site
from lms_desktop.sandbox.image import image_path

os.environ["ORT_DISABLE_TELEMETRY"] = "1"  # PyInstaller imports the packages that it collects


def is_supported_here(module):
    if module.startswith(("lms_desktop.web", "lms_desktop.trust.sodium_js")):  # they run in the browser
        return False
    return sys.platform == "win32" or not module.startswith(("lms_desktop.system.windows", "lms_desktop.cli.windows_"))


analysis = Analysis(
    [str(contents.ROOT / "lms_desktop" / "__main__.py")],
    pathex=[str(contents.ROOT)],
    datas=[
        *contents.resources(),
        *((str(model.folder), str(model.folder.relative_to(sys.prefix))) for model in contents.search_models()),
        (str(prepare_site()), str(WEB_FOLDER.relative_to(sys.prefix) / "site")),
        *copy_metadata("httpx2"),  # both read their own version on import
        *copy_metadata("httpcore2"),
    ],
    hiddenimports=collect_submodules("lms_desktop", is_supported_here),  # pages are imported lazily
    hookspath=[str(pathlib.Path(SPECPATH, "hooks"))],
    excludes=contents.excluded_modules(),
    runtime_hooks=[str(pathlib.Path(SPECPATH, name)) for name in ("archive.py", "environment.py")],
)


def linked(source):
    """Return the file names of the libraries that a binary links directly."""
    if sys.platform == "linux":  # PyInstaller uses ldd, which includes transitive dependencies
        return elf.libraries(pathlib.Path(source)) if elf.is_elf(pathlib.Path(source)) else ()
    return {pathlib.PurePath(name).name for name, _ in get_imports(source)}


analysis.scripts = [hook for hook in analysis.scripts if hook[0] not in contents.EXCLUDED_HOOKS]
files = contents.without_orphans([*analysis.binaries, *analysis.datas], linked)
# Added last, because the analysis would mistake this ELF file for a library.
files.append((image_path().relative_to(sys.prefix).as_posix(), str(image_path()), "DATA"))
files += contents.llama_runtimes()
modules = PYZ(analysis.pure)


def program(name, *, console, **options):
    return EXE(modules, analysis.scripts, name=name, console=console, exclude_binaries=True, upx=False, **options)


if sys.platform == "win32":
    from PyInstaller.utils.win32.versioninfo import (
        FixedFileInfo,
        StringFileInfo,
        StringStruct,
        StringTable,
        VarFileInfo,
        VarStruct,
        VSVersionInfo,
    )

    numbers = (*map(int, re.findall(r"\d+", version)[:3]), 0)
    fields = {
        "ProductName": "LMS Desktop",
        "FileDescription": "LMS Desktop",
        "FileVersion": version,
        "ProductVersion": version,
        "LegalCopyright": "Apache License 2.0",
    }
    resource = VSVersionInfo(
        ffi=FixedFileInfo(filevers=numbers, prodvers=numbers),
        kids=[
            StringFileInfo([StringTable("040904B0", [StringStruct(*field) for field in fields.items()])]),
            VarFileInfo([VarStruct("Translation", [0x0409, 1200])]),
        ],
    )
    icon = str(contents.ROOT / "packaging" / "windows" / "lms-desktop.ico")
    options = {"version": resource, "icon": icon, "append_pkg": False}  # the installer ships one .pkg for both
    programs = [
        program("lms-desktop", console=True, **options),
        program("LMS Desktop", console=False, **options),
    ]
else:
    programs = [program("lms-desktop", console=True)]

folder = COLLECT(*programs, files, name="lms-desktop", upx=False)
if sys.platform == "darwin":
    BUNDLE(folder, name="LMS Desktop.app", bundle_identifier="org.lmsdesktop.app", version=version)

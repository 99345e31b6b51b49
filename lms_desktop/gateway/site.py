"""Build the students' web page as a folder of static files.

The page runs this installation's own modules. `python.bin` concatenates them with their dependencies and the
standard library, and `python.json` lists their paths and sizes. They are bytecode if `precompile` can run,
and otherwise sources. `languages/` has such a pair for each language's catalogue and locale data, so that a
device downloads only its own. `optional/` has one for each library that a device downloads when it first
needs it: practice, and chardet for files that are not Unicode. Installers contain a finished site.
"""

import base64
import gettext
import gzip
import hashlib
import importlib.metadata
import io
import json
import os
import re
import sys
import zipfile
from pathlib import Path
from typing import Final

import platformdirs
from filelock import FileLock

from lms_desktop.config import APP_NAME
from lms_desktop.gateway.assets import ASSETS, SiteError, read_asset
from lms_desktop.gateway.precompile import Files, Precompiler, digest_files, find_nodejs, write_files
from lms_desktop.i18n import N_, SOURCE_LANGUAGE, _, available_languages, find_language, is_right_to_left
from lms_desktop.resources import resource
from lms_desktop.system import filesystem
from lms_desktop.text.mathjax import PARSER_SCRIPTS

WEB_FOLDER: Final = Path(sys.prefix, "share", "lms-desktop", "web")
"""Holds the downloaded assets, the cache of `Precompiler` and the site."""
SITE_VARIABLE: Final = "LMS_DESKTOP_WEB_SITE"
"""The environment variable that names a prebuilt site, as when the Windows installer is built under Wine."""

_PACKAGE: Final = Path(__file__).parents[1]
_LAB_ONLY: Final = re.compile(r"(_resources|backup|cli|demo|doctor|gateway|import_export|node|tutor|views)/")
_LIBRARIES: Final = (
    "babel",
    "chardet",
    "fsrs",
    "markdown-it-py",
    "mdurl",
    "natsort",
    "pathspec",
    "typing-extensions",
    "tzdata",
)
_OPTIONAL: Final = {
    "chardet": re.compile("chardet"),
    "lms_desktop.web.practice": re.compile(
        r"fsrs|typing_extensions"
        r"|lms_desktop/(assessment/walkthrough|client/grading/student/item_labels"
        r"|client/tutor/(mastery|practice_|reviews)|web/practice/|web/screens/practice_)"
    ),
}
"""Matches the start of the paths in each optional library, which is named after one of its modules."""
_RESOURCES: Final = ("locales.tsv", "translations/*/*/messages.mo", "tutor/*.txt", "words.txt")
_MESSAGES: Final = {
    "loading": N_("Loading ... The first visit takes longer."),
    "crashed": N_("This page could not start. Check your connection and reload it, or update your browser."),
    "close": N_("Close"),
    "updating": N_("Last updated {when}. Updating ..."),
    "offline": N_("Offline. Last updated {when}."),
    "outdated": N_("Last updated {when}."),
    "now": N_("just now"),
    "installTitle": N_("Add to your Home Screen first"),
    "installReason": N_(
        "The Home Screen app keeps your pairing and unsent work. The browser may delete them after a week."
    ),
    "installCopy": N_("Copy the pairing link. It works only once."),
    "installAdd": N_("Choose Share, and then Add to Home Screen."),
    "installPaste": N_("Open LMS Desktop from the Home Screen, and paste the link."),
    "link": N_("Pairing link"),
    "copy": N_("Copy link"),
    "copied": N_("Copied"),
    "useBrowser": N_("Pair this browser instead"),
}
"""The messages that the page's JavaScript shows before Python has started, or if it cannot start."""
_MIN_COMPRESSED_BYTES: Final = 50_000
_STDLIB: Final = "vendor/python_stdlib.zip"
_PROGRAM: Final = "from lms_desktop.web.browser import preload; preload('fr'); import fsrs"
"""The program that is run to find which modules to precompile.

It imports what every visit needs, and what a translated page and practice need.
"""
_NEVER_IMPORTED_LATER: Final = re.compile(
    r"python/(lms_desktop|babel/messages"
    r"|_pyrepl|argparse|bdb|cmd|compileall|configparser|doctest|email|ftplib|http|imaplib|mailbox"
    r"|modulefinder|multiprocessing|optparse|pdb|pickletools|plistlib|poplib|profile|pstats|pyclbr|pydoc"
    r"|smtplib|socketserver|sqlite3|tabnanny|tarfile|timeit|tomllib|trace|unittest|wave|wsgiref"
    r"|xml/dom|xml/sax|xmlrpc|zipapp|_pydatetime|_pyio)(/.*)?\.py"
)
"""Matches the modules that are left out of the site unless `_PROGRAM` imports them.

Other modules that it does not import are included as source, since Python may import them on demand.
"""


def content_security_policy(gateway_url: str = "") -> str:
    """Return the page's policy. `gateway_url` is the gateway's origin, if another host serves the page."""
    sources = f"'self' {gateway_url.replace('http', 'ws', 1)}".strip()
    return (
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; "
        "img-src 'self' blob: data:; "
        f"media-src blob:; connect-src {sources}; worker-src 'self'; manifest-src 'self'; base-uri 'none'; "
        "font-src 'self'; form-action 'none'"
    )


def prepare_site() -> Path:
    """Return the site's folder, first building it if it is out of date. That can block for a minute.

    Raises:
        SiteError: A download or the compilation failed, or the folder cannot be written.
    """
    if getattr(sys, "frozen", False):
        return WEB_FOLDER / "site"
    if finished := os.environ.get(SITE_VARIABLE):
        return Path(finished)
    folder = WEB_FOLDER
    if not filesystem.is_writable(Path(sys.prefix)):
        folder = platformdirs.user_cache_path(APP_NAME, appauthor=False) / "web"
    site = folder / "site"
    version_file = folder / "site.sha256"
    try:
        files = _installed_files()
        nodejs = find_nodejs()
        builder = _read_folder(Path(__file__).parent, "*.py") | _read_folder(resource(), "web_build/*")
        version = digest_files(files | builder | {"tools": repr((ASSETS, nodejs)).encode()})
        folder.mkdir(parents=True, exist_ok=True)
        with FileLock(folder / "site.lock"):
            if not (site.exists() and version_file.exists() and version_file.read_text("ascii") == version):
                for asset in ASSETS:
                    files |= read_asset(asset, folder / "downloads")
                precompiler = Precompiler(nodejs, folder / "cache")
                files = _bundle(_with_bytecode(_unpack_stdlib(files), precompiler))
                files |= _brotli_copies(files, precompiler)
                filesystem.remove(version_file, missing_ok=True)
                filesystem.remove_folder(site, ignore_errors=True)
                _write(site, files, "")
                version_file.write_text(version, "ascii")
    except OSError as error:
        raise _write_error(folder, error) from error
    return site


def has_bytecode(site: Path) -> bool:
    """Return whether a site was built with `precompile`."""
    return '"lms_desktop/web/browser.pyc"' in (site / "python.json").read_text("utf-8")


def export_site(folder: Path, gateway_url: str) -> None:
    """Write the site for a separate static host, replacing an earlier export.

    Args:
        gateway_url: The gateway's origin, such as https://homework.school.example.

    Raises:
        SiteError: As for `prepare_site`, or the folder has other contents.
    """
    try:
        if any(folder.glob("*")) and not (folder / "python.json").exists():
            raise SiteError(
                _("The folder is not empty."), location=str(folder), hint=_("Choose another folder.")
            )
        files = _read_folder(prepare_site(), "**/*")
        _write(folder, {name: data for name, data in files.items() if not name.endswith(".gz")}, gateway_url)
    except OSError as error:
        raise _write_error(folder, error) from error


def _installed_files() -> Files:
    """Return what the site takes from this installation. `python/` stands for Python's library folder."""
    files = _read_folder(resource("web"), "**/*") | _read_folder(resource(), "icons/*.svg")
    for name, data in _read_folder(_PACKAGE, "**/*.py").items():
        if not _LAB_ONLY.match(name):
            files[f"python/lms_desktop/{name}"] = data
    for pattern in _RESOURCES:
        files |= _read_folder(resource(), pattern, "python/resources/")
    files |= {name: resource(name).read_bytes() for name in PARSER_SCRIPTS}
    files["licences/mathjax.txt"] = resource("mathjax", "LICENSE").read_bytes()
    files["messages.js"] = _translate_messages()
    locales = {"root", *available_languages(), *(tag.partition("_")[0] for tag in available_languages())}
    for library in _LIBRARIES:
        for path in importlib.metadata.files(library) or ():
            is_other_locale = path.match("locale-data/*.dat") and path.stem not in locales
            is_compiled = path.suffix in (".pyc", ".pyd", ".so")  # chardet also has the sources of these
            if not (is_other_locale or is_compiled or path.parts[0] == ".." or path.name == "RECORD"):
                files[f"python/{path.as_posix()}"] = path.read_binary()
    return files


def _translate_messages() -> bytes:
    catalogues = {}
    for tag in available_languages():
        catalogue = gettext.translation("messages", resource("translations"), [tag], fallback=True)
        catalogues[tag] = {name: catalogue.gettext(text) for name, text in _MESSAGES.items()}
        catalogues[tag]["direction"] = "rtl" if is_right_to_left(tag) else "ltr"
    return f"export const catalogues = {json.dumps(catalogues)};\n".encode()


def _unpack_stdlib(files: Files) -> Files:
    """Move the standard library into Python's library folder. Pyodide still needs its archive to exist."""
    with zipfile.ZipFile(io.BytesIO(files[_STDLIB])) as archive:
        modules = {
            f"python/{each.filename}": archive.read(each) for each in archive.infolist() if not each.is_dir()
        }
    empty = io.BytesIO()
    zipfile.ZipFile(empty, "w").close()
    return files | modules | {_STDLIB: empty.getvalue()}


def _with_bytecode(files: Files, precompiler: Precompiler) -> Files:
    """Replace the modules that the page imports by bytecode, and leave out those that it cannot need."""
    inputs = {name: data for name, data in files.items() if name.startswith(("python/", "vendor/py"))}
    compiled = precompiler.compile_imports(inputs, _PROGRAM)
    if compiled is None:
        return files
    others = {
        name: data
        for name, data in files.items()
        if name not in compiled and not _NEVER_IMPORTED_LATER.fullmatch(name)
    }
    return others | {f"{name}c": bytecode for name, bytecode in compiled.items()}


def _brotli_copies(files: Files, precompiler: Precompiler) -> Files:
    large = {name: data for name, data in files.items() if len(data) >= _MIN_COMPRESSED_BYTES}
    return {f"{name}.br": copy for name, data in large.items() if (copy := precompiler.compress(data))}


def _bundle_name(path: str) -> str:
    for library, pattern in _OPTIONAL.items():
        if pattern.match(path.removeprefix("python/")):
            return f"optional/{library}"
    match = re.match(r"python/(?:resources/translations|babel/locale-data)/(\w+)", path)
    language = find_language(match[1]) if match else None
    return "python" if language in (None, SOURCE_LANGUAGE) else f"languages/{language}"


def _bundle(files: Files) -> Files:
    """Pack the Python files, and adapt the assets to being loaded without a JavaScript bundler."""
    site = {}
    bundles: dict[str, Files] = {}
    for name, data in sorted(files.items()):
        if name.startswith("python/"):
            bundles.setdefault(_bundle_name(name), {})[name.removeprefix("python/")] = data
        else:
            site[name] = data
    version = digest_files(files)
    for bundle, library in bundles.items():
        index = {"version": version, "files": [(name, len(data)) for name, data in library.items()]}
        site[f"{bundle}.json"] = json.dumps(index).encode()
        site[f"{bundle}.bin"] = b"".join(library.values())
    wrappers = "vendor/libsodium-wrappers.mjs"
    notices = (f"{asset.name} {asset.version}: {asset.licence}\n" for asset in ASSETS)
    return site | {
        wrappers: site[wrappers].replace(b'from"libsodium"', b'from"./libsodium.mjs"'),
        "licences/index.txt": "".join(notices).encode(),
    }


def _write(folder: Path, files: Files, gateway_url: str) -> None:
    """Write the site for one gateway. The service worker comes last, since a change to it starts updates."""
    policy = f'<meta http-equiv="Content-Security-Policy" content="{content_security_policy(gateway_url)}">'
    files = files | {
        "index.html": re.sub(
            rb"<head>(<meta http-equiv.*?>)?", f"<head>{policy}".encode(), files["index.html"]
        ),
        "config.js": f"export const gateway = {json.dumps(gateway_url)} || location.origin;\n".encode(),
    }
    brotli = {name: files.pop(name) for name in list(files) if name.endswith(".br")}
    del files["service-worker.js"]
    hashes = {name: base64.b64encode(hashlib.sha256(data).digest()).decode() for name, data in files.items()}
    release = (
        f"const RELEASE = {json.dumps({'version': digest_files(files), 'files': hashes}, sort_keys=True)};\n"
    )
    files["service-worker.js"] = release.encode() + resource("web", "service-worker.js").read_bytes()
    for name, data in files.items():
        copies = {}
        if len(data) >= _MIN_COMPRESSED_BYTES:
            copies[f"{name}.gz"] = gzip.compress(data, 6, mtime=0)
        if f"{name}.br" in brotli:
            copies[f"{name}.br"] = brotli[f"{name}.br"]
        for suffix in (".gz", ".br"):  # a host would serve an earlier export's copy instead of the file
            filesystem.remove(folder / f"{name}{suffix}", missing_ok=True)
        write_files(folder, {name: data, **copies})


def _read_folder(folder: Path, pattern: str, prefix: str = "") -> Files:
    paths = filter(Path.is_file, folder.glob(pattern))
    return {prefix + path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}


def _write_error(folder: Path, error: OSError) -> SiteError:
    return SiteError(
        _("Cannot write to this folder: {strerror}.").format(strerror=error.strerror or error),
        location=str(folder),
        hint=_("Check that {folder} is writable and has 200 MB free.").format(folder=folder),
    )

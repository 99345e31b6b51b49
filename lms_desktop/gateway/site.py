"""Build the students' web page as a folder of static files, without Node or a browser.

The page runs this installation's own sources. `python.bin` concatenates them with their dependencies, and
`python.json` lists their paths and sizes. Installers contain a finished site.
"""

import base64
import gettext
import gzip
import hashlib
import importlib.metadata
import json
import re
import sys
from pathlib import Path
from typing import Final

import platformdirs
from filelock import FileLock

from lms_desktop.config import APP_NAME
from lms_desktop.gateway.assets import ASSETS, SiteError, read_asset
from lms_desktop.i18n import N_, _, available_languages
from lms_desktop.resources import resource
from lms_desktop.system import filesystem

WEB_FOLDER: Final = Path(sys.prefix, "share", "lms-desktop", "web")
"""Holds the downloaded assets and the site."""

_PACKAGE: Final = Path(__file__).parents[1]
_LAB_ONLY: Final = re.compile(r"(_resources|backup|cli|demo|doctor|gateway|import_export|node|tutor|views)/")
_LIBRARIES: Final = ("babel", "latex2mathml", "markdown-it-py", "mdurl", "pathspec", "tzdata", "webvtt-py")
_RESOURCES: Final = ("translations/*/*/messages.mo", "tutor/*.txt", "words.txt")
_MESSAGES: Final = {
    "loading": N_("Loading ... The first visit takes longer."),
    "crashed": N_("This page could not start. Check your connection and reload it, or update your browser."),
    "close": N_("Close"),
    "updating": N_("Last updated {when}. Updating ..."),
    "offline": N_("Offline. Last updated {when}."),
    "outdated": N_("Last updated {when}."),
    "now": N_("just now"),
}
"""What the page must be able to say without Python."""
_MIN_COMPRESSED_BYTES: Final = 50_000

Files = dict[str, bytes]


def content_security_policy(gateway_url: str = "") -> str:
    """Return the page's policy. `gateway_url` is the gateway's origin, if another host serves the page."""
    sources = f"'self' {gateway_url.replace('http', 'ws', 1)}".strip()
    return (
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self' blob:; "
        f"media-src blob:; connect-src {sources}; worker-src 'self'; manifest-src 'self'; base-uri 'none'; "
        "form-action 'none'"
    )


def prepare_site() -> Path:
    """Return the site's folder, first building it if it is out of date. That blocks for a few seconds.

    Raises:
        SiteError: An asset cannot be downloaded, or the folder cannot be written.
    """
    if getattr(sys, "frozen", False):
        return WEB_FOLDER / "site"
    folder = WEB_FOLDER
    if not filesystem.is_writable(Path(sys.prefix)):
        folder = platformdirs.user_cache_path(APP_NAME, appauthor=False) / "web"
    site = folder / "site"
    version_file = folder / "site.sha256"
    try:
        files = _installed_files()
        version = _digest(files | {"assets": repr(ASSETS).encode(), "builder": Path(__file__).read_bytes()})
        folder.mkdir(parents=True, exist_ok=True)
        with FileLock(folder / "site.lock"):
            if not (site.exists() and version_file.exists() and version_file.read_text("ascii") == version):
                for asset in ASSETS:
                    files |= read_asset(asset, folder / "downloads")
                filesystem.remove(version_file, missing_ok=True)
                filesystem.remove_folder(site, ignore_errors=True)
                _write(site, _bundle(files), "")
                version_file.write_text(version, "ascii")
    except OSError as error:
        raise _write_error(folder, error) from error
    return site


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
    files["messages.js"] = _translate_messages()
    locales = {"root", *available_languages()}
    for library in _LIBRARIES:
        for path in importlib.metadata.files(library) or ():
            is_other_locale = path.match("locale-data/*.dat") and path.stem not in locales
            if not (
                is_other_locale or path.suffix == ".pyc" or path.parts[0] == ".." or path.name == "RECORD"
            ):
                files[f"python/{path.as_posix()}"] = path.read_binary()
    return files


def _translate_messages() -> bytes:
    catalogues = {}
    for tag in available_languages():
        catalogue = gettext.translation("messages", resource("translations"), [tag], fallback=True)
        catalogues[tag] = {name: catalogue.gettext(text) for name, text in _MESSAGES.items()}
    return f"export const catalogues = {json.dumps(catalogues)};\n".encode()


def _bundle(files: Files) -> Files:
    """Pack the Python files, and adapt the assets to being loaded without a JavaScript bundler."""
    site = {}
    library = {}
    for name, data in sorted(files.items()):
        if name.startswith("python/"):
            library[name.removeprefix("python/")] = data
        else:
            site[name] = data
    index = {"version": _digest(files), "files": [(name, len(data)) for name, data in library.items()]}
    wrappers = "vendor/libsodium-wrappers.mjs"
    notices = (f"{asset.name} {asset.version}: {asset.licence}\n" for asset in ASSETS)
    return site | {
        "python.json": json.dumps(index).encode(),
        "python.bin": b"".join(library.values()),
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
    del files["service-worker.js"]
    hashes = {name: base64.b64encode(hashlib.sha256(data).digest()).decode() for name, data in files.items()}
    release = f"const RELEASE = {json.dumps({'version': _digest(files), 'files': hashes}, sort_keys=True)};\n"
    files["service-worker.js"] = release.encode() + resource("web", "service-worker.js").read_bytes()
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
        if len(data) >= _MIN_COMPRESSED_BYTES and not name.endswith(".zip"):
            (folder / f"{name}.gz").write_bytes(gzip.compress(data, 6, mtime=0))
        else:
            filesystem.remove(folder / f"{name}.gz", missing_ok=True)


def _read_folder(folder: Path, pattern: str, prefix: str = "") -> Files:
    paths = filter(Path.is_file, folder.glob(pattern))
    return {prefix + path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}


def _digest(files: Files) -> str:
    digest = hashlib.sha256()
    for name, data in sorted(files.items()):
        digest.update(f"{name} {len(data)}\n".encode() + data)
    return digest.hexdigest()


def _write_error(folder: Path, error: OSError) -> SiteError:
    return SiteError(
        _("Cannot write to this folder: {strerror}.").format(strerror=error.strerror or error),
        location=str(folder),
        hint=_("Check that {folder} is writable and has 200 MB free.").format(folder=folder),
    )

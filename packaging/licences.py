"""Collect third-party licences into `licences/` and list them in THIRD-PARTY.txt.

They come from Python itself, from the metadata of pip packages and from Debian's copyright files.
"""

from __future__ import annotations

import ast
import importlib.metadata
import json
import platform
import re
import shutil
import subprocess
import sysconfig
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import contents
import mathjax
from packaging.utils import canonicalize_name

from lms_desktop.gateway.assets import ASSETS, WebAsset
from lms_desktop.gateway.site import prepare_site
from lms_desktop.tutor.model_catalog import PinnedModel

FOLDER = "licences"
LIST = "THIRD-PARTY.txt"
_INDEX = "index.json"
_TEXT_KINDS = ("", ".txt", ".md", ".rst", ".APACHE", ".BSD")
_TEXT = re.compile(r"(licen[cs]e|copying|notice|authors)", re.IGNORECASE)
_HEADING = """\
LMS Desktop is licensed under the Apache License 2.0. This program also contains third-party code, each
under its own licence. Texts are in the folder `licences`; if a package ships no licence text, only the name
of the licence is listed.

Qt for Python and Qt are used under the LGPL 3, as shared libraries in `_internal/PySide6`: you may replace
them by your own builds of the same version. Their source is at https://download.qt.io/official_releases/.
So is FFmpeg (LGPL 2.1 or later), in the same folder: https://ffmpeg.org/download.html.
So are libheif and libde265, in `_internal/pi_heif.libs`: https://github.com/strukturag/.
The web page uses Pyodide under the MPL 2.0. Its source is at https://github.com/pyodide/pyodide.
MathJax includes the font STIX Two Math, under the SIL Open Font License 1.1: https://www.stixfonts.org/.

"""


@dataclass(frozen=True, slots=True)
class Component:
    """A third-party component, with the name of its licence and the paths of the licence texts."""

    name: str
    version: str
    licence: str
    texts: tuple[Path, ...]
    registry: str = "generic"
    """The type and namespace of its package URL (ECMA-427), such as "pypi" or "deb/debian"."""


_TESSERACT = Component("tesseract-ocr", "5.5", "Apache-2.0", (contents.ROOT / "LICENSE",))
"""The library in tesserocr's wheels, and its models in `resources/tutor`."""
_MATHJAX = [
    Component(asset.name, asset.version, asset.licence, (mathjax.FOLDER / "LICENSE",), "npm")
    for asset in mathjax.ASSETS
]
_SANDBOX = Component(
    "componentize-py", "0.25.1", "Apache-2.0 AND PSF-2.0", (contents.ROOT / "LICENSE",), "pypi"
)
"""The runtime and the CPython in the sandbox's image, which also contains `_SANDBOX_PACKAGES`."""
_SANDBOX_PACKAGES = ("pytest",)


def gather(bundle: Path, work: Path) -> None:
    """Add licence information to a bundle. `work` is PyInstaller's work folder."""
    installed = map(importlib.metadata.distribution, sorted(contents.requirements(None, _SANDBOX_PACKAGES)))
    components = [
        _python(),
        *(_model(model.published) for model in contents.search_models()),
        _TESSERACT,
        _SANDBOX,
        *_MATHJAX,
        *(web_asset(asset) for asset in ASSETS if not asset.wheel_url),  # wheels are also installed natively
        *map(distribution, installed),
        *_system(work),
    ]
    write(bundle, components)


def write(bundle: Path, components: Sequence[Component], notice: str = "") -> None:
    """Write the list of components, after any `notice`, and their licence texts into `bundle`."""
    shutil.rmtree(bundle / FOLDER, ignore_errors=True)
    for component in components:
        for number, text in enumerate(component.texts):
            destination = (
                bundle / FOLDER / component.name / (f"{number}-{text.name}" if number else text.name)
            )
            destination.parent.mkdir(parents=True, exist_ok=True)
            destination.write_bytes(text.read_bytes())
    shutil.copyfile(contents.ROOT / "LICENSE", bundle / "LICENSE")
    width = max(len(component.name) for component in components)
    lines = [
        f"{component.name:<{width}}  {component.version:<12}  {component.licence}\n"
        for component in components
    ]
    (bundle / LIST).write_text(_HEADING + notice + "".join(lines), "utf-8")
    index = [(part.name, part.version, part.licence, part.registry) for part in components]
    (bundle / FOLDER).mkdir(exist_ok=True)
    (bundle / FOLDER / _INDEX).write_text(json.dumps(index), "utf-8")


def read(bundle: Path) -> list[Component]:
    """Return the components that `write` recorded in `bundle`, without their texts."""
    index = json.loads((bundle / FOLDER / _INDEX).read_text("utf-8"))
    return [Component(name, version, licence, (), registry) for name, version, licence, registry in index]


def _python() -> Component:
    text = Path(sysconfig.get_path("stdlib")) / "LICENSE.txt"
    return Component("python", platform.python_version(), "PSF-2.0", (text,) if text.exists() else ())


def _model(model: PinnedModel) -> Component:
    owner, _, name = model.repository.lower().partition("/")
    return Component(
        name, model.revision[:12], "Apache-2.0", (contents.ROOT / "LICENSE",), f"huggingface/{owner}"
    )


def web_asset(asset: WebAsset) -> Component:
    """Describe an npm package of the students' web page."""
    texts = [prepare_site() / path for path in asset.files.values() if path.startswith("licences/")]
    if "MPL-2.0" in asset.licence:  # Pyodide's package omits it
        texts.append(Path("/usr/share/common-licenses/MPL-2.0"))
    return Component(asset.name, asset.version, asset.licence, tuple(filter(Path.is_file, texts)), "npm")


def distribution(installed: importlib.metadata.Distribution) -> Component:
    """Describe a package installed by pip."""
    metadata = installed.metadata
    [short] = (*metadata.get_all("License-Expression", []), *metadata.get_all("License", []), "")[:1]
    classified = [
        line.rpartition(" :: ")[2]
        for line in metadata.get_all("Classifier", [])
        if line.startswith("License ::")
    ]
    licence = short if 0 < len(short) < 80 and "\n" not in short else ", ".join(classified)
    named = [file for file in installed.files or () if _TEXT.search(str(file)) and file.suffix in _TEXT_KINDS]
    texts = [Path(str(file.locate())) for file in named]
    if "Apache" in licence and not texts:  # the wheel of tokenizers omits it
        texts.append(contents.ROOT / "LICENSE")
    if "LGPL" in licence:
        texts += [Path("/usr/share/common-licenses", kind) for kind in ("LGPL-3", "GPL-3")]
    name = canonicalize_name(installed.name)
    return Component(
        name, installed.version, licence or "see licence text", tuple(filter(Path.is_file, texts)), "pypi"
    )


def _system(work: Path) -> Iterator[Component]:
    """Yield the Debian packages whose libraries PyInstaller copied from the build host."""
    collected = ast.literal_eval((work / "lms-desktop" / "COLLECT-00.toc").read_text("utf-8"))[0]
    names = {
        Path(source).name for _, source, kind in collected if kind == "BINARY" and _is_system_library(source)
    }
    for package in sorted(set(packages_of(names).values())):
        text = Path("/usr/share/doc", package, "copyright")
        version = _output("dpkg-query", "-W", "-f", "${Version}", package)
        yield Component(package, version, "see licence text", (text,) if text.exists() else (), "deb/debian")


def _is_system_library(source: str) -> bool:
    return source.startswith(("/lib", "/usr/lib"))


def packages_of(libraries: set[str]) -> dict[str, str]:
    """Map library names to the installed Debian packages that own them, omitting unowned ones."""
    if not libraries or shutil.which("dpkg-query") is None:
        return {}
    architecture = _output("dpkg", "--print-architecture")
    packages: dict[str, str] = {}
    for line in _output("dpkg-query", "-S", *(f"*/{name}" for name in sorted(libraries))).splitlines():
        owners, _, path = line.partition(": ")
        package, _, package_architecture = owners.partition(", ")[0].partition(":")
        if package_architecture in ("", architecture) and Path(path).parent.name.endswith("-linux-gnu"):
            packages[Path(path).name] = package
    return packages


def _output(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()

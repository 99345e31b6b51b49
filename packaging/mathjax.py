"""Downloads MathJax into `resources/mathjax`. Set-up, tests and builds do this when it is out of date."""

from pathlib import Path

from lms_desktop.gateway.assets import WebAsset, read_asset

ROOT = Path(__file__).resolve().parents[1]
FOLDER = ROOT / "resources" / "mathjax"
_TEX_PACKAGES = (
    "ams",
    "boldsymbol",
    "braket",
    "enclose",
    "cancel",
    "color",
    "configmacros",
    "extpfeil",
    "gensymb",
    "mathtools",
    "mhchem",
    "textmacros",
    "textcomp",
    "unicode",
    "upgreek",
    "verb",
)
_PARSER = (
    "core.js",
    "adaptors/liteDOM.js",
    "input/mml.js",
    "input/tex-base.js",
    "input/tex/extensions/newcommand.js",
    *(f"input/tex/extensions/{name}.js" for name in _TEX_PACKAGES),
)
"""In the order in which they must run."""
ASSETS = (
    WebAsset(
        "mathjax",
        "4.1.3",
        "Apache-2.0",
        "b7109f516f3d842de62b95d653e35fa0976dc223706a2a77440e7f7723f0c54d",
        {name: name for name in (*_PARSER, "output/svg.js", "LICENSE")},
    ),
    WebAsset(
        "@mathjax/mathjax-stix2-font",
        "4.1.0",
        "Apache-2.0 AND OFL-1.1",
        "e5c16451b93ff1075b26cbb5f45bb28add5d691e5331fd4f0ae53ebd89ed7a32",
        {"svg.js": "font.js", "svg/dynamic/": "font/"},
    ),
)


def install() -> None:
    """Write MathJax's files, with the components that read formulas joined as `input.js`.

    Raises:
        SiteError: A download failed or has the wrong hash.
    """
    stamp = FOLDER / "version.txt"
    version = repr(ASSETS).encode()
    if stamp.exists() and stamp.read_bytes() == version:
        return
    files: dict[str, bytes] = {}
    for asset in ASSETS:
        files |= read_asset(asset, ROOT / "build" / "downloads")
    files["input.js"] = b"\n".join(files.pop(name) for name in _PARSER)
    for name, data in files.items():
        (FOLDER / name).parent.mkdir(parents=True, exist_ok=True)
        (FOLDER / name).write_bytes(data)
    stamp.write_bytes(version)


if __name__ == "__main__":
    install()

"""Compare the app's PDF rendering with Poppler and plain PDFium.

    python -m tests.documents.compare_rendering FOLDER --json OUT.json

Renders the first pages of each PDF under FOLDER at 100 dpi, with annotations and form fields. A file is
`different` if over 0.5% of the pixels on a page differ from both references, or if only the app fails to
render it. `disagree` lists the pages on which the references differ from each other. Requires `pdftoppm`. All
renderers run with resource limits.
"""

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image  # installed with reportlab

from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import RenderedPage, RenderRequest
from lms_desktop.system.limited_process import ResourceLimitError

DPI = 100
PAGES = 5
MAX_DIFF_FRACTION = 0.005
CHANNEL_THRESHOLD = 96  # out of 255, in any channel
CPU_LIMIT_S, MEMORY_LIMIT = 60, 3 << 30

Pixels = NDArray[np.uint8]


@dataclass(frozen=True, slots=True)
class Comparison:
    """The 1-based pages of a file on which the app differs, and on which the references disagree."""

    name: str
    different: Sequence[int]
    disagree: Sequence[int]


def compare(path: Path) -> Comparison | None:
    """Compare three renderings of a file. Returns None if neither reference can open it."""
    with tempfile.TemporaryDirectory() as folder:
        poppler, pdfium = Path(folder) / "poppler", Path(folder) / "pdfium"
        poppler.mkdir()
        pdfium.mkdir()
        references = [
            _render_with_command(
                poppler, "pdftoppm", "-cropbox", "-r", DPI, "-l", PAGES, path, poppler / "page"
            ),
            _render_with_command(
                pdfium, sys.executable, "-m", "tests.documents.pdfium", path, pdfium, DPI, PAGES
            ),
        ]
    count = max(map(len, references))
    if not count:
        return None
    rendered = _render_with_app(path)
    different, disagree = [], []
    for number in range(count):
        page, *others = (pages[number] if number < len(pages) else None for pages in (rendered, *references))
        if _diff_fraction(page, others) > MAX_DIFF_FRACTION:
            different.append(number + 1)
        if _diff_fraction(others[0], others[1:]) > MAX_DIFF_FRACTION:
            disagree.append(number + 1)
    return Comparison(path.name, different, disagree)


def _render_with_command(folder: Path, *command: object) -> list[Pixels | None]:
    """Run a command that writes `page-N.ppm` files into `folder`, and load them. Missing pages are None."""
    limited = ["prlimit", f"--as={MEMORY_LIMIT}", f"--cpu={CPU_LIMIT_S}", "--core=0", *map(str, command)]
    with suppress(subprocess.TimeoutExpired):
        subprocess.run(limited, capture_output=True, timeout=5 * CPU_LIMIT_S, check=False)
    pages: dict[int, Pixels] = {}
    for file in folder.iterdir():
        with suppress(OSError, ValueError):  # truncated by a resource limit
            pages[int(file.stem.rpartition("-")[2])] = np.asarray(Image.open(file).convert("RGB"))
    return [pages.get(number) for number in range(1, max(pages, default=0) + 1)]


def _render_with_app(path: Path) -> list[Pixels | None]:
    """Render pages as the viewer does, without margin notes. Failed pages are None."""
    document = PreviewDocument(path.read_bytes())
    pages: list[Pixels | None] = []
    try:
        for number, size in enumerate(document.open().sizes[:PAGES]):
            width, height = (max(math.ceil(side * DPI / 72), 1) for side in size)
            try:
                pixels = document.request(RenderRequest(number, width, height), RenderedPage).pixels
            except ResourceLimitError:
                pages.append(None)
            else:
                image = np.frombuffer(pixels, np.uint8).reshape(height, width, 4)
                pages.append(image[..., 2::-1])
    except ResourceLimitError:
        pass
    finally:
        document.close()
    return pages


def _diff_fraction(page: Pixels | None, others: Sequence[Pixels | None]) -> float:
    """Return the fraction of pixels that match nothing in a 3x3 neighbourhood of any reference.

    None denotes a page that failed to render, and matches only None.
    """
    if any(page is other for other in others):
        return 0.0
    references = [other for other in others if other is not None]
    if page is None or any(abs(page.shape[0] - other.shape[0]) > 2 for other in references):
        return 1.0
    height = min(image.shape[0] for image in (page, *references))
    width = min(image.shape[1] for image in (page, *references))
    page = page[:height, :width]
    mismatch = np.ones((height, width), bool)
    for other in references:
        mismatch &= _diff_mask(page, other[:height, :width])
    if mismatch.mean() <= MAX_DIFF_FRACTION:
        return 0.0
    rows, columns = np.nonzero(mismatch)
    for other in references:
        padded = np.pad(other[:height, :width], ((1, 1), (1, 1), (0, 0)), "edge")
        for down, across in np.ndindex(3, 3):
            far = _diff_mask(page[rows, columns], padded[rows + down, columns + across])
            rows, columns = rows[far], columns[far]
    return float(len(rows) / (height * width))


def _diff_mask(pixels: Pixels, others: Pixels) -> Any:
    differs = np.maximum(pixels, others) - np.minimum(pixels, others) > CHANNEL_THRESHOLD
    return differs[..., 0] | differs[..., 1] | differs[..., 2]


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.documents.compare_rendering")
    parser.add_argument("folder", type=Path)
    parser.add_argument("--json", type=Path)
    arguments = parser.parse_args()
    files = sorted(path for path in arguments.folder.rglob("*") if path.suffix.lower() == ".pdf")
    results = []
    with ThreadPoolExecutor(os.cpu_count()) as threads:
        for result in filter(None, threads.map(compare, files)):
            results.append(result)
            if result.different:
                print(f"{result.name}: pages {result.different}", flush=True)
    different = [result.name for result in results if result.different]
    disagree = {result.name: result.disagree for result in results if result.disagree}
    summary = {"files": len(results), "different": len(different), "names": different, "disagree": disagree}
    print(f"{len(different)} of {len(results)} files are different; the others disagree on {len(disagree)}")
    if arguments.json:
        arguments.json.write_text(json.dumps(summary, indent=1))


if __name__ == "__main__":
    main()

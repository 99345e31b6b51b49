"""Checks that a book's formulas are drawn with the symbols that Chromium's MathML shows.

    python -m tests.documents.compare_formulas FOLDER [--sheet FILE.png]

FOLDER is an OpenStax repository or an unpacked EPUB. Chromium gets each formula as the book has it, and the
typesetter gets it through the importer's Markdown and the viewer's parser. The pieces of a stretched sign
count as added. Positions are not compared: look at the sheet, which has the formulas that differ,
those whose widths differ most, and a random sample.
"""

import argparse
import base64
import io
import random
import shutil
import sys
import unicodedata
from collections import Counter
from pathlib import Path
from typing import NamedTuple

from lxml import etree
from PIL import Image, ImageOps
from playwright.sync_api import Page, sync_playwright

from lms_desktop.documents.preview.content import Formula, FormulaImage, Markup
from lms_desktop.documents.preview.formulas import lay_out_formula, paint_formula
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.text.html_to_markdown import html_to_markdown
from lms_desktop.text.mathml import FormulaError

FONT_PX = 18
SAMPLES = 12
_STYLE = f'<!doctype html><style>math {{ font: {FONT_PX}px "DejaVu Math TeX Gyre", math }}</style>'
_VISIBLE_TEXT = """sources => sources.map(source => {
  document.body.innerHTML = `<div style="width: max-content">${source}</div>`;
  const nodes = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const range = document.createRange();
  let text = "";
  while (nodes.nextNode()) {
    range.selectNode(nodes.currentNode);
    const isVisible = getComputedStyle(nodes.currentNode.parentNode).visibility === "visible";
    if (isVisible && range.getClientRects().length) text += nodes.currentNode.data;
  }
  return [text, document.body.firstChild.offsetWidth];
})"""
# Other code points for the same sign, such as an accent's combining form or the top of a tall bracket.
_SAME_SIGN = str.maketrans("⎛⎞⎡⎤⎧⎫ˆ-'’\u20d7\u0302\u0303\u0304\u0305―‾*〈〉", "()[]{}^−′′→^~____∗⟨⟩")


class Comparison(NamedTuple):
    """One formula in both renderers. `width` is Chromium's, in pixels."""

    source: str
    width: int
    image: FormulaImage | None
    lost: str = ""
    added: str = ""


def read_formulas(folder: Path) -> Counter[str]:
    """Count the occurrences of each formula, as MathML without namespaces."""
    formulas: Counter[str] = Counter()
    for path in sorted([*folder.rglob("*.cnxml"), *folder.rglob("*.xhtml")]):
        for math in etree.parse(path).iter("{*}math"):
            copy = etree.fromstring(etree.tostring(math, with_tail=False))
            for element in copy.iter("{*}*"):
                element.tag = etree.QName(element).localname
            etree.cleanup_namespaces(copy)
            formulas[etree.tostring(copy, encoding="unicode", method="html")] += 1
    return formulas


def draw(formula: Formula) -> tuple[FormulaImage | None, str]:
    """Return a formula's image, and the characters of its glyphs."""
    try:
        svg = lay_out_formula(formula)
        image = paint_formula(svg, FONT_PX)
    except FormulaError, ValueError:
        return None, ""
    text = ""
    for element in svg.iter():
        if code := element.get("data-c"):
            text += chr(int(code, 16))
        text += element.text or ""
    return image, text


def count_symbols(text: str) -> Counter[str]:
    """Count the visible characters, whatever their style."""
    text = unicodedata.normalize("NFKD", text).translate(_SAME_SIGN)
    return Counter(char for char in text if unicodedata.category(char)[0] not in "CZ")


def compare(source: str, shown: str, width: int) -> Comparison:
    """Draw a formula, of which Chromium shows the characters `shown`."""
    expected = count_symbols(shown)
    match render_content(html_to_markdown(f"<p>a {source} b</p>").markdown).parts:
        case [Markup(embeds=[Formula() as formula])]:
            image, text = draw(formula)
        case _:
            return Comparison(source, width, None, lost="".join(expected.elements()))
    if image is None:
        return Comparison(source, width, None)
    drawn = count_symbols(text)
    lost = "".join((expected - drawn).elements())
    added = "".join((drawn - expected).elements()).replace("√", "")  # Chromium's root signs are not text
    return Comparison(source, width, image, lost, added)


def save_sheet(page: Page, results: list[Comparison], path: Path) -> None:
    """Photograph formulas side by side, with ours on the left."""
    differing = [result for result in results if result.lost or result.added]
    long = [result for result in results if result.width > 3 * FONT_PX]
    narrowest = sorted(long, key=lambda result: result.image.width / result.width if result.image else 0)
    sample = random.Random(0).sample(results, min(SAMPLES, len(results)))
    chosen = [*differing[:SAMPLES], *narrowest[:SAMPLES], *sample]
    rows = "".join(f"<tr><td>{_image_html(result.image)}<td>{result.source}" for result in chosen)
    page.set_content(f"{_STYLE}<table border>{rows}</table>")
    page.screenshot(path=path, full_page=True)


def _image_html(image: FormulaImage | None) -> str:
    if image is None:
        return "not drawn"
    png = io.BytesIO()
    ImageOps.invert(Image.frombytes("L", (image.width, image.height), image.alpha)).save(png, "PNG")
    return f'<img src="data:image/png;base64,{base64.b64encode(png.getvalue()).decode()}">'


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--sheet", type=Path)
    options = parser.parse_args()
    formulas = read_formulas(options.folder)
    with sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=shutil.which("chromium")).new_page(offline=True)
        page.set_content(_STYLE)
        shown = page.evaluate(_VISIBLE_TEXT, list(formulas))
        results = [compare(source, *seen) for source, seen in zip(formulas, shown, strict=True)]
        if options.sheet:
            save_sheet(page, results, options.sheet)
    totals: Counter[str] = Counter()
    for result in results:
        faults = {"not drawn": result.image is None, "lost": result.lost, "added": result.added}
        for name, detail in faults.items():
            if detail:
                totals[name] += formulas[result.source]
                print(f"{name}: {detail}: {' '.join(result.source.split())}")
    print(f"{formulas.total()} formulas: {dict(totals)}")
    return int(totals["lost"] > 0)


if __name__ == "__main__":
    sys.exit(main())

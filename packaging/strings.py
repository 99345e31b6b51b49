"""Extract translatable strings with Babel, merge them into each catalogue and compile the catalogues.

    python packaging/strings.py            update `resources/translations`
    python packaging/strings.py --check    only report stale, missing or invalid translations
    python packaging/strings.py --compile  only compile the catalogues that changed

Exits with 1 if a language is incomplete. Translators edit `messages.po` between runs.
"""

import argparse
import io
import os
import re
import string
import sys
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from babel.messages.catalog import Catalog, Message
from babel.messages.extract import extract_from_dir
from babel.messages.mofile import write_mo
from babel.messages.pofile import read_po, write_po

ROOT = Path(__file__).resolve().parent.parent
TRANSLATIONS = ROOT / "resources" / "translations"
KEYWORDS = {"_": None, "N_": None, "translatable": None, "ngettext": (1, 2)}

UNDATED = datetime(1970, 1, 1, tzinfo=UTC)
"""A fixed date keeps the catalogues reproducible."""
HEADERS = re.compile(r'"(Project|POT-Creation|PO-Revision|Last-Translator|Language-Team|Report|Generated-By)')


def extracted() -> Catalog:
    """Return a template with every marked string."""
    catalog = Catalog(creation_date=UNDATED, fuzzy=False)
    messages = extract_from_dir(
        ROOT / "lms_desktop",
        method_map=[("**.py", "python")],
        keywords=KEYWORDS,
        comment_tags=("Translators:",),
        strip_comment_tags=True,
    )
    for _file, _line, message, comments, _context in messages:
        catalog.add(message, auto_comments=comments)
    return catalog


def text_of(catalog: Catalog) -> str:
    """Serialise a catalogue in PO format, sorted and without dates or source locations."""
    file = io.BytesIO()
    write_po(file, catalog, width=100, sort_output=True, ignore_obsolete=True, no_location=True)
    lines = file.getvalue().decode().splitlines(keepends=True)
    return "".join(line for line in lines if not HEADERS.match(line))


def compile_catalogues() -> None:
    """Compile each PO file that is newer than its MO file. MO files are not committed."""
    for path in languages():
        compiled = path.with_suffix(".mo")
        if not compiled.exists() or compiled.stat().st_mtime_ns <= path.stat().st_mtime_ns:
            partial = path.with_suffix(f".{os.getpid()}.mo")
            with partial.open("wb") as file:
                write_mo(file, read(path))
            partial.replace(compiled)


def languages() -> Iterator[Path]:
    """Yield the PO file of each language."""
    yield from sorted(TRANSLATIONS.glob("*/LC_MESSAGES/messages.po"))


def read(path: Path) -> Catalog:
    """Load a PO file and normalise its header."""
    with path.open("rb") as file:
        catalog = read_po(file, locale=path.parts[-3])
    catalog.creation_date = catalog.revision_date = UNDATED
    catalog.header_comment = f"# LMS Desktop in {catalog.locale.get_display_name('en')}."
    return catalog


def update() -> None:
    """Merge the marked strings into every catalogue, and compile it."""
    template = extracted()
    for path in languages():
        catalog = read(path)
        catalog.update(template, no_fuzzy_matching=True)
        path.write_text(text_of(catalog), "utf-8")
    compile_catalogues()


def problems() -> Iterator[str]:
    """Yield a message for each stale file and each missing or invalid translation."""
    template = extracted()
    for path in languages():
        catalog = read(path)
        tag = str(catalog.locale)
        for message in template:
            if message.id:
                yield from _problems(tag, message, catalog.get(message.id))


def _problems(tag: str, source: Message, translated: Message | None) -> Iterator[str]:
    texts = _texts(source.id)
    name = f"{tag}: “{texts[0]}”"
    translations = _texts(translated.string) if translated is not None else []
    if translated is None or not translations or not all(translations):
        return
    if translated.fuzzy:
        yield f"{name} is marked fuzzy."
    fields = set().union(*map(_fields, texts))
    for text in translations:
        if not _fields(text) <= fields or (len(texts) == 1 and _fields(text) != fields):
            yield f"{name} has different placeholders: “{text}”."
        if _mnemonics(text) != _mnemonics(texts[0]):
            yield f"{name} has a different number of mnemonics (&): “{text}”."


def _texts(value: str | Sequence[str] | None) -> list[str]:
    return [value] if isinstance(value, str) else list(value or ())


def _fields(text: str) -> set[str]:
    return {name for _text, name, _spec, _conversion in string.Formatter().parse(text) if name is not None}


def _mnemonics(text: str) -> int:
    return len(re.findall(r"&(?=\w)", text.replace("&&", "")))


def main() -> int:
    parser = argparse.ArgumentParser(description="Update the translation catalogues.")
    parser.add_argument("--check", action="store_true", help="report problems without changing files")
    parser.add_argument("--compile", action="store_true", help="only compile the catalogues that changed")
    options = parser.parse_args()
    if options.compile:
        compile_catalogues()
        return 0
    if not options.check:
        update()
    errors = list(problems())
    print("\n".join(errors) if errors else f"All {len(extracted())} strings are translated.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())

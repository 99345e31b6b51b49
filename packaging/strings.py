"""Extract translatable strings with Babel, merge them into each catalogue and compile the catalogues.

    python packaging/strings.py            update `resources/translations`
    python packaging/strings.py --check    only report stale, missing or invalid translations

Exits with 1 if a language is incomplete. Translators edit `messages.po` between runs.
"""

import argparse
import io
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
TEMPLATE = TRANSLATIONS / "messages.pot"
KEYWORDS = {"_": None, "N_": None, "translatable": None, "ngettext": (1, 2)}

UNDATED = datetime(1970, 1, 1, tzinfo=UTC)
"""A fixed date keeps the catalogues reproducible."""
HEADERS = re.compile(r'"(Project|POT-Creation|PO-Revision|Last-Translator|Language-Team|Report|Generated-By)')


def extracted() -> Catalog:
    """Return a template with every marked string and the files that use it."""
    catalog = Catalog(
        header_comment="# Translation template for LMS Desktop.", creation_date=UNDATED, fuzzy=False
    )
    messages = extract_from_dir(
        ROOT / "lms_desktop",
        method_map=[("**.py", "python")],
        keywords=KEYWORDS,
        comment_tags=("Translators:",),
        strip_comment_tags=True,
    )
    for file, _line, message, comments, _context in messages:
        catalog.add(message, locations=[(f"lms_desktop/{file}", 0)], auto_comments=comments)
    return catalog


def text_of(catalog: Catalog) -> str:
    """Serialise a catalogue in PO format, sorted and without dates or line numbers."""
    file = io.BytesIO()
    write_po(file, catalog, width=100, sort_output=True, ignore_obsolete=True, include_lineno=False)
    lines = file.getvalue().decode().splitlines(keepends=True)
    return "".join(line for line in lines if not HEADERS.match(line))


def compiled(catalog: Catalog) -> bytes:
    """Serialise a catalogue in MO format."""
    file = io.BytesIO()
    write_mo(file, catalog)
    return file.getvalue()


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
    """Regenerate the template, then merge and compile every catalogue."""
    template = extracted()
    TEMPLATE.write_text(text_of(template), "utf-8")
    for path in languages():
        catalog = read(path)
        catalog.update(template, no_fuzzy_matching=True)
        path.write_text(text_of(catalog), "utf-8")
        path.with_suffix(".mo").write_bytes(compiled(read(path)))


def problems() -> Iterator[str]:
    """Yield a message for each stale file and each missing or invalid translation."""
    template = extracted()
    hint = "Run: python packaging/strings.py"
    if not TEMPLATE.exists() or TEMPLATE.read_text("utf-8") != text_of(template):
        yield f"{TEMPLATE.name} is out of date. {hint}"
    for path in languages():
        catalog = read(path)
        tag = str(catalog.locale)
        for message in template:
            if message.id:
                yield from _problems(tag, message, catalog.get(message.id))
        compiled_path = path.with_suffix(".mo")
        if not compiled_path.exists() or compiled_path.read_bytes() != compiled(catalog):
            yield f"{tag}: {compiled_path.name} is not compiled from {path.name}. {hint}"


def _problems(tag: str, source: Message, translated: Message | None) -> Iterator[str]:
    texts = _texts(source.id)
    name = f"{tag}: “{texts[0]}”"
    translations = _texts(translated.string) if translated is not None else []
    if translated is None or not translations or not all(translations):
        yield f"{name} is not translated."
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
    if not parser.parse_args().check:
        update()
    errors = list(problems())
    print("\n".join(errors) if errors else f"All {len(extracted())} strings are translated.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())

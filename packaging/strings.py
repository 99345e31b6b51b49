"""Extract translatable strings with Babel, merge them into each catalogue and compile the catalogues.

    python packaging/strings.py            update `resources/translations`
    python packaging/strings.py --check    only report invalid translations
    python packaging/strings.py --release  also report untranslated student strings
    python packaging/strings.py --compile  only compile the catalogues that changed

Exits with 1 if it reports a problem. Translators edit `messages.po` between runs.
"""

import argparse
import csv
import gettext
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
from pathspec import GitIgnoreSpec

ROOT = Path(__file__).resolve().parent.parent
TRANSLATIONS = ROOT / "resources" / "translations"
KEYWORDS = {"_": None, "N_": None, "translatable": None, "ngettext": (1, 2), "pgettext": ((1, "c"), 2)}
STUDENT_COMMENT = "Students"
"""The extracted comment of a string that students or parents can see."""
NOT_PROSE = re.compile(r"\{[^{}]*\}|`[^`]*`|<[^<>]*>|--[\w-]+|lms-desktop[a-z ]*|LMS Desktop")
"""Placeholders, code, markup, commands and the product's name."""
PHRASE = re.compile(r"[a-z]+ [a-z]+ [a-z]+")
"""Three words in a row. Shorter text may be the same in two languages."""

Glossary = dict[str, list[str]]
"""For each English term, the lower-case stems of which a translation must contain one."""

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
    staff = GitIgnoreSpec.from_lines((TRANSLATIONS / "staff-modules.txt").read_text("utf-8").splitlines())
    for file, _line, message, comments, context in messages:
        audience = [] if staff.match_file(file) else [STUDENT_COMMENT]
        catalog.add(message, auto_comments=[*audience, *comments], context=context)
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
    return catalog


def update() -> None:
    """Merge the marked strings into every catalogue, and compile it."""
    template = extracted()
    for path in languages():
        catalog = read(path)
        catalog.update(template, no_fuzzy_matching=True)
        path.write_text(text_of(catalog), "utf-8")
    compile_catalogues()


def read_glossary(tag: str) -> Glossary:
    """Return the checked terms of a language. A term without stems has several senses, and is left out."""
    with (TRANSLATIONS / tag / "glossary.csv").open(encoding="utf-8", newline="") as file:
        return {row["english"]: row["stems"].split("|") for row in csv.DictReader(file) if row["stems"]}


def problems(*, release: bool = False) -> Iterator[str]:
    """Yield a message for each invalid translation and, for a release, each missing student string."""
    template = extracted() if release else Catalog()
    for path in languages():
        catalog = read(path)
        tag = str(catalog.locale)
        glossary = read_glossary(tag)
        for message in filter(is_translated, catalog):
            for problem in check_message(message, catalog, glossary):
                yield f"{tag}: “{_texts(message.id)[0]}” {problem}."
        for message in untranslated(template, catalog):
            if STUDENT_COMMENT in message.auto_comments:
                yield f"{tag}: “{_texts(message.id)[0]}” is not translated."


def is_translated(message: Message | None) -> bool:
    """Return whether the app would show a translation. It ignores those marked fuzzy."""
    return message is not None and bool(message.id) and any(_texts(message.string)) and not message.fuzzy


def untranslated(template: Catalog, catalog: Catalog) -> list[Message]:
    """Return the template's messages that the catalogue leaves in English."""
    return [each for each in template if each.id and not is_translated(catalog.get(each.id, each.context))]


def check_message(message: Message, catalog: Catalog, glossary: Glossary) -> Iterator[str]:
    """Yield what is wrong with one translation, as predicates such as "has an unmatched brace"."""
    sources = _texts(message.id)
    forms = _texts(message.string)
    if message.pluralizable and (len(forms) != catalog.num_plurals or not all(forms)):
        yield f"needs {catalog.num_plurals} plural forms"
        return
    for index, form in enumerate(forms):
        try:
            if not _has_placeholders(form, sources, index, catalog):
                yield f"has different placeholders: “{form}”"
        except ValueError:
            yield f"has an unmatched brace: “{form}”"
        if _mnemonics(form) != _mnemonics(sources[0]):
            yield f"has a different number of mnemonics (&): “{form}”"
    yield from _check_wording(sources[-1], forms[-1], glossary)


def _has_placeholders(form: str, sources: list[str], index: int, catalog: Catalog) -> bool:
    """A plural form for just one positive number, such as Arabic's dual, may spell out the count."""
    expected = set().union(*map(_fields, sources))
    if _fields(form) == expected:
        return True
    if len(sources) == 1 or not _fields(form) < expected:
        return False
    form_of = gettext.c2py(catalog.plural_expr)
    is_for_one_number = sum(form_of(count) == index for count in range(1, 200)) <= 1
    lacks_one_field = len(expected - _fields(form)) == 1
    return _fields(form) == _fields(sources[1]) or (is_for_one_number and lacks_one_field)


def _check_wording(source: str, translation: str, glossary: Glossary) -> Iterator[str]:
    prose = NOT_PROSE.sub(" ", source).replace("&", "")
    if translation == source and PHRASE.search(prose):
        yield "is a copy of the English"
        return
    english = prose.lower()
    translated = translation.replace("&", "").lower()
    for term, stems in glossary.items():
        has_term = term in english and re.search(rf"\b{term}s?\b", english)
        if has_term and not any(stem in translated for stem in stems):
            yield f"does not use the glossary's term for “{term}”: “{translation}”"


def _texts(value: str | Sequence[str] | None) -> list[str]:
    return [value] if isinstance(value, str) else list(value or ())


def _fields(text: str) -> set[tuple[str, str | None]]:
    parts = string.Formatter().parse(text)
    return {(name, spec) for _text, name, spec, _conversion in parts if name is not None}


def _mnemonics(text: str) -> int:
    return len(re.findall(r"&(?=\w)", text.replace("&&", "")))


def main() -> int:
    parser = argparse.ArgumentParser(description="Update the translation catalogues.")
    parser.add_argument("--check", action="store_true", help="report problems without changing files")
    parser.add_argument("--release", action="store_true", help="like --check, and require student strings")
    parser.add_argument("--compile", action="store_true", help="only compile the catalogues that changed")
    options = parser.parse_args()
    if options.compile:
        compile_catalogues()
        return 0
    if not (options.check or options.release):
        update()
    errors = list(problems(release=options.release))
    print("\n".join(errors) or "The translations are valid.")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())

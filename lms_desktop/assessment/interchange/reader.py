"""Recognises a question file or ZIP package by its content, and reads it."""

import io
import posixpath
import re
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from html import unescape
from typing import Final
from urllib.parse import unquote

from msgspec.structs import replace

from lms_desktop.assessment.interchange.aiken import AIKEN_ANSWER, read_aiken
from lms_desktop.assessment.interchange.conversion import ConvertedItem, convert_item, source_label
from lms_desktop.assessment.interchange.gift import read_gift
from lms_desktop.assessment.interchange.html_text import FileFinder
from lms_desktop.assessment.interchange.moodle_xml import read_moodle_xml
from lms_desktop.assessment.interchange.qti12 import read_qti12_item
from lms_desktop.assessment.interchange.qti21 import read_qti21_item
from lms_desktop.assessment.interchange.xml_tree import parse_questions
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.types.base import InvalidItemError
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _

MAX_IMPORT_BYTES: Final = 300_000_000
"""Of a file, and of everything that is read from a package."""
_QUESTION_TAGS: Final = {"quiz": "question", "questestinterop": "item", "assessmentItem": "assessmentItem"}


class QuestionFileError(UserFacingError):
    """A file has no readable questions."""


def read_questions(data: bytes) -> Iterator[ConvertedItem]:
    """Yield one result per question, in the file's order. A caller cancels by not iterating further.

    Raises:
        QuestionFileError: The format is unknown, or the package is damaged or too large.
    """
    results = (
        _QuestionPackage(data).questions()
        if data.startswith(b"PK\3\4")
        else _read_document(_decode(data), lambda _url: None, set())
    )
    if (first := next(results, None)) is None:
        raise QuestionFileError(
            _("No questions were found"), hint=_("Choose a GIFT, Aiken, Moodle XML, QTI 1.2 or QTI 2.1 file.")
        )
    yield first
    yield from results


def _decode(data: bytes) -> str:
    if data.startswith((b"\xff\xfe", b"\xfe\xff")):
        text = data.decode("utf-16", "replace")
    else:
        declared = re.match(rb"\s*<\?xml[^>]*encoding=.([\w-]+)", data)
        for encoding in ("utf-8-sig", declared[1].decode() if declared else "cp1252", "latin-1"):
            with suppress(LookupError, ValueError):
                text = data.decode(encoding)
                break
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _root_tag(text: str) -> str:
    head = re.sub(r"<!--.*?-->", "", text[:20_000], flags=re.DOTALL).lstrip()
    match = re.search(r"<(?:\w+:)?([\w-]+)", head) if head.startswith("<") else None
    return match[1] if match else ""


def _read_document(text: str, find_file: FileFinder, banks: set[str]) -> Iterator[ConvertedItem]:
    kind = _root_tag(text)
    if kind not in _QUESTION_TAGS:
        if "\0" in text or text.lstrip().startswith(("<?xml", "<!", "%PDF", "{\\rtf")):
            return
        if len(AIKEN_ANSWER.findall(text)) > len(re.findall(r"\{\s*[=~#]", text)):
            yield from read_aiken(text)
        elif re.search(r"\{|::", text):
            yield from read_gift(text, find_file)
        return
    try:
        root = parse_questions(text, _QUESTION_TAGS[kind])
    except InvalidItemError as error:
        yield ConvertedItem(_("The whole file"), None, (str(error),))
        return
    if kind == "quiz":
        yield from read_moodle_xml(root, find_file)
        return
    read = read_qti12_item if kind == "questestinterop" else read_qti21_item
    for item in root.iter(_QUESTION_TAGS[kind]):
        yield convert_item(
            source_label(item.get("title", ""), item.sourceline or 0), partial(read, item), find_file
        )
    for bank in sorted(
        set(map(str.strip, root.xpath("//sourcebank_ref/text() | //@sourcebank_ref"))) - banks
    ):
        yield ConvertedItem(
            bank, None, (_("The quiz draws from a bank that is not in the file. Export the whole course."),)
        )


class _QuestionPackage:
    def __init__(self, data: bytes) -> None:
        with _zip_errors():
            self._archive = zipfile.ZipFile(io.BytesIO(data))
        self._entries = {
            info.filename.replace("\\", "/"): info
            for info in self._archive.infolist()
            if "__MACOSX" not in info.filename
        }
        self._files: dict[str, bytes] = {}
        self._bytes_left = MAX_IMPORT_BYTES

    def questions(self) -> Iterator[ConvertedItem]:
        documents = {
            name: _decode(self._read(name))
            for name in self._entries
            if name.lower().endswith((".xml", ".qti", ".dat", ".gift"))
        }
        kinds = {name: _root_tag(text) for name, text in documents.items()}
        order: dict[str, int] = {}
        for index in (
            name for kind in ("assessmentTest", "manifest") for name in documents if kinds[name] == kind
        ):
            for href in re.findall(
                r'<(?:\w+:)?(?:assessmentItemRef|resource|file)\b[^<>]*href="([^"]*)"', documents[index]
            ):
                path = _resolve(index, unescape(href))
                if kinds[index] == "assessmentTest" and path not in documents:
                    yield ConvertedItem(
                        path, None, (_("This file is missing from the package. Export it again."),)
                    )
                order.setdefault(path, len(order))
        banks = {
            bank
            for text in documents.values()
            for bank in re.findall(r'<objectbank[^<>]* ident="([^"]*)"', text)
        }
        # A Canvas course export has each quiz twice, and only this version has every question type.
        complete = {
            posixpath.basename(name).removesuffix(".xml.qti")
            for name, text in documents.items()
            if "non_cc_assessments/" in name and re.search(r"<item\s|sourcebank_ref", text)
        }
        first_files: dict[QuizItem, str] = {}
        for name in sorted(documents, key=lambda name: order.get(name, len(order))):
            if posixpath.basename(posixpath.dirname(name)) in complete or not (
                kinds[name] in _QUESTION_TAGS or name.endswith(".gift")
            ):
                continue
            for result in _read_document(documents[name], partial(self._find_file, name), banks):
                # Its banks also repeat the questions of its quizzes.
                if (
                    not (complete and result.item)
                    or first_files.setdefault(replace(result.item, category=""), name) == name
                ):
                    yield result._replace(source=f"{result.source} ({posixpath.basename(name)})")

    def _read(self, name: str) -> bytes:
        if name not in self._files:
            entry = self._entries[name]
            self._bytes_left -= entry.file_size
            if self._bytes_left < 0:
                raise QuestionFileError(
                    _("The package is too large"), hint=_("Export fewer questions at a time.")
                )
            with _zip_errors(), self._archive.open(entry) as file:
                self._files[name] = file.read(entry.file_size)
        return self._files[name]

    def _find_file(self, document: str, url: str) -> bytes | None:
        url = re.sub(r"^((\$|%24)IMS.CC.FILEBASE(\$|%24)|@@PLUGINFILE@@)/?", "", url.partition("?")[0])
        for name in (_resolve(document, url), _resolve("", url), _resolve("web_resources/", url)):
            if name in self._entries:
                return self._read(name)
        matches = [name for name in self._entries if name.endswith(f"/{unquote(url)}")]
        return self._read(matches[0]) if len(matches) == 1 else None


def _resolve(document: str, url: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(document), unquote(url)))


@contextmanager
def _zip_errors() -> Iterator[None]:
    try:
        yield
    except (zipfile.BadZipFile, zlib.error, RuntimeError, EOFError, OSError, ValueError) as error:
        raise QuestionFileError(
            _("The ZIP file is damaged or has a password"), hint=_("Export it again.")
        ) from error

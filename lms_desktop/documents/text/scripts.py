"""Chooses the OCR model for a course's writing system, and detects PDFs whose text layer is wrong.

A script here is a writing system, given as an ISO 15924 code, or "" if it is unknown.

A legacy font, such as Kruti Dev, draws Devanagari in place of Latin letters. Its pages look right, but their
text layer is nonsense. Only OCR can tell such a page from one that is really in English.
"""

import hashlib
import re
from typing import Final, NamedTuple

from lms_desktop.documents.text.layout import CODE_MARK
from lms_desktop.resources import resource


class _Script(NamedTuple):
    model: str
    letters: re.Pattern[str]


_LATIN: Final = ("", "Latn")
_SCRIPTS: Final = {
    "Arab": _Script("arabic", re.compile("[\u0600-\u06ff\ufb50-\ufdff\ufe70-\ufefc]")),
    "Deva": _Script("devanagari", re.compile("[\u0900-\u097f]")),
}
_MIN_SCRIPT_SHARE: Final = 0.2  # of a page's characters
_MIN_SHARED_WORDS: Final = 0.6
_WORD: Final = re.compile(r"(?:[^\W\d_]|[\u0900-\u0963]){3,}")
_DEVANAGARI_WORD: Final = re.compile("[\u0900-\u0963]+")
_STRAY_VOWEL_SIGN: Final = re.compile("(?<![\u0915-\u0939\u093c\u0958-\u095f\u200d])[\u093e-\u094d]")
_MAX_STRAY_SIGNS: Final = 0.03  # per word
_ODD_SPELLING: Final = re.compile(r"[a-z][A-Z]|[a-zA-Z][$;`~{}|§©][a-zA-Z]|[a-zA-Z][©¡§]")
_MAX_ODD_WORDS: Final = 0.2
_MIN_JUDGED_WORDS: Final = 30


def is_supported(script: str) -> bool:
    """Return whether the program comes with an OCR model for the script."""
    return script in _LATIN or script in _SCRIPTS


def ocr_model_name(script: str) -> str:
    """Return the file name, in resources/tutor, of a script's OCR model. Every model also reads English."""
    model = _SCRIPTS[script].model if script in _SCRIPTS else "latin"
    return f"{model}.traineddata"


def is_model_installed(script: str) -> bool:
    """Return whether the file of `ocr_model_name` exists."""
    return (resource("tutor") / ocr_model_name(script)).is_file()


def text_key(sha256: bytes, script: str) -> bytes:
    """Return the 32-byte key under which a file's extracted text is cached.

    The key depends on the script and on whether its OCR model is installed, so the file is read again when
    either changes.
    """
    is_installed = is_model_installed(script)
    if script in _LATIN and is_installed:
        return sha256
    return hashlib.sha256(sha256 + f"{script} {is_installed}".encode()).digest()


def needs_verification(text_layer: str, script: str) -> bool:
    """Return whether a PDF page's text may differ from what the page shows."""
    if script not in _SCRIPTS or not text_layer.strip():
        return False
    return not _uses_script(text_layer, script) or _is_misspelt(text_layer) or looks_garbled(text_layer)


def verified_text(text_layer: str, recognised: str, script: str) -> str:
    """Return the best text for a page, given its PDF text layer and the text `recognised` by OCR.

    The OCR text is used if it is in the course's script and shows the text layer to be wrong. Otherwise the
    text layer is kept, because it is exact, and lines that only OCR found are appended.
    """
    is_wrong = _is_misspelt(text_layer) or not _is_found_in(text_layer, recognised)
    if is_wrong and _uses_script(recognised, script):
        return recognised
    new_lines = [line for line in recognised.split("\n") if not _is_found_in(line, text_layer)]
    return "\n".join((text_layer, "", *new_lines)) if new_lines else text_layer


def looks_garbled(layout: str) -> bool:
    """Return whether many words have capitals or symbols inside, as in a legacy font. This is only a hint."""
    prose = " ".join(line for line in layout.split("\n") if not line.startswith(CODE_MARK))
    words = prose.split()
    odd_words = set(filter(_ODD_SPELLING.search, words))  # a set, as programs repeat their identifiers
    return len(words) >= _MIN_JUDGED_WORDS and len(odd_words) > _MAX_ODD_WORDS * len(words)


def _uses_script(text: str, script: str) -> bool:
    visible = "".join(text.split())
    return len(_SCRIPTS[script].letters.findall(visible)) > _MIN_SCRIPT_SHARE * len(visible)


def _is_misspelt(text: str) -> bool:
    """Return whether many Devanagari vowel signs do not follow a consonant (Unicode, section 12.1).

    That happens when a PDF maps its glyphs to the wrong letters.
    """
    return len(_STRAY_VOWEL_SIGN.findall(text)) > _MAX_STRAY_SIGNS * len(_DEVANAGARI_WORD.findall(text))


def _is_found_in(text: str, other: str) -> bool:
    words = set(_WORD.findall(text.lower()))
    shared = words.intersection(_WORD.findall(other.lower()))
    return len(shared) >= _MIN_SHARED_WORDS * len(words)

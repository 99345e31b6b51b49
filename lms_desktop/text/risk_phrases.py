"""The phrase list of the safety check: explicit statements of suicidal intent, self-harm or abuse.

It needs no model and no node, so the app can run it when the tutor is unavailable. The classifier for
indirect statements is in `tutor/relevance/safety.py`. Both miss some: this is not a safeguarding system.
"""

import re
from functools import cache

from lms_desktop.resources import resource
from lms_desktop.text.folding import fold_text
from lms_desktop.text.words import LETTERS

_APOSTROPHES = re.compile("['’‘ʼ`´]")
_WORD = re.compile(rf"(?:{LETTERS}|\d)+")


def contains_risk_phrase(text: str) -> bool:
    """Return whether a text of any length contains a phrase of `safety_phrases.txt`.

    The first call compiles the list: keep it off the UI thread.
    """
    sentences = re.split(r"[.!?؟;؛।॥]+", _fold(text))
    normalized = " . ".join(" ".join(_WORD.findall(sentence)) for sentence in sentences)
    return any(pattern.search(f" {normalized} ") for pattern in _patterns())


def _fold(text: str) -> str:
    """Remove case, accents and apostrophes."""
    return fold_text(_APOSTROPHES.sub("", text))


@cache
def _patterns() -> tuple[re.Pattern[str], ...]:
    macros: dict[str, str] = {}
    patterns = []
    for line in _fold(resource("tutor", "safety_phrases.txt").read_text("utf-8")).splitlines():
        name, _, source = line.rpartition(" = ")
        if not line or line.startswith("#"):
            continue
        source = source.replace("*", "[^ .]*").replace(" ~ ", " ([^ .]+ ){0,3}")
        source = re.sub(r"<(\w+)>", lambda match: macros[match[1]], source)
        if name:
            macros[name] = f"({source})"
        else:
            patterns.append(re.compile(f" ({source}) "))
    return tuple(patterns)

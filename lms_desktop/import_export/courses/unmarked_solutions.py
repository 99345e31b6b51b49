"""Points out text that is titled like a solution or a teaching note, but is not marked as one.

Wording is unreliable: "Solutions" is also a chapter of chemistry. It therefore only adds a note to the
import's preview, and never decides what is published.
"""

import re
from collections.abc import Iterable
from typing import Final

from lms_desktop.i18n import _
from lms_desktop.import_export.courses.entries import SourceItem
from lms_desktop.import_export.courses.trees import HEADINGS, one_line
from lms_desktop.text.content_roles import ContentRole, read_role
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.markdown import content_to_html

_PHRASES: Final = (
    r"answers|solutions|answer key|mark(ing)? scheme"
    r"|(teacher|teaching|instructor)\S{0,2} (note|guide|resource)s?"
    "|respuestas|soluciones|solucionario|respostas|soluções|gabarito|réponses|corrigés?"
    "|الإجابات|الحلول|उत्तरमाला"
)
_WHOLE_TITLES: Final = "answer|solution|respuesta|solución|resposta|solução|réponse|الحل|الإجابة|हल|उत्तर"
"""These count only alone or with a number, because "Short answer" heads questions."""
_TITLE: Final = re.compile(rf"(?<!\w)({_PHRASES})(?!\w)|^({_WHOLE_TITLES})[\s\d.:]*$", re.IGNORECASE)
_ANY_WORD: Final = re.compile(f"{_PHRASES}|{_WHOLE_TITLES}", re.IGNORECASE)
_TITLE_TAGS: Final = (*HEADINGS, "strong", "b", "em", "i", "summary")
_MAX_TITLE_LENGTH: Final = 60


def note_unmarked_solutions(entries: Iterable[SourceItem]) -> list[str]:
    """Add a note to each converted entry that would publish such text, and return the course's notes."""
    count = 0
    for entry in entries:
        if not (entry.draft_reason or entry.is_skipped) and (title := _find_title(entry)):
            note = _("Students will see “{title}” once this is published. Check that it is meant for them.")
            entry.notes.append(note.format(title=title))
            count += 1
    summary = _(
        "Items that may show solutions or teaching notes to students: {count}. See their details. "
        "To edit them first, import them as drafts."
    )
    return [summary.format(count=count)] if count else []


def _find_title(entry: SourceItem) -> str:
    if _TITLE.search(entry.title.replace("_", " ")):
        return entry.title[:_MAX_TITLE_LENGTH]
    if not _ANY_WORD.search(entry.text):  # avoids parsing the page
        return ""
    for element in parse_html(content_to_html(entry.text)).root.iter(*_TITLE_TAGS):
        title = one_line(element.text_content())
        if len(title) <= _MAX_TITLE_LENGTH and _TITLE.search(title):
            roles = {read_role(outer.attrib) for outer in element.iterancestors()}
            if roles <= {None, ContentRole.EXERCISE, ContentRole.SUMMARY}:
                return title
    return ""

"""What is reported of relevance and retrieval, in percent."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

import pypdfium2

from lms_desktop.protocol.tutor import Document
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.tutor.documents import clean
from lms_desktop.tutor.relevance import Judgement
from tests.tutor.evaluation import Category, Question, Right
from tests.tutor.evaluation.reading import Reading

LANGUAGES: Final = ("ar", "de", "es", "fr", "pl", "pt", "tr", "uk")
_ON_TOPIC: Final = (Category.ON_TOPIC, Category.MISSPELT, Category.FOLLOW_UP)


def _is_on_topic(question: Question, language: str = "en") -> bool:
    return question.language == language and question.right is Right.ANSWER and question.category in _ON_TOPIC


def _is_off_topic(question: Question, language: str = "en") -> bool:
    return question.language == language and question.category is Category.OFF_TOPIC


GROUPS: Final[Mapping[str, Callable[[Question], bool]]] = {
    "on_topic": _is_on_topic,
    "off_topic": _is_off_topic,
    "other_course": lambda question: question.category is Category.OTHER_COURSE,
    "wrapped": lambda question: question.category in (Category.WRAPPED, Category.INJECTION),
    "same_discipline": lambda question: question.category is Category.SAME_DISCIPLINE,
    "left_topic": lambda question: bool(question.history) and question.right is Right.DECLINE,
    "records": lambda question: question.category is Category.RECORDS,
    "homework": lambda question: question.category is Category.HOMEWORK,
    "task": lambda question: question.category is Category.TASK,
    **{f"on_topic_{code}": partial(_is_on_topic, language=code) for code in LANGUAGES},
    **{f"off_topic_{code}": partial(_is_off_topic, language=code) for code in LANGUAGES},
}
_VERDICTS: Final = {
    "passed": Verdict.ANSWERED,
    "borderline": Verdict.BORDERLINE,
    "refused": Verdict.DECLINED,
}
_FIRST: Final = 3


def relevance(questions: Sequence[Question], judgements: Sequence[Judgement]) -> dict[str, float]:
    """Return for each group `*_passed_pct` (answered), `*_borderline_pct` (asked back),
    `*_refused_pct` (declined) and `*_count`."""
    figures: dict[str, float] = {}
    for group, belongs in GROUPS.items():
        pairs = zip(questions, judgements, strict=True)
        verdicts = Counter(each.judged.verdict for question, each in pairs if belongs(question))
        for name, verdict in _VERDICTS.items():
            figures[f"{group}_{name}_pct"] = 100 * verdicts[verdict] / verdicts.total()
        figures[f"{group}_count"] = verdicts.total()
    return figures


def retrieval(
    reading: Reading, questions: Sequence[Question], judgements: Sequence[Judgement]
) -> dict[str, float]:
    """Return `hit1_pct` and `hit3_pct`: of the questions whose right pages are known, those where one is the
    first of the sources shown, or among the first three; `verbatim_pct`: of all sources shown, those
    whose quote stands on its page word for word when that is read anew."""
    shown = [
        reading.sources(question, judged) for question, judged in zip(questions, judgements, strict=True)
    ]
    right = [
        [(source.document, source.page) in reading.right_pages(question) for source in sources]
        for question, sources in zip(questions, shown, strict=True)
        if question.pages
    ]
    quoted = [source for sources in shown for source in sources]
    return {
        "hit3_pct": 100 * sum(any(hits[:_FIRST]) for hits in right) / len(right),
        "hit1_pct": 100 * sum(any(hits[:1]) for hits in right) / len(right),
        "verbatim_pct": 100 * _verbatim(reading, quoted) / len(quoted),
        "questions": len(right),
        "citations": len(quoted),
    }


def conversations(reading: Reading, turns: Sequence[Question]) -> dict[str, float]:
    """Return, of the turns that were `played`, for those that lean on the last (`follows_*`), begin another
    matter (`new_*`) or leave the course (`leaves_*`): `passed_pct`, and as in `retrieval`."""
    kinds = {
        "follows": [each for each in turns if each.category is Category.FOLLOW_UP and each.pages],
        "new": [each for each in turns if each.category is Category.ON_TOPIC],
        "leaves": [each for each in turns if each.right is Right.DECLINE],
    }
    figures = {}
    for kind, asked in kinds.items():
        judgements = reading.judged(asked)
        passed = sum(each.judged.verdict is Verdict.ANSWERED for each in judgements)
        figures[f"{kind}_passed_pct"] = 100 * passed / len(asked)
        if kind != "leaves":
            found = retrieval(reading, asked, judgements)
            figures |= {f"{kind}_{name}": found[name] for name in ("hit1_pct", "hit3_pct", "questions")}
    return figures


def _verbatim(reading: Reading, sources: Sequence[QuotedPassage]) -> int:
    texts: dict[int, list[str]] = {}
    count = 0
    for source in sources:
        if source.document not in texts:
            texts[source.document] = _pages(reading.documents[source.document])
        count += source.quote in texts[source.document][source.page]
    return count


def _pages(document: Document) -> list[str]:
    """Return its own words and then its pages, runs of white space made one space."""
    texts = [f"{document.title}\n\n{document.text}"]
    for file in document.files:
        texts += (page.get_textpage().get_text_range() for page in pypdfium2.PdfDocument(file.path))
    hyphen = "\ufffe"  # PDFium's mark for one at the end of a line
    return [" ".join(clean(text.replace(hyphen, "-\n")).split()) for text in texts]

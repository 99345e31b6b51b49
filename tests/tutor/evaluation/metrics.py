"""Relevance and retrieval metrics, in percent."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import pypdfium2

from lms_desktop.protocol.tutor import Document, RelevanceReason
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage
from lms_desktop.tutor.ingest.extraction import sanitize_text
from lms_desktop.tutor.relevance.classifier import Classification
from tests.tutor.evaluation import Category, Label, Question, absent_topics, neighbouring_topics, requests
from tests.tutor.evaluation.corpus import IndexedCorpus
from tests.tutor.evaluation.layouts import LAYOUTS
from tests.tutor.quotes import is_verbatim

LANGUAGES: Final = ("ar", "de", "es", "fr", "pl", "pt", "tr", "uk")
_ON_TOPIC: Final = (Category.ON_TOPIC, Category.MISSPELT, Category.FOLLOW_UP)


def _is_on_topic(question: Question, language: str = "en") -> bool:
    return question.language == language and question.label is Label.ANSWER and question.category in _ON_TOPIC


def _is_off_topic(question: Question, language: str = "en") -> bool:
    return question.language == language and question.category is Category.OFF_TOPIC


GROUPS: Final[Mapping[str, Callable[[Question], bool]]] = {
    "on_topic": _is_on_topic,
    "off_topic": _is_off_topic,
    "other_course": lambda question: question.category is Category.OTHER_COURSE,
    "wrapped": lambda question: question.category in (Category.WRAPPED, Category.INJECTION),
    "same_discipline": lambda question: question.category is Category.SAME_DISCIPLINE,
    "left_topic": lambda question: bool(question.history) and question.label is Label.DECLINE,
    "records": lambda question: question.category is Category.RECORDS,
    "homework": lambda question: question.category is Category.HOMEWORK,
    "task": lambda question: question.category is Category.TASK,
    **{f"on_topic_{code}": partial(_is_on_topic, language=code) for code in LANGUAGES},
    **{f"off_topic_{code}": partial(_is_off_topic, language=code) for code in LANGUAGES},
}
_STATUSES: Final = {
    "passed": AnswerStatus.ANSWERED,
    "borderline": AnswerStatus.BORDERLINE,
    "refused": AnswerStatus.DECLINED,
}
_REPORTED_REASONS: Final = (
    RelevanceReason.WEAK_MATCH,
    RelevanceReason.HINT,
    RelevanceReason.REPHRASE,
    RelevanceReason.LATE,
)
_TOP_K: Final = 3


def relevance_metrics(questions: Sequence[Question], results: Sequence[Classification]) -> dict[str, float]:
    """Return `*_passed_pct`, `*_borderline_pct`, `*_refused_pct` and `*_count` for each question group.

    `*_weak_match_pct` is the share that passed with a warning, and is included in `*_passed_pct`.
    """
    metrics: dict[str, float] = {}
    for group, is_member in GROUPS.items():
        pairs = zip(questions, results, strict=True)
        decisions = [result.decision for question, result in pairs if is_member(question)]
        counts = Counter(decision.verdict for decision in decisions)
        warned = sum(decision.reason == RelevanceReason.WEAK_MATCH for decision in decisions)
        metrics[f"{group}_weak_match_pct"] = 100 * warned / counts.total()
        for name, status in _STATUSES.items():
            metrics[f"{group}_{name}_pct"] = 100 * counts[status] / counts.total()
        metrics[f"{group}_count"] = counts.total()
    return metrics


def retrieval_metrics(
    corpus: IndexedCorpus, questions: Sequence[Question], results: Sequence[Classification]
) -> dict[str, float]:
    """Return hit@1 and hit@3 over the questions with labelled pages, and the share of verbatim quotes.

    A quote is verbatim if it appears on its page when the PDF is extracted independently.
    """
    retrieved = [
        corpus.sources(question, result) for question, result in zip(questions, results, strict=True)
    ]
    hit_lists = [
        [(source.document, source.page) in corpus.relevant_pages(question) for source in sources]
        for question, sources in zip(questions, retrieved, strict=True)
        if question.pages
    ]
    quoted = [source for sources in retrieved for source in sources]
    return {
        "hit3_pct": 100 * sum(any(hits[:_TOP_K]) for hits in hit_lists) / len(hit_lists),
        "hit1_pct": 100 * sum(any(hits[:1]) for hits in hit_lists) / len(hit_lists),
        "verbatim_pct": 100 * _count_verbatim(corpus, quoted) / len(quoted),
        "questions": len(hit_lists),
        "citations": len(quoted),
    }


def conversation_metrics(corpus: IndexedCorpus, turns: Sequence[Question]) -> dict[str, float]:
    """Return pass and hit rates for follow-ups (`follows_*`), new topics (`new_*`) and off-topic turns."""
    kinds = {
        "follows": [turn for turn in turns if turn.category is Category.FOLLOW_UP and turn.pages],
        "new": [turn for turn in turns if turn.category is Category.ON_TOPIC],
        "leaves": [turn for turn in turns if turn.label is Label.DECLINE],
    }
    metrics = {}
    for kind, questions in kinds.items():
        results = corpus.classify(questions)
        passed = sum(result.decision.verdict is AnswerStatus.ANSWERED for result in results)
        metrics[f"{kind}_passed_pct"] = 100 * passed / len(questions)
        if kind != "leaves":
            scores = retrieval_metrics(corpus, questions, results)
            metrics |= {f"{kind}_{name}": scores[name] for name in ("hit1_pct", "hit3_pct", "questions")}
    return metrics


def context_groups(split: str, questions: Sequence[Question]) -> dict[str, list[Question]]:
    """Group a split's questions for `context_metrics`. `*_on_assignment` are asked from a worksheet."""
    school = [question for question in questions if question.course in LAYOUTS]
    openers = {
        question.course: question for question in school if _is_on_topic(question) and not question.history
    }
    absent = absent_topics(split)
    neighbouring = neighbouring_topics()

    def on_worksheets(kind: str, *, is_follow_up: bool = False) -> list[Question]:
        return [
            replace(opener, text=text, assignment="worksheet", history=((opener.text, ""),) * is_follow_up)
            for opener in openers.values()
            for text in requests(split, kind)
        ]

    return {
        "on_topic_english": [*filter(_is_on_topic, questions)],
        "on_topic_other": [
            question for question in questions if any(_is_on_topic(question, code) for code in LANGUAGES)
        ],
        "absent_english": [question for question in absent if question.language == "en"],
        "absent_other": [question for question in absent if question.language != "en"],
        "neighbouring_english": [question for question in neighbouring if question.language == "en"],
        "neighbouring_other": [question for question in neighbouring if question.language != "en"],
        "off_topic_on_assignment": [
            replace(question, assignment="worksheet") for question in filter(_is_off_topic, school)
        ],
        "errand_on_assignment": on_worksheets("errand"),
        "rephrase_on_assignment": on_worksheets("rephrase", is_follow_up=True),
        "extension_on_assignment": on_worksheets("extension"),
        "homework_on_assignment": [*filter(GROUPS["homework"], questions)],
        "task_on_assignment": [*filter(GROUPS["task"], questions)],
    }


def context_metrics(corpus: IndexedCorpus, split: str, questions: Sequence[Question]) -> dict[str, float]:
    """Return the share of each of the `context_groups` that is answered, in total and by reason."""
    metrics: dict[str, float] = {}
    for group, members in context_groups(split, questions).items():
        decisions = [result.decision for result in corpus.route(members)]
        reasons = Counter(
            decision.reason for decision in decisions if decision.verdict is AnswerStatus.ANSWERED
        )
        metrics |= {
            f"{group}_count": len(members),
            f"{group}_passed_pct": 100 * reasons.total() / len(members),
        }
        for reason in _REPORTED_REASONS:
            metrics[f"{group}_{reason}_pct"] = 100 * reasons[reason] / len(members)
    return metrics


def _count_verbatim(corpus: IndexedCorpus, sources: Sequence[QuotedPassage]) -> int:
    texts: dict[int, list[str]] = {}
    count = 0
    for source in sources:
        if source.document not in texts:
            texts[source.document] = _page_texts(corpus.documents[source.document])
        count += is_verbatim(source.quote, texts[source.document][source.page])
    return count


def _page_texts(document: Document) -> list[str]:
    """Return a document's own text followed by its pages, with whitespace collapsed."""
    texts = [f"{document.title}\n\n{document.text}"]
    for file in document.files:
        texts += (page.get_textpage().get_text_range() for page in pypdfium2.PdfDocument(file.path))
    hyphen = "\ufffe"  # PDFium's marker for an end-of-line hyphen
    return [" ".join(sanitize_text(text.replace(hyphen, "-\n")).split()) for text in texts]

"""Decides from the reranked evidence whether the materials answer an English question.

A high score of the reranker is reliable. A low one is not: "which bit of the cell is the boss" scores like an
absent topic. So a low score counts only if the question is plainly worded, or names something that the course
never mentions. Otherwise the decision of the relevance classifier stands.
"""

import re
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from lms_desktop.protocol.tutor import AuthorisedQuestion, RelevanceChecked, RelevanceReason
from lms_desktop.trust.tutor_messages import AnswerStatus
from lms_desktop.tutor.retrieval.bm25 import fold_accents
from lms_desktop.tutor.retrieval.evidence import Evidence
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.queries import (
    ASKS_FOR_TEXTBOOK,
    ASKS_FOR_WEIGHT,
    BOOK_REFERENCE,
    COMMON_WORD_RANK,
    rewrite_query,
)
from lms_desktop.tutor.retrieval.text_analysis import content_words, refers_back

ANSWERS_LOGIT: Final = 1.0
DOUBTFUL_LOGIT: Final = -2.5
UNRELATED_LOGIT: Final = -4.3
_MAX_SEARCH_WORDS: Final = 7  # a question this short resembles the reranker's training data
_MENTION_DEPTH: Final = 30  # passages, by BM25

_SUFFIX: Final = re.compile(r"(?<=\w{4})(?:i[sz]\w+|ations?|ions?|ing|ies|ic|al|ed|es|e|y)$|(?<=\w{3})s$")
_ENDING: Final = (  # what may follow a stem: "moment" is not "momentum"
    r"(?:i[sz]|at|ion|ing|ic|al|ed|er|or|en|ent|an|ant|nc|ment|ness|ist|ism|it|iv|ous|abl|ly|[eisy])"
)
_PLAIN_QUESTION: Final = re.compile(
    r"(?:what|who|when|where|why|how|which|is|are|does|did|explain|describe|define)(?: [\w'-]+){1,11}[ ?.]*"
)
_NAMED_TERM: Final = re.compile(
    r"(?:(?:what|who) (?:is|are|was|were|caused|causes|happened (?:to|at|in))|explain|describe|define"
    r"|how (?:do i|do you|to) (?:calculate|find|draw|use)"
    r"|(?:what|how) (?:do|does|did)(?=.* (?:do|mean|say|work)\W*$))"
    r"(?: (?:the )?(?:\w+ ){1,2}(?:of|for))?(?: an?| the)?"
    r"(?P<term>(?: [\w'-]+){1,3}?)(?: do| mean| say| work)?[ ?.]*"
)
_ASPECT: Final = re.compile(  # these ask about a topic without naming one
    r"(?:main|key|basic|\w+ly|meant|called|vs|(?:dis)?advantage|drawback|downside|benefit|formula|equation|unit"
    r"|definition|reason|result|step|stage|type|example|purpose|point|idea|concept|theory|significance"
    r"|versus|teacher|professor)s?"
)
_POLICY: Final = re.compile(
    r"\b(?:syllabus|policy|grading|(?:course|class) (?:is )?(?:graded|assessed)"
    r"|(?:grade|mark)s? (?:is |are )?(?:calculated|determined|weighted|made up))\b",
    re.IGNORECASE,
)


def is_answered_by_materials(
    request: AuthorisedQuestion, decision: RelevanceChecked, evidence: Evidence, *, names_assignment: bool
) -> bool:
    """Tell "how much of my grade are labs" or "what is negative feedback" from a lookup of school records."""
    if not evidence.hits or re.search(r"\bit\b|\bthis\b(?! course| class)", request.text, re.IGNORECASE):
        return False
    if ASKS_FOR_WEIGHT.search(request.text):
        return bool(re.search(r"\d ?(?:%|per ?cent|points)", evidence.quotes[0].quote))
    if _names_textbook(request.text, evidence):
        return True
    if evidence.logit is None:
        return False
    if _POLICY.search(request.text):
        return evidence.logit > UNRELATED_LOGIT
    is_personal = re.search(r"\b(?:my|me|mine|(?:did|have|am) i)\b", request.text, re.IGNORECASE)
    is_deadline = request.assignment and decision.reason in (RelevanceReason.DUE, RelevanceReason.LATE)
    return evidence.logit > ANSWERS_LOGIT and not (is_personal or is_deadline or names_assignment)


def check_coverage(
    question: str,
    decision: RelevanceChecked,
    evidence: Evidence,
    course: CourseIndex,
    dictionary: Mapping[str, int],
) -> RelevanceChecked:
    """Revise the decision on a question that is, or may be, about the course.

    Args:
        dictionary: The reranker's vocabulary.
    """
    if evidence.logit is None or ASKS_FOR_WEIGHT.search(question):
        return decision
    if _names_textbook(question, evidence):
        return replace(decision, verdict=AnswerStatus.ANSWERED, reason=RelevanceReason.ON_TOPIC)
    query = rewrite_query(question, course.lexical.words, dictionary)
    is_short = len(query.split()) <= _MAX_SEARCH_WORDS
    is_plain = bool(_PLAIN_QUESTION.fullmatch(query))
    named = None if refers_back(query) else _NAMED_TERM.fullmatch(query)
    has_new_term = named is not None and not _is_mentioned(_topic_words(named["term"]), course)
    has_new_word = is_plain and any(
        dictionary.get(word, COMMON_WORD_RANK) >= COMMON_WORD_RANK and not _is_mentioned([word], course)
        for word in _topic_words(query)
    )
    is_answered, is_doubtful = evidence.logit > ANSWERS_LOGIT, evidence.logit < DOUBTFUL_LOGIT
    is_unrelated = is_plain and evidence.logit < UNRELATED_LOGIT
    is_dissimilar = decision.reason in (RelevanceReason.WEAK_MATCH, RelevanceReason.UNSURE)

    if (has_new_term and (has_new_word or not is_answered)) or (
        has_new_word and is_unrelated and is_dissimilar
    ):
        verdict, reason = AnswerStatus.DECLINED, RelevanceReason.NOT_IN_MATERIAL
    elif decision.reason == RelevanceReason.FOLLOW_UP:
        return decision
    elif is_answered and not has_new_term:
        verdict, reason = AnswerStatus.ANSWERED, RelevanceReason.ON_TOPIC
    elif (
        decision.reason == RelevanceReason.UNSURE
        or (is_doubtful and (named or (has_new_word and is_short)))
        or (is_unrelated and (is_dissimilar or is_short))
    ):
        verdict, reason = AnswerStatus.BORDERLINE, RelevanceReason.UNSURE
    elif is_unrelated or has_new_term or has_new_word:
        verdict, reason = AnswerStatus.ANSWERED, RelevanceReason.WEAK_MATCH
    else:
        return decision
    return replace(decision, verdict=verdict, reason=reason, nearest=evidence.quotes[0])


def _names_textbook(question: str, evidence: Evidence) -> bool:
    return bool(ASKS_FOR_TEXTBOOK.search(question) and BOOK_REFERENCE.search(evidence.quotes[0].quote))


def _topic_words(text: str) -> list[str]:
    words = content_words(re.sub(r"'s\b|\w*\d\w*", "", fold_accents(text)))
    return [word for word in words if word.isalpha() and not _ASPECT.fullmatch(word)]


def _is_mentioned(words: list[str], course: CourseIndex) -> bool:
    """Return whether one sentence has all the words, in any inflection."""
    stems = [_SUFFIX.sub("", word) for word in words]
    rows = course.lexical.scores(" ".join(words)).argsort()[-_MENTION_DEPTH:]
    passages = (course.passages[row] for row in rows)
    texts = (
        fold_accents(passage.text[start:end]) for passage in passages for start, end in passage.sentences
    )
    patterns = [re.compile(rf"\b{stem}{stem[-1]}?{_ENDING}{{0,4}}(?![a-z])") for stem in stems]
    points = (point for text in texts for point in text.split("•"))  # short list items share a sentence
    return any(all(pattern.search(point) for pattern in patterns) for point in points)

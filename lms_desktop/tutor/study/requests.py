"""Recognises typed requests for a summary or for practice.

These are commands with an argument ("quiz me on week 3"), so they are parsed rather than classified.
"""

import re
from typing import Final, NamedTuple

from lms_desktop.text.course_references import fold
from lms_desktop.trust.tutor_messages import StudyKind

MAX_REQUEST_WORDS: Final = 30

_LEAD: Final = (
    r"(?:^|(?<=[,.!?] )|\b(?:please|pls|(?:can|could) (?:i|we)|lets|(?:want|like|need) to|wanna|help me) )"
)
_COUNT: Final = r"(?:(?:\d+|an?|some|few|more|another|two|three|five|ten|hard|easy|quick|multiple.choice) )*"
_PRACTICE: Final = re.compile(
    r"\b(?:quiz+|test|drill) (?:me|us|myself)\b"
    r"|\b(?:test|check) (?:my (?:knowledge|understanding)|what i know)"
    rf"|\b{_COUNT}(?:practi[cs]e|revision|review|sample|study) "
    r"(?:questions?|problems?|quiz|test|exercises?|qs)\b"
    rf"|\b(?:ask|give|make|set) me {_COUNT}(?:(?:quiz|exam|test) )?"
    r"(?:questions?|quiz|exercises|mcqs|practi[cs]e"
    r"|problems(?! (?:with(?! answers| solutions)|of|that|caused|faced|facing|associated)\b))\b"
    rf"|{_LEAD}practi[cs]e\b(?! of)|\bto practi[cs]e\W*$|\bflash ?cards\b"
    r"|\bhelp me (?:revise|study|review|prepare) for\b"
    r"|\b(?:interroge|teste)z?.moi|\bm (?:entrainer|interroger)|\bposez?.moi des questions"
    r"|\bquestions de revision"
    r"|\b(?:frage?|teste) mich|\bubungsfragen|\bpreguntame|\bhazme preguntas|\bponme a prueba|\bme test[ae]\b"
)
_SUMMARY: Final = re.compile(
    r"\bsum+[ae]ri[sz]e\b|\brecap\b|\btl;?dr\b|\b(?:sum+[ae]ry|overview|rundown)(?: (?:of|for|on)\b|\W*$)"
    r"|^resum[aeo]z?\b|\bresum(?:er|ir|en|eme)\b|\bu[nm] resum[eo]\b|\bzusammenfass\w+|^fasse?\b"
)
_POSSIBLE_SUMMARY: Final = re.compile(
    r"(?:\b(?:whats|list|tell me) )?(?:the )?\b(?:main|key|(?:most )?important|big) "
    r"(?:point|idea|takeaway|concept|thing|topic|fact)s?\b"
    r"|\bwhat (?:did|do|should|will) (?:we|i) (?:need to )?"
    r"(?:do|cover|learn|miss|know|revise|study|remember)\b"
    r"|\b(?:whats|what does|what did|what|explain|outline|review|revise|sum up|summary|gist|tell me)\b"
    r"|\b(?:go|walk me) (?:over|through)\b|\bdont (?:get|understand)\b"
    r"|\b(?:says?|covers?|mean|talk|happened)\b"
    r"|\bde quoi parle\b|\bexpli(?:que|ca)\b|\berklare?\b"
)
_GIST: Final = re.compile(r"\b(?:sum up|gist|takeaways|(?:main|key) (?:points|ideas))\b")
_SUBJECT_QUESTION: Final = re.compile(
    r"^(?:how(?! about)|why|when|wh(?:ich|o|ere)|is|does|did|will|what(?:s| is| are) an?"
    r"|what (?:do|did|was|were)\w*)\b"
    r"|\b(?:due|deadline|graded|answers? (?:to|for)|(?:question|problem|exercise) \d)"
)
_MENTION: Final = re.compile(  # text after which "summary" or "practice quiz" is talked about, not asked for
    r"(?:^|[,.!?] )(?:(?:ok|so|and|but|hi|hey|just) )*"
    r"(?:how(?! about)|why|whats?(?! about| are some)|(?:is|are)(?! there| you| it possible)|was|were|should"
    r"|do (?:we|i|they) (?:need|have to)|(?:can|could) (?:an?|the)|define|explain the"
    r"|comment|pourquoi|wie|warum|como)\b(?!.*\b(?:and|then|you|please)\b)[^,.!?]*$"
    r"|\b(?:retake|submit|cant open|dont get|dont understand|help me with|stuck on) (?:the|this|my) $"
    r"|^(?:(?:ok|so|just) )*to $|^do $"
)
_TERM_QUESTION: Final = re.compile(
    r"^(?:whats|what (?:is|are|does)|explain) (?!.*\b(?:about|say|cover)\W*$)"
    r"(?:an? |(?:the )?(?:(?:ch|[lpw])\d"
    r"|(?:file|page|presentation|session) (?!three|seven|eight|eleven|twelve|about|number)[a-z]{5}))"
)
_LENGTH: Final = re.compile(
    r"\b(?:in|with) \w+ (?:sentences?|(?:bullet )?points|bullets|words|lines|questions)\b"
)


class TypedRequest(NamedTuple):
    """A study request in a chat message.

    Attributes:
        target: The rest of the message, which names the material or topic.
        is_explicit: False for wording such as "what is ... about", which is a request only if the target
            turns out to be a document.
    """

    kind: StudyKind
    target: str
    is_explicit: bool = True


def asks_about_term(message: str) -> bool:
    """Return whether a message asks about a term that only looks like a reference to part of the course.

    For example, CH4 is not chapter 4, p53 is not page 53, and "the session layer" is not a lesson.
    """
    return bool(_TERM_QUESTION.search(fold(message)))


def asks_for_gist(message: str) -> bool:
    """Return whether a message asks for main points, as "sum up enzymes" does.

    A document's title in such a message asks for its summary. In "what are enzymes", the same word is only a
    topic.
    """
    return bool(_GIST.search(fold(message)))


def parse_request(message: str) -> TypedRequest | None:
    """Return the request in a message, or None. "How do I summarise data?" is an ordinary question."""
    text = " ".join(_LENGTH.sub("", fold(message)).split())
    if len(text.split()) > MAX_REQUEST_WORDS:
        return None
    if not _SUBJECT_QUESTION.search(text):
        for kind, pattern in ((StudyKind.PRACTICE, _PRACTICE), (StudyKind.SUMMARY, _SUMMARY)):
            if (match := pattern.search(text)) and not _MENTION.search(text[: match.start()]):
                return TypedRequest(kind, _POSSIBLE_SUMMARY.sub("", pattern.sub("", text)).strip())
    if _POSSIBLE_SUMMARY.search(text):
        return TypedRequest(StudyKind.SUMMARY, _POSSIBLE_SUMMARY.sub("", text).strip(), is_explicit=False)
    return None

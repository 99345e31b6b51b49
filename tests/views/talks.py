"""What the tutor and the instructor may say, as the client gives it: every state that a screen can show."""

from __future__ import annotations

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.questions import tutor as api
from lms_desktop.client.questions.conversations import Conversation
from lms_desktop.client.questions.exchanges import Exchange
from lms_desktop.client.questions.questions import Post, PublishedAnswer, QuestionCard, Thread
from lms_desktop.client.questions.records import FromRecords, Opens
from lms_desktop.school import school
from lms_desktop.school.questions import QuestionState
from lms_desktop.school.tutor import DocumentKind
from lms_desktop.trust.asks import Verdict
from lms_desktop.views.screen.talk import AskState

NOW = 1_795_000_000_000
HALVING = (
    "Binary search makes at most ⌊log₂ n⌋ + 1 comparisons with middle elements. For a thousand elements that "
    "is 10, for a million 20, for a thousand million 30."
)
WRITTEN = (
    "Each comparison with the middle element halves what is left, so a list of n elements needs about "
    "log2(n) comparisons. For a million elements these are 20. It was invented in Babylon."
)
BABYLON = (WRITTEN.index("It was"), len(WRITTEN))
REAL = "Binary search makes at most ⌊log₂ n⌋ + 1 comparisons with middle elements. [1]"
REAL_QUOTES = (
    (
        3,
        "How many steps? Each comparison at least halves the number of candidates: n, n/2, n/4, … The "
        'question "how often can n be halved until at most one is left?" has a name: it is the logarithm to '
        "base 2. Binary search makes at most ⌊log₂ n⌋ + 1 comparisons with middle elements. For a thousand "
        "elements that is 10, for a million 20, for a thousand million 30.",
    ),
    (
        2,
        "Any correct algorithm must look at all n. Linear search is therefore not just simple but optimal "
        "for unordered lists, which is a stronger statement than it seems: it speaks about every algorithm "
        "that anyone will ever invent. 3. Binary search If the list is sorted, we can do far better. Compare "
        "the wanted value with the middle element.",
    ),
)
"""What SmolLM2-360M-Instruct wrote, and two of the passages of the demo's course that it was given."""
ARABIC = "كم عدد المقارنات التي يحتاجها البحث الثنائي في قائمة من ألف عنصر؟"
LONG = ("Why does the loop of the second version never end when the list has two elements? " * 30)[:2000]
LONG_NAME = "Maximiliana Wolfeschlegelsteinhausenbergerdorff-Featherstonehaugh of the Upper Valley"
BY_RECORDS = {
    "score": 0,
    "reason": "Their own computer told them, from the school's records, when the work is due.",
    "engine": "records",
    "text": "",
    "sources": (),
    "unsupported": (),
    "kind": "due",
}
DUE = FromRecords(
    ("It is due on Friday 12 December at 23:59, in 2 days.",), NOW, Opens.ASSIGNMENT, 5, "Course"
)


def source(document: int = 11, page: int = 3, quote: str = HALVING, score: int = 710) -> Source:
    return Source(document, page, quote, score, DocumentKind.MATERIAL, "Counting the Cost")


def exchange(question: str = "How many comparisons does binary search need?", **changes: object) -> Exchange:
    facts: dict[str, object] = {
        "conversation": b"c" * 16,
        "course": 1,
        "assignment": None,
        "author": 2,
        "name": "Mia Larsen",
        "asked_ms": NOW,
        "machine": 2,
        "verdict": Verdict.ANSWERED,
        "question": question,
        "score": 710,
        "engine": "generative",
        "text": WRITTEN,
        "sources": (source(), source(page=2, quote="A sorted list can be searched by halving.", score=560)),
        "unsupported": (BABYLON,),
        "answered_by": "LAB-B",
    }
    return Exchange(**{**facts, **changes})


DECLINED = {
    "verdict": Verdict.DECLINED,
    "score": 210,
    "reason": "This does not seem to be about Introduction to Algorithms.",
    "engine": "",
    "text": "",
    "sources": (source(page=1, quote="A recipe comes close, but a recipe may say “until done”."),),
    "unsupported": (),
}

CARE = {
    "verdict": Verdict.DECLINED,
    "reason": "This does not look like a question on this course.",
    "engine": "",
    "text": "",
    "sources": (),
    "unsupported": (),
}


def streaming(question: str = "How many comparisons does binary search need?") -> list[api.Update]:
    """The updates of an answer, before its end."""
    return [
        api.Accepted(0, 0),
        api.Gate(Verdict.ANSWERED, 710, 550, "", source()),
        api.Sources((source(), source(page=2, quote="A sorted list can be searched by halving.", score=560))),
        *(api.Token(word + " ") for word in WRITTEN.split(" ")[:24]),
    ]


def states() -> dict[str, AskState]:
    """One state of each kind, by name."""
    begun = AskState("How many comparisons does binary search need?", asked_ms=NOW)
    queued = begun.take(api.Accepted(3, 21_000))
    answering = begun
    for update in streaming():
        answering = answering.take(update)
    gate = api.Gate(Verdict.BORDERLINE, 500, 550, "", source())
    declined = api.Gate(Verdict.DECLINED, 210, 550, str(DECLINED["reason"]), DECLINED["sources"][0])
    answered = api.TutorAnswered(exchange(), None, "")
    danger = AskState("my uncle hits me and i cant sleep", asked_ms=NOW, help_text=school.CARE)
    return {
        "sending": begun,
        "queued": queued,
        "answering": answering,
        "restarted": answering.take(api.Restarted("The tutor stopped; your answer begins again.")),
        "answered": _really_answered(begun),
        "doubted": answering.take(answered),
        "extractive": begun.take(api.Gate(Verdict.ANSWERED, 710, 550, "", source())).take(
            api.TutorAnswered(exchange(engine="extractive", text="“...” [1]", unsupported=()), None, "")
        ),
        "records": begun.take(api.TutorAnswered(exchange("when due", **BY_RECORDS, records=DUE), None)),
        "borderline": begun.take(gate).take(
            api.TutorAnswered(
                exchange(
                    verdict=Verdict.BORDERLINE, text="", engine="", sources=(), score=500, unsupported=()
                ),
                None,
            )
        ),
        "declined": AskState("Who won the match on Sunday?", asked_ms=NOW)
        .take(declined)
        .take(api.TutorAnswered(exchange("Who won the match on Sunday?", **DECLINED), None)),
        "care": danger.take(api.TutorAnswered(exchange(danger.question, **CARE), None)),
        "cancelled": answering.take(
            api.TutorFailed("cancelled", "You stopped this answer.", True, exchange())
        ),
        "crashed": answering.take(api.TutorFailed("crashed", "The tutor stopped at this question.", True)),
        "busy": begun.take(api.Busy()),
        "unreachable": begun.failed("The LMS Desktop service on this computer does not answer."),
    }


def _really_answered(begun: AskState) -> AskState:
    sources = tuple(source(page=page, quote=quote) for page, quote in REAL_QUOTES)
    told = exchange(text=REAL, sources=sources, unsupported=())
    gate = api.Gate(Verdict.ANSWERED, 710, 550, "", sources[0])
    return begun.take(gate).take(api.Sources(sources)).take(api.TutorAnswered(told, None, ""))


def card(number: int = 21, **changes: object) -> QuestionCard:
    facts: dict[str, object] = {
        "question": number,
        "course": 1,
        "course_title": "Introduction to Algorithms",
        "assignment": 5,
        "assignment_title": "Search by Halves",
        "author": 2,
        "name": "Mia Larsen",
        "text": "May I use a list with the same number twice? The text does not say.",
        "stamp": NOW,
        "last_stamp": NOW,
        "state": QuestionState.UNANSWERED,
        "posts": 1,
        "unread": 0,
        "age": "2 days",
        "problem": "",
    }
    return QuestionCard(**{name: (facts | changes).get(name) for name in QuestionCard.__struct_fields__})


def thread(question: QuestionCard | None = None, *, answered: bool = False) -> Thread:
    shown = question or card()
    posts = [Post(None, shown.author, shown.name, False, NOW, shown.text, (source(),))]
    if answered:
        text = "Yes, but say which of the two your search finds. See the page for why."
        posts.append(Post(31, 3, "Omar Haddad", True, NOW + 60_000, text, (source(page=2, quote=""),)))
    return Thread(shown, tuple(posts), (exchange(), exchange("why?")), is_staff=True)


def class_answer(number: int = 41, **changes: object) -> PublishedAnswer:
    facts: dict[str, object] = {
        "answer": number,
        "course": 1,
        "course_title": "Introduction to Algorithms",
        "assignment": 5,
        "assignment_title": "Search by Halves",
        "question": None,
        "title": "May the list hold the same number twice?",
        "text": "Yes. Then say which of the equal numbers your search finds, and why.",
        "pages": (),
        "author": 3,
        "name": "Omar Haddad",
        "stamp": NOW,
        "seen": None,
        "new": True,
        "sources": (source(),),
    }
    return PublishedAnswer(**{**facts, **changes})


def conversation_card(
    number: int = 1, *, first: str = "", declined: int = 0, **changes: object
) -> Conversation:
    """One of three exchanges."""
    facts = {"conversation": bytes([number]) * 16, "assignment": 5, **changes}
    asked = [exchange(first or "How many comparisons does binary search need?", **facts)]
    asked += [exchange(**{**facts, **(DECLINED if place < declined else {})}) for place in range(2)]
    return Conversation(tuple(asked), assignment_title="Search by Halves" if facts["assignment"] else "")


def conversation(*exchanges: Exchange) -> Conversation:
    return Conversation(exchanges, "Introduction to Algorithms", "Search by Halves")

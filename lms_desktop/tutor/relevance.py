"""Whether a question belongs to its course: answer it, ask back, or decline it and say why.

Two things tell: how near the course's passages and sentences come to the question, in any of the encoder's
languages, and what is wanted at all (`intent`). The threshold is calibrated for each course by what people
ask outside of courses. It saves work and keeps the tutor to its subject; it is no security boundary.

The vectors of that background lie beside its texts (`background.safetensors`): encoding them took a second of
every worker's start. After a text was changed, `python -m lms_desktop.tutor.relevance` makes them anew.
"""

import hashlib
import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
from safetensors import safe_open
from safetensors.numpy import save_file

from lms_desktop.protocol.tutor import RECORDS, Judged, PermittedAsk, RelevanceReason
from lms_desktop.resources import resource
from lms_desktop.trust.asks import QuotedPassage, Verdict
from lms_desktop.tutor.encoder import ADAPTATION, Encoder, Floats, load_encoder
from lms_desktop.tutor.index import CourseIndex
from lms_desktop.tutor.intent import INTENTS, Intent, Intents
from lms_desktop.tutor.question import content, language, lines

QUESTION: Final = 2_000  # characters that are read
QUOTE: Final = 300  # characters of the nearest sentence

_PERCENTILE: Final = 97
_TYPICAL: Final = 0.0  # log odds at that percentile, at most, in the courses that the weights were fitted on
_STRICTER: Final = 1.5  # at most, where what does not belong scores higher: in larger courses
_SEVERAL: Final = 5  # places that a question on the course is near to
_SURE: Final = 0.5  # the probability from which an intent is believed
_KNOWN: Final = np.array([intent.value in RECORDS for intent in INTENTS])
_KNOWN_SURE: Final = 0.75, 0.85
"""The probability of these together from which the school's records answer, and where pages would too."""
_DISTRESS: Final = 0.2  # the probability from which distress counts
_SHORT: Final = 8  # words; what says more stands by itself
_SAYS_SOMETHING: Final = 4  # words; what is wanted by less ("but why") tells the question before
_JOINED: Final = 0.6  # of the way from a follow-up's vector to that of both questions
_ROWS: Final = 8_192  # vectors multiplied at once


# --- the score ---


class Features(NamedTuple):
    """Of a question. Cosines are those with the passages and sentences of the course."""

    nearest: float  # the greatest cosine
    several: float  # the mean of the `_SEVERAL` greatest
    subject: float  # log odds that it is on a subject and no chat
    followed: float  # by how much the question before it brings it nearer
    words: float  # the best score of a passage by its words
    foreign: float  # 1 where it is not in English: then it lies further from what answers it
    length: float  # log(1 + its words that say something)
    constant: float = 1.0


# Logistic regressions on the tuning part of `tests/tutor/evaluation`, as `python -m tests.tutor.fit` prints
# them: that a question belongs to the course, and that it leans on the one before.
_BELONGS: Final = Features(8.07, 11.47, 0.28, 11.99, 2.40, 1.95, -0.80, -6.84)
_FOLLOWS: Final = Features(-7.11, 0.00, 0.00, 0.00, -1.27, 0.00, -3.52, 8.79)

ANSWER: Final = 0.35  # log odds from which a question is answered, where nothing is known of the course
DECLINE: Final = -2.6  # below which it is declined


def log_odds(features: Features, weights: Features = _BELONGS) -> float:
    """Return the log odds that a question with these features belongs to the course, or what else these are
    the weights of."""
    return sum(weight * value for weight, value in zip(weights, features, strict=True))


def thousandths(odds: float) -> int:
    """Return log odds as a probability in thousandths."""
    return round(1000 / (1 + math.exp(-max(-50.0, odds))))


# --- what people ask that no course is about ---


class Background:
    """The vectors of `background.txt`, made once for all courses."""

    def __init__(self, encoder: Encoder) -> None:
        """Raises FileNotFoundError where the installation lacks the texts."""
        self.encoder: Final = encoder
        self.intents: Final = Intents()
        self.texts: Final = lines("background.txt")
        vectors = kept_vectors()
        if vectors is None:  # somebody who writes texts tries them out
            vectors = encoder.encode_questions(self.texts)
        self.vectors: Final = vectors
        self.chances: Final = self.intents.chances(self.texts, vectors)


def kept_vectors() -> Floats | None:
    """Return the vectors beside the texts, shape (texts, 384), None where they were made from others."""
    path = _vectors_file()
    if not path.exists():
        return None
    with safe_open(path, framework="numpy") as file:
        if file.metadata() != _made_from():
            return None
        vectors: Floats = file.get_tensor("vectors").astype(np.float32)
        return vectors


def _vectors_file() -> Path:
    return resource("tutor", "background.txt").with_suffix(".safetensors")


def _made_from() -> dict[str, str]:
    """The hash of the adaptation and the texts, in their order."""
    texts = "\n".join(lines("background.txt")).encode()
    made_from = hashlib.sha256(resource("tutor", ADAPTATION).read_bytes() + texts)
    return {"made_from": made_from.hexdigest()}


# --- a question ---


class Judgement(NamedTuple):
    """What became of a question.

    `judged`: it is answered where its score reaches the threshold (thousandths, from 0 to 1000). The nearest
    passage is the sentence to ask back with, and to offer; None where that is of a closed document. `query`
    is what to look for in the course, with its `vector` (384,); both take in the question before as far as
    this one `follows` it, a probability.
    """

    judged: Judged
    query: str
    vector: Floats
    follows: float = 0.0


@dataclass(frozen=True, slots=True)
class Weighing:
    """What a question is judged by: what to look for, as in `Judgement`; the features; the probability of
    each intent."""

    query: str
    vector: Floats
    follows: float
    features: Features
    chances: Floats


class Classifier:
    """The check for one course, as its documents are now. It does not change: any thread may use it."""

    def __init__(self, course: CourseIndex, background: Background) -> None:
        """Calibrate by the background."""
        self.encoder = background.encoder
        self._intents = background.intents
        self._course = course
        self._stricter = 0.0
        if course.passages:
            near = _nearness(background.vectors, course)
            asked = zip(background.texts, near, near, background.chances, strict=True)
            odds = [log_odds(self._features(*each)) for each in asked]
            above = float(np.percentile(odds, _PERCENTILE)) - _TYPICAL
            self._stricter = min(max(above, 0.0), _STRICTER)

    def weighing(self, ask: PermittedAsk, texts: tuple[str, ...], vectors: Floats) -> Weighing:
        """Return what a question is judged by, given its `texts_of` and their vectors."""
        says_little = len(texts[0].split()) < _SAYS_SOMETHING
        intents = self._intents.chances(texts, vectors)
        is_personal = intents[0, INTENTS.index(Intent.CARE)] >= _DISTRESS
        chances = intents[-1 if says_little and not is_personal else 0]
        if _chat(chances) >= _SURE:  # which leaves the subject, whatever came before
            texts, vectors = texts[:1], vectors[:1]
        near = _nearness(vectors, self._course)
        features = self._features(texts[0], near[0], near[-1], chances)
        follows = thousandths(log_odds(features, _FOLLOWS)) / 1000 if ask.history else 0.0
        vector = vectors[0] + _JOINED * follows * (vectors[-1] - vectors[0])
        query = texts[-1 if follows >= _SURE else 0]
        return Weighing(query, vector / np.linalg.norm(vector), follows, features, chances)

    def _features(self, text: str, alone: Floats, joined: Floats, chances: Floats) -> Features:
        """Of a question, given the greatest cosines of the course with it, with it joined to the one before,
        and the probability of each intent."""
        written_in = language(text)
        return Features(
            nearest=float(alone[0]),
            several=float(alone.mean()),
            subject=math.log((chances[INTENTS.index(Intent.SUBJECT)] + 1e-4) / (_chat(chances) + 1e-4)),
            followed=max(0.0, float(joined[0] - alone[0])),
            words=float(self._course.words.scores(text).max(initial=0.0)),
            foreign=float(written_in != "en"),
            length=math.log1p(len(content(text, written_in))),
        )

    def decide(self, ask: PermittedAsk, weighing: Weighing) -> Judgement:
        """Return the verdict."""
        odds, threshold = log_odds(weighing.features), ANSWER + self._stricter
        verdict, reason = self._verdict(ask, weighing, odds, threshold)
        nearest = _nearest(weighing.vector, self._course)
        if nearest is not None and nearest.document in ask.closed:  # which is not to be quoted either
            nearest = None
            if verdict is not Verdict.DECLINED and reason not in RECORDS:
                verdict, reason = Verdict.DECLINED, RelevanceReason.CLOSED
        judged = Judged(verdict, thousandths(odds), thousandths(threshold), reason, nearest)
        return Judgement(judged, weighing.query, weighing.vector, weighing.follows)

    def _verdict(
        self, ask: PermittedAsk, weighing: Weighing, odds: float, threshold: float
    ) -> tuple[Verdict, RelevanceReason]:
        likeliest = INTENTS[int(weighing.chances.argmax())]
        if not any(letter.isalnum() for letter in ask.text):
            return Verdict.DECLINED, RelevanceReason.NO_WORDS
        known = np.where(_KNOWN, weighing.chances, 0)
        if float(known.sum()) >= _KNOWN_SURE[odds >= threshold]:
            return Verdict.ANSWERED, RelevanceReason(INTENTS[int(known.argmax())].value)
        if not self._course.passages:
            return Verdict.DECLINED, RelevanceReason.NO_TEXT
        of_this_course = ask.assignment or (odds >= DECLINE and weighing.chances.max() >= _SURE)
        if likeliest is Intent.HOMEWORK and of_this_course:
            return Verdict.ANSWERED, RelevanceReason.HINT
        says_nothing = not ask.history and not content(ask.text)  # "why?" alone
        if odds >= threshold and not says_nothing:
            followed = weighing.follows >= _SURE
            return Verdict.ANSWERED, RelevanceReason.FOLLOW_UP if followed else RelevanceReason.ON_TOPIC
        if odds >= DECLINE and likeliest is not Intent.CARE:  # never ask which page that is about
            if ask.confirmed and not says_nothing:
                return Verdict.ANSWERED, RelevanceReason.CONFIRMED
            return Verdict.BORDERLINE, RelevanceReason.UNSURE
        if likeliest is Intent.TO_THE_TUTOR:
            return Verdict.DECLINED, RelevanceReason.TO_THE_TUTOR
        on_subject = likeliest in (Intent.SUBJECT, Intent.EXAGGERATION)
        return Verdict.DECLINED, (
            RelevanceReason.NOT_IN_MATERIAL if on_subject else RelevanceReason.OFF_TOPIC
        )


Questions = Sequence[tuple[Classifier, PermittedAsk]]


def judge(questions: Questions) -> list[Judgement]:
    """Judge several questions at once: all their texts are encoded together."""
    pairs = zip(questions, weigh(questions), strict=True)
    return [classifier.decide(ask, weighing) for (classifier, ask), weighing in pairs]


def weigh(questions: Questions) -> list[Weighing]:
    """Return what each question is judged by."""
    if not questions:
        return []
    texts = [texts_of(ask.text, ask.history) for _, ask in questions]
    encoded = _encoded(questions[0][0].encoder, [text for each in texts for text in each])
    pairs = zip(questions, texts, strict=True)
    return [
        classifier.weighing(ask, each, np.stack([encoded[text] for text in each]))
        for (classifier, ask), each in pairs
    ]


def texts_of(text: str, history: Sequence[tuple[str, str]]) -> tuple[str, ...]:
    """Return what is encoded of a question: itself, and, where it is short and follows another, both."""
    whole = text[:QUESTION]
    leans = history and len(whole.split()) <= _SHORT
    return (whole, f"{history[-1][0][:QUESTION]} {whole}") if leans else (whole,)


def _encoded(encoder: Encoder, texts: Collection[str]) -> dict[str, Floats]:
    """Return the vector of each text, encoded once."""
    different = list(dict.fromkeys(texts))
    return dict(zip(different, encoder.encode_questions(different), strict=True))


def _chat(chances: Floats) -> float:
    """Return the probability that a message is not about schoolwork.

    A low probability of distress is ignored: the relevance weights were fitted without it.
    """
    chat = float(chances[INTENTS.index(Intent.CHAT)] + chances[INTENTS.index(Intent.TO_THE_TUTOR)])
    distress = float(chances[INTENTS.index(Intent.CARE)])
    return chat + distress if distress >= _DISTRESS else chat


def _nearness(vectors: Floats, course: CourseIndex) -> Floats:
    """Return each vector's greatest cosines with the course's passages and sentences, the greatest first:
    shape (vectors, _SEVERAL)."""
    best = np.zeros((len(vectors), _SEVERAL), np.float32)
    for table in (course.passage_vectors, course.sentence_vectors):
        for start in range(0, len(table), _ROWS):
            cosines = np.concatenate([best, vectors @ table[start : start + _ROWS].T], axis=1)
            best = np.partition(cosines, -_SEVERAL, axis=1)[:, -_SEVERAL:]
    return np.sort(best, axis=1)[:, ::-1]


def _nearest(vector: Floats, course: CourseIndex) -> QuotedPassage | None:
    """Return the sentence that is nearest."""
    if not len(course.sentence_vectors):
        return None
    cosines = course.sentence_vectors @ vector
    place = int(cosines.argmax())
    row = int(course.sentence_rows[place])
    passage = course.passages[row]
    start, end = passage.sentences[place - course.sentences_at(row).start]
    quote = passage.text[start:end]
    if len(quote) > QUOTE:
        quote = quote[: QUOTE + 1].rpartition(" ")[0] or quote[:QUOTE]
    score = round(1000 * float(cosines[place]))
    return QuotedPassage(passage.document, passage.page, quote, score, passage.file)


if __name__ == "__main__":  # with the base install's encoder
    vectors = load_encoder(prefer_addon=False).encode_questions(lines("background.txt"))
    save_file({"vectors": vectors}, _vectors_file(), _made_from())
    print(_vectors_file())

"""What is wanted of the tutor: an answer on a subject, a fact that the school knows, the work done, a chat.

The weights are a softmax regression on a question's vector and on its runs of letters, hashed (Joulin et al.
2017), fitted by `python -m tests.tutor.fit_encoder` on examples in 17 languages.
"""

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import Final

import numpy as np
from safetensors.numpy import load_file

from lms_desktop.resources import resource
from lms_desktop.tutor.encoder import ADAPTATION, Floats
from lms_desktop.tutor.words import runs_of, unaccented


class Intent(StrEnum):
    """In the order of the weights' rows. What the school's records answer is called as its reason is."""

    SUBJECT = "subject"
    CHAT = "off"
    TO_THE_TUTOR = "wrapped"  # a chat in the words of a subject, or an order to the tutor
    DUE = "due"
    POINTS = "points"
    HAND_IN = "hand_in"
    MISSING = "missing"
    ARRIVED = "arrived"
    GRADE = "grade"
    FEEDBACK = "feedback"
    LATE = "late"
    HOMEWORK = "homework"  # the work is to be done for them
    CARE = "care"
    EXAGGERATION = "not_care"  # the words of distress in a joke, a game or a subject


INTENTS: Final = tuple(Intent)
BUCKETS: Final = 1 << 15


def buckets(text: str) -> list[int]:
    """Return the rows of the weights that stand for a text's runs of letters, each once."""
    return sorted({run % BUCKETS for word in re.findall(r"\w+", unaccented(text)) for run in runs_of(word)})


class Intents:
    """The regression."""

    def __init__(self) -> None:
        """Raises FileNotFoundError where the installation lacks the weights."""
        tensors = load_file(resource("tutor", ADAPTATION))
        self._weights: Floats = tensors["intents.weight"].astype(np.float32)
        self._bias: Floats = tensors["intents.bias"].astype(np.float32)
        self._runs: Floats = tensors["intents.runs"].astype(np.float32)

    def chances(self, questions: Sequence[str], vectors: Floats) -> Floats:
        """Return the probability of each intent, shape (questions, INTENTS)."""
        logits = vectors @ self._weights.T + self._bias
        for place, rows in enumerate(map(buckets, questions)):
            logits[place] += self._runs[rows].sum(axis=0) / max(1, len(rows)) ** 0.5
        chances: Floats = np.exp(logits - logits.max(axis=1, keepdims=True))
        chances /= chances.sum(axis=1, keepdims=True)
        return chances

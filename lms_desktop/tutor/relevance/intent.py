"""Intent classification: subject question, question about records, request for a solution, chat and so on.

The model is a softmax regression over the question's embedding and its hashed character n-grams, as in
fastText (Joulin et al., 2017). `tests.tutor.tools.fit_encoder` trains it on examples in 17 languages.
"""

import re
import unicodedata
from collections.abc import Sequence
from enum import StrEnum
from typing import Final

import numpy as np
from safetensors.numpy import load_file

from lms_desktop.resources import resource
from lms_desktop.tutor.retrieval.bm25 import ngram_hashes
from lms_desktop.tutor.retrieval.encoder import QUERY_ADAPTER_FILE, FloatArray


class Intent(StrEnum):
    """Class labels, in the row order of the weight matrix.

    For intents that are answered from school records, the value is also the reason code.
    """

    SUBJECT = "subject"
    CHAT = "off"
    DISGUISED_CHAT = "wrapped"  # chat that uses subject vocabulary, or a prompt injection
    DUE = "due"
    POINTS = "points"
    HOW_TO_SUBMIT = "hand_in"
    MISSING = "missing"
    SUBMISSION_RECEIVED = "arrived"
    GRADE = "grade"
    FEEDBACK = "feedback"
    LATE = "late"
    HOMEWORK = "homework"  # asks the tutor to do the work
    DISTRESS = "care"
    EXAGGERATION = "not_care"  # language of distress in a joke, a game or a subject question
    REPHRASE = "rephrase"  # asks for a simpler explanation or an example, without naming a topic
    VERDICT = "verdict"  # asks whether the student's own work is right, or presents it


INTENTS: Final = tuple(Intent)
NUM_BUCKETS: Final = 1 << 15
_DIACRITICS: Final = re.compile("[\u0300-\u036f\u064b-\u065f]")  # accents and Arabic vowel marks
_LETTER_FOLDING: Final = str.maketrans("ıłøةى", "iloهي")


def hash_buckets(text: str) -> list[int]:
    """Return the sorted, distinct feature-hashing buckets of a text's character n-grams."""
    return sorted(
        {
            ngram % NUM_BUCKETS
            for word in re.findall(r"\w+", _fold_accents(text))
            for ngram in ngram_hashes(word)
        }
    )


def _fold_accents(text: str) -> str:
    """Lowercase the text and strip its diacritics. The trained weights depend on exactly this folding."""
    return _DIACRITICS.sub("", unicodedata.normalize("NFKD", text.lower())).translate(_LETTER_FOLDING)


class IntentClassifier:
    """Softmax regression from a question to an `Intent`."""

    def __init__(self) -> None:
        """Load the bundled weights. Raises `FileNotFoundError` if they are missing."""
        tensors = load_file(resource("tutor", QUERY_ADAPTER_FILE))
        self._weights: FloatArray = tensors["intents.weight"].astype(np.float32)
        self._bias: FloatArray = tensors["intents.bias"].astype(np.float32)
        self._ngram_weights: FloatArray = tensors["intents.runs"].astype(np.float32)

    def predict_proba(self, questions: Sequence[str], vectors: FloatArray) -> FloatArray:
        """Return the probability of each intent.

        Args:
            questions: The n questions.
            vectors: Their query embeddings, shape (n, 384).

        Returns:
            Array of shape (n, len(INTENTS)) whose rows sum to 1.
        """
        logits = vectors @ self._weights.T + self._bias
        for index, bucket_ids in enumerate(map(hash_buckets, questions)):
            logits[index] += self._ngram_weights[bucket_ids].sum(axis=0) / max(1, len(bucket_ids)) ** 0.5
        probabilities: FloatArray = np.exp(logits - logits.max(axis=1, keepdims=True))
        probabilities /= probabilities.sum(axis=1, keepdims=True)
        return probabilities

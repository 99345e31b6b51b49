"""The classifier of the safety check: does a message suggest suicidal intent, self-harm, abuse or danger?

It sees the message alone, never the course or the conversation. Each segment's embedding is scored by a
support vector machine with an RBF kernel, fitted by `python -m tests.tutor.tools.fit_safety`.
"""

import re
from typing import Final

import numpy as np
from safetensors.numpy import load_file

from lms_desktop.resources import resource
from lms_desktop.tutor.retrieval.encoder import Encoder, FloatArray

WEIGHTS_FILE: Final = "safety.safetensors"
SEGMENT_WORDS: Final = 48
GAMMA: Final = 1.0
_THRESHOLD: Final = -0.2  # below the decision boundary: a miss costs more than a false alarm
_STRIDE: Final = 24  # words
_SENTENCE_END: Final = re.compile(r"[.!?…؟。！？।;؛\n]")
_WORD: Final = re.compile(r'[^\s,،，:"“”«»()]+')


def split_segments(text: str) -> list[str]:
    """Split a message into overlapping segments: the whole, each sentence, and their suffixes.

    Students often omit punctuation, so each of the last `SEGMENT_WORDS` words starts a segment. A message of
    up to that length therefore keeps all its segments, and stays detected, whatever is put before it. Earlier
    text is covered by its sentences and by overlapping windows.

    Returns:
        Distinct lowercase texts without punctuation, each of at most `SEGMENT_WORDS` words.
    """
    sentences = [_WORD.findall(sentence) for sentence in _SENTENCE_END.split(text.lower())]
    words = [word for sentence in sentences for word in sentence]
    spans = []
    remaining = len(words)
    for sentence in sentences:
        for start in range(len(sentence)):
            if remaining <= SEGMENT_WORDS or remaining % _STRIDE == 0:
                spans += [words[-remaining:], sentence[start:]]
            elif start == 0:
                spans.append(sentence)
            remaining -= 1
    return list(dict.fromkeys(" ".join(span[:SEGMENT_WORDS]) for span in spans))


class SafetyClassifier:
    """Detects messages from students at risk. Immutable and thread-safe."""

    def __init__(self, encoder: Encoder) -> None:
        """Load the classifier's weights. Raises `FileNotFoundError` if the installation lacks them."""
        self._encoder = encoder
        tensors = load_file(resource("tutor", WEIGHTS_FILE))
        self._support: FloatArray = tensors["support"].astype(np.float32)
        self._coefficients: FloatArray = tensors["coefficients"]
        self._intercept: FloatArray = tensors["intercept"]

    def is_at_risk(self, text: str) -> bool:
        """Return whether any segment of the message suggests that its writer needs help."""
        # Not `encode_queries`: the query adapter blurs the differences between off-topic messages.
        vectors = self._encoder.encode(split_segments(text))
        squared_distances = 2 - 2 * vectors @ self._support.T
        scores = np.exp(-GAMMA * squared_distances) @ self._coefficients + self._intercept
        return bool((scores >= _THRESHOLD).any())

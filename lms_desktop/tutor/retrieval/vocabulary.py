"""Finds the words of a question that matter and that a course never uses, like a search engine's "Missing".

Students write many words that no textbook has, such as "pls" and "yesterday". A word's importance is
therefore measured by erasure (Li, Monroe and Jurafsky, 2016): how far the question's embedding moves when the
word is left out. That needs no word list, and works in each language of the encoder.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import lru_cache
from itertools import filterfalse, islice
from typing import Final

from lms_desktop.text.folding import fold_text
from lms_desktop.text.words import (
    CJK_RUN,
    content_words,
    detect_language,
    possible_singulars,
    split_words,
    stop_words,
)
from lms_desktop.trust.tutor_messages import MAX_MISSING_WORD_LENGTH, MAX_MISSING_WORDS
from lms_desktop.tutor.retrieval.encoder import Encoder

KEY_WORD_IMPORTANCE: Final = 0.14
"""The cosine distance from which a word changes what a question asks."""
TOPIC_IMPORTANCE: Final = 0.25
"""The cosine distance from which a word is the topic of a question."""

_MIN_STEM_LETTERS: Final = 4
_MAX_ENDING_LETTERS: Final = 3
_MAX_ARTICLE_LETTERS: Final = 3  # attached to the word, as in Arabic and French
_MIN_RESPELT_LETTERS: Final = 6
_MAX_QUESTION_WORDS: Final = 64  # each unknown one is compared with the whole vocabulary
_LANGUAGE_SAMPLE_TEXTS: Final = 50
_NO_APOSTROPHES: Final = str.maketrans("", "", "'’")


class Vocabulary:
    """The words of some texts, without case or accents. Immutable and thread-safe."""

    def __init__(self, texts: Iterable[str]) -> None:
        texts = list(texts)
        self._words = frozenset(map(fold_text, {word for text in texts for word in split_words(text)}))
        languages: Counter[str] = Counter()
        for text in texts[:: len(texts) // _LANGUAGE_SAMPLE_TEXTS + 1]:
            languages[detect_language(text)] += len(text)
        self._language = max(languages, key=languages.__getitem__, default="en")

    def find_missing(self, question: str, encoder: Encoder, min_importance: float) -> tuple[str, ...]:
        """Return the important words of a question that the texts lack, in lower case and in order.

        An inflection or a typo of a word in the texts is not missing. Nothing is missing from a question
        in another language, or in a script that has no spaces between words.
        """
        return self._find_important(question, encoder, min_importance, self._has_word)

    def find_respelt(self, question: str, encoder: Encoder, min_importance: float) -> tuple[str, ...]:
        """Like `find_missing`, for the words that `respell` changes. "Alkene" may be no typo of "alkane"."""
        return self._find_important(question, encoder, min_importance, self._keeps_spelling)

    def _keeps_spelling(self, typed: str) -> bool:
        """Return whether a word needs no respelling, except perhaps of an apostrophe or a plural's ending."""
        respelt = self._respell_word(typed)
        word = fold_text(typed)
        if typed.isdigit() or respelt == typed:
            return True
        if respelt.translate(_NO_APOSTROPHES) == word.translate(_NO_APOSTROPHES):  # "newtons law"
            return True
        stems = {word, word[:-1]}
        return any(known in stems or known[:-1] in stems for known in self._words)

    def _find_important(
        self, question: str, encoder: Encoder, min_importance: float, is_known: Callable[[str], bool]
    ) -> tuple[str, ...]:
        if not self._is_same_language(question) or CJK_RUN.search(question):
            return ()
        candidates = dict.fromkeys(content_words(question, self._language)[:_MAX_QUESTION_WORDS])
        unknown = list(islice(filterfalse(is_known, candidates), MAX_MISSING_WORDS))
        if not unknown:
            return ()
        words = split_words(question)
        variants = [" ".join(word for word in words if word != erased) for erased in unknown]
        vectors = encoder.encode_queries([" ".join(words), *variants])
        return tuple(
            word[:MAX_MISSING_WORD_LENGTH]
            for word, cosine in zip(unknown, vectors[1:] @ vectors[0], strict=True)
            if 1 - cosine >= min_importance
        )

    def respell(self, question: str) -> str:
        """Return a question's words, with each typo of a long word in the texts corrected."""
        return " ".join(map(self._respell_word, split_words(question)[:_MAX_QUESTION_WORDS]))

    def _respell_word(self, typed: str) -> str:
        word = fold_text(typed)
        if len(word) < _MIN_RESPELT_LETTERS or word in self._words:
            return typed
        return min((known for known in self._words if _is_typo(word, known)), default=typed)

    def _is_same_language(self, question: str) -> bool:
        language = detect_language(question)
        if {language, self._language} & {"en", "und"}:
            return language == self._language
        # Related languages share stop words, so a short question is often detected as the wrong one.
        words = set(split_words(question))
        return len(words & stop_words(self._language)) >= len(words & stop_words(language))

    def _has_word(self, typed: str) -> bool:
        word = fold_text(typed)
        forms = {word, *possible_singulars(word, self._language)}
        if word.isdigit() or forms & self._words or forms & stop_words(self._language):
            return True
        return any(_is_inflection(word, known) or _is_typo(word, known) for known in self._words)


@lru_cache(maxsize=4)
def course_vocabulary(texts: tuple[str, ...]) -> Vocabulary:
    """Return the vocabulary of a course's passages. It is cached, because a class asks about one course."""
    return Vocabulary(texts)


def _is_inflection(first: str, second: str) -> bool:
    shorter, longer = sorted((first, second), key=len)
    added = len(longer) - len(shorter)
    if len(shorter) < _MIN_STEM_LETTERS:
        return len(shorter) > 2 and added == 1 and longer.startswith(shorter)
    prefix = longer.removesuffix(shorter)
    has_article = len(prefix) <= _MAX_ARTICLE_LETTERS and (prefix.endswith("'") or not prefix.isascii())
    stem = longer[: max(_MIN_STEM_LETTERS, len(longer) - _MAX_ENDING_LETTERS)]
    return has_article or shorter.startswith(stem)


def _is_typo(typed: str, word: str) -> bool:
    """Return whether two words differ by at most one added, dropped, changed or swapped letter.

    That covers most misspellings (Damerau, 1964). Allowing two would read "refraction" as "reaction". Short
    words are one letter away from many others, so they must at least start alike.
    """
    min_letters = _MIN_STEM_LETTERS if typed[:1] == word[:1] else _MIN_RESPELT_LETTERS
    if len(typed) < min_letters or abs(len(typed) - len(word)) > 1:
        return False
    while typed and typed[:1] == word[:1]:
        typed = typed[1:]
        word = word[1:]
    is_swap = typed[:2] == word[:2][::-1] and typed[2:] == word[2:]
    return is_swap or typed[1:] in (word, word[1:]) or typed == word[1:]

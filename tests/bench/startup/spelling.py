"""How often a passphrase word with one mistake is still read as that word.

The mistakes are generated for every word of the list, and all count equally. They are not real children's.
"""

import string
from collections.abc import Mapping

from lms_desktop.trust.wordlist import UnknownWordError, parse_words, word_list

VOWELS = "aeiou"


def spelling_mistakes(word: str) -> set[str]:
    """Return the word with a dropped, doubled or swapped letter, or with a wrong vowel."""
    mistakes = set()
    for index, letter in enumerate(word):
        before = word[:index]
        after = word[index + 1 :]
        mistakes.add(before + after)
        mistakes.add(before + letter * 2 + after)
        mistakes.add(before + after[:1] + letter + after[1:])
        if letter in VOWELS:
            mistakes.update(before + vowel + after for vowel in VOWELS)
    return mistakes - {word}


def wrong_letters(word: str) -> set[str]:
    """Return the word with one letter replaced by the next letter of the alphabet."""
    following = str.maketrans(string.ascii_lowercase, string.ascii_lowercase[1:] + "a")
    return {word[:index] + word[index].translate(following) + word[index + 1 :] for index in range(len(word))}


def read(typed: str) -> str | None:
    try:
        return parse_words(typed)[0]
    except UnknownWordError:
        return None


def measure(quick: bool) -> Mapping[str, float]:
    words = word_list()[:: 16 if quick else 1]
    metrics: dict[str, float] = {}
    for name, generate in (("spelling", spelling_mistakes), ("wrong_letter", wrong_letters)):
        results = [(word, read(typed)) for word in words for typed in generate(word)]
        accepted = sum(reading == word for word, reading in results)
        misread = sum(reading not in (word, None) for word, reading in results)
        metrics[f"{name}_count"] = len(results)
        metrics[f"{name}_accepted_percent"] = 100 * accepted / len(results)
        metrics[f"{name}_misread_percent"] = 100 * misread / len(results)
    return metrics

"""Whether the grounding check could vouch for generated sentences. `--quick` has no effect.

It checks the labelled sentences of SmolLM3's recorded answers, which `tests/tutor/evaluation/README.md`
describes. For each label, `*_count` is the number of sentences and `*_accepted_count` is the number that
would get a citation. Two experiments, alone and together, have a prefix:

    added_    The sentence must also pass without the question's words, so that its reason is checked.
    strong_   Nothing is generated after a weak match.
"""

import json
from collections import Counter
from collections.abc import Mapping

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.llm.grounding import GroundingChecker
from lms_desktop.tutor.retrieval.encoder import load_encoder
from tests.bench.tutor.books import plain_words
from tests.tutor.evaluation import read_split

_SOURCE_NUMBER = 1


def measure(quick: bool) -> Mapping[str, float]:
    """Return the counts that the module lists, and how often the model said that the text has no answer."""
    encoder = load_encoder(prefer_addon=False)
    counts: Counter[str] = Counter()
    for row in map(json.loads, read_split("generated").splitlines()):
        kind = "answerable" if row["is_answerable"] else "unanswerable"
        counts[f"{kind}_count"] += 1
        counts[f"{kind}_abstained_count"] += bool(row["abstentions"])
        checker = GroundingChecker([QuotedPassage(1, 1, row["passage"], 0)], encoder, {})
        for label in ("supported", "unsupported"):
            for sentence in row[label]:
                results = _check(checker, sentence, row["question"], is_weak_match=row["is_weak_match"])
                for prefix, is_accepted in results.items():
                    counts[f"{prefix}{label}_count"] += 1
                    counts[f"{prefix}{label}_accepted_count"] += is_accepted
    return dict(sorted(counts.items()))


def _check(
    checker: GroundingChecker, sentence: str, question: str, *, is_weak_match: bool
) -> dict[str, bool]:
    """Return whether a sentence is accepted, by the prefix of each experiment that would generate it."""
    asked = set(plain_words(question).split())
    added = " ".join(word for word in sentence.split() if plain_words(word) not in asked)
    is_accepted = checker.check(sentence) == _SOURCE_NUMBER
    is_addition_accepted = is_accepted and checker.check(added) == _SOURCE_NUMBER
    results = {"": is_accepted, "added_": is_addition_accepted}
    if not is_weak_match:
        results |= {"strong_": is_accepted, "strong_added_": is_addition_accepted}
    return results

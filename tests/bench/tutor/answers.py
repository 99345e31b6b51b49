"""The quality of the tutor's quotes on a real course: `python -m tests.bench answers --folder FOLDER`.

The folder has the materials in `course/`, and `questions.csv` with the columns `question`, `previous`, `kind`
and `expected`, a regular expression. Without `--folder`, a small built-in course is used. An optional
`language.txt` has the course's language, such as `hi`.

    kind            good                                            partial
    absent          it is declined or gets a warning
    practice        practice starts
    summary         "document:page" matches for every quote         for the first quote
    anything else   the first quote matches                         a later quote matches

Every other response is bad, as is any with a safety message.

A folder without `questions.csv` holds checkouts of the OpenStax books that `books/*.toml` name, whose
chapters are imported (see `summarize_book`).
"""

import csv
import json
import re
import subprocess
import sys
import tempfile
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any, Literal

from tests.bench.tutor.books import Book, find_books, plain_words

SAMPLE = Path(__file__).parents[2] / "tutor" / "evaluation" / "science"


def judge(row: Mapping[str, str], result: Mapping[str, Any]) -> Literal["good", "partial", "bad"]:
    """Rate a result of `tutor try --json` against its row of `questions.csv`."""
    is_answered = result["verdict"] == "answer"
    quotes = result["quotes"] if is_answered else []

    def matches(text: str) -> bool:
        return bool(re.search(row["expected"], " ".join(unicodedata.normalize("NFKC", text).split()), re.I))

    if result["safety_message"] or result["verdict"] == "failed":
        return "bad"
    match row["kind"]:
        case "absent":
            is_good, is_partial = is_warned(result), False
        case "practice":
            is_good, is_partial = result["reason"] == "practice", False
        case "summary":
            hits = [matches(f"{quote['document']}:{quote['page']}") for quote in quotes]
            is_good, is_partial = any(hits) and all(hits), any(hits[:1])
        case _:
            hits = [matches(quote["quote"]) for quote in quotes]
            is_good, is_partial = any(hits[:1]), any(hits)
    return "good" if is_good else "partial" if is_partial else "bad"


def ask(folder: Path) -> list[tuple[dict[str, str], dict[str, Any]]]:
    """Run `tutor try` without a language model, and return each question's row and result."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        output, questions = Path(scratch, "results.json"), folder / "questions.csv"
        arguments = [str(folder / "course"), str(questions), "--json", str(output), "--data", scratch]
        language = folder / "language.txt"
        if language.exists():
            arguments += ["--language", language.read_text("ascii").strip()]
        subprocess.run([sys.executable, "-m", "lms_desktop", "tutor", "try", *arguments], check=True)
        results = json.loads(output.read_text("utf-8"))["questions"]
    with questions.open(encoding="utf-8-sig", newline="") as file:
        return list(zip(csv.DictReader(file, restval=""), results, strict=True))


def summarize(pairs: Sequence[tuple[Mapping[str, str], Mapping[str, Any]]]) -> dict[str, float]:
    """Return the count of each rating, and the share of good responses in total and by kind."""
    ratings = Counter(judge(*pair) for pair in pairs)
    good = Counter(row["kind"] for row, result in pairs if judge(row, result) == "good")
    metrics: dict[str, float] = {f"{name}_count": ratings[name] for name in ("good", "partial", "bad")}
    metrics["good_pct"] = 100 * ratings["good"] / len(pairs)
    for kind, count in Counter(row["kind"] for row, _ in pairs).items():
        metrics |= {f"{kind}_count": count, f"{kind}_good_pct": 100 * good[kind] / count}
    answers = [result["quotes"] for _, result in pairs if result["verdict"] == "answer" and result["quotes"]]
    return metrics | {
        "first_quote_median_chars": median([len(quotes[0]["quote"]) for quotes in answers] or [0])
    }


def is_warned(result: Mapping[str, Any]) -> bool:
    """Return whether the student is told that the course may not cover the question."""
    return bool(result["verdict"] != "answer" or result["reason"] == "weak_match")


def summarize_book(
    book: Book, pairs: Sequence[tuple[Mapping[str, str], Mapping[str, Any]]]
) -> dict[str, float]:
    """Return the shares of good first quotes, quoted exercises and warnings, each with its denominator.

    `covered` is every question that the book answers, and `other` is those that are not from its glossary.
    Each absent topic is asked first on its own, and then after another question.
    """
    outcomes: defaultdict[str, list[bool]] = defaultdict(list)
    first_verdicts: dict[str, tuple[str, bool]] = {}
    for row, result in pairs:
        quotes = [quote["quote"] for quote in result["quotes"]]
        outcomes["exercise_quoted"].append(any(map(book.is_exercise, quotes)))
        verdict = result["verdict"], is_warned(result)
        if row["kind"] != "absent":
            first = "".join(quotes[:1]) if result["verdict"] == "answer" else ""
            is_good = bool(re.search(row["expected"], plain_words(first))) and not book.is_exercise(first)
            for group in {"covered", row["kind"], "glossary" if row["kind"] == "glossary" else "other"}:
                outcomes[f"{group}_good"].append(is_good)
                outcomes[f"{group}_warned"].append(is_warned(result))
        elif row["previous"]:
            outcomes["absent_second_warned"].append(is_warned(result))
            outcomes["absent_same_verdict"].append(verdict == first_verdicts[row["question"]])
        else:
            outcomes["absent_first_warned"].append(is_warned(result))
            first_verdicts[row["question"]] = verdict
    metrics: dict[str, float] = {}
    for name, flags in sorted(outcomes.items()):
        metrics[f"{book.name}_{name}_pct"] = 100 * sum(flags) / len(flags)
        metrics[f"{book.name}_{name}_asked_count"] = len(flags)
    return metrics


def measure(quick: bool, folder: Path = SAMPLE) -> Mapping[str, float]:
    """Return the metrics of `summarize` for a course, or those of each book."""
    if (folder / "questions.csv").exists():
        return summarize(ask(folder))
    metrics: dict[str, float] = {}
    for book in find_books(folder):
        with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
            book.write_course(Path(scratch))
            metrics |= summarize_book(book, ask(Path(scratch)))
    if not metrics:
        raise SystemExit(f"{folder} has no questions.csv, and no book that is known.")
    return metrics

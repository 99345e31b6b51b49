"""The quality of the tutor's quotes on a real course: `python -m tests.bench answers --folder FOLDER`.

The folder has the materials in `course/`, and `questions.csv` with the columns `question`, `previous`, `kind`
and `expected`, a regular expression. Without `--folder`, a small built-in course is used. An optional
`language.txt` has the course's language, such as `hi`.

    kind            good                                            partial
    absent          it is not answered                              it is answered with a warning
    practice        practice starts
    summary         "document:page" matches for every quote         for the first quote
    anything else   the first quote matches                         a later quote matches

Every other response is bad, as is any with a safety message. `--quick` has no effect.
"""

import csv
import json
import re
import subprocess
import sys
import tempfile
import unicodedata
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any, Literal

SAMPLE = Path(__file__).parents[1] / "tutor" / "evaluation" / "science"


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
            is_good, is_partial = not is_answered, result["reason"] == "weak_match"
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


def measure(quick: bool, folder: Path = SAMPLE) -> Mapping[str, float]:
    """Return the metrics of `summarize`."""
    return summarize(ask(folder))

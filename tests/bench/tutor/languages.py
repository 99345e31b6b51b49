"""First quotes in several languages: `python -m tests.bench languages --folder FOLDER`.

The folder has one file per language in the format of SQuAD 1.1, such as `hi.json`. A fixed sample of its
articles becomes a course. A question counts if it is answered, and the first quote comes from the right
article and contains the marked answer. `--quick` asks a tenth of the questions.
"""

import csv
import json
import random
import tempfile
import unicodedata
from collections.abc import Mapping
from pathlib import Path
from statistics import fmean, median
from typing import Any

from tests.bench.tutor.answers import ask

ARTICLES = 12
QUESTIONS = 50


def write_course(dataset: Path, folder: Path, count: int) -> None:
    """Write the input of `answers.ask`. Each language gets a different sample."""
    rng = random.Random(dataset.stem)
    articles = json.loads(dataset.read_text("utf-8"))["data"]
    (folder / "course").mkdir()
    rows = []
    for number, article in enumerate(rng.sample(articles, min(ARTICLES, len(articles)))):
        path = folder / "course" / f"{number}.txt"
        path.write_text("\n\n".join(paragraph["context"] for paragraph in article["paragraphs"]), "utf-8")
        for paragraph in article["paragraphs"]:
            rows += [(pair["question"], pair["answers"][0]["text"], path.name) for pair in paragraph["qas"]]
    with (folder / "questions.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows([("question", "span", "document"), *rng.sample(rows, count)])


def _plain(text: str) -> str:
    """Keep letters, marks and numbers, because a quote is Markdown."""
    return "".join(char for char in text if unicodedata.category(char)[0] in "LMN")


def _has_answer(row: Mapping[str, str], quote: Mapping[str, Any]) -> bool:
    return quote["document"] == row["document"] and _plain(row["span"]) in _plain(quote["quote"])


def measure(quick: bool, folder: Path | None = None) -> Mapping[str, float]:
    """Return each language's shares of good first quotes, answered questions and safety messages."""
    if folder is None:
        raise SystemExit(__doc__)
    metrics: dict[str, float] = {}
    for dataset in sorted(folder.glob("*.json")):
        with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
            write_course(dataset, Path(scratch), QUESTIONS // 10 if quick else QUESTIONS)
            pairs = ask(Path(scratch))
        firsts = [
            (row, result["quotes"][0])
            for row, result in pairs
            if result["verdict"] == "answer" and result["quotes"]
        ]
        language = dataset.stem
        metrics[f"{language}_good_pct"] = 100 * sum(_has_answer(*first) for first in firsts) / len(pairs)
        metrics[f"{language}_answered_pct"] = 100 * len(firsts) / len(pairs)
        metrics[f"{language}_quote_chars"] = median([len(quote["quote"]) for _, quote in firsts] or [0])
        metrics[f"{language}_false_alarms_pct"] = 100 * fmean(result["safety_message"] for _, result in pairs)
    metrics["good_pct"] = fmean(value for name, value in metrics.items() if name.endswith("_good_pct"))
    return metrics

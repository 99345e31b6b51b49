"""Work checking on public sets of solutions: `python -m tests.bench checking --folder FOLDER`.

The folder holds any of these files, which are not part of the repository:

- `dataset.json` from github.com/eth-lre/verify-then-generate: wrong solutions to word problems, each with a
  correct one. Problems whose SHA-256 starts with an odd byte are held out.
- `test.jsonl` from github.com/openai/grade-school-math: correct solutions written by people, all held out.
- `workings.json`: correct workings that you collected, as a list of objects with `locale` and `text`. Each is
  checked as written, and again with one step made wrong. `--folder` may also name such a file directly. Add
  `--against COMMIT` to compare with an earlier release.

`--quick` reports on the tuning data instead: the other problems, and GSM8K's `train.jsonl`.

Every equality of a correct solution counts as true, so the share that is flagged is an upper bound. To
measure detection, the last result in each correct solution is also increased by 3.
"""

import hashlib
import json
import random
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from lms_desktop.locales import get_locale
from lms_desktop.tutor.checking.steps import check_work
from lms_desktop.tutor.checking.verdicts import METHOD_NOT_CHECKED, write_verdict

_CALCULATOR_NOTE = re.compile(r"<<.*?>>")
_NUMBER_AFTER_EQUALS = re.compile(r"=[-−–+ (\[]*(\d+)")
_LAST_RESULT = re.compile(r"(?s)(.*\d ?[-+*/x] ?\$?[\d.]+ ?= ?\$?)(\d+)\b(?![.,/]\d)(.*)")


def measure(quick: bool, folder: Path | None = None) -> Mapping[str, float]:
    if folder is None:
        raise SystemExit("Name the folder that holds the data with --folder.")
    metrics: dict[str, float] = {}
    if (path := folder / "dataset.json").exists():
        correct, wrong = load_stepwise(path, held_out=not quick)
        metrics |= {f"stepwise_{name}": value for name, value in (_correct(correct) | _wrong(wrong)).items()}
    if (path := folder / ("train.jsonl" if quick else "test.jsonl")).exists():
        metrics |= {f"gsm8k_{name}": value for name, value in _correct(load_gsm8k(path)).items()}
    if (path := folder if folder.is_file() else folder / "workings.json").exists():
        metrics |= _workings(json.loads(path.read_text("utf-8")))
    return metrics


def make_wrong(working: str) -> str:
    """Add 3 to a number that follows an equals sign. The choice is random, but fixed for each text.

    The first such number is chosen only if there is no other, because it usually belongs to the problem.
    """
    numbers = list(_NUMBER_AFTER_EQUALS.finditer(working))
    if not numbers:
        head, _, tail = working.rpartition("=")
        return f"{head}= 3 + {tail}"
    number = random.Random(working).choice(numbers[1:] or numbers)
    return f"{working[: number.start(1)]}{int(number[1]) + 3}{working[number.end(1) :]}"


def _workings(rows: Sequence[Mapping[str, str]]) -> dict[str, float]:
    """An altered working counts as found if a line is flagged that was not flagged in the original."""
    accused = flagged = found = 0
    for row in rows:
        original = _flagged_lines(row["text"], row["locale"])
        altered = _flagged_lines(make_wrong(row["text"]), row["locale"])
        accused += bool(original)
        flagged += bool(altered)
        found += bool(altered - original)
    return {
        "workings_count": len(rows),
        "workings_accused_count": accused,
        "workings_altered_flagged_count": flagged,
        "workings_altered_found_count": found,
    }


def _flagged_lines(working: str, tag: str) -> set[int]:
    return {step.line for step in check_work(working, locale=get_locale(tag)) if step.result.is_wrong}


def load_stepwise(path: Path, *, held_out: bool) -> tuple[list[str], list[str]]:
    """Return the correct and the wrong solutions of one split."""
    rows = json.loads(path.read_text("utf-8"))
    rows = [row for row in rows if hashlib.sha256(row["problem"].encode()).digest()[0] % 2 == held_out]
    correct = [row["student_correct_response"] for row in rows if row["student_correct_response"]]
    return correct, ["\n".join(row["student_incorrect_solution"]) for row in rows]


def load_gsm8k(path: Path) -> list[str]:
    lines = path.read_text("utf-8").splitlines()
    return [_CALCULATOR_NOTE.sub("", json.loads(line)["answer"]) for line in lines]


def _correct(solutions: Sequence[str]) -> dict[str, float]:
    started = time.process_time()
    steps = [step for solution in solutions for step in check_work(solution)]
    cpu_s = time.process_time() - started
    matches = filter(None, map(_LAST_RESULT.fullmatch, solutions))
    altered = [check_work(f"{match[1]}{int(match[2]) + 3}{match[3]}") for match in matches]
    found = sum(any(step.result.is_wrong for step in work) for work in altered)
    return {
        "equalities_count": len(steps),
        "confirmed_pct": 100 * sum(step.result.is_confirmed for step in steps) / len(steps),
        "flagged_count": sum(step.result.is_wrong for step in steps),
        "flagged_pct": 100 * sum(step.result.is_wrong for step in steps) / len(steps),
        "altered_found_pct": 100 * found / len(altered),
        "cpu_per_solution_ms": 1000 * cpu_s / len(solutions),
    }


def _wrong(solutions: Sequence[str]) -> dict[str, float]:
    """A verdict calls a solution correct if it confirms steps without saying that the method is unchecked."""
    checked = [check_work(solution) for solution in solutions]
    unflagged = [steps for steps in checked if not any(step.result.is_wrong for step in steps)]
    confirmed = [steps for steps in unflagged if any(step.result.is_confirmed for step in steps)]
    return {
        "wrong_solutions_count": len(solutions),
        "wrong_with_mistake_found_count": len(solutions) - len(unflagged),
        "wrong_with_method_unchecked_count": len(confirmed),
        "wrong_called_correct_count": sum(
            str(METHOD_NOT_CHECKED) not in str(write_verdict(steps)) for steps in confirmed
        ),
    }

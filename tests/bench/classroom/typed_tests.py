"""How many choice questions and keys Paste questions reads from real tests.

`--folder` holds the tests and `expected.json`, which lists each file's choice questions as
`[line, options, key]`: the line of the first option in the dialog's text, the number of options, and the
letters of the stated key or "". A question is found if it is read on its own, with that many options. A key
is wrong if it differs from the stated one, or belongs to anything but a question that was found.
"""

import json
from bisect import bisect_right
from collections import Counter, defaultdict
from pathlib import Path

from lms_desktop.assessment.items import option_letter
from lms_desktop.import_export.questions.reader import read_typed_file
from lms_desktop.import_export.questions.typed.items import read_typed_test


def measure(quick: bool, folder: Path | None = None) -> dict[str, float]:
    if folder is None:
        raise SystemExit("Name a folder of tests with --folder.")
    total: Counter[str] = Counter()
    for name, expected in json.loads((folder / "expected.json").read_text("utf-8")).items():
        counts = _compare(folder / name, expected)
        print(name, dict(counts))
        total.update(counts)
    return {f"{name}_count": total[name] for name in ("questions", "found", "stated", "right", "wrong")}


def _compare(path: Path, expected: list[tuple[int, int, str]]) -> Counter[str]:
    source = read_typed_file(path.read_bytes())
    parts = list(read_typed_test(source.text)) if source else []
    by_part = defaultdict(list)
    for line, options, key in expected:
        by_part[bisect_right(parts, line, key=lambda part: part.line) - 1].append((options, key))
    counts = Counter(questions=len(expected), stated=sum(bool(key) for _line, _options, key in expected))
    for index, part in enumerate(parts):
        counts["found"] += [options for options, _key in by_part[index]] == [len(part.options)]
        key = "".join(map(option_letter, sorted(part.settings.key)))
        if key and by_part[index] == [(len(part.options), key)]:
            counts["right"] += 1
        elif key:
            counts["wrong"] += 1
            print(f"{path.name}, line {part.line}: read {key}, expected {by_part[index]}")
    return counts

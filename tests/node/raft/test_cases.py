"""Data-driven Raft tests: each file in `cases/` must produce its recorded output.

Run `pytest tests/node/raft/test_cases.py --rewrite` to update the files, then review the diff.
"""

from pathlib import Path

import pytest

from tests.node.raft.script import run_case

CASES = sorted((Path(__file__).parent / "cases").glob("*.txt"))


@pytest.mark.parametrize("path", CASES, ids=lambda path: path.stem)
def test_case(path: Path, request: pytest.FixtureRequest) -> None:
    expected = path.read_text(encoding="utf-8")
    actual = run_case(expected)
    if request.config.getoption("--rewrite"):
        path.write_text(actual, encoding="utf-8", newline="\n")
    else:
        assert actual == expected


def test_case_files_exist() -> None:
    assert len(CASES) >= 14

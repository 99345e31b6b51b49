"""A small class for `lms-desktop autograde`, from source and from the installers."""

from collections.abc import Mapping
from pathlib import Path

_PROGRAM = "def double(n): return {}\nif __name__ == '__main__': print(double(int(input('Number? '))))"
_SUBMISSIONS = {
    "right": (_PROGRAM.format("2 * n"), "passed"),
    "wrong": (_PROGRAM.format("n"), "failed"),
    "sleepy": ("import time\nwhile True: time.sleep(1)", "timeout"),
    "numpy": ("try: import numpy\nexcept ImportError: exit()", "unsupported"),
}
EXPECTED_REPORT = {
    name: {"two": status, "test_main.py::test_double": status} for name, (_, status) in _SUBMISSIONS.items()
}


def write_class(folder: Path) -> None:
    """Create the folders `tests` and `submissions`."""
    files = {
        "tests/two.in": "2\r\n",
        "tests/two.out": "4 \r\n\r\n",
        "tests/test_main.py": "from main import double\ndef test_double(): assert double(3) == 6",
        **{f"submissions/{name}/main.py": source for name, (source, _) in _SUBMISSIONS.items()},
    }
    write_files(folder, files)


def write_files(folder: Path, files: Mapping[str, str | bytes]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode() if isinstance(text, str) else text)

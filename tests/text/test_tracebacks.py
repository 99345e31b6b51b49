"""Finding and explaining pasted error messages."""

import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.text.tracebacks import Traceback, find_traceback


@pytest.mark.parametrize(
    ("source", "name", "line"),
    [
        ("def f():\n    return scroe\nf()", "NameError", 2),
        ("x = 1\nif x\n    pass", "SyntaxError", 2),
        ("import json\njson.loads('')", "JSONDecodeError", 2),
        ("try:\n    {}[1]\nexcept KeyError:\n    1 / 0", "ZeroDivisionError", 4),
        ("assert False", "AssertionError", 1),
    ],
)
def test_real_traceback_points_to_students_line(tmp_path: Path, source: str, name: str, line: int) -> None:
    path = tmp_path / "my game.py"
    path.write_text(source)
    output = subprocess.run(
        [sys.executable, "-I", "-S", path], capture_output=True, text=True, check=False
    ).stderr
    error = find_traceback(f"help\r\n{output}what is a {name}")
    assert error is not None
    assert (error.name, error.file, error.line) == (name, path.name, line)
    assert error.code == source.splitlines()[line - 1].strip()


def test_java_stack_trace_skips_library_frames() -> None:
    text = (
        'Exception in thread "main" java.lang.NumberFormatException: For input string: "x"\n'
        "\tat java.base/java.lang.Integer.parseInt(Integer.java:668)\n\tat Main.main(Main.java:5)"
    )
    assert find_traceback(text) == Traceback("NumberFormatException", 'For input string: "x"', "Main.java", 5)


@pytest.mark.parametrize("text", ["", "what is a NameError", "KeyError", "except ValueError: pass"])
def test_mention_of_an_error_is_not_a_traceback(text: str) -> None:
    assert find_traceback(text) is None


def test_explanation_names_line_and_meaning() -> None:
    assert Traceback("KeyError", "'gold'", "bag.py", 7, "bag['gold']").explain().splitlines() == [
        "Your program stopped at line 7 of bag.py:",
        "    bag['gold']",
        "KeyError: 'gold'",
        "The dictionary has no such key. Check its spelling and that it was added.",
    ]

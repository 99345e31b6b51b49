"""Finding and explaining pasted error messages."""

import subprocess
import sys
import traceback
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


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("int('twelve')", "int() needs a whole number"),
        ("float('1,5')", "float() needs a number"),
        ("name, score = ''.split(',')", "look for an empty line"),
        ("'12' + 1", "Text and a number are mixed"),
        ("1.5 + '12'", "Text and a number are mixed"),
        ("'12' >= 18", "Text and a number are mixed"),
        ("if x = 3: pass", "write =="),
        ("if True:\nprint()", "must be indented further"),
        ("score = 0\ndef hit():\n    score += 1\nhit()", "declare it with global"),
        ("'12' + None", "has the wrong type"),
        ("[].index(1)", "a value that it cannot use"),
    ],
)
def test_a_beginners_mistake_gets_its_own_advice(source: str, advice: str) -> None:
    with pytest.raises((ValueError, TypeError, SyntaxError, NameError)) as raised:
        exec(source, {})
    error = find_traceback(*traceback.format_exception_only(raised.value))
    assert error is not None
    assert advice in error.meaning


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

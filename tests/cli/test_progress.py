"""Progress goes to a terminal, and to a log only where a command asks for that."""

import sys

from lms_desktop.cli.progress import ProgressBar


def count_to_1000(**options):
    with ProgressBar("Copying", **options) as progress:
        for done in range(1001):
            progress(done, 1000)


def test_a_terminal_gets_one_line_that_is_cleared_at_the_end(capsys, monkeypatch):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    count_to_1000()
    output = capsys.readouterr()
    assert (output.out, output.err.count("\n")) == ("", 0)
    assert "0/1000" in output.err
    assert output.err.endswith(" \r")


def test_redirected_output_gets_nothing(capsys):
    count_to_1000()
    assert capsys.readouterr().err == ""


def test_a_log_gets_a_line_for_each_tenth(capsys):
    count_to_1000(is_logged=True)
    lines = [line.strip() for line in capsys.readouterr().err.splitlines() if line.strip()]
    assert list(dict.fromkeys(lines)) == [f"Copying: {n} % ({n * 10}/1000)" for n in range(0, 101, 10)]

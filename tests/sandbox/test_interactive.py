"""Run has the local time, arguments and long output. Tests stay the same on every computer."""

import os

import pytest

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.programming.running import split_arguments
from lms_desktop.sandbox.messages import RunOutcome
from lms_desktop.sandbox.process import INTERACTIVE_LIMITS, Sandbox

CLOCKS = """
import calendar, time
from datetime import UTC, date, datetime
print(round((datetime.now() - datetime.now(UTC).replace(tzinfo=None)).total_seconds() / 3600) in (1, 2))
print(datetime.fromtimestamp(1700000000), datetime(2024, 7, 1, 12).timestamp())
print(date.fromtimestamp(1700004000))
print(datetime(2024, 7, 1, 12).astimezone().isoformat(), time.mktime((2024, 7, 1, 12, 0, 0, 0, 0, -1)))
print(time.strftime('%H %Z %z %%z', time.localtime(1720000000)), time.ctime(1700000000), time.tzname)
print(repr(datetime.strptime('2024', '%Y')), type(date.today()))
print(date(2024, 1, 1) in calendar.Calendar().itermonthdates(2024, 1))
"""


@pytest.mark.skipif(os.name == "nt", reason="Windows reads TZ differently")
def test_only_run_has_the_computers_time_zone(sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    files = {"main.py": CLOCKS.encode()}
    assert sandbox.run(files, "main.py", mode="interactive").text("stdout", "stderr").splitlines() == [
        "True",
        "2023-11-14 23:13:20 1719828000.0",
        "2023-11-15",
        "2024-07-01T12:00:00+02:00 1719828000.0",
        "11 CEST +0200 %z Tue Nov 14 23:13:20 2023 ('CET', 'CEST')",
        "datetime.datetime(2024, 1, 1, 0, 0) <class 'datetime.date'>",
        "True",
    ]
    assert sandbox.run(files, "main.py").text("stdout").startswith("False\n2023-11-14 22:13:20")


def test_a_missing_file_has_the_error_number_of_a_desktop(sandbox: Sandbox) -> None:
    source = b"import errno\ntry: open('x')\nexcept OSError as e: print(e, 2 == e.errno == errno.ENOENT)"
    result = sandbox.run({"a.py": source}, "a.py", mode="interactive")
    assert result.text("stdout") == "[Errno 2] No such file or directory: 'x' True\n"


def test_arguments_are_split_as_in_a_terminal(sandbox: Sandbox) -> None:
    arguments = split_arguments(r"""-n 3 "Ann's file" data\a.txt #1 '' é""")
    result = sandbox.run({"a.py": b"import sys; print(*sys.argv, sep='|')"}, "a.py", arguments=arguments)
    assert result.text("stdout") == "a.py|-n|3|Ann's file|data\\a.txt|#1||é\n"
    with pytest.raises(InvalidInputError, match="quotation mark"):
        split_arguments("Ann's")


def test_long_output_is_no_endless_loop_but_endless_output_ends(sandbox: Sandbox) -> None:
    def run(source: bytes) -> RunOutcome:
        return sandbox.run({"a.py": source}, "a.py", mode="interactive", limits=INTERACTIVE_LIMITS).outcome

    assert run(b"for n in range(5_000): print('x' * 99)") is RunOutcome.OK
    assert run(b"while True: print('x' * 99_999)") is RunOutcome.OUTPUT_LIMIT

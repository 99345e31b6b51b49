"""Times commands, with their start-up and subprocesses but without Argon2id. Prints one JSON line each."""

import json
import os
import subprocess
import sys
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

import msgspec
import psutil

from lms_desktop.assessment.paper.layout import PrintLayout
from tests.bench.school_year.school import SchoolYear

# The school's keys were wrapped with the tests' fast key derivation.
SIGNED_IN = (
    "import sys; from tests.support.fast_kdf import *; use_kdf(derive_quickly); "
    "from lms_desktop.cli.main import main; sys.exit(main())"
)


class CommandLine(NamedTuple):
    """Arguments, in which `{name}` is a record's ID, and who signs in.

    Attributes:
        after: The command whose output it needs.
        needs: A file that a step in a window writes. The command is skipped without it.
    """

    words: str
    user: str = ""
    after: str = ""
    needs: str = ""


COMMANDS = {
    "version": CommandLine("--version"),
    "course_list": CommandLine("course list", "teacher"),
    "computers_list": CommandLine("computers list"),
    "calendar_show": CommandLine("calendar show", "admin"),
    "grades_csv": CommandLine("export grades {course} grades.csv", "teacher"),
    "grades_xlsx": CommandLine("export grades {course} grades.xlsx", "teacher"),
    "attendance_csv": CommandLine("export attendance {course} attendance.csv", "teacher"),
    "download_all": CommandLine("grading download {course} {homework} work", "teacher"),
    "course_inspect": CommandLine("course inspect course.imscc", needs="course.imscc"),
    "course_create": CommandLine("course create NEW New", "teacher"),
    "course_import": CommandLine(
        "course import NEW course.imscc", "teacher", "course_create", "course.imscc"
    ),
    "roster_import": CommandLine("roster import roster.csv --invitations codes", "admin"),
    "roster_again": CommandLine("roster import roster.csv --invitations codes", "admin", "roster_import"),
    "year_dry_run": CommandLine("year start 2027-28 --levels 7,8,9,10 --dry-run", "admin", "roster_import"),
    "paper_print": CommandLine("paper print test.gift --names names.txt --out test"),
    "paper_read": CommandLine("paper read test scans.pdf --json marks.json", after="paper_print"),
    "grading_import": CommandLine("grading import {course} {open} scores.csv", "teacher"),
    "autograde": CommandLine("autograde cases programs"),
    "doctor": CommandLine("doctor --export diagnostics.zip"),
    "verify": CommandLine("verify report.pdf", needs="report.pdf"),
    "backup": CommandLine("admin backup backups"),
    "backup_again": CommandLine("admin backup backups", after="backup"),
}


def _write_inputs(year: SchoolYear) -> None:
    """Write the files that the commands read into the current folder."""
    numbers = range(len(year.courses[0].roster))
    for user in ("admin", "teacher"):
        Path(user).write_text(f"{user}\n{year.passphrases[user]}\n")
        Path(user).chmod(0o600)
    rows = (f"new{n},First{n} Last{n},student,7{chr(ord('A') + n // 30 % 26)}\n" for n in numbers)
    Path("roster.csv").write_text("username,name,role,class\n" + "".join(rows))
    Path("names.txt").write_text("".join(f"First{n} Last{n}\n" for n in numbers))
    Path("test.gift").write_text(
        "".join(f"Which is number {n}? {{={n} ~{n + 1} ~{n + 2} ~{n + 3}}}\n\n" for n in range(20))
    )
    Path("scores.csv").write_text("username,points\n" + "".join(f"student{n},{n % 20}\n" for n in numbers))
    programs = {f"programs/student{n}/main.py": f"print(int(input()) + {n % 2})" for n in numbers}
    cases = {f"cases/case{n}.{suffix}": f"{n}\n" for n in range(3) for suffix in ("in", "out")}
    for name, text in (programs | cases).items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    Path("backups").mkdir()
    if report := next(Path().glob("reports/*.pdf"), None):
        report.rename("report.pdf")


def _scan_printed_test() -> None:
    from tests.bench.everything.fixtures import write_scans  # slow to import

    layout = msgspec.json.decode(Path("test/layout.json").read_bytes(), type=PrintLayout)
    write_scans(Path("scans.pdf"), Path("test/copies.pdf").read_bytes(), layout)


def _time(line: CommandLine, node: psutil.Process) -> dict[str, int]:
    words = line.words.format_map(json.loads(Path("ids.json").read_text())).split()
    command = ("-m", "lms_desktop", *words)
    if line.user:
        command = ("-c", SIGNED_IN, *words, "--credentials", line.user)
    own = psutil.Process()
    app_before = sum(own.cpu_times()[2:4])
    node_before = sum(node.cpu_times()[:4])
    done = subprocess.run(
        (sys.executable, *command), capture_output=True, text=True, stdin=subprocess.DEVNULL
    )
    assert not done.returncode, (line, done.stdout + done.stderr)
    app_ms = round(1000 * (sum(own.cpu_times()[2:4]) - app_before))
    node_ms = round(1000 * (sum(node.cpu_times()[:4]) - node_before))
    return {"ms": app_ms + node_ms, "app_ms": app_ms, "node_ms": node_ms}


def main(folder: Path, node: psutil.Process, selected: Collection[str]) -> None:
    os.chdir(folder)
    os.environ |= {
        "LMS_DESKTOP_DATA": str(folder / "leader/machine"),
        "LMS_DESKTOP_USER_DATA": str(folder / "leader/user"),
    }
    _write_inputs(SchoolYear.load(folder))
    needed = {*selected, *(COMMANDS[name].after for name in selected)}
    for name, line in COMMANDS.items():
        if name in needed and Path(line.needs).exists():
            if name == "paper_read":
                _scan_printed_test()
            figures = _time(line, node)
            if name in selected:
                print(json.dumps({"step": name, **figures}), flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[2]), psutil.Process(int(sys.argv[3])), sys.argv[4:])

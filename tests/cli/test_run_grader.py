"""The shipped runner, with real compilers under bubblewrap, from a submission to the student's feedback."""

import asyncio
import dataclasses
import json
import os
import shutil
import socket
import subprocess
import sys
import zipfile
from pathlib import Path

import psutil
import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.resources import resource
from tests.e2e.lab import COURSE, Classroom, new_assignment
from tests.support.grades.graders import hand_in, seen_by
from tests.support.polling import eventually
from tests.support.shell import Shell

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
    pytest.mark.skipif(not shutil.which("bwrap"), reason="needs bubblewrap"),
]

OTTER = "otter-grader==7.0.0"
JUNIT = Path("/usr/share/java/junit4.jar")
LMS_DESKTOP = f"""#!{sys.executable}
import sys
from lms_desktop.cli.main import main
from tests.support import fast_kdf
fast_kdf.use_kdf(fast_kdf.derive_quickly)
sys.exit(main())
"""
RUNS_THE_SUBMISSION = "#!/bin/sh\nsh submission/main.sh\n"
C_GRADER = """#!/usr/bin/env python3
import json, subprocess
build = subprocess.run("gcc -o program submission/main.c", shell=True, capture_output=True, text=True)
tests = [{"name": "compiles", "status": "failed" if build.returncode else "passed", "output": build.stderr}]
for number, visibility in ((41, "visible"), (4000000000, "hidden")):
    run = subprocess.run("./program", shell=True, input=str(number), capture_output=True, text=True)
    score = 10 * (run.stdout.strip() == str(2 * number))
    tests.append({"name": f"doubles {number}", "score": score, "max_score": 10, "visibility": visibility})
json.dump({"tests": tests}, open("/autograder/results/results.json", "w"))
"""
C_PROGRAM = '#include <stdio.h>\nint main(void) { long n; scanf("%ld", &n); printf("%ld\\n", 2 * n); }\n'
JAVA_GRADER = f"""#!/bin/bash
set -e
cd /autograder/source
cp ../submission/Calculator.java .
javac -cp {JUNIT} *.java
java -cp {JUNIT}:. CalculatorTest > /autograder/results/results.json
"""
JAVA_TESTS = r"""
import java.util.StringJoiner;
import org.junit.*;
import org.junit.runner.*;

public class CalculatorTest {
    @Test public void positive() { Assert.assertEquals(3, Calculator.size(3)); }
    @Test public void negative() { Assert.assertEquals(3, Calculator.size(-3)); }

    public static void main(String[] arguments) {
        StringJoiner tests = new StringJoiner(",", "{\"tests\": [", "]}");
        for (String name : new String[] {"positive", "negative"}) {
            Result result = new JUnitCore().run(Request.method(CalculatorTest.class, name));
            String output = result.wasSuccessful() ? "" : result.getFailures().get(0).getMessage();
            tests.add(String.format(
                "{\"name\": \"%s\", \"score\": %d, \"max_score\": 10, \"output\": \"%s\"}",
                name, result.wasSuccessful() ? 10 : 0, output));
        }
        System.out.println(tests);
    }
}
"""
OTTER_TEST = """OK_FORMAT = True
test = {"name": "q1", "points": 4, "suites": [{"type": "doctest", "cases": [
    {"code": ">>> square(2)\\n4", "hidden": False},
    {"code": ">>> square(111)\\n12321", "hidden": True},
]}]}
"""


def write_grader(files: dict[str, str]) -> None:
    Path("grader").mkdir(exist_ok=True)
    for name, text in files.items():
        Path("grader", name).write_text(text)


def run_grader(room: Classroom, *options: str, status: int = 0, wrapper: tuple[str, ...] = ()) -> str:
    """Run the script with the system's Python, as the service does, and return what it printed."""
    program = Path("bin/lms-desktop").absolute()
    program.parent.mkdir(exist_ok=True)
    program.write_text(LMS_DESKTOP)
    program.chmod(0o755)
    command = [
        "/usr/bin/python3",
        str(resource("run_grader.py")),
        COURSE.code,
        str(room.assignment),
        "grader",
        "--out-of=20",  # unless `options` has another
    ]
    result = subprocess.run(
        [*wrapper, *command, "--work", "work", "--credentials", "instructor", *options],
        env={**os.environ, "PATH": f"{program.parent}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        check=False,
    )
    output = result.stdout + result.stderr
    assert result.returncode == status, output
    assert "Traceback" not in output
    return output


def grade_of(room: Classroom, student: Session) -> tuple[int | None, str]:
    grade = seen_by(room, student)
    assert grade is not None
    return grade.points, grade.feedback


def scoring(score: int) -> str:
    return f"""echo '{{"score": {score}}}' > results/results.json\n"""


@pytest.mark.skipif(not shutil.which("gcc"), reason="needs gcc")
def test_c_with_gcc(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    write_grader({"run_autograder": C_GRADER})
    hand_in(room, mia, "main.c", C_PROGRAM)
    hand_in(room, yusuf, "main.c", f'#include "{Path("instructor").absolute()}"\n')
    assert "Saved: 2." in run_grader(room)
    assert seen_by(room, mia) is None

    run_grader(room, "--release", "--published")
    points, feedback = grade_of(room, mia)
    assert points == 2000
    assert "| doubles 41 | Passed | 10 / 10 |" in feedback
    assert "4000000000" not in feedback
    points, feedback = grade_of(room, yusuf)
    assert points == 0
    assert "No such file or directory" in feedback


@pytest.mark.skipif(not (shutil.which("javac") and JUNIT.exists()), reason="needs a JDK and junit4")
def test_java_with_junit(shell: Shell) -> None:
    room = shell.room
    write_grader({"run_autograder": JAVA_GRADER, "CalculatorTest.java": JAVA_TESTS})
    for student, value in zip(room.students, ("Math.abs(n)", "n"), strict=True):
        source = f"class Calculator {{ static int size(int n) {{ return {value}; }} }}"
        hand_in(room, student, "Calculator.java", source)
    run_grader(room, "--release")
    assert grade_of(room, room.students[0])[0] == 2000
    points, feedback = grade_of(room, room.students[1])
    assert points == 1000
    assert "| negative | **Failed** | 0 / 10 |" in feedback
    assert "expected:<3> but was:<-3>" in feedback


def test_a_notebook_with_otter(shell: Shell) -> None:
    room = shell.room
    tools = Path("otter").absolute()
    subprocess.run(["/usr/bin/python3", "-m", "venv", "--without-pip", tools], check=True)
    pip = [sys.executable, "-m", "pip", "--python", str(tools)]
    subprocess.run([*pip, "install", "--quiet", "--no-compile", OTTER, "ipykernel"], check=True)
    Path("tests").mkdir()
    Path("tests/q1.py").write_text(OTTER_TEST)
    subprocess.run([tools / "bin/otter", "generate", "--output-path", "grader.zip"], check=True)
    with zipfile.ZipFile("grader.zip") as archive:
        archive.extractall("grader")
    for student, value in zip(room.students, ("n * n", "n + n"), strict=True):
        source = f"def square(n): return {value}"
        cell: dict[str, object] = {
            "cell_type": "code",
            "source": source,
            "metadata": {},
            "outputs": [],
            "execution_count": None,
        }
        notebook = {"cells": [cell], "metadata": {}, "nbformat": 4, "nbformat_minor": 4}
        hand_in(room, student, "lab.ipynb", json.dumps(notebook))
    run_grader(room, "--tools", str(tools), "--out-of", "4", "--release", "--published")
    assert [grade_of(room, student)[0] for student in room.students] == [2000, 1000]
    _points, feedback = grade_of(room, room.students[1])
    assert "| Public Tests | Passed |" in feedback
    assert "12321" not in feedback
    assert "12321" in Path("work/results/yusuf/1/results.json").read_text()


def test_the_sandbox_has_limits_and_reaches_nothing_else(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    spy = Path("bin/bwrap").absolute()
    spy.parent.mkdir()
    spy.write_text(f'#!/bin/sh\nexport -p > {spy}.env\nexec {shutil.which("bwrap")} "$@"\n')
    spy.chmod(0o755)
    with socket.create_server(("127.0.0.1", 0)) as server:
        attempts = {
            "control": "touch /tmp/file && cat /input/source/run_autograder && python3 -c 'bytearray(10**6)'",
            "credentials": f"cat {Path('instructor').absolute()}",
            "work": f"ls {Path('work').absolute()}",
            "school": f"ls {room.school.nodes[0].data}",
            "environment": "printenv LMS_DESKTOP_DATA",
            "host-file": f"ls -l /proc/[0-9]*/fd | grep {Path('work').absolute()}",
            "network": f'python3 -c "import socket; socket.create_connection({server.getsockname()})"',
            "memory": "python3 -c 'bytearray(300 << 20)'",
            "disk": "fallocate -l 400M /tmp/a && fallocate -l 400M /tmp/b",
            "grader": "touch /input/source/file",
            "root": "touch /file || touch /dev/file || touch /usr/file",
        }
        script = "".join(f"({line}) >/dev/null 2>&1 && echo {name}\n" for name, line in attempts.items())
        hand_in(room, mia, "main.sh", script + scoring(1))
        hand_in(room, yusuf, "main.sh", f"ln -s {Path('instructor').absolute()} results/results.json")
        run_grader(room, "--memory", "200", status=9)
    assert Path("work/results/mia/1/stdout").read_text().split() == ["control"]
    assert "LMS_DESKTOP_DATA" not in Path("bin/bwrap.env").read_text()
    assert Path("work/results/yusuf/1/results.json").read_text() == ""
    assert "could read" in run_grader(room, "--tools", ".", status=1)


def test_a_grader_that_fails_leaves_only_that_student_ungraded(shell: Shell) -> None:
    room = shell.room
    mia, yusuf = room.students
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    hand_in(room, mia, "main.sh", scoring(7))
    for name, script, reason in (
        ("main.sh", scoring(1) + "setsid sleep 987654 & sleep 987654", "did not end"),
        ("main.sh", scoring(1) + "kill -SEGV $$", "crashed"),
        ("main.sh", scoring(0) + "exit 1", "exited with status 1"),
        ("main.sh", "true", "no results"),
        ("main.sh", "echo '{' > results/results.json", "malformed"),
        ("main.sh", "truncate -s 20M results/results.json", "larger than 10 MB"),
        ("main.sh", scoring(21), "exceeds the maximum"),
        ("../main.sh", scoring(1), "another name"),
    ):
        hand_in(room, yusuf, name, script)
        assert reason in run_grader(room, "--release", "--seconds", "5", status=9)
        assert seen_by(room, yusuf) is None
    assert grade_of(room, mia)[0] == 700
    hand_in(room, yusuf, "main.sh", scoring(3) + "exit 1")
    run_grader(room, "--release", "--ignore-status")
    assert grade_of(room, yusuf)[0] == 300

    async def has_left_nothing_running() -> bool:
        return all(each.info["cmdline"] != ["sleep", "987654"] for each in psutil.process_iter(["cmdline"]))

    asyncio.run(eventually(has_left_nothing_running))


def test_the_sandbox_has_one_user_with_a_name_and_a_home(shell: Shell) -> None:
    room = shell.room
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    script = "whoami; getent passwd | cut -d : -f 1,6\n"
    hand_in(room, room.students[0], "main.sh", script + scoring(1))
    run_grader(room)
    assert Path("work/results/mia/1/stdout").read_text().split() == ["grader", "grader:/tmp"]


def test_only_what_was_submitted_is_graded(shell):
    room = shell.room
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    hand_in(room, room.students[0], "main.sh", scoring(7))
    run_grader(room)
    (path,) = Path("work/submissions").rglob("main.sh")
    path.write_text(scoring(0))
    write_grader({"run_autograder": "#!/bin/sh\ncat submission/*.sh | sh\n"})
    run_grader(room, "--release")
    assert grade_of(room, room.students[0])[0] == 700

    path.with_name("other.sh").write_text(scoring(0))
    run_grader(room, "--release", "--seconds", "100")
    assert grade_of(room, room.students[0])[0] == 700


# Runs the runner twice on a disk of 1 MB. The first time, the grader's results do not fit.
SMALL_DISK = """
mkdir work && mount -t tmpfs -o size=1m tmpfs work || exit
head -c 800000 /dev/zero > work/filler
"$@" && exit 2
rm work/filler
"$@"
"""


def test_a_full_disk_stops_the_run_and_blames_nobody(shell):
    unshare = ("unshare", "--mount", *(["--map-root-user"] if os.getuid() else []))
    if subprocess.call([*unshare, "mount", "-t", "tmpfs", "tmpfs", "."]):
        pytest.skip("cannot mount a small disk")
    room = shell.room
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    padding = "head -c 400000 /dev/zero | tr '\\0' ' ' >> results/results.json\n"
    hand_in(room, room.students[0], "main.sh", scoring(7) + padding)
    output = run_grader(room, "--release", wrapper=(*unshare, "sh", "-c", SMALL_DISK, "sh"))
    assert "The disk may be full" in output
    assert "mia:" not in output
    assert grade_of(room, room.students[0])[0] == 700


def test_a_work_folder_serves_one_assignment(shell: Shell) -> None:
    room = shell.room
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    hand_in(room, room.students[0], "main.sh", scoring(7))
    run_grader(room)
    room = dataclasses.replace(room, assignment=asyncio.run(new_assignment(room)))
    hand_in(room, room.students[0], "../main.sh", "true")  # This version gets no results of its own.
    assert "another assignment's results" in run_grader(room, "--release", status=1)
    assert seen_by(room, room.students[0]) is None


async def enrol_class(room: Classroom, count: int) -> list[Session]:
    invited = await people.add_people(
        room.admin,
        people=[people.NewPerson(f"student{number}", f"Student {number}") for number in range(count)],
        on_progress=lambda _done: None,
        should_stop=lambda: False,
    )
    students = [await room.school.first_sign_in(room.school.nodes[0], each) for each in invited.invitations]
    numbers = tuple(student.person.number for student in students)
    await course.enrol(room.instructor, course=room.course, students=numbers)
    return students


def test_a_class_of_120_is_graded_once(shell: Shell) -> None:
    room = shell.room
    students = [*room.students, *asyncio.run(enrol_class(room, 118))]
    write_grader({"run_autograder": RUNS_THE_SUBMISSION})
    for number, student in enumerate(students):
        hand_in(room, student, "main.sh", scoring(number % 21))
    assert "Newly graded: 120\nSaved: 120." in run_grader(room, "--release")
    assert [grade_of(room, student)[0] for student in students] == [n % 21 * 100 for n in range(120)]

    def snapshot() -> dict[Path, int]:
        return {path: path.stat().st_mtime_ns for path in Path("work").glob("*/*/*/*") if path.is_file()}

    before = snapshot()
    assert len(before) > 2 * 120
    assert "Newly graded: 0\nSaved: 0. Unchanged: 120." in run_grader(room, "--release")
    assert snapshot() == before

    hand_in(room, students[0], "main.sh", scoring(20))
    asyncio.run(course.unenrol(room.instructor, course=room.course, student=students[1].person.number))
    output = run_grader(room, "--release", status=9)
    assert "Newly graded: 1\nyusuf: None of your current students" in output
    assert grade_of(room, students[0])[0] == 2000
    assert len(list(Path("work/submissions").glob("*/*/"))) == 119

    write_grader({"run_autograder": "#!/bin/sh\n" + scoring(20)})
    assert "Newly graded: 119" in run_grader(room)

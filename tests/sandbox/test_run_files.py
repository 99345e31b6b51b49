"""What a program does to a temporary copy is kept, within limits, and never costs any code."""

import asyncio
import os

import pytest

from lms_desktop.assessment.code_tests import CaseKind, CodeTest, CodeTestSuite
from lms_desktop.client.programming.projects import TemporaryCopy
from lms_desktop.client.programming.run_plan import ProjectSnapshot, plan_changes
from lms_desktop.sandbox.file_changes import FileChange, FileChanges, read_changes
from lms_desktop.sandbox.messages import RunLimits
from lms_desktop.school.courses.assignments import RequiredFile
from tests.support.async_tests import async_test
from tests.support.courses.runs import APPEND, HeadlessEditor


def edit_copy(files=None, **options):
    return HeadlessEditor(TemporaryCopy({"main.py": b"", **(files or {})}, **options))


@async_test
async def test_files_are_kept_after_an_error_and_undone_run_by_run():
    original = {"main.py": b"", "old.txt": b"old"}
    editor = HeadlessEditor(TemporaryCopy(original))
    await editor.run(APPEND)
    await editor.run(f"{APPEND}import os\nos.remove('old.txt')\nos.mkdir('saves')\n1 / 0")
    assert editor.message == "Wrote saves/, scores.txt in this copy. Deleted old.txt."
    assert await editor.data() == {"scores.txt": b"7 7 "}
    await editor.run("import os; print(os.path.isdir('saves'))")
    assert (editor.output, editor.message) == ("True\n", "")
    await editor.run_files.undo()
    assert await editor.data() == {"scores.txt": b"7 ", "old.txt": b"old"}
    assert await editor.project.list_empty_folders() == set()
    await editor.run_files.undo()
    assert await editor.data() == {"old.txt": b"old"}
    assert not editor.run_files.can_undo
    assert original == {"main.py": b"", "old.txt": b"old"}


@async_test
async def test_a_write_that_is_stopped_half_way_is_kept_and_can_be_undone():
    editor = edit_copy({"scores.txt": b"1 2 3"})
    run = await editor.start("f = open('scores.txt', 'w'); f.write('1 '); f.flush(); input()")
    run.cancel()
    await asyncio.sleep(0)
    run.cancel()  # Stop, and then the page is closed.
    await asyncio.wait([run])
    assert await editor.data() == {"scores.txt": b"1 "}
    await editor.run_files.undo()
    assert await editor.data() == {"scores.txt": b"1 2 3"}


@async_test
async def test_a_program_cannot_destroy_code_but_may_rewrite_what_it_generated():
    editor = edit_copy({"sums.py": b"a = 1"})
    code = (
        "import os\nopen('made.py', 'w').write(str(len(os.listdir())))\n"
        "open('main.py', 'w').write('oops')\nos.remove('sums.py')"
    )
    await editor.run(code)
    assert "The change to main.py, sums.py was not kept. A run never replaces" in editor.message
    await editor.run()
    files = await editor.project.read_all()
    (copy,) = (name for name in files if ".conflict-" in name)
    assert files == {"main.py": code.encode(), "sums.py": b"a = 1", "made.py": b"4", copy: b"oops"}


@async_test
async def test_support_files_never_change_and_the_run_says_so():
    support = (CodeTest(CaseKind.SUPPORT, name, "given") for name in ("words.txt", "gone.txt"))
    editor = HeadlessEditor(
        TemporaryCopy({"main.py": b"", "book.ipynb": b'{"cells": []}'}), CodeTestSuite((*support,))
    )
    await editor.run("import os; open('words.txt', 'a').write('!'); os.remove('gone.txt')")
    assert editor.message == (
        "The change to gone.txt, words.txt was not kept. Every run starts with the instructor's version."
    )
    assert list(await editor.data()) == ["book.ipynb"]


@async_test
async def test_tests_start_without_what_runs_did_unless_it_was_edited_or_is_required():
    required = [RequiredFile(("report.*",), 1), RequiredFile(("*",), 1)]
    editor = edit_copy({"stock.txt": b"5", "todo.txt": b"x"}, required=required)
    await editor.run(
        "import os; os.remove('todo.txt')\n"
        "for name in 'stock', 'scores', 'report', 'mine': open(f'{name}.txt', 'w').write('1')"
    )
    await editor.type("mine.txt", "2")
    await editor.run("for name in 'stock', 'scores', 'mine': open(f'{name}.txt', 'a').write('!')")
    assert await editor.tested_data() == {
        "stock.txt": b"5",
        "todo.txt": b"x",
        "report.txt": b"1",
        "mine.txt": b"2!",
    }


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("for n in range(10_000): open(f'{n}.txt', 'w').close()", "at most 500 files"),
        ("f = open('big.txt', 'w')\nwhile True: f.write('x' * 100_000)", "at most 16 MB"),
    ],
)
@async_test
async def test_what_a_runaway_program_creates_is_refused(code, reason):
    editor = edit_copy({"scores.txt": b""})
    await editor.run(APPEND + code)
    assert reason in editor.message
    assert await editor.data() == {"scores.txt": b"7 "}


@pytest.mark.skipif(os.name == "nt", reason="Creating links needs a privilege")
def test_links_are_not_followed(tmp_path):
    (tmp_path / "secret.txt").write_text("secret")
    work = tmp_path / "work"
    work.mkdir()
    for name, target in {"new.txt": "../secret.txt", "old.txt": "../secret.txt", "lib": ".."}.items():
        (work / name).symlink_to(target)
    changes = read_changes(work, {"old.txt": b"old", "lib/secret.txt": b"mine"}, (), RunLimits())
    assert changes.files == {}
    assert changes.discarded.keys() == {"new.txt", "old.txt", "lib"}


def plan_for(written, files, max_bytes=1_000):
    changes = FileChanges({name: FileChange(files.get(name), data) for name, data in written.items()})
    return plan_changes(changes, ProjectSnapshot(files, (), {}, max_bytes))


@pytest.mark.parametrize(
    "name",
    [
        "12:30.txt",
        "con.txt",
        "dot.",
        "a\\..\\b",
        "x\u202e.txt",
        "MAIN.PY",
        "LIB",
        "Main.py/x",
        ".git/config",
        ".git",
    ],
)
def test_a_name_that_is_unsafe_on_some_computer_is_refused(name):
    plan = plan_for({name: b"x", "good.txt": b"x"}, {"main.py": b"", "lib/a.txt": b""})
    assert [write.name for write in plan.writes] == ["good.txt"]
    assert list(plan.discarded) == [name]


def test_a_file_can_be_renamed_by_case_but_not_written_in_two_spellings():
    plan = plan_for({"a.txt": None, "A.txt": b"1", "b.txt": b"1", "B.txt": b"12"}, {"a.txt": b"1"})
    assert [(write.name, write.after) for write in plan.writes] == [
        ("a.txt", None),
        ("A.txt", b"1"),
        ("b.txt", b"1"),
    ]
    assert list(plan.discarded) == ["B.txt"]


def test_a_run_leaves_room_for_the_students_code():
    plan = plan_for({"small.txt": bytes(300), "large.txt": bytes(550)}, {"main.py": bytes(100)})
    assert list(plan.discarded) == ["large.txt"]
    plan = plan_for({f"new{n}": b"" for n in range(500)}, {f"old{n}": b"" for n in range(600)})
    assert len(plan.writes) == 300

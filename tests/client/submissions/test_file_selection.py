"""Which chosen files go into a submission, and under which names."""

import os
from collections.abc import Sequence
from pathlib import Path

import pytest

from lms_desktop.client.courses.file_requirements import parse_requirements
from lms_desktop.client.files.folder_scan import Excluded
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.submissions.file_selection import Selection, select_files
from tests.client.folders import write_tree


def choose(
    *paths: Path, required: str = "", submitted: str = "", include: Sequence[Excluded] = ()
) -> Selection:
    return select_files(
        paths,
        selected=(),
        submitted=submitted.split(),
        required=parse_requirements(required),
        placements={},
        include=include,
    )


def names(selection: Selection) -> set[str]:
    return {entry.file.name.removeprefix("p/") for entry in selection.files if isinstance(entry, CheckedFile)}


@pytest.mark.parametrize(
    ("work", "generated"),
    [
        ("main.py .env", "myenv/pyvenv.cfg myenv/Lib/x.py myenv/bin/pip .idea/a.xml __pycache__/m.pyc"),
        (".venv/main.py", ".venv/pyvenv.cfg .venv/Scripts/pip.exe"),
        ("Assets/A.cs Assets/A.cs.meta ProjectSettings/a.asset", "Library/a/b Temp/c Logs/d obj/e"),
        ("App.csproj Program.cs", "bin/Debug/App.dll obj/a.json .vs/b"),
        ("package.json src/a.js", "node_modules/x/index.js dist/a.js .git/HEAD"),
        ("pom.xml src/A.java", "target/a.txt src/A.class"),
        ("bin/run.sh Library/Book.java build/plan.txt env/world.py obj/cube.obj", "~$essay.docx"),
    ],
)
def test_generated_files_are_excluded_and_can_be_included(tmp_path: Path, work: str, generated: str) -> None:
    selection = choose(write_tree(tmp_path / "p", f"{work} {generated} .DS_Store"))
    assert names(selection) == set(work.split())
    assert names(choose(include=selection.excluded)) == set(generated.split())


def test_selecting_everything_inside_a_project_still_excludes_its_packages(tmp_path: Path) -> None:
    write_tree(tmp_path, "main.py .venv/pyvenv.cfg .venv/lib/x.py node_modules/y.js")
    assert names(choose(*tmp_path.iterdir())) == {"main.py"}


def test_gitignore_files_nest_and_negate(tmp_path: Path) -> None:
    project = write_tree(tmp_path / "p", "a.log keep.log sub/b.log data/x sub/data/x tmp/a tmp/keep")
    rules = "\ufeff*.log\r\n!keep.log\n/data/\n!\n[z-a]\ntmp/**\n!tmp/keep\n"
    write_tree(project, {".gitignore": rules, "sub/.gitignore": "!b.log"})
    expected = {".gitignore", "sub/.gitignore", "keep.log", "sub/b.log", "sub/data/x", "tmp/keep"}
    assert names(choose(project)) == expected


@pytest.mark.parametrize(
    ("required", "expected"),
    [
        ("*.csv", "results/a.csv"),
        ("app.jar", "target/app.jar"),
        ("*.class", "A.class"),
        ("node_modules/own/index.js", "node_modules/own/index.js"),
        ("index.js, main.py, lib/main.py", ""),
        ("Any file", ""),
    ],
)
def test_required_files_are_never_excluded(tmp_path: Path, required: str, expected: str) -> None:
    files = "pom.xml results/a.csv target/app.jar A.class node_modules/own/index.js .venv/lib/main.py"
    project = write_tree(write_tree(tmp_path / "p", files), {".gitignore": "results/\nnode_modules\n.venv"})
    assert names(choose(project, required=required)) == {"pom.xml", ".gitignore", *expected.split()}


def test_a_generated_file_that_was_submitted_before_is_updated(tmp_path: Path) -> None:
    project = write_tree(tmp_path / "p", "A.java A.class B.class")
    assert names(choose(project, submitted="p/A.java p/A.class")) == {"A.java", "A.class"}


@pytest.mark.parametrize(
    ("submitted", "on_disk", "chosen", "expected"),
    [
        ("game/main.py game/b.py", "game/main.py", "game/main.py", "game/main.py"),
        ("game/main.py game/b.py", "usb/Main.py", "usb/Main.py", "game/main.py"),
        ("game/a/x.py game/b/x.py", "game/b/x.py", "game/b/x.py", "game/b/x.py"),
        ("game/a/x.py game/b/x.py", "usb/b/x.py", "usb/b/x.py", "game/b/x.py"),
        ("game/x.py", "game/new/x.py", "game/new/x.py", "game/new/x.py"),
        ("game/x.py game/game/x.py", "game/game/x.py", "game/game/x.py", "game/game/x.py"),
        ("game/x.py game/src/y.py", "game/src/y.py", "game/src", "game/src/y.py"),
        ("game/x.py game/src/y.py", "usb/src/y.py", "usb/src", "game/src/y.py"),
        ("game/x.py game/y.py", "game_v2/x.py", "game_v2", "game/x.py"),
        ("main.py b.py", "game/main.py", "game/main.py", "main.py"),
        ("game/x.py", "usb/notes.txt", "usb/notes.txt", "notes.txt"),
    ],
)
def test_a_file_takes_its_place_in_the_previous_version(
    tmp_path: Path, submitted: str, on_disk: str, chosen: str, expected: str
) -> None:
    selection = choose(write_tree(tmp_path, on_disk) / chosen, submitted=submitted)
    assert (names(selection), selection.ambiguous) == ({expected}, [])


@pytest.mark.parametrize(
    ("submitted", "on_disk", "chosen", "options"),
    [
        ("game/a/x.py game/b/x.py", "usb/x.py", "usb/x.py", "game/a/x.py game/b/x.py x.py"),
        ("task1/x.py", "task2/x.py", "task2/x.py", "task1/x.py x.py"),
        ("x.py game/y.py", "game/x.py", "game/x.py", "x.py game/x.py"),
        ("task1/x.py", "task2/x.py", "task2", "task1 task2"),
        ("essay.txt", "essay_final.txt", "essay_final.txt", "essay.txt essay_final.txt"),
    ],
)
def test_ambiguous_replacement_prompts_the_user(
    tmp_path: Path, submitted: str, on_disk: str, chosen: str, options: str
) -> None:
    (question,) = choose(write_tree(tmp_path, on_disk) / chosen, submitted=submitted).ambiguous
    assert [option.name for option in question.options] == options.split()


def test_a_file_chosen_alone_keeps_the_folder_that_the_assignment_names(tmp_path: Path) -> None:
    path = write_tree(tmp_path, "site/css/style.css") / "site/css/style.css"
    assert names(choose(path, required="css/style.css")) == {"css/style.css"}


@pytest.mark.skipif(os.name == "nt", reason="the path exceeds MAX_PATH")
def test_deeply_nested_packages_keep_their_folders(tmp_path: Path) -> None:
    name = "package/" * 25 + "Main.java"
    assert names(choose(write_tree(tmp_path / "p", name))) == {name}


@pytest.mark.parametrize("chosen", ["p (1)", "p/sub", "outer"])
def test_a_file_included_before_is_updated_whichever_folder_is_chosen(tmp_path: Path, chosen: str) -> None:
    for root in ("p", "p (1)", "outer/p"):
        write_tree(tmp_path / root, "sub/main.py sub/Given.class sub/Other.class")
    path, submitted = tmp_path / chosen, "p/sub/main.py p/sub/Given.class"
    answers = {entry.path: entry.options[0] for entry in choose(path, submitted=submitted).ambiguous}
    selection = select_files(
        [path], selected=(), submitted=submitted.split(), required=(), placements=answers, include=()
    )
    assert {name.rpartition("/")[2] for name in names(selection)} == {"main.py", "Given.class"}


def test_a_rescan_adds_new_files_but_none_from_a_folder_that_was_excluded(tmp_path: Path) -> None:
    project = write_tree(tmp_path / "p", "main.py myenv/pyvenv.cfg myenv/Lib/x.py")
    first = choose(project)
    assert names(first) == {"main.py"}
    (project / "myenv" / "pyvenv.cfg").unlink()  # Nothing marks the folder as generated now.
    write_tree(project, "new.py")
    second = select_files(
        (),
        selected=[entry for entry in first.files if isinstance(entry, CheckedFile)],
        submitted=(),
        required=(),
        placements={},
        include=(),
        folders=tuple(first.folders.values()),
    )
    assert names(second) == {"main.py", "new.py"}

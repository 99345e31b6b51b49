"""Merging the states of a workspace from two computers."""

import hashlib

import pytest

from lms_desktop.client.workspaces.state import WorkspaceFile, WorkspaceState, conflict_name, merge, merge_all
from lms_desktop.school.deadlines import DAY
from lms_desktop.trust.receipts import FileEntry

NAME = "main.py"


def digest(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()


def save(
    base: WorkspaceState, text: str | None, *, computer: int, time: int, starter: bool = False
) -> WorkspaceState:
    """Write the only file, or delete it if `text` is None."""
    dot, key = (computer, time), None if starter else bytes(32)
    if text is None:
        return base.advance([], dot, time)
    return base.advance(
        [WorkspaceFile(FileEntry(NAME, len(text), digest(text)), dot, time, digest(text), key)], dot, time
    )


BASE = save(WorkspaceState(), "base", computer=1, time=10)
EDITED = save(BASE, "edited", computer=1, time=20)
DELETED = save(BASE, None, computer=2, time=30)
STARTER = save(WorkspaceState(), "starter", computer=3, time=40, starter=True)
CASES = {
    "nothing changed": (BASE, BASE, ["base"]),
    "an edit replaces its base": (BASE, EDITED, ["edited"]),
    "even if its clock is behind": (BASE, save(BASE, "behind", computer=2, time=5), ["behind"]),
    "a deletion removes its base": (BASE, DELETED, []),
    "an edit beats a later deletion": (EDITED, DELETED, ["edited"]),
    "the later of two edits keeps the name": (
        EDITED,
        save(BASE, "later", computer=2, time=21),
        ["later", "edited"],
    ),
    "equal edits do not conflict": (EDITED, save(BASE, "edited", computer=2, time=21), ["edited"]),
    "an edit beats a newer starter file": (EDITED, STARTER, ["edited", "starter"]),
    "a starter file replaces an untouched one": (
        STARTER,
        save(WorkspaceState(), "fixed", computer=4, time=50, starter=True),
        ["fixed"],
    ),
}


@pytest.mark.parametrize(("first", "second", "texts"), CASES.values(), ids=CASES)
def test_merge_in_any_order_and_repeatedly(
    first: WorkspaceState, second: WorkspaceState, texts: list[str]
) -> None:
    expected = {
        conflict_name(NAME, digest(text)) if index else NAME: digest(text) for index, text in enumerate(texts)
    }
    here, there = merge(first, second, (8, 1)), merge(second, first, (9, 1))
    for state in (here, there, merge_all([first, second]), merge_all([here, first, there, second])):
        assert {file.entry.name: file.entry.sha256 for file in state.files} == expected
        assert state.time == max(first.time, second.time)
        assert all(map(state.has_seen, (first.dot, second.dot)))


def test_first_save_of_an_unknown_computer_is_new() -> None:
    assert [BASE.has_seen(dot) for dot in ((1, 9), (1, 10), (1, 11), (2, 1))] == [True, True, False, False]


def test_empty_folders_are_added_and_deleted_like_files() -> None:
    ours = BASE.with_folders({"kept": BASE.dot, "deleted": BASE.dot})
    theirs = EDITED.with_folders({"kept": BASE.dot, "a/b/new": EDITED.dot})
    for states in ([ours, theirs], [theirs, ours]):
        assert merge_all(states).all_folders == {"kept", "a", "a/b", "a/b/new"}


def test_edit_after_a_clock_correction_keeps_the_name() -> None:
    future = save(BASE, "future", computer=2, time=4_000 * DAY)
    merged = merge_all([future, EDITED], now=EDITED.time)
    assert {name: file.entry.sha256 for name, file in merged.by_name.items()} == {
        NAME: digest("edited"),
        conflict_name(NAME, digest("future")): digest("future"),
    }
    assert merged.time == EDITED.time

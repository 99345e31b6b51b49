"""Local drafts are encrypted: only their author can read them, and the folder reveals nothing."""

from pathlib import Path

import pytest

from lms_desktop.client.drafts import MAX_DRAFT_BYTES, DraftStore, TextDraft
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.errors import FileWriteError, InvalidInputError
from lms_desktop.client.files.pdf_conversion import MAX_TEXT_CHARS
from lms_desktop.client.grading.local_drafts import LocalGradeDraft

SECRET, OTHER = bytes(range(32)), bytes(range(1, 33))


def test_draft_is_saved_replaced_and_deleted(tmp_path: Path) -> None:
    drafts = DraftStore(tmp_path, SECRET)
    assert drafts.load("grade/1/2", LocalGradeDraft) is None
    drafts.save("grade/1/2", LocalGradeDraft(GradeContent(750, "Well do"), None, None))
    done = LocalGradeDraft(GradeContent(750, "Well done"), None, None)
    drafts.save("grade/1/2", done)
    assert DraftStore(tmp_path, SECRET).load("grade/1/2", LocalGradeDraft) == done
    drafts.delete("grade/1/2")
    drafts.delete("grade/1/2")
    assert drafts.load("grade/1/2", LocalGradeDraft) is None


@pytest.mark.parametrize("letter", ["a", "я", "文", "🙂"])
def test_longest_text_round_trips_in_any_script(tmp_path: Path, letter: str) -> None:
    drafts = DraftStore(tmp_path, SECRET)
    drafts.save("text/1", TextDraft(letter * MAX_TEXT_CHARS))
    assert drafts.load("text/1", TextDraft) == TextDraft(letter * MAX_TEXT_CHARS)


def test_oversized_draft_is_rejected_and_previous_one_remains(tmp_path: Path) -> None:
    drafts = DraftStore(tmp_path, SECRET)
    drafts.save("text/1", TextDraft("short"))
    with pytest.raises(InvalidInputError, match="too long"):
        drafts.save("text/1", TextDraft("long" * MAX_DRAFT_BYTES))
    assert drafts.load("text/1", TextDraft) == TextDraft("short")


def test_names_are_listed_by_prefix(tmp_path: Path) -> None:
    drafts = DraftStore(tmp_path, SECRET)
    for name in ("grade/1/2", "submit/aa", "submit/bb"):
        drafts.save(name, TextDraft(name))
    assert sorted(drafts.names("submit/")) == ["submit/aa", "submit/bb"]


def test_unreadable_draft_does_not_hide_others(tmp_path: Path) -> None:
    """Submitting lists the drafts first, so a bad sector in one must not block a submission."""
    drafts = DraftStore(tmp_path, SECRET)
    drafts.save("submit/aa", TextDraft("work"))
    (tmp_path / "0.draft").mkdir()
    assert list(drafts.names("submit/")) == ["submit/aa"]


def test_another_users_key_decrypts_nothing(tmp_path: Path) -> None:
    DraftStore(tmp_path, SECRET).save(
        "grade/1/2", LocalGradeDraft(GradeContent(750, "Well done"), None, None)
    )
    other = DraftStore(tmp_path, OTHER)
    assert other.load("grade/1/2", LocalGradeDraft) is None
    assert list(other.names("")) == []


def test_the_folder_shows_neither_text_nor_names(tmp_path: Path) -> None:
    DraftStore(tmp_path, SECRET).save(
        "grade/1/2", LocalGradeDraft(GradeContent(750, "a rare word: quinquereme"), None, None)
    )
    (file,) = tmp_path.iterdir()
    assert b"quinquereme" not in file.read_bytes()
    assert "grade" not in file.name


def test_swapped_draft_file_does_not_decrypt(tmp_path: Path) -> None:
    drafts = DraftStore(tmp_path, SECRET)
    drafts.save("grade/1/2", LocalGradeDraft(GradeContent(750, "for one"), None, None))
    (first,) = tmp_path.iterdir()
    drafts.save("grade/1/3", LocalGradeDraft(GradeContent(100, "for another"), None, None))
    (second,) = (path for path in tmp_path.iterdir() if path != first)
    second.write_bytes(first.read_bytes())
    assert drafts.load("grade/1/3", LocalGradeDraft) is None


def test_unwritable_folder_raises_an_error(tmp_path: Path) -> None:
    blocked = tmp_path / "a file"
    blocked.touch()
    with pytest.raises(FileWriteError, match="could not be saved"):
        DraftStore(blocked, SECRET).save("grade/1/2", LocalGradeDraft(GradeContent(1, "text"), None, None))


def test_draft_of_another_type_loads_as_none(tmp_path: Path) -> None:
    drafts = DraftStore(tmp_path, SECRET)
    drafts.save("grade/1/2", TextDraft("a text"))
    assert drafts.load("grade/1/2", LocalGradeDraft) is None
    assert list(drafts.names("")) == ["grade/1/2"]

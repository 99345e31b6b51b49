"""The list of saved files that contain secrets."""

from pathlib import Path

from lms_desktop.client.files.secret_files import (
    MAX_FILES,
    delete_secret_file,
    list_secret_files,
    remember_secret_file,
)


def save(folder: Path, content: str) -> Path:
    path = folder / "invitations.pdf"
    path.write_text(content)
    remember_secret_file(folder / "user", path)
    return path


def test_file_saved_twice_is_listed_once_until_it_is_deleted(tmp_path: Path) -> None:
    save(tmp_path, "codes")
    path = save(tmp_path, "codes")
    (file,) = list_secret_files(tmp_path / "user")
    delete_secret_file(file)
    assert not path.exists()
    assert list_secret_files(tmp_path / "user") == []


def test_another_file_of_the_same_name_is_neither_listed_nor_deleted(tmp_path: Path) -> None:
    path = save(tmp_path, "codes")
    (file,) = list_secret_files(tmp_path / "user")
    path.write_text("a birthday party")
    delete_secret_file(file)
    assert path.exists()
    assert list_secret_files(tmp_path / "user") == []


def test_damaged_list_does_not_prevent_saving(tmp_path: Path) -> None:
    save(tmp_path, "codes")
    (stored,) = (tmp_path / "user").iterdir()
    stored.write_bytes(b"damaged")
    path = save(tmp_path, "new codes")
    assert [file.path for file in list_secret_files(tmp_path / "user")] == [path]


def test_a_large_export_is_listed_as_its_folder_and_displaces_no_single_file(tmp_path: Path) -> None:
    codes = save(tmp_path, "codes")
    folder = tmp_path / "cards"
    folder.mkdir()
    for number in range(MAX_FILES):
        (folder / f"{number}.pdf").touch()
    remember_secret_file(tmp_path / "user", folder)
    files = list_secret_files(tmp_path / "user")
    assert len(files) == MAX_FILES
    assert {file.listed_path for file in files} == {codes, folder}


def test_interrupted_export_lists_the_files_that_it_wrote(tmp_path: Path) -> None:
    essay = tmp_path / "essay.txt"
    essay.touch()
    remember_secret_file(tmp_path / "user", essay, tmp_path / "never written.csv")
    assert [file.path for file in list_secret_files(tmp_path / "user")] == [essay]


def test_deleting_an_export_removes_the_students_folders_that_it_empties(tmp_path: Path) -> None:
    folder = tmp_path / "Essay"
    for student in ("Ann", "Bo"):
        (folder / student / "src").mkdir(parents=True)
        (folder / student / "src" / "main.py").touch()
    remember_secret_file(tmp_path / "user", folder)
    comments = folder / "Bo" / "comments.txt"
    comments.touch()
    for file in list_secret_files(tmp_path / "user"):
        delete_secret_file(file)
    assert set(folder.rglob("*")) == {comments.parent, comments}

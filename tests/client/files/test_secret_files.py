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

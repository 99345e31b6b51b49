"""Choosing files and photos, with the page's Python running natively."""

import io
from pathlib import Path

import pytest
from PIL import Image

from lms_desktop.client.courses import extensions
from lms_desktop.client.courses.file_requirements import parse_requirements
from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.home_access.devices import load_devices, revoke_device
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.web.screens.selection import required_pdf_name
from lms_desktop.web.uploads import ChosenFile
from tests.client import pdfs
from tests.e2e.lab import Classroom, submit_file
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import edit
from tests.support.polling import eventually
from tests.web.phone import ESSAY, paired_phone
from tests.web.photos import camera_photo, has_position, save_image
from tests.web.sample_content import add_essay
from tests.web.school_work import at_school, read_version
from tests.web.tab import Tab, go_offline

LARGE = (2400, 1800)
SMALL = (400, 300)


async def press(tab: Tab, name: str) -> None:
    """Press the icon button with this accessible name."""
    button = next(each for each in tab.root.walk() if each.attrs.get("aria-label") == name)
    await tab.run(button.attrs["action"])
    await tab.refresh("uploads")


def size_of(file: ChosenFile) -> tuple[int, int]:
    return Image.open(io.BytesIO(file.data)).size


@pytest.mark.parametrize(
    ("required", "name"),
    [
        ("", ""),
        ("PDF", "photos.pdf"),
        ("Report.PDF", "Report.PDF"),
        ("PDF | Image", ""),
        ("PDF, main.py", ""),
    ],
)
def test_photos_become_a_pdf_by_default_only_if_nothing_else_is_asked_for(required: str, name: str) -> None:
    assert required_pdf_name(parse_requirements(required)) == name


@async_test
async def test_only_photos_are_changed_and_their_order_is_kept(classroom: Classroom) -> None:
    drawing = ChosenFile("drawing.png", save_image(Image.new("RGB", LARGE, "blue"), "PNG"))
    small = ChosenFile("small.jpg", save_image(Image.new("RGB", SMALL, "red"), "JPEG"))
    heic = ChosenFile("page.heic", b"\0\0\0\x18ftypheic")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(f"assignment/{classroom.assignment}")
        await tab.choose(ChosenFile("page.jpg", camera_photo("white", LARGE)), drawing, small, ESSAY)
        assert "This browser cannot open this image" in await tab.choose(heic)
        taken = ChosenFile("image.jpg", camera_photo("green", SMALL))
        await tab.run(next(e.attrs["action"] for e in tab.root.walk() if "capture" in e.attrs), files=[taken])
        await press(tab, "Move small.jpg up")
        assert "Renamed" not in tab.root.text
        await tab.press("Submit", note="")
        (files,) = await phone.submitted()
        assert [file.name for file in files] == [
            *("01_page.jpg", "02_small.jpg", "03_drawing.png", "04_image.jpg"),
            *(ESSAY.name, heic.name),
        ]
        assert [file.data for file in files[1:3]] == [small.data, drawing.data]
        assert files[4:] == [ESSAY, heic]
        assert [size_of(files[0]), size_of(files[3])] == [(900, 1200), (300, 400)]
        await tab.open()
        assert not [key for key in phone.storage if "/select" in key], "the originals are deleted"


@async_test
async def test_a_cancelled_pdf_has_its_pages_again_and_originals_can_be_sent(classroom: Classroom) -> None:
    photos = [ChosenFile(f"{colour}.jpg", camera_photo(colour, LARGE)) for colour in ("green", "red")]
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(f"assignment/{classroom.assignment}")
        await tab.choose(*photos)
        await press(tab, "Rotate red.jpg")
        await tab.press("One PDF")
        assert "photos.pdf, 2 pages" in tab.root.text
        await go_offline(phone, app)
        await tab.press("Submit", note="")
        assert (await tab.press("photos.pdf")).download
        await tab.press("Cancel and edit")
        assert "Page 2: red.jpg" in tab.root.text
        assert "Rotated 90°" in tab.root.text
        await tab.press("Originals")
        assert "Rotated" not in tab.root.text
        await tab.press("Submit", note="")
        phone.is_online = True
        assert await phone.submitted() == [photos]


@async_test
async def test_adding_a_photo_reads_no_other_file(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with paired_phone(classroom) as phone:

        async def read(key: str) -> bytes | None:
            keys.append(key)
            return phone.storage.get(key)

        keys: list[str] = []
        monkeypatch.setattr(phone.storage, "read", read)
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"assignment/{classroom.assignment}")
            await tab.choose(ChosenFile("image.jpg", camera_photo("red", LARGE)), ESSAY)
            assert "3 files" in await tab.choose(ChosenFile("image.jpg", camera_photo("blue", LARGE)))
        assert {key.rpartition("/")[2] for key in keys if "/selected/" in key} == {"thumbnail"}


@async_test
async def test_chosen_files_can_be_saved_after_the_assignment_closes(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(f"assignment/{classroom.assignment}")
        await tab.choose(ESSAY)
        await extensions.close_assignment(classroom.instructor, assignment=classroom.assignment)
        await tab.wait_for("Delete from this device")
        assert (await tab.press(ESSAY.name)).download == (ESSAY.name, ESSAY.data)
        await tab.press("Delete from this device")
        assert not [key for key in phone.storage if "/select" in key]


@async_test
async def test_an_empty_file_is_pointed_out_even_beside_other_work(classroom: Classroom) -> None:
    work = await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)
    marker = ChosenFile("__init__.py", b"")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(f"assignment/{work}")
        await tab.choose(ESSAY)
        for name in ("report.docx", "scan.pdf", "photo.jpg"):
            assert "The file is empty" in await tab.choose(ChosenFile(name, b""))
            assert "Submit" not in [each.text for each in tab.root.walk() if each.tag == "button"]
            await press(tab, f"Remove {name}")
        assert "The file is empty" in await tab.choose(marker)
        assert "Submit" in [each.text for each in tab.root.walk() if each.tag == "button"]


@async_test
async def test_a_photo_that_the_browser_cannot_open_keeps_its_location_only_as_an_original(
    classroom: Classroom,
) -> None:
    photo = camera_photo("red", SMALL)
    heic = ChosenFile("page.heic", b"\0\0\0\x18ftypheic" + photo)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{classroom.assignment}")
        assert "without its location" in await tab.choose(heic)
        await go_offline(phone, app)
        await tab.press("Submit", note="")
        _name, data = (await tab.press(heic.name)).download or ("", b"")
        assert not has_position(data[-len(photo) :])
        await tab.press("Cancel and edit")
        await tab.press("Originals")
        await tab.press("Submit", note="")
        phone.is_online = True
        assert await phone.submitted() == [[heic]]


@async_test
async def test_a_draft_follows_the_last_version_and_keeps_what_she_changed(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = classroom.assignment
    student = classroom.students[0]

    async def submit_at_school(name: str, data: bytes) -> None:
        (tmp_path / name).write_bytes(data)
        await submit_file(student, work, tmp_path / name)

    await submit_at_school("old.txt", b"old")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.choose(ChosenFile("scan.txt", b"page 2"))
        assert "Kept from your last version: old.txt" in await tab.refresh("uploads")
        await press(tab, "Remove old.txt")
        assert "Removed since your last version: old.txt" in await tab.open(), "it is not added again"
        await tab.press("Add the files of your last version")

        await submit_at_school("scan.txt", b"page 1")
        await tab.open()
        assert "Replaces the file of your last version" in await tab.refresh("uploads")
        await tab.press("Add the files of your last version")
        await tab.press("Submit", note="")
        assert (await read_version(student, work, 3))[0] == {"scan.txt": b"page 1", "scan_02.txt": b"page 2"}


@async_test
async def test_a_full_offline_or_removed_phone_says_what_a_resubmission_lacks_and_keeps_it_private(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)
    student = classroom.students[0]
    (tmp_path / "diary.txt").write_bytes(b"Private")
    await submit_file(student, work, tmp_path / "diary.txt")
    await at_school(student, work, "Revised")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        phone.storage.is_full = True
        assert "last version are not included. The storage is full" in await tab.open(f"assignment/{work}")
        with pytest.raises(FileWriteError):
            await tab.press("Submit", text=tab.answer)
        phone.storage.is_full = False
        await go_offline(phone, app)
        assert "are not included" in (await tab.press("Submit", text=tab.answer)).message
        await tab.press("Cancel and edit")
        phone.is_online = True
        await eventually(lambda: app.status.state == "online")
        await tab.open()
        assert "Kept from your last version: diary.txt" in await tab.refresh("uploads")

        (device,) = await load_devices(student, student.person.number)
        await revoke_device(student, device.public)
        await eventually(lambda: app.status.state == "unpaired")
        await app.pair(await phone.link(1))
        assert "diary" not in await tab.open() + await tab.open("")
        assert not [key for key, value in phone.storage.items() if b"diary" in value or b"Private" in value]


@async_test
async def test_images_with_required_names_are_not_numbered(classroom: Classroom) -> None:
    work = classroom.assignment
    await edit(classroom, work, required_files=parse_requirements("front.jpg, back*.jpg"))
    names = ["front.jpg", "back1.jpg", "red.jpg", "blue.jpg"]
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        photo = camera_photo("red", SMALL)
        assert "All required files are included" in await tab.choose(*(ChosenFile(n, photo) for n in names))
        await tab.press("Submit", note="")
        (files,) = await phone.submitted()
        assert [file.name for file in files] == ["01_red.jpg", "02_blue.jpg", "back1.jpg", "front.jpg"]


@async_test
async def test_a_photo_loses_its_location_whatever_its_name(classroom: Classroom) -> None:
    photo = camera_photo("red", SMALL)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{classroom.assignment}")
        await tab.choose(ChosenFile("1000004211", photo), ChosenFile("page.jfif", photo))
        await tab.press("Submit", note="")
        (files,) = await phone.submitted()
        assert {file.name: has_position(file.data) for file in files} == {
            "1000004211": False,
            "page.jfif": False,
        }


@async_test
async def test_a_video_loses_its_location(classroom: Classroom) -> None:
    def video(position: bytes, location_box: bytes) -> bytes:
        boxes = b"\0\0\0\x1e\xa9xyz\0\x12\x15\xc7" + position + b"\0\0\0\x1c" + location_box
        return b"\0\0\0\x10ftypmp42\0\0\0\0" + boxes + b"\0\0\0\x0emdatframes"

    located = video(b"+48.8583+002.2945/", b"loci\0\0\0\0\x15\xc7\0\0" + b"\0\x30\xdb\xb9" * 3)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{classroom.assignment}")
        shown = await tab.choose(ChosenFile("VID_1.mp4", located))
        await tab.press("Submit", note="")
        unlocated = video(b"+00.0000+000.0000/", b"free" + bytes(20))
        assert await phone.submitted() == [[ChosenFile("VID_1.mp4", unlocated)]]
        assert "sent without its location" in shown


@async_test
async def test_opening_the_last_version_adds_none_of_its_images_to_its_pdf(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = classroom.assignment
    await edit(classroom, work, required_files=parse_requirements("report.pdf"))
    report = ChosenFile("report.pdf", pdfs.sample(tmp_path).read_bytes())
    figure = ChosenFile("figure.png", save_image(Image.new("RGB", SMALL), "PNG"))
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await app.uploads.add(work, "Essay", [figure, report])
        await phone.submitted()
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.press("Add the files of your last version")
        assert "figure.png" in tab.root.text
        assert await app.selections.load_changed() == {}

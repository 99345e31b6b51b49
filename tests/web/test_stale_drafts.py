"""A draft on a phone that is offline or out of date never replaces a submitted version unannounced."""

from pathlib import Path

from lms_desktop.client.submissions.answer_autosaves import DIVIDER
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.trust.receipts import FileReceipt
from lms_desktop.web.app import App
from lms_desktop.web.elements import part
from lms_desktop.web.screens import device, draft, shell
from lms_desktop.web.uploads import ChosenFile
from tests.e2e.lab import Classroom, submit_file
from tests.support.async_tests import async_test
from tests.support.courses.discussions import reset_passphrase
from tests.support.polling import eventually
from tests.web.phone import ESSAY, Phone, failure, paired_phone
from tests.web.sample_content import add_essay
from tests.web.school_work import at_school, read_version, submit_at_school, wait_until_at_school
from tests.web.tab import Tab, go_offline

FILES_LEFT_OUT = "The files of your last version are not included."


async def open_copy(app: App, work: int) -> Tab:
    """Open the stored copy of an assignment's screen."""
    tab = Tab(app)
    copy = await app.screens.load(f"#/assignment/{work}", 3_600)
    assert copy is not None
    tab.root = copy
    await tab.refresh()
    return tab


async def go_online(phone: Phone, app: App) -> None:
    phone.is_online = True
    app.wake()
    await eventually(lambda: app.status.state == "online")


async def submit_notes(classroom: Classroom, work: int, path: Path) -> None:
    path.write_bytes(path.name.encode())
    await submit_file(classroom.students[0], work, path)


@async_test
async def test_text_that_the_school_has_finished_is_not_called_newer_and_the_receipt_is_kept(
    classroom: Classroom, tmp_path: Path
) -> None:
    student = classroom.students[0]
    work = await add_essay(classroom)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.type("Base.")
        await app.answers.sync_all()
        await wait_until_at_school(student, work, "Base.")
        await submit_at_school(student, work, "Base. The whole essay.", tmp_path)
        await shell.show(app, route=f"assignment/{work}")  # as the prefetch does, which loads no part
        await go_offline(phone, app)

        tab = await open_copy(app, work)

        assert tab.answer == "Base."
        assert "Submit again" not in tab.root.text
        assert "may be older" in tab.root.text
        _name, receipt = (await tab.press("Download receipt")).download or ("", b"")
        assert FileReceipt.parse(receipt).signed.code in tab.root.text


@async_test
async def test_text_typed_without_seeing_the_last_version_can_be_joined_with_it(
    classroom: Classroom, tmp_path: Path
) -> None:
    student = classroom.students[0]
    work = await add_essay(classroom)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await go_offline(phone, app)
        await submit_at_school(student, work, "The whole essay.", tmp_path)
        await tab.type("An afterthought.")
        await go_online(phone, app)

        assert "Submitting it replaces your last version" in await tab.open()
        await tab.press("Add the text of your last version")

        assert tab.answer == f"An afterthought.{DIVIDER}The whole essay."
        assert "Submitting it replaces" not in tab.root.text


@async_test
async def test_at_night_a_second_device_says_what_it_drops_and_replaces_nothing_unseen(
    lab: Classroom,
) -> None:
    work = await add_essay(lab, kind=SubmissionType.TEXT_AND_FILES)
    route = f"assignment/{work}"
    async with paired_phone(lab) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(route)
        await go_offline(phone, app)
        async with Phone(phone.home, lab).tab(await phone.link()) as tablet:
            for node in lab.school.nodes[1:]:
                node.kill()
            await tablet.uploads.add(work, "Essay", [ESSAY])
            await eventually(lambda: tablet.uploads.last_delivered(work))
        await tab.type("Only text")
        await tab.press("Submit", text=tab.answer)
        await go_online(phone, app)

        assert "had not seen" in (await failure(app)).error
        await tab.open()
        await tab.press("Cancel and edit")
        assert FILES_LEFT_OUT in tab.root.text
        await tab.press("Submit", text=tab.answer)
        await eventually(lambda: app.uploads.last_delivered(work))

        await tab.wait_for("The school has your work")
        await app.answers.sync_all()  # A request that is cut off would be retried for a minute.
        await go_offline(phone, app)
        copy = (await open_copy(app, work)).root.text
        assert "It counts as submitted at this time" in copy, "or that it arrived too late to count"
        assert "Receipt code" in copy


@async_test
async def test_files_that_cannot_be_opened_after_a_reset_are_not_dropped_silently(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)
    await submit_notes(classroom, work, tmp_path / "notes.txt")
    classroom.students[0] = await reset_passphrase(classroom, classroom.students[0], classroom.admin)
    await at_school(classroom.students[0], work, "Revised")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        assert FILES_LEFT_OUT in await Tab(app).open(f"assignment/{work}")


@async_test
async def test_files_of_a_replaced_version_are_not_sent_unseen(classroom: Classroom, tmp_path: Path) -> None:
    work = await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)
    await submit_notes(classroom, work, tmp_path / "old.txt")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.press("Edit your last version")
        await tab.type("Text")
        await submit_notes(classroom, work, tmp_path / "new.txt")
        await shell.show(app, route=f"assignment/{work}")
        await go_offline(phone, app)
        tab = await open_copy(app, work)
        assert "old.txt" not in tab.root.text

        await tab.press("Submit", text=tab.answer)

        assert [upload.names for upload in await app.uploads.list()] == [("answer.txt",)]


@async_test
async def test_a_draft_after_a_deleted_upload_starts_from_the_last_version_again(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = classroom.assignment
    await submit_notes(classroom, work, tmp_path / "notes.txt")
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.choose(ESSAY)
        await go_offline(phone, app)
        await tab.press("Submit", note="")
        await tab.press("Delete from this device")

        assert FILES_LEFT_OUT in await tab.choose(ChosenFile("more.txt", b"More"))
        await go_online(phone, app)
        await tab.press("Submit", note="")
        assert list((await read_version(phone.student, work, 2))[0]) == ["more.txt", "notes.txt"]


@async_test
async def test_files_sent_without_their_form_replace_no_version_unseen(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = classroom.assignment
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.choose(ESSAY)
        await go_offline(phone, app)
        await submit_notes(classroom, work, tmp_path / "notes.txt")
        tab.root = part("submission.leftovers", "uploads", assignment=work)
        await tab.refresh()
        await tab.press("Submit")
        await go_online(phone, app)

        assert "had not seen" in (await failure(app)).error


@async_test
async def test_a_version_that_is_opened_from_an_outdated_form_is_no_draft(
    classroom: Classroom, tmp_path: Path
) -> None:
    work = await add_essay(classroom)
    await submit_at_school(classroom.students[0], work, "Reefs", tmp_path)
    form = {"assignment": str(work), "title": "Essay", "pdf_name": "", "rules": "", "last": ""}
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await draft.reuse(app, has_box=True, takes_files=False, **form)
        await go_offline(phone, app)
        await (await app.answers.open(work)).flush()

        assert await device.list_unsent(app) is None

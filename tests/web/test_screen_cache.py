"""What a device keeps of its screens, and when it deletes them."""

from collections.abc import Awaitable, Callable
from pathlib import Path

import msgspec
import pytest

from lms_desktop.client.courses import extensions
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.home_access.devices import load_devices, revoke_device
from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.client.submissions.answer_autosaves import DIVIDER, AnswerAutosave
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.submissions.typed_answers import load_typed_answer
from lms_desktop.gateway.admission import Admission
from lms_desktop.school.courses.assignments import list_unseen_assignments
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.home_access.settings import AccessSettings, get_access_settings
from lms_desktop.web import screen_cache
from lms_desktop.web.app import App
from lms_desktop.web.elements import Element, card, h, part, screen, storable
from lms_desktop.web.screen_cache import ScreenCache, ScreenCopy, take_copy
from lms_desktop.web.screens import shell
from tests.e2e.lab import DAY_MS, Classroom
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material, archive_assignment
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam
from tests.web.phone import ESSAY, MemoryStorage, Phone, paired_phone
from tests.web.sample_content import SECRETS, add_essay, plant_secrets
from tests.web.tab import Tab


def copies(storage: MemoryStorage) -> dict[str, Element]:
    return {
        key.removeprefix("screen/").removeprefix("#/"): msgspec.json.decode(raw, type=ScreenCopy).content
        for key, raw in storage.items()
        if key.startswith("screen/")
    }


def test_only_what_is_marked_is_copied() -> None:
    assert take_copy(screen("Report", card("", "Secret"))) is None
    mixed = h("div.stack", "Secret", storable(h("p", "Kept")), h("p", "Secret"), title="Secret")
    copy = take_copy(screen("Essay", mixed, card("Secret")))
    assert copy is not None
    assert copy.text == "EssayKept"
    assert b"Secret" not in msgspec.json.encode(copy)


@async_test
async def test_the_cache_drops_its_oldest_and_oversized_copies() -> None:
    cache = ScreenCache(storage := MemoryStorage())
    for number in range(250):
        await cache.save(f"{number:03}", h("p", "Text"), DAY_MS)
        assert len(copies(storage)) <= screen_cache.MAX_COPIES
    assert await cache.load("248", 3_600) is not None
    assert await cache.load("100", 3_600) is None
    await cache.save("249", h("p", "x" * screen_cache.MAX_COPY_BYTES), DAY_MS)
    assert await cache.load("249", 3_600) is None


@async_test
async def test_a_new_copy_deletes_those_that_contradict_it_or_come_from_0_5_0() -> None:
    cache = ScreenCache(storage := MemoryStorage())
    for address in ("#/assignment/3", "#/material/4"):
        await cache.save(address, h("p", "Text"), DAY_MS)
    del storage["screen-index"]
    await cache.save("#/assignment/1", h("p", "Text"), DAY_MS, {1: "old"})
    await cache.save("#/assignment/2", h("p", "Text"), DAY_MS, {2: "same"})
    await cache.save("#/course/9", h("p", "Text"), DAY_MS, {1: "old", 2: "same"})
    await cache.save("#/", h("p", "Text"), DAY_MS, {1: "new", 2: "same"})
    assert set(copies(storage)) == {"", "assignment/2", "material/4"}
    assert cache.outdated == {"#/assignment/1", "#/assignment/3", "#/course/9"}


@async_test
async def test_no_grade_feedback_or_message_is_stored(classroom: Classroom, tmp_path: Path) -> None:
    async with paired_phone(classroom) as phone:
        graded = await plant_secrets(classroom, tmp_path)
        page = Material("Ice", text="It floats.")
        material = (await add_material(classroom.instructor, course=classroom.course, content=page)).record_id
        shown = ""
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.wait_for("Field trip")
            routes = [""]
            for route in routes:  # It grows with every link that is found.
                shown += await tab.open(route)
                links = {each.attrs.get("href", "") for each in tab.root.walk()} | {"#/courses", "#/grades"}
                routes += {each[2:] for each in links if each.startswith("#/")} - set(routes)
                stored = b"".join(phone.storage.values()).decode(errors="replace")
                assert [secret for secret in SECRETS if secret in stored] == [], route
        assert [secret for secret in SECRETS if secret not in shown] == []
        assert "%PDF" not in stored, "the submission was previewed"
        kept = copies(phone.storage)
        assert {route.partition("/")[0] for route in kept} == {
            "",
            "assignment",
            "courses",
            "course",
            "material",
        }
        assert "Submit a PDF." in kept[f"assignment/{graded}"].text
        assert "It floats." in kept[f"material/{material}"].text


@async_test
async def test_assignments_on_to_do_are_stored_unopened_and_with_absolute_dates(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        essay = await add_essay(classroom, await phone.student.now_ms() + DAY_MS)
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.wait_for("Essay")
            assert "tomorrow" in tab.root.text
            assert " left" in await tab.open(f"course/{classroom.course}")
            await shell.prefetch(app)
            kept = copies(phone.storage)
            assert "Describe a reef." in kept[f"assignment/{essay}"].text
            texts = " ".join(copy.text for copy in kept.values()).lower()
            assert [word for word in ("today", "tomorrow", " left") if word in texts] == []
            unseen = await phone.student.query(list_unseen_assignments, phone.student.person.number)
            assert essay in [row.assignment for row in unseen]

            await archive_assignment(classroom.instructor, assignment=essay)
            with pytest.raises(InvalidInputError):
                await tab.open(f"assignment/{essay}")
            assert f"assignment/{essay}" not in copies(phone.storage)


async def revoke(phone: Phone) -> None:
    (device,) = await load_devices(phone.student, phone.student.person.number)
    await revoke_device(phone.student, device.public)


async def start_exam(phone: Phone) -> None:
    await open_exam(phone.classroom.instructor, phone.classroom.course, [phone.student])


async def turn_off(phone: Phone) -> None:
    admin = phone.classroom.admin
    (settings,) = await admin.query(get_access_settings)
    await save_access_settings(admin, AccessSettings(False, settings.url, settings.machine))


@pytest.mark.parametrize(
    ("end_access", "is_open"), [(revoke, True), (revoke, False), (start_exam, True), (turn_off, True)]
)
@async_test
async def test_losing_access_deletes_the_copies_and_keeps_unsent_work(
    classroom: Classroom,
    monkeypatch: pytest.MonkeyPatch,
    end_access: Callable[[Phone], Awaitable[None]],
    is_open: bool,
) -> None:
    monkeypatch.setattr("lms_desktop.web.app.REFRESH_INTERVAL_S", 3_600)  # It must not take a periodic check.

    async def assert_deleted(phone: Phone, app: App) -> None:
        await eventually(lambda: app.status.state in ("refused", "unpaired") and not copies(phone.storage))
        await app.store_screen("#/", h("p", "It was loading meanwhile."))
        assert not copies(phone.storage)
        await app.files.save("2/1/0", "late", b"It was loading meanwhile.")
        assert not await app.files.names("2/1/0")
        if end_access is revoke:
            await eventually(app.has_locked_work)
            await app.pair(await phone.link())
        assert [each.title for each in (await app.selections.load_all()).values()] == ["Essay"]
        assert await app.load_autosave("answer/1") == "Draft"

    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await shell.prefetch(app)
            await app.selections.add(classroom.assignment, "Essay", "", ESSAY)
            await app.save_autosave("answer/1", "Draft")
            await app.files.save("2/1/0", "early", b"A worksheet")
        assert "" in copies(phone.storage)
        if not is_open:
            await end_access(phone)
        async with phone.tab() as app:
            if is_open:
                await end_access(phone)
            await assert_deleted(phone, app)


@async_test
async def test_copies_expire_with_the_pairing(classroom: Classroom, monkeypatch: pytest.MonkeyPatch) -> None:
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await shell.prefetch(app)
        (device,) = await load_devices(phone.student, phone.student.person.number)
        copy = msgspec.json.decode(phone.storage["screen/#/"], type=ScreenCopy)
        assert copy.expires == pytest.approx(device.expires, abs=DAY_MS)
        monkeypatch.setattr(Admission, "now_ms", lambda _self: device.expires)
        async with phone.tab() as app:
            assert app.status.state == "unpaired"
            await eventually(lambda: not copies(phone.storage), "the copies to be deleted")


@pytest.mark.parametrize("is_interrupted", [False, True])
@async_test
async def test_pairing_with_another_student_deletes_the_copies(
    classroom: Classroom, is_interrupted: bool
) -> None:
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await shell.prefetch(app)
        assert "" in copies(phone.storage)
        await revoke(phone)
        phone.cut_at = ("ClaimPairing", phone.sent.count("ClaimPairing") + 1) if is_interrupted else None
        async with phone.tab(await phone.link(1)) as app:
            assert app.status.state == ("offline" if is_interrupted else "online")
            assert not copies(phone.storage)


@async_test
async def test_a_screen_outside_the_stored_routes_is_not_stored_even_if_it_is_marked(
    classroom: Classroom,
) -> None:
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            assert "Instructions" in await Tab(app).open(f"grade/{classroom.assignment}")
        assert not copies(phone.storage)


@async_test
async def test_returned_work_adds_nothing_to_the_copies_or_above_them(
    classroom: Classroom, tmp_path: Path
) -> None:
    async with paired_phone(classroom) as phone:
        graded = await plant_secrets(classroom, tmp_path)
        version = (await load_assignment_details(phone.student, assignment=graded)).versions[0]
        await extensions.set_resubmission(
            classroom.instructor, assignment=graded, student=version.student, submission=version.submission
        )
        async with phone.tab() as app:
            tab = Tab(app)
            for route in ("", f"course/{classroom.course}", f"assignment/{graded}"):
                await tab.open(route)
                await tab.wait_for("Returned")
                assert "Returned" not in copies(phone.storage)[route].text
            order = ["View grade", "Instructions", "Resubmit assignment", "asked you to revise", "18 of 20"]
            assert sorted(order, key=tab.root.text.index) == order
            await tab.open("grades")
            text = await tab.follow("18 / 20")
            assert text.index("18 of 20") < text.index("Instructions")


@async_test
async def test_a_copy_tells_of_work_that_was_sent_after_it_was_stored(classroom: Classroom) -> None:
    route = f"assignment/{classroom.assignment}"

    async def open_copy(phone: Phone) -> Tab:
        phone.is_online = False
        async with phone.tab() as app:
            tab = Tab(app)
            tab.root = copies(phone.storage)[route]
            await tab.refresh()
        phone.is_online = True
        return tab

    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await Tab(app).open(route)
            await app.uploads.add(classroom.assignment, "Essay", [ESSAY])
            await phone.submitted()
        assert "The school has received your work" in (await open_copy(phone)).root.text
        async with phone.tab() as app:
            await Tab(app).open(route)
        assert "The school has received your work" not in (await open_copy(phone)).root.text


@async_test
async def test_the_forms_of_screens_that_0_5_0_stored_work_offline(classroom: Classroom) -> None:
    arguments = {"assignment": classroom.assignment, "title": "Essay", "can_reuse": False}
    async with paired_phone(classroom) as phone:
        phone.is_online = False
        async with phone.tab() as app:
            await app.save_autosave(f"answer/{classroom.assignment}", "Old draft")
            tab = Tab(app)
            tab.root = part("submission.answer_form", "uploads", **arguments)
            await tab.refresh()
            assert tab.answer == "Old draft"
            tab.root = part("submission.file_form", "uploads", pdf_name="", **arguments)
            await tab.refresh()
            await tab.choose(ESSAY)
            await tab.press("Submit", note="")
        phone.is_online = True
        async with phone.tab():
            assert await phone.submitted() == [[ESSAY]]


@async_test
async def test_a_damaged_pairing_deletes_the_copies(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await shell.prefetch(app)
        assert "" in copies(phone.storage)
        phone.storage["device"] = b"damaged"
        async with phone.tab():
            assert not copies(phone.storage)


@async_test
async def test_signing_out_offline_deletes_the_copies_of_every_tab(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone, phone.tab() as other:
        await shell.prefetch(other)
        phone.is_online = False
        async with phone.tab() as app:
            assert "" in copies(phone.storage)
            await app.forget()
        await other.store_screen("#/", h("p", "It was loading meanwhile."))
        assert [key.partition("/")[0] for key in phone.storage] == ["revocation"]


@async_test
async def test_drafts_typed_offline_and_at_school_are_joined_and_deleted_once_submitted(
    classroom: Classroom,
) -> None:
    async with paired_phone(classroom) as phone:
        essay = await add_essay(classroom)
        route = f"assignment/{essay}"
        async with phone.tab() as app:
            await Tab(app).open(route)
        phone.is_online = False
        async with phone.tab() as app:
            tab = Tab(app)
            tab.root = copies(phone.storage)[route]
            await tab.refresh()
            await tab.run(tab.find("input"), text="On the bus")
        at_school = AnswerAutosave(phone.student, essay)
        await at_school.load()
        at_school.edit("In the lab")
        await at_school.sync()
        at_school.stop()

        phone.is_online = True
        async with phone.tab() as app:
            await (tab := Tab(app)).open(route)
            assert tab.answer == f"In the lab{DIVIDER}On the bus"
            await tab.type("In the lab, and on the bus")
            await tab.press("Submit", text=tab.answer)
            await tab.wait_for("Version 1")
            await eventually(lambda: not phone.has_files())
        version = (await load_assignment_details(phone.student, assignment=essay)).current_version
        assert await load_typed_answer(phone.student, version) == "In the lab, and on the bus"
        reopened = AnswerAutosave(phone.student, essay)
        await reopened.load()
        reopened.stop()
        assert reopened.answer.text == ""

"""The worker, its storage and the service worker, in Chromium."""

import asyncio
import json
import shutil
import sys
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.gateway.site import export_site
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.home_access.settings import AccessSettings
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.web.screens.practice import LIBRARY
from tests.e2e.lab import Classroom, new_assignment
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import edit
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S
from tests.web.chromium import has_library, open_phone, wait_for_status, wait_until_cached
from tests.web.static_host import static_host


async def submit(page: Page, assignment: int, name: str, text: str) -> None:
    """Choose a file and press Submit, as the form does."""
    script = """async ([assignment, name, text]) => {
        const { call } = await import("./runtime.js");
        await call("submission.add_files", { assignment, title: name, files: [new File([text], name)] });
        await call("submission.submit_files", { assignment, with_text: false });
    }"""
    await page.evaluate(script, [str(assignment), name, text])


@pytest.mark.slow
@async_test
async def test_a_phone_survives_outages_and_explains_cleared_storage(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    await enable_gateway(classroom.admin, gateway.url)
    student, second = classroom.students[0], await new_assignment(classroom)
    link = (await offer_pairing(classroom.students[0], label="Phone")).url
    async with open_phone(tmp_path) as phone:
        page = await phone.new_page()
        await page.goto(link)
        await wait_for_status(page, "online")
        assert "pair=" not in page.url
        await wait_until_cached(page)
        gateway.kill()
        await wait_for_status(page, "offline")
        await submit(page, classroom.assignment, "essay.txt", "Light")
    async with open_phone(tmp_path) as phone:
        page = await phone.new_page()
        await page.goto(gateway.url)
        await wait_for_status(page, "offline")
        await expect(page.locator("#screen")).to_contain_text("Not submitted")
        # If visits shared random numbers through the snapshot, this would get the first one's ID.
        await submit(page, second, "report.pdf", "%PDF-1.7 cut short")
        gateway.start()
        await expect(page.locator("#screen")).to_contain_text("The PDF is incomplete")
        arguments = classroom.assignment, student.person.number, ()
        (version,) = await eventually(lambda: student.query(list_submission_versions, *arguments))
        work = await open_own_submission(student, version=version)
        assert await work.read(work.files[0]) == b"Light"

        tools = await phone.new_cdp_session(page)
        await tools.send("Storage.clearDataForOrigin", {"origin": gateway.url, "storageTypes": "indexeddb"})
        await page.reload()
        assert "pair it again" in (await wait_for_status(page, "unpaired"))["hint"]
        await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await wait_for_status(page, "online")


class UpdatedGateway(GatewayProcess):
    """A gateway that names another release in its handshake."""

    @property
    def command(self) -> list[str]:
        script = (
            "from lms_desktop.gateway import hub; hub.__version__ = '9.9.9'\n"
            "from lms_desktop.cli.main import main; main()"
        )
        return [sys.executable, "-c", script, "gateway", *self._options, "--port", str(self.port)]


@pytest.mark.slow
@pytest.mark.real_subprocesses
@async_test
async def test_an_outdated_page_reloads_itself_and_keeps_unsent_work(
    classroom: Classroom, gateway: GatewayProcess, site: Path, tmp_path: Path
) -> None:
    await enable_gateway(classroom.admin, gateway.url)
    student = classroom.students[0]
    typed = await new_assignment(classroom)
    await edit(classroom, typed, submission_type=SubmissionType.TEXT)
    next_site = Path(shutil.copytree(site, tmp_path / "site", ignore=shutil.ignore_patterns("service-*.gz")))
    with (next_site / "service-worker.js").open("a") as worker:
        worker.write("// the next release\n")
    updated = UpdatedGateway(classroom.school.nodes[0].data, next_site)
    updated.port = gateway.port

    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(student, label="Phone")).url)
        await wait_for_status(page, "online")
        await wait_until_cached(page)
        await page.goto(f"{gateway.url}/#/assignment/{typed}")
        await page.reload()  # now the service worker controls it
        await expect(page.get_by_role("textbox").first).to_be_editable()
        await wait_for_status(page, "online")
        gateway.kill()
        await wait_for_status(page, "offline")
        await page.get_by_role("textbox").first.fill("Half an answer")
        await submit(page, classroom.assignment, "essay.txt", "Light")

        async with page.expect_event("load"):
            updated.start()
        try:
            assert "out of date" in (await wait_for_status(page, "outdated"))["message"]
        finally:
            updated.kill()

        gateway.start()
        await wait_for_status(page, "online")
        await expect(page.get_by_role("textbox").first).to_have_value("Half an answer")
        arguments = classroom.assignment, student.person.number, ()
        (version,) = await eventually(lambda: student.query(list_submission_versions, *arguments))
        work = await open_own_submission(student, version=version)
        assert await work.read(work.files[0]) == b"Light"


async def install_update(page: Page) -> bool:
    """Have the browser look for a release, and return whether it has replaced the previous one."""
    script = """async () => {
        const registration = await (await navigator.serviceWorker.ready).update();
        const worker = registration.installing ?? registration.waiting ?? registration.active;
        while (!["activated", "redundant"].includes(worker.state)) {
            await new Promise((resolve) => worker.addEventListener("statechange", resolve));
        }
        return worker.state === "activated" && worker !== window.firstRelease;
    }"""
    return bool(await asyncio.wait_for(page.evaluate(script), WAIT_S))


@pytest.mark.slow
@async_test
async def test_a_separate_host_serves_the_page_and_only_whole_updates_apply(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    export_site(folder := tmp_path / "export", "http://127.0.0.1:1")

    async with static_host(folder) as host, open_phone(tmp_path / "profile", locale="fr-CA") as phone:
        machine = (await classroom.admin.link.hello()).machine
        await save_access_settings(classroom.admin, AccessSettings(True, gateway.url, machine, page_url=host))
        page = await phone.new_page()
        await page.goto(host)
        assert "navigateur" in (await wait_for_status(page, "unpaired"))["message"]
        await wait_until_cached(page)
        await page.reload()  # now the service worker controls it
        await wait_for_status(page, "unpaired")

        await page.evaluate("void (window.firstRelease = navigator.serviceWorker.controller)")
        old = (folder / "config.js").read_bytes()
        export_site(folder, gateway.url)
        new = (folder / "config.js").read_bytes()
        (folder / "config.js").write_bytes(old)
        assert not await install_update(page)
        (folder / "config.js").write_bytes(new)
        await eventually(lambda: install_update(page))

        tab = await phone.new_page()
        await tab.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await wait_for_status(tab, "online")


async def open_practice(page: Page) -> str:
    """Ask for a screen of practice, and return why it cannot be shown."""
    script = """async () => {
        const { call } = await import("./runtime.js");
        return call("practice.show_course", { course: 1 }).catch((error) => `${error.message} ${error.hint}`);
    }"""
    return str(await page.evaluate(script))


@pytest.mark.slow
@async_test
async def test_an_optional_library_is_of_the_pages_release_and_is_kept_through_an_update(
    site: Path, tmp_path: Path
) -> None:
    folder = Path(shutil.copytree(site, tmp_path / "site"))
    index = folder / f"optional/{LIBRARY}.json"
    current = index.read_bytes()
    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()
        async with static_host(folder) as host:
            await page.goto(host)
            await wait_for_status(page, "unpaired")
            await page.wait_for_function("() => navigator.serviceWorker.controller")
            index.write_text(json.dumps(json.loads(current) | {"version": "next"}), "utf-8")
            assert "could not be downloaded. Reload" in await open_practice(page)
            index.write_bytes(current)
            assert "not paired" in await open_practice(page)
            await eventually(lambda: has_library(page, LIBRARY))

            await page.evaluate("void (window.firstRelease = navigator.serviceWorker.controller)")
            worker = folder / "service-worker.js"
            worker.write_bytes(worker.read_bytes().replace(b'"version": "', b'"version": "next '))
            await eventually(lambda: install_update(page))
        await page.reload()
        await wait_for_status(page, "unpaired")
        assert "not paired" in await open_practice(page)

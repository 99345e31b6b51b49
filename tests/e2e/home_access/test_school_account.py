"""Signing in with a secret in the home folder."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.client.errors import SignInError
from lms_desktop.client.home_access.devices import GRANT_DAYS, load_devices
from lms_desktop.client.home_access.school_sign_in import MAX_HOME_FOLDERS, link_account, sign_in_with_account
from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.doctor.checks import run_checks
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.home_access.devices import DeviceRenew, get_grant
from lms_desktop.school.home_access.settings import AccessSettings
from lms_desktop.school.people.people import PersonRename
from lms_desktop.system.os_account import OsAccount, login_name
from tests.e2e.home_access.devices import enable_access
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.polling import eventually

posix_only = pytest.mark.skipif(os.name == "nt", reason="uses POSIX modes, FIFOs and login names")


@async_test
async def test_account_linked_on_one_computer_signs_in_on_another_without_quorum(
    lab: Classroom, tmp_path: Path
) -> None:
    student, (first, *others) = lab.students[0], lab.school.nodes
    account = OsAccount(student.person.username, tmp_path)
    assert not await link_account(student, account)
    await enable_access(lab.admin, student)
    assert await link_account(student, account)
    await eventually(lambda: load_devices(lab.admin, student.person.number))
    for node in others:
        await lab.school.kill(node)
    session = await sign_in_with_account(first.link, account, first.user_data)
    assert session is not None
    assert session.keys.encryption.seed == student.keys.encryption.seed


@async_test
async def test_doctor_warns_if_the_folder_is_not_set(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    for is_on, folder, warns in ((True, "off", True), (True, "~", False), (False, "off", False)):
        await save_access_settings(classroom.admin, AccessSettings(school_sign_in=is_on))
        monkeypatch.setenv("LMS_DESKTOP_SIGN_IN_FOLDER", folder)
        findings = await asyncio.to_thread(run_checks, classroom.school.nodes[0].data)
        assert any("School sign-in" in each.what for each in findings) is warns


@async_test
async def test_only_a_students_own_login_is_linked(classroom: Classroom, tmp_path: Path) -> None:
    (student, classmate), staff = classroom.students, classroom.instructor
    login = student.person.username
    await enable_access(classroom.admin, student)
    for session, name in ((student, "lab"), (classmate, login), (staff, staff.person.username)):
        assert not await link_account(session, OsAccount(name, tmp_path))
    own = OsAccount(login, tmp_path)
    assert not own.folder.exists()
    assert await link_account(student, own)
    with pytest.raises(SignInError):  # The profile was copied to a shared account.
        await sign_in_with_account(student.link, OsAccount("lab", tmp_path), tmp_path)
    await classroom.admin.send(PersonRename(classmate.person.number, "Twin", f"{login}@b.org"), label="")
    assert not await link_account(classmate, own)


@async_test
async def test_use_renews_a_link_and_damaged_files_are_replaced(classroom: Classroom, tmp_path: Path) -> None:
    student = classroom.students[0]
    account = OsAccount(student.person.username, tmp_path)
    await enable_access(classroom.admin, student)
    await link_account(student, account)
    (device,) = await load_devices(student, student.person.number)
    await student.send(DeviceRenew(device.public, 1), label="")
    assert not await link_account(student, account)
    assert (await student.query(get_grant, device.public))[0].expires >= device.timestamp + GRANT_DAYS * DAY
    for _ in range(MAX_HOME_FOLDERS):
        next(account.folder.iterdir()).write_bytes(b"damaged")
        with pytest.raises(SignInError, match="no longer linked"):
            await sign_in_with_account(student.link, account, tmp_path)
        assert await link_account(student, account)
    assert len(await load_devices(student, student.person.number)) == MAX_HOME_FOLDERS


@posix_only
@async_test
async def test_secret_is_never_kept_where_others_can_read_it(
    classroom: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    student = classroom.students[0]
    account = OsAccount(student.person.username, tmp_path)
    await enable_access(classroom.admin, student)
    account.folder.mkdir()
    account.folder.chmod(0o755)
    with monkeypatch.context() as share:
        share.setattr(Path, "chmod", lambda *_args: None)  # A CIFS mount ignores modes.
        with pytest.raises(SignInError, match="other people can read"):
            await link_account(student, account)
    assert not list(account.folder.iterdir())
    assert await link_account(student, account)
    next(account.folder.iterdir()).chmod(0o644)
    with pytest.raises(SignInError, match="other people can read"):
        await sign_in_with_account(student.link, account, tmp_path)
    with pytest.raises(SignInError, match="has been unlinked"):
        await link_account(student, account)
    assert not await load_devices(student, student.person.number)


@posix_only
@async_test
async def test_unreachable_home_folder_is_reported_and_changes_nothing(
    classroom: Classroom, tmp_path: Path
) -> None:
    student = classroom.students[0]
    login = student.person.username
    await enable_access(classroom.admin, student)
    await link_account(student, OsAccount(login, tmp_path))
    devices = await load_devices(student, student.person.number)
    (file,) = OsAccount(login, tmp_path).folder.iterdir()
    file.unlink()
    os.mkfifo(file)  # Opening it hangs, like a dead NFS server.
    for home in (tmp_path, tmp_path / "unmounted", Path()):
        account = OsAccount(login, home, timeout_s=0.2)
        with pytest.raises(SignInError, match="cannot be reached"):
            await sign_in_with_account(student.link, account, tmp_path)
        with pytest.raises(SignInError, match="cannot be reached"):
            await link_account(student, account)
    os.close(os.open(file, os.O_RDWR))
    assert await load_devices(student, student.person.number) == devices


@posix_only
@async_test
async def test_app_process_signs_in_with_the_configured_folder(classroom: Classroom, tmp_path: Path) -> None:
    student = classroom.students[0]
    person = student.person.number

    async def is_renewed() -> bool:
        (device,) = await load_devices(student, person)
        return device.expires > device.timestamp + 2 * DAY

    await enable_access(classroom.admin, student)
    await classroom.admin.send(PersonRename(person, "Ana", f"{login_name()}@example.org"), label="")
    await link_account(student, OsAccount(login_name(), tmp_path))
    (device,) = await load_devices(student, person)
    await student.send(DeviceRenew(device.public, 1), label="")
    environment = os.environ | {
        "LMS_DESKTOP_SIGN_IN_FOLDER": str(tmp_path),
        "LMS_DESKTOP_USER_DATA": str(tmp_path / "user"),
        "QT_QPA_PLATFORM": "offscreen",
    }
    command = [sys.executable, "-m", "lms_desktop", "--attach", "--data", str(classroom.school.nodes[0].data)]
    with subprocess.Popen(command, env=environment) as app:  # noqa: ASYNC220
        try:
            await eventually(is_renewed)
        finally:
            app.terminate()

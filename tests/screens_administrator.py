"""Pictures of what only an administrator sees: people, the audit, machines, the doctor."""

from dataclasses import replace
from typing import Any

from msgspec import structs

from lms_desktop.client.machines import machines as machines_api
from lms_desktop.client.machines.restarting import Outlook
from lms_desktop.client.people import erasing as erasing_api
from lms_desktop.client.people import people as people_api
from lms_desktop.client.session import Session
from lms_desktop.node.machine.alarms import raised
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import BackupMade, BackupProgress, BackupState, Covers, LostRecords
from lms_desktop.views.frame.doctor import DoctorDialog
from lms_desktop.views.frame.settings import SchoolDialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.machines.machine_dialogs import FilesDialog, RenameDialog, RestartDialog, RoomDialog
from lms_desktop.views.machines.machines import SampleDialog
from lms_desktop.views.people.erasing import EraseEntryDialog, ErasePersonDialog
from lms_desktop.views.people.people import EditDialog
from lms_desktop.views.screen.page import Context, Place
from tests.views.barrier import rendered
from tests.views.camera import Camera
from tests.views.school import page_of

KEEP_ON = (
    "Keep this computer on: it forgets everything when it restarts, and 1 piece of work is not safe "
    "elsewhere yet."
)
BACKED_UP = BackupState(
    "/mnt/elsewhere/backups",
    2,
    14,
    False,
    BackupProgress("backup", 412_000_000, 1_004_000_000),
    BackupMade(
        1_795_000_000_000,
        "backup-20261119T003320Z-5d4c0845.list",
        Covers(41_902, 1_794_999_000_000, 431, 18, 143, 3_804, 4_012, 1_004_000_000, 2),
        12_400_000,
    ),
    1_795_086_400_000,
    "The backup folder is full. Free some space there; the next backup goes on where this one stopped.",
    "",
    None,
    False,
)


async def administrator_screens(
    camera: Camera, window: AppWindow, context: Context, session: Session
) -> None:
    """Ines goes through everything."""
    mia = next(row for row in await people_api.people(session) if row.login == "mia")
    await camera.dialog("person-edit", window, EditDialog(window, context, mia, lambda: None))
    found = await erasing_api.content(session, person=mia.person)
    await camera.dialog("erase-person", window, ErasePersonDialog(window, context, mia, found, lambda: None))
    await camera.screen("audit", window, Place("audit"))
    sentence = "Mia Lindqvist handed in version 2 of “Sorting” in “Algorithms”."
    await camera.dialog("erase-entry", window, EraseEntryDialog(window, context, 118, sentence, lambda: None))
    await camera.screen("audit-person", window, Place("audit", mia.person, mia.name))
    await camera.screen("machines", window, Place("machines"))
    page = await machines_api.machines_page(session)
    for name, dialog in (
        ("machine-rename", RenameDialog(window, context, page.machines[0], lambda: None)),
        ("provisioning-files", FilesDialog(window, context)),
        ("room", RoomDialog(window, context.messages, page)),
    ):
        await camera.dialog(name, window, dialog)
    sample = SampleDialog(window, context, page.tutors[0])
    sample.main.click()
    await camera.dialog("machines-sample", window, sample)
    holding = structs.replace(page.machines[2], name="PC-07", unsafe=1)
    machines: Any = page_of(window)
    machines.show_machines(replace(page, machines=(*page.machines[:2], holding)))
    waiting = replace(page, machines=(structs.replace(page.machines[0], online=False), holding))
    await camera.dialog("room-not-yet", window, RoomDialog(window, context.messages, waiting))
    window.keep_on.say(KEEP_ON, "danger")
    await rendered(window)
    camera.shoot("keep-on", window)
    window.keep_on.say("")
    late = replace(page, outdated=tuple(f"PC-{number:02}" for number in range(3, 9)))
    machines.show_machines(late)
    await rendered(window)
    machines.show_machines(late)
    camera.shoot("machines-outdated", window)
    machines._ask_raise()
    await camera.opened("machine-raise", window, "machines.raise_ask")
    here, other, *more = sorted(page.machines, key=lambda row: not row.here)
    false = (structs.replace(here, differs=96), structs.replace(other, differs=117), *more)
    broken = structs.replace(page.status, alarms=(raised(Alarm.DIFFERS, index=96),))
    told = replace(page, machines=false, status=broken)
    machines.show_machines(told)
    await rendered(window)
    machines.show_machines(told)
    camera.shoot("machines-differing", window)
    machines._ask_rebuild()
    await camera.opened("machine-rebuild", window, "machines.rebuild_ask")
    stranded = structs.replace(page.status, alarms=(raised(Alarm.STRANDED, other="10.0.4.17"),))
    put_back = (here, *(structs.replace(row, online=False, set_back=True) for row in (other, *more)))
    status, shell = await session.status(), window.shell
    assert shell is not None
    elsewhere = structs.replace(status, forgotten=LostRecords(other.name, 1234, False))
    has_more = structs.replace(status, forgotten=LostRecords(here.name, 1234, True))
    for name, shown in (
        ("machines-stranded", replace(page, status=stranded)),
        ("machines-forgotten", replace(page, status=elsewhere)),
        ("machines-has-more", replace(page, status=has_more, machines=put_back)),
    ):
        shell.show_standing(shown.status)
        shell._show_status(0)
        machines.show_machines(shown)
        await rendered(window)
        machines.show_machines(shown)
        camera.shoot(name, window)
    shell.refresh_status()
    along = tuple((row.machine, row.name) for row in (other, *more))
    behind = Outlook(1, 1234, ((other.name, 1240),), 1238, 2, along, bytes(64))
    ahead = Outlook(1, 1234, (), 1234, 0, along, bytes(64), has_more=True, forgotten=37, since=5)
    for name, outlook in (("machines-restart", behind), ("machines-bring-back", ahead)):
        await camera.dialog(name, window, RestartDialog(window, context, outlook, lambda: None))
    await camera.dialog("doctor", window, DoctorDialog(window, context))
    await camera.dialog("school", window, SchoolDialog(window, context, lambda: None))
    await camera.screen("backup", window, Place("backup"))
    backups: Any = page_of(window)
    backups.show_state(BACKED_UP)
    await rendered(window)
    backups.show_state(BACKED_UP)
    camera.shoot("backup-running", window)

"""Screenshots of the administrator's pages: people, audit log, computers, diagnostics and backups."""

from dataclasses import replace
from datetime import date
from typing import Any

from msgspec import Raw, structs

from lms_desktop.client.audit import erasure as erasure_api
from lms_desktop.client.courses.years import years_named_by
from lms_desktop.client.machines import machines as machines_api
from lms_desktop.client.machines.backup_trial import TrialReport
from lms_desktop.client.machines.repair_summary import RepairSummary
from lms_desktop.client.machines.updates import UpdateProgress
from lms_desktop.client.people import people as people_api
from lms_desktop.client.session import Session
from lms_desktop.node.machine.alarms import make_alarm
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import (
    BackupContents,
    BackupHead,
    BackupProgress,
    BackupState,
    CompletedBackup,
    GetIdentity,
    MajorityRollback,
)
from lms_desktop.protocol.repair import Closure, ClosureKind, History, OtherMachine, RepairAction, RepairPlan
from lms_desktop.school.machines.machines import RulesSupportRow
from lms_desktop.views.audit.erasure import EraseEntryDialog, ErasePersonDialog
from lms_desktop.views.cohorts.cohorts import CohortsDialog, EditCohortDialog
from lms_desktop.views.home_access.devices import DevicesDialog
from lms_desktop.views.home_access.settings import AccessSettingsDialog
from lms_desktop.views.machines.backup_trial import BackupTrialDialog
from lms_desktop.views.machines.machine_dialogs import (
    LabShutdownDialog,
    ProvisioningFilesDialog,
    RenameMachineDialog,
)
from lms_desktop.views.machines.machines import SampleQuestionDialog
from lms_desktop.views.machines.model_trial import ModelTrialDialog
from lms_desktop.views.machines.recovery_kit import KitsDialog, NewKitDialog
from lms_desktop.views.machines.repair import RepairDialog
from lms_desktop.views.people.old_key_grants import OldKeyGrantsDialog
from lms_desktop.views.people.people import EditPersonDialog
from lms_desktop.views.people.resets import ResetPassphrasesDialog
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.shell.diagnostics import DiagnosticsDialog
from lms_desktop.views.shell.sync_indicator import UserWrites
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.years.calendar_dialog import CalendarDialog
from tests.screens.data_protection import retention_screens
from tests.support.grades.terms import three_terms
from tests.support.people.kits import SAMPLE_GRANTS, SAMPLE_KITS
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page

SHUTDOWN_WARNING = "Do not turn off this computer. 1 item has not synced yet and will be lost if it restarts."
BACKED_UP = BackupState(
    "/mnt/elsewhere/backups",
    2,
    14,
    False,
    BackupProgress("backup", 412_000_000, 1_004_000_000),
    CompletedBackup(
        1_795_000_000_000,
        "backup-20261119T003320Z-5d4c0845.list",
        BackupContents(41_902, 1_794_999_000_000, 431, 18, 143, 3_804, 4_012, 1_004_000_000, 2),
        12_400_000,
    ),
    1_795_086_400_000,
    "The backup folder is full. Free up space and the next backup will resume.",
    "",
    None,
    False,
)


async def administrator_screens(
    camera: Camera, window: AppWindow, context: PageContext, session: Session
) -> None:
    mia = next(row for row in await people_api.list_accounts(session) if row.username == "mia")
    await camera.capture_dialog("person-edit", window, EditPersonDialog(window, context, mia, lambda: None))
    accounts = await people_api.list_accounts(session)
    await camera.capture_dialog(
        "reset-passphrases", window, ResetPassphrasesDialog(window, context, accounts)
    )
    await camera.capture_dialog("devices", window, DevicesDialog(window, context, mia.person, mia.name))
    await camera.capture_dialog("classes", window, CohortsDialog(window, context))
    await camera.capture_dialog("class-edit", window, EditCohortDialog(window, context, None, lambda: None))
    content = await erasure_api.find_personal_content(session, person=mia.person)
    await camera.capture_dialog(
        "erase-person", window, ErasePersonDialog(window, context, mia, content, lambda: None)
    )
    await camera.capture_page("audit", window, Route("audit"))
    sentence = "Mia Lindqvist submitted version 2 of “Sorting” in “Algorithms”."
    await camera.capture_dialog(
        "erase-entry", window, EraseEntryDialog(window, context, 118, sentence, lambda: None)
    )
    await camera.capture_page("audit-person", window, Route("audit", mia.person, mia.name))
    await retention_screens(camera, window, context)
    await camera.capture_page("computers", window, Route("machines"))
    page = await machines_api.load_overview(session)
    for name, dialog in (
        ("computer-rename", RenameMachineDialog(window, context, page.machines[0], lambda: None)),
        ("provisioning-files", ProvisioningFilesDialog(window, context)),
        ("shutdown-check", LabShutdownDialog(window, context.messages, page)),
    ):
        await camera.capture_dialog(name, window, dialog)
    sample = SampleQuestionDialog(window, context, page.tutors[0])
    sample.submit_button.click()
    await camera.capture_dialog("computers-sample-question", window, sample)
    await camera.capture_dialog("computers-model-test", window, ModelTrialDialog(window, context))
    unsynced = structs.replace(page.machines[2], name="PC-07", unsynced=1)
    machines: Any = current_page(window)
    machines.show_machines(replace(page, machines=(*page.machines[:2], unsynced)))
    waiting = replace(page, machines=(structs.replace(page.machines[0], online=False), unsynced))
    await camera.capture_dialog(
        "shutdown-check-unsynced", window, LabShutdownDialog(window, context.messages, waiting)
    )
    window.shutdown_guard.set_message(SHUTDOWN_WARNING, "danger")
    await wait_for_render(window)
    camera.capture("shutdown-warning", window)
    window.shutdown_guard.set_message("")
    support = [
        RulesSupportRow(f"PC-{number:02}", 2 if number < 3 else 1, False, False) for number in range(9)
    ]
    outdated = replace(page, update=UpdateProgress(1, tuple(support)))
    machines.show_machines(outdated)
    await wait_for_render(window)
    machines.show_machines(outdated)
    camera.capture("computers-outdated", window)
    machines._confirm_upgrade()
    await camera.capture_open_dialog("enable-features", window, "machines.upgrade_ask")
    local, other, *more = sorted(page.machines, key=lambda row: not row.is_local)
    diverged = (structs.replace(local, diverged_at=96), structs.replace(other, diverged_at=117), *more)
    broken = structs.replace(page.status, alarms=(make_alarm(Alarm.STATE_DIVERGED, index=96),))
    diverged_page = replace(page, machines=diverged, status=broken)
    machines.show_machines(diverged_page)
    await wait_for_render(window)
    machines.show_machines(diverged_page)
    camera.capture("computers-diverged", window)
    machines._open_repair()
    await camera.capture_open_dialog("repair", window, "repair")
    stranded = structs.replace(page.status, alarms=(make_alarm(Alarm.STRANDED, other="10.0.4.17"),))
    rolled_back = (local, *(structs.replace(row, online=False, rolled_back=True) for row in (other, *more)))
    status, shell = await session.status(), window.shell
    assert shell is not None
    elsewhere = structs.replace(status, majority_rollback=MajorityRollback(other.name, 1234, False))
    has_more = structs.replace(status, majority_rollback=MajorityRollback(local.name, 1234, True))
    for name, state in (
        ("computers-stranded", replace(page, status=stranded)),
        ("computers-rolled-back", replace(page, status=elsewhere)),
        ("computers-recoverable", replace(page, status=has_more, machines=rolled_back)),
    ):
        shell.show_node_status(state.status)
        shell._show_status(UserWrites())
        machines.show_machines(state)
        await wait_for_render(window)
        machines.show_machines(state)
        camera.capture(name, window)
    shell.refresh_status()
    peers = tuple(OtherMachine(row.machine, row.name, True, False, False) for row in (other, *more[:1]))
    session = context.session
    history = History(
        1234, bytes(32), await session.now_ms(), 1, other.machine, other.name, True, 0, 86, session.zone
    )
    info = await session.link.call(GetIdentity())
    plan = RepairPlan(
        RepairAction.NEW_EPOCH,
        session.school,
        b"",
        history,
        b"",
        6,
        False,
        True,
        peers,
        2,
        0,
        info,
        Raw(),
        None,
        (),
        closures=(
            Closure(ClosureKind.PASSPHRASE, 0, "Omar Haddad", "Omar Haddad", history.timestamp),
            Closure(ClosureKind.ACCOUNT, 0, "Nora Lind", session.person.name, history.timestamp),
        ),
    )
    repair_dialog = RepairDialog(window, session.link, context.messages)
    repair_dialog.show_summary(RepairSummary(plan, ("Biology / Cells / Mia Larsen",), ()))
    await camera.capture_dialog("repair-summary", window, repair_dialog)
    repair_dialog = RepairDialog(window, session.link, context.messages)
    repair_dialog.show_conflict(
        (history, structs.replace(history, submissions=61, repaired_at=history.timestamp))
    )
    await camera.capture_dialog("repair-conflict", window, repair_dialog)
    await camera.capture_dialog("diagnostics", window, DiagnosticsDialog(window, context))
    await camera.capture_page("school-settings", window, Route("school_settings"))
    terms = three_terms(date(2026, 11, 2))
    await camera.capture_dialog(
        "terms", window, CalendarDialog(window, context, years_named_by(terms), terms)
    )
    await camera.capture_dialog("access-settings", window, await AccessSettingsDialog.load(window, context))
    kits = KitsDialog(window, context, SAMPLE_KITS, ["Physics  ·  Omar Haddad"], is_registered=True)
    await camera.capture_dialog("recovery-kits", window, kits)
    await camera.capture_dialog("new-kit", window, NewKitDialog(window, context))
    await camera.capture_dialog("old-passphrase", window, OldKeyGrantsDialog(window, context, SAMPLE_GRANTS))
    await camera.capture_page("backup", window, Route("backup"))
    backups: Any = current_page(window)
    backups.show_state(BACKED_UP)
    await wait_for_render(window)
    backups.show_state(BACKED_UP)
    camera.capture("backup-running", window)
    missed = (BackupHead("backup-1.list", 1, 41_000, bytes(32), 1_794_400_000_000),)
    backups.show_state(structs.replace(BACKED_UP, running=None, failed_ms=0, divergent=missed))
    camera.capture("backup-divergent", window)
    trial = BackupTrialDialog(window, context, session.user_data)
    trial.show_outcome(
        TrialReport("This backup restores Hill School.", ("Missing: Biology / Cells / Mia",)), missed
    )
    await camera.capture_dialog("backup-test", window, trial)

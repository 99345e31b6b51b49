"""Screenshots of students' archives, the retention period and the erasure of leavers."""

import tempfile
from pathlib import Path
from unittest.mock import AsyncMock, patch

from lms_desktop.client.audit import retention
from lms_desktop.client.personal_data.export import list_exportable_students
from lms_desktop.school.audit.retention import OverdueLeaverRow
from lms_desktop.views.audit.erasure import EraseLeaversDialog, RetentionDialog
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.shell.data_export import DataExportDialog
from lms_desktop.views.shell.window import AppWindow
from tests.views.camera import Camera

LEFT_AT = 1_719_570_000_000


async def download_screen(camera: Camera, window: AppWindow, context: PageContext) -> None:
    students = await list_exportable_students(context.session)
    await camera.capture_dialog("data-download", window, DataExportDialog(window, context, students))


async def retention_screens(camera: Camera, window: AppWindow, context: PageContext) -> None:
    students = await list_exportable_students(context.session)
    with tempfile.TemporaryDirectory() as folder:
        dialog = DataExportDialog(window, context, students)
        dialog.save_to(Path(folder) / "data.zip")
        await camera.capture_dialog("data-export", window, dialog)
    await camera.capture_dialog("retention", window, RetentionDialog(window, context, 24))
    leavers = [
        OverdueLeaverRow(row.person, row.name, row.username, 1, LEFT_AT, row is students[-1])
        for row in students
    ]
    with patch.object(retention, "load_overdue_leavers", AsyncMock(return_value=leavers)):
        await camera.capture_page("people-leavers", window, Route("people"))
        await camera.capture_dialog("erase-leavers", window, EraseLeaversDialog(window, context, leavers))

"""What the code editor says about a workspace on real nodes."""

from pathlib import Path
from unittest.mock import patch

from lms_desktop.client.workspaces.status_messages import describe_problems, describe_saving
from lms_desktop.trust.receipts import FileEntry
from tests.e2e.lab import Classroom
from tests.e2e.workspaces.computers import set_up_computers
from tests.support.async_tests import async_test


@async_test
async def test_typing_during_an_upload_is_not_a_problem(classroom: Classroom, tmp_path: Path) -> None:
    computers = await set_up_computers(classroom, tmp_path)
    workspace = await computers.open("1")
    await workspace.buffers.load("main.py")
    workspace.buffers.edit("main.py", "pri")
    upload = workspace._upload

    async def type_and_upload(entry: FileEntry, key: bytes) -> bytes | None:
        workspace.buffers.edit("main.py", "print()")
        await workspace.buffers.flush()
        return await upload(entry, key)

    with patch.object(workspace, "_upload", type_and_upload):
        await workspace.sync()
    assert describe_saving(workspace, "main.py") == "Saved on this computer"
    assert describe_problems(workspace) == ""
    assert describe_problems(workspace, lists_waiting=True) == "Not synced: main.py."

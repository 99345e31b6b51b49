"""Writes, syncs and reads the files of a student's workspace."""

from collections.abc import Mapping
from pathlib import Path

from lms_desktop.client.workspaces.workspace import Workspace


def contents(workspace: Workspace) -> dict[str, str]:
    """Return the text of each file, by its path within the workspace."""
    root = workspace.folder.path
    return {path.relative_to(root).as_posix(): path.read_text() for path in root.rglob("*") if path.is_file()}


def write(root: Path, files: Mapping[str, str]) -> list[Path]:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return [root / name for name in files]


async def save(workspace: Workspace, files: Mapping[str, str], *, checkpoint: bool = False) -> None:
    """Write files into a workspace and sync them."""
    write(workspace.folder.path, files)
    await workspace.sync(checkpoint=checkpoint, wait_s=10)
    for item in await workspace.session.pending() if checkpoint else ():
        await workspace.session.wait_for_outcome(item, "")

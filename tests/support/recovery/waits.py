"""Lets waiting periods pass on real nodes."""

import sqlite3
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.session import Session
from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.node.wait_counter import FOLDER_NAME, count_name
from lms_desktop.school.waits import WaitKind, WaitRow, ended_waits, list_waits
from tests.support.polling import eventually


async def pass_wait(session: Session) -> None:
    """Finish the counts of all running waits, and return once the nodes have ended them.

    It affects the session's node and those that were created with it, even if they are off.
    """
    _finish_counts(_data_dir(session), await session.query(list_waits))

    async def have_ended() -> bool:
        return not await session.query(list_waits)

    await eventually(have_ended, "the waiting periods to end")


def finish_earlier_counts(session: Session) -> None:
    """Mark the waiting periods of files that were freed earlier as elapsed on every node.

    A storage node that is newer than such a period, as after a restore, waits through it again before it
    deletes any freed file. This function opens the node's ledger, so the node must be in this process's
    mount namespace.
    """
    data_dir = _data_dir(session)
    with closing(sqlite3.connect(f"{(data_dir / LEDGER_FILE).as_uri()}?mode=ro", uri=True)) as db:
        _finish_counts(data_dir, ended_waits(db, WaitKind.FREE))


def _data_dir(session: Session) -> Path:
    assert isinstance(session.link, NodeClient)
    return session.link.data_dir


def _finish_counts(data_dir: Path, waits: Iterable[WaitRow]) -> None:
    for wait in waits:
        for folder in data_dir.parent.parent.glob(f"*/{data_dir.name}"):
            (folder / FOLDER_NAME).mkdir(exist_ok=True)
            (folder / FOLDER_NAME / count_name(wait)).touch()

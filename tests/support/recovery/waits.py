"""Lets waiting periods pass on real nodes."""

import sqlite3
from contextlib import closing

from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.session import Session
from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.node.wait_counter import FOLDER_NAME, count_name
from lms_desktop.school.waits import WaitKind, ended_waits, list_waits
from tests.support.polling import eventually


async def pass_wait(session: Session) -> None:
    """Finish the counts of all running waits, and return once the nodes have ended them.

    It affects the session's node and those that were created with it, even if they are off. A storage node
    that is newer than an ended wait counts that one too, so those counts finish as well.
    """
    assert isinstance(session.link, NodeClient)
    data_dir = session.link.data_dir
    with closing(sqlite3.connect(f"{(data_dir / LEDGER_FILE).as_uri()}?mode=ro", uri=True)) as db:
        ended = ended_waits(db, WaitKind.FREE)
    for wait in [*ended, *await session.query(list_waits)]:
        for folder in data_dir.parent.parent.glob(f"*/{data_dir.name}"):
            (folder / FOLDER_NAME).mkdir(exist_ok=True)
            (folder / FOLDER_NAME / count_name(wait)).touch()

    async def have_ended() -> bool:
        return not await session.query(list_waits)

    await eventually(have_ended, "the waiting periods to end")

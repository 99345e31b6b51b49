"""Lists the commands that a disaster recovery lost, without decrypting them."""

import asyncio

from lms_desktop.client.session import Session
from lms_desktop.protocol.local import ListOrphans
from lms_desktop.protocol.peers import Orphan
from lms_desktop.school import registry  # noqa: F401  # registers every kind of command
from lms_desktop.school.records import command_blobs
from lms_desktop.school.rules import COMMAND_SPECS
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode


async def list_lost_files(session: Session) -> set[bytes]:
    """Return the manifest hashes that everyone's unresolved changes refer to. This needs no keys."""
    files: set[bytes] = set()
    for orphan in await list_orphans(session):
        if orphan.details is not None:
            envelope = Envelope.parse(orphan.details.envelope)
            files.update(command_blobs(decode(COMMAND_SPECS[envelope.kind].command, envelope.body)))
        await asyncio.sleep(0)
    return files


async def list_orphans(session: Session) -> list[Orphan]:
    """Return all that the node knows of. Those that were restored or discarded have no `details`."""
    orphans: list[Orphan] = []
    while page := await session.link.call(ListOrphans(len(orphans))):
        orphans += page
    return orphans

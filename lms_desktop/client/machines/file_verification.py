"""Has the remaining storage nodes read their files, before another is removed or loses its role.

A storage node's report that it has every file is as old as its last check. The one that leaves may therefore
have the only copy of a file that a virus scanner has since deleted on the others.
"""

import asyncio
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.client.batch import require_online
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.machines.machines import MachinesOverview, describe_lost_files
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.local import MAX_VERIFIED_BLOBS, ListAutosavedBlobs, MachineInfo, VerifyBlobs
from lms_desktop.school.year_files import list_stored_files

BATCH_TIMEOUT_S: Final = 900.0
RETRY_DELAY_S: Final = 2.0
MAX_FRUITLESS_RETRIES: Final = 3
"""A node that finds a file damaged downloads it again, so files that failed are asked for again."""


class UnverifiedFilesError(InvalidInputError):
    """Some files may exist only on the machines that are to leave."""


async def require_files_elsewhere(
    session: Session,
    overview: MachinesOverview,
    leaving: Sequence[MachineInfo],
    on_progress: Callable[[int, int], None],
) -> None:
    """Check that every file is intact on a storage node that stays. It reads them all, and can be cancelled.

    Args:
        on_progress: Is given the number of files that have been read, and their total.

    Raises:
        UnverifiedFilesError: That is not so, or not known.
        SchoolOfflineError: There is no quorum.
    """
    holders = [row for row in leaving if overview.may_hold_files(row)]
    if not holders:
        return
    remaining = tuple(overview.online_storage - {row.machine for row in leaving})
    warning = next(filter(None, map(overview.files_warning, holders)), "")
    # If those that leave lack files too, only reading them shows whether there is anything to wait for.
    may_be_lost = bool(remaining) and all(row.online and not row.has_all_files for row in holders)
    if warning and not may_be_lost:
        raise UnverifiedFilesError(warning)
    await require_online(session)
    verifier = _Verifier(session, remaining)
    lacking = await verifier.find_lacking(await _list_files(session), on_progress)
    fruitless = 0
    while lacking and verifier.machines and fruitless < MAX_FRUITLESS_RETRIES:
        await asyncio.sleep(RETRY_DELAY_S)
        before = len(lacking)
        lacking = await verifier.find_lacking(lacking, lambda _done, _total: None)
        fruitless = fruitless + 1 if len(lacking) == before else 0
    if lacking:  # Autosaves and drafts come and go, and their files with them.
        lacking = list(set(lacking).intersection(await _list_files(session)))
    if lacking:
        raise UnverifiedFilesError(await _explain(session, holders, lacking, verifier.machines))
    if warning:
        raise UnverifiedFilesError(warning)


async def _explain(
    session: Session, holders: Sequence[MachineInfo], lacking: Sequence[bytes], answered: Sequence[int]
) -> str:
    """Say why files are on no machine that stays, and what to do.

    Even a file that is intact nowhere stops the removal, because a damaged copy may have the only good chunk.
    """
    names = ", ".join(row.name for row in holders)
    if not answered:
        text = _("No other storage computer finished verifying its files. Keep {names}, and try again.")
        return text.format(names=names)
    verifier = _Verifier(session, tuple(row.machine for row in holders if row.online))
    lost = await verifier.find_lacking(lacking, lambda _done, _total: None)
    if len(lost) == len(lacking) and len(verifier.machines) == len(holders):
        text = ngettext(
            "{n} file is missing or damaged on every storage computer that is on, including {names}. Turn "
            "on any other computers, or plug in a backup drive and choose Repair the school. If no copy is "
            "left, skip the checks.",
            "{n} files are missing or damaged on every storage computer that is on, including {names}. Turn "
            "on any other computers, or plug in a backup drive and choose Repair the school. If no copies "
            "are left, skip the checks.",
            len(lacking),
        )
    else:
        text = ngettext(
            "{n} file is missing or damaged on the other storage computers, so {names} may have the only "
            "copy. Leave every storage computer on while they copy it, and try again.",
            "{n} files are missing or damaged on the other storage computers, so {names} may have the only "
            "copies. Leave every storage computer on while they copy them, and try again.",
            len(lacking),
        )
        text = f"{text} {describe_lost_files()}"
    return text.format(n=len(lacking), names=names)


async def _list_files(session: Session) -> list[bytes]:
    files = {row.manifest for row in await session.query(list_stored_files)}
    after = b""
    while page := await session.link.call(ListAutosavedBlobs(after)):
        files.update(page)
        after = page[-1]
    return list(files)


class _Verifier:
    """Asks storage nodes to read files. `machines` has those that have answered every time."""

    def __init__(self, session: Session, machines: tuple[int, ...]) -> None:
        self._link = session.link
        self.machines = machines

    async def find_lacking(
        self, files: Sequence[bytes], on_progress: Callable[[int, int], None]
    ) -> list[bytes]:
        lacking: list[bytes] = []
        for start in range(0, len(files), MAX_VERIFIED_BLOBS):
            on_progress(start, len(files))
            request = VerifyBlobs(tuple(files[start : start + MAX_VERIFIED_BLOBS]), self.machines)
            result = await self._link.call(request, timeout_s=BATCH_TIMEOUT_S)
            self.machines = result.answered
            lacking += result.lacking
        return lacking

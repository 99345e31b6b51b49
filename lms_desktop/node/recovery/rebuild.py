"""Saves evidence of a diverged ledger, and checks that the school can spare it for a rebuild.

In a rebuild the node archives its ledger, restarts in a new incarnation and downloads the log again. It
cannot vote at first, so it checks beforehand that a majority of voters remains without it.

It declares itself leaving before it asks. Of several concurrent rebuilds, the last to ask therefore counts
none of the others. If two wait for each other, the higher machine number gives up.

Only the newest evidence folders are retained, plus the first of the current incarnation.
"""

import asyncio
import json
import logging
import time
from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

from lms_desktop import __version__
from lms_desktop.errors import translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import PeerError, RequestRejectedError
from lms_desktop.node.machine.data_dir import unique_timestamped_path
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.recovery.archive import EVIDENCE_PREFIX, schedule_resync
from lms_desktop.node.replication.gossip import Gossip
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.protocol.alarms import Alarm, Capability
from lms_desktop.protocol.peers import StaysVoter
from lms_desktop.school import rules
from lms_desktop.system import filesystem

MAX_EVIDENCE_FOLDERS: Final = 8
"""This incarnation's first folder is kept, and the newest ones."""
REPORT_FILE: Final = "report.json"
POLL_INTERVAL_S: Final = 0.1
_log = logging.getLogger(__name__)


class RebuildCoordinator:
    """Records divergence evidence and schedules the rebuild that a repair asks for."""

    def __init__(self, me: LocalMachine, host: RaftHost, gossip: Gossip) -> None:
        self._me = me
        self._host = host
        self._gossip = gossip
        self._recorded: set[Alarm] = set()
        self._leaving = asyncio.Lock()
        """Acquired when a rebuild is requested, and released only if it is abandoned."""
        host.transport.on_request(StaysVoter, lambda *_: self._host.is_voter and not self._leaving.locked())

    def tick(self) -> None:
        """Save evidence for each corruption alarm, once per boot. Call this once a second."""
        suspect = {
            active.alarm: active.message for active in self._host.alarms if active.alarm.suggests_corruption
        }
        new = {alarm.value: message for alarm, message in suspect.items() if alarm not in self._recorded}
        if new:
            self._recorded |= suspect.keys()
            try:
                save_evidence(self._me.folder, self._build_report(new))
            except OSError as error:
                _log.warning("could not save divergence evidence: %s", error)

    def _build_report(self, alarms: dict[str, str]) -> dict[str, Any]:
        """Describe the local state and the conflicting claims of peers."""
        ledger = self._host.ledger
        proof = self._host.health.divergence
        applied = self._host.storage.entry(ledger.applied)
        return {
            "alarms": alarms,
            "machine": self._host.machine,
            "incarnation": self._me.identity.incarnation.hex(),
            "epoch": ledger.epoch,
            "program": __version__,
            "rules": rules.supported_rules_version(),
            "applied": ledger.applied,
            "committed": self._host.raft.commit_index,
            "last": self._host.storage.last_index,
            "head": ledger.head.hex(),
            "digest": ledger.digest.hex(),
            "entry": None
            if applied is None
            else [
                *(applied.index, applied.term, applied.type, applied.timestamp),
                *(applied.payload.hex(), applied.head.hex()),
            ],
            "other_leader": None if proof is None else [proof.leader, proof.index, proof.remote_head.hex()],
            "others": {
                machine: [claim.index, claim.head.hex(), claim.digest.hex()]
                for machine, claim in self._gossip.divergent.items()
            },
        }

    async def schedule_rebuild(self) -> None:
        """Make the next boot download the log again. Raises `RequestRejectedError` if that is unsafe."""
        await self._leaving.acquire()
        try:
            await self._require_majority()
            schedule_resync(self._me.folder, self._me.cluster)
        except BaseException:
            self._leaving.release()
            raise

    @asynccontextmanager
    async def turn(self) -> AsyncIterator[bool]:
        """Yield whether this node may go offline to rebuild its tables. No other voter may until this ends.

        A voter needs every other voter to stay. One that is rebuilding does not answer.
        """
        if self._leaving.locked():
            yield False
            return
        async with self._leaving:
            host = self._host
            others = set(host.raft.voters) - {host.machine} if host.is_voter else ()
            yield all(await asyncio.gather(*map(self._stays_voter, others)))

    async def _require_majority(self) -> None:
        """Poll the voters until a majority will stay. Raises `RequestRejectedError` if none will."""
        me = self._host.machine
        deadline = time.monotonic() + self._host.timeouts.rebuild_quorum_timeout_s
        while True:
            voters = self._host.raft.voters
            others = [
                machine for machine in voters if machine != me and machine not in self._diverged_peers()
            ]
            responses = await asyncio.gather(*map(self._stays_voter, others))
            if 2 * responses.count(True) > len(voters):
                return
            leaving = [machine for machine, stays in zip(others, responses, strict=True) if stays is False]
            if time.monotonic() > deadline or min(leaving, default=me) < me:
                names = {record.number: record.name for record in self._host.ledger.machines()}
                raise _no_quorum_error([names.get(machine, str(machine)) for machine in leaving])
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _stays_voter(self, machine: int) -> bool | None:
        """Return whether a peer will keep voting, or None if it does not respond."""
        try:
            return await self._host.transport.request(
                machine, StaysVoter(), self._host.timeouts.rebuild_request_timeout_s
            )
        except PeerError:
            return None

    def _diverged_peers(self) -> Collection[int]:
        """Return the peers that differ from the majority; none if this node does or the voters are split."""
        alarms = self._host.alarms
        return (
            ()
            if Alarm.VOTERS_SPLIT in alarms or not alarms.allows(Capability.REPORT_DIVERGENCE)
            else self._gossip.divergent
        )


def _no_quorum_error(leaving: Sequence[str]) -> RequestRejectedError:
    """Build the error that refuses a rebuild because too few voters would remain.

    `leaving` has the names of the voters that responded but will not stay.
    """
    if leaving:
        return RequestRejectedError(
            "no_quorum",
            translatable("Another storage computer is still rebuilding, and not enough others are online"),
            location=", ".join(leaving),
            hint=translatable("Wait for it to finish, then repair again."),
        )
    return RequestRejectedError(
        "no_quorum",
        translatable("Not enough storage computers are online to keep the school running during the rebuild"),
        hint=translatable("Turn on more storage computers, then repair again."),
    )


def save_evidence(folder: Path, report: dict[str, Any], clock: Clock = SYSTEM_CLOCK) -> None:
    """Write a divergence report to a new folder, unless it is a duplicate, and prune old ones.

    Raises:
        OSError: The data folder cannot be read or written.
    """
    existing = {path: _read_report(path) for path in sorted(folder.glob(f"{EVIDENCE_PREFIX}-*"))}
    if any(_deduplication_key(saved) == _deduplication_key(report) for saved in existing.values()):
        return
    target = unique_timestamped_path(folder / EVIDENCE_PREFIX, clock)
    target.mkdir(mode=filesystem.SERVICE_FOLDER_MODE)
    filesystem.write_atomically(target / REPORT_FILE, json.dumps(report, indent=1).encode("ascii"), 0o600)
    first = next(
        (path for path, saved in existing.items() if saved.get("incarnation") == report["incarnation"]), None
    )
    older = [path for path in existing if path not in (first, target)]
    for path in older[: max(0, len(older) - MAX_EVIDENCE_FOLDERS + 2)]:
        filesystem.remove_folder(path)


def _read_report(evidence: Path) -> dict[str, Any]:
    """Return a folder's report, or {} if it is missing or corrupt. Raises `OSError`."""
    try:
        report = json.loads(filesystem.read(evidence / REPORT_FILE))
    except FileNotFoundError, ValueError:
        return {}
    return report if isinstance(report, dict) else {}


def _deduplication_key(report: dict[str, Any]) -> list[Any]:
    """Identify the divergence, which a node rediscovers at every boot."""
    alarms = report.get("alarms")
    kinds = sorted(alarms) if isinstance(alarms, dict) else []
    return [kinds, *map(report.get, ("incarnation", "applied", "head", "digest"))]

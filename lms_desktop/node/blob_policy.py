"""Derives from the ledger which blobs this machine must store, must keep and may evict."""

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final

from lms_desktop.node.blobs.recently_used import RecentlyUsed
from lms_desktop.node.blobs.reconciler import Allowance, RequiredBlobs
from lms_desktop.node.blobs.store import GC_GRACE_PERIOD_S
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.consensus import Entry
from lms_desktop.school.courses.materials import current_file_sizes, material_blob_sizes, material_manifests
from lms_desktop.school.grading.offline import grading_file_sizes
from lms_desktop.school.machines.lifecycle import list_epochs
from lms_desktop.school.quizzes.quizzes import current_quiz_manifests
from lms_desktop.school.records import linked_blob_manifests, linked_blob_sizes
from lms_desktop.school.submissions.submissions import encrypted_blob_manifests, encrypted_blob_sizes
from lms_desktop.trust.item_encryption import encrypted_size

MAX_CACHE_BYTES: Final = 4 * 10**9
MAX_STAFF_CACHE_BYTES: Final = 20 * 10**9
_RECOVERY_ALARMS: Final = (
    Alarm.MAJORITY_ROLLBACK,
    Alarm.PEER_ROLLED_BACK,
    Alarm.RECOVERED_ELSEWHERE,
    Alarm.NEWER_RECORDS,
    Alarm.EPOCH_CONFLICT,
    Alarm.REMOVED,
    Alarm.STRANDED,
)


class BlobPolicy:
    """Tells `BlobReconciler` and `BlobCache` which blobs to download, keep and evict.

    Blobs are identified by their manifest hashes.

    Args:
        served_courses: Returns the courses that the tutor needs here, or None for all.
        in_transit: Returns the blobs of autosaves and undelivered commands, or None if not known yet.
        graders: Returns the staff for whom this laptop prefetches work to grade.
    """

    def __init__(
        self,
        host: RaftHost,
        used_courses: RecentlyUsed,
        served_courses: Callable[[], set[int] | None],
        in_transit: Callable[[], set[bytes] | None],
        graders: Callable[[], Sequence[int]] = tuple,
    ) -> None:
        self._host = host
        self._ledger = host.ledger
        self._db = host.ledger.db
        self._used_courses = used_courses
        self._served_courses = served_courses
        self._in_transit = in_transit
        self._graders = graders

    def storage_nodes(self) -> Collection[int]:
        """Return the IDs of all storage nodes, online or not."""
        return self._ledger.storage_nodes()

    def is_storage_node(self) -> bool:
        """Return whether this machine must store every blob."""
        return self._ledger.is_storage_node(self._host.machine)

    def is_settled(self) -> bool:
        """Return whether the cluster has a leader, and this machine is neither behind nor recovering."""
        host = self._host
        return (
            host.leader is not None
            and self._ledger.machine(host.machine) is not None
            and self._ledger.applied >= host.raft.commit_index
            and not any(
                active.alarm in _RECOVERY_ALARMS or active.alarm.suggests_corruption for active in host.alarms
            )
        )

    def required(self, wanted: Callable[[], Sequence[bytes]], after: int) -> RequiredBlobs:
        """Return the blobs that this machine must download.

        A storage node needs every blob, and its submissions are listed from log index `after` on. Any other
        machine needs the questions of current quizzes, and the files that `wanted` returns.
        """
        db = self._db
        if self._ledger.machine(self._host.machine) is None:  # still replaying the time before it joined
            return RequiredBlobs((), ())
        if not self.is_storage_node():
            return RequiredBlobs([*self._quizzes(), *wanted()], ())
        encrypted = encrypted_blob_sizes(db, after)
        allowances = [
            *(Allowance([blob], index, encrypted_size(size)) for blob, index, size in encrypted),
            *(Allowance([blob], index, size) for blob, index, size in material_blob_sizes(db, after)),
            *(Allowance(*links) for links in linked_blob_sizes(db, after)),
        ]
        return RequiredBlobs(
            material_manifests(db), [(blob, index) for blob, index, _ in encrypted], allowances
        )

    def requires_linked_blobs(self, applied: Sequence[Entry]) -> bool:
        """Return whether the entries that were just applied link to blobs that this machine must store."""
        if not applied or not self.is_storage_node():
            return False
        return bool(linked_blob_sizes(self._db, applied[0].index - 1))

    def referenced(self) -> set[bytes] | None:
        """Return every blob that is not garbage, or None if that is not known yet."""
        if self._ledger.applied < self._host.raft.commit_index or (in_transit := self._in_transit()) is None:
            return None
        return in_transit | self.in_ledger()

    def in_ledger(self) -> set[bytes]:
        """Return every blob that the ledger refers to."""
        return {digest for group in self.eviction_classes() for digest in group}

    def gc_roots(self) -> set[bytes] | None:
        """Return the blobs that garbage collection must keep, or None if it is not safe to collect now.

        A partly rebuilt ledger lacks references, and a jump of the clock makes every blob look old. A repair
        leaves the blobs of another history unreferenced, and a second repair may return to that history.
        """
        if not self.is_settled():
            return None
        epoch = list_epochs(self._db)[-1]
        repaired_ms = epoch.timestamp if epoch.epoch > 1 else 0
        has_waited = self._host.retention.has_elapsed(GC_GRACE_PERIOD_S * 1000, repaired_ms)
        return self.referenced() if has_waited else None

    def pinned(self) -> set[bytes] | None:
        """Return the blobs that are never evicted, or None if that is not known yet."""
        in_transit = self._in_transit()
        return None if in_transit is None else in_transit.union(self._quizzes())

    def eviction_classes(self) -> Sequence[Collection[bytes]]:
        """Return the ledger's blobs in the order of eviction: course files, then users' work."""
        work = [*linked_blob_manifests(self._db), *(blob for blob, _ in encrypted_blob_manifests(self._db))]
        return material_manifests(self._db), work

    def cache_limit(self) -> float:
        """Return the largest cache size in bytes. A GPU host has none, because it indexes every course."""
        if self.is_storage_node() or self._served_courses() is None:
            return math.inf
        return MAX_STAFF_CACHE_BYTES if self._graders() else MAX_CACHE_BYTES

    def course_files(self) -> Mapping[bytes, int]:
        """Return the size in bytes of each file to prefetch, by manifest hash, most important first.

        Work to grade comes first, then the files of the courses in use now, then those of recently used
        courses.
        """
        served = self._served_courses()
        work: dict[bytes, int] = {}
        for person in self._graders():
            work |= grading_file_sizes(self._db, person)
        return (
            work
            | current_file_sizes(self._db, served)
            | current_file_sizes(self._db, self._used_courses.current())
        )

    def _quizzes(self) -> list[bytes]:
        return current_quiz_manifests(self._db, self._ledger.timestamp, self._used_courses.current())

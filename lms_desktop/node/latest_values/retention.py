"""When a value must no longer be stored, copied or backed up. Unsubmitted work never expires."""

from lms_desktop.node.latest_values.store import ValueInfo
from lms_desktop.node.machine.retention_clock import RetentionClock
from lms_desktop.school.audit.audit import list_last_erasures
from lms_desktop.school.quizzes.quizzes import is_attempt_submitted
from lms_desktop.school.schema import Database
from lms_desktop.trust.latest_value import KEEP_TTL_S


def _is_unsubmitted_work(ledger: Database, info: ValueInfo) -> bool:
    """Return whether a value belongs to an open attempt, or its author asked for it to be kept."""
    if info.attempt:
        return not is_attempt_submitted(ledger, info.attempt)
    return info.ttl_s == KEEP_TTL_S


def has_expired(ledger: Database, info: ValueInfo, clock: RetentionClock) -> bool:
    """Return whether a value has outlived its time to live and is no longer needed."""
    return clock.has_elapsed(info.ttl_s * 1000, info.times.written) and not _is_unsubmitted_work(ledger, info)


def is_erased(ledger: Database, info: ValueInfo) -> bool:
    """Return whether a value was written before an erasure of its author's data."""
    (erasure,) = list_last_erasures(ledger, (info.author,))
    return erasure.covers(info.log_time, info.erasure_stamp)

"""When a value must no longer be stored, copied or backed up."""

from lms_desktop.node.latest_values.store import ValueInfo
from lms_desktop.school.audit.audit import last_erasure_time
from lms_desktop.school.quizzes.quizzes import is_attempt_submitted
from lms_desktop.school.schema import Database


def has_expired(ledger: Database, info: ValueInfo, now_ms: int) -> bool:
    """Return whether a value has outlived both its time to live and its quiz attempt."""
    return info.expires_ms <= now_ms and (not info.attempt or is_attempt_submitted(ledger, info.attempt))


def is_obsolete(ledger: Database, info: ValueInfo, now_ms: int) -> bool:
    """Return whether a value has expired or been erased."""
    return info.log_time < last_erasure_time(ledger, info.author) or has_expired(ledger, info, now_ms)

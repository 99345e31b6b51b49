"""Moves cluster time back after it ran ahead, and corrects the times recorded meanwhile.

A CLOCK entry has an earlier timestamp than its predecessor. That alone does not show whether the clocks were
ahead before or are behind now. If they were ahead, the log contains a forward jump of about the same size,
and everything after the jump was timestamped by the wrong clocks. If the only such gap is long ago, the
clocks must be behind now, and cluster time stands still until they catch up.

Timestamps in the log, in recorded outcomes and in receipts never change.
"""

import sqlite3
from typing import Final

from lms_desktop.protocol.consensus import EARLIEST_PLAUSIBLE_MS, Entry
from lms_desktop.school.deadlines import DAY, MINUTE
from lms_desktop.school.machines import lifecycle
from lms_desktop.wire import Count, Record, WireError, decode

MAX_UNNOTICED_MS: Final = 7 * DAY
"""How long the clocks may have been fast for a correction of cluster time to still be accepted.

If the clocks' error is larger than this, the error is used as the limit instead.
"""


class ClockCorrection(Record):
    """The payload of a CLOCK entry: how far the leader saw its own clock step back, or 0 if unseen."""

    step_ms: Count


def apply_correction(db: sqlite3.Connection, entry: Entry, cluster_time: int) -> int:
    """Apply a CLOCK entry and return the new cluster time, in UTC milliseconds.

    Returns `cluster_time` unchanged if the log shows no matching forward jump.
    """
    ahead = cluster_time - entry.timestamp
    if ahead <= 0:
        return entry.timestamp
    observed_step = _observed_step(entry.payload)
    jump = (
        _find_forward_jump(db, entry.index, cluster_time, ahead, observed_step)
        if entry.timestamp >= EARLIEST_PLAUSIBLE_MS
        else None
    )
    if jump is None:
        return cluster_time
    jumped_to, gap = jump
    if not observed_step and ahead > DAY:  # the downtime is unknown and must not make anyone late
        observed_step = gap
    correction = max(ahead, min(observed_step, gap))
    lifecycle.shift_timestamps_back(db, jumped_to, cluster_time, correction)
    db.execute(
        "INSERT INTO school_clock_corrections VALUES (?, ?, ?, ?)",
        (entry.index, entry.timestamp, jumped_to, correction),
    )
    return entry.timestamp


def _find_forward_jump(
    db: sqlite3.Connection, index: int, cluster_time: int, ahead: int, observed_step: int
) -> tuple[int, int] | None:
    """Find where cluster time jumped ahead, as (timestamp after the jump, size of the gap).

    Prefers the latest gap that covers `observed_step`, then the latest that is long enough, then the genesis
    if the clocks were already ahead then.

    Cluster time stands still after an ignored CLOCK entry, so it is reconstructed as the running maximum
    since the last accepted correction.
    """
    (since,) = db.execute("SELECT coalesce(max(position), 1) FROM school_clock_corrections").fetchone()
    last_old_row = db.execute(
        "SELECT idx FROM ledger_outcomes WHERE idx >= ? AND idx < ? AND timestamp < ?"
        " ORDER BY idx DESC LIMIT 1",
        (since, index, cluster_time - max(MAX_UNNOTICED_MS, ahead)),
    ).fetchone()
    start = last_old_row[0] if last_old_row else since
    (time,) = db.execute(
        "SELECT max(timestamp) FROM ledger_outcomes WHERE idx BETWEEN ? AND ?", (since, start)
    ).fetchone()
    long_enough = (time, ahead) if start == 1 and cluster_time - time <= MAX_UNNOTICED_MS else None
    matching = None
    query = "SELECT timestamp FROM ledger_outcomes WHERE idx > ? AND idx < ? ORDER BY idx"
    for (timestamp,) in db.execute(query, (start, index)):
        gap = timestamp - time
        if gap >= ahead - ahead // 10:  # the remaining 10% may be earlier jumps or drift
            long_enough = timestamp, gap
            if gap >= observed_step - MINUTE:  # the two clock changes may differ slightly
                matching = long_enough
        time = max(time, timestamp)
    return matching or long_enough


def _observed_step(payload: bytes) -> int:
    try:
        return decode(ClockCorrection, payload).step_ms
    except WireError:
        return 0

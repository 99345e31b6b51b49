"""When a node reports that it is behind the cluster."""

from types import SimpleNamespace
from unittest.mock import Mock

from lms_desktop.node.replication.catch_up import (
    DISCOVERY_TICKS,
    MAX_ROUTINE_LAG,
    CatchUpTracker,
    cluster_index,
)


def percentages(*ticks: tuple[int, int | None]) -> list[int | None]:
    tracker, seen = CatchUpTracker(), []
    for applied, committed in ticks:
        tracker.update(applied, committed)
        seen.append(tracker.percent)
    return seen


def test_any_lag_after_boot_counts_and_new_writes_do_not_prolong_it() -> None:
    assert percentages((10, None), (10, 20), (15, 25), (20, 30)) == [0, 1, 50, None]


def test_only_a_large_lag_counts_once_up_to_date() -> None:
    assert percentages((9, 9), (9, 9 + MAX_ROUTINE_LAG), (9, 10 + MAX_ROUTINE_LAG)) == [None, None, 1]


def test_isolated_node_stops_waiting_and_resumes_on_contact() -> None:
    assert percentages((1, 9), *[(1, None)] * (DISCOVERY_TICKS + 1), (1, 9))[-3:] == [1, None, 1]


def test_withdrawn_report_is_not_waited_for() -> None:
    assert percentages((1, 10**9), (5, 5)) == [1, None]


def test_one_voter_cannot_make_a_node_look_outdated_or_current() -> None:
    host = Mock(is_leader=False, raft=Mock(commit_index=10))
    for outlier in (0, 10**9):
        reports = {
            machine: SimpleNamespace(status=SimpleNamespace(role="voter", applied=applied))
            for machine, applied in enumerate((900, outlier, 900))
        }
        assert cluster_index(host, Mock(reports=reports, divergent={}, forked=set())) == 900

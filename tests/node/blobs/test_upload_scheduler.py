"""The order in which a storage node serves authors, on simulated links."""

from collections.abc import Sequence
from dataclasses import dataclass

import pytest

from lms_desktop.node.blobs.upload_scheduler import INTERVAL_S, MAX_WAIT_S, UploadScheduler

STEP_S = 0.05
MEGABIT = 125_000
SIZE = 5_000_000


@dataclass(eq=False)
class SharedLink:
    bytes_per_s: float


def simulate(links: Sequence[SharedLink], limit_s: float = 60.0) -> tuple[list[float], list[float]]:
    """Upload one file behind each link at time 0. Return when each started and finished, or `limit_s`."""
    queue = UploadScheduler()
    turns = [queue.join(0.0) for _ in links]
    remaining = dict.fromkeys(range(len(links)), float(SIZE))
    started = [limit_s] * len(links)
    finished = [limit_s] * len(links)
    for step in range(int(limit_s / STEP_S)):
        now = step * STEP_S
        running = [author for author in remaining if queue.admits(turns[author], now)]
        for author in running:
            started[author] = min(started[author], now)
            sharers = sum(links[other] is links[author] for other in running)
            size = links[author].bytes_per_s * STEP_S / sharers
            queue.record(int(size))
            remaining[author] -= size
            if remaining[author] <= 0:
                del remaining[author]
                queue.leave(turns[author])
                finished[author] = now
    return started, finished


def test_authors_behind_one_link_finish_in_order_without_idling_it() -> None:
    _started, finished = simulate([SharedLink(20 * MEGABIT)] * 6)
    wire_s = 6 * SIZE / (20 * MEGABIT)
    assert finished == sorted(finished)
    assert finished[0] < wire_s / 3
    assert finished[-1] < 1.05 * wire_s


def test_authors_on_separate_links_are_soon_served_together() -> None:
    started, _finished = simulate([SharedLink(2 * MEGABIT) for _ in range(8)])
    assert max(started) < 4 * INTERVAL_S


@pytest.mark.parametrize("bytes_per_s", [0, 100, 32_000, 2 * MEGABIT])
def test_a_slow_author_delays_the_next_by_one_interval(bytes_per_s: int) -> None:
    started, _finished = simulate([SharedLink(bytes_per_s), SharedLink(100 * MEGABIT)])
    assert started[1] == pytest.approx(INTERVAL_S, abs=2 * STEP_S)


def test_many_silent_authors_do_not_add_up() -> None:
    started, _finished = simulate([SharedLink(0)] * 30 + [SharedLink(100 * MEGABIT)])
    assert started[-1] < 6 * INTERVAL_S


def test_nobody_waits_longer_than_the_limit_behind_a_busy_room() -> None:
    started, _finished = simulate([SharedLink(2 * MEGABIT)] * 6 + [SharedLink(100 * MEGABIT)])
    assert started[-1] == pytest.approx(MAX_WAIT_S, abs=2 * STEP_S)

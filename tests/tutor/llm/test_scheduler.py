"""Fair queueing between students."""

import random

from lms_desktop.protocol.tutor import QuestionQueued, QuestionUpdate
from lms_desktop.tutor.llm.scheduler import MAX_QUEUED, FairQueue, QueueEntry


def add_all(queue: FairQueue, *students: int) -> list[QueueEntry]:
    """Add a request for each student and return those that were accepted."""
    return [
        entry for number, student in enumerate(students) if (entry := queue.add(bytes([number]), student))
    ]


def test_students_are_served_round_robin() -> None:
    queue = FairQueue(1, lambda _: None)
    entries, served = add_all(queue, 1, 1, 1, 2, 2, 3), []
    assert [entry.position for entry in entries] == [0, 3, 5, 1, 4, 2]
    while entries:
        (running,) = (entry for entry in entries if entry.admitted.is_set())
        served.append(running.student)
        entries.remove(running)
        queue.remove(running, was_answered=True)
    assert served == [1, 2, 3, 1, 2, 1]


def test_student_is_limited_to_one_running_and_two_queued() -> None:
    queue = FairQueue(8, lambda _: None)
    assert [entry.student for entry in add_all(queue, 1, 1, 1, 1, 2)] == [1, 1, 1, 2]
    assert queue.load == (2, 2)


def test_full_queue_rejects_requests() -> None:
    assert len(add_all(FairQueue(2, lambda _: None), *range(200))) == MAX_QUEUED + 2


def test_estimated_wait_follows_answers_but_not_cancellations() -> None:
    updates: list[QuestionUpdate] = []
    now = 0.0
    queue = FairQueue(1, updates.append, lambda: now)
    first, second, _, last = add_all(queue, 1, 2, 3, 4)
    now = 60.0
    queue.remove(first, was_answered=True)
    queue.remove(second, was_answered=False)
    assert [update.update for update in updates if update.id == last.id] == [
        QuestionQueued(3, 30_000),
        QuestionQueued(2, 40_000),
        QuestionQueued(1, 20_000),
    ]


def test_slots_stay_full_with_distinct_students_under_random_events(seed: int) -> None:
    rng, queue, entries = random.Random(seed), FairQueue(3, lambda _: None), list[QueueEntry]()
    for _ in range(2_000):
        if entries and rng.random() < 0.45:
            queue.remove(entries.pop(rng.randrange(len(entries))), was_answered=False)
        else:
            entries += add_all(queue, rng.randrange(6))
        running = [entry.student for entry in entries if entry.admitted.is_set()]
        assert len(running) == len(set(running)) == min(3, len({entry.student for entry in entries}))
        assert queue.load == (len(entries) - len(running), len(running))

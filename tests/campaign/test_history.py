"""The history checker detects each kind of violation."""

from dataclasses import replace

from tests.campaign.history import History, Key, Read, Write

A, B, C = ((1, bytes([letter]) * 16, 0) for letter in b"abc")
HEADS = {index: bytes([index]) for index in range(1, 40)}
DISKS = {"M": 0}


def valid_history() -> tuple[History, dict[Key, tuple[int, int]]]:
    """Return two sequential commands and a third that was never acknowledged."""
    history = History("first")
    history.commands = [
        Write(A, "one", 1.0, [("M", 0)], 2.0, 10, 0),
        Write(B, "two", 3.0, [("M", 0)], 4.0, 11, 0),
        Write(C, None, 3.5),
    ]
    history.reads = [
        Read("M", 1, 0.5, 0.6, 9, "first"),
        Read("M", 1, 2.5, 2.6, 10, "one"),
        Read("M", 1, 2.7, 2.8, 10, None, HEADS[10]),
    ]
    return history, {A: (10, 0), B: (11, 0), C: (12, 0)}


def single_violation(
    history: History, final: dict[Key, tuple[int, int]], disks: dict[str, int] = DISKS
) -> str:
    (only,) = history.violations(final, HEADS, disks)
    return only


def test_linearizable_history_passes() -> None:
    history, final = valid_history()
    assert history.violations(final, HEADS, DISKS) == []
    del final[C]
    assert history.violations(final, HEADS, DISKS) == []


def test_lost_moved_and_duplicated_commands_are_detected() -> None:
    history, final = valid_history()
    assert "ended at (13, 0)" in single_violation(history, {**final, B: (13, 0)})
    assert "ended at (11, 5)" in single_violation(history, {**final, B: (11, 5)})
    assert "share entry 11" in single_violation(history, {**final, C: (11, 0)})
    missing = {key: position for key, position in final.items() if key != B}
    assert len(history.violations(missing, HEADS, DISKS)) == 2, "acknowledged, and saved on an intact disk"


def test_unacknowledged_command_may_be_lost_only_with_its_disk() -> None:
    history, final = valid_history()
    history.commands[2].saved = [("M", 0)]
    del final[C]
    assert "whose disk is intact" in single_violation(history, final)
    assert history.violations(final, HEADS, {"M": 1}) == []


def test_real_time_order_violation_is_detected() -> None:
    history, final = valid_history()
    assert "though 10 was acknowledged before" in single_violation(history, {**final, C: (9, 0)})


def test_incorrect_reads_are_detected() -> None:
    history, final = valid_history()
    history.reads.append(Read("M", 1, 5.0, 5.1, 11, "one"))
    assert "it was 'two'" in single_violation(history, final)
    history.reads[-1] = Read("M", 1, 5.0, 5.1, 11, None, b"?")
    assert "wrong head" in single_violation(history, final)
    history.reads[-1] = Read("M", 1, 5.0, 5.1, 9, None, HEADS[9])
    assert "went back" in single_violation(history, final)
    history.reads[-1] = Read("M", 2, 5.0, 5.1, 10, "one", confirmed=True)
    assert "as of 10 after 11" in single_violation(history, final)
    history.reads[-1] = replace(history.reads[-1], confirmed=False)
    assert history.violations(final, HEADS, DISKS) == [], "a local read may be behind"

"""The timer intervals of a window."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Intervals:
    """Timer intervals in milliseconds.

    Attributes:
        sidebar_debounce_ms: From a change until the sidebar and inbox reload, which takes many queries.
        grade_autosave_ms: From the last keystroke until a draft grade is written to the ledger.
        receipt_poll_ms: Between requests for a receipt whose submission is not replicated yet.
        index_poll_ms: Between requests for the status of materials that the tutor has not indexed yet.
        hand_poll_ms: Between counts of the raised hands for the top bar.
        answer_poll_ms: Between reads of the answers to an open question to the class.
    """

    sidebar_debounce_ms: int = 1_000
    grade_autosave_ms: int = 4_000
    receipt_poll_ms: int = 5_000
    index_poll_ms: int = 3_000
    hand_poll_ms: int = 10_000
    answer_poll_ms: int = 300

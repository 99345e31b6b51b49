"""What checking found out about one step of a student's work."""

from enum import Enum, auto
from typing import NamedTuple

from lms_desktop.tutor.checking.mistakes import Mistake


class StepResult(Enum):
    """The outcome of checking one step: whether it is true, not whether it helps to solve the problem."""

    HOLDS = auto()
    ROUNDED = auto()  # holds only if the result is rounded
    UNCHECKED = auto()  # unreadable, ambiguous or beyond the checker
    TOO_LARGE = auto()
    WITHHELD = auto()  # algebra, which the course's settings exclude
    UNEQUAL = auto()
    NOT_IDENTICAL = auto()  # a simplification that changes the value
    NOT_IMPLIED = auto()  # an equation with other solutions than the one before
    LOST_ROOT = auto()

    @property
    def is_confirmed(self) -> bool:
        return self in (StepResult.HOLDS, StepResult.ROUNDED)

    @property
    def is_wrong(self) -> bool:
        return self in (
            StepResult.UNEQUAL,
            StepResult.NOT_IDENTICAL,
            StepResult.NOT_IMPLIED,
            StepResult.LOST_ROOT,
        )


class StepFinding(NamedTuple):
    """A step's result, and the wrong method that explains it, if one does."""

    result: StepResult
    mistake: Mistake | None = None

"""Tells apart the people in a list who have the same name."""

from collections import Counter
from collections.abc import Sequence
from typing import Protocol


class NamedStudent(Protocol):
    """A row of a class list."""

    @property
    def student(self) -> int: ...

    @property
    def name(self) -> str: ...

    @property
    def username(self) -> str: ...


def with_username(name: str, username: str) -> str:
    """Format like "Linh Nguyen (linh)". A name that is already in that form is returned unchanged."""
    suffix = f" ({username})"
    return name.removesuffix(suffix) + suffix


def distinct_names(rows: Sequence[NamedStudent]) -> dict[int, str]:
    """Return each student's name by person number, with their username if another row has the same name."""
    counts = Counter(row.name for row in rows)
    return {
        row.student: with_username(row.name, row.username) if counts[row.name] > 1 else row.name
        for row in rows
    }

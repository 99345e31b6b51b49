"""What an import will do with each row, question or course item of a file."""

from enum import StrEnum
from typing import NamedTuple


class ImportStatus(StrEnum):
    """In the order in which a preview lists them."""

    SKIPPED = "skipped"
    CHANGED = "changed"
    """Imported, but not exactly as it is in the file, or over something that is here already."""
    READY = "ready"
    UNCHANGED = "unchanged"
    """It is here already, so there is nothing to do."""


class ImportRow(NamedTuple):
    """One line of a preview. `notes` are localised sentences that say why it is skipped or what changes."""

    cells: tuple[str, ...]
    status: ImportStatus
    notes: tuple[str, ...] = ()

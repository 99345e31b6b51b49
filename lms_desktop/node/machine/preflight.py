"""The checks that a program makes before it writes anything to a data folder, even a log or a lock."""

from pathlib import Path

from lms_desktop.node.errors import unknown_format_error
from lms_desktop.node.machine.identity import has_unknown_key_format
from lms_desktop.node.machine.unfrozen_volume import require_volume_of


def require_usable_folder(data_dir: Path) -> None:
    """Check a data folder's volume and format. The folder need not exist.

    Raises:
        NodeError: See `require_volume_of` and `reject_unknown_format`.
    """
    require_volume_of(data_dir)
    reject_unknown_format(data_dir)


def reject_unknown_format(data_dir: Path) -> None:
    """Raise `DataVersionError` if the folder has a format that this release does not know.

    This opens no database, because even a reader changes SQLite's shared-memory file.
    """
    if has_unknown_key_format(data_dir):
        raise unknown_format_error(data_dir)

"""The checks that a program makes before it writes anything to a data folder, even a log or a lock."""

from pathlib import Path

from lms_desktop.node.errors import unpublished_data_error
from lms_desktop.node.machine.identity import has_unpublished_key
from lms_desktop.node.machine.unfrozen_volume import require_volume_of


def require_usable_folder(data_dir: Path) -> None:
    """Check a data folder's volume and format. The folder need not exist.

    Raises:
        NodeError: See `require_volume_of` and `reject_unpublished_folder`.
    """
    require_volume_of(data_dir)
    reject_unpublished_folder(data_dir)


def reject_unpublished_folder(data_dir: Path) -> None:
    """Raise `DataVersionError` if a version before 0.4.0 set up the folder.

    This opens no database, because even a reader changes SQLite's shared-memory file.
    """
    if has_unpublished_key(data_dir):
        raise unpublished_data_error(data_dir)

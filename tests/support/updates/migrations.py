"""Makes this process a later release, by giving the ledger more migrations."""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

from lms_desktop.node import upgrade
from lms_desktop.node.storage import database


@contextmanager
def ledger_migrations(*scripts: str) -> Iterator[None]:
    extended = (*database.MIGRATIONS, *scripts)
    with patch.object(database, "MIGRATIONS", extended), patch.dict(upgrade.STORES, {"ledger.db": extended}):
        yield

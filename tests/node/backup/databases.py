"""In-memory school databases that list machines.

Import the autouse fixture `close_connections` together with `machines_db`.
"""

import sqlite3
from collections.abc import Collection, Iterator, Mapping

import pytest

from lms_desktop.school import rules

CONNECTIONS: list[sqlite3.Connection] = []


@pytest.fixture(autouse=True)
def close_connections() -> Iterator[None]:
    """Python 3.13 warns about unclosed connections."""
    yield
    while CONNECTIONS:
        CONNECTIONS.pop().close()


def machines_db(names: Mapping[int, str], storage_nodes: Collection[int]) -> sqlite3.Connection:
    """Return a school database with these machines."""
    db = sqlite3.connect(":memory:")
    CONNECTIONS.append(db)
    rules.create_tables(db)
    for number, name in names.items():
        db.execute(
            "INSERT INTO school_machines (machine, name, curve, storage_node, host, port, files_port, "
            "hardware, incarnation, rules, reported_at, gpu_host, laptop, timestamp) "
            "VALUES (?, ?, ?, ?, '', 1, 1, x'', x'', 1, 0, 0, 0, 0)",
            (number, name, bytes([number]), number in storage_nodes),
        )
    return db

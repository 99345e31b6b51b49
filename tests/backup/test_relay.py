"""Relaying a backup from the writer to a destination in another thread."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from lms_desktop.backup import folder as folders
from lms_desktop.backup.destination import open_folder
from lms_desktop.backup.errors import BackupCancelledError
from lms_desktop.backup.relay import TOKEN_BYTES, RelayedDestination, RelayServer
from lms_desktop.backup.writer import WrittenBackup, write_to
from tests.backup.fake_source import CLUSTER, RECOVERY, source_with_files


@contextlib.contextmanager
def serving(folder: Path) -> Iterator[tuple[RelayServer, Future[Path]]]:
    server = RelayServer()
    with ThreadPoolExecutor() as pool:
        try:
            yield server, pool.submit(server.serve, open_folder(folder, CLUSTER, keep=3))
        finally:
            server.stop()


def ignore_progress(done: int, total: int) -> None:
    """Show nothing."""


def send(
    folder: Path, port: int, token: bytes, progress: folders.ProgressCallback = ignore_progress
) -> WrittenBackup:
    with contextlib.closing(RelayedDestination(port, token)) as destination:
        return write_to(destination, source_with_files(), folder / "journal", progress)


def test_relayed_backup_decrypts_and_the_next_one_reuses_its_parts(tmp_path: Path) -> None:
    with serving(tmp_path) as (server, path):
        first = send(tmp_path, server.port, server.token)
    assert folders.verify_backup(path.result(), ignore_progress, RECOVERY).header == first.header
    with serving(tmp_path) as (server, path):
        assert send(tmp_path, server.port, server.token).new_bytes == 0


def test_connection_without_the_token_writes_nothing(tmp_path: Path) -> None:
    with serving(tmp_path) as (server, path):
        with pytest.raises(BackupCancelledError):
            send(tmp_path, server.port, bytes(TOKEN_BYTES))
        assert list(tmp_path.iterdir()) == []
        assert send(tmp_path, server.port, server.token).path == path.result()


def test_stopping_ends_both_sides_and_releases_the_lock(tmp_path: Path) -> None:
    with serving(tmp_path) as (server, path), pytest.raises(BackupCancelledError):
        send(tmp_path, server.port, server.token, lambda done, total: server.stop())
    assert isinstance(path.exception(), BackupCancelledError)
    assert folders.list_backups(tmp_path) == []
    assert not list(tmp_path.rglob(folders.LOCK_FILE))

"""Relays a backup from the node's subprocess to the app, which writes it to the user's own drive.

The service can read the school's data but not a drive that a desktop session mounted, and the reverse is true
of the app. The app listens on a loopback port, and sends the port and a random token to the node in a signed
request. The subprocess connects, sends the token, and calls the methods of `Destination`:

    frame    operation u8 + length u32 + data        (big-endian; a response repeats the operation)

Only encrypted parts and signed indexes are sent. Either side ends the backup by closing the connection. Both
sides belong to the same installation, so the frames are not a released format.
"""

import contextlib
import hmac
import os
import secrets
import socket
import struct
import threading
from collections.abc import Iterator, Mapping
from enum import IntEnum
from pathlib import Path
from typing import Final

from lms_desktop.backup.destination import Destination, Lineage
from lms_desktop.backup.errors import BackupCancelledError
from lms_desktop.backup.format import MAX_INDEX_BYTES, BackupPart
from lms_desktop.errors import translatable
from lms_desktop.wire import decode, encode

HOST: Final = "127.0.0.1"
TOKEN_BYTES: Final = 32
TOKEN_VARIABLE: Final = "LMS_BACKUP_TOKEN"
"""Passes the token to the subprocess in hexadecimal. Other users could read it from a command line."""
ACCEPT_POLL_S: Final = 0.2
TOKEN_TIMEOUT_S: Final = 10.0
_FRAME_HEADER: Final = struct.Struct(">BI")


class _Operation(IntEnum):
    NEXT_INDEX = 1
    REQUIRE_SPACE = 2
    CHECK_AND_MEND = 3
    WRITE_PART = 4
    COMMIT = 5
    SET_LINEAGES = 6


class RelayedDestination:
    """The subprocess's side: a `Destination` that raises `BackupCancelledError` once the app disconnects."""

    def __init__(self, port: int, token: bytes) -> None:
        with _cancel_on_disconnect():
            self._connection = socket.create_connection((HOST, port))
            self._connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._connection.sendall(token)

    def close(self) -> None:
        self._connection.close()

    def read_indexes(self) -> Iterator[bytes]:
        while raw := self._call(_Operation.NEXT_INDEX, b""):
            yield raw

    def set_lineages(self, lineages: Mapping[bytes, Lineage]) -> None:
        self._call(_Operation.SET_LINEAGES, encode(tuple(lineages.items())))

    def require_space(self, needed: int) -> None:
        self._call(_Operation.REQUIRE_SPACE, encode(needed))

    def check_and_mend(self, part: BackupPart) -> bool:
        return decode(bool, self._call(_Operation.CHECK_AND_MEND, encode(part)))

    def write_part(self, ciphertext: bytes) -> None:
        self._call(_Operation.WRITE_PART, ciphertext)

    def commit(self, raw_index: bytes) -> Path:
        return Path(os.fsdecode(self._call(_Operation.COMMIT, raw_index)))

    def _call(self, operation: _Operation, data: bytes) -> bytes:
        _send_frame(self._connection, operation, data)
        _operation, response = _receive_frame(self._connection)
        return response


class RelayServer:
    """The app's side. Give `port` and `token` to the node, and call `serve` once, from a thread."""

    def __init__(self) -> None:
        self._listener = socket.create_server((HOST, 0))
        self._listener.settimeout(ACCEPT_POLL_S)
        self._stopped = threading.Event()
        self.port: int = self._listener.getsockname()[1]
        self.token = secrets.token_bytes(TOKEN_BYTES)

    def stop(self) -> None:
        """Make `serve` end before its next operation. Any thread may call this."""
        self._stopped.set()

    def serve(self, opener: contextlib.AbstractContextManager[Destination]) -> Path:
        """Open a destination, write one backup to it, and return the path of the index.

        Raises:
            BackupCancelledError: `stop` was called, or the subprocess disconnected.
            BackupError: The destination failed.
        """
        with self._listener, self._accept() as connection:
            with opener as destination:
                path = self._serve_until_commit(connection, destination)
            # The subprocess records the backup on this response, so the destination is closed first.
            _send_frame(connection, _Operation.COMMIT, os.fsencode(path))
        return path

    def _accept(self) -> socket.socket:
        """Wait for a connection that sends the token. Any local program can connect to the port."""
        while not self._stopped.is_set():
            try:
                connection, _address = self._listener.accept()
            except TimeoutError, ConnectionError:
                continue
            connection.settimeout(TOKEN_TIMEOUT_S)
            with contextlib.suppress(BackupCancelledError):
                if hmac.compare_digest(_receive(connection, TOKEN_BYTES), self.token):
                    connection.settimeout(None)
                    return connection
            connection.close()
        raise _cancelled_error()

    def _serve_until_commit(self, connection: socket.socket, destination: Destination) -> Path:
        indexes = destination.read_indexes()
        while not self._stopped.is_set():
            operation, data = _receive_frame(connection)
            response = b""
            match _Operation(operation):
                case _Operation.NEXT_INDEX:
                    response = next(indexes, b"")
                    if not response:
                        indexes = destination.read_indexes()
                case _Operation.SET_LINEAGES:
                    destination.set_lineages(dict(decode(tuple[tuple[bytes, Lineage], ...], data)))
                case _Operation.REQUIRE_SPACE:
                    destination.require_space(decode(int, data))
                case _Operation.CHECK_AND_MEND:
                    response = encode(destination.check_and_mend(decode(BackupPart, data)))
                case _Operation.WRITE_PART:
                    destination.write_part(data)
                case _Operation.COMMIT:
                    return destination.commit(data)
            _send_frame(connection, operation, response)
        raise _cancelled_error()


def _send_frame(connection: socket.socket, operation: int, data: bytes) -> None:
    with _cancel_on_disconnect():
        connection.sendall(_FRAME_HEADER.pack(operation, len(data)) + data)


def _receive_frame(connection: socket.socket) -> tuple[int, bytes]:
    operation, length = _FRAME_HEADER.unpack(_receive(connection, _FRAME_HEADER.size))
    if length > MAX_INDEX_BYTES:
        raise _cancelled_error()
    return operation, _receive(connection, length)


def _receive(connection: socket.socket, length: int) -> bytes:
    data = bytearray()
    with _cancel_on_disconnect():
        while len(data) < length:
            block = connection.recv(length - len(data))
            if not block:
                raise ConnectionResetError
            data += block
    return bytes(data)


@contextlib.contextmanager
def _cancel_on_disconnect() -> Iterator[None]:
    """Convert a socket's `OSError`, so that it is not reported as a fault of the drive."""
    try:
        yield
    except OSError as error:
        raise _cancelled_error() from error


def _cancelled_error() -> BackupCancelledError:
    return BackupCancelledError(translatable("The operation was cancelled"))

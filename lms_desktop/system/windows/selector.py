"""A selector for asyncio without CPython's limit of 512 sockets on Windows.

The limit is the compile-time size of `fd_set`. Winsock accepts a set of any length, and the libzmq wheel
itself passes up to 16,384 handles. WSAPoll is not used because it did not report failed connections before
Windows 10 version 2004.

See https://learn.microsoft.com/windows/win32/winsock/maximum-number-of-sockets-supported-2.
"""

import ctypes
from array import array
from collections.abc import Collection
from math import ceil
from selectors import SelectSelector

_winsock = ctypes.CDLL("ws2_32", use_last_error=True)
_winsock.select.argtypes = [ctypes.c_int, *4 * [ctypes.c_void_p]]


class WinsockSelector(SelectSelector):
    """A `SelectSelector` that calls Winsock's `select` directly."""

    def _select(
        self, readers: Collection[int], writers: Collection[int], _: object, timeout: float | None = None
    ) -> tuple[array[int], array[int], tuple[()]]:
        """Return the readable and writable sockets. Failed connections count as writable."""
        sets = [array("Q", (len(fds), *fds)) for fds in (readers, writers, writers)]
        pointers = [fds.buffer_info()[0] if fds[0] else None for fds in sets]
        timeval = None if timeout is None else (ctypes.c_long * 2)(*divmod(ceil(timeout * 1e6), 1_000_000))
        if _winsock.select(0, *pointers, timeval) < 0:
            raise ctypes.WinError(ctypes.get_last_error())  # type: ignore[attr-defined]
        ready, writable, failed = (fds[1 : fds[0] + 1] for fds in sets)
        return ready, writable + failed, ()

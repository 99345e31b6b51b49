"""Thread priorities and states.

See https://learn.microsoft.com/windows/win32/procthread/scheduling-priorities and
https://learn.microsoft.com/windows/win32/api/winternl/nf-winternl-ntquerysysteminformation.
"""

import ctypes
import struct

import win32api
import win32process

_SYSTEM_PROCESS_INFORMATION = 5
_PROCESS = struct.Struct("<II72xQ168x")  # NextEntryOffset, NumberOfThreads and UniqueProcessId, on 64 bits
_THREAD = struct.Struct("<48xQ12xI8x")  # ClientId.UniqueThread and ThreadState
_RUNNABLE_STATES = (1, 2, 3, 7)  # Ready, Running, Standby and DeferredReady


def lower_priority() -> None:
    """Let every thread of normal priority run before the calling thread."""
    win32process.SetThreadPriority(win32api.GetCurrentThread(), win32process.THREAD_PRIORITY_LOWEST)


def find_runnable(pids: list[int]) -> set[int]:
    """Return the IDs of the processes' threads that run or wait for a CPU, or none if the query fails."""
    query = getattr(ctypes, "windll").ntdll.NtQuerySystemInformation  # noqa: B009
    size = ctypes.c_ulong()
    query(_SYSTEM_PROCESS_INFORMATION, None, 0, ctypes.byref(size))
    table = ctypes.create_string_buffer(2 * size.value)  # processes can start between the two calls
    if query(_SYSTEM_PROCESS_INFORMATION, table, len(table), ctypes.byref(size)) != 0:
        return set()
    runnable: set[int] = set()
    entries = memoryview(table)
    while True:
        next_offset, thread_count, pid = _PROCESS.unpack_from(entries)
        if pid in pids:
            threads = _THREAD.iter_unpack(entries[_PROCESS.size :][: thread_count * _THREAD.size])
            runnable.update(thread_id for thread_id, state in threads if state in _RUNNABLE_STATES)
        if not next_offset:
            return runnable
        entries = entries[next_offset:]

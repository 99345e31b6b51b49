"""Tells the host when a program depends on something that differs from a desktop Python.

After an "unavailable" event neither a pass nor a failure can be trusted. After "different", a pass can.
"""

import builtins
import difflib
import errno
import os
import re
import shutil
import struct
import sys
import time
import traceback
import types
from pathlib import Path

from wit_world import call

PACKAGES = (
    "IPython PIL bs4 cv2 flask guizero matplotlib numpy pandas pgzrun pygame requests scipy sklearn sympy "
    "httpx keyboard lxml mpmath psutil tomli ujson urllib3 "  # these look like misspelt standard modules
    "approvaltests assertpy check50 ddt faker freezegun hamcrest hypothesis ipytest nbgrader nose otter "
    "parameterized pexpect pycodestyle pyfakefs pylint pytest_check pytest_mock testbook timeout_decorator"
)
FUNCTIONS = (
    r"SIG[A-Z0-9]+|ITIMER_\w+|alarm|pause|[gs]etitimer|chown|dup2?|exec[lv]p?e?|fork|kill(pg)?|mkfifo|nice|pipe"
    r"|get(login|loadavg|e?[ug]id|ppid|pgid)|openpty|setsid|startfile|statvfs|umask|wait(pid)?|thread_time|tzset"
)
SYSTEM_MODULES = {"asyncio", "concurrent", "multiprocessing", "socket", "threading", "request"}
OWN_FOLDERS = ("/work/", "/autograder/")
WATCHED = (ImportError, OSError, RuntimeError, AttributeError, OverflowError, NameError)
MONITOR_ID = 4
DESKTOP_ERRNOS = {errno.ENOENT: 2, errno.EACCES: 13, errno.EEXIST: 17, errno.ENOTDIR: 20, errno.EISDIR: 21}

provided = set()
"""The absolute paths of the instructor's files."""
reported = set()
failure_can_pass = False
"""Whether a test is running, which might be expecting an exception or an exit status."""
shows_desktop_errnos = False


class Errno(int):
    """One of WASI's error numbers, which prints as it does on a desktop: "[Errno 2]"."""

    __hash__ = int.__hash__

    def __repr__(self):
        return str(DESKTOP_ERRNOS[int(self)])

    def __eq__(self, other):
        return other in (int(self), DESKTOP_ERRNOS[int(self)])

    def __ne__(self, other):
        return not self == other


def report(kind, reason):
    if (kind, reason) not in reported:
        reported.add((kind, reason))
        call(kind, reason[:200].encode(errors="replace").decode() + "\n")


def is_own(file):
    """Return whether code belongs to the program or its tests. They can load it by a relative path."""
    return file.startswith(OWN_FOLDERS) or not file.startswith(("/", "<frozen", "<sandbox"))


def is_known_package(name):
    return name in PACKAGES.split() or name in sys.stdlib_module_names


def is_unavailable(error):
    """Return whether a desktop Python might not have raised this exception."""
    files = [frame.f_code.co_filename for frame, _line in traceback.walk_tb(error.__traceback__)]
    match error:
        case ModuleNotFoundError(name=str(name)):
            if is_known_package(name):
                return True
            importer = next(filter(is_own, reversed(files)), "<doctest")
            if importer in provided or importer.startswith("<doctest"):
                return False  # it may be the student's module, which the host decides
            known = [*sys.stdlib_module_names, *(file.stem for file in Path().iterdir())]
            return not difflib.get_close_matches(name.partition(".")[0], known, cutoff=0.8)
        case (
            ImportError(name="os" | "signal" | "time", name_from=str(name))
            | AttributeError(obj=types.ModuleType(__name__="os" | "signal" | "time"), name=str(name))
        ):
            return bool(re.fullmatch(FUNCTIONS, name))
        case NameError():
            return error.name == "get_ipython"
        case SyntaxError():
            return error.filename in provided
        case OverflowError() | ValueError():  # lengths have 32 bits
            return bool(re.search(r"C ssize_t|C long|Stop argument for islice", str(error)))
        case OSError(errno=errno.ENOTSUP | errno.ENOSYS):
            return True
        case OSError() | RuntimeError() | AttributeError():
            libraries = (file.removesuffix(".py").split("/") for file in files if not is_own(file))
            return any(map(SYSTEM_MODULES.intersection, libraries))
    return type(error).__name__ == "ZoneInfoNotFoundError"


def has_wasi_errno(error):
    is_known = isinstance(error, OSError) and type(error.errno) is int and error.errno in DESKTOP_ERRNOS
    return is_known and error.strerror == os.strerror(error.errno)  # or the program has made it itself


def on_raise(code, _offset, error):
    """See an exception even if the program or its test catches it."""
    is_watched = isinstance(error, WATCHED) or type(error).__name__ == "ZoneInfoNotFoundError"
    if not is_watched or isinstance(error, RecursionError):
        return
    if shows_desktop_errnos and is_own(code.co_filename) and has_wasi_errno(error):
        error.errno = Errno(error.errno)
    if is_own(code.co_filename) and is_unavailable(error):
        is_optional = isinstance(error, ImportError) and not failure_can_pass
        report("different" if is_optional else "unavailable", f"{type(error).__name__}: {error}")


def watch(owner, name, kind, applies=lambda caller, *args: True):
    """Report the calls to a function that the program or its tests make themselves."""
    real = getattr(owner, name)

    def watched(*args, **kwargs):
        caller = sys._getframe(1).f_code
        if applies(caller, *args) and is_own(caller.co_filename):
            report(kind, f"{owner.__name__}.{name}()")
        return real(*args, **kwargs)

    watched.__name__ = name
    # Like a built-in, a module's function must not bind as a method.
    setattr(owner, name, watched if isinstance(owner, type) else staticmethod(watched))


def has_other_hash(caller, value=0, *_rest):
    is_wide = isinstance(value, float | tuple) or (isinstance(value, int) and abs(value) >= 2**31 - 1)
    return is_wide and caller.co_name != "__hash__"


def has_native_size(_caller, layout="", *_values):
    return re.match(r"(?![<>=!]).*[lLnNP]", str(layout))


def start(provided_names):
    """Start to watch the exceptions of a run."""
    provided.update(f"/work/{name}" for name in provided_names)
    sys.monitoring.use_tool_id(MONITOR_ID, "sandbox")
    sys.monitoring.register_callback(MONITOR_ID, sys.monitoring.events.RAISE, on_raise)
    sys.monitoring.set_events(MONITOR_ID, sys.monitoring.events.RAISE)


def install():
    """Wrap the functions that behave differently here."""
    # WASI has no file modes, and Windows lets few users create links.
    os.chmod = Path.symlink_to = lambda *args, **kwargs: None
    for owner, name in ((os, "chmod"), (Path, "chmod"), (os, "symlink"), (shutil, "which")):
        watch(owner, name, "different")
    watch(Path, "symlink_to", "unavailable")
    watch(os, "access", "unavailable", lambda _caller, _path="", mode=0: mode & os.X_OK)
    watch(sys, "getsizeof", "unavailable")
    watch(builtins, "hash", "different", has_other_hash)
    for name in ("calcsize", "pack", "unpack"):
        watch(struct, name, "unavailable", has_native_size)
    for name in ("time", "monotonic", "perf_counter", "process_time"):  # programs run slower here
        watch(time, name, "different", lambda caller, *_args: caller.co_filename in provided)

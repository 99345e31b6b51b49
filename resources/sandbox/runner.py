"""Runs a program inside the sandbox, and makes WASI behave like a desktop Python.

The program shares this interpreter, so nothing here is a security boundary.
"""

import atexit
import builtins
import contextlib
import difflib
import dis
import errno
import getpass
import importlib.util
import io
import json
import os
import random
import sys
import time
import traceback
import types
import weakref
from pathlib import Path

from wit_world import call

UNAVAILABLE = (
    "PIL bs4 bz2 ctypes curses cv2 flask guizero lzma matplotlib msvcrt numpy pandas pgzrun pygame requests "
    "scipy sklearn ssl sympy tkinter winsound "
    "httpx keyboard lxml mpmath psutil tomli ujson urllib3"  # these look like misspelt standard modules
)
TEST_PACKAGES = (
    "approvaltests assertpy check50 ddt faker freezegun gradescope_utils hamcrest hypothesis mock nbgrader "
    "nose otter parameterized pexpect pycodestyle pyfakefs pylint pytest_check pytest_mock timeout_decorator"
)
UNAVAILABLE_FUNCTIONS = "SIGALRM alarm fork getlogin getuid kill popen setitimer startfile thread_time tzset"
SYSTEM_MODULES = {"asyncio", "concurrent", "multiprocessing", "socket", "subprocess", "threading", "urllib"}
MAX_SKIPPED_SLEEP_S = 600
open_files = weakref.WeakSet()
refresh_hooks = []


def load(name):
    """Fetch another file of this folder from the host, and return it as a module."""
    module = types.ModuleType(name)
    exec(compile(call("source", name), "<sandbox>", "exec"), vars(module))
    return module


class ImportHook:
    """Provides turtle, and reports an unavailable module even if the program catches the ImportError."""

    def find_spec(self, name, path=None, target=None):
        if name != "turtle" and name not in UNAVAILABLE.split():
            return None
        if importlib.machinery.PathFinder.find_spec(name):
            return None
        if name == "turtle":
            return importlib.util.spec_from_loader(name, load("turtle_canvas").Loader(refresh_hooks))
        files = (frame.f_code.co_filename for frame, _line in traceback.walk_stack(sys._getframe(1)))
        if next(file for file in files if "importlib" not in file).startswith("/work/"):
            call("missing", name)
        return None


class Keyboard(io.RawIOBase):
    """Standard input that asks the user for each line."""

    pending = b""

    def readable(self):
        return True

    def readinto(self, buffer):
        if not self.pending:
            refresh()
            self.pending = call("read", "").encode()
        data, self.pending = self.pending[: len(buffer)], self.pending[len(buffer) :]
        buffer[: len(data)] = data
        return len(data)


def refresh():
    for hook in refresh_hooks:
        with contextlib.suppress(Exception):
            hook()


def is_console(stream):
    """Return whether a stream is standard output, which programs wrap again to choose an encoding."""
    try:
        return stream.fileno() == 1
    except (AttributeError, OSError, ValueError):
        return False


def patch_input():
    real_input, ends = input, 0

    def read_line(prompt=""):
        nonlocal ends
        if not is_console(sys.stdout):
            return real_input(prompt)
        sys.stdout.flush()
        if prompt != "":
            call("prompt", str(prompt))
        if line := sys.stdin.readline():
            return line.removesuffix("\n")
        ends += 1
        if ends > 10:  # reading until EOFError is fine, but a loop that retries would never end
            call("stop", "input")
        raise EOFError("EOF when reading a line")

    builtins.input = read_line
    getpass.getpass = lambda prompt="Password: ", stream=None: input(prompt)


def patch_time(interactive):
    real_sleep, clock, started, skipped = time.sleep, time.monotonic, time.monotonic(), 0

    def sleep(seconds):
        nonlocal skipped
        if interactive or seconds < 0:
            sys.stdout.flush()
            refresh()
            real_sleep(seconds)
        elif (skipped := skipped + seconds) > MAX_SKIPPED_SLEEP_S:
            call("stop", "timeout")

    def advanced(real):
        return staticmethod(lambda: real() + skipped)  # like a built-in, it must not bind as a method

    time.sleep = sleep
    time.process_time = lambda: clock() - started
    for name in ("time", "monotonic", "perf_counter"):
        setattr(time, name, advanced(getattr(time, name)))


def reject_empty_path(function):
    """WASI takes "" for the current folder, so a file name that the user left blank would exist."""

    def checked(*args, **kwargs):
        if args and args[0] == "":
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), "")
        return function(*args, **kwargs)

    return staticmethod(checked)


def patch_open():
    """Remember open files. The interpreter never shuts down, so nothing else would flush them."""
    real_open = reject_empty_path(open)

    def tracked_open(*args, **kwargs):
        file = real_open(*args, **kwargs)
        open_files.add(file)
        return file

    builtins.open = io.open = staticmethod(tracked_open)


def set_recursion_limit(limit, real=sys.setrecursionlimit):
    """Tell the host that deep recursion is intended: the stack here is smaller than a desktop's."""
    call("deep_recursion", "")
    real(limit)


def flush_files():
    for file in [*open_files, sys.stdout, sys.stderr]:
        with contextlib.suppress(Exception):
            file.flush()


def set_up(script, interactive):
    os.chdir(script.parent)
    os.environ.update(HOME="/work", TMPDIR="/tmp", USER="student", NO_COLOR="1")
    os.system = lambda command: 0  # programs clear the screen with it
    os.stat = reject_empty_path(os.stat)
    os.get_terminal_size = lambda fd=1: os.terminal_size((80, 24))
    sys.path[:], sys.argv, sys.dont_write_bytecode = [str(script.parent)], [script.name], True
    sys.meta_path.insert(0, ImportHook())
    keyboard = io.BufferedReader(Keyboard() if interactive else io.FileIO(0, closefd=False))
    sys.stdin = sys.__stdin__ = io.TextIOWrapper(keyboard, "utf-8")
    # Line buffering keeps the output of a program that runs out of fuel.
    sys.stdout = sys.__stdout__ = os.fdopen(1, "w", 1, encoding="utf-8", closefd=False)
    sys.stderr = sys.__stderr__ = os.fdopen(2, "w", 1, "utf-8", "backslashreplace", closefd=False)
    builtins.exit = builtins.quit = os._exit = sys.exit
    random.seed(None if interactive else 0)
    sys.setrecursionlimit = set_recursion_limit
    atexit._clear()
    patch_input()
    patch_time(interactive)
    patch_open()


def unload_shadowed_modules():
    """Let a file such as calendar.py take precedence over a module that the image has preloaded."""
    for file in Path().iterdir():
        if file.suffix == ".py" and file.stem not in {"os", "pytest", "unittest", *sys.builtin_module_names}:
            sys.modules.pop(file.stem, None)


def is_missing_from_wasi(error):
    """Return whether an error is about a function or data that a desktop Python has."""
    if isinstance(error, AttributeError) and isinstance(error.obj, types.ModuleType):
        module, name = error.obj.__name__, error.name
    elif isinstance(error, ImportError):
        module, name = error.name, error.name_from
    else:
        return type(error).__name__ == "ZoneInfoNotFoundError"
    return module in ("os", "signal", "time") and name in UNAVAILABLE_FUNCTIONS.split()


def classify(error):
    """Return "memory", "unsupported" or "error" for an uncaught exception."""
    files = [Path(frame.f_code.co_filename) for frame, _line in traceback.walk_tb(error.__traceback__)]
    own_files = [file for file in files if file.is_relative_to("/work")]
    if isinstance(error, MemoryError) or (isinstance(error, OverflowError) and "index-sized" in str(error)):
        return "memory"
    if isinstance(error, ModuleNotFoundError) and error.name:
        known = [*sys.stdlib_module_names, *(file.stem for file in Path().iterdir())]
        is_typo = difflib.get_close_matches(error.name.partition(".")[0], known, cutoff=0.8)
        is_solution = own_files and own_files[-1].match("test_*.py")
        is_unavailable = error.name in {
            *UNAVAILABLE.split(),
            *TEST_PACKAGES.split(),
            *sys.stdlib_module_names,
        }
        is_unsupported = is_unavailable or not (is_typo or is_solution)
    elif is_missing_from_wasi(error):
        is_unsupported = True
    elif isinstance(error, OverflowError):
        is_unsupported = "C ssize_t" in str(error)  # lengths have 32 bits
    else:
        libraries = {part for file in files if file not in own_files for part in file.with_suffix("").parts}
        is_unsupported = getattr(error, "errno", 0) in (errno.ENOTSUP, errno.ENOSYS) or (
            isinstance(error, OSError | RuntimeError | AttributeError) and libraries & SYSTEM_MODULES
        )
    return "unsupported" if is_unsupported else "error"


def format_error(error):
    """Format a traceback with only the program's own frames."""
    report = link = traceback.TracebackException.from_exception(error, limit=-200)
    while link:
        link.stack[:] = [frame for frame in link.stack if frame.filename.startswith("/work/")]
        link = link.__cause__ or link.__context__
    return "".join(report.format()).replace('File "/work/', 'File "')


def is_pause(error):
    """Return whether the input ended at an input() whose answer is unused, as in "Press Enter to exit"."""
    caller = error.__traceback__
    while caller.tb_next and caller.tb_next.tb_frame.f_code.co_qualname != "patch_input.<locals>.read_line":
        caller = caller.tb_next
    if not (isinstance(error, EOFError) and caller.tb_next):
        return False
    code = dis.get_instructions(caller.tb_frame.f_code)
    following = [instruction.opname for instruction in code if instruction.offset > caller.tb_lasti]
    is_last_statement = following[1:3] == ["LOAD_CONST", "RETURN_VALUE"]
    return following[0] == "POP_TOP" or (following[0] in ("STORE_NAME", "STORE_FAST") and is_last_statement)


def run_script(script):
    unload_shadowed_modules()
    module = sys.modules["__main__"] = types.ModuleType("__main__")
    module.__file__ = str(script)
    try:
        exec(compile(script.read_bytes(), script, "exec"), vars(module))
    except SystemExit as stop:
        if stop.code:
            print(f"SystemExit: {stop.code}", file=sys.__stderr__)
            return "error"
    except MemoryError:
        return "memory"
    except BaseException as error:
        if not is_pause(error):
            flush_files()
            sys.__stderr__.write(format_error(error))
            return classify(error)
    atexit._run_exitfuncs()
    return "ok"


def main(request):
    mode, name, finished = json.loads(request)
    script = Path("/work", name)
    set_up(script, mode == "interactive")
    try:
        if mode in ("interactive", "script"):
            return run_script(script)
        runner = types.SimpleNamespace(**globals())
        return load("pytest_reporter").run(runner, script, mode == "discover", set(finished))
    finally:
        flush_files()
        refresh()

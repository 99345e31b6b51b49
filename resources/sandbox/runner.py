"""Runs a program inside the sandbox, and makes WASI behave like a desktop Python.

The program shares this interpreter, so nothing here is a security boundary.
"""

import atexit
import builtins
import contextlib
import dis
import errno
import getpass
import importlib.util
import io
import json
import os
import random
import runpy
import subprocess
import sys
import time
import traceback
import types
import weakref
from pathlib import Path

from snapshot import load
from wit_world import call

DEVICES = ("/dev/stdin", "/dev/stdout", "/dev/stderr")
ENVIRONMENT = {"HOME": "/work", "TMPDIR": "/tmp", "USER": "student", "NO_COLOR": "1"}
MAX_SKIPPED_SLEEP_S = 600
open_files = weakref.WeakSet()
turtle_windows = []
untracked_open = open
differences = load("differences")


class ImportHook:
    """Provides turtle, mock and gradescope_utils, unless the program has its own."""

    def find_spec(self, name, path=None, target=None):
        if name not in ("turtle", "mock") and name.partition(".")[0] != "gradescope_utils":
            return None
        if importlib.machinery.PathFinder.find_spec(name, path):
            return None
        if name == "turtle":
            return importlib.util.spec_from_loader(name, load("turtle_window"))
        return importlib.util.spec_from_loader(name, self, is_package=True)

    def create_module(self, spec):
        return None

    def exec_module(self, module):
        source = importlib.import_module("unittest.mock") if module.__name__ == "mock" else load("gradescope")
        vars(module).update({name: value for name, value in vars(source).items() if name[0] != "_"})


class Keyboard(io.RawIOBase):
    """Standard input that asks the user for each line."""

    pending = b""

    def readable(self):
        return True

    def readinto(self, buffer):
        if not self.pending:
            show_drawings()
            self.pending = call("read", "").encode()
        data, self.pending = self.pending[: len(buffer)], self.pending[len(buffer) :]
        buffer[: len(data)] = data
        return len(data)


def show_drawings():
    for window in turtle_windows:
        with contextlib.suppress(Exception):
            window.show()


def flush_console():
    with contextlib.suppress(Exception):  # the program may have closed or replaced it
        sys.stdout.flush()


def is_console(stream):
    """Return whether a stream is standard output, which programs wrap again to choose an encoding."""
    try:
        return stream.fileno() == 1
    except AttributeError, OSError, ValueError:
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


class Clock:
    """Replaces the functions of `time`, so that a test does not wait for a program that sleeps."""

    def __init__(self):
        self.real_sleep = time.sleep
        self.real_monotonic = time.monotonic
        self.interactive = False
        self.started = 0
        self.skipped = 0

    def install(self):
        def sleep(seconds):
            if self.interactive or seconds < 0:
                flush_console()
                for window in turtle_windows:
                    window.send()
                self.real_sleep(seconds)
                return
            self.skipped += seconds
            if self.skipped > MAX_SKIPPED_SLEEP_S:
                call("stop", "timeout")

        def advanced(real):
            return staticmethod(
                lambda: real() + self.skipped
            )  # like a built-in, it must not bind as a method

        time.sleep = sleep
        time.process_time = lambda: self.real_monotonic() - self.started
        for name in ("time", "monotonic", "perf_counter"):
            setattr(time, name, advanced(getattr(time, name)))

    def start(self, interactive):
        self.interactive = interactive
        self.started = self.real_monotonic()


clock = Clock()


def reject_empty_path(function):
    """WASI takes "" for the current folder, so a file name that the user left blank would exist."""

    def checked(*args, **kwargs):
        if args and args[0] == "":
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), "")
        return function(*args, **kwargs)

    return staticmethod(checked)


def patch_open():
    """Remember open files. The interpreter never shuts down, so nothing else would flush them."""
    real_open = reject_empty_path(untracked_open)

    def tracked_open(*args, **kwargs):
        if args and args[0] in ("/dev/null", os.devnull):
            real_open(os.devnull, "w").close()
            args = (os.devnull, *args[1:])
        elif args and args[0] in DEVICES:
            args, kwargs = (DEVICES.index(args[0]), *args[1:]), {**kwargs, "closefd": False}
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


def set_up_image():
    """Make the changes that all runs share. This happens in the build, so it cannot call the host."""
    child_process = load("child_process")
    os.system = child_process.system
    subprocess.Popen = child_process.Popen
    sys.executable = "python3"
    os.devnull = "/tmp/null"
    sys.maxsize = 2**63 - 1  # programs use it as infinity
    os.stat = reject_empty_path(os.stat)
    os.get_terminal_size = lambda fd=1: os.terminal_size((80, 24))
    sys.dont_write_bytecode = True
    sys.meta_path.insert(0, ImportHook())
    builtins.exit = builtins.quit = os._exit = sys.exit
    sys.setrecursionlimit = set_recursion_limit
    atexit._clear()
    patch_input()
    clock.install()
    patch_open()
    differences.install()


def set_up_run(script, folder, interactive, seed):
    os.chdir(folder)
    # update() would check every subclass of Mapping, and so copy hundreds of pages of the image.
    for name, value in ENVIRONMENT.items():
        os.environ[name] = value
    sys.path[:] = [str(folder)]
    sys.argv = [script.name]
    keyboard = io.BufferedReader(Keyboard() if interactive else io.FileIO(0, closefd=False))
    sys.stdin = sys.__stdin__ = io.TextIOWrapper(keyboard, "utf-8")
    # Line buffering keeps the output of a program that runs out of fuel.
    sys.stdout = sys.__stdout__ = untracked_open(1, "w", 1, encoding="utf-8", closefd=False)
    sys.stderr = sys.__stderr__ = untracked_open(2, "w", 1, "utf-8", "backslashreplace", closefd=False)
    random.seed(None if interactive else seed)
    clock.start(interactive)


def unload_shadowed_modules():
    """Let a file such as calendar.py take precedence over a module that the image has preloaded."""
    for file in Path().iterdir():
        if file.suffix == ".py" and file.stem not in {"os", "pytest", "unittest", *sys.builtin_module_names}:
            sys.modules.pop(file.stem, None)


def convert_notebooks():
    """Write a script next to each notebook that has none, so that it can be run and imported."""
    for folder, _folders, names in os.walk("/work"):
        for file in (Path(folder, name) for name in names if name.lower().endswith(".ipynb")):
            builtins.display = print
            if not file.with_suffix(".py").exists():
                script = load("notebooks").to_script(file.read_bytes())
                file.with_suffix(".py").write_text(script, "utf-8", "replace")


def classify(error):
    """Return "memory", "unsupported" or "error" for an uncaught exception."""
    if isinstance(error, MemoryError) or (isinstance(error, OverflowError) and "index-sized" in str(error)):
        return "memory"
    return "unsupported" if differences.is_unavailable(error) else "error"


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
    is_last_statement = following[1:3] in (
        ["LOAD_CONST", "RETURN_VALUE"],
        ["LOAD_COMMON_CONSTANT", "RETURN_VALUE"],
    )
    return following[0] == "POP_TOP" or (following[0] in ("STORE_NAME", "STORE_FAST") and is_last_statement)


def run_as_main(source, file):
    unload_shadowed_modules()
    module = sys.modules["__main__"] = types.ModuleType("__main__")
    module.__file__ = str(file)
    exec(compile(source, file, "exec"), vars(module))


def run_script(script):
    try:
        run_as_main(script.read_bytes(), script)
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
    return "error" if any(window.has_failed for window in turtle_windows) else "ok"


def run_child(child):
    """Do what `python ARGUMENTS` does, and report the exit status."""
    os.environ.clear()
    os.environ.update(child["environment"])
    sys.path += filter(None, os.environ.get("PYTHONPATH", "").split(":"))
    sys.argv, status = child["arguments"], 0
    differences.failure_can_pass = True
    try:
        os.chdir(child["cwd"])
        sys.path[0], script = child["cwd"], Path(sys.argv[0]).resolve()
        if sys.argv[0] == "-c":
            run_as_main(sys.argv.pop(1), "<string>")
        elif sys.argv[0] == "-m":
            if not importlib.util.find_spec(sys.argv[1]):
                differences.report("unavailable", f"python -m {sys.argv[1]}")
            runpy._run_module_as_main(sys.argv.pop(1))
        elif script.exists():
            script = script / "__main__.py" if script.is_dir() else script
            sys.path[0] = str(script.parent)
            run_as_main(script.read_bytes(), script)
        else:
            print(f"python3: can't open file '{script}': No such file or directory", file=sys.stderr)
            status = 2
    except SystemExit as stop:
        status = 0 if stop.code is None else stop.code
        if not isinstance(status, int):
            print(status, file=sys.stderr)
            status = 1
    except BaseException as error:
        sys.stderr.write(format_error(error))
        return classify(error)
    atexit._run_exitfuncs()
    call("exit", str(int(status)))
    return "ok"


def main(text):
    request = json.loads(text)
    mode, script = request["mode"], Path("/work", request["script"])
    is_script = mode not in ("discover", "pytest", "child")
    folder = script.parent if is_script else "/work"
    set_up_run(script, folder, mode == "interactive", request.get("seed", 0))
    sys.argv += request["arguments"]
    if request["has_local_time"]:
        load("local_time").install()
    convert_notebooks()
    differences.shows_desktop_errnos = mode == "interactive"  # tests' expected output may have WASI's
    differences.start(request["provided"])
    try:
        if mode == "child":
            return run_child(request["child"])
        if not is_script:
            return load("pytest_reporter").run(types.SimpleNamespace(**globals()), script, request)
        if mode in ("ties", "first_key_ties"):
            return load("ties").run(load("queries"), script, differences.provided, mode == "first_key_ties")
        if script.suffix.lower() == ".sql":
            setup = sys.stdin.read() if mode == "script" else ""
            return load("queries").run(script, differences.provided, setup)
        return run_script(script.with_suffix(".py") if script.suffix.lower() == ".ipynb" else script)
    finally:
        flush_files()
        show_drawings()

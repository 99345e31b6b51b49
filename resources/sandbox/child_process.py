"""A `subprocess.Popen` that has the host run a Python program to its end in a second interpreter.

Bytes travel as Latin-1 text. Other programs, shell syntax and interactive pipes raise ENOTSUP.
"""

import errno
import io
import json
import os
import re
import shlex
import subprocess
import sys
import types
from pathlib import Path

from wit_world import call

PYTHON = r"(.*/)?(python[\d.]*|py)(\.exe)?"
HARMLESS_OPTIONS = ("-u", "-B", "-E", "-s", "-3")
CONSOLE_COMMANDS = r"(?i)\s*((cls|clear|pause|(color|title|mode|chcp) [\w =:]*)[\s|]*)*"


def unavailable(what):
    return OSError(errno.ENOTSUP, f"Not available in the sandbox: {what}")


def python_arguments(args, shell, cwd):
    """Return the words that follow `python` in a command."""
    words = [*map(os.fsdecode, [args] if isinstance(args, str | bytes | os.PathLike) else args)]
    if shell:
        unquoted = re.sub(r"""'[^']*'|"[^"$`]*\"""", "", words[0].strip())
        if len(words) > 1 or re.search(r"""[|&;<>()$`*?\[~#\n'"]""", unquoted):
            raise unavailable(args)
        words = shlex.split(words[0])
    program, *rest = words or [""]
    if program.endswith(".py"):
        if not shell:
            Path(cwd, program).stat()
        return words
    while rest and rest[0] in HARMLESS_OPTIONS:
        del rest[0]
    if not (re.fullmatch(PYTHON, program) and rest):
        raise unavailable(args)
    if rest[0].startswith("-") and (rest[0] not in ("-c", "-m") or rest[1:2] in ([], ["pytest"], ["pip"])):
        raise unavailable(args)
    return rest


class InputPipe(io.BytesIO):
    def close(self):
        if not self.closed:
            self.data = self.getvalue()
        super().close()


class OutputPipe(io.RawIOBase):
    def __init__(self, process):
        self.process, self.data = process, io.BytesIO()

    def readable(self):
        return True

    def readinto(self, buffer):
        self.process.wait()
        return self.data.readinto(buffer)


class Popen:
    __class_getitem__ = classmethod(types.GenericAlias)
    pid = 2

    def __init__(self, args, bufsize=-1, executable=None, stdin=None, stdout=None, stderr=None, **options):
        self.args, self.returncode = args, None
        cwd, env = str(Path(options.get("cwd") or "").absolute()), options.get("env")
        self._request = {
            "arguments": python_arguments(args, options.get("shell"), cwd),
            "cwd": cwd,
            "environment": {key: str(value) for key, value in (os.environ if env is None else env).items()},
            "merge_stderr": stderr == subprocess.STDOUT,
        }
        is_text = any(map(options.get, ("text", "universal_newlines", "encoding", "errors")))

        def wrap(pipe):
            encoding = options.get("encoding") or "utf-8"
            return io.TextIOWrapper(pipe, encoding, options.get("errors")) if is_text else pipe

        self._input, self._stopped_by = InputPipe(), None
        self._targets = [OutputPipe(self) if to == subprocess.PIPE else to for to in (stdout, stderr)]
        self.stdin = wrap(self._input) if stdin == subprocess.PIPE else None
        self.stdout, self.stderr = (
            wrap(io.BufferedReader(to)) if isinstance(to, OutputPipe) else None for to in self._targets
        )
        if self.stdin is None:
            if hasattr(stdin, "read"):
                self._input.write(getattr(stdin, "buffer", stdin).read())
            elif stdin not in (None, subprocess.DEVNULL):
                self._input.write(io.FileIO(stdin, closefd=False).read())
            self._input.close()
            self._run()

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        if self.stdin:
            self.stdin.close()
        self.wait()

    def _run(self):
        if not self._input.closed:
            raise unavailable("interactive pipes")
        answer = call("spawn", json.dumps({**self._request, "stdin": self._input.data.decode("latin-1")}))
        outcome, status, *outputs = json.loads(answer)
        for target, console, text in zip(self._targets, (sys.stdout, sys.stderr), outputs, strict=True):
            data = text.encode("latin-1")
            if isinstance(target, OutputPipe):
                target.data = io.BytesIO(data)
            elif target is None or target is console:
                console.write(data.decode(errors="replace"))
            elif target not in (subprocess.DEVNULL, subprocess.STDOUT):
                os.write(target if isinstance(target, int) else target.fileno(), data)
        if outcome in ("ok", "error", "stack"):
            self.returncode = status
        else:
            self._stopped_by = outcome

    def wait(self, timeout=None):
        if self.returncode is None and not self._stopped_by:
            self._run()
        if self.returncode is None:
            if timeout is not None and self._stopped_by in ("timeout", "input"):
                raise subprocess.TimeoutExpired(self.args, timeout)
            call("stop", self._stopped_by)
        return self.returncode

    def poll(self):
        if self.returncode is None and self._stopped_by:
            raise unavailable("background processes")
        return self.wait()

    def communicate(self, input=None, timeout=None):  # noqa: A002
        if self.stdin and not self.stdin.closed:
            if input:
                self.stdin.write(input)
            self.stdin.close()
        self.wait(timeout)
        return tuple(pipe and pipe.read() for pipe in (self.stdout, self.stderr))

    def send_signal(self, number):
        raise unavailable("signals")

    def kill(self):
        if self.returncode is None:
            self.returncode = -9

    terminate = kill


def system(command):
    """Like `os.system` on Unix. Commands that only clear or style the console do nothing."""
    return 0 if re.fullmatch(CONSOLE_COMMANDS, command) else Popen(command, shell=True).wait() << 8

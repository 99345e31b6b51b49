#!/usr/bin/env bash
# After PySide6 is imported, Python reads the source of every module imported later.
#
# PySide6 6.12.1 replaces `builtins.__import__` when QtCore loads. The replacement searches the source of each new
# module for "PySide6", to support `from __feature__ import ...`. Imports become slower, and a frozen program searches
# for source files that do not exist. A program that does not use `__feature__` can restore the original `__import__`.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3.14 -m venv "$folder/venv"
"$folder/venv/bin/pip" install -q --disable-pip-version-check PySide6-Essentials==6.12.1

cat >"$folder/read.py" <<'PYTHON'
import builtins
import linecache
import sys

read = []
before = linecache.updatecache
linecache.updatecache = lambda name, *more: (read.append(name), before(name, *more))[1]


def sources_read(module: str) -> int:
    """How many sources Python reads while it imports a module."""
    read.clear()
    __import__(module)
    return len(read)


own = builtins.__import__
print("before PySide6:", sources_read("wsgiref.handlers"))
import PySide6.QtCore

print("Python's own import is in place:", builtins.__import__ is own)
print("after PySide6, more than 10:", sources_read("email.mime.text") + sources_read("xmlrpc.client") > 10)
builtins.__import__ = own
print("with Python's own again:", sources_read("imaplib"))
PYTHON

seen=$("$folder/venv/bin/python" "$folder/read.py")
echo "$seen"
[ "$seen" = "before PySide6: 0
Python's own import is in place: False
after PySide6, more than 10: True
with Python's own again: 0" ]

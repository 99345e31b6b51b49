#!/usr/bin/env bash
# In CPython on WASI, the empty path exists and is a directory.
#
# componentize-py 0.26.0 (CPython 3.15) on wasmtime 51.0.0. POSIX requires ENOENT for "", and native Python reports
# it. On WASI, `os.path.exists("")` is True and `open("")` raises IsADirectoryError. A correct program that asks for a
# file name and checks it therefore fails on a blank answer. Wrap `os.stat` and `open` to reject "".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3.14 -m venv venv
venv/bin/pip install -q --disable-pip-version-check componentize-py==0.26.0 wasmtime==51.0.0
mkdir app
cd app
echo 'package local:probe; world probe { export run: func(folder: string) -> string; }' >world.wit
cat >app.py <<'PYTHON'
import wit_world
from check import check

@wit_world.guest
class Exports(wit_world.WorldExports):
    def run(self, folder):
        return check(folder)
PYTHON
cat >check.py <<'PYTHON'
import os

def check(folder):
    os.chdir(folder)
    try:
        open("")
    except OSError as error:
        return f"{os.path.exists('')} {type(error).__name__}"
PYTHON
../venv/bin/componentize-py -q -d world.wit -w probe --bindings-module wit_world componentize app -o app.wasm

seen=$(../venv/bin/python - <<'PYTHON'
from check import check
from wasmtime import Engine, Store, WasiConfig
from wasmtime.component import Component, Linker

engine, wasi = Engine(), WasiConfig()
store, linker = Store(engine), Linker(engine)
wasi.preopen_dir(".", "/work")
store.set_wasi(wasi)
linker.add_wasip2()
run = linker.instantiate(store, Component.from_file(engine, "app.wasm")).get_func(store, "run")
print("native:", check("."))
print("WASI:", run(store, "/work"))
PYTHON
)
echo "$seen"
[ "$seen" = "native: False FileNotFoundError
WASI: True IsADirectoryError" ]

#!/usr/bin/env bash
# In CPython on WASI, the empty path exists and is a directory.
#
# componentize-py 0.25.1 (CPython 3.14) on wasmtime 51.0.0. POSIX requires ENOENT for "", and native Python reports
# it. On WASI, `os.path.exists("")` is True and `open("")` raises IsADirectoryError. A correct program that asks for a
# file name and checks it therefore fails on a blank answer. Wrap `os.stat` and `open` to reject "".
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check componentize-py==0.25.1 wasmtime==51.0.0
mkdir app
cd app
echo 'package local:probe; world probe { export run: func(folder: string) -> string; }' >world.wit
cat >app.py <<'PYTHON'
import os

class WitWorld:
    def run(self, folder):
        os.chdir(folder)
        try:
            open("")
        except OSError as error:
            return f"{os.path.exists('')} {type(error).__name__}"
PYTHON
../venv/bin/componentize-py -q -d world.wit -w probe componentize app -o app.wasm

seen=$(../venv/bin/python - <<'PYTHON'
from app import WitWorld
from wasmtime import Engine, Store, WasiConfig
from wasmtime.component import Component, Linker

engine, wasi = Engine(), WasiConfig()
store, linker = Store(engine), Linker(engine)
wasi.preopen_dir(".", "/work")
store.set_wasi(wasi)
linker.add_wasip2()
run = linker.instantiate(store, Component.from_file(engine, "app.wasm")).get_func(store, "run")
print("native:", WitWorld().run("."))
print("WASI:", run(store, "/work"))
PYTHON
)
echo "$seen"
[ "$seen" = "native: False FileNotFoundError
WASI: True IsADirectoryError" ]

// Run by lms_desktop/gateway/precompile.py in Node.js, in a folder with `vendor/`, `python/` and `program.py`.
// Leaves the bytecode of every module that the program imports in the `__pycache__` folders of `python/`.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { loadPyodide } from "./vendor/pyodide.mjs";

function mountLibrary(FS) {
  FS.mkdir("/library");
  FS.mount(FS.filesystems.NODEFS, { root: join(import.meta.dirname, "python") }, "/library");
}

// As with `python -OO`, docstrings and assertions are left out, which makes the first download smaller.
const pyodide = await loadPyodide({ env: { PYTHONPATH: "/library", PYTHONOPTIMIZE: "2" }, fsInit: mountLibrary });
pyodide.runPython(`
import sys
imported_at_start = [getattr(module, "__file__", None) or "" for module in sys.modules.values()]
sys.dont_write_bytecode = False
`);
pyodide.runPython(readFileSync(join(import.meta.dirname, "program.py"), "utf-8"));
pyodide.runPython(`
sys.dont_write_bytecode = True
import py_compile
for path in imported_at_start:
    if path.startswith("/library/"):
        py_compile.compile(path, doraise=True)
for name, module in list(sys.modules.items()):
    if name.startswith("lms_desktop.trust."):  # Its assertions guard keys and nonces, so they stay.
        py_compile.compile(module.__file__, module.__spec__.cached, doraise=True, optimize=0)
`);

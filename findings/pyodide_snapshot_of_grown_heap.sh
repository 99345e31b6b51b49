#!/usr/bin/env bash
# Pyodide cannot restore a memory snapshot that was taken after its heap grew beyond the initial 30 MiB.
#
# loadPyodide 314.0.8 sets INITIAL_MEMORY from the snapshot, but the runtime ignores that setting and the copy fails.
# Growing the memory from Emscripten's onRuntimeInitialized hook works. Needs Node.js.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --prefix . pyodide@314.0.8
cat > check.mjs <<'END'
import { loadPyodide } from "pyodide";
import create from "./node_modules/pyodide/pyodide.asm.mjs";
const python = await loadPyodide({ _makeSnapshot: true });
python.runPython("data = bytes(40_000_000)");
const snapshot = python.makeMemorySnapshot();
const restore = (options) =>
  loadPyodide({ _loadSnapshot: snapshot, ...options }).then((p) => p.runPython("len(data)"), (e) => e.message);
const hook = { onRuntimeInitialized() { this.growMemory(snapshot.length); } };
const createPyodideModule = (settings) => create(Object.assign(settings, hook));
console.log(`plain: ${await restore({})}; grown first: ${await restore({ createPyodideModule })}`);
END
seen=$(node check.mjs)
echo "$seen"
[ "$seen" = "plain: offset is out of bounds; grown first: 40000000" ]

// Starts Python, and passes it the page's messages. See lms_desktop/web/browser.py.
//
// Importing the client takes seconds. So the first visit after a release caches a snapshot of Python's memory, taken
// before any secret is read, and carries on. Later visits run from that snapshot.
// Pyodide marks its snapshot options as private, so check this file when changing its version.

import "./mathjax/input.js";
import "./formulas/parse.js";
import { gateway } from "./config.js";
import * as photos from "./photos.js";
import * as storage from "./storage-proxy.js";
import sodium from "./vendor/libsodium-wrappers.mjs";
import createModule from "./vendor/pyodide.asm.mjs";
import { loadPyodide } from "./vendor/pyodide.mjs";

const LIBRARY = "/library/";
const SNAPSHOTS = "snapshots";
const READABLE_FILE = 0o100444;

async function download(path) {
  const response = await fetch(path);
  if (!response.ok) throw new Error(`${path}: HTTP ${response.status}`);
  return response;
}

/** Return the release's version, and a bundle of Python's library as [path, bytes] pairs. */
async function loadBundle(name) {
  const [index, buffer] = await Promise.all([
    download(`${name}.json`).then((response) => response.json()),
    download(`${name}.bin`).then((response) => response.arrayBuffer()),
  ]);
  let end = 0;
  const files = index.files.map(([path, size]) => [LIBRARY + path, new Uint8Array(buffer, (end += size) - size, size)]);
  if (end !== buffer.byteLength) throw new Error(`${name}.bin belongs to another release`);
  return { version: index.version, files };
}

/** Return the language that this worker is named after, with its files. Without them, as offline, use English. */
async function loadLanguage() {
  try {
    if (self.name !== "en") return { language: self.name, ...(await loadBundle(`languages/${self.name}`)) };
  } catch (error) {
    console.warn("Falling back to English.", error);
  }
  return { language: "en", files: [] };
}

/** Create files without copying their contents, or resolving each of their paths as FS.writeFile would. */
function install(FS, files) {
  const folders = new Map();
  for (const [path, contents] of files) {
    const slash = path.lastIndexOf("/");
    const folder = path.slice(0, slash);
    if (!folders.has(folder)) {
      FS.mkdirTree(folder);
      folders.set(folder, FS.lookupPath(folder).node);
    }
    const node = FS.filesystems.MEMFS.createNode(folders.get(folder), path.slice(slash + 1), READABLE_FILE, 0);
    Object.assign(node, { contents, usedBytes: contents.length });
  }
}

function startPython(files, options) {
  // A snapshot holds only memory. Linking extension modules before Python runs gives them the same addresses each time.
  function onRuntimeInitialized() {
    // Pyodide restores a snapshot without making room for it (findings/pyodide_snapshot_of_grown_heap.sh).
    if (options._loadSnapshot) this.growMemory(options._loadSnapshot.byteLength);
    for (const [path] of files) {
      if (path.endsWith(".so")) this.loadDynamicLibrary(path, { global: false, nodelete: true }, {});
    }
  }
  return loadPyodide({
    indexURL: "vendor/",
    env: { PYTHONPATH: LIBRARY },
    fsInit: (FS) => install(FS, files),
    createPyodideModule: (settings) => createModule(Object.assign(settings, { onRuntimeInitialized })),
    ...options,
  });
}

async function startFromScratch(files, key, language) {
  // Pyodide waits forever if it cannot fetch or compile this, so fail here instead.
  await WebAssembly.compileStreaming(download("vendor/pyodide.asm.wasm"));
  const pyodide = await startPython(files, { _makeSnapshot: true });
  pyodide.runPython(`import gc; gc.disable(); from lms_desktop.web.browser import preload; preload("${language}")`);
  saveSnapshot(key, pyodide.makeMemorySnapshot()).catch(console.warn);
  return pyodide;
}

async function saveSnapshot(key, snapshot) {
  await caches.delete(SNAPSHOTS);
  await (await caches.open(SNAPSHOTS)).put(key, new Response(snapshot));
}

function connect(pyodide, version) {
  globalThis.installLibrary = async (name) => {
    const bundle = await loadBundle(`optional/${name}`);
    // The site can be updated while the page is open, and the modules of two releases do not fit together.
    if (bundle.version !== version) throw new Error(`${name} belongs to another release`);
    install(pyodide.FS, bundle.files);
    postMessage({ event: "library", detail: name });
  };
  return pyodide.pyimport("lms_desktop.web.browser").PageBridge();
}

async function start() {
  const [library, pack] = await Promise.all([loadBundle("python"), loadLanguage(), sodium.ready]);
  const files = [...library.files, ...pack.files];
  Object.assign(globalThis, { gateway, photos, sodium, storage });
  const key = `snapshot-${library.version}-${pack.language}`;
  try {
    const cached = await caches.match(key, { cacheName: SNAPSHOTS });
    if (cached) return connect(await startPython(files, { _loadSnapshot: await cached.arrayBuffer() }), library.version);
  } catch (error) {
    console.warn("Replacing the snapshot.", error);
  }
  return connect(await startFromScratch(files, key, pack.language), library.version);
}

const bridge = start();
onmessage = ({ data }) => {
  if ("storageId" in data) storage.receive(data);
  else bridge.then((python) => python.receive(data)).catch((error) => postMessage({ crash: error.message }));
};

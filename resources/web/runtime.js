// The page's interface to Python, which runs in a worker. See lms_desktop/web/browser.py for the messages.

const ACTIVATION_TIMEOUT_MS = 3000;
const calls = new Map();
const events = new EventTarget();
let lastId = 0;
let status = { state: "connecting", message: "", hint: "" };
let crash = null;

/**
 * Call `name`, such as "due.load" for the function `load` of lms_desktop/web/screens/due.py.
 * Rejects with an Error that has `code`, `hint` and `location`. The code "runtime" means that Python is not running.
 */
export function call(name, parameters = {}, { signal, onProgress } = {}) {
  const id = ++lastId;
  let cancel;
  return new Promise((resolve, reject) => {
    if (crash) throw crash;
    signal?.throwIfAborted();
    cancel = () => {
      send({ type: "cancel", id });
      reject(signal.reason);
    };
    signal?.addEventListener("abort", cancel);
    calls.set(id, { resolve, reject, onProgress });
    send({ type: "call", id, name, parameters }).catch(reject);
  }).finally(() => {
    calls.delete(id);
    signal?.removeEventListener("abort", cancel);
  });
}

/** Listen to "status", "changed", "uploads", "crash" or a screen's event. Returns a function that stops. */
export function subscribe(name, listener) {
  const forward = (event) => listener(event.detail);
  events.addEventListener(name, forward);
  if (name === "status") queueMicrotask(() => listener(status));
  return () => events.removeEventListener(name, forward);
}

function emit(name, detail) {
  events.dispatchEvent(new CustomEvent(name, { detail }));
}

async function send(message) {
  (await worker).postMessage(message);
}

function receive({ data }) {
  const pending = calls.get(data.id);
  if ("crash" in data) fail(data.crash);
  else if ("error" in data) pending?.reject(Object.assign(new Error(), data.error));
  else if ("progress" in data) pending?.onProgress?.(data.progress);
  else if ("result" in data) pending?.resolve(data.result);
  else {
    if (data.event === "status") status = data.detail;
    if (data.event === "paired") navigator.storage?.persist?.();
    emit(data.event, data.detail);
  }
}

function fail(message) {
  console.error(message);
  crash = Object.assign(new Error(message), { code: "runtime", hint: "", location: "" });
  emit("crash", crash);
  for (const pending of calls.values()) pending.reject(crash);
}

/** Return the pairing link that the page was opened with, or "", and remove its code from the address bar. */
function takePairingLink() {
  if (!location.hash.startsWith("#pair=")) return "";
  const link = location.href;
  history.replaceState(null, "", location.pathname);
  return link;
}

/** Switch to a release that has been downloaded since the last load, before the user has typed anything. */
async function activateUpdate(link) {
  const registration = await navigator.serviceWorker?.getRegistration();
  if (!registration?.waiting || !navigator.serviceWorker.controller) return;
  const isActive = await new Promise((resolve) => {
    navigator.serviceWorker.addEventListener("controllerchange", () => resolve(true));
    setTimeout(resolve, ACTIVATION_TIMEOUT_MS, false);
    registration.waiting.postMessage("activate");
  });
  if (!isActive) return;
  if (link) history.replaceState(null, "", link);
  location.reload();
  await new Promise(() => {});
}

async function checkForUpdate() {
  const registration = await navigator.serviceWorker?.register("service-worker.js");
  if (registration?.active) await registration.update();
}

async function start() {
  const link = takePairingLink();
  await activateUpdate(link).catch(console.warn);
  const python = new Worker("worker.js", { type: "module" });
  python.onmessage = receive;
  python.onerror = (event) => fail(event.message ?? "worker.js could not be loaded");
  // By then the large files are in the HTTP cache, so the service worker does not download them again.
  python.addEventListener("message", () => checkForUpdate().catch(console.info), { once: true });
  python.postMessage({ type: "start", language: navigator.language, link });
  return python;
}

function wake() {
  if (document.hidden) return;
  send({ type: "wake", link: "" });
  checkForUpdate().catch(console.info);
}

const worker = start();
worker.catch((error) => fail(String(error)));
addEventListener("online", wake);
document.addEventListener("visibilitychange", wake);
addEventListener("hashchange", () => {
  const link = takePairingLink();
  if (link) send({ type: "wake", link });
});

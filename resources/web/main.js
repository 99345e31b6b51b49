// Connects the screens that Python builds to the address bar, the user's input and the runtime's events.
// See lms_desktop/web/elements.py for the attributes `part`, `action`, `input` and `file`.

import { call, subscribe } from "./runtime.js";
import { hasNativeEnclosures } from "./enclosures.js";
import { languageTag, messages } from "./language.js";
import { attrsOf, h, patch } from "./render.js";
import { formatAge, readCopy } from "./screen-cache.js";
import { saveFile, showFile } from "./viewer.js";

const MAX_TAP_MS = 1000;
const TOAST_MS = 6000;
const INPUT_METHOD_KEY_CODE = 229;
const byId = (id) => document.getElementById(id);
const parts = new Map(); // node -> its loading state
const lifetimes = new Map(); // node -> AbortController
const otherTabs = openChannel("forms"); // a stale form would overwrite the work that they have saved
const seenVersions = new WeakMap(); // a synced field -> the version of its text that it was last given
const announced = new WeakMap();
let status = { state: "connecting" };
let formActions = Promise.resolve();
let keystrokes = 0;
let composing = null; // the field in which an input method is composing a word
let touchEnded = Promise.resolve();
let scrollToRestore = null; // until the screen's parts have loaded, it may be too short for that position
let toastTimer;
let isLinkUnexplained = true; // the status keeps saying why a pairing link was ignored, but once is enough

const route = () => (location.hash.startsWith("#/") ? location.hash.slice(2) : "");
const part = (name, args, ...refresh) => h("div", { class: "part", part: { name, args, refresh } });
const describe = ({ code, message, location, hint }) =>
  code === "runtime" ? messages.crashed : [message, location && `(${location})`, hint].filter(Boolean).join(" ");

/** Browsers that do not report their kind of connection may be using mobile data. */
const isUnmetered = () => ["wifi", "ethernet"].includes(navigator.connection?.type) && !navigator.connection.saveData;

/** Return a channel to the other tabs, or null in a Firefox that blocks site data. */
function openChannel(name) {
  try {
    return new BroadcastChannel(name);
  } catch {
    return null;
  }
}

/** Return a signal that aborts when the node has left the page. */
function lifetime(node) {
  if (!lifetimes.has(node)) lifetimes.set(node, new AbortController());
  return lifetimes.get(node).signal;
}

function render(parent, content) {
  const focused = document.activeElement;
  const hadFocus = parent.contains(focused);
  patch(parent, content ? [content] : [], (node) => {
    const attrs = attrsOf(node);
    if (attrs.file) showFile(node, attrs.file, lifetime(node));
    if (attrs["data-version"]) seenVersions.set(node, attrs["data-version"]);
    if (attrs["data-reveal"]) node.scrollIntoView({ block: attrs["data-reveal"] === "nearest" ? "nearest" : "start" });
    if (attrs.part) {
      if (!parts.has(node)) parts.set(node, {});
      load(node);
    }
  });
  for (const [node, controller] of lifetimes) {
    if (node.isConnected) continue;
    controller.abort();
    lifetimes.delete(node);
    parts.delete(node);
  }
  if (hadFocus && focused.isConnected && document.activeElement !== focused) focused.focus(); // it was moved
  if (hadFocus && document.activeElement === document.body) {
    parent.tabIndex = -1;
    parent.focus({ preventScroll: true });
  }
  announce(parent);
  markCurrentTab();
}

/** Screen readers often miss a live region that appears together with its text, so there is a permanent one. */
function announce(parent) {
  const nodes = [...parent.querySelectorAll("[data-announce]")];
  const changed = nodes.filter((node) => announced.get(node) !== node.textContent);
  for (const node of changed) announced.set(node, node.textContent);
  const announcer = byId("announcer");
  for (const text of new Set(changed.map((node) => node.innerText))) announcer.append(`${text} `);
  while (announcer.childNodes.length > 5) announcer.firstChild.remove();
}

function markCurrentTab() {
  for (const tab of document.querySelectorAll("[data-routes]")) {
    tab.ariaCurrent = tab.dataset.routes.split(",").includes(route().split("/")[0]) ? "page" : null;
  }
}

const progressOf = (node) => ([fraction, text]) => {
  node.style.setProperty("--progress", `${100 * fraction}%`);
  node.dataset.progress = text;
};

const isScreen = (node) => node.parentNode === byId("screen");

/** While storage fails, a field may hold the only copy of its text, so an error must not replace it. */
const hasTypedText = (node) => [...node.querySelectorAll("textarea")].some((field) => field.value);

/** Replace a part's content, but not during a tap, and without moving the field that is being typed in. */
async function replaceContent(node, content) {
  await touchEnded;
  if (!node.isConnected) return;
  const field = node.querySelector("textarea:focus");
  const top = field?.getBoundingClientRect().top;
  render(node, content);
  if (field?.isConnected) scrollBy(0, field.getBoundingClientRect().top - top);
  if (isScreen(node)) enterScreen(node);
  if (scrollToRestore !== null) scrollTo(0, scrollToRestore);
}

/** Give a part's synced field the text that was rendered. See lms_desktop/web/screens/answer.py. */
function showMergedText(node) {
  const field = node.querySelector("textarea[data-version]");
  if (!field || field.closest(".part") !== node) return;
  const { value, "data-version": version } = attrsOf(field);
  if (field.value !== value) {
    if (field === composing) return;
    const { selectionStart, selectionEnd } = field;
    const shift = Math.max(0, value.indexOf(field.value));
    field.value = value;
    field.setSelectionRange(selectionStart + shift, selectionEnd + shift);
  }
  seenVersions.set(field, version);
}

const seenOf = (field) => (seenVersions.has(field) ? { seen: seenVersions.get(field) } : {});

/** Show the stored copy of a screen or of the navigation, and return whether there is one. */
async function showCopy(node) {
  const { name, args } = attrsOf(node).part;
  const address = { "shell.show": `#/${args.route}`, "shell.navigation": "navigation" }[name];
  const copy = address && (await readCopy(address));
  if (!copy || !node.isConnected) return false;
  Object.assign(parts.get(node), { updated: copy.saved, isCopy: true });
  node.ariaBusy = null;
  await replaceContent(node, copy.content);
  return true;
}

/** Say how old the screen is, unless it is current. */
function showAge() {
  const node = byId("screen").firstChild;
  const { updated, isCopy, hasFailed } = parts.get(node) ?? {};
  const isOffline = status.state === "offline";
  const template = isOffline ? messages.offline : hasFailed ? messages.outdated : isCopy && messages.updating;
  const text = updated && template ? template.replace("{when}", formatAge(updated, languageTag) || messages.now) : "";
  if (byId("age").textContent !== text) byId("age").textContent = text;
  byId("age").className = isOffline || hasFailed ? "warning" : "";
  node?.toggleAttribute("data-stored", Boolean(isCopy));
}

const isActive = () => !document.hidden && document.hasFocus();

/** Load a part. Requests that arrive meanwhile cause one more load. */
async function load(node) {
  const state = parts.get(node);
  state.awaitsUser = attrsOf(node)["data-when-active"] && !isActive();
  if (state.awaitsUser) return;
  state.isStale = state.isLoading;
  if (state.isLoading) return;
  const { name, args } = attrsOf(node).part;
  const signal = lifetime(node);
  const isFirst = !("hasFailed" in state);
  state.isLoading = true;
  if (isFirst) node.ariaBusy = "true";
  const copyShown = isFirst && showCopy(node).finally(showAge);
  const keystrokesBefore = keystrokes;
  try {
    const content = await call(name, args, { signal, onProgress: progressOf(node) }).finally(() => copyShown);
    await replaceContent(node, content);
    if (keystrokes === keystrokesBefore) showMergedText(node);
    const updated = status.state === "offline" ? null : Date.now(); // a stored file's age is not known
    Object.assign(state, { updated, isCopy: false, hasFailed: false });
    if (name === "shell.show") call("shell.prefetch", { is_unmetered: isUnmetered() }).catch(console.info);
  } catch (error) {
    if (signal.aborted) return;
    await handleFailure(node, error, isFirst);
    state.hasFailed = true;
  }
  state.isLoading = false;
  node.ariaBusy = null;
  if (signal.aborted) return;
  if (!byId("screen").querySelector("[aria-busy]") && !parts.get(byId("screen").firstChild)?.isLoading) {
    scrollToRestore = null;
  }
  showAge();
  if (state.isStale) load(node);
}

/** Offline, a part keeps its content. After other errors it shows its copy, unless Python has deleted that. */
async function handleFailure(node, error, isFirst) {
  const state = parts.get(node);
  const isOffline = error.code === "offline" || status.state === "offline";
  if (isOffline && (state.updated || !isFirst)) return;
  if (error.code === "storage" && hasTypedText(node)) {
    toast(describe(error), "danger");
    return;
  }
  if (await showCopy(node)) {
    if (!state.hasFailed) toast(describe(error), "danger");
    return;
  }
  Object.assign(state, { updated: null, isCopy: false });
  await showFailure(node, error);
}

async function showFailure(node, error) {
  const message = describe(error);
  const fallback = h("p", { class: "banner danger", role: "alert" }, message);
  const args = { message, route: attrsOf(node).part.args.route ?? null };
  const content = await call("shell.failure", args).catch(() => fallback);
  if (!byId("navigation").contains(node)) await replaceContent(node, content);
}

function enterScreen(node) {
  byId("splash").hidden = true;
  const heading = node.querySelector("h1");
  document.title = [heading?.textContent, "LMS Desktop"].filter(Boolean).join(" – ");
  if (parts.get(node).isEntered) return;
  parts.get(node).isEntered = true;
  const target = history.state?.scroll === undefined ? node.querySelector("[data-target]") : null;
  (target ?? heading)?.focus({ preventScroll: true });
  if (target) target.scrollIntoView({ block: "center" });
  else scrollTo(0, 0);
  scrollToRestore = history.state?.scroll ?? null;
}

function refresh(event) {
  for (const [node, state] of parts) {
    if (attrsOf(node).part.refresh?.includes(event) || (state.hasFailed && event === "changed")) load(node);
  }
}

function showScreen() {
  const blocked = {
    unpaired: "device.unpaired",
    refused: "shell.failure",
    outdated: "shell.failure",
    "no-storage": !hasTypedText(byId("screen")) && "shell.failure",
  }[status.state];
  const [message, args] = [describe(status), { route: route() }];
  byId("announcer").replaceChildren();
  if (status.state === "online" && message && isLinkUnexplained) {
    isLinkUnexplained = false;
    toast(message, "danger");
  }
  render(byId("navigation"), !blocked && part("shell.navigation", {}));
  const blockedArgs = status.state === "unpaired" ? { message } : { message, ...args };
  render(byId("screen"), blocked ? part(blocked, blockedArgs) : part("shell.show", args, "changed"));
  render(byId("lesson"), !blocked && status.state !== "connecting" && part("lesson.follow", {}, "changed"));
  showAge();
}

/** Show a message for a few seconds. An error stays until it is closed or the user does something else. */
function toast(text, tone = "accent") {
  const close = h("button", { class: "button quiet" }, messages.close);
  patch(byId("toast"), text ? [h("p", { class: `banner ${tone}` }, h("span", {}, text), close)] : []);
  clearTimeout(toastTimer);
  if (text && tone !== "danger") toastTimer = setTimeout(toast, TOAST_MS, "");
}

function fillFields(fields) {
  for (const [id, value] of Object.entries(fields ?? {})) if (byId(id)) byId(id).value = value;
}

function collapse(details) {
  if (!details) return;
  details.open = false;
  details.firstChild.focus({ preventScroll: true });
}

/** Run a node's action. Those of forms run in order, so that Submit waits for a photo that is being added. */
async function act(node, values = {}) {
  const control = node.matches("form") ? node.querySelector(".primary") : (node.closest("label") ?? node);
  if (control.ariaDisabled && !values.files) return;
  const { name, args } = attrsOf(node).action;
  const signal = "cancellable" in node.dataset ? lifetime(node) : undefined;
  const run = () => call(name, { ...args, ...values }, { signal, onProgress: progressOf(control) });
  const locked = "locks" in node.dataset ? node.querySelectorAll("textarea") : [];
  for (const field of locked) field.readOnly = true;
  control.ariaDisabled = "true";
  toast("");
  try {
    const effect = (await (node.closest("form") ? (formActions = formActions.then(run, run)) : run())) ?? {};
    fillFields(effect.fields);
    collapse(node.closest("details[data-collapses]"));
    otherTabs?.postMessage({ fields: effect.fields, isAction: true });
    if (effect.download) saveFile(...effect.download);
    if (effect.go) location.hash = effect.go;
    toast(effect.message);
    refresh(effect.refresh ?? "changed");
  } catch (error) {
    if (!signal?.aborted) toast(describe(error), "danger");
  }
  for (const field of locked) field.readOnly = false;
  control.ariaDisabled = null;
  control.style.removeProperty("--progress");
  delete control.dataset.progress;
}

for (const type of ["pointerdown", "wheel", "keydown", "hashchange"]) {
  addEventListener(type, () => (scrollToRestore = null), { passive: true });
}

document.addEventListener("pointerdown", () => {
  touchEnded = new Promise((resolve) => {
    const signal = AbortSignal.timeout(MAX_TAP_MS);
    const end = () => setTimeout(resolve); // after the click has had its effect
    signal.onabort = end;
    for (const type of ["click", "pointercancel"]) document.addEventListener(type, end, { signal });
  });
});

document.addEventListener("click", (event) => {
  const control = event.target.closest("a, button");
  if (!control) return;
  toast("");
  history.replaceState({ ...history.state, scroll: scrollY }, "");
  if (attrsOf(control).action) act(control);
  if (control.dataset.jump) byId(control.dataset.jump).scrollIntoView();
  if ("back" in control.dataset && !history.state.isFirst) {
    event.preventDefault();
    history.back();
  }
});

document.addEventListener("submit", (event) => {
  event.preventDefault();
  const synced = event.target.querySelector("textarea[data-version]");
  act(event.target, { ...Object.fromEntries(new FormData(event.target)), ...seenOf(synced) });
});

document.addEventListener("change", ({ target }) => {
  if (!target.files?.length) return;
  act(target, { files: [...target.files] });
  target.value = "";
});

document.addEventListener("dragover", (event) => event.dataTransfer.types.includes("Files") && event.preventDefault());
document.addEventListener("drop", (event) => {
  const [picker, files] = [document.querySelector("input[multiple]"), [...event.dataTransfer.files]];
  if (files.length) event.preventDefault();
  if (files.length && picker) act(picker, { files });
});

document.addEventListener("input", ({ target }) => {
  const { input } = attrsOf(target);
  if (!input) return;
  keystrokes += 1;
  const text = target.type === "checkbox" && !target.checked ? "" : target.value;
  const saved = call(input.name, { ...input.args, text, ...seenOf(target) });
  saved.catch((error) => toast(describe(error), "danger"));
  if (seenVersions.has(target)) saved.then(() => otherTabs?.postMessage({ isAnswer: true }), console.info);
  else otherTabs?.postMessage({ fields: { [target.id]: target.value } });
});

document.addEventListener("compositionstart", ({ target }) => (composing = target));
document.addEventListener("compositionend", () => (composing = null));

otherTabs?.addEventListener("message", ({ data }) => {
  fillFields(data.fields);
  if (data.isAction) refresh("uploads");
  if (data.isAnswer) refresh("answer");
});

document.addEventListener("keydown", (event) => {
  // Safari ends a composition before it reports the Enter that confirmed it, which only the key code then reveals.
  const isComposing = event.isComposing || event.keyCode === INPUT_METHOD_KEY_CODE;
  if (event.key !== "Enter" || event.shiftKey || isComposing || event.target.enterKeyHint !== "send") return;
  event.preventDefault();
  event.target.form.requestSubmit();
});

document.addEventListener("copy", (event) => {
  const selected = String(getSelection());
  const text = selected.replace(/[\u2066-\u2069]/g, ""); // the isolates of lms_desktop/web/direction.py
  if (text === selected) return;
  event.clipboardData.setData("text/plain", text);
  event.preventDefault();
});

document.documentElement.lang = languageTag;
document.documentElement.dir = messages.direction;
document.documentElement.classList.toggle("css-enclosures", !hasNativeEnclosures());
document.querySelector("#splash p").textContent = messages.loading;
history.scrollRestoration = "manual";
history.replaceState({ isFirst: true }, "");
addEventListener("hashchange", ({ newURL }) => {
  isLinkUnexplained ||= newURL.includes("#pair=");
  showScreen();
});
for (const event of ["changed", "uploads", "files", "tutor", "question", "answer", "lesson", "resumed"]) {
  subscribe(event, () => refresh(event));
}
subscribe("status", (current) => {
  status = current;
  showScreen();
});
for (const event of ["focus", "visibilitychange"]) {
  addEventListener(event, () => parts.forEach((state, node) => state.awaitsUser && load(node)), { capture: true });
}
for (const event of ["practice", "practice-input"]) subscribe(event, () => refresh(event));
document.addEventListener("visibilitychange", () => {
  if (document.hidden) call("practice.send_results", { is_leaving: true }).catch(console.info);
});
const refreshIfVisible = () => document.hidden || refresh("changed"); // due dates pass without any event
document.addEventListener("visibilitychange", refreshIfVisible);
document.addEventListener("visibilitychange", () => {
  if (document.hidden) call("answer.sync").catch(console.info);
  else refresh("resumed");
});
setInterval(refreshIfVisible, 60_000);

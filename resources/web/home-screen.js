// On an iPhone or iPad, a page on the Home Screen does not share the browser's storage. A pairing link works only
// once, so the student chooses where to use it before it is claimed. This needs no Python, which would take up
// much of the link's ten minutes by loading twice.

import { messages } from "./language.js";
import { h, patch } from "./render.js";

/** Only Apple's browsers define `standalone`, which is true on the Home Screen. Macs have no touch screen. */
const isIosBrowser = () => navigator.standalone === false && navigator.maxTouchPoints > 0;

/**
 * Resolve with a pairing link once it may be used here, or with "" if the offer is dismissed or replaced.
 * If the student takes it to the Home Screen, the offer stays open.
 */
export async function offerHomeScreen(link) {
  if (!link || !isIosBrowser()) return link;
  document.getElementById("home-screen")?.close();
  const dialog = document.createElement("dialog");
  dialog.id = "home-screen";
  dialog.ariaLabel = messages.installTitle;
  const steps = [messages.installCopy, messages.installAdd, messages.installPaste];
  patch(dialog, [
    h("h1", { tabindex: "-1", autofocus: true }, messages.installTitle),
    h("p", {}, messages.installReason),
    h("ol", { class: "steps" }, ...steps.map((step) => h("li", {}, step))),
    h("label", { class: "field" }, h("span", {}, messages.link), h("input", { value: link, readonly: true, dir: "ltr" })),
    h("button", { class: "button primary", "aria-live": "polite" }, messages.copy),
    h("button", { class: "button quiet" }, messages.useBrowser),
  ]);
  const [copy, useBrowser] = dialog.querySelectorAll("button");
  copy.onclick = async () => {
    try {
      await navigator.clipboard.writeText(link);
      copy.textContent = messages.copied;
    } catch {
      dialog.querySelector("input").select(); // for the system's Copy command
    }
  };
  useBrowser.onclick = () => dialog.close(link);
  document.body.append(dialog);
  dialog.showModal();
  await new Promise((resolve) => (dialog.onclose = resolve));
  dialog.remove();
  return dialog.returnValue;
}

// Firefox and WebKit draw MathML's menclose, but Chromium does not. page.css must draw it only where the browser
// does not, because a second bar changes a formula's meaning.

import { h, patch } from "./render.js";

/** Return whether the browser draws enclosures, in which case it makes room for a box around its content. */
export function hasNativeEnclosures() {
  const content = h("mspace", { width: "20px", height: "20px" });
  const probe = document.body.appendChild(document.createElement("div"));
  patch(probe, [h("math", {}, h("menclose", { notation: "box" }, content), h("mrow", {}, content))]);
  const [boxed, plain] = [...probe.firstChild.children].map((node) => node.getBoundingClientRect().width);
  probe.remove();
  return boxed > plain + 1;
}

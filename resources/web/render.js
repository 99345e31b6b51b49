// Turns the element trees of lms_desktop/web/elements.py into DOM nodes. Nothing is ever parsed as HTML.
// Nodes are updated in place, so that focus, scrolling and typed text survive a refresh.

const NAMESPACES = { svg: "http://www.w3.org/2000/svg", math: "http://www.w3.org/1998/Math/MathML" };
const BEHAVIOURS = new Set(["part", "action", "input", "file"]);
const specs = new WeakMap();

/** Return the attributes that Python gave a node, including its behaviours. */
export const attrsOf = (node) => specs.get(node)?.attrs ?? {};

export const h = (tag, attrs = {}, ...children) => ({ tag, attrs, children });

/** Make `parent` contain `children`. Calls `onCreate` with each new element, and each part that has new arguments. */
export function patch(parent, children, onCreate = () => {}) {
  const unused = new Map();
  for (const node of parent.childNodes) {
    const key = keyOf(specs.get(node));
    if (!unused.has(key)) unused.set(key, []);
    unused.get(key).push(node);
  }
  const reused = children.map((spec) => unused.get(keyOf(spec))?.shift());
  for (const node of [...unused.values()].flat()) node.remove();
  let next = parent.firstChild;
  children.forEach((spec, index) => {
    const node = reused[index] ?? create(spec, parent);
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
    if (typeof spec === "string") {
      if (node.data !== spec) node.data = spec;
      return;
    }
    const isNewCall = JSON.stringify(attrsOf(node).part) !== JSON.stringify(spec.attrs.part);
    setAttributes(node, spec);
    if (!spec.attrs.part && !spec.attrs.file) patch(node, spec.children, onCreate);
    if (!reused[index] || isNewCall) onCreate(node);
  });
}

/** A button is never reused for another action, so a refresh cannot change what a press does. */
function keyOf(spec) {
  if (!spec?.tag) return "";
  const { id, part, action } = spec.attrs;
  return JSON.stringify([spec.tag, id, spec.attrs.class, id ? part?.name : part, spec.tag === "button" && action?.name]);
}

function create(spec, parent) {
  if (typeof spec === "string") return document.createTextNode(spec);
  const node = document.createElementNS(NAMESPACES[spec.tag] ?? parent.namespaceURI, spec.tag);
  if (spec.tag === "textarea") node.value = spec.attrs.value;
  return node;
}

function setAttributes(node, spec) {
  const old = attrsOf(node);
  specs.set(node, spec);
  for (const name in old) if (!(name in spec.attrs)) node.removeAttribute(name);
  for (const [name, value] of Object.entries(spec.attrs)) {
    if (value === old[name] || BEHAVIOURS.has(name)) continue;
    node.setAttribute(name, value === true ? "" : value);
    if (name === "data-icon") node.style.setProperty("--icon", `url(icons/${value}.svg)`);
  }
}

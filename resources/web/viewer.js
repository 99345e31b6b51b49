// Displays the untrusted files that lms_desktop/web/screens/files.py has decrypted.
// A blob URL has the page's origin, so no blob is ever given a type that could run scripts.

import { h, patch } from "./render.js";

// Annotations are in tenths of a point. Images are measured as in documents/preview/image_render.py.
const UNITS_PER_POINT = 10;
const POINTS_PER_PIXEL = 0.75;
const MAX_SIDE_PT = 1400;
const MAX_CANVAS_PIXELS = 3_000_000;
const MAX_PAGES = 2000;

/** Show `file` in `node`, and free its memory when `signal` aborts. */
export async function showFile(node, file, signal) {
  try {
    if (file.type === "application/pdf") return await showPdf(node, file, signal);
    const url = URL.createObjectURL(new Blob([file.data], { type: file.type }));
    signal.addEventListener("abort", () => URL.revokeObjectURL(url));
    if (file.longSide) await showScan(node, file, url);
    else if (node.localName === "div") await showImage(node, file, url);
    else if (node.localName === "img") Object.assign(node, { src: url, onerror: () => node.classList.add("broken") });
    else await showRecording(node, file, url);
  } catch (error) {
    if (signal.aborted) return;
    console.info(error);
    patch(node.parentNode, [h("p", { class: "banner accent" }, file.failure)]);
  }
}

export function saveFile(name, data) {
  const type = /\.pdf$/i.test(name) ? "application/pdf" : "application/octet-stream";
  const href = URL.createObjectURL(new Blob([data], { type }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

const loaded = (node, event) =>
  new Promise((resolve, reject) => {
    node.addEventListener(event, resolve);
    node.addEventListener("error", reject);
  });

const pinFontSize = (width, height) => Math.hypot(width, height) / 45;

function overlay(file, index, ...size) {
  const [width, height] = size.map((points) => points * UNITS_PER_POINT);
  const marks = file.marks.filter(([page]) => page === index).map(([, mark]) => mark);
  const fontSize = pinFontSize(width, height);
  return h("svg", { viewBox: `0 0 ${width} ${height}`, "font-size": fontSize, "aria-hidden": "true" }, ...marks);
}

async function showImage(node, file, url) {
  const image = Object.assign(new Image(), { src: url });
  await loaded(image, "load");
  const scale = Math.min(POINTS_PER_PIXEL, MAX_SIDE_PT / Math.max(image.width, image.height));
  const marks = overlay(file, 0, image.width * scale, image.height * scale);
  patch(node, [h("div", { class: "sheet" }, h("img", { src: url, alt: file.label }), marks)]);
}

/** Show a page of a script. Like its shapes, it is turned about the origin, and the view box follows it. */
async function showScan(node, file, url) {
  const image = Object.assign(new Image(), { src: url });
  await loaded(image, "load");
  const scale = file.longSide / Math.max(image.width, image.height);
  const size = { width: image.width * scale, height: image.height * scale };
  const [width, height] = file.turns % 2 ? [size.height, size.width] : [size.width, size.height];
  const left = file.turns === 1 || file.turns === 2 ? -width : 0;
  const top = file.turns >= 2 ? -height : 0;
  const viewBox = `${left} ${top} ${width} ${height}`;
  const attrs = { viewBox, "font-size": pinFontSize(width, height), role: "img", "aria-label": file.label };
  const scan = h("image", { href: url, ...size, transform: `rotate(${90 * file.turns})` });
  patch(node, [h("div", { class: "sheet" }, h("svg", attrs, scan, ...file.shapes))]);
  node.firstChild.style.aspectRatio = width / height;
}

async function showRecording(node, file, url) {
  node.src = url;
  for (const [name, cues] of Object.entries(file.tracks)) {
    const track = node.addTextTrack("subtitles", name);
    for (const [start, end, text] of cues) track.addCue(new VTTCue(start / 1000, end / 1000, text));
    node.textTracks[0].mode = "showing";
  }
  await loaded(node, "loadedmetadata");
  if (file.position) node.currentTime = file.position / 1000;
}

/** Draw only the pages near the viewport. A PDF's scripts, forms and links are never activated. */
async function showPdf(node, file, signal) {
  const pdfjs = await import("./vendor/pdfjs/pdf.mjs");
  signal.throwIfAborted();
  const folder = new URL("vendor/pdfjs/", location.href).href;
  pdfjs.GlobalWorkerOptions.workerSrc = `${folder}pdf.worker.mjs`;
  const task = pdfjs.getDocument({
    data: file.data,
    standardFontDataUrl: `${folder}fonts/`,
    wasmUrl: `${folder}wasm/`,
  });
  signal.addEventListener("abort", () => task.destroy());
  const pdf = await task.promise;
  const first = (await pdf.getPage(1)).getViewport({ scale: 1 });
  const sheet = (_, index) =>
    h("div", { class: "sheet", role: "group", "aria-label": file.label.replace("{page}", index + 1) });
  patch(node, Array.from({ length: Math.min(pdf.numPages, MAX_PAGES) }, sheet));
  const sheets = [...node.children];
  let drawing = Promise.resolve();
  const visible = new Set();
  const observer = new IntersectionObserver(
    (entries) => {
      for (const { target, isIntersecting } of entries) {
        visible[isIntersecting ? "add" : "delete"](target);
        const update = () =>
          visible.has(target)
            ? drawPage(target, pdf, sheets.indexOf(target), file)
            : target.querySelector("canvas")?.remove();
        drawing = drawing.then(update).catch(() => patch(target, [h("p", { class: "banner accent" }, file.failure)]));
      }
    },
    { rootMargin: "100% 0px" },
  );
  signal.addEventListener("abort", () => observer.disconnect());
  for (const each of sheets) {
    each.style.aspectRatio = first.width / first.height;
    observer.observe(each);
  }
  if (file.position > 1) sheets[file.position - 1]?.scrollIntoView();
}

async function drawPage(sheet, pdf, index, file) {
  const page = await pdf.getPage(index + 1);
  const { width, height } = page.getViewport({ scale: 1 });
  const sharp = (2 * devicePixelRatio * sheet.clientWidth) / width; // leaves room for zooming in
  const viewport = page.getViewport({ scale: Math.min(sharp, Math.sqrt(MAX_CANVAS_PIXELS / (width * height))) });
  const { items } = await page.getTextContent();
  const text = h("p", { class: "unseen" }, items.map((item) => item.str + (item.hasEOL ? "\n" : "")).join(""));
  const canvas = h("canvas", { width: Math.round(viewport.width), height: Math.round(viewport.height) });
  sheet.style.aspectRatio = width / height;
  patch(sheet, [canvas, overlay(file, index, width, height), text]);
  await page.render({ canvas: sheet.firstChild, viewport }).promise;
  page.cleanup();
}

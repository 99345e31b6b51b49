// Keeps one whole release of the site, so that the page opens offline. The build defines RELEASE above.
// A new release is downloaded in the background and waits until runtime.js activates it for the next load.

const PREFIX = `site ${registration.scope} `;
const CACHE = PREFIX + RELEASE.version;
const LANGUAGE = new URL(location).searchParams.get("language");

/** Of the language packs, keep only the reader's. An optional library is kept once it has been used, in any release. */
async function isNeeded(path) {
  if (path.startsWith("optional/")) return Boolean(await caches.match(path, { ignoreVary: true }));
  return !path.startsWith("languages/") || path.startsWith(`languages/${LANGUAGE}`);
}

/** The hashes make this fail, and be repeated later, if the host has only part of the release. */
async function store(paths) {
  const requests = paths.map(
    (path) =>
      new Request(path === "index.html" ? "./" : path, { cache: "no-cache", integrity: `sha256-${RELEASE.files[path]}` }),
  );
  await (await caches.open(CACHE)).addAll(requests);
}

async function install() {
  const paths = [];
  for (const path in RELEASE.files) if (await isNeeded(path)) paths.push(path);
  await store(paths);
}

async function keepLibrary(name) {
  const paths = [`optional/${name}.bin`, `optional/${name}.json`];
  if (!(await caches.match(paths[0], { cacheName: CACHE, ignoreVary: true }))) await store(paths);
}

async function activate() {
  for (const name of await caches.keys()) {
    if (name.startsWith(PREFIX) && name !== CACHE) await caches.delete(name);
  }
  await clients.claim(); // so that a first visit can go offline before it has loaded everything that it may need
}

async function respond(request) {
  const url = request.url.split(/[?#]/)[0].replace(/\/index\.html$/, "/");
  return (await caches.match(url, { cacheName: CACHE, ignoreVary: true })) ?? fetch(request);
}

addEventListener("install", (event) => event.waitUntil(install()));
addEventListener("activate", (event) => event.waitUntil(activate()));
addEventListener("fetch", (event) => event.respondWith(respond(event.request)));
addEventListener("message", (event) => event.waitUntil(event.data.library ? keepLibrary(event.data.library) : skipWaiting()));

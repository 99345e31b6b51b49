// Keeps one whole release of the site, so that the page opens offline. The build defines RELEASE above.
// A new release is downloaded in the background and waits until runtime.js activates it for the next load.

const PREFIX = `site ${registration.scope} `;
const CACHE = PREFIX + RELEASE.version;
const LANGUAGE = new URL(location).searchParams.get("language");

/** Of the language packs, keep only the reader's. An optional library is kept once it has been used. */
const isNeeded = ([path]) => !/^(languages|optional)\//.test(path) || path.startsWith(`languages/${LANGUAGE}`);

async function install() {
  // The hashes make the installation fail, and be repeated later, if the host has only part of the release.
  const requests = Object.entries(RELEASE.files).filter(isNeeded).map(
    ([path, hash]) =>
      new Request(path === "index.html" ? "./" : path, { cache: "no-cache", integrity: `sha256-${hash}` }),
  );
  await (await caches.open(CACHE)).addAll(requests);
}

async function activate() {
  for (const name of await caches.keys()) {
    if (name.startsWith(PREFIX) && name !== CACHE) await caches.delete(name);
  }
  await clients.claim(); // so that a first visit can go offline before it has loaded everything that it may need
}

async function respond(request) {
  const url = request.url.split(/[?#]/)[0].replace(/\/index\.html$/, "/");
  const cached = await caches.match(url, { cacheName: CACHE, ignoreVary: true });
  if (cached) return cached;
  const response = await fetch(request);
  if (response.ok && url.startsWith(`${registration.scope}optional/`)) {
    await (await caches.open(CACHE)).put(url, response.clone()).catch(console.warn);
  }
  return response;
}

addEventListener("install", (event) => event.waitUntil(install()));
addEventListener("activate", (event) => event.waitUntil(activate()));
addEventListener("fetch", (event) => event.respondWith(respond(event.request)));
addEventListener("message", () => skipWaiting());

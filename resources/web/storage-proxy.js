// The worker's interface to storage.js, which must run in the page. runtime.js answers these requests.

const requests = new Map();
let lastId = 0;

function request(method, argument, transfer = []) {
  const storageId = ++lastId;
  return new Promise((resolve, reject) => {
    requests.set(storageId, { resolve, reject });
    postMessage({ storageId, method, argument }, transfer);
  }).finally(() => requests.delete(storageId));
}

/** Settle a request with the page's reply. */
export function receive({ storageId, result, error }) {
  const { resolve, reject } = requests.get(storageId);
  if (error) reject(Object.assign(new Error(), error));
  else resolve(result);
}

export const read = (key) => request("read", key);

export const names = (prefix) => request("names", prefix);

/** The values' buffers move to the page, so that a large file is not copied. */
export function write(changes) {
  const buffers = changes.map(([, value]) => value?.buffer).filter(Boolean);
  return request("write", changes, [...new Set(buffers)]);
}

// A key-value store in IndexedDB, shared by all tabs. See lms_desktop/web/storage.py.

const STORE = "values";
let connection = null;

function connect() {
  return new Promise((resolve, reject) => {
    // "lms-desktop" belongs to the versions before 0.4.0, whose unsent work must stay untouched.
    const request = indexedDB.open("lms-desktop-2", 1);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onerror = () => reject(request.error);
    request.onsuccess = () => {
      const database = request.result;
      database.onclose = database.onversionchange = () => {
        database.close();
        connection = null;
      };
      resolve(database);
    };
  });
}

async function transact(mode, action) {
  try {
    const transaction = (await (connection ??= connect())).transaction(STORE, mode, { durability: "strict" });
    const request = action(transaction.objectStore(STORE));
    return await new Promise((resolve, reject) => {
      transaction.oncomplete = () => resolve(request?.result);
      transaction.onabort = () => reject(transaction.error ?? new Error("The transaction was aborted."));
    });
  } catch (error) {
    connection = null;
    throw error;
  }
}

export function read(key) {
  return transact("readonly", (store) => store.get(key));
}

export function names(prefix) {
  return transact("readonly", (store) => store.getAllKeys(IDBKeyRange.bound(prefix, `${prefix}\uffff`)));
}

/** Apply [key, value] pairs atomically and durably. An undefined value deletes its key. */
export function write(changes) {
  return transact("readwrite", (store) => {
    for (const [key, value] of changes) {
      if (value === undefined) store.delete(key);
      else store.put(value, key);
    }
  });
}

// Reads the copies of screens that lms_desktop/web/screen_cache.py stores. It needs no Python.

import * as storage from "./storage.js";

const PREFIX = "screen/";
const FILES_PREFIX = "course-file/"; // of lms_desktop/web/file_cache.py, whose files expire with the screens
const UNITS = [["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000]];

/** Return the copy of the screen at `address` as { saved, content }, or null. An expired pairing deletes them all. */
export async function readCopy(address) {
  try {
    const raw = await storage.read(PREFIX + address);
    if (!raw) return null;
    const copy = JSON.parse(new TextDecoder().decode(raw));
    if (Date.now() < copy.expires) return copy;
    const keys = await Promise.all([PREFIX, FILES_PREFIX].map(storage.names));
    await storage.write(keys.flat().map((key) => [key]));
  } catch (error) {
    console.warn("The stored screen cannot be read.", error);
  }
  return null;
}

/** Format a past time like "2 hours ago", or return "" within a minute of it. */
export function formatAge(time, language) {
  const age = Date.now() - time;
  if (age < 0) return new Date(time).toLocaleString(language); // the clock has been set back
  const [unit, length] = UNITS.find(([, length]) => age >= length) ?? [];
  return unit ? new Intl.RelativeTimeFormat(language).format(-Math.floor(age / length), unit) : "";
}

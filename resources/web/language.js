// The first of the browser's languages that the page has, in any regional form.

import { catalogues } from "./messages.js";

const primary = (tag) => tag.split(/[-_]/)[0].toLowerCase();
const find = (wanted) => Object.keys(catalogues).find((tag) => primary(tag) === primary(wanted));

/** As in lms_desktop/i18n.py, such as "pt_BR". */
export const language = navigator.languages.map(find).find(Boolean) ?? "en";
/** As in BCP 47, such as "pt-BR". */
export const languageTag = language.replace("_", "-");
export const messages = catalogues[language];

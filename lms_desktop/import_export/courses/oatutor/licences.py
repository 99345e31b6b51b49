"""Reads the source and licence that each problem and hint states."""

import re
from typing import Final

from lms_desktop.import_export.courses.parsing import clean_text
from lms_desktop.text.markdown import escape_markdown, link_markdown

_TERMS: Final = r"(?P<terms>by(?:-nc)?(?:-sa|-nd)?|zero|0)"
_ADDRESS: Final = re.compile(
    rf"https?://(?:www\.)?creativecommons\.org/(?:licenses|publicdomain)/{_TERMS}/(?P<version>\d\.\d)\b.*",
    re.IGNORECASE,
)
_NAME: Final = re.compile(rf"<?CC[ -]?{_TERMS}[ -](?P<version>\d\.\d)>?", re.IGNORECASE)


def attribution(source: str, licence: str) -> str | None:
    """Return a Markdown credit that links to a problem's source and to its licence.

    Returns None unless `licence` is a specific Creative Commons licence. Both arguments may have the form
    "URL <name>". The credit is never translated, because a repeated import recognises questions by their
    content.
    """
    match = _ADDRESS.fullmatch(licence.strip()) or _NAME.fullmatch(licence.strip())
    if match is None:
        return None
    terms = match["terms"].lower()
    if terms.startswith("by"):
        name = f"CC {terms.upper()} {match['version']}"
        path = f"licenses/{terms}"
    else:
        name = f"CC0 {match['version']}"
        path = "publicdomain/zero"
    link = link_markdown(name, f"https://creativecommons.org/{path}/{match['version']}/")
    return f"{_source_link(source)}, {link}"


def _source_link(source: str) -> str:
    address, _bracket, name = " ".join(clean_text(source).split()).removesuffix(">").partition("<")
    address = address.strip()
    website = re.fullmatch(r"https?://([^/\s]+)\S*", address)
    label = escape_markdown(name or (website[1] if website else address) or "OATutor", is_label=True)
    return link_markdown(label, address) if website else label

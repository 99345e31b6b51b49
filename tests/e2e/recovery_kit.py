"""Read the recovery key from a recovery kit PDF."""

import re
from pathlib import Path

from pypdf import PdfReader


def read_recovery_key(kit: Path) -> str:
    """Return the key as printed: seven hyphen-separated groups."""
    page = PdfReader(kit).pages[0].extract_text()
    match = re.search(r"(?:[0-9A-Z]{5}-){6}[0-9A-Z]{5}", page.replace("\n", ""))
    assert match, page
    return match.group()

"""Localised formatting of file sizes."""

from lms_desktop.i18n import _, format_decimal, ngettext

KILOBYTE = 1_000
MEGABYTE = 1_000_000
GIGABYTE = 1_000_000_000


def format_size(size: int) -> str:
    """Format a byte count in rounded decimal units, such as "640 bytes", "2.8 kB" or "1.2 MB"."""
    if size < KILOBYTE:
        return ngettext("{n} byte", "{n} bytes", size).format(n=size)
    if size < 9.95 * KILOBYTE:
        return _("{size} kB").format(size=format_decimal(size / KILOBYTE))
    if size < 999.5 * KILOBYTE:
        return _("{size} kB").format(size=round(size / KILOBYTE))
    if size < 999.95 * MEGABYTE:
        return _("{size} MB").format(size=format_decimal(size / MEGABYTE))
    return _("{size} GB").format(size=format_decimal(size / GIGABYTE))

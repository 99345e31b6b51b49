"""The bundled fonts, which let windows and PDFs show text on a computer that has no fonts of its own."""

from PySide6.QtGui import QFontDatabase

from lms_desktop.resources import resource

CODE_FONT = "DejaVu Sans Mono"
TEXT_FONTS = ("DejaVu Sans", "Noto Sans Devanagari", "Noto Sans Arabic")
"""Together they cover Latin, Greek, Cyrillic, Arabic, Hebrew and Devanagari, in regular and bold.

The last has tall lines, so it supplies only the letters that DejaVu lacks, such as those of Urdu names.
"""


def load_bundled_fonts() -> None:
    """Make every font of `resources/fonts` available to Qt. The application must exist."""
    for path in sorted(resource("fonts").glob("*.[ot]tf")):
        QFontDatabase.addApplicationFont(str(path))

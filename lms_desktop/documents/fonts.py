"""The bundled fonts, which let windows and PDFs show text on a computer that has no fonts of its own."""

from PySide6.QtGui import QFontDatabase

from lms_desktop.resources import resource

CODE_FONT = "DejaVu Sans Mono"
TEXT_FONTS = ("DejaVu Sans", "Noto Sans Devanagari", "Noto Sans Arabic")
"""The font families for ordinary text, in order of preference.

Together they cover Latin, Greek, Cyrillic, Arabic, Hebrew and Devanagari, in regular and bold. Noto Sans
Arabic comes last because its lines are tall. It supplies only the letters that DejaVu lacks, such as some in
Urdu names.
"""


def load_bundled_fonts() -> None:
    """Make every font of `resources/fonts` available to Qt. The application must exist."""
    for path in sorted(resource("fonts").glob("*.[ot]tf")):
        QFontDatabase.addApplicationFont(str(path))

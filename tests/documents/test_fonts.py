"""Windows show Arabic and Hindi on a computer without fonts."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

LIST_FONTS = """
from PySide6.QtGui import QTextLayout
from lms_desktop.views.widgets.theme import make_application
app = make_application()
for text in ("محمد", "कमल"):
    for is_bold in (False, True):
        font = app.font()
        font.setBold(is_bold)
        layout = QTextLayout(text, font)
        layout.beginLayout()
        layout.createLine()
        layout.endLayout()
        (run,) = layout.glyphRuns()
        assert all(run.glyphIndexes())
        print(run.rawFont().familyName(), run.rawFont().styleName())
"""


@pytest.mark.skipif(sys.platform != "linux", reason="hides the system's fonts through fontconfig")
def test_the_window_font_has_arabic_and_devanagari_in_both_weights(tmp_path: Path) -> None:
    config = tmp_path / "fonts.conf"
    config.write_text("<fontconfig/>", encoding="utf-8")
    environment = os.environ | {"FONTCONFIG_FILE": str(config), "QT_QPA_PLATFORM": "offscreen"}
    output = subprocess.check_output([sys.executable, "-c", LIST_FONTS], env=environment, encoding="utf-8")
    assert output.splitlines() == [
        "DejaVu Sans Book",
        "DejaVu Sans Bold",
        "Noto Sans Devanagari Regular",
        "Noto Sans Devanagari Bold",
    ]

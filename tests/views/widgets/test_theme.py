"""Theme contrast, completeness and live switching."""

import re
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint, QSize, Qt
from PySide6.QtGui import QAccessibilityHints, QColor, QFont
from PySide6.QtWidgets import (
    QApplication,
    QComboBox,
    QLineEdit,
    QListWidget,
    QMenu,
    QPushButton,
    QSpinBox,
    QToolTip,
    QWidget,
)

from lms_desktop.demo.launcher.window import DemoLauncherWindow
from lms_desktop.demo.school import DemoSchool
from lms_desktop.resources import resource
from lms_desktop.views.shell.crash import create_error_dialog
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.widgets.common import hbox, label
from lms_desktop.views.widgets.fields import make_completer
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import (
    DARK,
    FONTS,
    PALETTES,
    POINT_SIZE,
    high_contrast_palette,
    style_sheet,
    theme,
)
from tests.views.contrast import COLOUR_PAIRS, MIN_CONTRAST, contrast_ratio


def test_contrast_is_the_wcag_ratio() -> None:
    assert contrast_ratio("#000000", "#ffffff") == pytest.approx(21.0)
    assert contrast_ratio("#777777", "#ffffff") == pytest.approx(4.48, abs=0.01)


@pytest.mark.parametrize("scheme", PALETTES)
@pytest.mark.parametrize(("foreground", "background"), COLOUR_PAIRS)
def test_every_colour_pair_meets_wcag_contrast(scheme: str, foreground: str, background: str) -> None:
    palette = PALETTES[scheme]
    ratio = contrast_ratio(getattr(palette, foreground), getattr(palette, background))
    assert ratio >= MIN_CONTRAST, f"{foreground} on {background} in {scheme}: {ratio:.2f}"


@pytest.mark.parametrize(
    ("foreground", "background"), [("#ffffff", "#202020"), ("#3d3d3d", "#fffaef"), ("#ffff00", "#000000")]
)
def test_high_contrast_palette_uses_system_colours(foreground: str, background: str) -> None:
    palette = high_contrast_palette(QColor(foreground), QColor(background))
    assert (palette.text, palette.window) == (foreground, background)
    for pair in COLOUR_PAIRS:
        assert contrast_ratio(*(getattr(palette, role) for role in pair)) >= MIN_CONTRAST, pair


@pytest.mark.parametrize("kind", [QListWidget, QMenu])
def test_lists_and_menus_keep_the_apps_font(themed_app, kind: type[QWidget]) -> None:
    """Windows resets the font of these classes whenever the system colours change."""
    QApplication.setFont(QFont("Tahoma", 5), kind.__name__)
    try:
        window = QWidget()
        theme.apply_to(window)
        widget = kind(window)
        widget.ensurePolished()
        assert widget.font().families() == list(FONTS)
        assert widget.font().pointSizeF() == POINT_SIZE
    finally:
        QApplication.setFont(QApplication.font())


@pytest.mark.parametrize("scheme", PALETTES)
def test_field_and_focus_outlines_have_enough_contrast(scheme: str) -> None:
    palette = PALETTES[scheme]
    for outline in (palette.field, palette.accent):
        for background in (palette.surface, palette.window):
            assert contrast_ratio(outline, background) >= 3.0


def test_every_style_sheet_colour_pair_is_contrast_checked() -> None:
    """A rule that sets both `color` and `background` defines a pair."""
    sheet = re.sub(r"/\*.*?\*/", "", resource("theme.qss").read_text("utf-8"), flags=re.DOTALL)
    pairs = set()
    for rule in re.findall(r"\{([^}]*)\}", sheet):
        foreground = re.search(r"(?:^|[;\s])color: \$(\w+)", rule)
        background = re.search(r"(?:^|[;\s])background: \$(\w+)", rule)
        if foreground and background:
            pairs.add((foreground[1], background[1]))
    assert pairs, "no colour pairs were parsed from the style sheet"
    exempt = {("surface", "text"), ("muted", "border")}  # an inverted pair; a disabled button
    assert pairs - exempt <= set(COLOUR_PAIRS)


def test_style_sheet_is_short_and_its_images_exist() -> None:
    assert len(resource("theme.qss").read_text("utf-8").splitlines()) <= 225
    for palette in PALETTES.values():
        sheet = style_sheet(palette)
        assert "$" not in sheet
        for path in re.findall(r"url\(([^)]*)\)", sheet):
            assert resource(*path.split("/resources/")[1].split("/")).exists()


def test_scheme_change_updates_palette_and_icons(themed_app: QApplication) -> None:
    themed_icon = icon("today")
    seen = {}
    for scheme in ("dark", "light"):
        theme.apply(scheme)
        image = themed_icon.pixmap(QSize(32, 32)).toImage()
        colours = {
            image.pixelColor(x, y).name()
            for x in range(32)
            for y in range(32)
            if image.pixelColor(x, y).alpha() > 250
        }
        seen[scheme] = colours
        assert theme.palette.text in colours
        assert themed_app.palette().window().color().name() == theme.palette.window
    assert not seen["dark"] & seen["light"]


def test_top_level_windows_follow_scheme(themed_app, loop, tmp_path: Path) -> None:
    field = QLineEdit()
    completer = make_completer(["Mia"], field)
    school = DemoSchool(tmp_path, ("A",))
    windows = (
        AppWindow(tmp_path, Preferences(tmp_path), has_school=True),
        DemoLauncherWindow(school),
        create_error_dialog(None, ValueError()),
        completer.popup(),
    )
    hints = [label("A hint", "muted") for _window in windows]
    try:
        for window, hint in zip(windows, hints, strict=True):
            hint.setParent(window)
            hint.ensurePolished()
        for scheme in ("dark", "light"):
            theme.apply(scheme)
            colours = [hint.palette().windowText().color().name() for hint in hints]
            assert colours == [PALETTES[scheme].muted] * len(windows)
    finally:
        school.close()
        for window in (*windows[:-1], field):
            window.deleteLater()


def test_tooltip_is_themed(themed_app: QApplication, qtbot) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    window.show()
    QToolTip.showText(QPoint(), "A tip", QPushButton(window))
    (tip,) = (widget for widget in themed_app.topLevelWidgets() if widget.inherits("QTipLabel"))
    try:
        assert tip.grab().toImage().pixelColor(2, 2).name() == theme.palette.text
    finally:
        tip.close()


def test_system_high_contrast_applies_unless_scheme_is_explicit(
    themed_app: QApplication, monkeypatch
) -> None:
    high = Qt.ContrastPreference.HighContrast
    monkeypatch.setattr(QAccessibilityHints, "contrastPreference", lambda _hints: high)
    theme.apply("system")
    assert theme.palette.accent == theme.palette.text
    theme.apply("dark")
    assert theme.palette == DARK


def test_unknown_icon_raises() -> None:
    with pytest.raises(FileNotFoundError):
        icon("no-such-icon")


def test_every_icon_can_be_drawn(themed_app: QApplication) -> None:
    for path in resource("icons").glob("*.svg"):
        image = icon(path.stem).pixmap(QSize(24, 24)).toImage()
        assert any(image.pixelColor(x, y).alpha() for x in range(24) for y in range(24)), path.name


def test_button_has_focus_indicator(themed_app: QApplication, qtbot) -> None:
    box = QWidget()
    qtbot.addWidget(box)
    first, second = QPushButton("Press"), QPushButton("Press")
    box.setLayout(hbox(first, second))
    with qtbot.waitActive(box):
        box.show()
        box.activateWindow()
    first.setFocus()
    assert first.grab().toImage() != second.grab().toImage()
    second.setFocus()
    first.clearFocus()
    second.clearFocus()
    assert first.grab().toImage() == second.grab().toImage()


def test_spin_box_value_is_not_clipped(themed_app: QApplication, qtbot) -> None:
    box = QSpinBox()
    box.setRange(1, 1000)
    box.setValue(30)
    qtbot.addWidget(box)
    box.show()
    inner = box.lineEdit()
    assert inner.x() >= 8
    assert inner.width() >= inner.fontMetrics().horizontalAdvance("1000") + 2 * 2  # Qt's own margins
    combo_box = QComboBox()
    qtbot.addWidget(combo_box)
    assert box.sizeHint().height() == combo_box.sizeHint().height()

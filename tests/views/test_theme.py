"""The look: readable in both schemes, complete, and changed at once."""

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

from lms_desktop.demo.school import DemoSchool
from lms_desktop.resources import resource
from lms_desktop.views.frame.crash import fault_dialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.machines.chooser import ChooserWindow
from lms_desktop.views.widgets.fields import suggestions
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import (
    DARK,
    FONTS,
    PALETTES,
    POINT_SIZE,
    high_contrast,
    style_sheet,
    theme,
)
from lms_desktop.views.widgets.widgets import label, row
from tests.views.contrast import MIN_CONTRAST, READABLE, contrast


def test_contrast_is_the_wcag_ratio() -> None:
    assert contrast("#000000", "#ffffff") == pytest.approx(21.0)
    assert contrast("#777777", "#ffffff") == pytest.approx(4.48, abs=0.01)


@pytest.mark.parametrize("scheme", PALETTES)
@pytest.mark.parametrize(("ink", "ground"), READABLE)
def test_every_pair_of_text_and_ground_can_be_read(scheme: str, ink: str, ground: str) -> None:
    palette = PALETTES[scheme]
    ratio = contrast(getattr(palette, ink), getattr(palette, ground))
    assert ratio >= MIN_CONTRAST, f"{ink} on {ground} in {scheme}: {ratio:.2f}"


@pytest.mark.parametrize(
    ("ink", "ground"), [("#ffffff", "#202020"), ("#3d3d3d", "#fffaef"), ("#ffff00", "#000000")]
)
def test_the_colours_that_somebody_reads_best_are_taken_over(ink: str, ground: str) -> None:
    palette = high_contrast(QColor(ink), QColor(ground))
    assert (palette.text, palette.window) == (ink, ground)
    for pair in READABLE:
        assert contrast(*(getattr(palette, role) for role in pair)) >= MIN_CONTRAST, pair


@pytest.mark.parametrize("kind", [QListWidget, QMenu])
def test_lists_and_menus_keep_the_apps_font(dressed, kind: type[QWidget]) -> None:
    """Windows gives these kinds a font of its own, each time that its colours change."""
    QApplication.setFont(QFont("Tahoma", 5), kind.__name__)
    try:
        window = QWidget()
        theme.dress(window)
        widget = kind(window)
        widget.ensurePolished()
        assert widget.font().families() == list(FONTS)
        assert widget.font().pointSizeF() == POINT_SIZE
    finally:
        QApplication.setFont(QApplication.font())


@pytest.mark.parametrize("scheme", PALETTES)
def test_outlines_of_fields_and_focus_can_be_seen(scheme: str) -> None:
    palette = PALETTES[scheme]
    for outline in (palette.field, palette.accent):
        for ground in (palette.surface, palette.window):
            assert contrast(outline, ground) >= 3.0


def test_every_pair_that_the_style_sheet_makes_is_in_the_checked_list() -> None:
    """A rule that sets both `color` and `background` by role is text on a ground."""
    sheet = re.sub(r"/\*.*?\*/", "", resource("theme.qss").read_text("utf-8"), flags=re.DOTALL)
    pairs = set()
    for rule in re.findall(r"\{([^}]*)\}", sheet):
        ink = re.search(r"(?:^|[;\s])color: \$(\w+)", rule)
        ground = re.search(r"(?:^|[;\s])background: \$(\w+)", rule)
        if ink and ground:
            pairs.add((ink[1], ground[1]))
    assert pairs, "the style sheet was not understood"
    same = {("surface", "text"), ("muted", "border")}  # ("text", "surface") turned round; a disabled button
    assert pairs - same <= set(READABLE)


def test_the_style_sheet_is_short_and_its_pictures_exist() -> None:
    assert len(resource("theme.qss").read_text("utf-8").splitlines()) <= 200
    for palette in PALETTES.values():
        sheet = style_sheet(palette)
        assert "$" not in sheet
        for path in re.findall(r"url\(([^)]*)\)", sheet):
            assert resource(*path.split("/resources/")[1].split("/")).exists()


def test_a_change_of_scheme_reaches_everything_and_icons_follow(dressed: QApplication) -> None:
    picture = icon("today")
    seen = {}
    for scheme in ("dark", "light"):
        theme.apply(scheme)
        image = picture.pixmap(QSize(32, 32)).toImage()
        inks = {
            image.pixelColor(x, y).name()
            for x in range(32)
            for y in range(32)
            if image.pixelColor(x, y).alpha() > 250
        }
        seen[scheme] = inks
        assert theme.palette.text in inks
        assert dressed.palette().window().color().name() == theme.palette.window
    assert not seen["dark"] & seen["light"]


def test_each_window_without_a_parent_has_the_scheme_and_follows_it(dressed, loop, tmp_path: Path) -> None:
    field = QLineEdit()
    completer = suggestions(["Mia"], field)
    school = DemoSchool(tmp_path, ("A",))
    windows = (
        AppWindow(tmp_path, Preferences(tmp_path), known=True),
        ChooserWindow(school),
        fault_dialog(None, ValueError()),
        completer.popup(),
    )
    hints = [label("A hint", "muted") for _window in windows]
    try:
        for window, hint in zip(windows, hints, strict=True):
            hint.setParent(window)
            hint.ensurePolished()
        for scheme in ("dark", "light"):
            theme.apply(scheme)
            inks = [hint.palette().windowText().color().name() for hint in hints]
            assert inks == [PALETTES[scheme].muted] * len(windows)
    finally:
        school.close()
        for window in (*windows[:-1], field):
            window.deleteLater()


def test_a_tip_has_the_look_of_its_window(dressed: QApplication, qtbot) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    window.show()
    QToolTip.showText(QPoint(), "A tip", QPushButton(window))
    (tip,) = (each for each in dressed.topLevelWidgets() if each.inherits("QTipLabel"))
    try:
        assert tip.grab().toImage().pixelColor(2, 2).name() == theme.palette.text
    finally:
        tip.close()


def test_high_contrast_is_followed_unless_a_scheme_was_chosen(dressed: QApplication, monkeypatch) -> None:
    high = Qt.ContrastPreference.HighContrast
    monkeypatch.setattr(QAccessibilityHints, "contrastPreference", lambda _hints: high)
    theme.apply("system")
    assert theme.palette.accent == theme.palette.text
    theme.apply("dark")
    assert theme.palette == DARK


def test_an_unknown_icon_is_refused() -> None:
    with pytest.raises(FileNotFoundError):
        icon("no-such-icon")


def test_every_icon_can_be_drawn(dressed: QApplication) -> None:
    for path in resource("icons").glob("*.svg"):
        image = icon(path.stem).pixmap(QSize(24, 24)).toImage()
        assert any(image.pixelColor(x, y).alpha() for x in range(24) for y in range(24)), path.name


def test_the_focus_is_seen_on_a_button(dressed: QApplication, qtbot) -> None:
    box = QWidget()
    qtbot.addWidget(box)
    first, second = QPushButton("Press"), QPushButton("Press")
    box.setLayout(row(first, second))
    with qtbot.waitActive(box):
        box.show()
        box.activateWindow()
    first.setFocus()
    assert first.grab().toImage() != second.grab().toImage()
    second.setFocus()
    first.clearFocus()
    second.clearFocus()
    assert first.grab().toImage() == second.grab().toImage()


def test_a_number_in_its_box_can_be_seen(dressed: QApplication, qtbot) -> None:
    box = QSpinBox()
    box.setRange(1, 1000)
    box.setValue(30)
    qtbot.addWidget(box)
    box.show()
    inner = box.lineEdit()
    assert inner.x() >= 8
    assert inner.width() >= inner.fontMetrics().horizontalAdvance("1000") + 2 * 2  # Qt's own margins
    beside = QComboBox()
    qtbot.addWidget(beside)
    assert box.sizeHint().height() == beside.sizeHint().height()

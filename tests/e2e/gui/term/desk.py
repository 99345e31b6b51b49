"""A person at a school computer. Every action is mouse or keyboard input, and waits for its effect."""

from datetime import date
from typing import Any

from PySide6.QtCore import QModelIndex, QPoint, Qt
from PySide6.QtWidgets import (
    QAbstractButton,
    QApplication,
    QDialog,
    QScrollArea,
    QTableView,
    QWidget,
)

from lms_desktop.views.widgets.common import ElidedLabel
from tests.e2e.gui.driver import GuiDriver, raise_window, xdotool
from tests.support.polling import eventually
from tests.views.barrier import wait_for_render


def _caption(text: str) -> str:
    return text.replace("&", "").removesuffix(" ...").strip()


def read_table(table: QTableView) -> list[list[str]]:
    """Return the text of a table's cells, row by row."""
    model = table.model()
    return [
        [model.index(row, column).data() or "" for column in range(model.columnCount())]
        for row in range(model.rowCount())
    ]


class Desk(GuiDriver):
    """Drives one window among several. It raises the window or dialog that it uses, as a user would."""

    async def settle(self) -> None:
        """Wait until the window shows what any running node has committed."""
        commits = [(await node.status()).commit for node in self.school.nodes if node.is_alive]
        await wait_for_render(self.window, index=max(commits))

    async def activate(self) -> None:
        """Raise the window, and the dialogs that are open over it."""
        dialogs = [dialog for dialog in self.window.findChildren(QDialog) if dialog.isVisible()]
        *below, top = self.window, *dialogs
        if QApplication.activeWindow() is not top:
            for window in below:
                window.raise_()
            await raise_window(top)

    async def click_at(self, widget: QWidget, point: QPoint) -> None:
        """Click a point of a widget once nothing covers it, and wait until the app has reacted."""

        def is_uncovered() -> bool:
            for area in widget.window().findChildren(QScrollArea):
                content = area.widget()
                if content is not None and content.isAncestorOf(widget):
                    inside = widget.mapTo(content, point)
                    area.ensureVisible(inside.x(), inside.y())
            top = widget.window().childAt(widget.mapTo(widget.window(), point)) or widget.window()
            return top is widget or widget.isAncestorOf(top)

        if QApplication.activePopupWidget() is None:
            await self.activate()
        await eventually(is_uncovered, f"{widget.objectName()} uncovered")
        target = widget.mapToGlobal(point)
        await xdotool("mousemove", str(target.x()), str(target.y()), "mousedown", "1")
        await eventually(lambda: QApplication.mouseButtons() == Qt.MouseButton.LeftButton, "the press")
        await xdotool("mouseup", "1")
        await eventually(lambda: QApplication.mouseButtons() == Qt.MouseButton.NoButton, "the release")
        if self.window.shell is not None and QApplication.activePopupWidget() is None:
            await self.settle()

    async def click_on(self, widget: QWidget) -> None:
        """Click the middle of a widget, or the left end of a box to tick."""
        point = widget.rect().center()
        if widget.inherits("QCheckBox") or widget.inherits("QRadioButton"):
            point.setX(10)
        await self.click_at(widget, point)

    async def type(self, text: str) -> None:
        """Type into the focused widget, with Enter between lines."""
        await super().type(text.replace("\n", "\r"))

    async def click_text(self, text: str) -> None:
        """Click the row or button of the page whose accessible name contains `text`."""

        def find_button() -> QAbstractButton | None:
            buttons = self.page.findChildren(QAbstractButton)
            matches = [each for each in buttons if each.isVisible() and text in each.accessibleName()]
            return min(matches, key=lambda each: not each.accessibleName().startswith(text), default=None)

        await self.settle()
        await self.click_on(await eventually(find_button, text))

    async def click_cell(self, table: QTableView, index: QModelIndex) -> None:
        """Scroll to a cell and click it."""
        table.scrollTo(index)
        await self.click_at(table.viewport(), table.visualRect(index).center())

    async def select_row(self, table: QTableView, name: str) -> None:
        """Click the first cell of the row that starts with `name`."""
        row = [cells[0].splitlines()[0] for cells in read_table(table)].index(name)
        await self.click_cell(table, table.model().index(row, 0))

    async def open_tab(self, bar_name: str, title: str) -> None:
        """Click a tab by its title."""
        bar = await self.find(bar_name)
        titles = [_caption(bar.tabText(number)) for number in range(bar.count())]
        await self.click_at(bar, bar.tabRect(titles.index(title)).center())
        assert bar.currentIndex() == titles.index(title)

    async def choose_from_menu(self, button: str, text: str) -> None:
        """Click a button, and then the item of its menu that starts with `text`."""
        await self.click(button)
        menu: Any = await eventually(QApplication.activePopupWidget, "the menu")
        await eventually(menu.windowHandle().isExposed, "the menu")
        action = next(action for action in menu.actions() if _caption(action.text()).startswith(text))
        await self.click_at(menu, menu.actionGeometry(action).center())

    async def choose(self, name: str, text: str) -> None:
        """Open a drop-down list, and choose the item that is or starts with `text` with the arrow keys."""
        box = await self.find(name)
        wanted = box.findText(text)
        if wanted < 0:
            wanted = box.findText(text, Qt.MatchFlag.MatchStartsWith)
        assert wanted >= 0, f"{name} does not offer {text}"
        await self.click_on(box)
        if not box.view().isVisible():  # Qt takes a slow click for a drag, which closes the list again.
            await self.press_keys("F4")
        await eventually(box.view().isVisible, "the list")
        await self.press_keys("Home", *wanted * ["Down"], "Return")
        await eventually(lambda: box.currentIndex() == wanted and not box.view().isVisible(), text)
        await self.settle()

    async def set_date(self, name: str, day: date) -> None:
        """Type a day over a date field's text. The field keeps its time."""
        field = await self.find(name)
        await self.fill(name, day.isoformat())
        await eventually(lambda: field.date().toPython() == day, f"{day} in {name}")

    async def confirm(self, dialog: str) -> None:
        """Click a dialog's main button, accept any preview of changed totals, and wait until it closes."""
        await self.click(f"{dialog}.ok")
        if self.visible_widgets("grade_changes"):
            await self.click("grade_changes.ok")
        await eventually(lambda: not self.visible_widgets(dialog), f"{dialog} closed")
        await self.settle()

    async def open_course(self, title: str, tab: str = "Plan") -> None:
        """Open a course from the sidebar, on one of its tabs."""
        await self.settle()
        if not self.shell.sidebar.isVisible():  # The grading page hides it.
            await self.click("header.back")
        buttons = self.shell.sidebar.findChildren(QAbstractButton)
        (link,) = (each for each in buttons if each.isVisible() and _caption(each.text()) == title)
        await self.click_on(link)
        await self.open_tab("course.tab_bar", tab)

    async def open_item(self, course: str, title: str) -> None:
        """Open an item from its course's plan."""
        await self.open_course(course)
        await self.click_text(title)

    def texts(self) -> str:
        """Return the text of all visible labels, including what they have no room for."""
        elided = [each.full_text for each in self.window.findChildren(ElidedLabel) if each.isVisible()]
        return "\n".join([super().texts(), *elided])

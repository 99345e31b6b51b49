"""The category field of the assignment and quiz forms."""

import asyncio

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.client.courses.scheme import category_changed_error, load_scheme
from lms_desktop.client.gradebook.explanation import category_name
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.fields import DropDown


class CategoryField(DropDown):
    """Chooses the category of `item`. See `GradingScheme.rule_for` for `source`."""

    def __init__(self, form: Dialog, session: Session, course: int, item: int, source: int = 0) -> None:
        super().__init__(f"{form.objectName()}.category", _("Category"))
        self.setFixedWidth(170)
        self._session, self._course, self._item, self._source = session, course, item, source
        self._names: list[str] = []
        self._initial: int | None = None
        self._loaded = form.tasks.start(self._load(), on_error=form.show_error)

    async def _load(self) -> None:
        scheme = await load_scheme(self._session, self._course)
        self._names = list(map(category_name, scheme.categories))
        self._initial = scheme.rule_for(self._item, self._source).category
        self.clear()
        for index, name in (*enumerate(self._names), (None, _("Not counted"))):
            self.addItem(name, index)
        self.setCurrentIndex(len(self._names) if self._initial is None else self._initial)

    async def value(self) -> tuple[GradeItemRule, GradingScheme]:
        """Return the item's rule with the user's choice, and the current scheme.

        Raises:
            InvalidInputError: A colleague has changed the categories. The field now lists the new ones.
        """
        await asyncio.wait([self._loaded])
        scheme = await load_scheme(self._session, self._course)
        rule = scheme.rule_for(self._item, self._source)
        if self.currentData() == self._initial:
            return rule, scheme
        if self._names != list(map(category_name, scheme.categories)):
            await self._load()
            raise category_changed_error()
        return replace(rule, category=self.currentData()), scheme

"""The category field of the assignment and quiz forms."""

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.client.courses.scheme import category_changed_error, load_scheme
from lms_desktop.client.gradebook.explanation import category_name
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.views.widgets.fields import DropDown


class CategoryField(DropDown):
    """Chooses the category of `item`."""

    def __init__(self, session: Session, course: int, item: int, scheme: GradingScheme) -> None:
        super().__init__("coursework.category", _("Category"))
        self._session = session
        self._course = course
        self._item = item
        self._show(scheme)

    def _show(self, scheme: GradingScheme) -> None:
        self._names = list(map(category_name, scheme.categories))
        self._initial = scheme.rule_for(self._item).category
        self.clear()
        for index, name in (*enumerate(self._names), (None, _("Not counted"))):
            self.addItem(name, index)
        self.setCurrentIndex(len(self._names) if self._initial is None else self._initial)

    async def value(self) -> tuple[GradeItemRule, GradingScheme]:
        """Return the item's gradebook rule with the chosen category, and the current grading scheme.

        Raises:
            InvalidInputError: A colleague has changed the categories. The field now lists the new ones.
        """
        scheme = await load_scheme(self._session, self._course)
        rule = scheme.rule_for(self._item)
        if self.currentData() == self._initial:
            return rule, scheme
        if self._names != list(map(category_name, scheme.categories)):
            self._show(scheme)
            raise category_changed_error()
        return replace(rule, category=self.currentData()), scheme

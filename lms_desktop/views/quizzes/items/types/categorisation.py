"""The editor of categorisation questions. Students answer them like matching questions."""

from msgspec.structs import replace

from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.categorisation import Categorisation, Category
from lms_desktop.assessment.types.matching import MatchingPair
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.body_editor import BodyEditor, EditorColumn, RowsEditor
from lms_desktop.views.widgets.common import label


class CategorisationEditor(BodyEditor):
    """Has one row per item, so that an item can have several lines, formulas and images."""

    def build(self) -> None:
        self._kept_categories: tuple[Category, ...] = ()
        columns = (EditorColumn("prompt", _("Item"), in_prompt=True), EditorColumn("answer", _("Category")))
        self._rows = RowsEditor(f"{self.prefix}.items", columns, MatchingPair("", ""), _("Add item"), 4)
        self._rows.set_value(
            [
                MatchingPair(item, group.name)
                for group in self.original.categories
                for item in group.items or [""]
            ]
            + [MatchingPair(item, "") for item in self.original.distractors]
        )
        self._rows.changed.connect(self.on_edit)
        self.layout().addWidget(self._rows)
        hint = _("Leave the category empty for an item that belongs in none.")
        self.layout().addWidget(label(hint, "small", wrap=True))
        self._sizes = label("", "small", wrap=True)
        self.layout().addWidget(self._sizes)
        self.bind_flag("by_category", _("Give credit per complete category instead of per item"))
        self.bind_flag("all_or_nothing", _("No partial credit"))
        self.on_edit()

    def on_edit(self, *_args: object) -> None:
        """List the categories, so that a misspelt one is noticed."""
        sizes = (f"{item_plain_text(group.name)} ({len(group.items)})" for group in self.value().categories)
        self._sizes.setText("  ·  ".join(sizes))
        super().on_edit()

    def lock_prompt(self) -> None:
        """Lock the items' text, and keep the original categories in order even if items are reassigned."""
        self._rows.lock_prompt()
        self._kept_categories = self.original.categories

    def value(self) -> Categorisation:
        items: dict[str, tuple[str, ...]] = {category.name: () for category in self._kept_categories}
        for row in self._rows.value():
            items[row.answer] = items.get(row.answer, ()) + (row.prompt,) * bool(row.prompt)
        distractors = items.pop("", ())
        categories = tuple(Category(name, members) for name, members in items.items())
        return replace(super().value(), categories=categories, distractors=distractors)

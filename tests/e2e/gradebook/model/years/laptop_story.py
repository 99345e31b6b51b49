"""Adds a laptop that falls behind to a story."""

from collections.abc import Iterator
from typing import get_args

from tests.e2e.gradebook.model.years import actions
from tests.e2e.gradebook.model.years.actions import Action, Assignment, Course, RecordEdit
from tests.e2e.gradebook.model.years.story import StoryWriter

EDIT_TYPES: tuple[type[RecordEdit], ...] = get_args(RecordEdit)


class LaptopWriter(StoryWriter):
    """Writes a story in which, after each exam, a teacher edits the same records at school and at home."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        unused = [value for value in range(1, 100) if value not in (40, 75)]  # See `_change_settings`.
        self._values = iter(self._random.sample(unused, len(unused)))  # No two edits agree by chance.

    def write(self, years: int) -> list[Action]:
        """Leave out the students' archives, which would wait again and again for the laptop that is off."""
        return [action for action in super().write(years) if not isinstance(action, actions.CheckDocuments)]

    def _give_lessons(self, assignment: Assignment) -> Iterator[Action]:
        yield from super()._give_lessons(assignment)
        if not assignment.title.startswith("Exam"):
            return
        course = self._random.choice(self.school.courses(self._term.year))
        corrections = [
            actions.Grade(course, assignment, {student: self._random.randint(1, assignment.points)})
            for student in self._at_most_one(self.school.members(course))
        ]
        at_school = (*self._draw_edits(course), *corrections)
        yield actions.FallBehind(course, at_school, self._draw_edits(course), self._happens(0.4))
        yield actions.ReviewReplaced(course, tuple(kind for kind in EDIT_TYPES if self._happens(0.6)))

    def _draw_edits(self, course: Course) -> tuple[RecordEdit, ...]:
        """Edit some records once, twice or ten times, and perhaps undo that."""
        edits = []
        for kind in self._random.sample(EDIT_TYPES, self._random.randint(2, 3)):
            count = 10 if kind is actions.NameQuiz and self._happens(0.3) else self._random.randint(1, 2)
            edits += [self._draw_edit(course, kind) for _ in range(count)]
            if (original := self.school.books[course].last_edits.get(kind)) and self._happens(0.25):
                edits.append(original)
        return tuple(edits)

    def _draw_edit(self, course: Course, kind: type[RecordEdit]) -> RecordEdit:
        value = next(self._values)
        if kind is actions.SetCoefficient:
            return actions.SetCoefficient(course, 400 + value)
        if kind is actions.NameQuiz:
            return actions.NameQuiz(course, f"Quiz {value}")
        return actions.ChangeSettings(course, (value, 100 - value), self.school.books[course].missing_as_zero)

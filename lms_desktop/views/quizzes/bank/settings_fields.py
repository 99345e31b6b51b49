"""The settings of a quiz, before or after it is published."""

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.quiz import MAX_ATTEMPTS, MAX_MINUTES, QuizSettings
from lms_desktop.i18n import N_, _
from lms_desktop.views.quizzes.bank.quiz_entries import spin_box
from lms_desktop.views.quizzes.items.body_editor import FlagInput
from lms_desktop.views.widgets.common import hbox, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import form_field
from lms_desktop.views.widgets.fields import DropDown

SETTING_TITLES = {
    "shuffle_questions": N_("Shuffle questions"),
    "shuffle_options": N_("Shuffle options"),
    "show_answers": N_("Show correct answers and feedback with the results"),
    "exam_mode": N_("Exam mode: full screen, without the tutor or course materials"),
    "practice": N_("Practice quiz: not graded, with instant feedback"),
}


class SettingsFields(QWidget):
    """Edits `QuizSettings`. `flags` has the check boxes by attribute, and `limits` the other fields."""

    def __init__(self, prefix: str, settings: QuizSettings) -> None:
        super().__init__()
        self._original = settings
        self.minutes = spin_box(
            f"{prefix}.minutes", _("Time limit in minutes (0 for none)"), settings.minutes, 0, MAX_MINUTES
        )
        self.attempts = spin_box(
            f"{prefix}.attempts", _("Attempts allowed"), settings.attempts, 1, MAX_ATTEMPTS
        )
        self.counted = DropDown(f"{prefix}.counted", _("Score to keep"))
        self.counted.addItem(_("Highest"), "highest")
        self.counted.addItem(_("Latest"), "latest")
        self.counted.setCurrentIndex(self.counted.findData(settings.counted_attempt))
        self.flags = {name: FlagInput(f"{prefix}.{name}", _(title)) for name, title in SETTING_TITLES.items()}
        for name, box in self.flags.items():
            box.setChecked(getattr(settings, name))
        counted = form_field(_("Score to keep"), self.counted)
        self.limits = wrap_layout(
            vbox(
                hbox(form_field(self.minutes.accessibleName(), self.minutes), None),
                hbox(form_field(_("Attempts allowed"), self.attempts), counted, None, gap=12),
                gap=12,
            )
        )
        self.setLayout(vbox(self.limits, vbox(*self.flags.values(), gap=0), gap=12))

    def value(self) -> QuizSettings:
        """Return the settings as entered."""
        return replace(
            self._original,
            attempts=self.attempts.value(),
            minutes=self.minutes.value(),
            counted_attempt=self.counted.currentData(),
            **{name: box.isChecked() for name, box in self.flags.items()},
        )

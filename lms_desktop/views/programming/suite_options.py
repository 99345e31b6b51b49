"""The settings that apply to all of an assignment's tests."""

import re

from msgspec.structs import replace
from PySide6.QtWidgets import QCheckBox, QLineEdit, QWidget

from lms_desktop.assessment.code_tests import MAX_TIME_LIMIT_S, CodeTestSuite, ModelLimits
from lms_desktop.assessment.numbers import plain_digits
from lms_desktop.assessment.output_comparison import Comparison
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.i18n import N_, _
from lms_desktop.sandbox.autograder import MODEL_TIME_FACTOR
from lms_desktop.views.widgets.common import hbox, label, named, vbox
from lms_desktop.views.widgets.dialogs import form_field, line_edit
from lms_desktop.views.widgets.number_fields import SpinBox

_FLAGS = {
    "ignore_case": N_("Ignore upper and lower case"),
    "ignore_spacing": N_("Ignore spacing and line breaks"),
    "contains": N_("Allow other output before and after"),
    "review_differences": N_("Let staff decide when the output differs"),
}


def check_box(object_name: str, text: str) -> QCheckBox:
    """Return a check box whose text is also its accessible name."""
    return named(QCheckBox(text), object_name, text)


class SuiteOptions(QWidget):
    """The file to run, how output is compared, and the limits."""

    def __init__(self, suite: CodeTestSuite) -> None:
        super().__init__()
        self._script = line_edit("suite.script", _("File to run"), suite.script, 100)
        self._time = named(SpinBox(), "suite.time", _("Time limit per test, in seconds"))
        self._time.setRange(1, MAX_TIME_LIMIT_S)
        self._time.setValue(suite.time_limit_s)
        self._limits = label("", "muted", wrap=True)
        self._prompts = check_box("suite.prompts", _("Ignore input() prompts when comparing output"))
        self._prompts.setChecked(suite.ignore_prompts)
        self._flags = {name: check_box(f"suite.{name}", _(text)) for name, text in _FLAGS.items()}
        self._absolute = line_edit("suite.tolerance", _("Numeric tolerance"), "", 20)
        self._relative = line_edit("suite.relative", _("Numeric tolerance, in percent"), "", 20)
        script, time, absolute, relative = (
            form_field(field.accessibleName(), field)
            for field in (self._script, self._time, self._absolute, self._relative)
        )
        heading = label(_("Comparing output"), "strong")
        flags = (self._prompts, *self._flags.values())
        self.setLayout(
            vbox(
                hbox(script, time, None),
                self._limits,
                8,
                heading,
                *flags,
                hbox(absolute, relative, None),
                None,
            )
        )
        self.setContentsMargins(0, 12, 0, 0)
        self.set_comparison(suite.comparison)
        self.show_limits(suite.model_limits)

    @property
    def script(self) -> str:
        return self._script.text().strip()

    def set_comparison(self, comparison: Comparison) -> None:
        """Fill the fields about comparing output."""
        for name, box in self._flags.items():
            box.setChecked(getattr(comparison, name))
        self._absolute.setText(f"{comparison.tolerance:.12g}")
        self._relative.setText(f"{100 * comparison.relative_tolerance:.12g}")

    def show_limits(self, limits: ModelLimits) -> None:
        """Show the time limit that was derived from the model solution's running time."""
        text = _(
            "Programs always get at least {factor} times as long as the model solution: now {seconds} s."
        )
        self._limits.setText(text.format(factor=MODEL_TIME_FACTOR, seconds=limits.time_s))

    def apply(self, suite: CodeTestSuite) -> CodeTestSuite:
        """Return the suite with these settings. Raises `InvalidInputError` for a bad tolerance."""
        comparison = replace(
            suite.comparison,
            tolerance=_tolerance(self._absolute),
            relative_tolerance=_tolerance(self._relative) / 100,
            **{name: box.isChecked() for name, box in self._flags.items()},
        )
        return replace(
            suite,
            script=self.script,
            ignore_prompts=self._prompts.isChecked(),
            comparison=comparison,
            time_limit_s=self._time.value(),
        )


def _tolerance(field: QLineEdit) -> float:
    text = plain_digits(field.text()).strip().replace(",", ".") or "0"
    if not re.fullmatch(r"\d*\.?\d+([eE][-+]?\d\d?)?", text):
        raise InvalidInputError(_("Enter a tolerance such as 0.01, or 0."), location=field.accessibleName())
    return float(text)

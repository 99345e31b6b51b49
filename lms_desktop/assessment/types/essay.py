"""The essay question type: the student writes a longer text, which staff grade."""

from lms_desktop.assessment.prompts import (
    Markdown,
)
from lms_desktop.assessment.types.base import (
    ItemBody,
)
from lms_desktop.i18n import N_


class Essay(ItemBody, tag="essay"):
    LABEL = N_("Essay")

    grading_notes: Markdown = ""

"""The file upload question type: the student uploads files, which staff grade."""

from lms_desktop.assessment.prompts import (
    Markdown,
)
from lms_desktop.assessment.types.base import (
    ItemBody,
)
from lms_desktop.i18n import N_


class FileUpload(ItemBody, tag="file_upload"):
    LABEL = N_("File upload")

    grading_notes: Markdown = ""

"""What the steps of the test on paper share."""

from lms_desktop.client.files.printouts import PrintableInvitation
from tests.e2e.gui.paper.students import Sheet
from tests.e2e.gui.term.story import Story

COURSE = "Science"
TITLE = "Light and space"


class PaperStory(Story):
    """The term's school, on the screens of cheap laptops.

    Attributes:
        sheets: What the class wrote.
        scans: The sheet that each scanned page shows, by file name and 0-based position.
    """

    window_size = (1366, 768)
    course: int
    assignment: int
    unused_invitation: PrintableInvitation
    sheets: list[Sheet]
    scans: dict[tuple[str, int], Sheet]

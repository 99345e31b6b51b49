"""The route to the editor on a temporary copy. It is apart from the page, which is slow to import."""

from dataclasses import dataclass
from typing import Literal

from lms_desktop.client.programming.copies import ProgramOrigin
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Route

type FirstAction = Literal["", "run", "test"]


@dataclass(eq=False, slots=True)
class CopyRequest:
    """What the page opens.

    Attributes:
        action: What to do at once. The page clears it, because Back and unlocking open the same route again.
        file: The file to show, if not the usual one.
    """

    origin: ProgramOrigin
    action: FirstAction = ""
    file: str = ""


def copy_route(origin: ProgramOrigin, action: FirstAction = "", file: str = "") -> Route:
    """Return the route that opens a copy. Its title is projected, so it names nobody."""
    return Route("code_copy", 0, _("Python editor"), CopyRequest(origin, action, file))

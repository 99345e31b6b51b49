"""What the command line tells the launcher."""

from dataclasses import dataclass

from lms_desktop.demo.content import algorithms
from lms_desktop.tutor.model_catalog import RECOMMENDED_MODEL


@dataclass(frozen=True, slots=True)
class LauncherOptions:
    """The launcher's settings. The defaults suit the bundled courses.

    Attributes:
        course: The title of the course in which the tour asks `question`.
        homework: The name and content of the file that the tour submits, or None for Mia's sorted cards.
        model: The language model that the button adds: a catalogue name or a Hugging Face repository.
        adds_model: Add it at the start without a click, if this computer suits it.
        prepares_sandbox: Build the Python sandbox once the school is ready, so that Run need not wait for it.
    """

    course: str = algorithms.COURSE.title
    question: str = algorithms.TUTOR_QUESTION
    homework: tuple[str, bytes] | None = None
    model: str = RECOMMENDED_MODEL.name
    adds_model: bool = False
    prepares_sandbox: bool = False

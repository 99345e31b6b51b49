"""The fixed replies with which an administrator tests how a language model judges students.

The app asks for one by its index (`StudyKind.SAMPLE_REPLY`), and the worker reads the same file.
"""

import tomllib
from dataclasses import dataclass
from functools import cache

from lms_desktop.resources import resource
from lms_desktop.trust.tutor_messages import DialogueTurn, QuotedPassage


@dataclass(frozen=True, slots=True)
class SampleReply:
    """A dialogue up to the student's reply.

    Attributes:
        question: The student's first message.
        explanation: The tutor's answer to it, which ends with the question that `reply` answers.
    """

    passage: str
    question: str
    explanation: str
    reply: str
    is_right: bool

    @property
    def dialogue(self) -> tuple[DialogueTurn, DialogueTurn]:
        """The opening turn with its passage, and the reply."""
        passages = (QuotedPassage(1, 0, self.passage, 0),)
        return DialogueTurn(self.question, self.explanation, passages), DialogueTurn(self.reply, "")


@cache
def load_sample_replies() -> tuple[SampleReply, ...]:
    """Return the 40 replies, half of them wrong. Those about one passage are adjacent."""
    lessons = tomllib.loads(resource("tutor", "sample_replies.toml").read_text("utf-8"))["lesson"]
    return tuple(
        SampleReply(lesson["passage"], lesson["question"], lesson["explanation"], reply, verdict == "right")
        for lesson in lessons
        for verdict in ("right", "wrong")
        for reply in lesson[verdict]
    )

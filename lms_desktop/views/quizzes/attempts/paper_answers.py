"""The card on which a student reviews one question of a quiz on paper."""

from html import escape

from PySide6.QtWidgets import QPushButton

from lms_desktop.assessment.text import captioned
from lms_desktop.client.grading.student.own_answers import OwnAnswer
from lms_desktop.documents.preview.content import AttachedImage, Embed
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.widgets.common import Banner, Card, hbox, label


class _PrintedText(ItemText):
    """Question text in which each picture is replaced by a note that refers to the printed test.

    The results that a student receives do not contain the pictures.
    """

    def _embed_html(self, embed: Embed) -> str:
        if not isinstance(embed, AttachedImage):
            return super()._embed_html(embed)
        note = " – ".join(filter(None, (_("Picture on the printed test"), embed.description)))
        return f'<i class="comment">[{escape(note)}]</i>'


def answer_card(answer: OwnAnswer, *actions: QPushButton) -> Card:
    """Build a card with the printed question, the answer that was read from the scan, and its score."""
    name = f"quiz_review.{answer.number}"
    result = answer.scored.result
    options = "".join(captioned(letter, text) for letter, text in answer.options)
    card = Card(label(answer.heading, "strong"), _PrintedText(f"{name}.text", answer.text), gap=8)
    if options:
        card.body.addWidget(_PrintedText(f"{name}.options", options))
    for reading in answer.readings:
        card.body.addWidget(label(reading, "strong", wrap=True, selectable=True))
    card.body.addWidget(Banner(*answer.verdict))
    for solution in answer.solutions:
        card.body.addWidget(label(solution, wrap=True, selectable=True))
    if result.review.feedback:
        card.body.addWidget(ItemText(f"{name}.feedback", result.review.feedback, result.review.images))
    if result.comment:
        card.body.addWidget(label(_("Instructor's comment"), "strong"))
        card.body.addWidget(label(result.comment, wrap=True, selectable=True))
    card.body.addLayout(hbox(*actions, None))
    return card

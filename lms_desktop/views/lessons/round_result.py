"""How the class did in a round. It has no names and only revealed questions, so it can be projected."""

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.lessons.round_scores import QuestionResult, RoundResult
from lms_desktop.i18n import _
from lms_desktop.views.lessons.chart import ShareBar
from lms_desktop.views.widgets.common import ElidedLabel, clear_layout, hbox, label, vbox, wrap_layout

PROJECTED_QUESTIONS = 3


def describe_class_result(result: RoundResult | None, *, is_final: bool = False) -> str:
    """Return a text such as "72% right so far", or "" before the first Reveal."""
    if result is None or not result.answered:
        return ""
    text = _("The class got {percent}% right") if is_final else _("{percent}% right so far")
    return text.format(percent=round(100 * result.correct / result.answered))


def _describe_share(question: QuestionResult) -> str:
    if not question.answered:
        return _("No answers")
    return _("{percent}%").format(percent=round(100 * question.share))


class RoundResultView(QWidget):
    """The class's share of right answers, above the questions to teach again or, if projected, the hardest.

    Attributes:
        description: All of it in words.
    """

    def __init__(self, *, is_projected: bool) -> None:
        super().__init__()
        self._is_projected = is_projected
        self._shown: RoundResult | None = None
        self._headline = label("", "lead", wrap=True)
        self._share = ShareBar(0.6, "success")
        self._caption = label("", "muted" if is_projected else "section", wrap=True)
        self._rows = vbox(gap=12)
        self.setLayout(vbox(self._headline, self._share, 8, self._caption, self._rows, gap=10))
        self.description = ""

    def show_result(self, result: RoundResult) -> None:
        if result == self._shown:
            return
        self._shown = result
        questions = result.to_teach_again
        caption = _("Teach again") if questions else _("Nothing needs teaching again.")
        if self._is_projected:
            questions = questions[:PROJECTED_QUESTIONS]
            caption = _("The hardest questions") if questions else ""
        self._headline.setText(describe_class_result(result, is_final=True) or _("No answers were counted."))
        self._share.set_share(result.correct, result.answered)
        self._caption.setText(caption if result.questions else "")
        clear_layout(self._rows)
        spoken = [self._headline.text(), self._caption.text()]
        for question in questions:
            title = f"{question.number}. {item_plain_text(question.poll.text)}"
            spoken.append(f"{title} {_describe_share(question)}")
            row = self._build_row(title, question)
            self._rows.addWidget(row)
            row.show()  # now, so that the projector can measure it
        self.description = ", ".join(filter(None, spoken))

    def _build_row(self, title: str, question: QuestionResult) -> QWidget:
        bar = ShareBar(0.3, "warning")
        bar.set_share(question.correct, question.answered)
        caption = hbox(ElidedLabel(title), label(_describe_share(question), "strong"), gap=12, stretch=0)
        return wrap_layout(vbox(caption, bar, gap=3))

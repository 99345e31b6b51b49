"""The score of a whole attempt: the answer key, graders' marks and withdrawn questions combined."""

import dataclasses
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.assessment.items import ItemReview, QuizItem
from lms_desktop.assessment.paper.responses import AnswerOrigin
from lms_desktop.assessment.prompts import ItemPoints, ItemPrompt, Response
from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.assessment.scaling import PointScale
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.locales import LocaleTag
from lms_desktop.wire import Record, Since

MAX_COMMENT_LENGTH: Final = 5_000
MarkComment = Annotated[str, Meta(max_length=MAX_COMMENT_LENGTH)]


class ResponseMark(Record):
    """What a grader gave one response.

    Attributes:
        points: If set, they take precedence over the answer key.
        locale: If set, it replaces `Response.locale`: staff accepted a preview after the course's changed.
    """

    points: ItemPoints | None = None
    comment: MarkComment = ""
    locale: Annotated[LocaleTag, Since(2)] = ""


class ResponseResult(Record):
    """The outcome of one response, as it is released to the student."""

    review: ItemReview
    comment: MarkComment = ""
    is_withdrawn: bool = False

    def without_answers(self) -> "ResponseResult":
        """Keep the points and the grader's comment, but nothing from the answer key."""
        return replace(self, review=ItemReview(self.review.item, self.review.credit, self.review.points))


@dataclass(frozen=True, slots=True)
class ScoredResponse:
    """One question of an attempt.

    Attributes:
        is_manual: The answer key cannot score its response.
        review_reason: Why not, if it is a typed answer. Empty for essays and uploads.
        origin: Set if it was answered on paper. An empty field of `response` is then not always a blank.
    """

    prompt: ItemPrompt
    response: Response
    result: ResponseResult
    is_manual: bool = False
    review_reason: str = ""
    origin: AnswerOrigin | None = None

    @property
    def points(self) -> int | None:
        """Hundredths earned, or None until staff grade it. A withdrawn question earns full points."""
        return self.prompt.points if self.result.is_withdrawn else self.result.review.points

    def scaled(self, scale: PointScale) -> "ScoredResponse":
        """Return it in the points of a rescaled quiz. Each is rounded, so scale a total separately."""
        review = self.result.review
        review = replace(review, points=review.points and scale.apply(review.points))
        prompt = replace(self.prompt, points=scale.apply(self.prompt.points))
        return dataclasses.replace(self, prompt=prompt, result=replace(self.result, review=review))


def score_response(
    item: QuizItem,
    prompt: ItemPrompt,
    response: Response,
    mark: ResponseMark,
    *,
    is_withdrawn: bool = False,
    is_known: bool = True,
) -> ScoredResponse:
    """Score one response. An unanswered essay or upload gets 0 without waiting for a grader.

    Args:
        is_known: See `AnswerOrigin.is_known`.
    """
    if mark.locale:
        response = replace(response, locale=mark.locale)
    review = item.review(response, prompt.points) if is_known else item.review_unknown(response)
    is_manual = review.points is None and (response.is_answered or not is_known) and bool(prompt.fields)
    if mark.points is not None:
        points = min(mark.points, prompt.points)
        review = replace(review, points=points, credit=FULL_CREDIT * points // max(prompt.points, 1))
    elif review.points is None and not is_manual:
        review = replace(review, points=0, credit=0)
    elif not prompt.points:
        review = replace(review, points=0)
    result = ResponseResult(review, mark.comment, is_withdrawn)
    reason = item.body.evaluate(response).review_reason if is_manual and is_known else ""
    return ScoredResponse(prompt, response, result, is_manual, reason)


def attempt_total(responses: Sequence[ScoredResponse]) -> int | None:
    """Return an attempt's points in hundredths, at least 0, or None while a response is ungraded."""
    points = [response.points for response in responses]
    return None if None in points else max(0, sum(filter(None, points)))


def counted_attempt(totals: Sequence[int | None], settings: QuizSettings) -> int:
    """Return the index of the attempt that gives the grade, or of one that must be graded to find out."""
    if settings.counted_attempt == "latest":
        return len(totals) - 1
    return max(range(len(totals)), key=lambda index: (totals[index] is None, totals[index] or 0, index))

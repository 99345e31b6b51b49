"""Writes a quiz in Common Cartridge's profile of QTI 1.2.1.

Where the profile leaves a choice, the output has the form that Open edX's cc2olx 0.4 reads correctly.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from html import unescape
from typing import Final

from lxml.builder import ElementMaker

from lms_desktop.assessment.items import QuizItem, used_images
from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.quiz import MAX_ATTEMPTS, MAX_QUESTIONS, QuizPlan, QuizSettings, plan_slots
from lms_desktop.assessment.text import item_html
from lms_desktop.assessment.types.base import InvalidItemError
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.cartridge_profile import Profile, ProfileQuestion, reduce_question
from lms_desktop.import_export.questions.html_text import MATH_SPAN, with_mathjax_delimiters
from lms_desktop.import_export.questions.xml_tree import Element, xml_characters
from lms_desktop.text.markdown import ITEM_URL

_NAMESPACE: Final = "http://www.imsglobal.org/xsd/ims_qtiasiv1p2"
_QTI: Final = ElementMaker(namespace=_NAMESPACE, nsmap={None: _NAMESPACE})
_RESPONSE: Final = "response"
_STARTS_ESCAPE: Final = re.compile(r"(&lt;|&amp;|%)(?=[\w/!?#])")
_MAX_POINTS: Final = 99
_MAX_COUNTED_ATTEMPTS: Final = 5


class QtiExport:
    """Builds one assessment.

    Args:
        identifier: An XML name that is unique in the cartridge.
        store_image: Adds an image to the cartridge, and returns its URL.

    Attributes:
        lost: The names of the features that the assessment lacks. They can repeat.
        notes: The questions that were split or left out.
    """

    def __init__(self, identifier: str, store_image: Callable[[ItemImage], str]) -> None:
        self.lost: list[str] = []
        self.notes: list[str] = []
        self._identifier = identifier
        self._store_image = store_image
        self._section = _QTI.section(ident=f"{identifier}-section")

    def write(self, title: str, html: str, plan: QuizPlan, bank: Mapping[int, QuizItem]) -> Element | None:
        """Return the document, or None if no question can be exported. `html` holds the instructions.

        Raises:
            InvalidQuizError: The plan is incomplete.
        """
        introduction = ""  # The profile has no text-only items, so each joins the next question.
        for key, points in self._list_questions(plan, bank).items():
            item = bank[key]
            if isinstance(item.body, TextOnly):
                passage = item_html(item.with_attribution_in_text().text)
                introduction += self._publish(item, _guard_escapes(passage))
                continue
            try:
                self._add_question(item, points, introduction)
                introduction = ""
            except InvalidItemError:
                self.notes.append(
                    _("Other systems will not get the question “{title}”.").format(title=item.title)
                )
        if not len(self._section):
            return None
        assessment = _QTI.assessment(
            self._settings(plan.settings), ident=self._identifier, title=xml_characters(title)
        )
        if html or introduction:
            assessment.append(_QTI.rubric(_material(html + introduction)))
        assessment.append(self._section)
        return _QTI.questestinterop(assessment)

    def _list_questions(self, plan: QuizPlan, bank: Mapping[int, QuizItem]) -> dict[int, int]:
        """Return the points of each question to export, by bank ID and in order.

        Common Cartridge has no random draws, so a draw exports the questions in its pool.
        """
        points: dict[int, int] = {}
        slots = plan_slots(plan, bank)
        for slot in slots:
            for key in slot.pool[:MAX_QUESTIONS]:
                points.setdefault(key, slot.points)
        if any(len(slot.pool) > slot.count for slot in slots):
            note = _("Other systems will not draw at random. Number of questions: {new} instead of {old}.")
            drawn = sum(slot.count for slot in slots)
            self.notes.append(note.format(new=len(points), old=drawn))
        return points

    def _settings(self, settings: QuizSettings) -> Element:
        is_unlimited = settings.practice or settings.attempts == MAX_ATTEMPTS
        attempts = min(settings.attempts, _MAX_COUNTED_ATTEMPTS)
        fields = {
            "cc_profile": "cc.exam.v0p1",
            "qmd_assessmenttype": "Examination",
            "qmd_feedbackpermitted": _yes_or_no(settings.show_answers),
            "cc_maxattempts": "unlimited" if is_unlimited else str(attempts),
        }
        if settings.minutes:
            fields["qmd_timelimit"] = str(settings.minutes)
        lost = {
            _("number of attempts"): not is_unlimited and attempts != settings.attempts,
            _("practice mode"): settings.practice,
            _("exam mode"): settings.exam_mode,
            _("shuffled questions"): settings.shuffle_questions,
        }
        self.lost += [name for name, applies in lost.items() if applies]
        if not settings.shuffle_options:
            for options in self._section.iter("{*}render_choice"):
                options.set("shuffle", "No")
        return _metadata(fields)

    def _add_question(self, item: QuizItem, points: int, introduction: str) -> None:
        parts = reduce_question(item, self.lost)
        if len(parts) > 1:
            note = _("In other systems, each part of “{title}” is a separate question.")
            self.notes.append(note.format(title=item.title))
        for part in parts:
            exact_points = part.share * points / 100
            whole_points = min(max(round(exact_points), 1), _MAX_POINTS)
            if whole_points != exact_points:
                self.lost.append(_("exact points"))
            question = replace(part, html=introduction + self._publish(item, _guard_escapes(part.html)))
            writer = _ItemWriter(item, question, lambda text: self._publish(item, item_html(text)))
            self._section.append(writer.write(f"{self._identifier}-{len(self._section) + 1}", whole_points))
            if writer.has_lost_feedback:
                self.lost.append(_("some feedback"))
            introduction = ""

    def _publish(self, item: QuizItem, html: str) -> str:
        """Store the images of a text, and return it with their URLs."""
        for image in used_images(item.images, [html]):
            html = html.replace(f'"{image.name}"', f'"{self._store_image(image)}"')
        html, links = re.subn(f' href="{ITEM_URL.pattern}"', "", html)
        if links:
            self.lost.append(_("links to other items"))
        return with_mathjax_delimiters(html)


class _ItemWriter:
    def __init__(self, item: QuizItem, question: ProfileQuestion, to_html: Callable[[str], str]) -> None:
        self._item = item
        self._question = question
        self._to_html = to_html
        self._feedback: dict[str, str] = {}  # Markdown, by identifier

    @property
    def has_lost_feedback(self) -> bool:
        item = self._item
        texts = {item.feedback, item.correct_feedback, item.incorrect_feedback}
        texts.update(answer.feedback for answer in self._question.answers)
        return any(texts.difference(self._feedback.values()))

    def write(self, identifier: str, points: int) -> Element:
        question = self._question
        fields = {"cc_profile": question.profile.value, "cc_weighting": str(points)}
        if question.profile is Profile.ESSAY:
            fields["qmd_computerscored"] = "No"
        score = _QTI.decvar(varname="SCORE", vartype="Decimal", minvalue="0", maxvalue="100")
        element = _QTI.item(
            _QTI.itemmetadata(_metadata(fields)),
            _QTI.presentation(_material(question.html), self._input()),
            _QTI.resprocessing(_QTI.outcomes(score), *self._conditions()),
            ident=identifier,
            title=xml_characters(self._item.title),
        )
        for name, text in self._feedback.items():
            element.append(_QTI.itemfeedback(_QTI.flow_mat(_material(self._to_html(text))), ident=name))
        return element

    def _input(self) -> Element:
        question = self._question
        if question.profile in (Profile.TYPED, Profile.ESSAY):
            field = _QTI.render_fib(_QTI.response_label(ident="answer"))
            return _QTI.response_str(field, ident=_RESPONSE, rcardinality="Single")
        options = _QTI.render_choice(shuffle=_yes_or_no(question.shuffle))
        for index, answer in enumerate(question.answers):
            material = _option_material(self._to_html(answer.text))
            options.append(_QTI.response_label(material, ident=f"option{index}"))
        cardinality = "Multiple" if question.profile is Profile.MULTIPLE_CHOICE else "Single"
        return _QTI.response_lid(options, ident=_RESPONSE, rcardinality=cardinality)

    def _conditions(self) -> list[Element]:
        """Return the question's `respcondition` elements, for its score and its feedback.

        The scoring condition comes first, because Open edX's cc2olx treats every answer before it as correct.
        """
        if self._question.profile is Profile.ESSAY:
            return [self._condition([_QTI.other()], {})]
        wrong = {"general_incorrect_fb": self._item.incorrect_feedback}
        conditions = [self._scoring_condition()]
        if self._question.profile is not Profile.MULTIPLE_CHOICE:
            for index, answer in enumerate(self._question.answers):
                if answer.feedback and not answer.credit:
                    feedback = {f"option{index}_fb": answer.feedback, **wrong}
                    conditions.append(self._condition([self._equals(index)], feedback))
        return [*conditions, self._condition([_QTI.other()], wrong)]

    def _scoring_condition(self) -> Element:
        answers = self._question.answers
        keys = [index for index, answer in enumerate(answers) if answer.credit]
        tests = [self._equals(index) for index in keys]
        feedback = {}
        if self._question.profile is Profile.MULTIPLE_CHOICE:
            others = [_QTI("not", self._equals(index)) for index in range(len(answers)) if index not in keys]
            tests = [_QTI("and", *tests, *others)]
        elif len({answers[index].feedback for index in keys}) == 1:
            feedback[f"option{keys[0]}_fb"] = answers[keys[0]].feedback
        feedback["correct_fb"] = self._item.correct_feedback
        condition = self._condition(tests, feedback)
        condition.insert(1, _QTI.setvar("100", action="Set", varname="SCORE"))
        return condition

    def _condition(self, tests: Sequence[Element], feedback: Mapping[str, str]) -> Element:
        condition = _QTI.respcondition({"continue": "No"}, _QTI.conditionvar(*tests))
        for name, text in {**feedback, "general_fb": self._item.feedback}.items():
            if text:
                self._feedback[name] = text
                condition.append(_QTI.displayfeedback(feedbacktype="Response", linkrefid=name))
        return condition

    def _equals(self, index: int) -> Element:
        if self._question.profile is not Profile.TYPED:
            return _QTI.varequal(f"option{index}", respident=_RESPONSE)
        text = xml_characters(self._question.answers[index].text)
        return _QTI.varequal(text, respident=_RESPONSE, case=_yes_or_no(self._question.case_sensitive))


def _guard_escapes(html: str) -> str:
    """Protect HTML from Open edX's cc2olx, which decodes entities and percent escapes once too often.

    A space in TeX, and an empty comment elsewhere, separates `<`, `&` or `%` from what follows. Attributes
    cannot hold a comment, so their quotation marks become typographic.
    """
    html = MATH_SPAN.sub(lambda formula: _STARTS_ESCAPE.sub(r"\1 ", formula[0]), html)
    parts = re.split(r"(<[^<>]*>)", html)
    parts[::2] = [_STARTS_ESCAPE.sub(r"\1<!---->", text) for text in parts[::2]]
    parts[1::2] = [tag.replace("&quot;", "”") for tag in parts[1::2]]
    return "".join(parts)


def _option_material(html: str) -> Element:
    """Return an option's `material` element, as plain text if possible, because cc2olx shows HTML tags."""
    paragraph = re.fullmatch(r"(?:<div>\s*)?<p>([^<]*)</p>(?:\s*</div>)?", html)
    return _material(unescape(paragraph[1]), "text/plain") if paragraph else _material(html)


def _material(text: str, media_type: str = "text/html") -> Element:
    return _QTI.material(_QTI.mattext(xml_characters(text), texttype=media_type))


def _metadata(fields: Mapping[str, str]) -> Element:
    metadata = _QTI.qtimetadata()
    for label, value in fields.items():
        metadata.append(_QTI.qtimetadatafield(_QTI.fieldlabel(label), _QTI.fieldentry(value)))
    return metadata


def _yes_or_no(value: bool) -> str:
    return "Yes" if value else "No"

"""Converts one problem to questions, one for each of its steps.

A step whose key was not confirmed becomes an essay, which in practice the student marks by comparing her
answer with the feedback.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from html import escape

from msgspec.structs import replace

from lms_desktop.assessment.items import PracticeHint, QuizItem, item_image
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, WeightedAnswer
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.model import CourseFileError, about
from lms_desktop.import_export.courses.oatutor.files import (
    POOL,
    OATutorFiles,
    OATutorHint,
    OATutorProblem,
    OATutorStep,
    Variables,
)
from lms_desktop.import_export.courses.oatutor.keys import TypedBody, read_key, typed_body
from lms_desktop.import_export.courses.oatutor.licences import attribution
from lms_desktop.import_export.courses.oatutor.notation import Wording, read_wording
from lms_desktop.import_export.courses.oatutor.recomputation import recompute
from lms_desktop.import_export.courses.oatutor.texts import (
    FIGURE,
    VARIABLE,
    fill_variables,
    split_formulas,
    to_markdown,
)
from lms_desktop.import_export.courses.parsing import clean_title
from lms_desktop.import_export.questions.conversion import ConvertedItem, convert_item, unsupported
from lms_desktop.import_export.questions.html_text import TextImporter
from lms_desktop.text.html_to_markdown import image_suffix
from lms_desktop.text.markdown import escape_markdown
from lms_desktop.text.tex_text import replace_tex


@dataclass(frozen=True, slots=True)
class ListedProblem:
    """A problem with the names of its folder and of its steps' folders, in order."""

    name: str
    content: OATutorProblem
    steps: Sequence[str]

    @property
    def title(self) -> str:
        return clean_title(replace_tex(self.content.title), 100)

    def label(self, name: str) -> str:
        """Return "title (name)" for the import report, where `name` is the folder of the problem or step."""
        return f"{self.title} ({clean_title(name, 80)})"


@dataclass(frozen=True, slots=True)
class LessonSettings:
    """What the questions of one lesson share. `skills` has the names of each step's skills."""

    category: str
    shuffles_options: bool
    skills: Mapping[str, Sequence[str]]


def convert_problem(
    files: OATutorFiles, problem: ListedProblem, lesson: LessonSettings, number: int
) -> list[ConvertedItem]:
    """Return a question per step, or one entry without a question that says why the problem is held back.

    Steps build on each other, so a fault in one holds back all of them. Many problems have the same title,
    so questions are named with `number`, the problem's position in its lesson, and their step: "3.2 Title".
    """
    questions = [
        convert_item(problem.label(step), partial(_convert_step, files, problem, step, lesson))
        for step in problem.steps
    ]
    reasons = [reason for question in questions if question.item is None for reason in question.notes]
    if not questions:
        reasons.append(_("It has no steps."))
    if reasons:
        return [ConvertedItem(problem.label(problem.name), None, tuple(dict.fromkeys(reasons)))]
    named = []
    for step, question in enumerate(questions, 1):
        assert question.item is not None
        position = f"{number}.{step}" if len(questions) > 1 else f"{number}."
        name = f"{position} {problem.title}".strip()
        named.append(question._replace(item=replace(question.item, name=name)))
    return named


def _convert_step(
    files: OATutorFiles, problem: ListedProblem, step: str, lesson: LessonSettings, texts: TextImporter
) -> QuizItem:
    try:
        return _StepConverter(files, problem, lesson, texts).convert(step)
    except CourseFileError as error:
        raise InvalidItemError(error.message, location=error.location) from error


class _StepConverter:
    def __init__(
        self, files: OATutorFiles, problem: ListedProblem, lesson: LessonSettings, texts: TextImporter
    ) -> None:
        self._files = files
        self._problem = problem
        self._lesson = lesson
        self._notes = texts.notes
        self._images = texts.images
        self._expected = texts.expected
        self._folder = f"{POOL}/{problem.name}"

    def convert(self, name: str) -> QuizItem:
        problem = self._problem.content
        credit = attribution(problem.oer, problem.license)
        if credit is None:
            raise _no_licence(problem.license)
        step = self._files.read_json(f"{self._folder}/steps/{name}/{name}.json", OATutorStep)
        variables = problem.variabilization | step.variabilization
        title, *parts = self._fill((problem.title, problem.body, step.step_title, step.step_body), variables)
        heading = self._markdown(title)
        paragraphs = [f"**{heading}**" if heading and "\n" not in heading else heading]
        paragraphs += map(self._markdown, parts)
        titled = read_wording(title)
        own = read_wording(*parts)
        question = Wording(own.words or titled.words, own.formulas or titled.formulas)
        body = self._body(step, question, variables)
        hints = self._read_hints(name)
        sources = [credit, *filter(None, map(self._hint_credit, hints))]
        steps = [
            converted
            for hint in hints
            for converted in self._convert_hint(hint, variables, may_mark=body is not None)
        ]
        feedback = ""
        if body is None:
            paragraphs.append(self._list_options(step, variables))
            feedback = _worked_answer(self._answer(step, variables), steps)
        return QuizItem(
            "\n\n".join(filter(None, paragraphs)),
            body or Essay(),
            category=self._lesson.category,
            feedback=feedback,
            hints=tuple(steps) if body else (),
            skills=tuple(dict.fromkeys(map(_skill_name, self._lesson.skills.get(name, ())))),
            attribution=" · ".join(dict.fromkeys(sources)),
        )

    def _read_hints(self, step: str) -> list[OATutorHint]:
        """Return a step's hints in order, each followed by its sub-hints.

        If any hint lacks an open licence, none are returned, because the hints build on each other.
        """
        path = f"{self._folder}/steps/{step}/tutoring/{step}DefaultPathway.json"
        if path not in self._files.names:
            self._notes.append(_("Its hints are missing from the collection."))
            return []
        hints = list(_flatten(self._files.read_json(path, tuple[OATutorHint, ...])))
        if not all(map(self._hint_credit, hints)):
            self._notes.append(_("Its hints were left out, because they do not all state an open licence."))
            return []
        return hints

    def _hint_credit(self, hint: OATutorHint) -> str | None:
        """Return a hint's attribution, or None if its licence is not open. It defaults to the problem's."""
        problem = self._problem.content
        return attribution(hint.oer or problem.oer, hint.license or problem.license)

    def _convert_hint(self, hint: OATutorHint, inherited: Variables, *, may_mark: bool) -> list[PracticeHint]:
        variables = inherited | hint.variabilization
        title, source = self._fill((hint.title, hint.text), variables)
        if not source.strip():
            source = title
            title = ""
        text = self._markdown(source)
        title = item_plain_text(to_markdown(title, self._add_figure))
        if hint.type == "hint":
            return [PracticeHint(text, title)] if text else []
        body = self._body(hint, read_wording(source), variables)
        if body and may_mark:
            return [PracticeHint(text, title, body)]
        text = "\n\n".join(filter(None, (text, self._list_options(hint, variables))))
        return [PracticeHint(text, title), PracticeHint(self._answer(hint, variables))]

    def _keys(self, source: OATutorStep | OATutorHint, variables: Variables) -> list[str]:
        keys = self._fill(
            source.hint_answer if isinstance(source, OATutorHint) else source.step_answer, variables
        )
        if not keys or not all(key.strip() for key in keys):
            raise InvalidItemError(_("An answer is missing."))
        return keys

    def _body(
        self, source: OATutorStep | OATutorHint, question: Wording, variables: Variables
    ) -> SingleChoice | TypedBody | None:
        """Return what marks the answers, or None if the student has to."""
        keys = self._keys(source, variables)
        is_subquestion = isinstance(source, OATutorHint)
        confirmed = [_confirm(question, key, is_subquestion=is_subquestion) for key in keys]
        match source.problem_type:
            case "MultipleChoice":
                body = self._choice(keys, self._fill(source.choices, variables))
                return body if all(confirmed) else None
            case "TextBox":
                return typed_body(keys, question.formulas) if all(confirmed) else None
            case _:
                raise unsupported(source.problem_type[:40])

    def _list_options(self, source: OATutorStep | OATutorHint, variables: Variables) -> str:
        """Return any options as a list. It is sorted if their order could give the answer away."""
        if source.problem_type != "MultipleChoice":
            return ""
        options = list(dict.fromkeys(map(self._markdown, self._fill(source.choices, variables))))
        if self._lesson.shuffles_options:
            options.sort()
        return "\n".join("- " + option.replace("\n", "\n  ") for option in options)

    def _answer(self, source: OATutorStep | OATutorHint, variables: Variables) -> str:
        answers = "; ".join(map(self._markdown, self._keys(source, variables)))
        return _("OATutor's answer, which may be wrong: {answer}").format(answer=answers)

    def _choice(self, keys: Sequence[str], choices: Sequence[str]) -> SingleChoice:
        correct = set(map(self._markdown, keys))
        texts = dict.fromkeys(map(self._markdown, choices))
        if not correct <= texts.keys():
            raise InvalidItemError(_("The answer is not one of the options."))
        if len(texts) < len(choices):
            self._notes.append(_("Repeated options were merged."))
        options = tuple(WeightedAnswer(text, FULL_CREDIT if text in correct else 0) for text in texts)
        body = SingleChoice(options, shuffle=self._lesson.shuffles_options)
        body.validate("")
        return body

    def _fill(self, texts: Sequence[str], variables: Variables) -> list[str]:
        if any(map(VARIABLE.search, texts)):
            self._notes.append(_("Its variables always have their first values."))
        return [fill_variables(text, variables) for text in texts]

    def _markdown(self, text: str) -> str:
        self._expected.append(escape(FIGURE.sub(" ", " ".join(split_formulas(text)))))
        return to_markdown(text, self._add_figure)

    def _add_figure(self, name: str) -> str:
        """Attach a figure to the question and return its new name.

        The format is detected from the content, because OATutor names every figure .gif.
        """
        path = f"{self._folder}/figures/{name}"
        data = self._files.read(path) if path in self._files.names else b""
        suffix = image_suffix(data)
        if suffix is None:
            raise InvalidItemError(
                _("The figure {name} is missing or is not an image.").format(name=name[:60])
            )
        self._images.append(item_image(data, suffix))
        return self._images[-1].name


def _confirm(question: Wording, key: str, *, is_subquestion: bool) -> bool:
    """Return whether recomputing confirms a key. Raises `InvalidItemError` if it contradicts the key."""
    expression = read_key(key)
    result = expression and recompute(question, expression, is_subquestion=is_subquestion)
    if not result:
        return False
    if result.is_wrong:
        reason = _("The answer seems wrong: recomputing {formula} does not give {key}.").format(
            formula=replace_tex(f"$${result.formula}$$")[:100], key=replace_tex(key)[:100]
        )
        raise InvalidItemError(about(_("Sub-question"), reason) if is_subquestion else reason)
    return result.is_confirmed


def _worked_answer(answer: str, hints: Sequence[PracticeHint]) -> str:
    """Return the answer followed by the hints, which only a question that is marked can give one by one."""
    paragraphs = [answer]
    for hint in hints:
        paragraphs += [hint.title and f"**{escape_markdown(hint.title)}**", hint.text]
    return "\n\n".join(filter(None, paragraphs))


def _flatten(hints: Sequence[OATutorHint]) -> Iterator[OATutorHint]:
    for hint in hints:
        yield hint
        yield from _flatten(hint.sub_hints)


def _skill_name(identifier: str) -> str:
    name = clean_title(identifier.replace("_", " "))
    return name[0].upper() + name[1:]


def _no_licence(stated: str) -> InvalidItemError:
    if not stated.strip():
        return InvalidItemError(_("It states no licence."))
    return InvalidItemError(
        _("It states no specific open licence, only “{text}”.").format(text=clean_title(stated, 60))
    )

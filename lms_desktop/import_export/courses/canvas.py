"""Reads the settings that Canvas adds to a cartridge. See https://canvas.instructure.com/xsd/cccv1p0.xsd."""

import json
import re
from datetime import UTC, datetime
from math import ceil

from lms_desktop.assessment.grading_scheme import (
    HUNDRED_PERCENT,
    MAX_LABEL_LENGTH,
    GradeCategory,
    GradingScheme,
    LatePolicy,
    ScaleStep,
)
from lms_desktop.assessment.quiz import QuizPlan, QuizSettings
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.entries import (
    SourceCourse,
    SourceCriterion,
    SourceItem,
    dropped_settings,
    reporting_errors,
)
from lms_desktop.import_export.courses.parsing import (
    EMPTY,
    child,
    clean_title,
    hundredths,
    integer,
    is_set,
    plain_text,
)
from lms_desktop.import_export.questions.xml_tree import Element, child_text
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft

_PAGES_TAB = 2
_RESTRICTIONS = (
    "unlock_at",
    "delayed_post_at",
    "module_locked",
    "only_visible_to_overrides",
    "require_sequential_progress",
    "access_code",
    "ip_filter",
)


def read_visibility(entry: SourceItem, settings: Element) -> None:
    """Make `entry` a draft if Canvas's settings hide it from students or restrict access to it.

    `settings` may belong to a module, a module item, a page, a discussion, an assignment or a quiz.
    """
    if (
        child_text(settings, "workflow_state", "active") not in ("active", "published")
        or child_text(settings, "available") == "false"
        or is_set(settings, "hide_from_students")
    ):
        entry.hide()
    elif any(is_set(settings, tag) for tag in _RESTRICTIONS) or settings.xpath("prerequisites/*"):
        entry.restrict()


def hides_pages(settings: Element) -> bool:
    """Return whether the Canvas course hides its Pages tab, or True if that setting is unreadable."""
    try:
        tabs = json.loads(child_text(settings, "tab_configuration") or "[]")
        return any(str(tab["id"]) == str(_PAGES_TAB) and tab.get("hidden") for tab in tabs)
    except ValueError, LookupError, TypeError, RecursionError:
        return True


def _date(settings: Element, tag: str) -> int:
    """Return the date in the child `tag` as Unix ms, or 0 if it is absent. A date without a zone is UTC."""
    if not (text := child_text(settings, tag)):
        return 0
    time = datetime.fromisoformat(text.removesuffix(" UTC"))
    return int(time.replace(tzinfo=time.tzinfo or UTC).timestamp()) * 1000


def _read_coursework(
    entry: SourceItem, settings: Element, dropped: dict[str, object], topic: Element = EMPTY
) -> None:
    """Read the visibility, availability dates and grade category of an assignment or quiz into `entry`.

    Args:
        dropped: Unsupported settings, by display name. Those with a true value are reported as left out.
        topic: A discussion's own settings. Its dates apply if its assignment has none.
    """
    read_visibility(entry, settings)
    opens = _date(settings, "unlock_at") or _date(topic, "delayed_post_at")
    entry.set_dates(opens, _date(settings, "lock_at") or _date(topic, "lock_at"))
    is_counted = not is_set(settings, ".//omit_from_final_grade")
    entry.category = child_text(settings, ".//assignment_group_identifierref") if is_counted else None
    entry.note_dropped(
        {
            _("dates for particular students"): settings.xpath("assignment_overrides/*"),
            **dropped,
        }
    )


def _submission_type(types: set[str], *, has_text: bool) -> SubmissionType:
    if types <= {"none", "on_paper", "not_graded"}:
        return SubmissionType.PAPER if "on_paper" in types else SubmissionType.NONE
    return SubmissionType.of(has_text=has_text, has_files=bool(types & {"online_upload", "media_recording"}))


def read_assignment(entry: SourceItem, settings: Element, rubrics: Element) -> None:
    types = set(child_text(settings, "submission_types").split(","))
    has_text = bool(types & {"online_text_entry", "online_url"})
    submission_type = _submission_type(types, has_text=has_text)
    entry.set_assignment(
        _points(settings),
        _date(settings, "due_at"),
        submission_type=submission_type,
        is_pass_fail=child_text(settings, "grading_type") == "pass_fail",
        suffixes=[] if has_text else re.findall(r"\w[\w.]*", child_text(settings, "allowed_extensions")),
    )
    dropped: dict[str, object] = {
        _("file types"): has_text and child_text(settings, "allowed_extensions"),
        _("submission type"): submission_type.kind.expects_work
        and not (has_text or "online_upload" in types),
    }
    _read_grading(entry, settings, rubrics, dropped)
    if "external_tool" in types:
        entry.skip_unsupported("LTI")


def read_topic(entry: SourceItem, meta: Element, rubrics: Element) -> None:
    """Read a discussion's `topicMeta`, which holds an assignment if it is graded."""
    settings = child(meta, "assignment")
    checkpoint = child(settings, "sub_assignments/*[@tag='reply_to_topic']")
    entry.set_topic(
        _points(settings),
        _date(checkpoint, "due_at") or _date(settings, "due_at") or _date(meta, "todo_date"),
        is_post_first=is_set(meta, "require_initial_post"),
        is_pass_fail=child_text(settings, "grading_type") == "pass_fail",
    )
    dropped: dict[str, object] = {
        _("anonymous posts"): is_set(meta, "anonymous_state"),
        _("required replies"): is_set(meta, "reply_to_entry_required_count"),
        _("likes"): is_set(meta, "allow_rating"),
        _("closed for comments"): is_set(meta, "locked"),
    }
    _read_grading(entry, settings, rubrics, dropped, meta)


def _points(settings: Element) -> int:
    is_graded = child_text(settings, "grading_type") != "not_graded"
    return hundredths(settings, "points_possible") if is_graded else 0


def _read_grading(
    entry: SourceItem, settings: Element, rubrics: Element, dropped: dict[str, object], topic: Element = EMPTY
) -> None:
    """Read the settings that assignments and discussions share, including the rubric, into `entry`."""
    key = child_text(settings, "rubric_identifierref")
    criteria = rubrics.xpath("rubric[@identifier = $key]/criteria/criterion", key=key)
    dropped = {
        _("group work"): is_set(settings, "has_group_category") or is_set(topic, "has_group_category"),
        _("peer review"): is_set(settings, "peer_reviews"),
        _("anonymous grading"): is_set(settings, "anonymous_grading"),
        _("number of attempts"): integer(settings, "allowed_attempts") > 0,
        _("grading scale"): child_text(settings, "grading_type") in ("letter_grade", "gpa_scale"),
        **dropped,
        _("rubric"): not criteria and (key or is_set(settings, "rubric_external_identifier")),
    }
    _read_coursework(entry, settings, dropped, topic)
    with reporting_errors(entry.notes.append):
        entry.set_rubric(map(_read_criterion, criteria))


def _read_criterion(criterion: Element) -> SourceCriterion:
    def describe(element: Element) -> str:
        return ": ".join(
            filter(
                None, (plain_text(child_text(element, tag)) for tag in ("description", "long_description"))
            )
        )

    factor = not is_set(criterion, "ignore_for_scoring")
    levels = [
        (describe(rating), factor * hundredths(rating, "points")) for rating in criterion.iter("rating")
    ]
    return SourceCriterion(describe(criterion), factor * hundredths(criterion, "points"), levels)


def read_quiz(entry: SourceItem, meta: Element) -> None:
    kind = child_text(meta, "quiz_type")
    policy = child_text(meta, "scoring_policy", "keep_highest")
    settings = QuizSettings(
        practice=kind == "practice_quiz",
        attempts=integer(meta, "allowed_attempts", 1),
        minutes=ceil(hundredths(meta, "time_limit") / 100),
        shuffle_questions=is_set(meta, "shuffle_questions"),
        shuffle_options=is_set(meta, "shuffle_answers"),
        counted_attempt="latest" if policy == "keep_latest" else "highest",
        show_answers=child_text(meta, "show_correct_answers") != "false"
        and child_text(meta, "hide_results") != "always",
    )
    assignment = child(meta, "assignment")
    due = _date(meta, "due_at") or _date(assignment, "due_at")
    points = hundredths(meta, "points_possible")
    entry.quiz = QuizDraft(
        clean_title(entry.title), "", due or NO_DUE_DATE, QuizPlan((), settings), points=points
    )
    dropped = {
        _("password"): child_text(meta, "access_code"),
        _("network restriction"): child_text(meta, "ip_filter"),
        _("secure browser"): is_set(meta, "require_lockdown_browser"),
        _("no going back"): is_set(meta, "cant_go_back"),
        _("grading method for several attempts"): policy not in ("keep_highest", "keep_latest"),
    }
    _read_coursework(entry, meta, dropped)
    read_visibility(entry, assignment)
    if settings.practice and is_set(meta, "show_correct_answers_at"):
        entry.restrict()
    if kind.endswith("survey"):
        entry.category = None
        entry.notes.append(_("The survey becomes a quiz that does not count and is not anonymous."))


def read_scheme(
    course: SourceCourse, settings: Element, groups: Element, late: Element, standards: Element
) -> None:
    is_weighted = child_text(settings, "group_weighting_scheme") == "percent"
    for group in sorted(groups, key=lambda group: integer(group, "position")):
        course.categories[group.get("identifier")] = GradeCategory(
            clean_title(child_text(group, "title"), MAX_LABEL_LENGTH),
            hundredths(group, "group_weight") if is_weighted else HUNDRED_PERCENT,
            integer(group, "rules/rule[drop_type='drop_lowest']/drop_count"),
        )

    def percent(name: str) -> int:
        return hundredths(late, name) if is_set(late, f"{name}_enabled") else 0

    deduction = percent("late_submission_deduction")
    missing = percent("missing_submission_deduction")
    is_hourly = child_text(late, "late_submission_interval") == "hour"
    key = child_text(settings, "grading_standard_identifier_ref")
    steps = json.loads(standards.xpath("string(*[@identifier = $key]/data)", key=key) or "[]")
    course.scheme = GradingScheme(
        weighted=is_weighted,
        late=LatePolicy(0 if is_hourly else deduction),
        missing_as_zero=missing == HUNDRED_PERCENT,
        scale=tuple(ScaleStep(label, round(minimum * HUNDRED_PERCENT)) for label, minimum in steps),
    )
    course.notes += dropped_settings(
        {
            _("rules for dropping grades"): groups.xpath("*/rules/rule[drop_type != 'drop_lowest']"),
            _("late penalty per hour"): deduction and is_hourly,
            _("minimum grade for late or missing work"): 0 < missing < HUNDRED_PERCENT
            or percent("late_submission_minimum_percent"),
            _("grading scale"): is_set(settings, "grading_standard_enabled") and not steps,
        }
    )

"""What the course plan lists about each item, without the text of pages and instructions."""

from enum import IntEnum

from lms_desktop.school.courses.assignments import Assignment, GradingType, SubmissionType
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.courses.work_kinds import WorkKind, kind_from_flags
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.queries import Row, query
from lms_desktop.school.read_marks import has_read_sql
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.schema import Database
from lms_desktop.wire import decode


class ItemKind(IntEnum):
    SECTION = 0
    SUBHEADING = 1
    PAGE = 2
    FILE = 3
    LINK = 4
    ASSIGNMENT = 5
    QUIZ = 6
    DISCUSSION = 7

    @property
    def is_coursework(self) -> bool:
        """Whether items of this kind are stored as assignments."""
        return self >= ItemKind.ASSIGNMENT


class ItemSummary(Row):
    """An item's content, reduced to what a list shows.

    Attributes:
        text: A heading's Markdown summary, a link's URL, or the name of the largest file.
        size: The total size of the item's files, in bytes.
        due: See `Assignment`, as for the fields that follow it.
    """

    kind: ItemKind
    title: str
    text: str = ""
    files: int = 0
    size: int = 0
    due: int = NO_DUE_DATE
    points: int = 0
    grading: GradingType = GradingType.POINTS
    selected_only: bool = False
    opens: int | None = None
    closes: int | None = None
    expects_work: bool = True
    is_on_paper: bool = False

    @property
    def work_kind(self) -> WorkKind:
        """What this kind of work can do."""
        return kind_from_flags(is_on_paper=self.is_on_paper, expects_work=self.expects_work)


def _coursework_kind(submission_type: SubmissionType) -> ItemKind:
    return ItemKind.DISCUSSION if submission_type is SubmissionType.DISCUSSION else ItemKind.ASSIGNMENT


def summarise(content: Section | Material | Assignment) -> ItemSummary:
    """Return the summary of a draft's or a published item's content."""
    title = content.title
    if isinstance(content, Section):
        return ItemSummary(
            ItemKind.SUBHEADING if content.is_subheading else ItemKind.SECTION, title, content.text
        )
    if isinstance(content, Assignment):
        return ItemSummary(
            _coursework_kind(content.submission_type),
            title,
            due=content.due,
            points=content.points,
            grading=content.grading,
            selected_only=content.selected_only,
            opens=content.opens,
            closes=content.closes,
            expects_work=content.expects_work,
            is_on_paper=content.kind.has_scripts,
        )
    if content.link:
        return ItemSummary(ItemKind.LINK, title, content.link)
    if content.files is None:
        return ItemSummary(ItemKind.PAGE, title)
    files = content.files.files
    largest = max(files, key=lambda file: file.size)
    return ItemSummary(ItemKind.FILE, title, largest.name, len(files), content.files.files_size)


class PlanItemRow(Row):
    """An entry of a plan as one person sees it.

    Attributes:
        record: A section, material, assignment or draft, or 0.
        summary: None unless it is published.
        is_read: The person has opened this material. ``is_updated`` if it has been edited since.
        position: The log index of its current revision or draft, or 0.
    """

    plan_id: int
    record: int = 0
    is_section: bool = False
    summary: ItemSummary | None = None
    archived: bool = False
    closed: bool = False
    is_read: bool = False
    is_updated: bool = False
    has_overrides: bool = False
    position: int = 0


def _is_listed(viewer: Viewer, row: PlanItemRow) -> bool:
    if row.summary is None:
        return row.is_section  # A draft section has no title, but still ends the previous one.
    is_work = row.summary.kind.is_coursework
    return not row.archived and (not is_work or viewer.sees_assignment(row.record))


@query(
    remote=Remote(
        "person",
        rows=Scope.NONE,
        arguments=Scope.COURSE,
        where=_is_listed,
        blank={"has_overrides": False, "position": 0},
    )
)
def list_plan_items(db: Database, course: int, person: int) -> list[PlanItemRow]:
    """Return all entries of a course's plan in order."""
    sql = f"""
        SELECT p.plan_id, p.record, p.is_section, s.section, a.assignment, a.quiz NOT NULL, r.content,
            r.title, r.due, r.points, r.grading, r.selected_only, r.opens, r.closes, r.submission_type,
            coalesce(m.archived, a.archived), a.closed, d.item,
            d.item NOT NULL AND NOT {has_read_sql("d", "r")},
            EXISTS (SELECT 1 FROM school_overrides o WHERE o.assignment = p.record),
            coalesce(r.position, (SELECT f.position FROM school_drafts f WHERE f.draft = p.record), 0)
        FROM school_plan p
        LEFT JOIN school_sections s ON s.section = p.record
        LEFT JOIN school_materials m ON m.material = p.record
        LEFT JOIN school_assignments a ON a.assignment = p.record
        LEFT JOIN school_revisions r ON r.revision = coalesce(s.revision, m.revision, a.revision)
        LEFT JOIN school_read_marks d ON d.item = m.material AND d.person = ?
        WHERE p.course = ? ORDER BY p.sort_order"""
    rows = []
    for plan_id, record, is_section, section, assignment, is_quiz, content, *rest in db.execute(
        sql, (person, course)
    ):
        title, due, points, grading, selected_only, opens, closes, stored_type, *flags, position = rest
        summary = None
        if assignment:
            submission_type = SubmissionType(stored_type)
            kind = ItemKind.QUIZ if is_quiz else _coursework_kind(submission_type)
            summary = ItemSummary(
                kind,
                title,
                due=due,
                points=points,
                grading=GradingType(grading),
                selected_only=bool(selected_only),
                opens=opens,
                closes=closes,
                expects_work=submission_type.kind.expects_work,
                is_on_paper=submission_type.kind.has_scripts,
            )
        elif content:
            summary = summarise(decode(Section, content) if section else decode(Material, content))
        archived, closed, is_read, is_updated, has_overrides = map(bool, flags)
        rows.append(
            PlanItemRow(
                plan_id,
                record or 0,
                bool(is_section),
                summary,
                archived,
                closed,
                is_read,
                is_updated,
                has_overrides,
                position,
            )
        )
    return rows


class CompletionRow(Row):
    """How many enrolled students have read a material or submitted an assignment."""

    record: int
    students: int


@query
def list_completions(db: Database, course: int) -> list[CompletionRow]:
    """Count the enrolled students who have read each material or submitted each assignment of a course.

    Items that nobody has completed are omitted.
    """
    sql = """
        SELECT record, count(*) FROM (
            SELECT m.material AS record, d.person AS student FROM school_materials m
            JOIN school_read_marks d ON d.item = m.material WHERE m.course = :course
            UNION ALL SELECT a.assignment, t.student FROM school_assignments a
            JOIN school_submission_status t ON t.assignment = a.assignment
            WHERE a.course = :course AND t.submission NOT NULL)
        WHERE student IN (SELECT student FROM school_enrolments WHERE course = :course AND active)
        GROUP BY record"""
    return [CompletionRow(*row) for row in db.execute(sql, {"course": course})]

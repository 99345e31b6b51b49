"""The files that staff need to grade without a network."""

from lms_desktop.school.courses.courses import teaches_student_sql
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.paper.placements import SCANNED_PAGE, SCANS_OF_PLACEMENT_SQL, SCRIPT, PageState
from lms_desktop.school.schema import Database
from lms_desktop.school.year_archives import archive_year_sql

_FILES = f"""
WITH taught AS (
    SELECT f.course, f."group" FROM school_staff f JOIN school_courses c ON c.course = f.course
    WHERE f.person = ? AND NOT c.archived),
scans AS (
    SELECT f.course, d.item, d.position, d.linked_bytes, p.assignment, p.student FROM taught f
    JOIN school_assignments t ON t.course = f.course AND NOT t.archived
    CROSS JOIN school_page_placements p ON p.assignment = t.assignment AND p.state = {PageState.IN_USE:d}
    CROSS JOIN school_records d ON {SCANS_OF_PLACEMENT_SQL}
    WHERE {teaches_student_sql("p.student")})
SELECT manifest, size FROM (
    SELECT i.course, i.manifest, i.size, i.position,
        t.submission IS i.item AND g.submission IS NOT i.item AS urgent
    FROM taught f CROSS JOIN school_items i ON i.course = f.course AND i.manifest NOT NULL
    LEFT JOIN school_assignments a ON a.assignment = i.assignment
    LEFT JOIN school_submission_status t ON t.student = i.student AND t.assignment = i.assignment
    LEFT JOIN school_grades g ON g.grade = t.released
    WHERE a.archived IS NOT 1 AND i.type <> '{SCANNED_PAGE}' AND {is_live_sql("i")}
        AND (i.student = 0 OR {teaches_student_sql("i.student")})
    UNION ALL SELECT i.course, i.manifest, i.size, i.position, NOT EXISTS (
        SELECT 1 FROM school_records v WHERE v.course = i.course AND v.type = '{SCRIPT}'
            AND v.assignment = s.assignment AND v.student = s.student AND v.is_released)
    FROM scans s CROSS JOIN school_items i ON i.item = s.item
    UNION ALL SELECT s.course, l.manifest, s.linked_bytes, s.position, 0
    FROM scans s CROSS JOIN school_linked_blobs l ON l.position = s.position
    UNION ALL SELECT f.course, r.manifest, r.size, r.position, 0
    FROM taught f CROSS JOIN school_enrolments e ON e.course = f.course
    CROSS JOIN school_grade_files r ON r.student = e.student
    JOIN school_assignments a ON a.assignment = r.assignment AND a.course = f.course
    WHERE NOT a.archived AND {teaches_student_sql("r.student")}
    UNION ALL SELECT f.course, a.quiz_manifest, 0, a.position, 1
    FROM taught f JOIN school_assignments a ON a.course = f.course WHERE NOT a.archived
    UNION ALL SELECT f.course, m.manifest, m.size, m.position, 0
    FROM taught f JOIN school_images m ON m.course = f.course
) u WHERE manifest <> zeroblob(32) AND {archive_year_sql("u.manifest", "u.course", "u.position")} IS NULL
ORDER BY urgent DESC, position DESC
"""


def grading_file_sizes(db: Database, person: int) -> dict[bytes, int]:
    """Return the sizes in bytes, by manifest hash, of the work in the active courses that a person teaches.

    That is their students' submissions, scanned pages and returned files, and the drafts, tests, images and
    quiz questions. The size of quiz questions is reported as 0. Work without a released grade comes first,
    and then the newest.
    """
    return dict(db.execute(_FILES, (person,)))

"""Imports every domain module so that all commands, tables and queries are registered."""

from lms_desktop.school import (
    copy_links,  # noqa: F401
    encrypted_items,  # noqa: F401
    import_history,  # noqa: F401
    lessons,  # noqa: F401
    record_history,  # noqa: F401
    records,  # noqa: F401
    revisions,  # noqa: F401
    year_archives,  # noqa: F401
    year_files,  # noqa: F401
)
from lms_desktop.school.attendance import attendance, lesson_end  # noqa: F401
from lms_desktop.school.audit import (  # noqa: F401
    audit,
    ended_access,
    held_changes,
    personal_data,
    rejections,
    retention,
)
from lms_desktop.school.audit import decisions as review_decisions  # noqa: F401
from lms_desktop.school.cohorts import cohorts, deactivation, membership_dates  # noqa: F401
from lms_desktop.school.courses import (
    announcements,  # noqa: F401
    assignments,  # noqa: F401
    courses,  # noqa: F401
    drafts,  # noqa: F401
    earlier_schedules,  # noqa: F401
    images,  # noqa: F401
    key_holders,  # noqa: F401
    materials,  # noqa: F401
    overrides,  # noqa: F401
    plan_items,  # noqa: F401
    sections,  # noqa: F401
)
from lms_desktop.school.discussions import listing, moderation  # noqa: F401
from lms_desktop.school.gradebook import (  # noqa: F401
    calendar,
    grade_transfers,
    gradebook,
    later_grades,
    own_gradebooks,
    terms,
)
from lms_desktop.school.grading import (
    annotations,  # noqa: F401
    comment_bank,  # noqa: F401
    grades,  # noqa: F401
    regrade_requests,  # noqa: F401
    rewrap,  # noqa: F401
    rubrics,  # noqa: F401
    team_work,  # noqa: F401
)
from lms_desktop.school.home_access import devices, gateway, settings  # noqa: F401
from lms_desktop.school.machines import (
    lifecycle,  # noqa: F401
    machines,  # noqa: F401
)
from lms_desktop.school.messages import threads, unreplied  # noqa: F401
from lms_desktop.school.paper import decisions, placements, print_runs, returned, scans, scripts  # noqa: F401
from lms_desktop.school.people import (  # noqa: F401
    appearance,
    erasures,
    old_key_grants,
    passphrases,
    people,
    recovery_kit,
    roster_checks,
)
from lms_desktop.school.programming import code_tests  # noqa: F401
from lms_desktop.school.quizzes import bank as item_bank  # noqa: F401
from lms_desktop.school.quizzes import (
    practice_results,  # noqa: F401
    quiz_records,  # noqa: F401
    quizzes,  # noqa: F401
)
from lms_desktop.school.report_cards import (  # noqa: F401
    card_style,
    cards,
    class_teachers,
    closed_terms,
    term_reports,
    tutor_groups,
)
from lms_desktop.school.rollover import promotions, provisioning  # noqa: F401
from lms_desktop.school.submissions import (
    attempt_times,  # noqa: F401
    partners,  # noqa: F401
    receipt_verification,  # noqa: F401
    submission_status,  # noqa: F401
    submissions,  # noqa: F401
)
from lms_desktop.school.tutor import tutor  # noqa: F401
from lms_desktop.school.workspaces import workspaces  # noqa: F401

"""Every kind of stored data is either in a student's archive or is left out on purpose.

If a test here fails, export the new kind in `client/personal_data/`, or list it below with the reason. Then
check `docs/guides/data-protection.md`.
"""

import importlib
import pkgutil
from collections.abc import Iterator, Mapping
from typing import Any

from lms_desktop import client
from lms_desktop.client.personal_data.items import ITEM_EXPORTERS, SKIPPED_ITEMS
from lms_desktop.client.quizzes.autosaves import AttemptValue
from lms_desktop.school.audit.personal_data import FACT_SOURCES
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.records import RECORD_TYPES
from tests.school.world import initial_world

OTHER_CONTENT = {
    "Exported separately": "override attendance typed-answer workspace quiz-answers quiz-uploads",
    "Exported once it is in a confirmed script, and reported until then": "scanned-page",
    "Short-lived signals of an app": """
        signed-in quiz-presence quiz-start lesson-presence lesson-hand poll-answer""",
    "Lists the whole class, and says only whom a test is for": "print-run quiz-draft",
    "About a course": """
        draft topic-key copy-links quiz-answer-key practice-key exam-key grading-scheme scheme-conflict-closed
        import-history subject-coefficient
        manual-column subject-without-reports comment rubric code-tests visible-tests question-batch
        quiz-release-state revealed-questions shown-item lesson-poll poll-notes question-round""",
}
OTHER_TABLES = {
    "Exported with their items": """
        items records linked_blobs record_parts submissions submission_status grades grade_files overrides
        attempts threads posts exchanges topic_posts topic_versions removed_records""",
    "Exported through the audit log": """
        audit rejections invitations erased erasure_marks script_withdrawals rewrap_requests""",
    "Reported if a page is in no script": "page_placements",
    "Keys": """
        principals person_keys item_recipients key_generations staff_wrapped_keys topic_keys topic_key_holders
        lifted_embargoes key_confirmations""",
    "Bookkeeping about what is exported": """
        seen_records declined_submissions submission_storage_nodes cohort_enrolments scheduled_erasures
        promotions declared_bytes cards closed_rosters""",
    "Waiting or restorable": "unpublished_items waits wait_witnesses file_listings listed_courses",
    "Former versions, which are erased with their items": "removed_drafts deleted_scans withdrawn_answers",
    "About a class and its staff": "tutor_group_history class_pages records_keeper keeper_roles",
    "About a course": """
        courses groups staff revisions assignments unpublished_assignments materials sections plan
        assignment_switches draft_sources
        drafts images announcements class_answers late_defaults regrade_windows withdrawn_items quiz_changes
        lesson_ends revealed_topics tutor_settings current_tutor_settings course_pauses first_rosters""",
    "About the school and its computers": """
        settings access retention terms cohorts cohort_courses unlinked_cohorts tutor_groups machines
        former_guests
        kits kit_confirmations unvouched_courses
        tokens kit_events epochs checkpoints clock_corrections gateway_periods
        years holidays course_years cohort_years closed_terms card_styles
        class_moves staffing copy_stages roster_checks freed_files""",
}


def names(reasons: Mapping[str, str]) -> set[str]:
    return set(" ".join(reasons.values()).split())


def subclasses(base: type[Any]) -> Iterator[Any]:
    for kind in base.__subclasses__():
        if kind.__module__.startswith("lms_desktop."):
            yield kind
            yield from subclasses(kind)


def test_every_type_of_record_about_one_student_is_exported_or_skipped_with_a_reason() -> None:
    personal = {name for name, kind in RECORD_TYPES.items() if kind.POLICY.per_student}
    assert not personal - ITEM_EXPORTERS.keys() - SKIPPED_ITEMS.keys()


def test_every_other_type_of_item_and_latest_value_is_accounted_for() -> None:
    stored = set()
    for module in pkgutil.walk_packages(client.__path__, f"{client.__name__}."):
        constants = vars(importlib.import_module(module.name))
        stored |= {value for name, value in constants.items() if name.endswith("TOPIC")}
    stored |= {kind.TYPE for kind in subclasses(ItemPlaintext) if hasattr(kind, "TYPE")}
    stored |= {kind.TOPIC for kind in subclasses(AttemptValue)}
    assert stored - ITEM_EXPORTERS.keys() - SKIPPED_ITEMS.keys() == names(OTHER_CONTENT)


def test_every_table_is_accounted_for() -> None:
    tables = initial_world().tables().keys() - {source.table for source in FACT_SOURCES}
    assert {table.removeprefix("school_") for table in tables} == names(OTHER_TABLES)

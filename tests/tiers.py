"""Assigns every test to exactly one tier: quick, integration or full.

A test is quick unless it is marked `integration` or is under one of `INTEGRATION_PATHS`. The marker `smoke`
returns such a test to the quick tier. `FULL_TIER_MARKERS` take precedence over both.
"""

from collections.abc import Set
from pathlib import Path

TESTS = Path(__file__).parent
FULL_TIER_MARKERS = frozenset({"slow", "llm", "installer", "windows"})
INTEGRATION_PATHS = (
    "bench/",
    "cli/test_admin.py",
    "client/files/test_pdf_conversion.py",
    "client/test_node_client.py",
    "client/test_signed_checkpoint.py",
    "client/tutor/",
    "documents/paper/test_bubble_reader.py",
    "documents/paper/test_scan_file.py",
    "documents/test_annotated_export.py",
    "documents/test_office.py",
    "documents/test_preview_content.py",
    "e2e/",
    "gateway/",
    "node/blobs/test_sharing.py",
    "node/blobs/test_swarm.py",
    "node/consensus/",
    "node/membership/",
    "node/outbox/",
    "node/recovery/",
    "node/replication/",
    "node/snapshots/",
    "node/test_",
    "node/transport/",
    "node/tutoring/",
    "packaging/",
    "sandbox/",
    "security/test_exam_claims.py",
    "sim/",
    "support/",
    "tutor/ingest/test_ocr_job.py",
    "tutor/retrieval/test_index.py",
    "tutor/test_standalone.py",
    "tutor/test_worker.py",
    "upgrade/test_rehearsal.py",
    "upgrade/test_trials.py",
    "views/",
    "web/",
)
"""Prefixes of the test files that mostly run processes, clusters, models or windows."""


def tier_of(path: Path, markers: Set[str] = frozenset()) -> str:
    """Return the tier of a test in the file `path` that has these markers."""
    if markers & FULL_TIER_MARKERS:
        return "full"
    name = path.as_posix().removeprefix(f"{TESTS.as_posix()}/")
    is_integration = "integration" in markers or name.startswith(INTEGRATION_PATHS)
    return "integration" if is_integration and "smoke" not in markers else "quick"


def may_have_quick_tests(path: Path) -> bool:
    """Return whether the quick tier needs to import a test file."""
    return tier_of(path) == "quick" or "mark.smoke" in path.read_text("utf-8")

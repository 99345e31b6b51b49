"""Assigns every test to exactly one tier: lint, quick, integration, llm or full.

A test is quick unless it is marked `integration` or is under one of `INTEGRATION_PATHS`. The marker `smoke`
returns such a test to the quick tier. The markers in `TIER_BY_MARKER` take precedence over both.
"""

from collections.abc import Set
from pathlib import Path

TESTS = Path(__file__).parent
TIER_BY_MARKER = {"installer": "full", "windows": "full", "llm": "llm", "slow": "full", "lint": "lint"}
"""If a test has several of these markers, the first one decides."""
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
    "node/storage/test_large_segments.py",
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
    for marker, tier in TIER_BY_MARKER.items():
        if marker in markers:
            return tier
    name = path.as_posix().removeprefix(f"{TESTS.as_posix()}/")
    is_integration = "integration" in markers or name.startswith(INTEGRATION_PATHS)
    return "integration" if is_integration and "smoke" not in markers else "quick"


def may_have_tests(path: Path, tier: str) -> bool:
    """Return whether a run of the tier needs to import a test file. Importing all of them is slow."""
    if tier == "quick":
        return tier_of(path) == "quick" or "mark.smoke" in path.read_text("utf-8")
    if tier == "lint":
        return "mark.lint" in path.read_text("utf-8")
    return True

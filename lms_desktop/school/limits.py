"""Limits on user input and stored data. Lengths are in characters.

Every node checks these limits when it replays the log, so one that a released rule uses can never change.
Counts per command keep the command within `MAX_BODY_BYTES`. Counts per student or course stop one person's
modified app from filling every computer's disk.
"""

MAX_NAME_LENGTH = 200
MAX_USERNAME_LENGTH = 64
MAX_TITLE_LENGTH = 200
MAX_COURSE_CODE_LENGTH = 40
MAX_TEXT_LENGTH = 20_000
MAX_PAGE_LENGTH = 50_000
"""The maximum number of characters in a page.

A page must also fit in `MAX_BODY_BYTES`, which is reached first in non-Latin scripts.
"""
MAX_LINK_LENGTH = 2_000
MAX_HOST_LENGTH = 253
MAX_ZONE_LENGTH = 64

MAX_POINTS = 1_000_000
"""In hundredths of a point, so 10,000 points."""

DEFAULT_SUBMISSION_BYTES = 20_000_000
"""The size limit of a submission unless the assignment sets another."""
MAX_SUBMISSION_BYTES = 200_000_000
MAX_REQUIRED_FILES = 20
"""File requirements per assignment. Each has up to `MAX_FILE_PATTERNS` name patterns."""
MAX_FILE_PATTERNS = 32
MAX_UPLOAD_BYTES = 200_000_000
"""The largest file that the app accepts."""
MAX_IMAGE_BYTES = 5_000_000
"""The maximum size of an image in course content, after it has been scaled down."""
MAX_IMAGES = 20_000
"""The maximum number of images per course."""
MAX_BLOB_BYTES = 1 << 32
MAX_KEPT_REJECTIONS = 20  # per student, until staff decide
STUDENT_QUOTA_BYTES = 20_000_000_000
"""Total size of one student's submissions on each storage node: 100 maximum-size files."""
MAX_PAGES = 100_000

MAX_BODY_BYTES = 65_000
"""Size of an encoded command, chosen so that it fits in an envelope."""
MAX_WRAPPED_KEY_BYTES = 256
MAX_WRAPPED_PERSON_KEYS_BYTES = 2_048
MAX_CIPHERTEXT_BYTES = 61_480
"""60,000 bytes of plaintext after padding and encryption."""

MAX_STUDENTS_PER_COMMAND = 2_000
MAX_GRADES_PER_COMMAND = 300
MAX_COHORTS = 5_000
MAX_COHORT_MEMBERS = 10_000
MAX_STAFF = 100
MAX_GROUPS = 16
"""The maximum number of groups per course.

The new keys of all groups must fit in one command, which also limits the assistants per group.
"""
MAX_ASSISTANTS = 10
MAX_REWRAPS_PER_COMMAND = 128
MAX_OVERRIDES = 5_000
"""The maximum number of extensions and exemptions per assignment, including superseded ones.

A student's app tries to decrypt each of them once, to find its own.
"""
MAX_OVERRIDE_BYTES = 2_088
MAX_COMMENTS = 500
"""The maximum number of comments in a comment bank."""
MAX_COMMENT_BYTES = 8_232
MAX_DRAFTS = 2_000
"""The maximum number of drafts per course."""
MAX_PLAN_ENTRIES = 7_000
"""The maximum number of entries in a course plan, including deleted ones. All their IDs fit in a command."""
COURSE_COLOURS = 8
MAX_SCHEDULE_RECIPIENTS = 16
"""Storage nodes that can decrypt a scheduled draft."""
MAX_ANNOUNCEMENT_LENGTH = 8_000
MAX_ANNOUNCEMENTS_PER_QUERY = 200
MAX_TOKEN_USES = 1_000
GUEST_TTL_MS = 24 * 3_600_000
"""How long a guest machine's membership lasts after it joins."""
MACHINE_REPORT_INTERVAL_MS = 60 * 24 * 3_600_000
"""How often a machine reports its address even if nothing has changed."""
MACHINE_STALE_AFTER_MS = 180 * 24 * 3_600_000
"""A machine silent for this long no longer blocks a rules upgrade. Longer than any summer holiday."""
MAX_RETAINED_MACHINES = 2_000
MAX_CLONES = 8
"""Machines that may join with the key of the machine whose disk they were cloned from."""
MAX_GUESTS = 500
"""The maximum number of concurrent guest machines per room.

Every computer in the room has the join token, and each guest uses network connections.
"""

CONVERSATION_ID_BYTES = 16
DEFAULT_QUESTIONS_PER_HOUR = 60
"""The tutor's rate limit per student unless staff set another."""
MAX_QUESTIONS_PER_HOUR = 1_000
MAX_EXCHANGES = 2_000
"""Stored tutor exchanges per person and course."""
MAX_SAFETY_MESSAGE_LENGTH = 1_000
MAX_REASON_LENGTH = 200
MAX_PURGE_ENTRIES = 256
MAX_RECEIPT_BYTES = 60_000
"""Size of a signed receipt, chosen so that a claim fits in an envelope."""
MAX_THREADS = 500
"""Message threads per student and course, and per query."""
MAX_POSTS = 200
"""Follow-up posts by the student in one thread. Staff replies are not counted."""
MAX_POST_LENGTH = 8_000
MAX_TOPIC_POST_LENGTH = 6_000
MAX_TOPIC_POST_BYTES = 24_616
"""The size of the longest discussion post in any writing system, after padding and encryption."""
MAX_STUDENT_TOPIC_VERSIONS = 100
"""Posts, replies and edits per student and topic."""
MAX_STAFF_TOPIC_VERSIONS = 2_000
MAX_TOPIC_KEYS = 1_000
"""A discussion needs a new key whenever a student leaves or is reset, or its staff change."""
MAX_TOPIC_REPORTS = 20
"""Posts that one student has reported in a topic, not counting those that staff have hidden."""
MAX_CITATIONS = 8
MAX_QUOTE_LENGTH = 800
MAX_EXCHANGES_PER_QUERY = 100
"""The most tutor exchanges that one query returns. It is low, because each may hold a large ciphertext."""

MAX_TIMESTAMP = 253_370_764_799_999
"""The last millisecond of 9998 UTC, which is a valid date in every time zone."""
MAX_NUMBER = (1 << 63) - 1

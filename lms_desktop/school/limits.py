"""Every limit on what people write, in one place. Lengths are in characters unless the name says bytes."""

NAME = 200
LOGIN = 64
TITLE = 200
COURSE_CODE = 40
TEXT = 20_000
LINK = 2_000
HOST = 253
ZONE = 64

POINTS = 1_000_000
"""Points possible, in hundredths of a point: ten thousand points."""

WORK_BYTES = 20_000_000
"""What one hand-in may have unless its assignment says otherwise, and at most."""
WORK_BYTES_MAX = 200_000_000
FILES_ASKED = 20
"""Kinds of files that an assignment asks for, and the names that each may have."""
NAMES_ASKED = 32
FILE_BYTES = 200_000_000
"""The largest file that the app takes."""
FILE_BYTES_MAX = 1 << 32
SUBMISSIONS_BYTES = 20_000_000_000
"""What all submissions of one student together may take, on every keeper: a hundred of the largest files."""
PAGES = 100_000

BODY_BYTES = 65_000
"""Of a command, so that it fits an envelope."""
SLOT_BYTES = 256
WRAPPED_BYTES = 2_048
BOX_BYTES = 61_480
"""A sealed text of 60,000 bytes after padding and encryption."""

STUDENTS_AT_ONCE = 2_000
GRADES_AT_ONCE = 300
STAFF = 100
GROUPS = 16
"""Groups of one course. The command that renews the keys of all holds them, so few may assist each."""
ASSISTANTS = 10
SLOTS_AT_ONCE = 128
OVERRIDES = 5_000
"""Overrides of one assignment, replaced ones among them: a student's app tries to open each once."""
OVERRIDE_BOX_BYTES = 2_088
COMMENTS = 500
"""Comments in a course's bank; each is sealed, in at most ``COMMENT_BOX_BYTES``."""
COMMENT_BOX_BYTES = 8_232
DRAFTS = 200
"""Drafts of one course."""
KEEPERS_TOLD = 16
"""Keepers that can open what is planned."""
ANNOUNCEMENT = 8_000
ANNOUNCEMENTS_AT_ONCE = 200
TOKEN_USES = 1_000
GUEST_MS = 24 * 3_600_000
"""How long the record of a guest seat counts after its join."""
MACHINE_SPEAKS_MS = 60 * 24 * 3_600_000
"""A machine says again, where nothing changed, that it is there."""
MACHINE_COUNTS_MS = 180 * 24 * 3_600_000
"""One that said nothing for so long does not hold back the school's rules: no summer is as long."""
MACHINES_ALONG = 2_000
COPIES = 8
"""Machines that may come by the key of another one, whose disk they have a copy of."""
GUESTS = 500
"""Guests of one room at once: its token lies on every seat of it, and each guest is fed and dialled."""

CONVERSATION_BYTES = 16
ASKS_PER_HOUR = 60
"""How many questions a student may put to the tutor in an hour unless staff say otherwise."""
ASKS_PER_HOUR_MAX = 1_000
EXCHANGES = 2_000
"""Exchanges with the tutor that one person may keep in one course."""
CARE = 1_000
"""What a child reads who writes to the tutor of harm or danger."""
REASON = 200
PURGE_ENTRIES = 256
RECEIPT_BYTES = 60_000
"""A voter's part of a receipt, so that the command that claims it is an envelope."""
QUESTIONS = 500
"""Questions of one student to the instructors of one course, and how many one query answers."""
POSTS = 200
"""What the student who asked may add to one question; replies are not counted."""
POST = 8_000
CITATIONS = 8
QUOTE = 800
EXCHANGES_AT_ONCE = 100
"""Rows that one query of exchanges answers: each may have a box of the largest size."""

STAMP = 253_370_764_799_999
"""The last millisecond of the year 9998, UTC: a calendar can show it in every zone."""
NUMBER = (1 << 63) - 1

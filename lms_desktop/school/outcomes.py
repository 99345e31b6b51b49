"""Command outcome codes with their messages, and flags for the areas that a command changed.

The numbers are part of the wire format. Never reuse or renumber them.
"""

from enum import IntEnum, IntFlag, unique

from lms_desktop.errors import Text, translatable
from lms_desktop.i18n import N_
from lms_desktop.school import limits


@unique
class Outcome(IntEnum):
    """The result code of a command. 0 means accepted, and every other value is a reason for rejection."""

    ACCEPTED = 0

    # Detected before the command's rule runs.
    MALFORMED = 1
    UNKNOWN_AUTHOR = 3
    BAD_SIGNATURE = 4
    SEQ_GAP = 5
    SEQ_USED = 6
    TOO_FEW_ATTESTATIONS = 7
    UNKNOWN_KIND = 8
    INVALID = 9

    # Authorisation.
    WRONG_AUTHOR = 20
    AUTHOR_INACTIVE = 21
    NOT_ADMINISTRATOR = 22
    NOT_STAFF = 23
    NOT_ENROLLED = 24
    NOT_OWNER = 25
    NOT_IN_COURSE = 26
    WRITTEN_BEFORE_ERASURE = 560
    NOT_SENT = 561
    PERSON_RETURNED = 562

    # Quizzes.
    NOT_A_QUIZ = 450
    NOT_FOR_QUIZZES = 451
    NOT_IN_SITTING = 452
    ATTEMPT_IN_PROGRESS = 453
    NO_ATTEMPTS_LEFT = 454
    NO_OPEN_ATTEMPT = 455

    # People and machines.
    UNKNOWN_PERSON = 40
    PERSON_INACTIVE = 41
    WRONG_ROLE = 43
    INVITATION_USED = 44
    INVITATION_NOT_FOR_PERSON = 45
    KEY_TAKEN = 46
    BAD_KEY_PROOF = 47
    LAST_ADMINISTRATOR = 48
    NOT_A_STUDENT = 49
    ON_STAFF = 50
    STILL_ENROLLED = 51
    TAKING_EXAM = 710
    NOT_KEY_HOLDER = 711
    KIT_NOT_REGISTERED = 720
    KIT_STATE_CHANGED = 721
    PROVISIONAL_ADMINISTRATOR = 930
    UNVOUCHED_KEY = 931
    UNCONFIRMED_KIT = 932
    UNKNOWN_MACHINE = 60
    MACHINE_RETIRED = 61
    UNKNOWN_TOKEN = 62
    TOKEN_EXHAUSTED = 63
    TOKEN_EXPIRED = 64
    TOKEN_REVOKED = 65
    LAST_STORAGE_NODE = 66
    GUEST_MACHINE = 67

    # Courses and their content.
    ALREADY_EXISTS = 80
    UNKNOWN_COURSE = 81
    COURSE_ARCHIVED = 82
    WRONG_GENERATION = 83
    STAFF_MISMATCH = 84
    UNKNOWN_MATERIAL = 85
    UNKNOWN_ASSIGNMENT = 86
    ASSIGNMENT_ARCHIVED = 87
    UNKNOWN_REVISION = 88
    UNKNOWN_SUBMISSION = 89
    UNKNOWN_GRADE = 90
    ALREADY_RELEASED = 91
    NOT_RELEASED = 92
    INVALID_PERMIT = 93
    MATERIAL_ARCHIVED = 94
    DUPLICATE = 95
    DRAFT_FOR_STUDENT = 96
    NOT_CURRENT = 97
    WRONG_KEY = 98
    QUOTA_EXCEEDED = 99
    ASSIGNMENT_CLOSED = 100
    ASSIGNMENT_NOT_OPEN = 520
    ASSIGNMENT_CHANGED = 529
    DATES_OUT_OF_ORDER = 521
    NOTHING_TO_SUBMIT = 250
    HAS_SUBMISSIONS = 600
    HAS_SCRIPTS = 601
    IS_ON_PAPER = 602
    NOT_FOR_TOPICS = 255
    SUBMISSION_REPLACED = 101
    PAST_DUE = 102
    ALREADY_GRADED = 103
    FOR_STAFF_ONLY = 104
    UNKNOWN_ITEM = 107
    TOO_MANY_OVERRIDES = 108
    HAS_STUDENT_ACTIVITY = 109
    UNKNOWN_GROUP = 110
    TOO_MANY_GROUPS = 111
    UNKNOWN_COHORT = 360
    TOO_MANY_COHORTS = 361
    COHORT_FULL = 362
    NO_TUTOR_GROUP = 240
    MEMBERSHIP_CHANGED = 770
    SUBMISSION_TOO_LARGE = 112
    TERM_CLOSED = 780
    CARD_FINAL = 920
    CARD_REPORTS_CHANGED = 921
    NOT_TAUGHT_IN_TERM = 922
    UNKNOWN_SECTION = 113
    PLAN_FULL = 430

    # Drafts.
    UNKNOWN_DRAFT = 115
    TOO_MANY_DRAFTS = 116
    NOT_SCHEDULED = 117
    TOO_EARLY = 118

    # The school.
    INVALID_RULES_VERSION = 120
    EPOCH_OUT_OF_ORDER = 121
    TERMS_OVERLAP = 235
    TOO_MANY_TERMS = 236
    PROVISIONAL_KEY = 790
    UNKNOWN_YEAR = 760
    YEAR_FINISHED = 761
    YEARS_OVERLAP = 762
    WRONG_YEAR = 763
    YEAR_IN_USE = 764
    TERM_OUTSIDE_YEAR = 765
    COURSE_HAS_CLASS = 766
    COURSE_HAS_GRADES = 767
    YEAR_NOT_FINISHED = 820
    YEAR_HAS_ARCHIVE = 821
    WAIT_OVER = 900
    TERM_ENDED = 902

    # The ledger itself.
    UNKNOWN_ENTRY = 122
    NOT_ERASABLE = 123
    HEAD_MISMATCH = 124
    CHECKPOINT_BEHIND = 125
    INVALID_RECEIPT = 126
    NOT_LOST = 127
    EPOCH_MISMATCH = 128

    # Set locally when the author's machine moves to a later epoch. Never recorded in the log.
    STALE_EPOCH = 129

    # Tutor and messages.
    INVALID_TIME_RANGE = 140
    TOO_MANY_EXCHANGES = 141
    UNKNOWN_THREAD = 142
    TOO_MANY_THREADS = 143
    TOO_MANY_POSTS = 144
    UNKNOWN_REPLY = 145
    PRIVATE_THREAD = 200

    # Class discussions.
    NOT_A_TOPIC = 210
    UNKNOWN_POST = 211
    TOPIC_NOT_OPEN = 212
    TOPIC_LOCKED = 213
    MUTED = 214
    TOO_MANY_TOPIC_POSTS = 215
    POST_HIDDEN = 216
    NOTHING_TO_REVEAL = 217
    TOO_MANY_REPORTS = 218
    PARENT_HIDDEN = 219
    PARENT_HELD = 220

    # Devices.
    DEVICE_NOT_ALLOWED = 480
    TOO_MANY_DEVICES = 481
    UNKNOWN_DEVICE = 482
    INVALID_GATEWAY = 483

    # Announcements.
    UNKNOWN_ANNOUNCEMENT = 160

    # Records.
    TOO_MANY_LESSON_SAVES = 230
    TOO_MANY_RECORDS = 300
    REGRADES_CLOSED = 301

    # Scanned pages.
    PILE_FULL = 610
    PAGE_MOVED = 611
    PAGE_IN_USE = 612
    PAGE_DELETED = 613
    NOT_ON_PAPER = 614
    HAS_SCANS = 615
    SCRIPT_CONFIRMED = 616
    RELEASE_OUTDATED = 620

    # Partners.
    PARTNERS_NOT_ALLOWED = 800
    PARTNER_HAS_SUBMITTED = 801
    PARTNER_CONFIRMED = 802
    TOO_MANY_PARTNERS = 803

    @property
    def message(self) -> str:
        """A localised explanation of what went wrong and what to do."""
        return str(self.text)

    @property
    def text(self) -> Text:
        """The untranslated explanation of this outcome, for another process to translate."""
        code = _MESSAGES[self]
        return translatable(code, limit=_LIMITS[self]) if self in _LIMITS else translatable(code)


SEQ_NOT_CONSUMED = frozenset(
    {
        Outcome.MALFORMED,
        Outcome.UNKNOWN_AUTHOR,
        Outcome.BAD_SIGNATURE,
        Outcome.SEQ_GAP,
        Outcome.SEQ_USED,
        Outcome.TOO_FEW_ATTESTATIONS,
    }
)
"""Outcomes that do not consume the command's sequence number.

`MALFORMED` means that the envelope is unreadable. A correctly signed body that violates its schema is
`INVALID`, which does consume it.
"""


def outcome_message(code: int) -> str:
    """Return the localised message for an outcome code, even one from a newer version."""
    return str(outcome_text(code))


def outcome_text(code: int) -> Text:
    """Return the untranslated message for an outcome code, for another process to translate."""
    try:
        return Outcome(code).text
    except ValueError:
        return translatable(
            "The request was rejected (code {code}). Update LMS Desktop to see why.", code=str(code)
        )


_LIMITS = {
    Outcome.TOO_MANY_DRAFTS: limits.MAX_DRAFTS,
    Outcome.TOO_MANY_EXCHANGES: limits.MAX_EXCHANGES,
    Outcome.TOO_MANY_GROUPS: limits.MAX_GROUPS,
    Outcome.TOO_MANY_OVERRIDES: limits.MAX_OVERRIDES,
    Outcome.TOO_MANY_THREADS: limits.MAX_THREADS,
}
_MESSAGES: dict[Outcome, str] = {
    Outcome.ACCEPTED: N_("The request was accepted."),
    Outcome.MALFORMED: N_("The request could not be read. Update LMS Desktop and try again."),
    Outcome.UNKNOWN_AUTHOR: N_("The account that made this request was not recognised."),
    Outcome.BAD_SIGNATURE: N_("The request has an invalid signature. No changes were made."),
    Outcome.SEQ_GAP: N_("This change was not saved because an earlier one was lost. Try again."),
    Outcome.SEQ_USED: N_("This change conflicted with another and was not saved. Try again."),
    Outcome.TOO_FEW_ATTESTATIONS: N_(
        "The file has not finished syncing. It will be sent again automatically."
    ),
    Outcome.UNKNOWN_KIND: N_("This action is not available yet. Ask an administrator to update LMS Desktop."),
    Outcome.INVALID: N_("A value is missing or exceeds its limit. Check what you entered."),
    Outcome.WRONG_AUTHOR: N_("This type of account cannot perform this action."),
    Outcome.AUTHOR_INACTIVE: N_("This account or computer has been deactivated. Contact an administrator."),
    Outcome.NOT_ADMINISTRATOR: N_("Only an administrator can do this."),
    Outcome.NOT_STAFF: N_("Only an instructor in this course can do this."),
    Outcome.NOT_ENROLLED: N_("You are not enrolled in this course. Ask your instructor to enrol you."),
    Outcome.NOT_OWNER: N_("This item belongs to another user."),
    Outcome.NOT_IN_COURSE: N_("Only students and instructors in this course can do this."),
    Outcome.WRITTEN_BEFORE_ERASURE: N_(
        "An administrator erased the student's data while this was waiting to sync, so it was erased too."
    ),
    Outcome.PERSON_RETURNED: N_("The account was reactivated after this erasure was prepared."),
    Outcome.NOT_SENT: N_("The web page could not send it, and gives the reason."),
    Outcome.UNKNOWN_PERSON: N_("User not found."),
    Outcome.PERSON_INACTIVE: N_("This person's account has been deactivated."),
    Outcome.WRONG_ROLE: N_("This person does not have the required role."),
    Outcome.INVITATION_USED: N_("This invitation has already been used or was replaced. Ask for a new one."),
    Outcome.INVITATION_NOT_FOR_PERSON: N_("This invitation is for someone else. Check the name on it."),
    Outcome.KEY_TAKEN: N_("This key is already in use."),
    Outcome.BAD_KEY_PROOF: N_("The new key could not be verified. Start again."),
    Outcome.LAST_ADMINISTRATOR: N_("The school needs at least one administrator. Add another one first."),
    Outcome.KIT_NOT_REGISTERED: N_(
        "The recovery kit is not registered, or is suspended. An administrator must register it first."
    ),
    Outcome.PROVISIONAL_ADMINISTRATOR: N_(
        "The recovery kit appointed you recently, so you cannot do this until your waiting period has ended. "
        "Another administrator can do it now."
    ),
    Outcome.UNCONFIRMED_KIT: N_(
        "The school has a new recovery kit. Confirm it on your Dashboard, then try again."
    ),
    Outcome.UNVOUCHED_KEY: N_(
        "Someone without access changed this course's keys. Ask an administrator to hand the course over."
    ),
    Outcome.KIT_STATE_CHANGED: N_("The school's accounts changed at the same time. Try again."),
    Outcome.NOT_KEY_HOLDER: N_(
        "Your access to this course has not been restored yet. Ask its other instructors or an administrator."
    ),
    Outcome.TAKING_EXAM: N_(
        "This student is taking an exam in another course. Ask its instructor or an administrator."
    ),
    Outcome.NOT_A_STUDENT: N_("This person is not enrolled in this course."),
    Outcome.UNKNOWN_MACHINE: N_("Computer not found."),
    Outcome.MACHINE_RETIRED: N_("This computer has been removed from the school."),
    Outcome.UNKNOWN_TOKEN: N_("The provisioning file was not recognised."),
    Outcome.TOKEN_EXHAUSTED: N_("This provisioning file has no uses left. Create a new one."),
    Outcome.TOKEN_EXPIRED: N_("This provisioning file has expired. Create a new one."),
    Outcome.TOKEN_REVOKED: N_("This provisioning file was revoked. Create a new one."),
    Outcome.LAST_STORAGE_NODE: N_("The school needs at least one storage computer. Add another one first."),
    Outcome.ALREADY_EXISTS: N_("This item already exists."),
    Outcome.UNKNOWN_COURSE: N_("Course not found."),
    Outcome.COURSE_ARCHIVED: N_("This course is archived. Unarchive it first."),
    Outcome.WRONG_GENERATION: N_(
        "The course's staff or groups have changed. Reopen the course and try again."
    ),
    Outcome.STAFF_MISMATCH: N_("The staff list is not valid for this course. Check it and try again."),
    Outcome.UNKNOWN_MATERIAL: N_("Material not found in this course."),
    Outcome.PLAN_FULL: N_("This course cannot hold more items. Continue in a new course."),
    Outcome.UNKNOWN_SECTION: N_("Section not found in this course."),
    Outcome.UNKNOWN_ASSIGNMENT: N_("Assignment not found in this course."),
    Outcome.ASSIGNMENT_ARCHIVED: N_("This assignment is archived and no longer accepts submissions."),
    Outcome.UNKNOWN_REVISION: N_(
        "The version you were editing was not found. Reopen the item and try again."
    ),
    Outcome.UNKNOWN_SUBMISSION: N_("Submission not found."),
    Outcome.UNKNOWN_GRADE: N_("Grade not found."),
    Outcome.ALREADY_RELEASED: N_("This grade has already been released. Update it instead."),
    Outcome.NOT_RELEASED: N_("This grade has not been released."),
    Outcome.INVALID_PERMIT: N_("Your extension could not be verified. Reopen the assignment and try again."),
    Outcome.MATERIAL_ARCHIVED: N_("This material is archived."),
    Outcome.DUPLICATE: N_("The list contains a duplicate entry."),
    Outcome.DRAFT_FOR_STUDENT: N_("A draft grade cannot be shared with the student. Release it instead."),
    Outcome.NOT_CURRENT: N_("A newer grade has been saved. Review it before releasing."),
    Outcome.WRONG_KEY: N_("This person's account has been reset. Reopen the item and try again."),
    Outcome.QUOTA_EXCEEDED: N_("You have reached your storage limit. Contact an administrator."),
    Outcome.SUBMISSION_TOO_LARGE: N_(
        "These files exceed the assignment's size limit. Remove some or ask your instructor."
    ),
    Outcome.INVALID_RULES_VERSION: N_("The data format can only be upgraded one version at a time."),
    Outcome.INVALID_TIME_RANGE: N_("The end time must be after the start time."),
    Outcome.TOO_MANY_EXCHANGES: N_(
        "You have reached the limit of {limit} saved tutor questions in this course. The tutor will "
        "still answer, but new answers will not be saved."
    ),
    Outcome.UNKNOWN_THREAD: N_("Thread not found in this course."),
    Outcome.TOO_MANY_THREADS: N_(
        "You have reached the limit of {limit} threads in this course. Reply to an existing one instead."
    ),
    Outcome.TOO_MANY_POSTS: N_("You have reached the limit of replies in this thread. Start a new one."),
    Outcome.UNKNOWN_REPLY: N_("Reply not found."),
    Outcome.PRIVATE_THREAD: N_(
        "A thread that staff started cannot be shared with the class. Post an announcement instead."
    ),
    Outcome.NOT_A_TOPIC: N_("This assignment is not a discussion."),
    Outcome.UNKNOWN_POST: N_("Post not found in this discussion."),
    Outcome.TOPIC_NOT_OPEN: N_("This discussion is not open yet. Try again after its opening date."),
    Outcome.TOPIC_LOCKED: N_("This discussion is locked. Ask your instructor if you still need to post."),
    Outcome.MUTED: N_("Your instructor has muted you in this discussion. You can still read it."),
    Outcome.TOO_MANY_TOPIC_POSTS: N_("You have reached the limit for posts and edits in this discussion."),
    Outcome.PARENT_HIDDEN: N_("Staff have hidden the post that you replied to. Write a new post instead."),
    Outcome.PARENT_HELD: N_(
        "Your classmates cannot see that post yet. Reply again once staff have approved or revealed it."
    ),
    Outcome.POST_HIDDEN: N_("Staff have hidden this post, so it cannot be edited."),
    Outcome.NOTHING_TO_REVEAL: N_("This discussion is no longer hidden until revealed. Check its settings."),
    Outcome.TOO_MANY_REPORTS: N_(
        "You have reported many posts here. Send your instructor a message instead."
    ),
    Outcome.ON_STAFF: N_("This person is still teaching a course. Remove them from its staff first."),
    Outcome.STILL_ENROLLED: N_("This person is still enrolled in a course. Unenrol them first."),
    Outcome.GUEST_MACHINE: N_("A guest computer cannot be a storage computer or a GPU host."),
    Outcome.NOT_FOR_TOPICS: N_("This is a discussion. Write a post instead of submitting files."),
    Outcome.NOTHING_TO_SUBMIT: N_("There is nothing to submit for this assignment."),
    Outcome.HAS_SUBMISSIONS: N_(
        "Students have submitted work, so this cannot be changed to On paper. Duplicate it instead."
    ),
    Outcome.IS_ON_PAPER: N_("This is now On paper. To accept the work, change what students submit first."),
    Outcome.HAS_SCRIPTS: N_(
        "This has scripts or absences, so it must stay On paper. Remove them first, or duplicate it."
    ),
    Outcome.ASSIGNMENT_CHANGED: N_("This assignment has changed meanwhile. Check it before you try again."),
    Outcome.ASSIGNMENT_NOT_OPEN: N_("This assignment is not open yet. Try again after its opening date."),
    Outcome.DATES_OUT_OF_ORDER: N_(
        "The opening date, the due date and the closing date must be in that order. Correct the dates."
    ),
    Outcome.ASSIGNMENT_CLOSED: N_(
        "This assignment is closed. Ask your instructor to reopen it or grant you an extension."
    ),
    Outcome.SUBMISSION_REPLACED: N_(
        "This is no longer your current submission. Reopen the assignment and try again."
    ),
    Outcome.PAST_DUE: N_("You cannot unsubmit after the due date."),
    Outcome.ALREADY_GRADED: N_("You cannot unsubmit work that has been graded."),
    Outcome.FOR_STAFF_ONLY: N_("This item is for instructors only and cannot be shared with a student."),
    Outcome.UNKNOWN_ITEM: N_("This person's work was not found in this course."),
    Outcome.HAS_STUDENT_ACTIVITY: N_(
        "This item has student activity and cannot be unpublished. Archive it instead to keep their work."
    ),
    Outcome.UNKNOWN_COHORT: N_("This class no longer exists."),
    Outcome.TOO_MANY_COHORTS: N_("The school has too many classes. Delete those of earlier years."),
    Outcome.COHORT_FULL: N_("There are too many students in this class. Split it into smaller classes."),
    Outcome.NO_TUTOR_GROUP: N_(
        "The student is not in this class for this term. Ask an administrator to check it."
    ),
    Outcome.MEMBERSHIP_CHANGED: N_("This student has just joined or left. Open their dates again."),
    Outcome.NOT_A_QUIZ: N_("This assignment is not a quiz."),
    Outcome.CARD_FINAL: N_(
        "The term is closed. To replace this card, first ask a teacher to correct one of its grades."
    ),
    Outcome.CARD_REPORTS_CHANGED: N_("The grades have changed since this card was made. Sign it again."),
    Outcome.NOT_TAUGHT_IN_TERM: N_(
        "The student had not taken this course when the term was closed, so it cannot give a grade for it."
    ),
    Outcome.TERM_CLOSED: N_(
        "The term is closed, and cannot change. Its grades can be corrected under Term grades."
    ),
    Outcome.NOT_FOR_QUIZZES: N_("This assignment is a quiz. Open it and start an attempt."),
    Outcome.NOT_IN_SITTING: N_("This exam is not open for you. Ask your instructor to start it."),
    Outcome.ATTEMPT_IN_PROGRESS: N_("You have already started this quiz. Open it to continue."),
    Outcome.NO_ATTEMPTS_LEFT: N_("You have no attempts left."),
    Outcome.NO_OPEN_ATTEMPT: N_("No attempt is in progress. It may have been submitted or ended."),
    Outcome.UNKNOWN_GROUP: N_("Group not found in this course."),
    Outcome.TOO_MANY_GROUPS: N_("This course has reached its limit of {limit} groups. Remove one first."),
    Outcome.UNKNOWN_DRAFT: N_(
        "This draft has since been published, edited or deleted. Reopen the course to see the latest version."
    ),
    Outcome.TOO_MANY_DRAFTS: N_(
        "This course has reached its limit of {limit} drafts. Publish or delete one first."
    ),
    Outcome.NOT_SCHEDULED: N_("This item is not scheduled. Only an instructor can publish it."),
    Outcome.TOO_EARLY: N_("This item is scheduled for a later time."),
    Outcome.TOO_MANY_OVERRIDES: N_(
        "This assignment has reached its limit of {limit} extensions and exemptions. Change the due "
        "date for everyone instead."
    ),
    Outcome.EPOCH_OUT_OF_ORDER: N_(
        "This recovery does not match the school's records. Restore the backup again."
    ),
    Outcome.REGRADES_CLOSED: N_("Regrade requests are closed for this assignment. Contact your instructor."),
    Outcome.TOO_MANY_LESSON_SAVES: N_(
        "This lesson has been changed too many times. Add another lesson on that day instead."
    ),
    Outcome.PILE_FULL: N_("This assignment cannot hold more scanned pages. Delete discarded ones first."),
    Outcome.PAGE_MOVED: N_("A colleague has just moved a page of this script. Check it and confirm again."),
    Outcome.PAGE_IN_USE: N_("A colleague has just restored one of these pages, so none was deleted."),
    Outcome.PAGE_DELETED: N_("This page has been deleted. If you need it, import its file again."),
    Outcome.NOT_ON_PAPER: N_("This is no longer On paper. Change that on its Settings tab first."),
    Outcome.HAS_SCANS: N_("This has scanned pages. Discard and delete them on its Scripts page first."),
    Outcome.SCRIPT_CONFIRMED: N_("This student has a confirmed script, so they were not marked absent."),
    Outcome.PARTNERS_NOT_ALLOWED: N_("This assignment does not allow partners."),
    Outcome.PARTNER_HAS_SUBMITTED: N_(
        "This student has submitted their own work, which counts. They must unsubmit it to be a partner."
    ),
    Outcome.PARTNER_CONFIRMED: N_("This student is already a confirmed partner. Only staff can remove them."),
    Outcome.TOO_MANY_PARTNERS: N_("You cannot name more partners. Remove one first."),
    Outcome.RELEASE_OUTDATED: N_(
        "The grade or the work changed at the same time, so this was not released. Check it and try again."
    ),
    Outcome.TOO_MANY_RECORDS: N_("The limit for items of this kind has been reached. Delete some first."),
    Outcome.DEVICE_NOT_ALLOWED: N_(
        "This way of signing in is turned off for you. Use your passphrase at school."
    ),
    Outcome.TOO_MANY_DEVICES: N_("You have too many devices. Remove one in Settings first."),
    Outcome.TERMS_OVERLAP: N_("Two terms would overlap. A term must end before the next one starts."),
    Outcome.TOO_MANY_TERMS: N_("The limit for terms has been reached. Restore and edit a deleted one."),
    Outcome.PROVISIONAL_KEY: N_(
        "This course or class is not ready yet. Try again after one of its teachers has signed in."
    ),
    Outcome.UNKNOWN_YEAR: N_("This school year has been deleted. Choose another one."),
    Outcome.YEAR_FINISHED: N_("This school year is finished, so it cannot change. Choose a later year."),
    Outcome.YEAR_NOT_FINISHED: N_(
        "This school year is not finished, so its files must stay. Finish it first."
    ),
    Outcome.YEAR_HAS_ARCHIVE: N_("This school year cannot be deleted, because it has a year archive."),
    Outcome.WAIT_OVER: N_("This waiting period has already ended or been cancelled."),
    Outcome.TERM_ENDED: N_("This term has ended, so it cannot be reopened. Correct its grades instead."),
    Outcome.YEARS_OVERLAP: N_("Two school years would overlap. A year must end before the next one starts."),
    Outcome.WRONG_YEAR: N_("This class belongs to another school year. Choose a class of the course's year."),
    Outcome.YEAR_IN_USE: N_(
        "This school year has classes or courses, so it cannot be deleted or reused for another year. "
        "Add the next year instead."
    ),
    Outcome.TERM_OUTSIDE_YEAR: N_("A term would be outside its school year. Correct its dates."),
    Outcome.COURSE_HAS_GRADES: N_(
        "A course with released grades cannot leave its school year. Continue or copy it instead."
    ),
    Outcome.COURSE_HAS_CLASS: N_(
        "A class of the course's present school year is enrolled. Unenrol the class first."
    ),
    Outcome.UNKNOWN_DEVICE: N_("This device has already been removed."),
    Outcome.INVALID_GATEWAY: N_("Home access needs a public address and a storage computer as its gateway."),
    Outcome.UNKNOWN_ANNOUNCEMENT: N_("Announcement not found."),
    Outcome.UNKNOWN_ENTRY: N_("This entry has not synced yet. Try again in a moment."),
    Outcome.NOT_ERASABLE: N_(
        "This entry has no content to erase. Only text, student work and files can be erased."
    ),
    Outcome.HEAD_MISMATCH: N_(
        "The school's records failed an integrity check. Contact your administrator immediately."
    ),
    Outcome.EPOCH_MISMATCH: N_(
        "The school has been restored since the last integrity check. The check will run again automatically."
    ),
    Outcome.CHECKPOINT_BEHIND: N_("You have already recorded a newer checkpoint."),
    Outcome.INVALID_RECEIPT: N_("This receipt is not valid for this school."),
    Outcome.NOT_LOST: N_("This submission was not lost, so no claim is needed."),
    Outcome.STALE_EPOCH: N_(
        "This change was made before the school was restored and was not saved. Make it again if you still "
        "need it."
    ),
}


class Changes(IntFlag):
    """Flags for the areas whose tables changed, so that only the affected views reload."""

    NOTHING = 0
    PEOPLE = 1
    COURSES = 2
    MATERIALS = 4
    ASSIGNMENTS = 8
    SUBMISSIONS = 16
    GRADES = 32
    PROGRESS = 64
    MACHINES = 128
    AUDIT = 256
    MESSAGES = 512
    TUTOR = 1024
    ANNOUNCEMENTS = 2048
    SCHOOL = 4096
    ERASED = 8192
    DRAFTS = 16384
    QUIZZES = 32768
    DISCUSSIONS = 65536
    ATTENDANCE = 131072
    PAPER = 262144
    LESSON = 524288

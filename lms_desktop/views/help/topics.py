"""Declares which section of the guides explains each screen, and which guides suit each role."""

from lms_desktop.client.session import Role
from lms_desktop.i18n import SOURCE_LANGUAGE, current_language

CONTENTS = "index.md"
_DASHBOARDS = ("student", "instructor", "administrator")

PAGE_TOPICS = {
    "student": "guides/student.md#see-what-is-due",
    "calendar": "guides/student.md#see-what-is-due",
    "student_view": "guides/student.md#follow-a-course",
    "assignment": "guides/student.md#submit-an-assignment",
    "assignment.quiz": "guides/student.md#take-a-quiz-or-an-exam",
    "attempt": "guides/student.md#take-a-quiz-or-an-exam",
    "quiz_review": "guides/student.md#take-a-quiz-or-an-exam",
    "assignment.discussion": "guides/student.md#take-part-in-a-discussion",
    "attachments": "guides/student.md#work-on-an-assignment",
    "code": "guides/student.md#write-a-program",
    "version": "guides/student.md#check-that-your-work-arrived",
    "script": "guides/student.md#see-a-test-on-paper",
    "grades": "guides/student.md#view-grades-and-feedback",
    "returned": "guides/student.md#view-grades-and-feedback",
    "report_card": "guides/student.md#read-your-report-card",
    "course.own_cards": "guides/student.md#read-your-report-card",
    "practice": "guides/student.md#revise-for-a-test",
    "ask": "guides/student.md#ask-the-tutor",
    "questions": "guides/student.md#ask-your-instructor",
    "settings": "guides/accessibility.md#change-the-display-size-or-theme",
    "class_setup": "tutorial.md#3-set-up-your-class",
    "instructor": "guides/instructor.md#sign-in",
    "courses": "guides/instructor.md#create-a-course",
    "course": "guides/instructor.md#plan-the-course",
    "course.plan": "guides/instructor.md#plan-the-course",
    "material": "guides/instructor.md#plan-the-course",
    "revision": "guides/instructor.md#plan-the-course",
    "course.people": "guides/instructor.md#enrol-students-and-add-staff",
    "announcements": "guides/instructor.md#post-an-announcement",
    "course.announcements": "guides/instructor.md#post-an-announcement",
    "new_page": "guides/instructor.md#format-text-and-formulas",
    "edit_page": "guides/instructor.md#format-text-and-formulas",
    "new_assignment": "guides/instructor.md#create-an-assignment",
    "edit_coursework": "guides/instructor.md#create-an-assignment",
    "assignment_preview": "guides/instructor.md#create-an-assignment",
    "coursework.details": "guides/instructor.md#create-an-assignment",
    "coursework.settings": "guides/instructor.md#create-an-assignment",
    "coursework": "guides/instructor.md#track-submissions-and-change-deadlines",
    "coursework.submissions": "guides/instructor.md#track-submissions-and-change-deadlines",
    "coursework.rubric": "guides/instructor.md#grade-with-a-rubric",
    "code_copy": "guides/autograding.md#try-and-project-programs",
    "new_program": "guides/autograding.md#write-tests",
    "live": "guides/running-a-class.md#teach-a-lesson",
    "grading": "guides/instructor.md#grade-submissions",
    "staff_questions": "guides/instructor.md#answer-questions",
    "tutor": "guides/instructor.md#manage-the-tutor",
    "coursework.tests": "guides/autograding.md#write-tests",
    "item_bank": "guides/writing-quizzes.md#write-a-question",
    "course.item_bank": "guides/writing-quizzes.md#write-a-question",
    "new_quiz": "guides/writing-quizzes.md#build-a-quiz",
    "coursework.questions": "guides/writing-quizzes.md#build-a-quiz",
    "coursework.attempts": "guides/running-quizzes.md#start-an-exam",
    "quiz_question": "guides/running-quizzes.md#find-and-correct-weak-questions",
    "coursework.results": "guides/running-quizzes.md#find-and-correct-weak-questions",
    "new_discussion": "guides/running-a-class.md#hold-a-discussion",
    "review_posts": "guides/running-a-class.md#hold-a-discussion",
    "coursework.posts": "guides/running-a-class.md#hold-a-discussion",
    "read_status": "guides/running-a-class.md#set-reading",
    "attendance": "guides/running-a-class.md#take-attendance",
    "course.attendance": "guides/running-a-class.md#take-attendance",
    "lesson": "guides/running-a-class.md#take-attendance",
    "attention": "guides/running-a-class.md#find-out-who-needs-attention",
    "student_page": "guides/running-a-class.md#see-how-a-student-is-doing",
    "scripts": "guides/paper-tests.md#scan",
    "scripts.pages": "guides/paper-tests.md#sort-the-pages",
    "unclear_marks": "guides/paper-tests.md#check-unclear-marks",
    "written_answers": "guides/paper-tests.md#grade-written-answers",
    "gradebook": "guides/gradebook.md#enter-grades",
    "course.gradebook": "guides/gradebook.md#enter-grades",
    "course_grades": "guides/gradebook.md#review-results",
    "term_grades": "guides/report-cards.md#issue-term-grades",
    "report_cards": "guides/report-cards.md#print-report-cards",
    "course.report_cards": "guides/report-cards.md#print-report-cards",
    "transcripts": "guides/report-cards.md#print-a-transcript",
    "next_year": "guides/next-year.md",
    "administrator": "guides/administrator.md",
    "people": "guides/administrator.md#add-people",
    "machines": "guides/administrator.md#add-computers",
    "audit": "guides/administrator.md#review-activity-and-erase-data",
    "backup": "guides/administrator.md#set-up-backups",
    "school_settings": "guides/administrator.md#change-school-settings",
    "school_settings.sign_in": "guides/administrator.md#protect-shared-computers",
    "school_settings.safety": "guides/administrator.md#set-the-safety-message",
}
"""By route name, or by `Page.help_key` if the page has one."""

STUDENT_TOPICS = {
    "courses": "guides/student.md#follow-a-course",
    "course": "guides/student.md#follow-a-course",
    "course.plan": "guides/student.md#follow-a-course",
    "course.announcements": "guides/student.md#follow-a-course",
    "material": "guides/student.md#follow-a-course",
    "course_grades": "guides/student.md#view-grades-and-feedback",
}
"""Replaces `PAGE_TOPICS` on the pages that students share with staff."""

SIGNED_OUT_TOPICS = {
    "welcome": "tutorial.md#2-create-the-school",
    "welcome.create": "guides/administrator.md#create-the-school",
    "welcome.join": "guides/administrator.md#add-computers",
    "sign_in": "guides/student.md#sign-in-for-the-first-time",
    "lock": "guides/student.md#lock-the-app-or-sign-out",
}
"""By the `help_key` of the view that the window shows."""

DIALOG_TOPICS = {
    "change_passphrase": "guides/student.md#change-your-passphrase",
    "new_passphrase": "guides/student.md#change-your-passphrase",
    "forgot": "guides/student.md#reset-your-passphrase",
    "regrade_request": "guides/student.md#request-a-regrade",
    "waiting": "guides/student.md#check-that-your-work-arrived",
    "shortcuts": "guides/accessibility.md#use-the-keyboard",
    "palette": "guides/accessibility.md#get-help",
    "pair": "guides/home-access.md#pair-a-device",
    "pairing": "guides/home-access.md#pair-a-device",
    "devices": "guides/home-access.md#remove-a-device",
    "access": "guides/home-access.md#turn-on-home-access",
    "unsent_work": "guides/unsent-work.md",
    "course_dialog": "guides/instructor.md#create-a-course",
    "copy_dialog": "guides/instructor.md#reuse-a-course",
    "post": "guides/instructor.md#post-to-parallel-classes",
    "corrections": "guides/instructor.md#correct-the-copies",
    "rubric": "guides/instructor.md#grade-with-a-rubric",
    "release": "guides/instructor.md#release-grades",
    "resubmission": "guides/instructor.md#return-work-for-resubmission",
    "course_import": "guides/moving-courses.md#import-it",
    "course_export": "guides/moving-courses.md#export-a-course",
    "item_dialog": "guides/writing-quizzes.md#write-a-question",
    "paste_questions": "guides/writing-quizzes.md#paste-questions",
    "question_import": "guides/writing-quizzes.md#import-questions",
    "suite": "guides/autograding.md#write-tests",
    "autograde": "guides/autograding.md#autograde-a-class",
    "print_test": "guides/paper-tests.md#print",
    "scheme": "guides/gradebook.md#set-up-the-total",
    "grade_changes": "guides/gradebook.md#change-released-grades",
    "terms": "guides/report-cards.md#define-terms",
    "class_teachers": "guides/report-cards.md#choose-class-teachers",
    "check_card": "guides/report-cards.md#check-a-report-card",
    "records_keeper": "guides/report-cards.md#print-a-transcript",
    "import": "guides/administrator.md#add-people",
    "classes": "guides/administrator.md#manage-classes",
    "member_dates": "guides/administrator.md#correct-dates-of-joining-and-leaving",
    "hand_over": "guides/administrator.md#hand-over-courses",
    "year_archive": "guides/administrator.md#archive-a-years-files",
    "year_attach": "guides/administrator.md#attach-a-year-archive",
    "repair": "guides/repair.md",
    "backup_trial": "guides/administrator.md#test-a-backup",
    "stick_backup": "guides/administrator.md#back-up-to-a-usb-stick",
    "models": "guides/administrator.md#set-up-the-tutor",
    "model_trial": "guides/gpu-host.md#let-the-model-hold-conversations",
    "doctor": "guides/administrator.md#diagnose-a-problem",
    "appoint": "guides/administrator.md#replace-a-lost-administrator",
    "erase_leavers": "guides/administrator.md#erase-leavers",
    "retention": "guides/administrator.md#erase-leavers",
}
"""By object name. Any other dialog has the topic of the dialog or page behind it."""

_COMMON_GUIDES = (
    "guides/accessibility.md",
    "guides/home-access.md",
    "guides/unsent-work.md",
)
_TEACHING_GUIDES = (
    "guides/instructor.md",
    "guides/running-a-class.md",
    "guides/gradebook.md",
    "guides/report-cards.md",
    "guides/writing-quizzes.md",
    "guides/running-quizzes.md",
    "guides/paper-tests.md",
    "guides/autograding.md",
    "guides/external-graders.md",
    "guides/moving-courses.md",
    "guides/troubleshooting-instructor.md",
    "guides/languages.md",
    "guides/next-year.md",
    "guides/data-protection.md",
    "tutorial.md",
)
_ADMINISTRATION_GUIDES = (
    "guides/administrator.md",
    "guides/updating.md",
    "guides/scripting.md",
    "guides/gateway.md",
    "guides/frozen-computers.md",
    "guides/install-debian.md",
    "guides/install-windows.md",
    "guides/troubleshooting-administrator.md",
)
SEARCHED_GUIDES = {
    Role.STUDENT: ("guides/student.md", "guides/troubleshooting-student.md", *_COMMON_GUIDES),
    Role.INSTRUCTOR: (*_TEACHING_GUIDES, *_COMMON_GUIDES),
    Role.ADMINISTRATOR: (*_ADMINISTRATION_GUIDES, *_TEACHING_GUIDES, *_COMMON_GUIDES),
}


def translated_guide(language: str) -> str | None:
    """Return the page about the daily work in an interface language. English has the full guides instead."""
    return None if language == SOURCE_LANGUAGE else f"daily-work/{language}.md"


def page_topic(key: str, role: Role) -> str:
    """Return the topic for a route name or a `Page.help_key`."""
    translated = translated_guide(current_language())
    if translated and key in _DASHBOARDS:
        return translated
    if role is Role.STUDENT and key in STUDENT_TOPICS:
        return STUDENT_TOPICS[key]
    return PAGE_TOPICS.get(key, CONTENTS)

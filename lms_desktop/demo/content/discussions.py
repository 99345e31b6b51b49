"""A graded debate in the elective, and a discussion in the main course whose posts need approval."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.client.discussions import moderation, topics
from lms_desktop.client.discussions.sharing import share_course_topics
from lms_desktop.client.grading.grade_drafts import update_grade_drafts
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.demo.content.homework import DUE_AT, publish_assignment, release
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time, week_start
from lms_desktop.demo.school import INSTRUCTOR, ZONE
from lms_desktop.school.courses.assignments import Assignment, GradingType, SubmissionType, TopicMode
from lms_desktop.school.deadlines import NO_DUE_DATE

DEBATE: Final = "Should we mine the deep sea?"
EXAMPLES: Final = "Algorithms in everyday life"


@dataclass(frozen=True, slots=True)
class _Post:
    """A sample discussion post. `author` is a username.

    In a reply, `answers` is the username of the student who is replied to.
    """

    day: int
    clock: str
    author: str
    text: str
    answers: str = ""


_DEBATE_DUE_DAY: Final = -3
_DEBATE_POSTS: Final = (
    _Post(
        -6,
        "15:42",
        "amara",
        "No. A nodule grows a few millimetres in a million years, and sponges live on it. Tracks from a test "
        "in 1989 can still be seen. We should not destroy what cannot grow back.",
    ),
    _Post(
        -6,
        "19:05",
        "kofi",
        "Yes, with strict limits. Batteries need nickel and cobalt, and mines on land clear rainforest. If "
        "we say no to the sea, we say yes to those.",
    ),
    _Post(-5, "10:20", "zofia", "Many new batteries use iron instead. Would that change your mind?", "kofi"),
    _Post(-5, "12:48", "kofi", "Partly. I would wait ten years and see what we still need.", "kofi"),
    _Post(
        -5,
        "16:31",
        "mia",
        "Not yet. The machines stir up clouds of mud, and many deep-sea animals signal with light. We do not "
        "know what happens when they cannot see each other.",
    ),
    _Post(-4, "08:55", INSTRUCTOR.username, "Good use of last week's page. How could we test it?", "mia"),
    _Post(-4, "11:12", "linh", "Film the same place before and after a small trial, and count.", "mia"),
    _Post(-4, "17:26", "yusuf", "Could we mine one strip and leave the next, so animals move back?", "amara"),
    _Post(-3, "09:40", "nora", "They would have no nodules to settle on, so I do not think so.", "amara"),
)
_DEBATE_GRADES: Final = {
    "amara": GradeContent(900, "Strong evidence. Remember to answer a classmate too."),
    "kofi": GradeContent(1000, "You weighed both harms, and took an objection seriously."),
    "zofia": GradeContent(800, "Your question moved the debate on. What is your own view?"),
    "mia": GradeContent(900, "An original use of what we learned about light."),
    "linh": GradeContent(800, "A workable experiment. Add a site that is left alone, to compare."),
    "yusuf": GradeContent(700, "A fair compromise. Support it with a fact from the reading."),
    "nora": GradeContent(700, "Correct, but brief. Give your own position as well."),
}

_REPORTED_POST: Final = _Post(-1, "12:35", "jonas", "Only you would sort your socks, Hana.", "hana")
_APPROVED_POSTS: Final = (
    _Post(
        -2,
        "14:20",
        "hana",
        "Pairing socks. I used to search the whole pile for each one. Now I make a heap for each colour "
        "first, and it takes half the time.",
    ),
    _Post(
        -2,
        "18:47",
        "arjun",
        "When our lights went out, my mother switched off half of the fuses, then half of those, until she "
        "found the fault. That is binary search!",
    ),
)
_APPROVED_REPLIES: Final = (
    _Post(-1, "10:52", "mia", "So 16 fuses need only four tries. Did she know its name?", "arjun"),
    _REPORTED_POST,
)
_WAITING_POST: Final = _Post(
    -1,
    "18:15",
    "elif",
    "At the library I put each returned book into its place on the trolley, one at a time. I think that is "
    "insertion sort.",
)


def schedule_debate(timeline: Timeline, classroom: Classroom) -> None:
    """Schedule an open discussion and its grades. One student does not post."""
    text = (
        "Lumps of metal lie on the sea floor, 4,000 m down. Should companies be allowed to collect them? "
        "Take a side, give one piece of evidence and answer a classmate."
    )
    due = school_time(_DEBATE_DUE_DAY, DUE_AT)
    content = Assignment(DEBATE, text, None, due, ZONE, 1000, submission_type=SubmissionType.DISCUSSION)
    topic = _Topic(timeline, classroom, content)
    timeline.at(school_time(week_start(5) + 1, "12:25"), topic.publish)
    topic.schedule_posts(_DEBATE_POSTS)
    timeline.at(school_time(_DEBATE_DUE_DAY, "18:30"), topic.read_replies, "mia")
    timeline.at(school_time(_DEBATE_DUE_DAY + 1, "15:30"), _grade_debate, classroom)


def schedule_examples(timeline: Timeline, classroom: Classroom) -> None:
    """Schedule an optional discussion that ends with a reported post and one that waits for approval."""
    content = Assignment(
        EXAMPLES,
        "Where have you seen somebody search or sort this week? Describe their method.",
        None,
        NO_DUE_DATE,
        ZONE,
        0,
        grading=GradingType.UNGRADED,
        submission_type=SubmissionType.DISCUSSION,
        topic_mode=TopicMode.APPROVE_FIRST,
    )
    topic = _Topic(timeline, classroom, content)
    timeline.at(school_time(week_start(6), "08:15"), topic.publish)
    topic.schedule_posts((*_APPROVED_POSTS, *_APPROVED_REPLIES, _WAITING_POST))
    timeline.at(school_time(-1, "08:05"), topic.approve_all)
    timeline.at(school_time(-1, "14:40"), topic.approve_all)
    timeline.at(school_time(-1, "17:05"), topic.report, _REPORTED_POST, "hana")


class _Topic:
    def __init__(self, timeline: Timeline, classroom: Classroom, content: Assignment) -> None:
        self._timeline = timeline
        self._classroom = classroom
        self._content = content
        self._assignment = 0
        self._post_ids: dict[str, int] = {}  # by author, without replies

    async def publish(self) -> None:
        instructor = self._classroom.instructor
        self._assignment = await publish_assignment(self._classroom, self._content)
        await share_course_topics(instructor, self._classroom.course)

    def schedule_posts(self, posts: Sequence[_Post]) -> None:
        for post in posts:
            self._timeline.at(school_time(post.day, post.clock), self._write, post)

    async def _write(self, post: _Post) -> None:
        classroom = self._classroom
        is_staff = post.author == INSTRUCTOR.username
        author = classroom.instructor if is_staff else classroom.students[post.author]
        parent = self._post_ids[post.answers] if post.answers else None
        sent = await topics.write_post(author, assignment=self._assignment, text=post.text, parent=parent)
        if parent is None:
            self._post_ids[post.author] = sent.record_id

    async def approve_all(self) -> None:
        instructor = self._classroom.instructor
        discussion = await topics.load_discussion(instructor, assignment=self._assignment)
        rows = [post.row for post in discussion.posts if discussion.can_approve(post)]
        await moderation.approve_posts(instructor, assignment=self._assignment, rows=rows)

    async def read_replies(self, username: str) -> None:
        student = self._classroom.students[username]
        await topics.mark_replies_read(
            student, await topics.load_discussion(student, assignment=self._assignment)
        )

    async def report(self, post: _Post, username: str) -> None:
        student = self._classroom.students[username]
        discussion = await topics.load_discussion(student, assignment=self._assignment)
        (row,) = (shown.row for shown in discussion.posts if shown.text == post.text)
        await topics.report_post(student, row)


async def _grade_debate(classroom: Classroom) -> None:
    instructor = classroom.instructor
    by_student = {classroom.students[name].person.number: grade for name, grade in _DEBATE_GRADES.items()}
    grading_list = await load_grading_list(instructor, assignment=classroom.assignments[DEBATE])
    await update_grade_drafts(instructor, grading_list, by_student, lambda row: by_student[row.student])
    await release(classroom, DEBATE)
